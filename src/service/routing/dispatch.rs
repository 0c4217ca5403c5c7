//! Routes a request, runs it, and does both again if the route was outdated.

use std::time::Duration;

use tokio::time::Instant;

use super::target::Target;
use crate::request::{Destination, Route};
use crate::session::Session;
use ddb_model::{Code, Detail, Failure, MAIN, Reason, ShardId, WriteOutcome};

/// How long a request that has met a move waits for this node to learn of it, before it is routed again.
const REROUTE_PAUSE: Duration = Duration::from_millis(10);

/// More than any request needs, even during a move.
pub const MAX_HOPS: u32 = 8;

/// What routing needs to know of a request with responses of type `T`.
pub struct Dispatch<'a, T> {
    /// The tables or shards that it needs.
    pub target: &'a Target,
    /// The idempotency key of a write.
    pub key: Option<&'a str>,
    /// The deadline of the answer.
    pub deadline: Instant,
    /// How often SQL may follow its rows to another shard.
    pub max_redirects: u32,
    /// The error that a response contains, if a front end encodes some itself.
    pub failure_of: fn(&T) -> Option<&Failure>,
}

impl<'a, T> Dispatch<'a, T> {
    /// A request that comes straight from its client.
    pub fn new(target: &'a Target, key: Option<&'a str>, deadline: Instant) -> Self {
        Dispatch { target, key, deadline, max_redirects: MAX_HOPS, failure_of: |_| None }
    }
}

impl Session {
    /// Calls `attempt` with a session that has the request's route, until the result does not ask for another route.
    pub async fn dispatch<T, F: Future<Output = Result<T, Failure>>>(
        &self,
        Dispatch { target, key, deadline, mut max_redirects, failure_of }: Dispatch<'_, T>,
        attempt: impl Fn(Session) -> F,
    ) -> Result<T, Failure> {
        let mut redirect = None;
        loop {
            let route = match target {
                Target::Past(shard, tables) => self.past_route(*shard, tables),
                _ => self.resolve(target, key, redirect.take(), deadline).await?,
            };
            let result = attempt(self.with_route(route.clone())).await;
            let Some(failure) = result.as_ref().map_or_else(Some, failure_of).cloned() else { return result };
            match failure.detail() {
                Some(Detail::Refusal(Reason::OtherShard { shard })) => {
                    if max_redirects == 0 || Instant::now() >= deadline || failure.fate == WriteOutcome::Unknown {
                        return result;
                    }
                    (redirect, max_redirects) = (ShardId::try_from(*shard).ok(), max_redirects - 1);
                }
                _ if Box::pin(self.is_outdated(&route, &failure, deadline)).await => {}
                _ => return result,
            }
        }
    }

    fn past_route(&self, shard: ShardId, tables: &[String]) -> Route {
        let shards = &self.service.shards;
        let destination = if shard == shards.id() { Destination::Local } else { Destination::Remote(shard) };
        Route {
            destination,
            catalog_version: shards.version(),
            tables: tables.to_vec(),
            is_past: true,
            ..Route::default()
        }
    }

    /// The session for the only attempt of a request.
    pub async fn routed(&self, target: &Target, key: Option<&str>, deadline: Instant) -> Result<Session, Failure> {
        Ok(self.with_route(self.resolve(target, key, None, deadline).await?))
    }

    /// Whether the cluster has shards, and no front end has routed the request.
    pub(crate) fn needs_route(&self) -> bool {
        self.route.catalog_version == 0 && self.is_sharded()
    }

    /// Whether a request has failed only because its catalog was outdated.
    pub(crate) async fn is_outdated(&self, route: &Route, failure: &Failure, deadline: Instant) -> bool {
        let (shards, version) = (&self.service.shards, route.catalog_version);
        if self.trace.has_written()
            || failure.fate == WriteOutcome::Unknown
            || Instant::now() + REROUTE_PAUSE >= deadline
        {
            return false;
        }
        let is_from_other_shard =
            route.tables.is_empty() || matches!(route.destination, Destination::Scattered | Destination::Remote(_));
        match failure.code {
            Code::TableMoved if is_from_other_shard && shards.refresh(deadline).await.is_err() => false,
            Code::TableMoved => {
                shards.await_newer(version, Instant::now() + REROUTE_PAUSE).await;
                true
            }
            // A grant does not wait for other shards than main.
            Code::Forbidden if shards.id() != MAIN => {
                shards.refresh(deadline).await.is_ok() && shards.version() > version
            }
            Code::TableNotFound => shards.version() > version,
            // A claim has met a table that was created or moved meanwhile.
            Code::TableExists => !failure.settled && !route.tables.is_empty() && shards.version() > version,
            _ => false,
        }
    }
}
