//! The text of SQL: its tokens, and what follows from them without any schema.
//!
//! `lexer` makes the tokens, and `tree` parses queries and writes. In the tokens `words` finds what to warn about, and `trigger_parts` cuts a trigger. `names` quotes
//! and compares names, and `ambiguous_names` resolves those that differ only in case. `parameters` binds arguments, by their
//! `numbering`. Declarations are translated from an `ast`. `sql_text` keeps the analyses of recent texts, among them
//! the `normalized` text without values.

mod ambiguous_names;
mod ast;
mod continuation;
mod dump_start;
mod lexer;
mod names;
mod normalized;
mod numbering;
mod parameters;
mod past_name;
mod sql_text;
pub(crate) mod tree;
mod trigger_parts;
pub(crate) mod words;

pub use continuation::continues_statement;
pub use dump_start::{DUMP_START, is_dump};
pub use lexer::{Unterminated, find_semicolon, possible_names, unquoted_tokens};
pub use normalized::NormalizedSql;

pub(crate) use ambiguous_names::{distinct_names, resolve};
pub(crate) use ast::{plain, single_word, with_tree};
pub(crate) use lexer::{Boundary, Tokens, is_word, lex, unquote, with_normalized_names};
pub(crate) use names::{alike, check_schema, quoted, unquoted};
pub(crate) use numbering::{
    INPUT, MAX_PARAMETERS, Numbering, ParameterCounter, ParameterTable, check_dollar_order, numbered, parameter,
    position_of,
};
pub(crate) use parameters::{Parameters, any_text};
pub(crate) use past_name::{Moment, split_past_name};
pub(crate) use sql_text::{Analysis, SqlText};
pub(crate) use trigger_parts::{Timing, TriggerParts};
