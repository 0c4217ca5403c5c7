//! Checks passwords. This is deliberately slow, so each address can only check one at a time, and few are hashed in
//! parallel.
//!
//! Wrong passwords only delay the same user at the same address, so nobody can lock out others.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use ring::hmac;
use tokio::sync::{Mutex as Turn, Semaphore};
use tokio::time::{Instant, timeout_at};

use crate::model::{AccessControl, Actor, Code, Detail, Failure, PasswordHash, check_account};
use crate::secrets::{dummy_hash, hmac_key, is_password, tag};
use crate::world::{Origin, random_bytes, spawn_blocking};

/// How many wrong passwords cause no delay, and the longest delay after more.
const FREE: u32 = 5;
const MAX_DELAY: Duration = Duration::from_secs(60);
/// After this time without a wrong password the count is reset.
const FORGIVEN: Duration = Duration::from_secs(600);
/// The most addresses that may wait, and the most remembered pairs of user and address.
const REMEMBERED: usize = 10_000;
/// The most checked passwords that are accepted again without hashing.
const KNOWN: usize = 4_096;

type Turns<K> = Mutex<BTreeMap<K, Arc<Turn<()>>>>;

/// The password checks of one node.
pub(crate) struct Passwords {
    hashing: Semaphore,
    /// Each address has one turn to hash at a time, no matter how many requests it sends.
    turns: Turns<Origin>,
    /// The attempts for a user from an address are judged one after the other. Otherwise any number of concurrent
    /// guesses could be compared with `known` before the first one was counted.
    attempts: Turns<(String, Origin)>,
    wrong: Mutex<BTreeMap<(String, Origin), Wrong>>,
    /// Tags of user, password and password hash, which become invalid when the password changes.
    known: Mutex<BTreeSet<[u8; 32]>>,
    key: hmac::Key,
}

struct Wrong {
    times: u32,
    last: Instant,
}

impl Wrong {
    /// When the next attempt is allowed.
    fn until(&self) -> Instant {
        let Some(beyond) = self.times.checked_sub(FREE) else { return self.last };
        self.last + Duration::from_secs(1_u64.checked_shl(beyond).unwrap_or(u64::MAX)).min(MAX_DELAY)
    }
}

impl Passwords {
    pub(crate) fn new() -> Passwords {
        // With two cores, one is left to the node.
        let most = std::thread::available_parallelism().map_or(1, |cores| (cores.get() / 2).max(1));
        Passwords {
            hashing: Semaphore::new(most),
            turns: Mutex::default(),
            attempts: Mutex::default(),
            wrong: Mutex::default(),
            known: Mutex::default(),
            key: hmac_key(random_bytes()),
        }
    }

    /// Checks a user's password. A password that was checked before costs little.
    ///
    /// # Errors
    /// `unauthenticated`, also for an unknown user; `too_many_tries`; `overloaded`; `timeout`.
    pub(crate) async fn prove(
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
        let attempt = turn(&self.attempts, (user.to_string(), from))?;
        let _attempt = timeout_at(deadline, attempt.lock()).await.map_err(late)?;
        self.check_delay(user, from)?;
        let stored = access.users.get(user).and_then(|user| user.password.clone());
        let actor = |stored: &PasswordHash| Actor::Password { user: user.into(), salt: stored.salt };
        let own = |stored: &PasswordHash| tag(&self.key, &[user.as_bytes(), password.as_bytes(), &stored.hash]);
        let tag = stored.as_ref().map(own);
        if let (Some(tag), Some(stored)) = (&tag, &stored)
            && lock(&self.known).contains(tag)
        {
            return Ok(actor(stored));
        }
        let turn = turn(&self.turns, from)?;
        let _turn = timeout_at(deadline, turn.lock()).await.map_err(late)?;
        let _place = timeout_at(deadline, self.hashing.acquire()).await.map_err(late)?;
        let (known, given) = (stored.clone().unwrap_or_else(dummy_hash), password.to_string());
        let is_right = spawn_blocking(move || is_password(&given, &known)).await;
        let is_right = is_right.map_err(|e| Failure::internal(format!("the password could not be checked: {e}")))?;
        match (stored.filter(|_| is_right), tag) {
            (Some(stored), Some(tag)) => {
                lock(&self.wrong).remove(&(user.to_string(), from));
                let mut known = lock(&self.known);
                if known.len() >= KNOWN {
                    known.pop_first();
                }
                known.insert(tag);
                Ok(actor(&stored))
            }
            _ => {
                self.note_wrong(user, from);
                Err(wrong())
            }
        }
    }

    fn check_delay(&self, user: &str, from: Origin) -> Result<(), Failure> {
        let wrong = lock(&self.wrong);
        let Some(until) = wrong.get(&(user.to_string(), from)).map(Wrong::until) else { return Ok(()) };
        let left = until.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return Ok(());
        }
        let seconds = left.as_secs_f64().ceil() as u64;
        let message = format!("too many wrong passwords for this user from this address; wait {seconds} s");
        Err(Failure::new(Code::TooManyTries, message).with_detail(Detail::RetryAfter { seconds }))
    }

    fn note_wrong(&self, user: &str, from: Origin) {
        let mut wrong = lock(&self.wrong);
        if wrong.len() >= REMEMBERED {
            let now = Instant::now();
            wrong.retain(|_, wrong| wrong.until() > now);
            if wrong.len() >= REMEMBERED {
                wrong.pop_first();
            }
        }
        let now = Instant::now();
        let wrong = wrong.entry((user.into(), from)).or_insert(Wrong { times: 0, last: now });
        let times = if wrong.last.elapsed() > FORGIVEN { 0 } else { wrong.times };
        *wrong = Wrong { times: times.saturating_add(1), last: now };
    }
}

fn turn<K: Ord>(turns: &Turns<K>, key: K) -> Result<Arc<Turn<()>>, Failure> {
    let mut turns = lock(turns);
    if turns.len() >= REMEMBERED {
        turns.retain(|_, turn| Arc::strong_count(turn) > 1);
        if turns.len() >= REMEMBERED {
            return Err(Failure::new(Code::Overloaded, "too many passwords are waiting to be checked"));
        }
    }
    Ok(turns.entry(key).or_default().clone())
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::User;
    use crate::secrets::hash_password;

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
        let prove = async |user, password, from| {
            passwords.prove(&access, (user, password), from, deadline).await.map_err(|failure| failure.code)
        };
        for _ in 0..FREE {
            assert_eq!(prove("sara", "wrong", here).await, Err(Code::Unauthenticated));
        }
        assert_eq!(prove("sara", "correct horse", here).await, Err(Code::TooManyTries));
        assert_eq!(prove("nobody", "wrong", here).await, Err(Code::Unauthenticated));
        assert!(prove("sara", "correct horse", there).await.is_ok());
        // The delay also holds for a password that needs no hash any more.
        assert_eq!(prove("sara", "correct horse", here).await, Err(Code::TooManyTries));
        tokio::time::advance(Duration::from_secs(1)).await;
        assert!(prove("sara", "correct horse", here).await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn concurrent_guesses_are_counted_before_a_known_password_is_accepted() {
        let (passwords, access) = (Passwords::new(), access("correct horse"));
        let deadline = Instant::now() + Duration::from_secs(600);
        let prove = |password| passwords.prove(&access, ("sara", password), Origin::Unknown, deadline);
        prove("correct horse").await.unwrap();
        let guesses = ["a", "b", "c", "d", "e", "f", "correct horse"];
        let last = futures::future::join_all(guesses.map(prove)).await.pop().unwrap();
        assert_eq!(last.map_err(|failure| failure.code), Err(Code::TooManyTries));
    }

    #[tokio::test]
    async fn an_invalid_name_is_refused_and_not_remembered() {
        let (passwords, name) = (Passwords::new(), "x".repeat(65));
        let proof = passwords.prove(&access("correct horse"), (&name, "x"), Origin::Unknown, Instant::now()).await;
        assert_eq!(proof.map_err(|failure| failure.code), Err(Code::Unauthenticated));
        assert!(lock(&passwords.wrong).is_empty() && lock(&passwords.attempts).is_empty());
    }

    #[test]
    fn the_delay_doubles_up_to_a_minute() {
        let delay = |times| {
            let last = Instant::now();
            (Wrong { times, last }.until() - last).as_secs()
        };
        assert_eq!([4, 5, 6, 7, 10, 11, 90].map(delay), [0, 1, 2, 4, 32, 60, 60]);
    }

    #[tokio::test]
    async fn a_new_password_is_not_proved_by_the_old_one() {
        let passwords = Passwords::new();
        let deadline = Instant::now() + Duration::from_secs(600);
        let mut proved = Vec::new();
        for own in ["correct horse", "battery staple"] {
            let proof = passwords.prove(&access(own), ("sara", "correct horse"), Origin::Unknown, deadline).await;
            proved.push(proof.is_ok());
        }
        assert_eq!(proved, [true, false]);
    }
}
