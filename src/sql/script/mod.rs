//! SQL statements that write. They run over a draft of the tables, and their changes become a list of ordinary writes.
//!
//! SQLite only reads here as well, and always gets the user's own text: nothing is printed from a syntax tree.
//!
//! 1. `split` splits a text into `statements`, and `cut` cuts each into `clauses`. `queue` recognizes one that takes the
//!    next row of a queue. `declaration` and `table` translate changes of the schema.
//! 2. A `transaction` has its `executor` run them in order. `validate` first lets SQLite judge an INSERT, UPDATE or
//!    DELETE as a whole.
//! 3. Its clauses run as SELECTs: `new_values` (with `row_value` and `fit`) for what is written, `returning` for what is
//!    answered. `new_ids` generates row ids, and `last_write` has the functions that tell about previous statements.
//! 4. `insert`, `upsert`, `update_delete`, `take_next`, `ddl` and `indexes` write to the draft, which follows the rules
//!    of the store, and add to the `write_set` for the log.

mod clauses;
mod cut;
mod ddl;
mod declaration;
mod executor;
mod fit;
mod indexes;
mod insert;
mod last_write;
mod new_ids;
mod new_values;
mod queue;
mod refused;
mod returning;
mod row_value;
mod split;
mod statements;
mod table;
mod take_next;
mod transaction;
mod update_delete;
mod upsert;
mod validate;
mod write_set;

#[cfg(test)]
mod declare_tests;
#[cfg(test)]
mod differential;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzz;
#[cfg(test)]
mod limit_tests;
#[cfg(test)]
mod semantics_tests;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod update_delete_tests;

pub use new_ids::{NewIds, ReservedIds};
pub use statements::Statements;
pub use transaction::{ExecutionContext, ScriptOutput, Transaction};
