//! Fast detection that the process of the leader, or of a holder of locks, has ended.
//!
//! When a process dies, its kernel closes its connections and refuses new ones. A follower that sees this need not wait
//! for the leader's lease, which is for leaders that cannot be reached. It then no longer refuses its vote because of
//! the lease; the election itself works as usual. If the leader is alive, and its machine only refuses this follower,
//! the leader keeps its quorum, because the other followers' leases still hold. So a mistake costs at most one
//! election, now or later in this term: openraft renews a follower's lease only with the next vote.

use std::io;
use std::time::Duration;

use openraft::raft::TransferLeaderRequest;
use tokio::io::AsyncReadExt as _;
use tokio::time::{Instant, sleep, timeout_at};

use crate::group::Group;
use crate::group_state::GroupState;
use crate::members::node_of;
use crate::raft::{RaftInstant, RaftState, Vote};
use ddb_world::Network;

/// The timeout of a check, however long the lease is.
const MAX_ANSWER_TIME: Duration = Duration::from_secs(1);
/// How soon a process that is ending is checked again; doubles each time, up to a second.
const FIRST_RECHECK: Duration = Duration::from_millis(2);
const LAST_RECHECK: Duration = Duration::from_millis(50);
/// How long the first probe may stay without a result before a second one starts beside it.
const SECOND_PROBE_DELAY: Duration = Duration::from_millis(40);

/// A leader whose process has ended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DeadLeader {
    vote: Vote,
    /// When it was last heard of.
    heard: Option<RaftInstant>,
    since: Instant,
}

impl DeadLeader {
    /// How long the leader with this vote, last heard of at this time, has been known to be dead.
    pub(crate) fn age(&self, vote: Vote, heard: Option<RaftInstant>) -> Option<Duration> {
        (self.vote == vote && self.heard == heard).then(|| self.since.elapsed())
    }
}

/// Checks a peer after a connection to it has broken.
pub(crate) async fn check_peer(group: Group, peer: u64) {
    let core = &group.core;
    // The metrics show the vote for a new leader only once it is on disk.
    let Ok(vote) = core.raft().with_raft_state(|state| *state.vote_ref()).await else { return };
    let is_leader = vote.committed && vote.leader_id.voted_for == peer;
    if !is_leader && !group.has_holds_of(node_of(peer)) {
        return;
    }
    let host = core.network.service(peer).host();
    let until = core.within((core.lease() / 4).min(MAX_ANSWER_TIME), peer);
    if !timeout_at(until, is_refused(&*core.world.network, &host)).await.unwrap_or(false) {
        return;
    }
    if is_leader {
        end_lease(core, vote, peer).await;
    }
    group.free_holds_of(node_of(peer)).await;
}

/// Lets this node vote for a successor of the dead leader at once.
async fn end_lease(core: &GroupState, vote: Vote, peer: u64) {
    // openraft ends a leader's lease only by a transfer message. We send one that names the dead leader itself, which
    // cannot start an election, so `elect_and_hand_back` decides when to stand.
    if core.raft().handle_transfer_leader(TransferLeaderRequest::new(vote, peer, None)).await.is_err() {
        return;
    }
    // Queued after the messages that had arrived on this connection; for the rest of another connection, the check of
    // that one will tell.
    let heard = move |state: &RaftState| (*state.vote_ref() == vote).then(|| state.vote_last_modified());
    let Ok(Some(heard)) = core.raft().with_raft_state(heard).await else { return };
    let news = core.gone.send_if_modified(|gone| {
        let known = gone.is_some_and(|gone| gone.age(vote, heard).is_some());
        if !known {
            *gone = Some(DeadLeader { vote, heard, since: Instant::now() });
        }
        !known
    });
    if news {
        tracing::info!("node {} no longer listens", node_of(peer));
    }
}

/// Whether nobody listens on `host:port`, although the machine answers; waits while somebody does.
async fn is_refused(network: &dyn Network, host: &str) -> bool {
    // A connection that arrives just as the listener closes may get no answer at all, not even a reset.
    let second = async {
        sleep(SECOND_PROBE_DELAY).await;
        probe(network, host).await
    };
    tokio::select! {
        biased;
        refused = probe(network, host) => refused,
        refused = second => refused,
    }
}

/// Connects again and again while connections are accepted and then broken; returns whether one was refused.
async fn probe(network: &dyn Network, host: &str) -> bool {
    let mut pause = FIRST_RECHECK;
    loop {
        // A node waits for a request. The system may still accept connections for a process that is ending, and then
        // break them, even before `connect` has returned; a node with too many connections closes them as well.
        match network.connect(host).await {
            Ok(mut stream) => {
                if stream.read_u8().await.is_ok() {
                    return false;
                }
            }
            Err(e) if e.kind() == io::ErrorKind::ConnectionReset => {}
            Err(e) => return e.kind() == io::ErrorKind::ConnectionRefused,
        }
        sleep(pause).await;
        pause = (pause * 2).min(LAST_RECHECK);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use tokio::net::TcpListener;

    use super::*;
    use ddb_world::Tcp;

    async fn listener() -> (TcpListener, String) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let host = listener.local_addr().unwrap().to_string();
        (listener, host)
    }

    #[tokio::test]
    async fn an_address_where_nobody_listens_refuses() {
        let (listener, host) = listener().await;
        drop(listener);
        assert!(is_refused(&Tcp, &host).await);
    }

    #[tokio::test]
    async fn a_process_that_ends_meanwhile_refuses_once_it_has() {
        let (listener, host) = listener().await;
        let look = tokio::spawn(async move { is_refused(&Tcp, &host).await });
        for _ in 0..2 {
            drop(listener.accept().await.unwrap());
        }
        drop(listener);
        assert!(look.await.unwrap());
    }

    #[tokio::test]
    async fn a_reset_while_connecting_is_tried_again() {
        let (listener, host) = listener().await;
        let mut check = std::pin::pin!(is_refused(&Tcp, &host));
        assert_eq!(check.as_mut().now_or_never(), None);
        drop(listener);
        assert!(check.await);
    }

    #[tokio::test]
    async fn a_silent_connection_does_not_hide_that_the_listener_has_closed() {
        let (listener, host) = listener().await;
        let look = tokio::spawn(async move { is_refused(&Tcp, &host).await });
        let _silent = listener.accept().await.unwrap();
        drop(listener);
        assert!(tokio::time::timeout(Duration::from_secs(30), look).await.unwrap().unwrap());
    }

    #[tokio::test]
    async fn one_that_takes_a_connection_and_keeps_it_does_not() {
        let (listener, host) = listener().await;
        let mut look = Box::pin(is_refused(&Tcp, &host));
        let held = tokio::select! {
            accepted = listener.accept() => accepted.unwrap(),
            refused = &mut look => panic!("refused: {refused}"),
        };
        assert_eq!((&mut look).now_or_never(), None);
        let (mut held, _) = held;
        tokio::io::AsyncWriteExt::write_all(&mut held, b"x").await.unwrap();
        assert!(!look.await);
    }
}
