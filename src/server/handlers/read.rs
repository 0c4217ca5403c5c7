//! Reading single rows and descriptions of tables over HTTP.

use hyper::header::{IF_MATCH, IF_NONE_MATCH};
use warp::reply::Response;

use crate::request::{EntityTags, RequestContext, prefers};
use crate::response::reply::{encoded, json, tagged};
use crate::routing::profiles_in_shards;
use ddb_model::{Code, Failure};
use ddb_protocol::{ProfileInfo, TableInfo};
use ddb_service::{Destination, Revisioned, Session};

/// `GET /v1/tables/{table}/rows/{id}`.
pub(crate) async fn row(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let Revisioned { value: row, revision } =
        session.get_row(&request.table, &request.row_id, &request.read_options()).await?;
    if EntityTags::read(&request.headers, &IF_MATCH)?.is_some_and(|tags| !tags.name(row.revision, false)) {
        let what = format!("the row is at revision {}, which If-Match does not name", row.revision);
        return Err(Failure::new(Code::RevisionMismatch, what));
    }
    let known = match EntityTags::read(&request.headers, &IF_NONE_MATCH) {
        // The columns may have been renamed since the row was written.
        Ok(Some(tags @ EntityTags::These { .. })) => {
            row.schema_revision <= row.revision && tags.name(row.revision, true)
        }
        Ok(Some(EntityTags::Any)) => true,
        // An invalid tag matches nothing.
        Ok(None) | Err(_) => false,
    };
    let answer = if known { json(304, "") } else { json(200, row.json) };
    Ok(request.read_at(tagged(answer, row.revision), revision))
}

/// `GET /v1/tables?sizes=`.
pub(crate) async fn tables(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let list = session.list_tables(request.params.flag("sizes")?, request.deadline).await?;
    Ok(request.read_at(encoded(200, &list)?, list.revision))
}

/// `GET /v1/tables/{table}`.
pub(crate) async fn table(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let mut info = session.describe_table(&request.table, &request.read_options()).await?;
    info.value.profiles = Box::pin(profiles(session, &info.value, &request)).await?;
    Ok(request.read_at(encoded(200, &info.value)?, info.revision))
}

/// The profiles of a current table, if the request asks for them.
async fn profiles(
    session: &Session,
    table: &TableInfo,
    request: &RequestContext,
) -> Result<Option<Vec<ProfileInfo>>, Failure> {
    let whole = prefers(&request.headers, "profiles=whole");
    let is_wanted = whole || prefers(&request.headers, "profiles");
    if !is_wanted || request.params.get("at").is_some() {
        Ok(None)
    } else if !table.sqlite_types {
        Ok(Some(Vec::new()))
    } else if session.destination() == Destination::Scattered {
        profiles_in_shards(session, &table.shards, request).await
    } else {
        session.column_profiles(&request.table, whole, request.deadline).await.map(Some)
    }
}
