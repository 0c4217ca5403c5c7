//! `INSERT`, `UPDATE` and `DELETE`.
//!
//! `validate` first lets SQLite judge the statement as a whole. Its clauses then run as SELECTs: `new_values` for what
//! is written, `returning` for what is answered. `new_ids` generates row ids, and `generated_values` numbers and times.
//! `full_text_commands` turns the commands of FTS5 into ordinary writes. `check_comparisons` refuses rows that were found
//! by mistake. `insert`, `upsert`, `update_delete` and `take_next` write to the draft. `command_defaults` computes
//! defaults for writes other than SQL. `external_content` has the rules for FTS5 tables that index another table.
//! `listed_values` and `repeated_insert` are the quick paths for many rows of plain values, and `row_batches` writes them.
//! `cascades` tells which writes can reach the children of their table. `write_plan` keeps what a statement needs again.
//! `whole_table` finds the rows of a DELETE that has no clause.

mod cascades;
mod check_comparisons;
mod command_defaults;
mod common_tables;
mod computed_rows;
mod declared_conflicts;
mod excluded;
mod external_content;
mod full_text_commands;
mod generated_values;
mod insert;
mod listed_values;
mod new_ids;
mod new_values;
mod repeated_insert;
mod returning;
mod row_batches;
mod row_order;
mod scan_order;
mod sequence_rows;
mod sequence_shards;
mod set_subqueries;
mod take_next;
mod update_delete;
mod upsert;
mod validate;
mod whole_table;
mod write_plan;

#[cfg(test)]
mod semantics_tests;
#[cfg(test)]
mod update_delete_tests;
#[cfg(test)]
mod write_plan_tests;

pub use command_defaults::add_defaults;
pub use new_ids::{NewIds, ReservedIds};

pub(crate) use new_ids::{ID_SEQUENCE, UNGUARDED_ID};
pub(crate) use new_values::Layout;
pub(crate) use row_order::integer_key;
pub(crate) use take_next::Taken;
pub(crate) use update_delete::{RowUpdate, delete, put, row_id};
pub(crate) use validate::check_syntax;

#[cfg(test)]
pub(crate) use semantics_tests::tables;
