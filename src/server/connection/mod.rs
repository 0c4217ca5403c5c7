//! The lifetime of a connection: accepting, limits, deadlines, and draining on shutdown.

pub(super) mod bind;
pub(super) mod dyn_listener;
pub(super) mod files;
pub(super) mod in_flight;
pub(super) mod limits;
pub(super) mod listen;
pub(super) mod local_socket;
pub(super) mod socket;
pub(super) mod streams;
