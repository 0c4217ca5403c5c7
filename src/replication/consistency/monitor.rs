//! The background comparison with the peers: checksums every second; digests daily, and after a change of release.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use super::differences::{Comparison, HashKind};
use super::hashes::{DigestJob, Priority};
use crate::directory::{read_json, write_json};
use crate::group::Group;
use crate::group_state::GroupState;
use crate::peer::{Request, Response};
use crate::raft::Item;
use crate::read::missing;
use ddb_model::{Edition, Failure, WriteOutcome};

/// The pause between two rounds, and the timeout of a peer's answer.
const INTERVAL: Duration = Duration::from_secs(1);
/// The time between two digests, in milliseconds.
const DIGEST_INTERVAL_MS: u64 = 24 * 3_600_000;
/// The first pause before a digest is repeated that too few peers had; it doubles each time.
const FIRST_BACKOFF: Duration = Duration::from_secs(15);
/// The file with the `LastDigest`.
const FILE: &str = "digest.json";
const RELEASE: &str = env!("CARGO_PKG_VERSION");

/// When this node last compared its digest with a majority, and which release it ran.
#[derive(Serialize, Deserialize)]
struct LastDigest {
    release: String,
    at_ms: u64,
}

/// Runs until the node stops.
pub(crate) async fn run(group: Group) {
    let core = &group.core;
    let mut digests = DigestSchedule::load(core);
    loop {
        sleep(INTERVAL).await;
        if core.stopping.load(Ordering::Relaxed) {
            return;
        }
        core.save_differences();
        if !core.is_fenced() {
            tokio::join!(compare_checksums(core), digests.step(&group));
        }
    }
}

fn peers(core: &GroupState) -> Vec<u64> {
    core.network.book().nodes().into_iter().filter(|(node, _)| *node != core.id).map(|(_, disk)| disk).collect()
}

/// What `read` finds in the answers of the peers, by disk id.
pub(super) async fn ask_peers<T>(
    core: &GroupState,
    request: Request,
    timeout: Duration,
    read: impl Fn(Response) -> Option<T>,
) -> BTreeMap<u64, T> {
    let ask = async |peer: u64| {
        let response = core.network.service(peer).call(&request, core.within(timeout, peer)).await.ok()?;
        Some((peer, read(response)?))
    };
    join_all(peers(core).into_iter().map(ask)).await.into_iter().flatten().collect()
}

async fn checksums_up_to(core: &GroupState, index: u64) -> BTreeMap<u64, (u64, u64)> {
    let read = |response| if let Response::Checksum(found) = response { found } else { None };
    ask_peers(core, Request::Checksum(index), INTERVAL, read).await
}

/// Compares with each peer at the last index that both have applied.
#[crate::boxed]
pub(crate) async fn compare_checksums(core: &Arc<GroupState>) {
    let Some((last, _)) = core.hashes.checksum_up_to(u64::MAX) else { return };
    for (peer, (index, checksum)) in checksums_up_to(core, last).await {
        let Some((_, own)) = core.hashes.checksum_up_to(index) else { continue };
        let mut peers = BTreeMap::from([(peer, checksum)]);
        if checksum != own {
            // Whether a majority agrees shows only at one index.
            let others = checksums_up_to(core, index).await.into_iter().filter(|(_, (at, _))| *at == index);
            peers.extend(others.map(|(peer, (_, checksum))| (peer, checksum)));
        }
        let edition = Edition(core.cluster_view().edition());
        core.record_comparison(&Comparison { kind: HashKind::Checksum, index, edition, own, peers });
    }
    core.differences.is_unchecked.store(false, Ordering::Relaxed);
}

impl GroupState {
    /// Refuses a read in quarantine. A node may have been away from an upgrade or a rollback of the others, so it is
    /// compared before its first read: SQL would compute from its rows, and write the results to all nodes.
    pub(crate) async fn check_readable(self: &Arc<GroupState>) -> Result<(), Failure> {
        if self.differences.is_unchecked.load(Ordering::Relaxed) {
            compare_checksums(self).await;
        }
        self.check_fence("nothing was read")
    }
}

/// Compares each digest in the log, whoever asked for it, and asks for one when it is due.
struct DigestSchedule {
    /// When the last one was compared, in milliseconds since 1970; `None` if not under this release.
    last_ms: Option<u64>,
    /// Digests up to this log index were counted already, or are replayed from before the start.
    counted_index: u64,
    /// The log index of the last digest that all peers had.
    complete_index: u64,
    /// When to ask for the one that is due, and the pause after that.
    next_request: Option<(Instant, Duration)>,
}

impl DigestSchedule {
    fn load(core: &GroupState) -> DigestSchedule {
        // Without a readable file the digest is only due earlier.
        let last: Option<LastDigest> = read_json(core.directory.disk(), core.directory.path(), FILE).ok().flatten();
        let last = last.filter(|last| last.release == RELEASE);
        let counted_index = *core.applied.borrow();
        DigestSchedule { last_ms: last.map(|last| last.at_ms), counted_index, complete_index: 0, next_request: None }
    }

    async fn step(&mut self, group: &Group) {
        match group.core.hashes.newest_digest() {
            Some(DigestJob { result: None, .. }) => return,
            Some(job) if job.index > self.complete_index => self.compare(&group.core, job).await,
            _ => {}
        }
        self.request_if_due(group).await;
    }

    async fn compare(&mut self, core: &Arc<GroupState>, job: DigestJob) {
        let DigestJob { token, index, edition, result } = job;
        let Some(own) = result.and_then(|digest| digest.hash) else { return };
        let read = |response| if let Response::Digest(digest) = response { digest?.hash } else { None };
        let hashes = ask_peers(core, Request::Digest(token), INTERVAL, read).await;
        if hashes.len() == peers(core).len() {
            self.complete_index = index;
        }
        let compared = hashes.keys().copied().chain([core.disk()]).collect();
        core.record_comparison(&Comparison { kind: HashKind::Digest, index, edition, own, peers: hashes });
        // A peer that was away asks for a digest by its own schedule.
        if index > self.counted_index && missing(&compared, &core.voters()) == 0 {
            let at_ms = core.world.clock.now_ms();
            (self.last_ms, self.counted_index, self.next_request) = (Some(at_ms), index, None);
            tracing::info!("compared the digest at log index {index} with other nodes");
            if let Err(error) = write_json(core.directory.disk(), FILE, &LastDigest { release: RELEASE.into(), at_ms })
            {
                tracing::warn!("cannot write {FILE}: {error}");
            }
        }
    }

    async fn request_if_due(&mut self, group: &Group) {
        let (core, peers) = (&group.core, peers(&group.core));
        let is_due = self.last_ms.is_none_or(|last_ms| last_ms.abs_diff(group.now_ms()) >= DIGEST_INTERVAL_MS);
        if !is_due || peers.is_empty() || group.known_leader().is_none() {
            return;
        }
        // Nodes take turns, so that the digest of the first serves all that are due.
        let rank = peers.iter().filter(|peer| **peer < core.disk()).count() as u32;
        let (at, backoff) = *self.next_request.get_or_insert((Instant::now() + INTERVAL * rank, FIRST_BACKOFF));
        if at > Instant::now() {
            return;
        }
        let item = Item::Digest(Priority::Background.token());
        let proposed = group.propose_item(item, false, Instant::now() + INTERVAL).await;
        if !proposed.is_err_and(|failure| failure.fate == WriteOutcome::NotApplied) {
            let longest = Duration::from_millis(DIGEST_INTERVAL_MS);
            self.next_request = Some((Instant::now() + backoff, longest.min(backoff * 2)));
        }
    }
}
