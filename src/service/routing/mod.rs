//! Finds the shards of a request, and takes it there.
//!
//! A front end states a `target`, `resolve` and `hashed` turn it into a route, and `dispatch` runs the request by it. Rows
//! and SQL reach other shards by typed calls; `forwarding` passes on everything else.

pub(super) mod dispatch;
mod forwarding;
mod hashed;
mod owners;
pub(super) mod resolve;
pub(super) mod target;
