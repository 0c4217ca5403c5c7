//! The shared state of all requests of a server.

use std::sync::Arc;

use hyper::header::HeaderValue;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::Instant;

use super::answer_limits::AnswerLimits;
use super::auth::gate::Gate;
use super::handlers::activity;
use super::handlers::row_ids::ContestedTables;
use super::handlers::table_sizes::Sizes;
use super::http_metrics::HttpMetrics;
use super::live_settings::LiveSettings;
use super::load_history::Load;
use super::query::table_turns::TableTurns;
use super::request::RequestContext;
use super::{Limits, body};
use crate::model::{
    Answer, AuthMode, Code, ColumnType, Detail, Failure, IdempotencyKey, SECOND_EDITION, Write, relative_time,
};
use crate::replication::Group;
use crate::watch::Feeds;

/// The most concurrent searches that sort.
const SORTS: usize = 8;

/// The most concurrent SQL queries; each has a thread.
const QUERIES: usize = 8;

/// The shared state of all requests of a server.
pub(super) struct App {
    /// The replicated group.
    pub(super) group: Group,
    /// The limits of the HTTP server.
    pub(super) limits: Limits,
    /// The limits for answers to reads.
    pub(super) answers: Arc<AnswerLimits>,
    /// Limits concurrent searches that sort, as each needs memory.
    pub(super) sorts: Semaphore,
    /// Limits concurrent SQL queries.
    pub(super) queries: Arc<Semaphore>,
    /// Limits concurrent requests with SQL that writes.
    pub(super) scripts: Arc<Semaphore>,
    /// Locks on tables for writes by SQL.
    pub(super) writers: TableTurns,
    /// The tables into which several requests insert rows at the same time.
    pub(super) contested: ContestedTables,
    /// Cloned by each request that takes the next row of a queue by SQL, to count them.
    pub(super) takers: Arc<()>,
    /// The cached sizes of tables.
    pub(super) sizes: Sizes,
    /// The change feeds.
    pub(super) feeds: Arc<Feeds>,
    /// The settings that can change at run time.
    pub(super) live: Arc<LiveSettings>,
    /// True once the server stops; peer connections close with it.
    pub(super) ending: watch::Receiver<bool>,
    /// The HTTP metrics.
    pub(super) meter: HttpMetrics,
    /// How busy this node was in the last hour.
    pub(super) load: Arc<Load>,
    /// This node's id, for the header of every answer.
    pub(super) node_header: HeaderValue,
    /// Limits concurrent requests with large bodies.
    pub(super) large: Arc<Semaphore>,
    /// Authentication and authorization.
    pub(super) gate: Gate,
}

impl App {
    pub(super) fn new(group: Group, limits: Limits, live: Arc<LiveSettings>, ending: watch::Receiver<bool>) -> App {
        let load = Load::new(group.id());
        group.respond_with(activity::responder(&group, &load, &live.slow));
        App {
            load,
            node_header: HeaderValue::from(group.id()),
            feeds: Feeds::new(group.clone()),
            gate: Gate::new(group.clone()),
            group,
            limits,
            answers: AnswerLimits::new(limits.answers),
            sorts: Semaphore::new(SORTS),
            queries: Arc::new(Semaphore::new(QUERIES)),
            scripts: Arc::new(Semaphore::new(QUERIES)),
            writers: TableTurns::default(),
            contested: ContestedTables::default(),
            takers: Arc::default(),
            sizes: Sizes::default(),
            live,
            ending,
            meter: HttpMetrics::new(),
            large: Arc::new(Semaphore::new(limits.large_bodies)),
        }
    }

    /// Replicates a write if its sender has the required rights.
    ///
    /// # Errors
    /// `unauthenticated`, `forbidden`, and those of `Group::propose`.
    pub(super) async fn propose(
        &self,
        ask: &RequestContext,
        write: Write,
        key: Option<IdempotencyKey>,
        deadline: Instant,
    ) -> Answer {
        if self.group.auth_mode() != AuthMode::Off {
            // Boxed, because it would make the future of every write larger.
            Box::pin(self.gate.check_write(&ask.by, &write)).await?;
        }
        match self.group.propose(&ask.by.actor, write, key, deadline).await {
            Err(failure) if failure.code == Code::TypeMismatch && self.group.local().edition() < SECOND_EDITION => {
                Err(Box::pin(self.unless_relative(failure)).await)
            }
            answer => answer,
        }
    }

    /// In edition 1, `now` and `+30m` are refused like any text that is no timestamp, and replicas store that refusal.
    /// Clients learn that they need an upgrade.
    async fn unless_relative(&self, failure: Failure) -> Failure {
        if let Some(Detail::TypeMismatch { column_type: ColumnType::Timestamp, text: Some(text) }) = failure.detail()
            && relative_time(text, self.group.now_ms()).is_some()
        {
            return self.group.upgrade().await.needed(SECOND_EDITION);
        }
        failure
    }

    /// A permit for a request with a large body that is streamed.
    pub(super) fn large_body(&self) -> Result<OwnedSemaphorePermit, Failure> {
        self.large.clone().try_acquire_owned().map_err(|_| body::too_many_large())
    }
}
