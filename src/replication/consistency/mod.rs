//! Notices replicas that differ, without anyone asking.
//!
//! Each node compares its own `hashes` with those of every peer at equal log indexes (`monitor`), and keeps the
//! `differences` that it found. They are part of its status, from which every node makes the `alarm`. A node that
//! differs from a majority that agrees puts itself into quarantine (`health/fence`); so does one that finds a
//! `rollback` of the others.
//!
//! Deliberately missing: repair, and any judgement of who is right. A majority can have lost the same writes.

mod alarm;
mod differences;
mod hashes;
pub(crate) mod monitor;
mod rollback;
mod verify;

pub(crate) use differences::Differences;
pub(crate) use hashes::ReplicaHashes;
pub(crate) use rollback::Acknowledged;
