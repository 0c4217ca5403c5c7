//! The virtual tables through which SQLite reads ddb's rows.
//!
//! `vtab` is the table, and `cursor` reads it. `pushdown` skips rows before SQLite sees them, and `grouped` returns
//! them in the order of GROUP BY. `exact_bounds` tests the conditions that SQLite must not evaluate again. A join
//! without an index hashes its rows by `join_key`.

mod cursor;
mod exact_bounds;
mod grouped;
mod join_key;
mod pushdown;
pub(crate) mod vtab;

pub(crate) use cursor::catch_panic;
pub(crate) use exact_bounds::compare;
pub(crate) use join_key::JoinKey;
pub(crate) use pushdown::Test;
