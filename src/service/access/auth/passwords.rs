//! Checks passwords. This is deliberately slow, so each address can only check one at a time, and few are hashed in
//! parallel.
//!
//! Wrong passwords only delay the same user at the same address, so nobody can lock out others.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use ring::hmac;
use tokio::sync::{Mutex as AsyncMutex, Semaphore};
use tokio::time::{Instant, timeout_at};

use crate::access::password_hashing::run_hash;
use ddb_model::{AccessControl, Actor, Code, Failure, PasswordHash, check_account};
use ddb_secrets::{dummy_hash, hmac_key, is_password, tag};
use ddb_world::{Origin, random_bytes};

/// How many wrong passwords cause no delay, and the longest delay after more.
const FREE_ATTEMPTS: u32 = 5;
const MAX_DELAY: Duration = Duration::from_secs(60);
/// After this time without a wrong password the count is reset.
const RESET_AFTER: Duration = Duration::from_secs(600);
/// The most addresses that may wait, and the most remembered pairs of user and address.
const MAX_TRACKED: usize = 10_000;
/// The most checked passwords that are accepted again without hashing.
const MAX_CACHED: usize = 4_096;

type Locks<K> = Mutex<BTreeMap<K, Arc<AsyncMutex<()>>>>;

/// The password checks of one node.
pub(crate) struct Passwords {
    hashing: Semaphore,
    /// Each address hashes one password at a time, no matter how many requests it sends.
    locks: Locks<Origin>,
    /// The attempts for a user from an address are judged one after the other. Otherwise any number of concurrent
    /// guesses could be compared with `cached` before the first one was counted.
    attempts: Locks<(String, Origin)>,
    wrong: Mutex<BTreeMap<(String, Origin), FailedAttempts>>,
    /// Tags of user, password and password hash, which become invalid when the password changes.
    cached: Mutex<BTreeSet<[u8; 32]>>,
    key: hmac::Key,
}

struct FailedAttempts {
    times: u32,
    last: Instant,
}

impl FailedAttempts {
    /// When the next attempt is allowed.
    fn until(&self) -> Instant {
        let Some(beyond) = self.times.checked_sub(FREE_ATTEMPTS) else { return self.last };
        self.last + Duration::from_secs(1_u64.checked_shl(beyond).unwrap_or(u64::MAX)).min(MAX_DELAY)
    }
}

impl Passwords {
    pub(crate) fn new() -> Passwords {
        // With two cores, one is left to the node.
        let permits = std::thread::available_parallelism().map_or(1, |cores| (cores.get() / 2).max(1));
        Passwords {
            hashing: Semaphore::new(permits),
            locks: Mutex::default(),
            attempts: Mutex::default(),
            wrong: Mutex::default(),
            cached: Mutex::default(),
            key: hmac_key(random_bytes()),
        }
    }

    /// Checks a user's password. A password that was checked before costs little.
    ///
    /// # Errors
    /// `unauthenticated`, also for an unknown user; `too_many_tries`; `overloaded`; `timeout`.
    pub(crate) async fn verify(
        &self,
        access: &AccessControl,
        (user, password): (&str, &str),
        from: Origin,
        deadline: Instant,
    ) -> Result<Actor, Failure> {
        let wrong = || Failure::new(Code::Unauthenticated, "wrong user or password");
        // No user has such a name, and it may be too long to remember.
        check_account("user", user).map_err(|_| wrong())?;
        let late = |_| Failure::new(Code::Timeout, "too many passwords are waiting to be checked");
        let attempt = lock_for(&self.attempts, (user.to_string(), from))?;
        let _attempt = timeout_at(deadline, attempt.lock()).await.map_err(late)?;
        self.check_delay(user, from)?;
        let stored = access.users.get(user).and_then(|user| user.password.clone());
        let actor = |stored: &PasswordHash| Actor::Password { user: user.into(), salt: stored.salt };
        let own = |stored: &PasswordHash| tag(&self.key, &[user.as_bytes(), password.as_bytes(), &stored.hash]);
        let tag = stored.as_ref().map(own);
        if let (Some(tag), Some(stored)) = (&tag, &stored)
            && self.cached.lock().contains(tag)
        {
            return Ok(actor(stored));
        }
        let hashing = lock_for(&self.locks, from)?;
        let _hashing = timeout_at(deadline, hashing.lock()).await.map_err(late)?;
        let _permit = timeout_at(deadline, self.hashing.acquire()).await.map_err(late)?;
        let (hash, given) = (stored.clone().unwrap_or_else(dummy_hash), password.to_string());
        let is_right = run_hash(deadline, move || is_password(&given, &hash)).await?;
        match (stored.filter(|_| is_right), tag) {
            (Some(stored), Some(tag)) => {
                self.wrong.lock().remove(&(user.to_string(), from));
                let mut cached = self.cached.lock();
                if cached.len() >= MAX_CACHED {
                    cached.pop_first();
                }
                cached.insert(tag);
                Ok(actor(&stored))
            }
            _ => {
                self.record_failure(user, from);
                Err(wrong())
            }
        }
    }

    fn check_delay(&self, user: &str, from: Origin) -> Result<(), Failure> {
        let wrong = self.wrong.lock();
        let Some(until) = wrong.get(&(user.to_string(), from)).map(FailedAttempts::until) else { return Ok(()) };
        let left = until.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return Ok(());
        }
        let seconds = left.as_secs_f64().ceil() as u64;
        Err(Failure::too_many_tries(seconds))
    }

    fn record_failure(&self, user: &str, from: Origin) {
        let mut wrong = self.wrong.lock();
        if wrong.len() >= MAX_TRACKED {
            let now = Instant::now();
            wrong.retain(|_, wrong| wrong.until() > now);
            if wrong.len() >= MAX_TRACKED {
                wrong.pop_first();
            }
        }
        let now = Instant::now();
        let wrong = wrong.entry((user.into(), from)).or_insert(FailedAttempts { times: 0, last: now });
        let times = if wrong.last.elapsed() > RESET_AFTER { 0 } else { wrong.times };
        *wrong = FailedAttempts { times: times.saturating_add(1), last: now };
    }
}

fn lock_for<K: Ord>(locks: &Locks<K>, key: K) -> Result<Arc<AsyncMutex<()>>, Failure> {
    let mut locks = locks.lock();
    if locks.len() >= MAX_TRACKED {
        locks.retain(|_, lock| Arc::strong_count(lock) > 1);
        if locks.len() >= MAX_TRACKED {
            return Err(Failure::new(Code::Overloaded, "too many passwords are waiting to be checked"));
        }
    }
    Ok(locks.entry(key).or_default().clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use ddb_model::User;
    use ddb_secrets::hash_password;

    fn access(password: &str) -> AccessControl {
        let user = User { password: Some(hash_password(password, [3; 16])), ..User::default() };
        let mut access = AccessControl::default();
        access.set_user("sara", Some(Arc::new(user)));
        access
    }

    #[tokio::test(start_paused = true)]
    async fn wrong_passwords_delay_one_user_from_one_address() {
        let (passwords, access) = (Passwords::new(), access("correct horse"));
        let [here, there] = ["10.0.0.1", "10.0.0.2"].map(|address| Origin::Address(address.parse().unwrap()));
        let deadline = Instant::now() + Duration::from_secs(600);
        let verify = async |user, password, from| {
            passwords.verify(&access, (user, password), from, deadline).await.map_err(|failure| failure.code)
        };
        for _ in 0..FREE_ATTEMPTS {
            assert_eq!(verify("sara", "wrong", here).await, Err(Code::Unauthenticated));
        }
        assert_eq!(verify("sara", "correct horse", here).await, Err(Code::TooManyTries));
        assert_eq!(verify("nobody", "wrong", here).await, Err(Code::Unauthenticated));
        assert!(verify("sara", "correct horse", there).await.is_ok());
        // The delay also holds for a password that needs no hash any more.
        assert_eq!(verify("sara", "correct horse", here).await, Err(Code::TooManyTries));
        tokio::time::advance(Duration::from_secs(1)).await;
        assert!(verify("sara", "correct horse", here).await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn concurrent_guesses_are_counted_before_a_known_password_is_accepted() {
        let (passwords, access) = (Passwords::new(), access("correct horse"));
        let deadline = Instant::now() + Duration::from_secs(600);
        let verify = |password| passwords.verify(&access, ("sara", password), Origin::Unknown, deadline);
        verify("correct horse").await.unwrap();
        let guesses = ["a", "b", "c", "d", "e", "f", "correct horse"];
        let last = futures::future::join_all(guesses.map(verify)).await.pop().unwrap();
        assert_eq!(last.map_err(|failure| failure.code), Err(Code::TooManyTries));
    }

    #[tokio::test]
    async fn an_invalid_name_is_refused_and_not_remembered() {
        let (passwords, name) = (Passwords::new(), "x".repeat(65));
        let proof = passwords.verify(&access("correct horse"), (&name, "x"), Origin::Unknown, Instant::now()).await;
        assert_eq!(proof.map_err(|failure| failure.code), Err(Code::Unauthenticated));
        assert!(passwords.wrong.lock().is_empty() && passwords.attempts.lock().is_empty());
    }

    #[test]
    fn the_delay_doubles_up_to_a_minute() {
        let delay = |times| {
            let last = Instant::now();
            (FailedAttempts { times, last }.until() - last).as_secs()
        };
        assert_eq!([4, 5, 6, 7, 10, 11, 90].map(delay), [0, 1, 2, 4, 32, 60, 60]);
    }

    #[tokio::test]
    async fn a_new_password_is_not_proved_by_the_old_one() {
        let passwords = Passwords::new();
        let deadline = Instant::now() + Duration::from_secs(600);
        let mut proved = Vec::new();
        for own in ["correct horse", "battery staple"] {
            let proof = passwords.verify(&access(own), ("sara", "correct horse"), Origin::Unknown, deadline).await;
            proved.push(proof.is_ok());
        }
        assert_eq!(proved, [true, false]);
    }
}
