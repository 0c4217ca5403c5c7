//! Exports over HTTP.

use warp::reply::Response;

use crate::request::RequestContext;
use crate::response::reply;
use ddb_model::Failure;
use ddb_protocol::LineFormat;
use ddb_service::{ExportFormat, Session};

/// `GET /v1/tables/{table}/export?format=&filter=&order=`.
pub(crate) async fn export(session: &Session, request: RequestContext) -> Result<Response, Failure> {
    let format = match request.params.get("format") {
        None => ExportFormat::Lines(LineFormat::Jsonl),
        Some("excel") => ExportFormat::Excel,
        Some(name) => ExportFormat::Lines(
            LineFormat::parse(name).map_err(|failure| failure.hint("formats are jsonl, csv and excel"))?,
        ),
    };
    let (filters, order) = (request.params.filters()?, request.params.get("order"));
    let lines = session.export(&request.table, &filters, order, format, &request.read_options()).await?;
    let kind = if format == ExportFormat::Lines(LineFormat::Jsonl) {
        "application/x-ndjson"
    } else {
        "text/csv; charset=utf-8"
    };
    Ok(request.read_at(reply::stream(kind, lines.value), lines.revision))
}
