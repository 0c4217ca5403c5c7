//! The text of SQL: its tokens, and what follows from them before anything runs.
//!
//! `lexer` makes the tokens. In them `words` finds what to warn about, `table_references` the tables, and `instants`
//! where timestamps need their collation, by their `column_types`. `ambiguous_names` resolves names that differ only in
//! case. `parameters` and `driver_statement` bind arguments.

mod ambiguous_names;
mod column_types;
mod driver_statement;
pub(crate) mod instants;
mod lexer;
mod parameters;
mod simple_select;
mod table_references;
mod text_cache;
pub(crate) mod words;

pub use driver_statement::DriverStatement;
pub use lexer::{Unterminated, find_semicolon, unquoted_tokens};
pub use table_references::TableReferences;

pub(crate) use ambiguous_names::{distinct_names, resolve};
pub(crate) use lexer::{Boundary, Tokens, is_word, lex, unquote, with_normalized_names};
pub(crate) use parameters::{ParameterFlags, Parameters, any_text};
pub(crate) use simple_select::{Parameter, SimpleSelect, parameters};
pub(crate) use table_references::TABLE_FUNCTIONS;
pub(crate) use text_cache::{MAX_CACHED_TEXT_BYTES, TextCache};
