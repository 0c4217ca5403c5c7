//! The connections between nodes: how a peer is reached and recognised, the messages, and the stream of log entries.

pub(super) mod addresses;
mod admission;
pub(super) mod client;
pub(super) mod copies;
pub(super) mod dial;
mod handle_message;
pub(super) mod handshake;
pub(super) mod heartbeat;
pub(super) mod network;
pub(super) mod pipeline;
pub(super) mod round_trips;
mod send_snapshot;
pub(super) mod server;
mod startup_probe;
pub(super) mod wire;
