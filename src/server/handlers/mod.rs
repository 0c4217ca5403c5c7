//! The handlers of the routes. Each is short: `protocol` parses the request, the group carries it out, and `reply`
//! creates the answer.
//!
//! A handler gets a request that was read and checked. It does not know sockets or the statuses of errors.

pub(super) mod activity;
pub(super) mod backup;
pub(super) mod bulk_change;
pub(super) mod change_feed;
pub(super) mod cluster;
pub(super) mod export;
pub(super) mod history;
pub(super) mod import;
mod import_auto;
mod import_lines;
pub(super) mod login;
pub(super) mod members;
pub(super) mod peer;
pub(super) mod read;
pub(super) mod replace_table;
pub(super) mod restore;
pub(super) mod row_ids;
mod script;
pub(super) mod search;
pub(super) mod sql;
pub(super) mod table_sizes;
mod take;
pub(super) mod undo;
pub(super) mod users;
mod warnings;
pub(super) mod write;
