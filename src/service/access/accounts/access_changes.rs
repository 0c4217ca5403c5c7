//! What changes of users, of tokens and of the login setting have in common.

use std::sync::Arc;

use tokio::time::Instant;

use crate::session::Session;
use ddb_model::{
    AccessControl, Actor, AuthMode, Failure, Need, Principal, Reason, Refusal, Requester, Right, Token, TokenDigest,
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

    /// Refuses a token that may not act on the account of its own user. The error names `as:USER`, not `admin`.
    pub(super) async fn check_own_account(&self, need: Need<'_>, deadline: Instant) -> Result<(), Failure> {
        let Need::Own(user) = need else { return Ok(()) };
        let Some(Principal::Token(token)) = self.group().access().principal(&self.requester.actor) else {
            return Ok(());
        };
        let right = Right::As(user.into());
        if token.user != user || token.rights.contains(&right) || self.group().auth_mode() == AuthMode::Off {
            return Ok(());
        }
        match self.current_access(deadline).await?.check(&self.requester.actor, Need::Admin) {
            Err(Reason::TokenLacks { .. } | Reason::UserLacks { .. }) if self.requester.trial.is_none() => {
                let reason = Reason::TokenLacks { token: token.name.clone(), right: right.to_string() };
                Err(Refusal::from(reason).into())
            }
            // The usual check refuses a revoked token, and records what a trial would refuse.
            _ => Ok(()),
        }
    }
}
