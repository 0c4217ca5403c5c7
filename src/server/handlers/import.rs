//! Imports over HTTP: the rows of a file, and a preview of them.

use std::collections::BTreeMap;

use hyper::header::CONTENT_TYPE;
use serde_json::json;
use warp::reply::Response;

use super::file_options::{file_options, for_http};
use crate::Limits;
use crate::request::{DDB_COMMAND, DDB_FORMATS, RequestContext, bad};
use crate::response::reply::{at_revision, bulk_error, encoded};
use crate::routing::FILE_PARAMS;
use ddb_model::{Failure, OnConflict, StoredFormat, excerpt};
use ddb_protocol::{LineFormat, decode_segment};
use ddb_service::{Import, ImportFormat, Session, Upload, UploadLimits};

/// The most bad lines that may be left out.
const MAX_ERRORS: u64 = 1_000;

/// The highest allowed number of the first line.
const MAX_FIRST_LINE: u64 = 1 << 32;

/// `POST /v1/tables/{table}/import?format=&on_conflict=&id=&generate_ids=&append=&max_errors=&first_line=&dry_run=`.
pub(crate) async fn import(
    session: &Session,
    request: RequestContext,
    body: &mut Upload<'_>,
    limits: &Limits,
) -> Result<Response, Failure> {
    let (params, format, on_conflict) = (&request.params, format(&request)?, on_conflict(&request)?);
    let (options, first_line, max_errors) = (request.write_options()?, first_line(&request)?, max_errors(&request)?);
    let import = Import {
        table: &request.table,
        replacement: params.get("replacement"),
        format: match format {
            Some(format) => ImportFormat::Lines(format, first_line),
            None => ImportFormat::Auto(Box::new(file_options(params)?)),
        },
        formats: stored_formats(&request),
        on_conflict,
        id_column: params.get("id"),
        generate_ids: params.get("generate_ids"),
        append: params.flag("append")?,
        max_errors,
        limits: upload_limits(limits),
    };
    if import.append && import.generate_ids.is_some() {
        return Err(bad("parameters \"append\" and \"generate_ids\" cannot be used together"));
    }
    let advise = |text: &mut String| {
        if format.is_none() {
            for_http(text);
        }
    };
    match session.import(&import, body, &options).await {
        Ok(mut imported) => {
            imported
                .remarks
                .iter_mut()
                .chain(imported.rejected.iter_mut().map(|bad| &mut bad.message))
                .for_each(advise);

            let mut response = at_revision(encoded(200, &imported)?, imported.revision);
            response.headers_mut().extend(imported.command.map(|command| (DDB_COMMAND, command.into())));
            Ok(response)
        }
        Err(mut error) => {
            error.failure.hint.iter_mut().for_each(advise);
            bulk_error(error)
        }
    }
}

/// `POST /v1/import/preview?partial=`: the table that a file would become, and its first rows.
pub(crate) async fn preview(
    session: &Session,
    request: RequestContext,
    body: &mut Upload<'_>,
    limits: &Limits,
) -> Result<Response, Failure> {
    let (options, is_partial) = (file_options(&request.params)?, request.params.flag("partial")?);
    let mut survey =
        session.detect_schema(body, options, is_partial, upload_limits(limits)).await.map_err(|mut failure| {
            failure.hint.iter_mut().for_each(for_http);
            failure
        })?;
    survey.remarks.iter_mut().chain(&mut survey.warnings).for_each(for_http);
    let columns = survey.columns.iter().map(|column| json!({ "name": column.name, "type": column.kind.as_str() }));
    let rows = survey.first.into_iter().map(|row| row.into_iter().collect::<BTreeMap<_, _>>());
    let answer = json!({
        "columns": columns.collect::<Vec<_>>(),
        "numbered": survey.numbered,
        "map": survey.map.iter().map(|(name, column)| format!("{name}={column}")).collect::<Vec<_>>(),
        "count": survey.rows,
        "rows": rows.collect::<Vec<_>>(),
        "remarks": survey.remarks,
        "warnings": survey.warnings,
    });
    encoded(200, &answer)
}

fn upload_limits(limits: &Limits) -> UploadLimits {
    UploadLimits { row_bytes: limits.body, idle_timeout: limits.progress }
}

/// The format in the request's parameter, else that of its content type; `None` to detect it from the body.
fn format(request: &RequestContext) -> Result<Option<LineFormat>, Failure> {
    match request.params.get("format") {
        name if name != Some("auto")
            && let Some(option) = FILE_PARAMS.iter().find(|own| request.params.get(own).is_some()) =>
        {
            return Err(bad(format!("parameter \"{option}\" requires format=auto")));
        }
        Some("auto") if request.params.get("first_line").is_some() => {
            return Err(bad("format=auto counts lines from the start of a file and takes no \"first_line\""));
        }
        Some("auto") => return Ok(None),
        Some(name) => return LineFormat::parse(name).map(Some),
        None => {}
    }
    let kind = request.headers.get(CONTENT_TYPE).map_or(&b""[..], |value| value.as_bytes());
    let csv =
        kind.split(|byte| *byte == b';').next().unwrap_or_default().trim_ascii().eq_ignore_ascii_case(b"text/csv");
    Ok(Some(if csv { LineFormat::Csv } else { LineFormat::Jsonl }))
}

/// The formats in the header `ddb-formats: COLUMN=FORMAT;…`. If one is unknown, the node takes its own sample.
fn stored_formats(request: &RequestContext) -> Option<Vec<(String, StoredFormat)>> {
    let parse = |pair: &str| {
        let (column, format) = pair.rsplit_once('=')?;
        Some((decode_segment(column).ok()?, StoredFormat::parse(format)?))
    };
    request.headers.get(DDB_FORMATS)?.to_str().ok()?.split(';').filter(|pair| !pair.is_empty()).map(parse).collect()
}

fn on_conflict(request: &RequestContext) -> Result<OnConflict, Failure> {
    let Some(word) = request.params.get("on_conflict") else { return Ok(OnConflict::Error) };
    let known = OnConflict::NAMES.iter().find(|(name, _)| *name == word);
    known.map(|(_, way)| *way).ok_or_else(|| {
        let shown = excerpt(word, 40);
        bad(format!("invalid value \"{shown}\" for parameter \"on_conflict\"")).hint(OnConflict::HINT)
    })
}

fn first_line(request: &RequestContext) -> Result<Option<u64>, Failure> {
    match request.params.number("first_line")? {
        Some(0) => Err(bad("parameter \"first_line\" is 0; it is at least 1")),
        Some(line) if line > MAX_FIRST_LINE => {
            Err(bad(format!("parameter \"first_line\" is more than {MAX_FIRST_LINE}")))
        }
        line => Ok(line),
    }
}

fn max_errors(request: &RequestContext) -> Result<usize, Failure> {
    match request.params.number("max_errors")?.unwrap_or(0) {
        number @ 0..=MAX_ERRORS => Ok(number as usize),
        _ => Err(bad(format!("parameter \"max_errors\" is more than {MAX_ERRORS}"))),
    }
}
