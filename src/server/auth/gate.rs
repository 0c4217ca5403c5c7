//! Admits or refuses requests. Before a refusal the quorum is asked, because this node may not know the latest changes
//! yet.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use hyper::HeaderMap;
use hyper::header::AUTHORIZATION;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::audit::{Answered, via};
use super::credentials::{Credentials, Sender};
use super::local_logins::LocalLogins;
use super::passwords::Passwords;
use super::tally::Tally;
use crate::model::{
    AccessControl, Actor, AuthMode, Code, Failure, Lacks, Need, Reason, Refusal, Requester, Right, Token, TokenDigest,
    Write, utc,
};
use crate::replication::{Group, ReadWant};
use crate::secrets::{digest_of, is_mistyped};
use crate::server::connection::caller::origin;
use crate::server::routes::{Access, Route};
use crate::world::Origin;

/// How many requests may ask the quorum about unknown tokens at the same time.
const ASKING: usize = 4;

/// The timeout for the quorum to confirm a refusal.
pub(super) const LOGIN_TIMEOUT: Duration = Duration::from_secs(5);

/// Admits requests.
pub(crate) struct Gate {
    group: Group,
    pub(crate) passwords: Passwords,
    pub(crate) local_logins: LocalLogins,
    /// Refused requests, or those that would be during a trial, by user, address and missing right.
    pub(crate) refusals: Tally<(Option<String>, Origin, String)>,
    /// Requests without TLS, on a node that supports it.
    pub(crate) plain: Tally<Origin>,
    asking: Semaphore,
}

impl Gate {
    pub(crate) fn new(group: Group) -> Gate {
        let (refusals, plain) = (Tally::default(), Tally::default());
        Gate {
            group,
            passwords: Passwords::new(),
            local_logins: LocalLogins::default(),
            refusals,
            plain,
            asking: Semaphore::new(ASKING),
        }
    }

    /// The sender of a request for `route`, if that is known without further checks. It costs almost nothing while
    /// logins are off.
    pub(crate) fn known(&self, route: &Route, headers: &HeaderMap) -> Option<Requester> {
        if origin() == Origin::LocalSocket {
            let waits = route.is_write() && self.group.must_enable_logins();
            return (!waits).then(Requester::trusted);
        }
        match self.group.auth_mode() {
            _ if route.access == Access::Anybody => Some(Requester::default()),
            AuthMode::Off if route.looks_at_logins() => None,
            AuthMode::Off if headers.contains_key(AUTHORIZATION) => Some(Gate::open(headers)),
            AuthMode::Off => Some(Requester::default()),
            AuthMode::On => self.token_holder(route, headers),
            AuthMode::Trial => None,
        }
    }

    /// The sender, if it has a token that is valid as far as this node knows, and sufficient for `route`. This is the
    /// common case, and needs neither a password's hash nor the quorum.
    fn token_holder(&self, route: &Route, headers: &HeaderMap) -> Option<Requester> {
        let Ok(Credentials::Token(token)) = Credentials::read(headers) else { return None };
        let access = self.group.access();
        let actor = self.known_token(&access, digest_of(token))?.ok()?;
        route.need().map_or(Ok(()), |need| access.check(&actor, need)).ok()?;
        Some(Requester { actor, trial: None })
    }

    /// The sender, while logins are off. The token is recorded, so that turning logins on interrupts no client, even if
    /// this node does not know the token yet.
    fn open(headers: &HeaderMap) -> Requester {
        let actor = match Credentials::read(headers) {
            Ok(Credentials::Token(token)) => Actor::Token(digest_of(token)),
            _ => Actor::Anonymous,
        };
        Requester { actor, trial: None }
    }

    /// Sets `by` to the sender of a request for `route`, also if the request is not permitted.
    ///
    /// # Errors
    /// `unauthenticated`, `forbidden`, or why a password cannot be checked.
    pub(crate) async fn admit(&self, route: &Route, headers: &HeaderMap, by: &mut Requester) -> Result<(), Failure> {
        if origin() == Origin::LocalSocket {
            // Logins are turned on before the first write, or the cluster would stay open.
            self.group.enable_logins().await?;
            *by = Requester::trusted();
            return Ok(());
        }
        let mode = self.group.auth_mode();
        let known = self.authenticate(headers).await;
        *by = match mode {
            AuthMode::Trial if !route.looks_at_logins() => {
                Requester { actor: known.unwrap_or_default(), trial: Some(Lacks::default()) }
            }
            AuthMode::Trial => Requester { actor: known?, trial: Some(Lacks::default()) },
            AuthMode::Off | AuthMode::On => Requester { actor: known?, trial: None },
        };
        if mode != AuthMode::Off {
            self.check(by, route.need()).await?;
        }
        Ok(())
    }

    /// The sender of a request whose route requires no right.
    ///
    /// # Errors
    /// As for `admit`.
    pub(crate) async fn identify(&self, headers: &HeaderMap) -> Result<Requester, Failure> {
        Ok(Requester { actor: self.authenticate(headers).await?, trial: None })
    }

    /// The sender with this token, or that it has expired; `None` for an unknown token.
    pub(super) fn known_token(&self, access: &AccessControl, digest: TokenDigest) -> Option<Result<Actor, Failure>> {
        let token = access.tokens.get(&digest)?;
        Some(check_end(token, self.group.majority_time_ms()).map(|()| Actor::Token(digest)))
    }

    /// Checks the credentials.
    async fn authenticate(&self, headers: &HeaderMap) -> Result<Actor, Failure> {
        match Credentials::read(headers)? {
            Credentials::None => Ok(Actor::Anonymous),
            Credentials::Token(token) => {
                let digest = digest_of(token);
                if let Some(known) = self.known_token(&self.group.access(), digest) {
                    return known;
                }
                if let Some(actor) = self.local_logins.get(&digest) {
                    return Ok(actor);
                }
                let unknown = || Failure::from(Refusal::from(Reason::LoginEnded {}));
                if is_mistyped(token) {
                    return Err(Failure::new(
                        Code::Unauthenticated,
                        "the token is incomplete, or a character is wrong",
                    )
                    .hint("copy it again, or use ddb login"));
                }
                // The token may just have been created through another node.
                self.known_token(&*self.fresh().await?, digest).unwrap_or_else(|| Err(unknown()))
            }
            Credentials::Password(user, password) => {
                self.login((&user, &password), Instant::now() + LOGIN_TIMEOUT).await.map(|(actor, _)| actor)
            }
        }
    }

    /// The user with this password, and the users by which it was checked.
    ///
    /// # Errors
    /// As for `Passwords::prove`.
    pub(crate) async fn login(
        &self,
        (user, password): (&str, &str),
        deadline: Instant,
    ) -> Result<(Actor, Arc<AccessControl>), Failure> {
        let mut access = self.group.access();
        if access.users.is_empty() {
            // A node that waits to join knows no users yet, and leaves the answer to others.
            access = self.fresh().await?;
        }
        match self.passwords.prove(&access, (user, password), origin(), deadline).await {
            Ok(actor) => Ok((actor, access)),
            Err(wrong) if wrong.code == Code::Unauthenticated => {
                // The password may just have been set through another node.
                let fresh = self.fresh().await.map_err(|_| wrong.clone())?;
                let stored = |access: &AccessControl| access.users.get(user).and_then(|user| user.password.clone());
                if stored(&fresh) == stored(&access) {
                    return Err(wrong);
                }
                self.passwords.prove(&fresh, (user, password), origin(), deadline).await.map(|actor| (actor, fresh))
            }
            Err(other) => Err(other),
        }
    }

    /// The current access control, confirmed by the quorum.
    async fn fresh(&self) -> Result<Arc<AccessControl>, Failure> {
        let busy = || Failure::new(Code::Overloaded, "too many logins are being looked up");
        let _place = self.asking.try_acquire().map_err(|_| busy())?;
        let view = self.group.read(&Requester::trusted(), ReadWant::default(), Instant::now() + LOGIN_TIMEOUT).await?;
        Ok(view.access().clone())
    }

    /// Refuses a sender without the right for `need`, if the quorum confirms it; a trial only records it.
    ///
    /// # Errors
    /// `unauthenticated` or `forbidden`.
    pub(crate) async fn check(&self, by: &Requester, need: Option<Need<'_>>) -> Result<(), Failure> {
        self.decide(by, |access| match need {
            Some(need) => access.check(&by.actor, need),
            // Any login is sufficient.
            None if access.principal(&by.actor).is_some() => Ok(()),
            None => access.check(&by.actor, Need::Admin),
        })
        .await
    }

    /// The same for all rights that a write needs, before it is added to the log.
    ///
    /// # Errors
    /// As for `check`.
    pub(crate) async fn check_write(&self, by: &Requester, write: &Write) -> Result<(), Failure> {
        if by.actor == Actor::Trusted || self.group.auth_mode() == AuthMode::Off {
            return Ok(());
        }
        self.decide(by, |access| access.check_write(&by.actor, write)).await
    }

    async fn decide(
        &self,
        by: &Requester,
        check: impl Fn(&AccessControl) -> Result<(), Reason>,
    ) -> Result<(), Failure> {
        let Err(reason) = check(&self.group.access()) else { return Ok(()) };
        if let Some(trial) = &by.trial {
            trial.lock().unwrap_or_else(PoisonError::into_inner).insert(lacked(&reason));
            return Ok(());
        }
        let is_new = self.group.access().switch.mode.is_none();
        let reason = match self.fresh().await {
            Ok(_) if self.group.auth_mode() == AuthMode::Off => return Ok(()),
            Ok(fresh) => match check(&fresh) {
                Ok(()) => return Ok(()),
                Err(reason) => reason,
            },
            // The right may have been granted meanwhile, or this node is new and does not know yet whether logins are
            // required; another node can tell.
            Err(failure) if failure.code == Code::NoLeader && (by.actor != Actor::Anonymous || is_new) => {
                return Err(failure);
            }
            Err(_) => reason,
        };
        Err(Refusal::from(reason).into())
    }

    /// Records a refused request, or the rights that it lacked during a trial.
    pub(crate) fn count_refusals(&self, sender: &Sender, answered: &Answered<'_>) {
        let note = |lacks| self.refusals.note((sender.user().map(String::from), answered.from, lacks), answered.now_ms);
        let trial = sender.by.trial.iter();
        trial.flat_map(|all| all.lock().unwrap_or_else(PoisonError::into_inner).clone()).for_each(note);
        if matches!(answered.status, 401 | 403) && self.group.access().is_on() {
            note(answered.lacks.unwrap_or("login").to_string());
        }
    }

    /// Writes the line of the audit log. If the credentials were refused, it names the user that they claimed.
    pub(crate) fn audit(&self, sender: &Sender, answered: &Answered<'_>) {
        let is_unproved = sender.by.actor == Actor::Anonymous && matches!(answered.status, 401 | 429);
        match sender.claimed() {
            Credentials::Password(user, _) if is_unproved => answered.log(Some(&user), "password"),
            Credentials::Token(token) if is_unproved => {
                let access = self.group.access();
                answered.log(access.tokens.get(&digest_of(token)).map(|expired| expired.user.as_str()), "token");
            }
            _ => answered.log(sender.user(), via(&sender.by.actor)),
        }
    }

    /// An error about a table, without the names of its columns if the sender may not read it.
    pub(crate) fn redact(&self, by: &Requester, table: &str, failure: Failure) -> Failure {
        if self.group.access().may_read(&by.actor, table) { failure } else { failure.without_column_names() }
    }
}

/// The missing right in a reason.
pub(super) fn lacked(reason: &Reason) -> String {
    match reason {
        Reason::UserLacks { right, .. } | Reason::TokenLacks { right, .. } => right.clone(),
        _ => "login".into(),
    }
}

/// Refuses a token that has expired by this node's clock.
fn check_end(token: &Token, now_ms: u64) -> Result<(), Failure> {
    if token.expires_ms > now_ms {
        return Ok(());
    }
    let day = utc(i128::from(token.expires_ms) * 1_000_000).unwrap_or_default();
    let day = day.split('T').next().unwrap_or_default();
    Err(if token.login {
        Failure::new(Code::Unauthenticated, format!("the login of \"{}\" expired on {day}", token.user))
            .hint(format!("ddb login {}", token.user))
    } else {
        let rights = Right::words(&token.rights).join(" ");
        Failure::new(Code::Unauthenticated, format!("token \"{}\" expired on {day}", token.name))
            .hint(format!("ddb token create {} {rights}", token.name))
    })
}
