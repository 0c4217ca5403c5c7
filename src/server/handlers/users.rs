//! The requests for users and their tokens.

use hyper::header::{HeaderValue, IF_NONE_MATCH};
use serde_json::json;
use warp::reply::Response;

use crate::request::{RequestContext, bad};
use crate::response::reply::{at_revision, encoded, revisioned};
use ddb_model::{Failure, Right, check_account};
use ddb_protocol::{UserBody, parse_secret};
use ddb_service::{Session, UserChange};

/// `GET /v1/users`.
pub(crate) async fn list(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    revisioned(200, &session.list_users(request.deadline).await?)
}

/// `GET /v1/users/{name}`.
pub(crate) async fn get(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    revisioned(200, &session.get_user(&request.table, request.deadline).await?)
}

/// `PUT /v1/users/{name}`; with `If-None-Match: *` the user must not exist.
pub(crate) async fn put(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    check_account("user", &request.table)?;
    let body: UserBody = parse_secret(&request.body)?;
    if !body.grant.is_empty() || !body.revoke.is_empty() {
        return Err(bad("PUT requires all \"rights\"; use PATCH for \"grant\" and \"revoke\""));
    }
    let rights = Right::parse_all(&body.rights.ok_or_else(|| bad("field \"rights\" is missing"))?)?;
    let must_be_new = match request.headers.get(IF_NONE_MATCH).map(HeaderValue::as_bytes) {
        None => false,
        Some(b"*") => true,
        Some(_) => return Err(bad("for users, If-None-Match must be *")),
    };
    change(session, &request, UserChange::Put { rights, must_be_new }, body.password).await
}

/// `PATCH /v1/users/{name}`.
pub(crate) async fn patch(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    check_account("user", &request.table)?;
    let body: UserBody = parse_secret(&request.body)?;
    if body.rights.is_some() {
        return Err(bad("PATCH accepts \"grant\" and \"revoke\"; use PUT for all \"rights\""));
    }
    let (grant, revoke) = (Right::parse_all(&body.grant)?, Right::parse_all(&body.revoke)?);
    if grant.is_empty() && revoke.is_empty() && body.password.is_none() {
        return Err(bad("nothing to change: give \"grant\", \"revoke\" or \"password\""));
    }
    change(session, &request, UserChange::Alter { grant, revoke }, body.password).await
}

/// Changes a user, and answers with the new state.
async fn change(
    session: &Session,
    request: &RequestContext,
    change: UserChange,
    password: Option<String>,
) -> Result<Response, Failure> {
    let (user, is_new) = session.change_user(&request.table, change, password, &request.write_options()?).await?;
    revisioned(if is_new { 201 } else { 200 }, &user)
}

/// `DELETE /v1/users/{name}`.
pub(crate) async fn drop(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let revision = session.drop_user(&request.table, &request.write_options()?).await?;
    Ok(at_revision(encoded(200, &json!({ "user": request.table, "revision": revision }))?, revision))
}

/// `GET /v1/tokens?all=`.
pub(crate) async fn tokens(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    revisioned(200, &session.list_tokens(request.params.flag("all")?, request.deadline).await?)
}

/// `POST /v1/tokens`.
pub(crate) async fn create_token(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    revisioned(201, &session.create_token(parse_secret(&request.body)?, &request.keyed_options()?).await?)
}

/// `DELETE /v1/tokens/{name}?user=`.
pub(crate) async fn revoke_token(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let revision = session.revoke_token(&request.table, request.params.get("user"), &request.keyed_options()?).await?;
    Ok(at_revision(encoded(200, &json!({ "name": request.table, "revision": revision }))?, revision))
}
