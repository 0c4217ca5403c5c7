//! The databases to which a group applies its log, and what each has for itself.

mod database_state;

pub(crate) use database_state::DatabaseState;
