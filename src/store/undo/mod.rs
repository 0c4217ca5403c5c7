//! Plans an undo from the change log in one view, without holding its rows in memory.
//!
//! `survey` finds the selected records, and the rows that they change more than once. `reverts` reads them again, newest
//! first, and says for each row what it was. `plan` checks all of these before anything is written, `unique_order` puts
//! rows after those whose unique values they take, and `transactions` divides them into writes.
//!
//! Memory grows only with the rows that were changed several times, with unique values that change (16 bytes each), and
//! with rows that wait for such a value.

mod plan;
mod reverts;
mod survey;
mod transactions;
mod unique_order;

pub use plan::{UndoError, UndoPlan, UndoScope};
pub use transactions::Reverts;
