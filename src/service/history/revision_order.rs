//! Detects a read at a revision of another shard that differs from a read at that revision's time.
//!
//! Each shard counts on its own, and catches up with the others only now and then. The rows at a revision are still
//! those of all writes up to it, because snapshots and feeds rely on that, so such a read gets a warning.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::Instant;

use crate::request::read_error;
use crate::session::Session;
use ddb_model::{Actor, Failure, ShardId, placement_key, utc_ms};
use ddb_protocol::Moment;
use ddb_shards::calls;
use ddb_store::{StoreError, View};

/// How long the check may take. The read does not need the other shard, and has to end in time without it.
const CHECK_TIMEOUT: Duration = Duration::from_secs(2);

calls! {
    /// Asks when the shard wrote a revision, if its history has it.
    pub(crate) GetRevisionTime = "revision-time" { revision: u64 } -> Option<u64>;
}

impl Session {
    /// The warning for a finished read of the operation's tables at `moment`, if its rows are in doubt.
    #[crate::boxed]
    pub async fn revision_order_warning(&self, moment: &str, deadline: Instant) -> Option<String> {
        let Ok(Moment::Revision(read_at)) = Moment::parse(moment) else { return None };
        let local = self.service.shards.local().filter(|_| !self.route.tables.is_empty())?;
        let now = Instant::now();
        let deadline = now + CHECK_TIMEOUT.min(deadline.saturating_duration_since(now) / 3);
        // The reader means either "just before the next write" or "just after this one".
        for revision in [read_at.saturating_add(1), read_at] {
            let writer = local.map.shard_of_revision(revision);
            if writer == local.id || !local.map.is_active(writer) {
                continue;
            }
            match self.time_if_misordered(writer, revision, read_at, deadline).await {
                Ok(None) => {}
                Ok(Some(at_ms)) => {
                    let (side, at_ms) =
                        if revision > read_at { ("before", at_ms.saturating_sub(1)) } else { ("after", at_ms) };
                    return Some(format!(
                        "these may not be the rows just {side} revision {revision}, because shards {writer} and {} \
                         numbered their writes out of order; give a time instead: --at {}",
                        local.id,
                        utc_ms(at_ms)
                    ));
                }
                Err(_) => {
                    return Some(format!(
                        "could not compare revision {read_at} with those of shard {writer}, which may be out of \
                         order; if you took it from that shard, give --at a time instead"
                    ));
                }
            }
        }
        None
    }

    /// When `writer` wrote `revision`, if the operation's tables have changed between then and `read_at`.
    async fn time_if_misordered(
        &self,
        writer: ShardId,
        revision: u64,
        read_at: u64,
        deadline: Instant,
    ) -> Result<Option<u64>, Failure> {
        let call = GetRevisionTime { revision };
        let Some(at_ms) = self.service.shards.call(writer, &call, deadline).await? else { return Ok(None) };
        let tables: BTreeSet<String> = self.route.tables.iter().map(|name| placement_key(name)).collect();
        let group = self.group().clone();
        let view = group.local();
        let now_ms = group.leaders_time_ms();
        let compare = move || has_changes_between(&view, tables, read_at, at_ms, now_ms).map_err(read_error(&group));
        Ok(self.read_history(deadline, compare).await?.then_some(at_ms))
    }

    pub(crate) async fn revision_time(&self, call: GetRevisionTime, deadline: Instant) -> Result<Option<u64>, Failure> {
        let view = self.on_behalf_of(Actor::Trusted).read_latest(deadline).await?;
        if call.revision > view.revision() {
            return Ok(None);
        }
        let group = self.group().clone();
        self.read_history(deadline, move || view.time_of(call.revision).map_err(read_error(&group))).await
    }
}

/// Whether any of the tables has changed between a revision and a time, or in that very millisecond.
fn has_changes_between(
    view: &View,
    tables: BTreeSet<String>,
    revision: u64,
    at_ms: u64,
    now_ms: u64,
) -> Result<bool, StoreError> {
    let after = view.revision_at(at_ms.saturating_sub(1), now_ms)?.unwrap_or(0).min(revision).max(view.oldest());
    let through = view.revision_at(at_ms, now_ms)?.unwrap_or(0).max(revision);
    let is_wanted = move |name: &str| tables.contains(&placement_key(name));
    for written in view.changes(after, is_wanted)?.without_values() {
        let written = written?;
        if written.revision > through {
            break;
        }
        if !written.changes.is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}
