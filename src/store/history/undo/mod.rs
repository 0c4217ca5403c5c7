//! Plans an undo from the change log in one view, without holding its rows in memory.
//!
//! `select_changes` finds the selected records, and the rows that they change more than once. `invert_changes` reads
//! them again, newest first, and says for each row what it was. `precheck` checks all of these before anything is
//! written, `key_conflicts` finds those that foreign keys hold, `unique_order` puts rows after those whose unique values they take, and `transactions` divides them into
//! writes. The drop of a table is reverted by a single write, which `undrop` plans. `rebuilds` follows a table through migrations.
//!
//! Memory grows only with the rows that were changed several times, with unique values that change (16 bytes each), and
//! with rows that wait for such a value, and with foreign keys that change.

mod invert_changes;
mod key_conflicts;
mod precheck;
mod rebuilds;
mod select_changes;
mod transactions;
mod undrop;
mod unique_order;

pub use precheck::{SelectedCommand, UndoError, UndoPlan, UndoSample, UndoScope};
pub use transactions::Reverts;
pub use undrop::UndropPlan;
