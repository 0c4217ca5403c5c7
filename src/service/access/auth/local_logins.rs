//! Logins that only this node knows, because there was no quorum to store them: someone has to find out what is wrong.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use ddb_model::{Actor, TokenDigest};

/// How long such a login is valid at most.
pub(crate) const LOCAL_LOGIN_LIFETIME: Duration = Duration::from_secs(600);
/// The most logins.
const MAX_LOGINS: usize = 1_000;

/// The logins by the digests of their tokens.
#[derive(Default)]
pub(crate) struct LocalLogins(Mutex<BTreeMap<TokenDigest, (Actor, Instant)>>);

impl LocalLogins {
    /// Remembers a token of a user who has given the password. It ends if the password changes.
    pub(crate) fn add(&self, token: TokenDigest, actor: Actor, lifetime: Duration) {
        let (mut logins, now) = (self.0.lock(), Instant::now());
        logins.retain(|_, (_, until)| *until > now);
        if logins.len() < MAX_LOGINS {
            logins.insert(token, (actor, now + lifetime));
        }
    }

    /// Ends a login; returns whether there was one.
    pub(crate) fn remove(&self, token: &TokenDigest) -> bool {
        self.0.lock().remove(token).is_some()
    }

    /// The owner of a token.
    pub(crate) fn get(&self, token: &TokenDigest) -> Option<Actor> {
        let logins = self.0.lock();
        logins.get(token).filter(|(_, until)| *until > Instant::now()).map(|(actor, _)| actor.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_login_ends_after_its_time() {
        let (logins, actor) = (LocalLogins::default(), Actor::Password { user: "sara".into(), salt: [1; 16] });
        logins.add([1; 32], actor.clone(), LOCAL_LOGIN_LIFETIME);
        assert_eq!((logins.get(&[1; 32]), logins.get(&[2; 32])), (Some(actor), None));
        tokio::time::advance(LOCAL_LOGIN_LIFETIME).await;
        assert_eq!(logins.get(&[1; 32]), None);
    }
}
