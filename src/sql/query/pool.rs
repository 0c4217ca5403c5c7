//! The idle connections of the process. Opening one and preparing its statements takes far longer than most queries.
//!
//! A connection only serves requests with the same text, and only while `SqlConnection::suits` their view and rights.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::Mutex;

use super::connection::SqlConnection;
use crate::limits::set_idle_heap;
use crate::text::SqlText;
use crate::values::ParameterFlags;
use ddb_store::View;

/// The most memory for idle connections, and for those whose text has only been seen once.
const MAX_BYTES: usize = 64 << 20;
const PROBATION_BYTES: usize = 4 << 20;

/// The most full-text indexes that idle connections have attached, each with two file descriptors.
const MAX_ATTACHMENTS: usize = 16;

static IDLE: Mutex<Idle> = Mutex::new(Idle {
    by_key: BTreeMap::new(),
    by_age: BTreeMap::new(),
    with_attachments: BTreeMap::new(),
    clock: 0,
    bytes: 0,
});

/// The hashes of recent texts. Statements with literal values rarely repeat, and must not fill the pool.
static SEEN: [[AtomicU32; 2]; 8_192] = [const { [const { AtomicU32::new(0) }; 2] }; 8_192];

struct Entry {
    key: PoolKey,
    connection: Box<SqlConnection>,
    bytes: usize,
}

/// A cache from which entries are taken while they are used, and whose keys repeat.
struct Idle {
    /// By the hash of the text, and the time of the last use.
    by_key: BTreeMap<(u64, u64), Entry>,
    by_age: BTreeMap<u64, u64>,
    /// As `by_age`, for the connections that have attachments, and with their number.
    with_attachments: BTreeMap<u64, (u64, usize)>,
    clock: u64,
    bytes: usize,
}

impl Idle {
    fn remove(&mut self, (hash, time): (u64, u64)) -> Option<Entry> {
        self.by_age.remove(&time);
        self.with_attachments.remove(&time);
        self.by_key.remove(&(hash, time)).inspect(|entry| self.resize(self.bytes - entry.bytes))
    }

    fn resize(&mut self, bytes: usize) {
        self.bytes = bytes;
        set_idle_heap(bytes, || close_idle(|_| true));
    }
}

/// What a connection runs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Query,
    Script,
    /// A statement of a trigger.
    Trigger,
    /// The audit of a query in a script.
    Audit,
    /// A query of `full_text`.
    Content,
}

/// All of a request that decides how its statements are prepared.
#[derive(Clone, PartialEq)]
pub(crate) struct PoolKey {
    hash: u64,
    purpose: Purpose,
    flags: ParameterFlags,
    text: SqlText,
    namespace: u64,
}

impl PoolKey {
    /// `None` for a long text.
    pub(crate) fn new(text: &str, purpose: Purpose, flags: ParameterFlags) -> Option<PoolKey> {
        SqlText::of(text).map(|text| PoolKey::of(text, purpose, flags))
    }

    pub(crate) fn of(text: SqlText, purpose: Purpose, flags: ParameterFlags) -> PoolKey {
        PoolKey { hash: text.hash(), purpose, flags, text, namespace: 0 }
    }

    /// The key for the database of a view. Equal schemas in another one have other full-text indexes.
    pub(super) fn in_database_of(self, view: &View) -> PoolKey {
        let namespace = view.cache_namespace();
        PoolKey { hash: self.hash.wrapping_add(namespace.wrapping_mul(0x9e37_79b9_7f4a_7c15)), namespace, ..self }
    }
}

/// Takes a connection that suits a request. One that does not is closed.
pub(super) fn take(key: &PoolKey, view: &View) -> Option<SqlConnection> {
    let mut idle = IDLE.lock();
    let (&place, entry) =
        idle.by_key.range((key.hash, 0)..=(key.hash, u64::MAX)).rfind(|(_, entry)| entry.key == *key)?;
    if !entry.connection.attachments.is_empty() {
        // A search reads files, so it is repeated on a thread that may wait. That one gets the connection.
        ddb_store::check_may_block().ok()?;
    }
    let mut connection = idle.remove(place)?.connection;
    drop(idle);
    connection.suits(view).then_some(*connection)
}

/// Keeps the connection of a request that has succeeded.
pub(super) fn put(key: PoolKey, connection: SqlConnection) {
    let Some(connection) = connection.detach().map(Box::new) else { return };
    let (bytes, max_bytes, is_repeated) =
        (connection.bytes() + key.text.len(), ddb_memory::scaled(MAX_BYTES), was_seen(key.hash));
    // The evicted ones are closed without the lock.
    let mut evicted = Vec::new();
    let idle = &mut *IDLE.lock();
    if bytes > max_bytes / 4 || !is_repeated && idle.bytes + bytes > PROBATION_BYTES {
        return;
    }
    idle.clock += 1;
    idle.by_age.insert(idle.clock, key.hash);
    if !connection.attachments.is_empty() {
        idle.with_attachments.insert(idle.clock, (key.hash, connection.attachments.len()));
        while idle.with_attachments.values().map(|(_, count)| count).sum::<usize>() > MAX_ATTACHMENTS
            && let Some((&time, &(hash, _))) = idle.with_attachments.first_key_value()
        {
            evicted.extend(idle.remove((hash, time)));
        }
    }
    idle.by_key.insert((key.hash, idle.clock), Entry { key, connection, bytes });
    idle.resize(idle.bytes + bytes);
    while idle.bytes > max_bytes
        && let Some((&time, &hash)) = idle.by_age.first_key_value()
    {
        evicted.extend(idle.remove((hash, time)));
    }
}

/// Records a text, and returns whether it was recorded before.
fn was_seen(hash: u64) -> bool {
    let ([newer, older], tag) = (&SEEN[hash as usize % SEEN.len()], (hash >> 32) as u32);
    let previous = newer.swap(tag, Relaxed);
    previous == tag || older.swap(previous, Relaxed) == tag
}

/// Closes the idle connections that pass a test.
pub(crate) fn close_idle(is_closed: impl Fn(&SqlConnection) -> bool) {
    let mut idle = IDLE.lock();
    let places: Vec<_> =
        idle.by_key.iter().filter(|(_, entry)| is_closed(&entry.connection)).map(|(place, _)| *place).collect();
    let closed: Vec<Entry> = places.into_iter().filter_map(|place| idle.remove(place)).collect();
    drop((idle, closed));
}

#[cfg(test)]
mod tests;
