//! Admits or refuses an operation by the rights of its sender. Before a refusal the quorum is asked, because this node may
//! not know the latest changes yet.

use super::authenticator::Authenticator;
use super::credentials::Credentials;
use crate::observe::{Access, Operation};
use ddb_model::{AccessControl, Actor, AuthMode, Code, Failure, Lacks, Need, Reason, Refusal, Requester, Write};
use ddb_secrets::digest_of;
use ddb_world::{Exposure, Origin};

impl Authenticator {
    /// The sender of an operation, if it is admitted without hashing a password or asking the quorum. This is the common
    /// case, and costs almost nothing.
    pub(crate) fn try_admit(
        &self,
        operation: &Operation,
        credentials: &Credentials,
        origin: Origin,
    ) -> Option<Requester> {
        if origin == Origin::LocalSocket {
            let must_wait = operation.is_write && self.group.must_enable_logins();
            return (!must_wait).then(Requester::trusted);
        }
        let actor = match (self.group.auth_mode(), credentials) {
            _ if operation.access == Access::Anybody => Actor::Anonymous,
            (AuthMode::Off, _) if operation.manages_logins => return None,
            // The token is recorded, so that turning logins on interrupts no client, even if this node does not know the
            // token yet.
            (AuthMode::Off, Credentials::Token(token)) => Actor::Token(digest_of(token)),
            (AuthMode::Off, _) => Actor::Anonymous,
            (AuthMode::On, Credentials::Token(token)) => {
                let access = Some(self.group.access()).filter(|access| access.is_on())?;
                let actor = self.token_owner(&access, digest_of(token))?.ok()?;
                operation.need().map_or(Ok(()), |need| access.check(&actor, need)).ok()?;
                actor
            }
            (AuthMode::On | AuthMode::Trial, _) => return None,
        };
        Some(Requester { actor, trial: None })
    }

    /// Sets `requester` to the sender of an operation, also if that is not permitted.
    ///
    /// # Errors
    /// `unauthenticated`, `forbidden`, or why a password cannot be checked.
    pub(crate) async fn admit(
        &self,
        operation: &Operation,
        credentials: &Credentials,
        origin: Origin,
        requester: &mut Requester,
    ) -> Result<(), Failure> {
        if origin == Origin::LocalSocket {
            // Logins are turned on before the first write, or the cluster would stay open.
            self.group.enable_logins().await?;
            *requester = Requester::trusted();
            return Ok(());
        }
        let mode = self.group.auth_mode();
        let actor = self.authenticate(credentials, origin).await;
        *requester = match mode {
            AuthMode::Trial if !operation.manages_logins => {
                Requester { actor: actor.unwrap_or_default(), trial: Some(Lacks::default()) }
            }
            AuthMode::Trial => Requester { actor: actor?, trial: Some(Lacks::default()) },
            AuthMode::Off | AuthMode::On => Requester { actor: actor?, trial: None },
        };
        if mode != AuthMode::Off {
            self.check(requester, operation.need()).await?;
        }
        if self.group.exposure() == Exposure::Secured && !self.group.access().is_on() {
            self.turn_logins_on().await?;
        }
        Ok(())
    }

    /// Refuses a sender without the right for `need`, if the quorum confirms it; a trial only records it.
    ///
    /// # Errors
    /// `unauthenticated` or `forbidden`.
    pub(crate) async fn check(&self, requester: &Requester, need: Option<Need<'_>>) -> Result<(), Failure> {
        self.decide(requester, |access| match need {
            Some(need) => access.check(&requester.actor, need),
            // Any login is sufficient.
            None if access.principal(&requester.actor).is_some() => Ok(()),
            None => access.check(&requester.actor, Need::Admin),
        })
        .await
    }

    /// The same for all rights that a write needs, before it is added to the log.
    ///
    /// # Errors
    /// As for `check`.
    pub(crate) async fn check_write(&self, requester: &Requester, write: &Write) -> Result<(), Failure> {
        if requester.actor == Actor::Trusted || self.group.auth_mode() == AuthMode::Off {
            return Ok(());
        }
        self.decide(requester, |access| access.check_write(&requester.actor, write)).await
    }

    /// As `check`, for any test of the access control.
    pub(crate) async fn decide(
        &self,
        requester: &Requester,
        check: impl Fn(&AccessControl) -> Result<(), Reason>,
    ) -> Result<(), Failure> {
        let Err(reason) = check(&self.group.access()) else { return Ok(()) };
        if let Some(trial) = &requester.trial {
            trial.lock().insert(missing_right(&reason));
            return Ok(());
        }
        let is_new = self.group.access().switch.mode.is_none();
        let reason = match self.confirmed_access().await {
            Ok(_) if self.group.auth_mode() == AuthMode::Off => return Ok(()),
            Ok(confirmed) => match check(&confirmed) {
                Ok(()) => return Ok(()),
                Err(reason) => reason,
            },
            // The right may have been granted meanwhile, or this node is new and does not know yet whether logins are
            // required; another node can tell.
            Err(failure) if failure.code == Code::NoLeader && (requester.actor != Actor::Anonymous || is_new) => {
                return Err(failure);
            }
            Err(_) => reason,
        };
        Err(Refusal::from(reason).into())
    }

    /// An error about a table, without the names of its columns if the sender may not read it.
    pub(crate) fn redact(&self, requester: &Requester, table: &str, failure: Failure) -> Failure {
        if self.group.access().may_read(&requester.actor, table) { failure } else { failure.without_column_names() }
    }
}

/// The missing right in a reason.
pub(crate) fn missing_right(reason: &Reason) -> String {
    match reason {
        Reason::UserLacks { right, .. } | Reason::TokenLacks { right, .. } => right.clone(),
        _ => "login".into(),
    }
}
