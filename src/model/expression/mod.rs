//! Expressions over the columns of one row, for `CHECK` and indexes.
//!
//! `sql` compiles them to a `tree`, in which all conversions are explicit. Replicas `evaluate` that without SQLite, whose
//! answers change between versions; `operand` has the values, and `float_text` their digits. `print` makes SQL of it
//! again, with today's column names.
//! `functions`, `pattern`, `json` and `datetime` implement SQLite's functions, within the budget in `error`.

mod datetime;
mod error;
mod evaluate;
mod float_text;
mod functions;
mod json;
mod operand;
mod pattern;
mod print;
mod tree;

pub use print::{quote_if_needed, sql_literal};
pub use tree::{Affinity, Collation, Comparison, Expression, Function, Node, Operator, Rule};

pub(crate) use error::EvaluationError;
pub(crate) use float_text::FloatText;
