//! The standard streams and the terminal: output, questions, the pager and progress.

mod confirm;
pub(crate) mod output;
mod pager;
pub(crate) mod password;
mod progress;
mod row_output;
mod style;

pub(crate) use confirm::{IMPLICIT_CLUSTER_VARIABLE, confirm_locally};
pub(crate) use pager::{Pages, height};
pub(crate) use progress::Progress;
pub(crate) use row_output::{RowOutput, interrupt};
pub(crate) use style::{painted, style};
