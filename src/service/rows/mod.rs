//! Commands on rows by their ids, with their computed defaults and triggers.

mod command_triggers;
mod computed_defaults;
mod input;
mod key_warning;
mod profiles;
mod rows;
mod trigger_expansion;
mod typed_words;
mod upsert;

pub(crate) use profiles::SampleFormats;
pub(crate) use rows::GetRow;
pub(crate) use trigger_expansion::{add_side_effects, dry_run_write, expand};
