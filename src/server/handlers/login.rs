//! The requests for logins, and the setting whether they are required.

use warp::reply::Response;

use super::write::apply;
use crate::model::{
    AccessControl, AccessStep, Actor, AuthMode, Code, Failure, Need, PEERS_OPEN, Principal, Requester, Right, Token,
    Write, WriteOutcome,
};
use crate::protocol::{
    AuthBody, AuthInfo, LoggedIn, Login, PlainInfo, RefusalInfo, Whoami, login_end, mode_name, moment, parse_mode,
    parse_secret,
};
use crate::replication::ReadWant;
use crate::secrets::{digest_of, new_token};
use crate::server::app::App;
use crate::server::auth::audit::{Answered, Audit, via};
use crate::server::auth::local_logins::VALID;
use crate::server::auth::tally::Count;
use crate::server::connection::caller::origin;
use crate::server::reply::{at_revision, encoded};
use crate::server::request::{RequestContext, bad};
use crate::world::{Origin, random_bytes};

/// The code for a node that is not ready for a change.
const UNFIT: Code = Code::NodeUnfit;

/// `POST /v1/login`.
pub(in crate::server) async fn login(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let body: Login = parse_secret(&ask.body)?;
    let made = make(app, &ask, &body).await;
    let status = made.as_ref().map_or_else(|failure| crate::server::reply::status(failure.code), |_| 200);
    if app.live.audit() > Audit::Off {
        let told = Answered {
            node: app.group.id(),
            now_ms: app.group.now_ms(),
            from: origin(),
            method: "POST",
            path: "/v1/login",
            details: &[],
            status,
            lacks: None,
            revision: None,
        };
        told.log(Some(&body.user), via(&Actor::Anonymous));
    }
    made
}

async fn make(app: &App, ask: &RequestContext, body: &Login) -> Result<Response, Failure> {
    let now_ms = app.group.now_ms();
    let expires_ms = login_end(body.expires.as_deref(), now_ms)?;
    let (actor, _) = app.gate.login((&body.user, &body.password), ask.deadline).await?;
    let token = new_token(random_bytes());
    let digest = digest_of(&token);
    let name = format!("login-{}", crate::protocol::digest_text(&digest).split_at(8).0);
    let (user, rights) = (body.user.clone(), [Right::As(body.user.clone())].into());
    let kept = Token { user: user.clone(), name, rights, expires_ms, login: true, parent: None };
    let write = Write::Access(AccessStep::PutToken { digest, token: kept, now_ms });
    let applied = match app.group.propose(&actor, write, None, ask.deadline).await {
        Err(failure) if failure.code == Code::NoLeader && failure.fate == WriteOutcome::NotApplied => {
            app.gate.local_logins.add(digest, actor);
            let expires = moment(now_ms + VALID.as_millis() as u64);
            return encoded(200, &LoggedIn { user, token, expires });
        }
        applied => applied?,
    };
    let told = LoggedIn { user, token, expires: moment(expires_ms) };
    Ok(at_revision(encoded(200, &told)?, applied.revision))
}

/// `POST /v1/logout`.
pub(in crate::server) async fn logout(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let access = app.group.access();
    let Actor::Token(digest) = ask.by.actor else {
        return Err(bad("only a login can be logged out").hint("use ddb token revoke NAME for other tokens"));
    };
    if access.tokens.get(&digest).is_some_and(|token| !token.login) {
        return Err(bad("this token does not belong to a login").hint("ddb token revoke NAME"));
    }
    let applied = apply(app, &ask, Write::Access(AccessStep::EndToken { digest })).await?;
    Ok(at_revision(encoded(200, &serde_json::json!({ "revision": applied.revision }))?, applied.revision))
}

/// `GET /v1/whoami`.
pub(in crate::server) async fn whoami(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    // The login may just have ended at another node. Without a quorum, this node's knowledge has to do.
    if app.group.known_leader().is_some()
        && ask.by.actor != Actor::Anonymous
        && let Err(failure) = app.group.read(&ask.by, ask.params.want, ask.deadline).await
        && failure.code == Code::Unauthenticated
    {
        return Err(failure);
    }
    encoded(200, &sender_info(&app.group.access(), &ask.by.actor))
}

fn sender_info(access: &AccessControl, actor: &Actor) -> Whoami {
    let who = access.principal(actor);
    let user = who.as_ref().and_then(Principal::user).map(String::from);
    let (rights, expires) = match &who {
        Some(Principal::Token(token)) if !token.login => (token.rights.clone(), moment(token.expires_ms)),
        Some(Principal::Token(token)) => (access.rights_of(&token.user), moment(token.expires_ms)),
        Some(Principal::User(user)) => (access.rights_of(user), None),
        Some(Principal::Trusted) | None => ([Right::Admin].into(), None),
    };
    Whoami { user, via: via(actor).into(), rights: Right::words(&rights), expires }
}

/// `GET /v1/auth`.
pub(in crate::server) async fn auth(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let view = app.group.read(&ask.by, ask.params.want, ask.deadline).await?;
    view.check(Need::Admin)?;
    Ok(at_revision(encoded(200, &state(app, view.access()))?, view.revision()))
}

fn state(app: &App, access: &AccessControl) -> AuthInfo {
    let last = |count: Count| moment(count.last_ms).unwrap_or_default();
    let refusal = |((user, from, lacks), count): ((Option<String>, Origin, String), Count)| RefusalInfo {
        user,
        from: from.to_string(),
        lacks,
        count: count.times,
        last: last(count),
    };
    let plain =
        |(from, count): (Origin, Count)| PlainInfo { from: from.to_string(), count: count.times, last: last(count) };
    AuthInfo {
        mode: mode_name(access.switch.mode.unwrap_or_default()).into(),
        peers: if access.switch.peers { "on" } else { "off" }.into(),
        admins: access.admins().map(String::from).collect(),
        refusals: app.gate.refusals.all().into_iter().map(refusal).collect(),
        plain: app.gate.plain.all().into_iter().map(plain).collect(),
        warnings: Vec::new(),
    }
}

/// `PUT /v1/auth`.
pub(in crate::server) async fn set_auth(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let body: AuthBody = parse_secret(&ask.body)?;
    let mode = body.mode.as_deref().map(parse_mode).transpose()?;
    let peers = match body.peers.as_deref() {
        None => None,
        Some("on") => Some(true),
        Some("off") => Some(false),
        Some(_) => return Err(bad("\"peers\" must be on or off")),
    };
    if mode.is_none() && peers.is_none() {
        return Err(bad("nothing to change: give \"mode\" or \"peers\""));
    }
    let keyless = if peers == Some(true) { app.group.without_key() } else { Vec::new() };
    if let Some(node) = keyless.first() {
        return Err(Failure::new(UNFIT, format!("node {node} has not shown the cluster key; nothing was changed"))
            .hint("copy cluster.key to its machine, and restart the node"));
    }
    if mode == Some(AuthMode::On) {
        check_admin(app, &ask).await?;
    }
    let applied = apply(app, &ask, Write::Access(AccessStep::Switch { mode, peers })).await?;
    if mode.is_some() {
        app.gate.refusals.clear();
    }
    let want = ReadWant { min_revision: Some(applied.revision), ..ask.params.want };
    let view = app.group.read(&Requester::trusted(), want, ask.deadline).await.map_err(Failure::unknown)?;
    let access = view.access();
    let warnings = (access.is_on() && !access.switch.peers).then(|| PEERS_OPEN.into()).into_iter().collect();
    Ok(at_revision(encoded(200, &AuthInfo { warnings, ..state(app, access) })?, applied.revision))
}

/// Refuses to turn logins on if the sender could not turn them off again.
async fn check_admin(app: &App, ask: &RequestContext) -> Result<(), Failure> {
    let view = app.group.read(&Requester::trusted(), ReadWant::default(), ask.deadline).await?;
    let access = view.access();
    let is_admin = access.check(&ask.by.actor, Need::Admin).is_ok();
    if is_admin && access.admins().next().is_some() {
        return Ok(());
    }
    Err(Failure::new(Code::ConditionFailed, "only an admin who is logged in can turn logins on; nothing was changed")
        .hint("ddb user create YOUR-NAME admin, then ddb login YOUR-NAME"))
}
