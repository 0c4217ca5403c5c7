//! The database as its front ends see it.

pub(crate) mod jobs;
