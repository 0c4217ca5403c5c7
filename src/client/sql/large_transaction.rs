//! Requests that may turn out to be large transactions.
//!
//! Such a request is first sent like any other, but asks the node to defer a large transaction. If the node does, the
//! request is sent again with more time. It then goes to one node at a time, which is probed while it works.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::transport::{Answer, AttemptHistory, AttemptResult, Request, attempt};
use crate::{Client, ClientError, Endpoint};
use ddb_model::{LARGE_TIMEOUT, WriteOutcome};

/// The pause between two probes of a node, and how long it may be silent.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long after the deadline an answer is awaited, because the outcome is unknown without one.
pub(super) const ANSWER_GRACE: Duration = Duration::from_secs(2);
/// The attempts besides one for each endpoint, and the pause between two. Together they outlast an election.
const EXTRA_ATTEMPTS: usize = 3;
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// The same request, which a node defers if it is large.
pub(super) fn only_if_small(request: &Request) -> Request {
    request.clone().header("prefer", "small-transaction".into())
}

impl Client {
    /// The same client. If its timeout is only a default, large transactions get five minutes.
    #[doc(hidden)]
    #[must_use]
    pub fn with_default_timeout(mut self, is_timeout_default: bool) -> Client {
        self.is_timeout_default = is_timeout_default;
        self
    }

    /// The client for a request that was deferred.
    pub(super) fn for_large(&self) -> Client {
        if self.is_timeout_default { self.until(LARGE_TIMEOUT) } else { self.clone() }
    }

    /// As `call`, for a transaction of any size.
    pub(crate) async fn call_transaction(&self, request: &Request) -> Result<Answer, ClientError> {
        // Even a small one may take as long as a query.
        match self.patient(self.timeout).call(&only_if_small(request)).await {
            Err(ClientError::Failed { failure, .. }) if failure.is_deferred() => {
                let history = AttemptHistory::after(Some(failure).filter(|own| own.fate == WriteOutcome::Unknown));
                Box::pin(self.for_large().call_large(request, history)).await
            }
            result => result,
        }
    }

    async fn call_large(&self, request: &Request, mut history: AttemptHistory) -> Result<Answer, ClientError> {
        if let Some(tell) = self.tell {
            tell(&format!("waiting up to {} s: the transaction is large", self.timeout.as_secs_f64()));
        }
        let (endpoints, first) = (self.endpoints.all(), self.first.load(Ordering::Relaxed));
        let request = &self.in_command(request).unwrap_or_else(|| request.clone());
        for (index, endpoint) in endpoints.iter().enumerate().cycle().skip(first).take(endpoints.len() + EXTRA_ATTEMPTS)
        {
            if let Some(result) = history.take(endpoint, self.attempt_large(request, endpoint).await, request.write) {
                self.first.store(index, Ordering::Relaxed);
                return match result {
                    Ok(answer) => Ok(answer),
                    Err(refusal) => history.settle(refusal, futures::stream::empty(), self.deadline).await,
                };
            } else if Instant::now() + RETRY_PAUSE >= self.deadline {
                return Err(history.verdict(request.write, self.timeout));
            }
            sleep(RETRY_PAUSE).await;
        }
        Err(history.give_up(request.write, self.timeout))
    }

    /// One attempt with all the remaining time, unless its node falls silent.
    pub(super) async fn attempt_large(&self, request: &Request, endpoint: &Endpoint) -> AttemptResult<Answer> {
        let (mut request, probe) = (request.clone(), Request::read(reqwest::Method::GET, "/livez"));
        request.is_large = true;
        let answer = attempt(&self.http, &request, endpoint, self.deadline.saturating_duration_since(Instant::now()));
        let silence = async {
            let mut heard = Instant::now();
            while heard.elapsed() < PROBE_TIMEOUT {
                sleep(PROBE_INTERVAL).await;
                let result = timeout(PROBE_TIMEOUT, attempt(&self.http, &probe, endpoint, PROBE_TIMEOUT)).await;
                if matches!(result, Ok(AttemptResult::Done(_) | AttemptResult::Refused(_))) {
                    heard = Instant::now();
                }
            }
        };
        tokio::select! {
            biased;
            answer = timeout_at(self.deadline + ANSWER_GRACE, answer) => {
                answer.unwrap_or_else(|_| AttemptResult::Lost("no answer in time".into()))
            }
            () = silence => AttemptResult::Lost("it has stopped answering".into()),
        }
    }
}
