//! The text of SQL: its tokens, and what follows from them before anything runs.
//!
//! `lexer` makes the tokens. In them `words` finds what to warn about, and `table_references` the tables.
//! `ambiguous_names` resolves names that differ only in case.
//! `parameters` and `driver_statement` bind arguments, by their `numbering`.

mod ambiguous_names;
mod driver_statement;
mod lexer;
mod numbering;
mod parameters;
mod past_name;
mod schema_names;
mod simple_select;
mod table_references;
mod text_cache;
pub(crate) mod words;

pub use driver_statement::DriverStatement;
pub use lexer::{Unterminated, find_semicolon, possible_names, unquoted_tokens};
pub use table_references::TableReferences;

pub(crate) use ambiguous_names::{distinct_names, resolve};
pub(crate) use lexer::{Boundary, Tokens, is_word, lex, unquote, with_normalized_names};
pub(crate) use numbering::{Numbering, ParameterCounter, ParameterTable, check_dollar_order};
pub(crate) use parameters::{ParameterFlags, Parameters, any_text};
pub(crate) use past_name::{Moment, past_names, split_past_name};
pub(crate) use schema_names::unknown_schema;
pub(crate) use simple_select::SimpleSelect;
pub(crate) use table_references::TABLE_FUNCTIONS;
pub(crate) use text_cache::{MAX_CACHED_TEXT_BYTES, TextCache};
