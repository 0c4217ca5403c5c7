//! Begins and ends the open transactions in which `POST /v1/sql?transaction=` runs statements.

use serde_json::json;
use warp::reply::Response;

use crate::request::{RequestContext, bad};
use crate::response::reply::{self, at_revision, encoded, encoded_with};
use ddb_model::{Failure, TransactionMode};
use ddb_service::Session;

/// `POST /v1/sql/transactions?mode=`.
pub(crate) async fn begin(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let mode = match request.params.get("mode") {
        None | Some("immediate") => TransactionMode::Immediate,
        Some("deferred") => TransactionMode::Deferred,
        Some("read_only") => TransactionMode::ReadOnly,
        Some(_) => return Err(bad("parameter \"mode\" must be immediate, deferred or read_only")),
    };
    let id = session.begin_transaction(mode, request.deadline).await?;
    encoded(201, &json!({"transaction": session.format_transaction_id(id)}))
}

/// `PATCH /v1/sql/transactions/{transaction}`.
pub(crate) async fn keep_alive(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    session
        .keep_transaction_alive(session.parse_transaction_id(&request.table)?, request.deadline)
        .await
        .map(|()| reply::json(200, "{}"))
}

/// `POST /v1/sql/transactions/{transaction}`.
pub(crate) async fn commit(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let committed = session.commit_transaction(session.parse_transaction_id(&request.table)?, request.deadline).await?;
    Ok(at_revision(
        encoded_with(200, &json!({"revision": committed.revision}), &committed.warnings)?,
        committed.revision,
    ))
}

/// `DELETE /v1/sql/transactions/{transaction}`.
pub(crate) async fn roll_back(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    session.roll_back_transaction(session.parse_transaction_id(&request.table)?).await.map(|()| reply::json(200, "{}"))
}

/// Refuses what a request to an open transaction cannot have.
pub(super) fn check_in_transaction(request: &RequestContext) -> Result<(), Failure> {
    if let Some(name) = ["at", "dry_run", "shard"].into_iter().find(|name| request.params.get(name).is_some()) {
        return Err(bad(format!("parameter \"{name}\" cannot be used in an open transaction")));
    } else if request.key()?.is_some() {
        return Err(
            bad("a statement in an open transaction takes no idempotency key").hint("if its answer is lost, roll back")
        );
    }
    Ok(())
}
