//! Retries: which endpoint gets a request when, and when to give up.
//!
//! There is one attempt at a time, unless a node stays silent: then the next endpoint is tried in parallel, so that a
//! hanging node does not use up the deadline. This is safe for writes because all attempts have the same idempotency
//! key.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::stream::FuturesUnordered;
use futures::{Stream, StreamExt as _};
use tokio::time::{Instant, sleep_until, timeout_at};

use super::attempt::{AttemptResult, Opened, attempt, attempt_or_open, open};
use super::request::{Answer, Request};
use crate::error::{ClientError, FailedAttempt, read_only_failure};
use crate::{Client, Endpoint};
use ddb_model::{Code, Failure, WriteOutcome};

/// The first pause after every endpoint was tried; it doubles up to `LONGEST_PAUSE`.
const FIRST_PAUSE: Duration = Duration::from_millis(25);
const LONGEST_PAUSE: Duration = Duration::from_millis(400);

/// The pause that an overloaded node requests (`Retry-After`).
const OVERLOADED_PAUSE: Duration = Duration::from_secs(1);

/// How long SQL that the disks refuse is repeated: long enough for a leader with a full disk to hand over.
const DISK_FULL_PATIENCE: Duration = Duration::from_secs(3);

/// After this time a call reports what it waits for, unless it is about to end.
const REPORT_AFTER: Duration = Duration::from_secs(1);
const MIN_REPORTED_TIMEOUT: Duration = Duration::from_secs(2);

/// What is known about a request without a final answer.
#[derive(Default)]
pub(crate) struct AttemptHistory {
    /// The last result of each endpoint.
    tried: Vec<FailedAttempt>,
    /// Whether anything was sent to any endpoint.
    sent: bool,
    /// Why the outcome of the write is unknown, if it is.
    unknown: Option<Failure>,
    /// Whether that is so of several attempts.
    has_several_unknown: bool,
    /// The last error from a node.
    last: Option<Failure>,
    /// The answer of a node whose release does not know the request. Others may run a newer one.
    unknown_path: Option<Failure>,
}

impl Client {
    /// Sends `request` until there is a final answer or the deadline passes.
    pub(crate) async fn call(&self, request: &Request) -> Result<Answer, ClientError> {
        self.check_allowed(request)?;
        let strict = self.strict(request);
        let request = strict.as_ref().unwrap_or(request);
        let continued = self.in_command(request);
        let request = continued.as_ref().unwrap_or(request);
        let answer =
            self.each(request, async |endpoint, left| attempt(&self.http, request, endpoint, left).await).await;
        let answer = answer.map_err(|error| match error {
            // That nothing was sent is only true of this part of the command.
            ClientError::Unreachable(tried) if continued.is_some() => {
                let failure =
                    Failure::new(Code::Timeout, "no node was reached in time; only the earlier rows were written")
                        .unknown();
                ClientError::Failed { failure, write: true, tried }
            }
            error => error,
        })?;
        // The warnings of SQL are a part of its result.
        if request.write && !request.path.starts_with("/v1/sql") {
            self.report_warnings(&answer.body);
        }
        Ok(answer)
    }

    /// The same request as a part of the client's command, if it is one.
    pub(crate) fn in_command(&self, request: &Request) -> Option<Request> {
        self.command.filter(|_| request.write).map(|command| request.clone().header("ddb-command", command.to_string()))
    }

    /// As `call`, for an answer that is read as it arrives; it has to begin before the deadline.
    pub(crate) async fn begin(&self, request: &Request) -> Result<(reqwest::Response, Endpoint), ClientError> {
        self.check_allowed(request)?;
        let open = async |endpoint: &Endpoint, left| {
            open(&self.http, request, endpoint, left).await.map(|response| (response, endpoint.clone()))
        };
        self.each(request, open).await
    }

    /// As `call` for a read, or as `begin` if its answer consists of lines.
    pub(crate) async fn call_or_begin(&self, request: &Request) -> Result<Opened, ClientError> {
        self.each(request, async |endpoint, left| attempt_or_open(&self.http, request, endpoint, left).await).await
    }

    /// Refuses a change if the client is read-only.
    pub(crate) fn check_allowed(&self, request: &Request) -> Result<(), ClientError> {
        match self.read_only.as_deref().filter(|_| request.write && !request.is_dry_run) {
            Some(context) => {
                Err(ClientError::Failed { failure: read_only_failure(context), write: true, tried: Vec::new() })
            }
            None => Ok(()),
        }
    }

    /// Tries one endpoint after the other until the result is final or the deadline passes.
    async fn each<T>(
        &self,
        &Request { write, is_dry_run, ref path, .. }: &Request,
        attempt: impl AsyncFn(&Endpoint, Duration) -> AttemptResult<T>,
    ) -> Result<T, ClientError> {
        let (endpoints, began) = (self.endpoints.all(), Instant::now());
        let mut history = AttemptHistory::default();
        let mut running = FuturesUnordered::new();
        let mut turns = Turns::new(endpoints.len(), self.first.load(Ordering::Relaxed));
        let mut start_at = Instant::now();
        let mut pause = FIRST_PAUSE;
        let mut tell = self.tell.filter(|_| self.timeout > MIN_REPORTED_TIMEOUT);
        loop {
            tokio::select! {
                biased;
                Some((index, end)) = running.next(), if !running.is_empty() => {
                    turns.free(index);
                    match history.take(&endpoints[index], end, write) {
                        Some(result) => {
                            self.first.store(index, Ordering::Relaxed);
                            let refusal = match result {
                                Ok(answer) => return Ok(answer),
                                Err(refusal) if !write || is_dry_run => return Err(history.failed(refusal, write)),
                                Err(refusal) => refusal,
                            };
                            // The other attempts began later, and may take as long as this one.
                            let until = self.deadline.min(Instant::now() + began.elapsed() + self.patience);
                            return history.settle(refusal, running.map(|(index, end)| (&endpoints[index], end)), until).await;
                        }
                        // A node that was asked alone had all the time; another one would start over.
                        None if self.patience >= self.timeout && history.ended_with(Code::Timeout) => {
                            return Err(history.verdict(write, self.timeout));
                        }
                        None if path.starts_with("/v1/sql")
                            && running.is_empty()
                            && history.ended_with(Code::DiskFull)
                            && turns.all_had_one()
                            && began.elapsed() >= DISK_FULL_PATIENCE =>
                        {
                            return Err(history.verdict(write, self.timeout));
                        }
                        // A node tries again after a conflict until its time is up.
                        None if running.is_empty() && history.ended_with(Code::Conflict) => {
                            return Err(history.verdict(write, self.timeout));
                        }
                        None if turns.all_had_one() && running.is_empty() && !history.sent => {
                            return Err(history.nothing_sent(write));
                        }
                        None if turns.all_had_one() => {
                            start_at = Instant::now() + history.pause(pause, self.deadline);
                            pause = (pause * 2).min(LONGEST_PAUSE);
                        }
                        None => start_at = Instant::now(),
                    }
                }
                () = sleep_until(self.deadline) => {
                    history.note_silent(&endpoints, &turns, write);
                    return Err(history.verdict(write, self.timeout));
                }
                () = sleep_until(began + REPORT_AFTER), if tell.is_some() => {
                    if let Some(tell) = tell.take() {
                        tell(&history.waits_for(self.timeout));
                    }
                }
                () = sleep_until(start_at), if turns.any_free() => {
                    let index = turns.take();
                    let left = self.deadline.saturating_duration_since(Instant::now());
                    let endpoint = &endpoints[index];
                    let attempt = &attempt;
                    running.push(async move { (index, attempt(endpoint, left).await) });
                    start_at = Instant::now() + self.patience;
                }
            }
        }
    }
}

/// The order of endpoints: round robin, without those that have a pending attempt.
struct Turns {
    busy: Vec<bool>,
    next: usize,
    taken: usize,
}

impl Turns {
    /// The order for this many endpoints, beginning with the one at `first` (modulo their number).
    fn new(endpoints: usize, first: usize) -> Turns {
        Turns { busy: vec![false; endpoints], next: first % endpoints.max(1), taken: 0 }
    }

    fn any_free(&self) -> bool {
        self.busy.contains(&false)
    }

    /// Whether every endpoint has been tried.
    fn all_had_one(&self) -> bool {
        self.taken >= self.busy.len()
    }

    fn take(&mut self) -> usize {
        while self.busy[self.next] {
            self.next = (self.next + 1) % self.busy.len();
        }
        let index = self.next;
        self.busy[index] = true;
        self.next = (index + 1) % self.busy.len();
        self.taken += 1;
        index
    }

    fn free(&mut self, index: usize) {
        self.busy[index] = false;
    }
}

impl AttemptHistory {
    /// The history after earlier attempts, with the reason if their outcome is unknown.
    pub(crate) fn after(unknown: Option<Failure>) -> AttemptHistory {
        AttemptHistory { sent: unknown.is_some(), unknown, ..AttemptHistory::default() }
    }

    /// Records the result of an attempt, and returns it if it is final.
    pub(crate) fn take<T>(
        &mut self,
        endpoint: &Endpoint,
        end: AttemptResult<T>,
        write: bool,
    ) -> Option<Result<T, Failure>> {
        match end {
            AttemptResult::Done(answer) => return Some(Ok(answer)),
            AttemptResult::Refused(failure) if failure.is_unknown_path() => {
                self.note(endpoint, "its release does not know this request".into());
                self.unknown_path = Some(failure);
            }
            AttemptResult::Refused(failure) if !failure.retryable || failure.is_deferred() => {
                return Some(Err(failure));
            }
            AttemptResult::Refused(failure) => {
                self.note(endpoint, failure.message.clone());
                if write && failure.fate == WriteOutcome::Unknown {
                    self.has_several_unknown |= self.unknown.replace(failure.clone()).is_some();
                }
                self.last = Some(failure);
                self.sent = true;
            }
            AttemptResult::NotSent(reason) => self.note(endpoint, reason),
            AttemptResult::Lost(reason) => self.lost(endpoint, reason, write),
        }
        None
    }

    /// The result of a write after a final refusal. Unless that is settled, it says nothing about the other attempts:
    /// pending ones are awaited, and an unknown outcome stays unknown.
    pub(crate) async fn settle<T>(
        mut self,
        mut refusal: Failure,
        mut pending: impl Stream<Item = (&Endpoint, AttemptResult<T>)> + Unpin,
        until: Instant,
    ) -> Result<T, ClientError> {
        // No attempt has committed a lost transaction, and none will.
        refusal.settled |= refusal.code == Code::TransactionLost;
        while !refusal.settled && refusal.fate == WriteOutcome::NotApplied {
            match timeout_at(until, pending.next()).await {
                Ok(None) => break,
                Ok(Some((endpoint, end))) => match self.take(endpoint, end, true) {
                    Some(Ok(answer)) => return Ok(answer),
                    Some(Err(later)) => refusal = later,
                    None => {}
                },
                Err(_) => refusal = refusal.after_unknown_outcome(),
            }
        }
        let failure = match self.unknown.take() {
            // The attempt that met the move has told how far it came.
            Some(first) if first.code == Code::TableMoved && refusal.code == Code::TableMoved => first,
            Some(_) => refusal.after_unknown_outcome(),
            None => refusal,
        };
        Err(self.failed(failure, true))
    }

    fn lost(&mut self, endpoint: &Endpoint, reason: String, write: bool) {
        self.sent = true;
        if write {
            let message = format!("the connection to {endpoint} was lost before it answered: {reason}");
            self.has_several_unknown |= self.unknown.replace(Failure::new(Code::Timeout, message).unknown()).is_some();
        }
        self.note(endpoint, reason);
    }

    /// Whether the last error from a node has this code.
    fn ended_with(&self, code: Code) -> bool {
        self.last.as_ref().is_some_and(|failure| failure.code == code)
    }

    /// The pause before the next round: `usual`, or longer if a node asked for it and there is time.
    fn pause(&self, usual: Duration, deadline: Instant) -> Duration {
        let overloaded = self.ended_with(Code::Overloaded);
        if overloaded && Instant::now() + OVERLOADED_PAUSE < deadline { OVERLOADED_PAUSE } else { usual }
    }

    fn note(&mut self, endpoint: &Endpoint, reason: String) {
        match self.tried.iter_mut().find(|tried| tried.endpoint == *endpoint) {
            Some(tried) => tried.reason = reason,
            None => self.tried.push(FailedAttempt { endpoint: endpoint.clone(), reason }),
        }
    }

    /// What the call is waiting for, and for how long at most.
    fn waits_for(&self, timeout: Duration) -> String {
        let why = self.last.as_ref().map_or("no answer yet", |failure| failure.message.as_str());
        // The outcome is not known before the end, so leave it out.
        let why = why.split(';').next().unwrap_or(why);
        format!("waiting up to {} s: {why}", timeout.as_secs_f64())
    }

    /// Records the attempts that are pending at the deadline: they may have received the request.
    fn note_silent(&mut self, endpoints: &[Endpoint], turns: &Turns, write: bool) {
        for (endpoint, _) in endpoints.iter().zip(&turns.busy).filter(|(_, busy)| **busy) {
            self.lost(endpoint, "no answer in time".into(), write);
        }
    }

    /// The error when no attempts are left, before the deadline.
    pub(crate) fn give_up(mut self, write: bool, timeout: Duration) -> ClientError {
        self.last = self.unknown.clone().filter(|unknown| !unknown.is_deferred()).or(self.last);
        self.verdict(write, timeout)
    }

    /// The error at the deadline.
    pub(crate) fn verdict(self, write: bool, timeout: Duration) -> ClientError {
        if !self.sent {
            return self.nothing_sent(write);
        }
        let time = timeout.as_secs_f64();
        let failure = match (self.unknown.is_some(), &self.last) {
            // Another attempt may have come further than the line that this one names.
            (true, Some(last)) if self.has_several_unknown && last.stopped_import() => {
                last.clone().after_earlier_attempt()
            }
            (true, Some(last)) if last.fate == WriteOutcome::Unknown || last.code == Code::DiskFull => {
                last.clone().after_unknown_outcome()
            }
            (true, _) => {
                let message = format!("no answer within {time} s; the write may have been applied, or may yet be");
                Failure::new(Code::Timeout, message).unknown().hint("check before you send it again")
            }
            (false, Some(last)) => last.clone(),
            (false, None) => Failure::new(Code::Timeout, format!("no answer within {time} s")),
        };
        self.failed(failure, write)
    }

    /// The error if no node has taken the request.
    fn nothing_sent(mut self, write: bool) -> ClientError {
        match self.unknown_path.take() {
            Some(failure) => self.failed(
                failure.hint("the nodes run an older release: start the new one on each, then try again"),
                write,
            ),
            None => ClientError::Unreachable(self.tried),
        }
    }

    fn failed(self, failure: Failure, write: bool) -> ClientError {
        ClientError::Failed { failure, write, tried: self.tried }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_overloaded_node_gets_the_rest_that_it_asks_for() {
        let last = |code| AttemptHistory { last: Some(Failure::new(code, "x")), ..AttemptHistory::default() };
        let (soon, later) = (Instant::now(), Instant::now() + OVERLOADED_PAUSE * 60);
        assert_eq!(last(Code::Overloaded).pause(FIRST_PAUSE, later), OVERLOADED_PAUSE);
        assert_eq!(last(Code::Overloaded).pause(FIRST_PAUSE, soon), FIRST_PAUSE);
        assert_eq!(last(Code::NoLeader).pause(FIRST_PAUSE, later), FIRST_PAUSE);
        assert_eq!(AttemptHistory::default().pause(FIRST_PAUSE, later), FIRST_PAUSE);
    }
}
