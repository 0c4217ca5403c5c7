//! Refuses a read at a revision of another shard.
//!
//! Each shard counts on its own, and catches up with the others only now and then. So the rows at another shard's revision may
//! be those of a moment long before or after its write. A number means the write that has it, or else the moment just before the
//! write with the next number. Only a shard's history tells whether it has used one of its numbers.

use std::time::Duration;

use tokio::time::Instant;

use crate::request::read_error;
use crate::session::Session;
use ddb_model::{Actor, Code, Failure, utc_ms};
use ddb_protocol::Moment;
use ddb_shards::calls;

/// How long another shard may take to answer.
const CHECK_TIMEOUT: Duration = Duration::from_secs(2);

calls! {
    /// Asks when the shard wrote a revision, if its history has it.
    pub(crate) GetRevisionTime = "revision-time" { revision: u64 } -> Option<u64>;
}

impl Session {
    /// Refuses a `moment` for the operation's tables that names a write of another shard, or none of this one.
    ///
    /// # Errors
    /// `cross_shard`, with the time of that write if it is known.
    #[crate::boxed]
    pub async fn check_own_revision(&self, moment: &str, deadline: Instant) -> Result<(), Failure> {
        let Ok(Moment::Revision(read_at)) = Moment::parse(moment) else { return Ok(()) };
        let local = self.service.shards.local().filter(|local| local.map.shards.len() > 1 && read_at > local.map.since);
        let Some(local) = local.filter(|_| !self.route.tables.is_empty()) else { return Ok(()) };
        let refusal = |time: String| {
            let message =
                format!("revision {read_at} is not one of shard {}, and each shard counts on its own", local.id);
            Failure::new(Code::CrossShard, message).hint(format!("give a time instead{time}"))
        };
        for revision in [read_at, read_at.saturating_add(1)] {
            let (writer, call) = (local.map.shard_of_revision(revision), GetRevisionTime { revision });
            if writer == local.id {
                if revision > read_at || self.local_revision_time(revision, deadline).await?.is_some() {
                    return Ok(());
                }
            } else if local.map.is_active(writer) {
                let time = self.service.shards.call(writer, &call, deadline.min(Instant::now() + CHECK_TIMEOUT)).await;
                if let Some(at_ms) = time.map_err(|_| refusal(format!(", since shard {writer} does not answer")))? {
                    return Err(refusal(format!(": --at {}", utc_ms(at_ms.saturating_sub(revision - read_at)))));
                }
            }
        }
        if local.map.shard_of_revision(read_at) == local.id { Ok(()) } else { Err(refusal(String::new())) }
    }

    async fn local_revision_time(&self, revision: u64, deadline: Instant) -> Result<Option<u64>, Failure> {
        let group = self.group().clone();
        let view = group.local();
        if revision > view.revision() {
            return Ok(None);
        }
        self.read_history(deadline, move || view.time_of(revision).map_err(read_error(&group))).await
    }

    pub(crate) async fn revision_time(&self, call: GetRevisionTime, deadline: Instant) -> Result<Option<u64>, Failure> {
        self.on_behalf_of(Actor::Trusted).read_latest(deadline).await?;
        self.local_revision_time(call.revision, deadline).await
    }
}
