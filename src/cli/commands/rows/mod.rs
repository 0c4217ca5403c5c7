//! Shared by the commands that change rows: conditions, bulk changes, and results.

pub(super) mod bulk;
pub(super) mod condition;
pub(super) mod primary_key;
pub(super) mod show;
mod take;
pub(super) mod written;
