//! The differential test: a seeded grammar makes writes, and each runs on ddb and on ordinary SQLite tables. Rows,
//! answers and refusals must agree, apart from the differences that `docs/sqlite.md` lists.
//!
//! `schema` has the tables, `expressions` and `statements` are the grammar, and `harness` compares.
//! `foreign_keys` and `checks` do the same for random constraints, `triggers` for triggers and generated columns,
//! and `savepoints` for open transactions. `exact` compares exact tables as drivers use them, and `as_written` as `ddb sql` does.
//!
//! `plans` runs random `queries` on a `dataset` in each mode of a `database`, and `ties` compares the order of rows.

mod as_written;
mod checks;
mod clauses;
mod comparison_rules;
mod database;
mod dataset;
mod exact;
mod excluded_json;
mod expressions;
mod foreign_keys;
mod harness;
mod plans;
mod queries;
mod row_id_names;
mod savepoints;
mod schema;
mod sequences;
mod statements;
mod stored_expressions;
mod ties;
mod triggers;
mod value_lists;
