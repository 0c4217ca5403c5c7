//! Parses the statements of a request that may write.
//!
//! `split_statements` splits a text into `statements`, `parse_statement` tells their kinds, and `parse_write` cuts a
//! write into `clauses`. `detect_queue`
//! recognizes one that takes the next row of a queue, and `control` those such as `BEGIN`. `parse_ddl`, `parse_alter`
//! and `parse_view` parse changes of the schema. Every clause stays the user's own text: nothing is printed from a
//! syntax tree. `arguments` has the values of the parameters. `driver_statement` binds those of a driver, and
//! `driver_errors` words its errors.

mod arguments;
mod clauses;
mod column_text;
mod control;
mod detect_queue;
mod driver_errors;
mod driver_statement;
mod parse_alter;
pub(crate) mod parse_ddl;
mod parse_full_text;
mod parse_statement;
mod parse_view;
mod parse_write;
mod split_statements;
mod statements;

#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzz;

pub use control::{Control, each_statement};
pub use driver_statement::DriverStatement;
pub use statements::{Statements, Syntax};

pub(crate) use arguments::Arguments;
pub(crate) use clauses::{
    Assignments, Delete, Dml, Insert, Joins, OnClash, Original, Selection, Statement, Update, UpsertClause,
};
pub(crate) use column_text::ColumnText;
pub(crate) use detect_queue::{Constant, Next, Test};
pub(crate) use parse_full_text::parse_create;
pub(crate) use parse_statement::cut;
