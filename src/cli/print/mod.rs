//! Output formats: converts data to text for a format and a style, without I/O.
//!
//! A `View` is a whole result; a `Printer` receives rows as they arrive. Control characters never reach a terminal:
//! formats for people (`table`, `line`, `markdown`) are always escaped, JSON has its own escapes, and `csv`, `tsv`,
//! column names and titles are escaped for a terminal. Only `raw` is always exact.

mod delimited;
mod escape;
mod format;
mod framed;
mod highlight;
mod json;
mod printer;
mod prose;
mod view;

#[cfg(test)]
mod tests;

pub(crate) use escape::{escape, escape_for_terminal, escape_multiline};
pub(crate) use format::{Format, Style};
pub(crate) use highlight::Highlighter;
pub(crate) use printer::Printer;
pub(crate) use view::{Layout, View, bytes, number, plural, text, value_text};
