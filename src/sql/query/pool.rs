//! The idle connections of the process. Opening one and preparing its statements takes far longer than most queries.
//!
//! A connection only serves requests with the same text, and only while `SqlConnection::suits` their view and rights.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};

use super::connection::SqlConnection;
use crate::text::ParameterFlags;
use ddb_store::View;

/// The most idle connections, and the longest text for which one is kept.
const MAX_IDLE: usize = 128;
const MAX_TEXT_BYTES: usize = 4 << 10;

/// The most recently used first.
static IDLE: Mutex<VecDeque<(PoolKey, SqlConnection)>> = Mutex::new(VecDeque::new());

/// What a connection runs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// A query, and whether its rows may be grouped by the cursors.
    Query {
        groups: bool,
    },
    Script,
    /// A statement of a trigger.
    Trigger,
    /// The audit of a query in a script.
    Audit,
}

/// All of a request that decides how its statements are prepared.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct PoolKey {
    hash: u64,
    purpose: Purpose,
    flags: ParameterFlags,
    text: String,
}

impl PoolKey {
    /// `None` for a long text.
    pub(crate) fn new(text: &str, purpose: Purpose, flags: ParameterFlags) -> Option<PoolKey> {
        (text.len() <= MAX_TEXT_BYTES).then(|| PoolKey {
            hash: xxhash_rust::xxh3::xxh3_64(text.as_bytes()),
            purpose,
            flags,
            text: text.into(),
        })
    }
}

/// Takes a connection that suits a request. One that does not is closed.
pub(super) fn take(key: &PoolKey, view: &View) -> Option<SqlConnection> {
    let mut idle = IDLE.lock().unwrap_or_else(PoisonError::into_inner);
    let (_, mut connection) = idle.iter().position(|(own, _)| own == key).and_then(|at| idle.remove(at))?;
    drop(idle);
    connection.suits(view).then_some(connection)
}

/// Keeps the connection of a request that has succeeded.
pub(super) fn put(key: PoolKey, connection: SqlConnection) {
    let Some(connection) = connection.detach() else { return };
    let mut idle = IDLE.lock().unwrap_or_else(PoisonError::into_inner);
    idle.push_front((key, connection));
    let oldest = (idle.len() > ddb_memory::scaled(MAX_IDLE)).then(|| idle.pop_back());
    // It is closed without the lock.
    drop(idle);
    drop(oldest);
}

#[cfg(test)]
mod tests;
