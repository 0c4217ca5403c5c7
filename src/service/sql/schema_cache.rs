//! Fetches the schemas of a shard, so that concurrent requests share one copy of them.
//!
//! A request keeps these schemas while it waits for a lock or a thread, and hundreds of requests may wait. Two things bound
//! their memory. Calls are coalesced: a request takes the reply to any call for the same actor that began after it asked, so
//! it never sees stale schemas. And decoded schemas are interned, so that the replies to different calls share their tables.
//!
//! Nothing is kept once no request uses it.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout_at};
use xxhash_rust::xxh3::xxh3_128;

use crate::request::store_failure;
use ddb_memory::{Priority, admit};
use ddb_model::{Actor, Code, Failure, ShardId, Table};
use ddb_shards::{Shards, calls};
use ddb_store::decode_schema;

/// About how many times larger a schema is in memory than encoded.
const DECODED_SIZE_FACTOR: usize = 16;

/// The memory that a request needs for each shared table, in its own lists.
const BYTES_PER_REFERENCE: usize = 128;

calls! {
    /// Asks for the layout of the shard's map, and for its readable tables with their sequences.
    pub(crate) ListSchemas = "schemas" { actor: Actor } -> Schemas;
}

pub(super) type Schemas = (u64, Vec<(Bytes, i64)>);

/// The tables of a shard that an actor may read.
pub(crate) struct ShardSchemas {
    /// The layout of the shard's map.
    pub(crate) layout: u64,
    /// Each table with its row in `sqlite_sequence`.
    pub(crate) tables: Vec<(Arc<Table>, i64)>,
}

/// The last successful call.
struct LastCall {
    began: Instant,
    reply: Arc<ShardSchemas>,
}

/// The calls to one shard for one actor.
struct CallQueue {
    shard: ShardId,
    actor: Actor,
    /// Locked during a call.
    last: tokio::sync::Mutex<Option<LastCall>>,
}

/// The schemas that the requests on a node are using.
#[derive(Default)]
pub(crate) struct SchemaCache {
    queues: Mutex<Vec<Weak<CallQueue>>>,
    /// By the hash of the encoded schema.
    tables: Mutex<BTreeMap<u128, Weak<Table>>>,
}

impl SchemaCache {
    fn queue(&self, shard: ShardId, actor: &Actor) -> Arc<CallQueue> {
        let mut queues = self.queues.lock();
        queues.retain(|queue| queue.strong_count() > 0);
        let known = queues.iter().filter_map(Weak::upgrade).find(|queue| queue.shard == shard && queue.actor == *actor);
        known.unwrap_or_else(|| {
            let queue = Arc::new(CallQueue { shard, actor: actor.clone(), last: tokio::sync::Mutex::default() });
            queues.push(Arc::downgrade(&queue));
            queue
        })
    }

    /// Decodes the schemas that are not in use yet.
    fn intern(&self, encoded: Vec<(Bytes, i64)>) -> Result<Vec<(Arc<Table>, i64)>, Failure> {
        let mut known = self.tables.lock();
        known.retain(|_, table| table.strong_count() > 0);
        let mut tables = Vec::with_capacity(encoded.len());
        for (schema, sequence) in encoded {
            let entry = known.entry(xxh3_128(&schema)).or_default();
            let table = match entry.upgrade() {
                Some(table) => table,
                None => {
                    admit(Priority::High, DECODED_SIZE_FACTOR * schema.len())?;
                    Arc::new(decode_schema(&schema).map_err(store_failure)?)
                }
            };
            *entry = Arc::downgrade(&table);
            tables.push((table, sequence));
        }
        Ok(tables)
    }

    /// The current schemas of a shard. The inner error is that of the shard.
    ///
    /// # Errors
    /// `overloaded` if this node has no memory for them.
    #[crate::boxed]
    pub(crate) async fn fetch(
        &self,
        shards: &Shards,
        shard: ShardId,
        actor: &Actor,
        deadline: Instant,
    ) -> Result<Result<Arc<ShardSchemas>, Failure>, Failure> {
        let asked = Instant::now();
        let queue = self.queue(shard, actor);
        let Ok(mut last) = timeout_at(deadline, queue.last.lock()).await else {
            let failure = Failure::new(Code::NoLeader, format!("shard {shard} does not answer"));
            return Ok(Err(failure.hint("ddb status says why")));
        };
        let schemas = match last.as_ref().filter(|call| call.began > asked) {
            Some(call) => call.reply.clone(),
            None => {
                let began = Instant::now();
                let (layout, encoded) = match shards.call(shard, &ListSchemas { actor: actor.clone() }, deadline).await
                {
                    Ok(reply) => reply,
                    Err(failure) => return Ok(Err(failure)),
                };
                let schemas = Arc::new(ShardSchemas { layout, tables: self.intern(encoded)? });
                *last = Some(LastCall { began, reply: schemas.clone() });
                schemas
            }
        };
        admit(Priority::High, BYTES_PER_REFERENCE * schemas.tables.len())?;
        Ok(Ok(schemas))
    }
}
