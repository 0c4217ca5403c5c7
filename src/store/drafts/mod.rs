//! Private copies of the tables, on which SQL runs before it is proposed.

mod draft;
mod pipeline;
mod side_effects;

pub use draft::{Draft, DraftMark};
pub use pipeline::{Pipeline, RowState, Ticket};
pub use side_effects::SideEffects;
