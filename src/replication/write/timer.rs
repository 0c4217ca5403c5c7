//! A reusable timer for short, frequent waits, as for every batch.
//!
//! For each new timer that would be the first to expire, tokio wakes its driver by writing to an event file, which
//! costs another round of polling. Postponing a timer that has not expired costs nothing.

use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::task::Poll;
use std::time::Duration;

use tokio::time::{Instant, Sleep, sleep};

/// A reusable timer.
pub(crate) struct Timer(Pin<Box<Sleep>>);

impl Timer {
    pub(crate) fn new() -> Timer {
        Timer(Box::pin(sleep(Duration::ZERO)))
    }

    /// The output of `future`, or `None` if it takes longer than `limit`.
    pub(crate) async fn within<F: Future>(&mut self, limit: Duration, future: F) -> Option<F::Output> {
        let mut future = pin!(future);
        let mut set = false;
        poll_fn(|cx| {
            if let Poll::Ready(output) = future.as_mut().poll(cx) {
                return Poll::Ready(Some(output));
            }
            if !std::mem::replace(&mut set, true) {
                self.0.as_mut().reset(Instant::now() + limit);
            }
            self.0.as_mut().poll(cx).map(|()| None)
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_wait_ends_with_what_is_waited_for_or_at_its_own_limit_whatever_was_waited_for_before() {
        let mut timer = Timer::new();
        assert_eq!(timer.within(Duration::ZERO, ready(1)).await, Some(1), "what is there needs no time");
        for (limit, takes) in [(9, 2), (5, 4), (1, 5), (30, 29), (3, 4), (2, 1)]
            .map(|(a, b): (u64, u64)| (Duration::from_millis(a), Duration::from_millis(b)))
        {
            let began = Instant::now();
            let ended = timer.within(limit, sleep(takes)).await;
            assert_eq!(ended.is_some(), takes < limit, "{takes:?} within {limit:?}");
            assert_eq!(began.elapsed(), takes.min(limit));
        }
        assert_eq!(timer.within(Duration::from_millis(1), pending::<()>()).await, None);
    }
}
