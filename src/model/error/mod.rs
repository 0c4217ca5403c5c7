//! Errors: their codes, and the reasons and messages of refused writes.

mod did_you_mean;
mod failure;
mod part;
mod refusal;

pub use did_you_mean::{nearest, suggestion};
pub use failure::{Code, Detail, Failure, Position, SqlErrorKind, StoredFailure, WriteOutcome};
pub use part::Part;
pub use refusal::{Names, Reason, Refusal, RowName};
