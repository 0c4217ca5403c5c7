//! The connections between nodes: how a peer is reached and recognised, the messages, and the stream of log entries.

mod addresses;
mod admission;
mod ask_nodes;
mod client;
mod copies;
mod dial;
mod handle_message;
mod handshake;
mod heartbeat;
mod network;
mod pipeline;
pub(crate) mod round_trips;
mod send_snapshot;
mod server;
mod snapshot_failure;
mod snapshot_space;
mod startup_probe;
mod wire;

#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzz;

pub use ask_nodes::Responder;
pub use dial::Greeted;
pub use wire::{DetailedFailure, Refusal};

pub(crate) use addresses::NonMember;
pub(crate) use client::{CallError, ask_once};
pub(crate) use copies::{COPY_FILE, PROBE_TIMEOUT};
pub(crate) use dial::{Dialer, upgraded};
pub(crate) use handshake::{Hello, Knows};
pub(crate) use network::{Factory, Network};
pub(crate) use server::serve;
pub(crate) use snapshot_failure::SnapshotFailure;
pub(crate) use snapshot_space::SnapshotSpace;
pub(crate) use wire::{ReadIndex, Request, Response};

#[cfg(test)]
pub(crate) use wire::{FrameReader, encode};
