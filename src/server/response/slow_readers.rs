//! Aborts streamed answers when memory runs out. Each keeps the memtables of its view, and maybe a query's heap, for as
//! long as its client takes to read it.

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::{StreamExt as _, stream};
use parking_lot::Mutex;
use tokio::time::Instant;

use ddb_model::Failure;
use ddb_service::ByteStream;

/// A reader is slow if an answer has waited this long for it in total.
const MIN_WAIT: Duration = Duration::from_millis(200);

/// One in this many slow readers is aborted at a time.
const ABORTED_SHARE: usize = 4;

static STREAMS: Streams = Streams(Mutex::new(Vec::new()));

/// The same chunks, which `abort_slowest` can end if the node has a memory limit.
pub(super) fn abortable(chunks: ByteStream) -> ByteStream {
    if ddb_memory::budget().is_some() { STREAMS.register(chunks) } else { chunks }
}

/// Ends the answers that have waited longest for their readers. Returns whether there were any.
pub(crate) fn abort_slowest(failure: &Failure) -> bool {
    STREAMS.abort_slowest(failure)
}

struct Streams(Mutex<Vec<Weak<Mutex<Answer>>>>);

struct Answer {
    chunks: ByteStream,
    /// When it gave the last chunk; `None` once the next one was asked for.
    waiting_since: Option<Instant>,
    /// How long it waited after earlier chunks.
    waited: Duration,
}

impl Streams {
    fn register(&self, chunks: ByteStream) -> ByteStream {
        let answer =
            Arc::new(Mutex::new(Answer { chunks, waiting_since: Some(Instant::now()), waited: Duration::ZERO }));
        let mut all = self.0.lock();
        if all.len() == all.capacity() {
            all.retain(|answer| answer.strong_count() > 0);
        }
        all.push(Arc::downgrade(&answer));
        Box::pin(stream::poll_fn(move |context| {
            let Answer { chunks, waiting_since, waited } = &mut *answer.lock();
            *waited += waiting_since.map_or(Duration::ZERO, |since| since.elapsed());
            let next = chunks.poll_next_unpin(context);
            *waiting_since = next.is_ready().then(Instant::now);
            next
        }))
    }

    fn abort_slowest(&self, failure: &Failure) -> bool {
        let all: Vec<_> = self.0.lock().iter().filter_map(Weak::upgrade).collect();
        let wait =
            |answer: &Answer| Some(answer.waited + answer.waiting_since?.elapsed()).filter(|wait| *wait >= MIN_WAIT);
        let mut slow: Vec<_> = all.iter().filter_map(|answer| Some((wait(&answer.lock())?, answer))).collect();
        slow.sort_by_key(|(wait, _)| *wait);
        for (_, answer) in slow.iter().rev().take(slow.len().div_ceil(ABORTED_SHARE)) {
            let mut answer = answer.lock();
            // One that has been polled since then waits for its source, and would not be woken without it.
            if answer.waiting_since.take().is_some() {
                answer.chunks = stream::iter([Err(failure.clone())]).boxed();
            }
        }
        !slow.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use futures::FutureExt as _;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_slowest_reader_is_aborted_first_and_an_idle_feed_never() {
        let (streams, failure, view) = (Streams(Mutex::default()), Failure::internal("aborted"), Arc::new(()));
        let endless = || streams.register(stream::repeat(view.clone()).map(|_| Ok(Bytes::new())).boxed());
        let (mut feed, mut slowest) = (streams.register(stream::pending().boxed()), endless());
        assert!(feed.next().now_or_never().is_none() && !streams.abort_slowest(&failure));
        tokio::time::advance(MIN_WAIT).await;
        let mut slow = endless();
        tokio::time::advance(MIN_WAIT).await;
        assert!(streams.abort_slowest(&failure));
        assert_eq!(Arc::strong_count(&view), 2, "its view is released without a poll");
        assert!(slowest.next().await.unwrap().is_err() && slow.next().await.unwrap().is_ok());
        assert!(feed.next().now_or_never().is_none());
    }
}
