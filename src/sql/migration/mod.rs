//! What a migration has done, as far as the history shows it, and the SQL functions with which the script of an `undo` asks
//! for that while it runs.
//!
//! `migration` pairs the tables and columns before the migration with those after it, by their `names` and `definition`s.
//! `preconditions` refuses what later changes of schemas prevent. `traces` follows rows through the history. `functions`
//! has what a script needs beyond ordinary SQL, and `outcome` reads its results.

mod definition;
mod functions;
mod migration;
mod names;
mod outcome;
mod preconditions;
mod traces;

pub use migration::Migration;
pub use outcome::{RevertedRows, UndoCounts, explain_undo_failure};

pub(crate) use definition::{has_same_index, index_name, index_text, is_same_declaration, is_same_text};
pub(crate) use functions::{Cause, DeferredWrite, DeferredWrites, affinity_name, register};
pub(crate) use migration::Pair;
pub(crate) use names::{Move, in_order, unused};
pub(crate) use outcome::fit_answer;
pub(crate) use preconditions::refusal;
pub(crate) use traces::Traces;
