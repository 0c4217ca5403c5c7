//! The syntax tree of queries and writes. Its nodes have the ranges of their tokens, and no texts.
//!
//! ddb has to know parts of a statement before SQLite sees it: its tables for routing, its clauses to run a write as SELECTs,
//! its operands to convert them. The tree of `sqlite3_parser` has no positions, so that SQL would have to be printed from it.
//! Here whoever changes a statement edits the user's own text, at the tokens that a node names.
//!
//! The parser takes all that SQLite does, and more: any word may be a name. So SQLite still judges the syntax, and the tree of
//! an invalid statement means nothing. `nodes` has the tree, and `parser` its limits on depth and memory. `expression`, `query`
//! and `write` have the grammar. A long `value_list` gets no nodes for its values.
//!
//! Not here: declarations, which are translated from `text/ast`. Only their `AS SELECT` is parsed.

mod expression;
mod nodes;
mod parser;
mod query;
mod value_list;
mod write;

#[cfg(test)]
mod tests;

pub(crate) use nodes::*;
pub(crate) use parser::{Arena, deeper};
