//! The requests for logins, and the setting whether they are required.

use warp::reply::Response;

use crate::request::RequestContext;
use crate::response::reply::{at_revision, encoded, revisioned};
use ddb_model::Failure;
use ddb_protocol::{AuthBody, parse_mode, parse_secret};
use ddb_service::Session;

/// `POST /v1/login`.
pub(crate) async fn login(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let (logged_in, revision) = session.login(&parse_secret(&request.body)?, request.deadline).await?;
    Ok(revision.into_iter().fold(encoded(200, &logged_in)?, at_revision))
}

/// `POST /v1/logout`.
pub(crate) async fn logout(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let revision = session.logout(&request.write_options()?).await?;
    Ok(at_revision(encoded(200, &serde_json::json!({ "revision": revision }))?, revision))
}

/// `GET /v1/whoami`.
pub(crate) async fn whoami(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    encoded(200, &session.whoami(request.deadline).await?)
}

/// `GET /v1/auth`.
pub(crate) async fn auth(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    revisioned(200, &session.auth_status(request.deadline).await?)
}

/// `PUT /v1/auth`.
pub(crate) async fn set_auth(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let body: AuthBody = parse_secret(&request.body)?;
    revisioned(200, &session.set_auth(parse_mode(&body.mode)?, &request.write_options()?).await?)
}
