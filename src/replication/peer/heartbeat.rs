//! Heartbeats to a follower: each is sent when it is due, however far away the follower is.
//!
//! openraft sends a heartbeat only after the call for the previous one has ended. So that call ends when the next one is
//! due, and the first answer that arrives, to any heartbeat, counts as the answer to the latest one. While the
//! follower is up, answers arrive as often as heartbeats are sent. The leader then dates its last contact later than it
//! was, by a round trip at most; no vote and no read relies on that time.

use std::future::Future;
use std::time::Duration;

use openraft::AnyError;
use openraft::errors::{NetworkError, RPCError};
use openraft::raft::AppendResult;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use crate::raft::{AppendResponse, LogId, TypeConfig};

type Answer = Result<AppendResponse, RPCError<TypeConfig>>;

/// Pending heartbeats, and answers with their times of arrival that were not used yet.
#[derive(Default)]
pub(crate) struct Heartbeats(JoinSet<(Answer, Instant)>);

impl Heartbeats {
    /// Sends another heartbeat, whose own answer is `sent`, and waits for any answer until the next one is due.
    pub(crate) async fn send(
        &mut self,
        sent: impl Future<Output = Answer> + Send + 'static,
        matching: Option<LogId>,
        interval: Duration,
    ) -> Result<AppendResult<TypeConfig>, RPCError<TypeConfig>> {
        self.0.spawn(async move { (sent.await, Instant::now()) });
        let answer = async {
            let mut failed = late();
            while let Some(Ok((answer, came))) = self.0.join_next().await {
                match answer {
                    // An older answer, from a time when no heartbeat was due, says nothing about the present.
                    Ok(answer) if came.elapsed() < interval * 2 => return Ok(answer),
                    Ok(_) => {}
                    Err(e) => failed = e,
                }
            }
            Err(failed)
        };
        let answer = timeout(interval, answer).await.unwrap_or_else(|_| Err(late()))?;
        Ok(answer.into_result(matching, matching))
    }
}

fn late() -> RPCError<TypeConfig> {
    RPCError::Network(NetworkError::new(&AnyError::error("no heartbeat was answered in time")))
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    const INTERVAL: Duration = Duration::from_millis(100);

    /// Sends heartbeats at their interval to a follower that answers after `trip`; returns which of them counted as
    /// answered.
    async fn beat(trip: Duration, beats: usize) -> Vec<bool> {
        let (mut heartbeats, mut answered) = (Heartbeats::default(), Vec::new());
        let mut due = tokio::time::interval(INTERVAL);
        for _ in 0..beats {
            due.tick().await;
            let sent = async move {
                sleep(trip).await;
                Ok(AppendResponse::Success)
            };
            answered.push(heartbeats.send(sent, None, INTERVAL).await.is_ok());
        }
        answered
    }

    #[tokio::test(start_paused = true)]
    async fn a_follower_is_heard_as_often_as_it_is_told_however_far_away_it_is() {
        for trip in [1, 90, 130, 250, 390, 730] {
            let answered = beat(Duration::from_millis(trip), 30).await;
            let (first, rest) = answered.split_at(trip as usize / 100);
            assert!(first.iter().all(|heard| !heard) && rest.iter().all(|heard| *heard), "{trip} ms: {answered:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_answer_that_was_left_lying_says_nothing_of_now() {
        let mut heartbeats = Heartbeats::default();
        let answer = async {
            sleep(INTERVAL * 2).await;
            Ok(AppendResponse::Success)
        };
        assert!(heartbeats.send(answer, None, INTERVAL).await.is_err());
        sleep(INTERVAL * 5).await;
        assert!(heartbeats.send(std::future::pending(), None, INTERVAL).await.is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn a_follower_that_is_gone_is_told_at_once() {
        let began = Instant::now();
        let answer = std::future::ready(Err(late()));
        assert!(Heartbeats::default().send(answer, None, INTERVAL).await.is_err());
        assert_eq!(began.elapsed(), Duration::ZERO);
    }
}
