//! SQL functions that ddb defines in place of SQLite's, or beside them.
//!
//! `math` has those that SQLite only has with a compiler flag, which most ways to install cannot set. The others
//! replace functions that cannot be interrupted and whose time is the product of two lengths: `text` by linear ones,
//! `pattern` by ones that end with their request, and `json` by ones that refuse too much work. `builtins` calls the
//! originals, and `registry` adds to a connection what a statement needs. `decimal_sum` and `base64` serve the
//! types that SQLite lacks. The remaining modules have what ORMs expect of a server.

mod base64;
mod bitwise;
mod builtins;
mod decimal_sum;
mod digest;
mod json;
mod math;
mod padding;
mod pattern;
mod regexp;
mod registry;
mod text;
mod time;
mod variance;

#[cfg(test)]
mod extension_tests;
#[cfg(test)]
mod tests;

pub(crate) use builtins::{Output, PURE};
pub(crate) use decimal_sum::PARTIAL_SUM;
pub(crate) use math::names;
pub(crate) use pattern::has_slow_pattern;
pub(crate) use registry::Functions;
