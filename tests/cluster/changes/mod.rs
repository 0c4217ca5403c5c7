//! Watch, history and undo.

mod changes;
mod dropped_tables;
mod history;
mod past;
mod undo;
mod undo_identity;
mod undo_migrations;
mod undo_rowids;
