//! Parses the statements of a request that may write.
//!
//! `split_statements` splits a text into `statements`, and `parse_statement` cuts each into `clauses`. `detect_queue`
//! recognizes one that takes the next row of a queue, and `control` those such as `BEGIN`. `parse_ddl`, `parse_alter`
//! and `parse_view` parse changes of the schema. Every clause stays the user's own text: nothing is printed from a
//! syntax tree.

mod batch;
mod clauses;
mod column_text;
mod control;
mod detect_queue;
mod parse_alter;
pub(crate) mod parse_ddl;
mod parse_statement;
mod parse_view;
mod split_statements;
mod statements;
mod unsupported;
mod value_list;

#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzz;

pub use control::{Control, each_statement};
pub use statements::{Statements, Syntax};

pub(crate) use clauses::{
    Assignments, Delete, Dml, Insert, Joins, OnClash, Original, Selection, Statement, Update, UpsertClause,
};
pub(crate) use column_text::ColumnText;
pub(crate) use detect_queue::{Constant, Next, Test};
pub(crate) use parse_ddl::parse_index;
pub(crate) use parse_statement::cut;
pub(crate) use split_statements::{parameter, position_of};
pub(crate) use unsupported::refused;
