//! The stream of log entries to a follower: several requests are in flight, in order, and a new commit index is sent
//! with the next entries.
//!
//! The follower processes the requests of a connection in their order (`peer/server`), so the next one need not wait
//! for the previous answer. A request without entries only contains the commit index. Under load more entries follow
//! immediately, so such a request is delayed briefly to be merged with them.

use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, StreamExt as _, stream};
use openraft::base::BoxStream;
use openraft::errors::RPCError;
use openraft::network::RPCOption;
use openraft::raft::{AppendEntriesRequest, AppendResult};
use tokio::sync::Notify;
use tokio::task::yield_now;

use super::network::Peer;
use crate::raft::{TypeConfig, entry_size};
use crate::write::Timer;

/// The most requests in flight to a follower.
const MAX_IN_FLIGHT: usize = 8;
/// How long a commit index waits for entries to be sent with.
const COMMIT_INDEX_DELAY: Duration = Duration::from_millis(1);
/// Requests with more bytes take long to encode, so other tasks run between them.
const LARGE_REQUEST_BYTES: usize = 64 << 10;

type Append = AppendEntriesRequest<TypeConfig>;
/// The result of a request, as openraft expects it.
type Appended = Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>;

/// Sends the requests of `input` to `peer` and returns their answers, in order. Replication stops at the first failure,
/// and the follower refuses the requests sent after it, as its log lacks the entries before them.
pub(crate) fn send<'a, S>(peer: &'a Peer, input: S, option: RPCOption) -> BoxStream<'a, Appended>
where
    S: Stream<Item = Append> + Send + Unpin + 'static,
{
    let answers = with_news(input, peer.flush_commit_index()).map(move |request| {
        let option = option.clone();
        async move { peer.append(request, &option).await }
    });
    Box::pin(answers.buffered(MAX_IN_FLIGHT))
}

/// The requests of `input`, without those that only have a commit index and were soon followed by another.
/// `flush_commit_index` ends the delay.
fn with_news<S>(input: S, flush_commit_index: Arc<Notify>) -> impl Stream<Item = Append> + Send
where
    S: Stream<Item = Append> + Send + Unpin,
{
    stream::unfold(
        (input.fuse(), flush_commit_index, Timer::new()),
        async |(mut input, flush_commit_index, mut timer)| {
            let mut request = input.next().await?;
            if request.entries.is_empty() {
                let more = async {
                    tokio::select! {
                        biased;
                        next = input.next() => next,
                        () = flush_commit_index.notified() => None,
                    }
                };
                // At the end of the stream the commit index is sent alone.
                request = timer.within(COMMIT_INDEX_DELAY, more).await.flatten().unwrap_or(request);
            }
            if request.entries.iter().map(entry_size).sum::<usize>() > LARGE_REQUEST_BYTES {
                yield_now().await;
            }
            Some((request, (input, flush_commit_index, timer)))
        },
    )
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;
    use openraft::entry::RaftEntry as _;
    use tokio::sync::mpsc;
    use tokio::time::Instant;

    use super::*;
    use crate::raft::{Entry, LogId, Vote};

    /// A request with the commit index `commit` and this many entries.
    fn request(commit: u64, entries: u64) -> Append {
        let entry = |index| Entry::new(LogId::new_term_index(1, index), EntryPayload::Blank);
        Append {
            vote: Vote::new_committed(1, 1),
            prev_log_id: None,
            entries: (0..entries).map(entry).collect(),
            leader_commit: Some(LogId::new_term_index(1, commit)),
        }
    }

    fn told(request: &Append) -> (u64, usize) {
        (request.leader_commit.map_or(0, |id| id.index), request.entries.len())
    }

    /// A stream that is filled by hand, and its output.
    fn line() -> (mpsc::UnboundedSender<Append>, Arc<Notify>, impl Stream<Item = Append> + Unpin) {
        let (put, mut taken) = mpsc::unbounded_channel();
        let flush_commit_index = Arc::new(Notify::new());
        let input = stream::poll_fn(move |cx| taken.poll_recv(cx));
        (put, flush_commit_index.clone(), Box::pin(with_news(input, flush_commit_index)))
    }

    #[tokio::test(start_paused = true)]
    async fn news_travels_with_the_entries_that_follow_at_once() {
        let (put, _hurry, mut out) = line();
        for request in [request(1, 2), request(2, 0), request(3, 1), request(4, 0), request(5, 0)] {
            put.send(request).unwrap();
        }
        drop(put);
        let got: Vec<_> = out.by_ref().map(|request| told(&request)).collect().await;
        assert_eq!(got, [(1, 2), (3, 1), (5, 0)], "no entry and no commit is lost");
    }

    #[tokio::test(start_paused = true)]
    async fn news_that_nothing_follows_goes_alone_after_a_moment() {
        let (put, _hurry, mut out) = line();
        put.send(request(7, 0)).unwrap();
        let began = Instant::now();
        assert_eq!(out.next().await.map(|request| told(&request)), Some((7, 0)));
        assert!(
            began.elapsed() >= COMMIT_INDEX_DELAY && began.elapsed() < COMMIT_INDEX_DELAY * 3,
            "{:?}",
            began.elapsed()
        );
    }

    #[tokio::test(start_paused = true)]
    async fn news_that_somebody_waits_for_goes_at_once() {
        let (put, flush_commit_index, mut out) = line();
        put.send(request(7, 0)).unwrap();
        flush_commit_index.notify_one();
        let began = Instant::now();
        assert_eq!(out.next().await.map(|request| told(&request)), Some((7, 0)));
        assert_eq!(began.elapsed(), Duration::ZERO);
    }
}
