//! Replacing the rows of a table over HTTP.

use warp::reply::Response;

use crate::request::RequestContext;
use crate::response::reply::{at_revision, encoded};
use ddb_model::Failure;
use ddb_protocol::Replaced;
use ddb_service::Session;

/// `PUT /v1/tables/{table}/replacements/{replacement}?no_triggers=`.
pub(crate) async fn begin(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let (no_triggers, options) = (request.params.flag("no_triggers")?, request.write_options()?);
    answer(&session.begin_replacement(&request.table, &request.row_id, no_triggers, &options).await?)
}

/// `POST /v1/tables/{table}/replacements/{replacement}?yes=`.
pub(crate) async fn end(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let (is_confirmed, options) = (request.params.flag("yes")?, request.write_options()?);
    answer(&session.commit_replacement(&request.table, &request.row_id, is_confirmed, &options).await?)
}

/// `DELETE /v1/tables/{table}/replacements/{replacement}`.
pub(crate) async fn drop(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    answer(&session.drop_replacement(&request.table, &request.row_id, &request.write_options()?).await?)
}

fn answer(replaced: &Replaced) -> Result<Response, Failure> {
    Ok(at_revision(encoded(200, replaced)?, replaced.revision))
}
