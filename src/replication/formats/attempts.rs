//! The claims and fences of a proxy's attempts, for the log of a release.

use ddb_model::{AttemptKey, Guard, Proposal, Script, Write};

const MINUTE_MS: u64 = 60_000;

/// Both orders of a claim and a fence, keys that are out of time, and an expiry. The part begins at `start_ms`.
pub(super) fn attempt_writes(start_ms: u64) -> Vec<Vec<Proposal>> {
    let claim =
        |key| Script::empty().into_write(Vec::new()).with_guard(Guard::Attempt { key, answers: vec!["a".into()] });
    let key = |minute: u64, secret| AttemptKey::new(start_ms + minute * MINUTE_MS, secret);
    let writes = [
        (0, claim(key(0, 1))),
        (0, Write::FenceAttempt(key(0, 1))),
        (0, Write::FenceAttempt(key(0, 2))),
        (0, Write::FenceAttempt(key(0, 2))),
        (0, claim(key(0, 2))),
        (0, claim(key(2, 3))),
        (5, claim(key(5, 4))),
        (5, Write::FenceAttempt(key(5, 5))),
        (11, claim(key(11, 6))),
        (11, Write::FenceAttempt(key(0, 1))),
    ];
    writes.into_iter().map(|(minute, write)| vec![Proposal { write, key: None, at_ms: minute * MINUTE_MS }]).collect()
}
