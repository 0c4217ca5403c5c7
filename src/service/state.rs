//! The state that all sessions of a node share: the group, the limits and the locks. All reads of tables and all writes
//! of sessions pass here.

use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Once, Weak};
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};

use super::access::Authenticator;
use super::driver::OpenStreams;
use super::jobs::run_jobs;
use super::observe::{AuditLevel, SlowLog};
use super::request::{AnswerLimits, blocking_trial, read_error};
use super::sql::{Behaviors, SchemaCache};
use super::tables::SizeCache;
use super::transactions::{Contention, OpenTransactions, TableLocks};
use ddb_config::Config;
use ddb_model::{
    Answer, AuthMode, Code, ColumnType, Detail, Failure, IdempotencyKey, Requester, SECOND_EDITION, Write,
    relative_time,
};
use ddb_replication::{Group, ReadWant};
use ddb_shards::Shards;
use ddb_store::{Pipeline, View};
use ddb_watch::Feeds;

/// The most concurrent readers of the history: one for each 64 MiB of a small memory limit.
const MAX_HISTORY_READERS: usize = 16;

/// The most concurrent searches that sort.
const MAX_SORTS: usize = 8;

/// The most statements that look for the table of an index or a trigger at once.
const MAX_OWNER_LOOKUPS: usize = 2;

/// The most first chunks that searches of several shards wait for.
const MAX_FIRST_CHUNKS: usize = 64;

/// The most concurrent SQL queries, and the most transactions whose statements run; each has a thread.
pub(super) const MAX_SQL_THREADS: usize = 8;

/// How many of those may have a large text. Each needs a large stack, and leaves much memory with its thread's allocator.
const MAX_LARGE_SQL_THREADS: usize = 2;

/// The most queries that wait for their readers without a permit; each keeps its thread.
const MAX_PAUSED_QUERIES: usize = 128;

/// Delegated transactions may take half of the requests that the leader accepts on a connection; reads need the rest.
const MAX_DELEGATED: usize = 512;

/// How often the limits of open transactions are checked.
const EXPIRY_INTERVAL: Duration = Duration::from_millis(250);

/// The database on one node.
pub struct Service {
    pub(super) group: Group,
    pub(super) shards: Arc<Shards>,
    pub(super) auth: Authenticator,
    /// The limits for answers to reads.
    pub(super) answers: Arc<AnswerLimits>,
    /// Limits the readers of the history. Each holds several MiB of changes, and the allocator keeps some of what it frees.
    pub(super) history_readers: Arc<Semaphore>,
    /// Limits concurrent searches that sort, as each needs memory.
    pub(super) sort_permits: Semaphore,
    /// Limits the lookups of indexes and triggers, for each of which every shard describes all its tables.
    pub(super) owner_lookups: Semaphore,
    /// Limits the chunks from other shards whose size is not known yet.
    pub(super) first_chunk_permits: Semaphore,
    /// Limits concurrent SQL queries.
    pub(super) query_permits: Arc<Semaphore>,
    /// Limits the queries that have given up their permit while they wait for their reader.
    pub(super) paused_query_permits: Arc<Semaphore>,
    /// Limits concurrent partial queries for other nodes, whose own queries wait for them.
    pub(super) partial_query_permits: Arc<Semaphore>,
    /// Limits concurrent SQL that writes.
    pub(super) transaction_permits: Arc<Semaphore>,
    /// Limits concurrent SQL with a large text.
    pub(super) large_sql_permits: Arc<Semaphore>,
    /// Queries that found no memory try again one at a time; together they would all fail again.
    pub(super) query_retry: tokio::sync::Mutex<()>,
    /// Which statements are quick.
    pub(super) behaviors: Behaviors,
    /// The scripts of small transactions that are in flight.
    pub(super) pipeline: Mutex<Pipeline>,
    /// Locks on tables for transactions that have had a conflict.
    pub(super) table_locks: TableLocks,
    pub(super) contention: Contention,
    /// Limits the transactions that the leader runs for this node.
    pub(super) delegation_permits: Arc<Semaphore>,
    /// Cloned by each request that takes the next row of a queue by SQL, to count them.
    pub(super) queue_workers: Arc<()>,
    pub(super) transactions: OpenTransactions,
    pub(super) streams: OpenStreams,
    pub(super) sizes: SizeCache,
    pub(super) schemas: SchemaCache,
    pub(super) feeds: Arc<Feeds>,
    pub(super) slow_log: Arc<SlowLog>,
    audit_level: AtomicU8,
    idle_lock_ms: AtomicU64,
    /// Logs the first table that a driver creates with the SQLite types of release 0.4.
    pub(super) legacy_table_warning: Once,
}

impl Service {
    /// Serves `group`, and starts the jobs of its leader. Answers that clients have not read yet may take `answer_bytes`.
    pub fn start(group: Group, answer_bytes: usize) -> Arc<Service> {
        ddb_world::spawn(run_jobs(group.clone()));
        crate::search::start_indexing(&group);
        let (config, clock) = (group.config(), group.clone());
        let shards = Shards::start(group.clone());
        let service = Arc::new(Service {
            auth: Authenticator::new(group.clone(), shards.clone()),
            shards,
            answers: AnswerLimits::new(answer_bytes),
            history_readers: Arc::new(Semaphore::new(ddb_memory::scaled(MAX_HISTORY_READERS))),
            sort_permits: Semaphore::new(MAX_SORTS),
            owner_lookups: Semaphore::new(MAX_OWNER_LOOKUPS),
            first_chunk_permits: Semaphore::new(MAX_FIRST_CHUNKS),
            query_permits: Arc::new(Semaphore::new(MAX_SQL_THREADS)),
            paused_query_permits: Arc::new(Semaphore::new(ddb_memory::scaled(MAX_PAUSED_QUERIES))),
            partial_query_permits: Arc::new(Semaphore::new(MAX_SQL_THREADS)),
            transaction_permits: Arc::new(Semaphore::new(MAX_SQL_THREADS)),
            large_sql_permits: Arc::new(Semaphore::new(MAX_LARGE_SQL_THREADS)),
            query_retry: tokio::sync::Mutex::default(),
            behaviors: Behaviors::default(),
            pipeline: Mutex::default(),
            table_locks: TableLocks::default(),
            contention: Contention::new(),
            delegation_permits: Arc::new(Semaphore::new(MAX_DELEGATED)),
            queue_workers: Arc::default(),
            transactions: OpenTransactions::default(),
            streams: OpenStreams::new(),
            sizes: SizeCache::default(),
            schemas: SchemaCache::default(),
            feeds: Feeds::new(group.clone()),
            slow_log: SlowLog::new(group.id(), config.slow_ms, move || clock.now_ms()),
            audit_level: AtomicU8::new(AuditLevel::parse(&config.audit) as u8),
            idle_lock_ms: AtomicU64::new(ddb_config::NodeSettings::default_idle_lock_ms()),
            legacy_table_warning: Once::new(),
            group,
        });
        service.accept_delegated_sql();
        ddb_world::spawn(Service::expire_clients(Arc::downgrade(&service)));
        ddb_world::spawn(Service::resume_keys(Arc::downgrade(&service)));
        service
    }

    async fn expire_clients(service: Weak<Service>) {
        while let Some(service) = service.upgrade() {
            service.transactions.enforce_limits(&service.group, EXPIRY_INTERVAL, service.idle_lock_timeout());
            service.report_transactions();
            service.streams.expire(|owner| {
                let access = service.group.access();
                !access.is_on() || access.principal(owner).is_some()
            });
            drop(service);
            sleep(EXPIRY_INTERVAL).await;
        }
    }

    /// Applies the settings of its logs.
    pub fn reconfigure(&self, config: &Config) {
        self.slow_log.set_limit(config.slow_ms);
        self.audit_level.store(AuditLevel::parse(&config.audit) as u8, Ordering::Relaxed);
    }

    /// Sets `idle_lock_ms`, and returns its previous value.
    #[doc(hidden)]
    pub fn replace_idle_lock_ms(&self, value: u64) -> u64 {
        self.idle_lock_ms.swap(value, Ordering::Relaxed)
    }

    /// An idle transaction gives up the write lock after this long, if others wait.
    pub(super) fn idle_lock_timeout(&self) -> Duration {
        Duration::from_millis(self.idle_lock_ms.load(Ordering::Relaxed))
    }

    pub(super) fn audit_level(&self) -> AuditLevel {
        AuditLevel::ALL[usize::from(self.audit_level.load(Ordering::Relaxed)) % AuditLevel::ALL.len()]
    }

    /// Whether the cluster has shards, or this node waits to become a part of one.
    pub(crate) fn is_sharded(&self) -> bool {
        self.group.config().shard > 0 || self.group.local().shard().is_some()
    }

    #[doc(hidden)]
    pub fn slow_log(&self) -> &Arc<SlowLog> {
        &self.slow_log
    }

    /// The revision after which the history begins on this node; `None` if there is none.
    #[doc(hidden)]
    pub fn history_start(&self) -> Option<u64> {
        self.group.local().history().map(|history| history.oldest)
    }

    /// The tables that `requester` may see, as fresh as `want` requires.
    pub(super) fn read<'a>(
        &'a self,
        requester: &'a Requester,
        want: ReadWant,
        deadline: Instant,
    ) -> impl Future<Output = Result<View, Failure>> + 'a {
        self.group.read(requester, want, deadline)
    }

    /// Replicates a write if its sender has the required rights.
    ///
    /// # Errors
    /// `unauthenticated`, `forbidden`, and those of `Group::propose`.
    pub(super) async fn propose(
        &self,
        requester: &Requester,
        write: &Write,
        key: Option<&IdempotencyKey>,
        deadline: Instant,
    ) -> Answer {
        if self.group.auth_mode() != AuthMode::Off {
            // Boxed, because it would make the future of every write larger.
            Box::pin(self.auth.check_write(requester, write)).await?;
        }
        let is_one_row = matches!(write, Write::Put { .. } | Write::Delete { .. } | Write::InsertNew { .. });
        if !is_one_row && self.is_sharded() {
            return Box::pin(self.shards.write(&requester.actor, write, key, deadline)).await;
        }
        match self.group.propose_borrowed(&requester.actor, write, key, deadline).await {
            Err(failure) if failure.code == Code::TypeMismatch && self.group.local().edition() < SECOND_EDITION => {
                Err(self.explain_relative_time(failure).await)
            }
            answer => answer,
        }
    }

    /// In edition 1, `now` and `+30m` are refused like any text that is no timestamp, and replicas store that refusal.
    /// Clients learn that they need an upgrade.
    #[crate::boxed]
    async fn explain_relative_time(&self, failure: Failure) -> Failure {
        if let Some(Detail::TypeMismatch { column_type: ColumnType::Timestamp, text: Some(text) }) = failure.detail()
            && relative_time(text, self.group.now_ms()).is_some()
        {
            return self.group.upgrade().await.needed(SECOND_EDITION);
        }
        failure
    }

    /// The result that a write would have on the tables in `view`.
    pub(super) async fn dry_run(&self, view: View, write: Write, deadline: Instant) -> Answer {
        let (group, now_ms) = (self.group.clone(), self.group.leaders_time_ms());
        blocking_trial(deadline, move || crate::rows::dry_run_write(&view, &write, now_ms).map_err(read_error(&group)))
            .await?
    }
}
