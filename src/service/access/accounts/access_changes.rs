//! What changes of users, of tokens and of the login setting have in common.

use std::sync::Arc;

use tokio::time::Instant;

use crate::session::Session;
use ddb_model::{
    AccessControl, AccessStep, Actor, AuthMode, FOURTH_EDITION, Failure, Need, Principal, Reason, Refusal, Requester,
    Right, THIRD_EDITION, Token, TokenDigest, Write,
};
use ddb_replication::ReadWant;

impl Session {
    /// The access control as the quorum confirms it.
    pub(super) async fn current_access(&self, deadline: Instant) -> Result<Arc<AccessControl>, Failure> {
        Ok(self.service.read(&Requester::trusted(), ReadWant::default(), deadline).await?.access().clone())
    }

    /// The access control after the session's own write, which may have ended its rights.
    pub(super) async fn access_after(&self, revision: u64, deadline: Instant) -> Result<Arc<AccessControl>, Failure> {
        let want = ReadWant { min_revision: Some(revision), ..self.consistency };
        Ok(self.service.read(&Requester::trusted(), want, deadline).await.map_err(Failure::unknown)?.access().clone())
    }

    /// The session's token, if it is neither a login nor an admin's. Such a token must not create credentials that outlive
    /// it.
    pub(super) async fn limited_token(&self, deadline: Instant) -> Result<Option<(TokenDigest, Arc<Token>)>, Failure> {
        let Actor::Token(digest) = self.requester.actor else { return Ok(None) };
        let access = self.current_access(deadline).await?;
        let is_limited =
            |token: &&Arc<Token>| !token.login && access.check(&self.requester.actor, Need::Admin).is_err();
        Ok(access.tokens.get(&digest).filter(is_limited).map(|token| (digest, token.clone())))
    }

    /// The session that acts on an account. For a token and its own user, apply accepts only `as:USER` before
    /// edition 4. Until then this node checks a token with `admin`, and acts as the cluster itself.
    pub(super) async fn for_account(&self, need: Need<'_>, deadline: Instant) -> Result<Session, Failure> {
        let mut session = self.clone();
        let Need::Own(user) = need else { return Ok(session) };
        let Some(Principal::Token(token)) = self.group().access().principal(&self.requester.actor) else {
            return Ok(session);
        };
        let right = Right::As(user.into());
        if token.user != user || token.rights.contains(&right) || self.group().auth_mode() == AuthMode::Off {
            return Ok(session);
        }
        let access = self.current_access(deadline).await?;
        match access.check(&self.requester.actor, Need::Admin) {
            Ok(()) if access.edition >= FOURTH_EDITION => {}
            Ok(()) => session.requester = Requester::trusted(),
            Err(Reason::TokenLacks { .. } | Reason::UserLacks { .. }) if self.requester.trial.is_none() => {
                let reason = Reason::TokenLacks { token: token.name.clone(), right: right.to_string() };
                return Err(Refusal::from(reason).into());
            }
            // The usual check refuses a revoked token, and records what a trial would refuse.
            Err(_) => {}
        }
        Ok(session)
    }

    /// Refuses what edition 3 refuses, and edition 2 would apply.
    pub(super) async fn refuse_before_third_edition(
        &self,
        step: &AccessStep,
        deadline: Instant,
    ) -> Result<(), Failure> {
        if self.group().local().edition() >= THIRD_EDITION {
            return Ok(());
        }
        self.service.auth.check_write(&self.requester, &Write::Access(step.clone())).await?;
        let mut access = AccessControl::clone(&*self.current_access(deadline).await?);
        access.edition = THIRD_EDITION;
        match access.after(step) {
            Err(reason @ (Reason::TokenSecretInUse {} | Reason::RolesTooDeep { .. })) => {
                Err(Refusal::from(reason).into())
            }
            // Other refusals are left to apply, which knows the idempotency key.
            _ => Ok(()),
        }
    }
}
