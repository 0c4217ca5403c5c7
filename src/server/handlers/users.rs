//! The requests for users and their tokens.

use std::sync::Arc;

use hyper::header::{HeaderValue, IF_NONE_MATCH};
use warp::reply::Response;

use super::write::apply;
use crate::model::{
    AccessControl, AccessStep, Actor, Applied, AuthMode, Code, Effect, Failure, Need, PasswordHash, Principal, Reason,
    Refusal, Requester, Right, THIRD_EDITION, Token, TokenDigest, User, Write, check_account,
};
use crate::protocol::{
    CreatedToken, TokenBody, TokenInfo, TokenList, UserBody, UserInfo, UserList, check_password, moment, parse_digest,
    parse_secret, token_end,
};
use crate::replication::ReadWant;
use crate::secrets::{digest_of, hash_password, new_token, sha256};
use crate::server::app::App;
use crate::server::query::time_slice::blocking;
use crate::server::reply::{at_revision, encoded};
use crate::server::request::{RequestContext, bad};
use crate::world::random_bytes;

/// `GET /v1/users`.
pub(in crate::server) async fn list(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let view = app.group.read(&ask.by, ask.params.want, ask.deadline).await?;
    view.check(Need::Admin)?;
    let users = view.access().users.iter().map(|(name, user)| UserInfo::new(name, user)).collect();
    Ok(at_revision(encoded(200, &UserList { users })?, view.revision()))
}

/// `GET /v1/users/{name}`.
pub(in crate::server) async fn get(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let view = app.group.read(&ask.by, ask.params.want, ask.deadline).await?;
    view.check(Need::Own(&ask.table))?;
    Ok(at_revision(encoded(200, &user_info(view.access(), &ask.table)?)?, view.revision()))
}

fn user_info(access: &AccessControl, name: &str) -> Result<UserInfo, Failure> {
    let unknown = || Refusal::from(Reason::UserNotFound { user: name.into() });
    Ok(access.users.get(name).map(|user| UserInfo::new(name, user)).ok_or_else(unknown)?)
}

/// The hash of a new password. Repetitions with the same idempotency key use the same salt, so that they are the same
/// write.
async fn hashed(ask: &RequestContext, password: Option<String>) -> Result<Option<PasswordHash>, Failure> {
    let Some(password) = password else { return Ok(None) };
    check_password(&password)?;
    let mut salt: [u8; 16] = random_bytes();
    if let Some(key) = ask.key_text()? {
        let own = sha256(&[b"salt", key.as_bytes(), ask.table.as_bytes()]);
        salt.copy_from_slice(&own[..16]);
    }
    blocking(move || Ok(Some(hash_password(&password, salt)))).await
}

/// `PUT /v1/users/{name}`; with `If-None-Match: *` the user must not exist.
pub(in crate::server) async fn put(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    check_account("user", &ask.table)?;
    let body: UserBody = parse_secret(&ask.body)?;
    if !body.grant.is_empty() || !body.revoke.is_empty() {
        return Err(bad("PUT requires all \"rights\"; use PATCH for \"grant\" and \"revoke\""));
    }
    let rights = Right::parse_all(&body.rights.ok_or_else(|| bad("field \"rights\" is missing"))?)?;
    let create = match ask.headers.get(IF_NONE_MATCH).map(HeaderValue::as_bytes) {
        None => false,
        Some(b"*") => true,
        Some(_) => return Err(bad("for users, If-None-Match must be *")),
    };
    let password = hashed(&ask, body.password).await?;
    let name = ask.table.clone();
    change(app, &ask, AccessStep::PutUser { name, user: User { password, rights }, create }).await
}

/// `PATCH /v1/users/{name}`.
pub(in crate::server) async fn patch(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    check_account("user", &ask.table)?;
    let body: UserBody = parse_secret(&ask.body)?;
    if body.rights.is_some() {
        return Err(bad("PATCH accepts \"grant\" and \"revoke\"; use PUT for all \"rights\""));
    }
    let (grant, revoke) = (Right::parse_all(&body.grant)?, Right::parse_all(&body.revoke)?);
    if body.password.is_some() {
        check_may_set_password(app, &ask).await?;
    }
    let password = hashed(&ask, body.password).await?;
    if grant.is_empty() && revoke.is_empty() && password.is_none() {
        return Err(bad("nothing to change: give \"grant\", \"revoke\" or \"password\""));
    }
    let name = ask.table.clone();
    change(app, &ask, AccessStep::ChangeUser { name, grant, revoke, password }).await
}

/// The access control as the quorum confirms it.
async fn current(app: &App, ask: &RequestContext) -> Result<Arc<AccessControl>, Failure> {
    Ok(app.group.read(&Requester::trusted(), ReadWant::default(), ask.deadline).await?.access().clone())
}

/// The sender's token, if it is neither a login nor an admin's. Such a token must not create credentials that outlive it.
async fn limited_token(app: &App, ask: &RequestContext) -> Result<Option<(TokenDigest, Arc<Token>)>, Failure> {
    let Actor::Token(digest) = ask.by.actor else { return Ok(None) };
    let access = current(app, ask).await?;
    let is_limited = |token: &&Arc<Token>| !token.login && access.check(&ask.by.actor, Need::Admin).is_err();
    Ok(access.tokens.get(&digest).filter(is_limited).map(|token| (digest, token.clone())))
}

async fn check_may_set_password(app: &App, ask: &RequestContext) -> Result<(), Failure> {
    if app.group.auth_mode() == AuthMode::Off {
        return Ok(());
    }
    let Some((_, token)) = limited_token(app, ask).await? else { return Ok(()) };
    app.gate.check(&ask.by, Some(Need::Admin)).await.map_err(|failure| match failure.code {
        Code::Forbidden => {
            let message = format!("only a login or an admin can set a password; token \"{}\" lacks admin", token.name);
            Failure { message, ..failure }.hint(format!("ddb login {}, or ask an admin", ask.table))
        }
        _ => failure,
    })
}

/// Refuses what edition 3 refuses, and edition 2 would apply.
async fn refuse_before_third_edition(app: &App, ask: &RequestContext, step: &AccessStep) -> Result<(), Failure> {
    if app.group.local().edition() >= THIRD_EDITION {
        return Ok(());
    }
    app.gate.check_write(&ask.by, &Write::Access(step.clone())).await?;
    let mut access = AccessControl::clone(&*current(app, ask).await?);
    access.edition = THIRD_EDITION;
    match access.after(step) {
        Err(reason @ (Reason::TokenSecretInUse {} | Reason::RolesTooDeep { .. })) => Err(Refusal::from(reason).into()),
        // Other refusals are left to apply, which knows the idempotency key.
        _ => Ok(()),
    }
}

/// Changes a user, and answers with the new state.
async fn change(app: &App, ask: &RequestContext, step: AccessStep) -> Result<Response, Failure> {
    refuse_before_third_edition(app, ask, &step).await?;
    let Applied { revision, effect } = apply(app, ask, Write::Access(step)).await?;
    let status = if matches!(effect, Effect::Inserted(_)) { 201 } else { 200 };
    let want = ReadWant { min_revision: Some(revision), ..ask.params.want };
    let view = app.group.read(&Requester::trusted(), want, ask.deadline).await.map_err(Failure::unknown)?;
    Ok(at_revision(encoded(status, &user_info(view.access(), &ask.table)?)?, revision))
}

/// `DELETE /v1/users/{name}`.
pub(in crate::server) async fn drop(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let step = AccessStep::DropUser { name: ask.table.clone() };
    let Applied { revision, .. } = apply(app, &ask, Write::Access(step)).await?;
    Ok(at_revision(encoded(200, &serde_json::json!({ "user": ask.table, "revision": revision }))?, revision))
}

/// The sender's user name.
fn own_name(access: &AccessControl, ask: &RequestContext) -> Option<String> {
    access.principal(&ask.by.actor).as_ref().and_then(Principal::user).map(String::from)
}

/// `GET /v1/tokens?all=`: the sender's tokens, or with `all` all visible ones, including logins.
pub(in crate::server) async fn tokens(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let all = ask.params.flag("all")?;
    let view = app.group.read(&ask.by, ask.params.want, ask.deadline).await?;
    let own = own_name(view.access(), &ask);
    let is_shown = |token: &&Token| match &own {
        Some(own) if token.user == *own => all || !token.login,
        Some(_) if !all => false,
        Some(_) => view.check(Need::Own(&token.user)).is_ok(),
        None => all || !token.login,
    };
    let tokens = view.access().tokens.values().map(|token| &**token).filter(is_shown);
    let mut tokens: Vec<TokenInfo> = tokens.map(TokenInfo::new).collect();
    tokens.sort_by(|a, b| (&a.user, &a.name).cmp(&(&b.user, &b.name)));
    Ok(at_revision(encoded(200, &TokenList { tokens })?, view.revision()))
}

/// `POST /v1/tokens`.
pub(in crate::server) async fn create_token(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let body: TokenBody = parse_secret(&ask.body)?;
    check_account("token", &body.name)?;
    let own = own_name(&app.group.access(), &ask);
    let user = body.user.or(own).ok_or_else(|| {
        bad("you are not logged in, so a user name is required for the token")
            .hint("--user NAME, or \"user\" in the body")
    })?;
    let digest = body.sha256.as_deref().map(parse_digest).transpose()?;
    if digest.is_none() && ask.key_text()?.is_some() {
        return Err(bad(
            "an Idempotency-Key requires \"sha256\", because a token created by the node is only shown once",
        ));
    }
    let token = digest.is_none().then(|| new_token(random_bytes()));
    let digest = digest.or_else(|| token.as_deref().map(digest_of)).unwrap_or_default();
    let now_ms = app.group.now_ms();
    let expires_ms = token_end(body.expires.as_deref(), now_ms)?;
    let rights = Right::parse_all(&body.rights)?;
    if rights.is_empty() {
        return Err(bad("a token needs at least one right").hint(format!("as:{user} means all rights of {user}")));
    }
    let mut kept = Token { user, name: body.name.clone(), rights, expires_ms: 0, login: false, parent: None };
    // A repeated request with the same key is the same write, at any time.
    let key = ask.key(&Write::Access(AccessStep::PutToken { digest, token: kept.clone(), now_ms: 0 }))?;
    kept.expires_ms = expires_ms;
    let mut warnings = Vec::new();
    if let Some((parent_digest, parent)) = limited_token(app, &ask).await? {
        kept.parent = Some(parent_digest).filter(|_| app.group.local().edition() >= THIRD_EDITION);
        if let Some(end) = moment(parent.expires_ms).filter(|_| parent.expires_ms < expires_ms) {
            kept.expires_ms = parent.expires_ms;
            let (name, parent) = (&body.name, &parent.name);
            warnings.push(format!("token \"{name}\" expires at {end}, with token \"{parent}\" that created it"));
        }
    }
    let told = CreatedToken { name: body.name, token, expires: moment(kept.expires_ms), warnings };
    let step = AccessStep::PutToken { digest, token: kept, now_ms };
    refuse_before_third_edition(app, &ask, &step).await?;
    let Applied { revision, .. } = app.propose(&ask, Write::Access(step), key, ask.deadline).await?;
    Ok(at_revision(encoded(201, &told)?, revision))
}

/// `DELETE /v1/tokens/{name}?user=`.
pub(in crate::server) async fn revoke_token(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let own = own_name(&app.group.access(), &ask);
    let user = ask.params.get("user").map(String::from).or(own);
    let user = user.ok_or_else(|| {
        Failure::new(Code::BadRequest, "you are not logged in, so a user name is required for the token")
            .hint("--user NAME")
    })?;
    let mut step = AccessStep::RevokeToken { user: user.clone(), name: ask.table.clone() };
    // A repeated request is the same write in every edition.
    let key = ask.key(&Write::Access(step.clone()))?;
    if let Actor::Token(sender) = ask.by.actor
        && current(app, &ask).await?.edition >= THIRD_EDITION
    {
        step = AccessStep::RevokeTokenBy { user, name: ask.table.clone(), sender };
    }
    let Applied { revision, .. } = app.propose(&ask, Write::Access(step), key, ask.deadline).await?;
    Ok(at_revision(encoded(200, &serde_json::json!({ "name": ask.table, "revision": revision }))?, revision))
}
