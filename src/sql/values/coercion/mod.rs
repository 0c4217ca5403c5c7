//! Type coercion in comparisons: a value means the same beside a column as it does when it is written to that column.
//!
//! SQLite knows neither ddb's types, nor that every argument from a shell is a text. So before it prepares a query, the
//! `analyzer` infers the `types` of all operands, in the tree of each `select` and `expression`, also through
//! views. `comparison` decides which operands have to be converted, and `edits` puts that into the user's text: a literal
//! is replaced, and anything else is passed through a function of `convert`. `mismatch` and `misfit` find what cannot
//! be converted.
//!
//! `untyped_comparison` and `untyped_order` make the numbers in untyped columns compare as numbers. Other texts that spell
//! numbers still compare as texts. For a write, `audit` makes a second query in which they do not, so that the write can
//! be refused if it depends on the difference. `unlike` adds to it.
//!
//! The same pass adds the `collation` of timestamps, and records in `access` what plans and full-text indexes need.
//!
//! The analysis reports no errors in the query, which are left to SQLite. Not here: checks and indexes (`convert_constants`).

mod access;
mod analyzer;
mod audit;
mod collation;
mod comparison;
mod convert;
mod edits;
mod expression;
mod from_clause;
mod index_terms;
mod midnight;
mod minimum;
mod misfit;
mod mismatch;
mod row_id;
mod scope;
mod select;
mod trigger_row;
mod types;
mod unlike;
mod untyped_comparison;
mod untyped_order;

#[cfg(test)]
mod access_tests;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod untyped_tests;

pub(crate) use analyzer::{ComparedColumns, Context, Findings, NOT_CONVERTED};
pub(crate) use audit::Audit;
pub(crate) use collation::COLLATE;
pub(crate) use convert::{
    WHOLE_DECIMAL, comparand, has_ambiguous_number, is_converted, parse_number, register_functions,
};
pub(crate) use expression::TIME_AS_NUMBER;
pub(crate) use row_id::{DELETED_ID, RowIdAliases};
pub(crate) use scope::ROWID_NAMES;
