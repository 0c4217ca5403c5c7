//! The arguments that many methods of a session share: deadline, idempotency key, dry run.

use std::time::Duration;

use tokio::time::Instant;

use super::blocking::store_failure;
use ddb_model::{Failure, IdempotencyKey, Write};
use ddb_protocol::idempotency_key;
use ddb_store::View;

/// How a request is carried out. A method ignores the fields that mean nothing to it.
#[derive(Clone, Copy, Debug)]
pub struct RequestOptions<'a> {
    /// The deadline of the answer.
    pub deadline: Instant,
    /// The time for each step of a request with several.
    pub timeout: Duration,
    /// The idempotency key, which makes it safe to send a write again.
    pub key: Option<&'a str>,
    /// The first revision of the command that a write continues.
    pub command: Option<u64>,
    /// Whether a write only tells what it would do.
    pub dry_run: bool,
    /// The revision or time as of which a read sees the tables.
    pub as_of: Option<&'a str>,
}

impl RequestOptions<'_> {
    /// A request that may take this long from now on.
    pub fn new(timeout: Duration) -> Self {
        RequestOptions {
            deadline: Instant::now() + timeout,
            timeout,
            key: None,
            command: None,
            dry_run: false,
            as_of: None,
        }
    }

    /// The deadline of a step that begins now.
    pub(crate) fn step_deadline(&self) -> Instant {
        Instant::now() + self.timeout
    }

    /// The idempotency key with the digest of `write`, if there is a key.
    pub(crate) fn key_for(&self, write: &Write) -> Result<Option<IdempotencyKey>, Failure> {
        self.key.map(|key| idempotency_key(key.as_bytes(), write)).transpose()
    }

    /// Whether an answer is stored under the idempotency key. A write then gets that, whatever has become of its table.
    pub(crate) fn is_retry(&self, view: &View) -> Result<bool, Failure> {
        let Some(key) = self.key.filter(|_| !self.dry_run) else { return Ok(false) };
        Ok(view.stored_digests([key.to_string()]).map_err(store_failure)?.iter().any(Option::is_some))
    }

    /// The idempotency key, else a new one, so that the steps of a request can be retried.
    pub(crate) fn key_or_new(&self) -> String {
        self.key.map_or_else(ddb_world::random_uuid, String::from)
    }
}
