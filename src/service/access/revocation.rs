//! Repeats the checks of an operation that takes long, such as an export, a watch or a query, so that it ends as soon as
//! the same request would be refused.
//!
//! Every stream of a read needs this, because logins may be turned on while it runs.

use std::sync::Arc;

use tokio::time::Instant;

use super::auth::{Credentials, LOGIN_TIMEOUT, missing_right};
use crate::observe::Access;
use crate::session::Session;
use crate::state::Service;
use ddb_model::{AccessControl, Actor, AuthMode, Code, Failure, Need, Reason, Refusal, TableRight, TokenDigest};
use ddb_secrets::digest_of;
use ddb_world::Origin;

/// The name that only a right for all tables covers.
const ALL_TABLES: &str = "%";

/// The credentials of a stream.
enum Proof {
    None,
    Token(TokenDigest),
    /// A user and a password, and the result of its last check. While logins are off it is not checked.
    Password((String, String), Actor),
}

/// Repeats the checks of an operation.
pub struct RevocationCheck {
    service: Arc<Service>,
    need: Option<Need<'static>>,
    /// The tables that the operation reads.
    tables: Vec<String>,
    proof: Proof,
    origin: Origin,
}

impl Session {
    /// The check for the stream that the operation has returned; `None` if it needs none. `named` finds the tables in
    /// the operation's arguments.
    pub fn stream_check(&self, named: impl FnOnce() -> Vec<String>) -> Option<RevocationCheck> {
        let operation = &self.trace.operation;
        // The progress of a write has no rows. Each of its steps is checked, and its last line must tell the outcome.
        if operation.access == Access::Anybody || operation.is_write {
            return None;
        }
        let queried = self.trace.audit.lock().tables.clone();
        self.revocation_check(match (operation.access, queried) {
            (_, Some(tables)) => tables,
            // An answer that names no table may have any of them.
            (Access::Table(_) | Access::Named, None) => {
                Some(named()).filter(|named| !named.is_empty()).unwrap_or_else(|| vec![ALL_TABLES.into()])
            }
            _ => Vec::new(),
        })
    }

    /// The check that the client may still read these tables; `None` if it always may.
    pub(crate) fn revocation_check(&self, tables: Vec<String>) -> Option<RevocationCheck> {
        let proof = match &self.credentials {
            _ if self.requester.actor == Actor::Trusted => return None,
            Credentials::None | Credentials::Malformed(_) => Proof::None,
            Credentials::Token(token) => Proof::Token(digest_of(token)),
            Credentials::Password { user, password } => {
                Proof::Password((user.clone(), password.clone()), self.requester.actor.clone())
            }
        };
        let (service, need) = (self.service.clone(), self.trace.operation.need());
        Some(RevocationCheck { service, need, tables, proof, origin: self.origin })
    }
}

impl RevocationCheck {
    /// The sender, as this node would identify it now.
    async fn authenticate(&mut self, access: &AccessControl) -> Result<Actor, Failure> {
        let auth = &self.service.auth;
        match &mut self.proof {
            Proof::None => Ok(Actor::Anonymous),
            Proof::Token(digest) => auth
                .token_owner(access, *digest)
                .unwrap_or_else(|| Ok(auth.shared.local_logins.get(digest).unwrap_or(Actor::Token(*digest)))),
            Proof::Password((user, password), actor) => {
                if access.principal(actor).is_none() {
                    let deadline = Instant::now() + LOGIN_TIMEOUT;
                    *actor =
                        Box::pin(auth.shared.passwords.verify(access, (user, password), self.origin, deadline)).await?;
                }
                Ok(actor.clone())
            }
        }
    }

    fn authorize(&self, access: &AccessControl, actor: &Actor) -> Result<(), Reason> {
        let principal = access.principal(actor).ok_or_else(|| Reason::unknown(actor))?;
        let reads = self.tables.iter().map(|table| Need::Table(TableRight::Read, table));
        self.need.into_iter().chain(reads).try_for_each(|need| access.check_for(&principal, need))
    }

    /// Lists a stream that `ddb auth on` would end, also one that began before the trial.
    async fn count_in_trial(&mut self, access: &AccessControl) {
        let actor = self.authenticate(access).await;
        if actor.as_ref().is_err_and(|failure| failure.code == Code::Unauthenticated) {
            // Each further check would count as another wrong password.
            self.proof = Proof::None;
        }
        let actor = actor.unwrap_or_default();
        if let Err(reason) = self.authorize(access, &actor) {
            let user = access.principal(&actor).and_then(|principal| principal.user().map(String::from));
            self.service
                .auth
                .shared
                .refusals
                .record_once((user, self.origin, missing_right(&reason)), self.service.group.now_ms());
        }
    }

    /// Fails if the operation would be refused now.
    pub async fn check(&mut self) -> Result<(), Failure> {
        self.service.group.check_open()?;
        let access = self.service.group.access();
        if access.switch.mode == Some(AuthMode::Trial) {
            self.count_in_trial(&access).await;
        }
        if !access.is_on() {
            return Ok(());
        }
        let actor = self.authenticate(&access).await;
        let checked = actor.and_then(|actor| Ok(self.authorize(&access, &actor).map_err(Refusal::from)?));
        checked.map_err(|failure| match self.proof {
            // Release 0.2 used this code for a login that has ended, too.
            Proof::Token(_) | Proof::Password(..) if failure.code == Code::Unauthenticated => {
                Failure { code: Code::Forbidden, ..failure }
            }
            _ => failure,
        })
    }
}
