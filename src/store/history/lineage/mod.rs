//! Follows a table through renames and rebuilds, for reads of the past, the history, feeds and undo.
//!
//! A rename keeps a table's id and changes its name. A rebuild keeps the name, and gives it to a copy with another id.
//! `tenures` says which names a table has had, `successions` which table has taken the place of which, and `rights` who
//! may read what a table held under an earlier name. `ancestry` tells for many tables at once whether they are copies of
//! earlier ones, and have their rowids. A `row_trace` follows single rows, and keeps its `deleted_rows` for their undo.
//! It crosses a rebuild by their keys, which is wrong if that has `changed_keys`.

mod ancestry;
mod changed_keys;
mod deleted_rows;
mod rights;
mod row_trace;
mod successions;
mod tenures;

pub use ancestry::Ancestry;
pub use row_trace::{Replacement, RowTrace};

pub(super) use successions::{Lineage, Succession, identity, locate, primary_key};
pub(super) use tenures::Tenures;
