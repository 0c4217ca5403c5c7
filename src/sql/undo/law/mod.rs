//! The law of an undo, on random migrations: where it succeeds, each row has its own earlier values and its own later
//! writes, the catalog is the old one, and undoing it gives back the state before.
//!
//! The `generator` writes each statement for ddb and for a `twin` on SQLite, whose rows carry a hidden identity. The `judge`
//! goes by those identities alone, so it has no rule for keys, rowids or names that it could share with the undo.
//! SEEDS=10000 runs more, and SEED=7 begins elsewhere.

mod generator;
mod judge;
mod state;
mod tests;
mod twin;
