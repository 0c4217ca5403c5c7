//! SQL statements that write. They run over a draft of the tables, and their changes become a list of ordinary writes.
//!
//! SQLite only reads here as well, and always gets the user's own text: nothing is printed from a syntax tree.
//!
//! 1. `split_statements` splits a text into `statements`, and `parse_statement` cuts each into `clauses`. `detect_queue`
//!    recognizes one that takes the next row of a queue. `parse_ddl`, `parse_alter` and `parse_view` parse changes of the
//!    schema, which `translate_ddl` translates with `translate_columns`, `type_names` and `compile_expression`.
//! 2. An `open_transaction` has its `executor` run them in order. `validate` first lets SQLite judge an INSERT, UPDATE or
//!    DELETE as a whole.
//! 3. Its clauses run as SELECTs: `new_values` (with `row_value` and `convert_value`) for what is written, `returning` for
//!    what is answered. `new_ids` generates row ids, `generated_values` numbers and times, and
//!    `last_write` has the functions that tell about earlier statements. `check_comparisons` refuses rows that were
//!    found by mistake.
//! 4. `insert`, `upsert`, `update_delete`, `take_next`, `execute_ddl`, `add_constraints` and `indexes`
//!    write to the draft, which follows the
//!    rules of the store, and add to the `write_set` for the log. `source_text` keeps what `sqlite_master` shows.
//!
//! An `interactive` transaction gets its statements one by one, between those that `control` it. Any can become `large`.
//! `trigger` declares and fires triggers, also for commands.

mod add_constraints;
mod check_comparisons;
mod clauses;
mod column_text;
mod compile_expression;
mod control;
mod convert_constants;
pub(super) mod convert_value;
mod create_table_as;
mod declared_conflicts;
mod describe;
mod detect_queue;
mod driver_errors;
mod encoded_steps;
mod execute_ddl;
mod executor;
pub(crate) mod first_id;
mod generated_columns;
mod generated_values;
mod indexes;
mod insert;
mod interactive;
mod large;
mod last_write;
mod new_ids;
mod new_values;
mod open_transaction;
mod parse_alter;
mod parse_ddl;
mod parse_statement;
mod parse_view;
mod redefine_column;
mod returning;
mod row_order;
mod row_value;
mod settings;
mod source_text;
mod split_statements;
mod stable_key;
mod statements;
mod take_next;
mod temporary;
mod translate_columns;
mod translate_ddl;
mod trigger;
mod type_names;
mod unsupported;
mod update_delete;
mod upsert;
mod user_version;
mod validate;
mod write_set;

#[cfg(test)]
mod constraint_tests;
#[cfg(test)]
mod declare_tests;
#[cfg(test)]
mod differential;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzz;
#[cfg(test)]
mod isolation_tests;
#[cfg(test)]
mod large_tests;
#[cfg(test)]
mod limit_tests;
#[cfg(test)]
mod pipeline_tests;
#[cfg(test)]
mod semantics_tests;
#[cfg(test)]
pub(crate) mod tests;
#[cfg(test)]
mod update_delete_tests;

pub(super) use detect_queue::conjuncts;
pub(super) use executor::{INPUT, column_of};
pub(super) use generated_values::single_value;
pub(super) use update_delete::row_id;

pub use control::{Control, each_statement};
pub use describe::describe;
pub use interactive::InteractiveTransaction;
pub use large::LargeLimits;
pub(super) use last_write::LastWrite;
pub(super) use new_ids::ID_SEQUENCE;
pub use new_ids::{NewIds, ReservedIds};
pub use open_transaction::{ExecutionContext, ScriptOutput, Transaction};
pub(super) use parse_ddl::{NOT_ROW_ID, is_statistics};
pub use settings::{Overrides, Setting};
pub use statements::{Statements, Syntax};
pub use trigger::{CommandOutput, run_with_triggers, stale_views};
pub(super) use trigger::{RowParameter, TriggerParts};
pub(super) use type_names::strict_name;
