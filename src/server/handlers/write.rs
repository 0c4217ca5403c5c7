//! Writes over HTTP: rows, tables and transactions, in the API of release 0.1 and in `/v1`.

use hyper::header::{IF_MATCH, IF_NONE_MATCH};
use warp::reply::Response;

use super::read::dry_run_write;
use super::warnings;
use crate::model::{
    Alteration, Applied, Cell, Check, Code, Effect, Failure, Ids, Operation, Precondition, Principal, PutMode, RowKey,
    SECOND_EDITION, THIRD_EDITION, Value, Write, check_name, check_row_id,
};
use crate::protocol::{
    CreatedTable, Transacted, TypeChange, Written, parse_alter_table, parse_create_index, parse_row_body,
    parse_transaction,
};
use crate::replication::ReadWant;
use crate::server::app::App;
use crate::server::etags::EntityTags;
use crate::server::query::time_slice::unreadable;
use crate::server::reply::{at_revision, encoded_with, json, tagged, with_warnings};
use crate::server::request::{RequestContext, bad};
use crate::server::slow_log::Wait;

/// `POST /insert`, `/update` and `/delete`, which differ in how the body is read.
pub(in crate::server) async fn row_v0(
    app: &App,
    ask: RequestContext,
    parse: fn(&[u8]) -> Result<Write, Failure>,
    status: u16,
) -> Result<Response, Failure> {
    let write = parse(&ask.body)?;
    let (table, row_id) = match &write {
        Write::Put { table, row_id, .. } | Write::Delete { table, row_id, .. } => (table.clone(), row_id.clone()),
        other => return Err(Failure::internal(format!("a row's body was read as {other:?}"))),
    };
    let applied = apply(app, &ask, write).await;
    ask.trace.is_about(&table);
    Ok(written(status, &table, &row_id, &applied?))
}

/// `PUT` and `PATCH /v1/tables/{table}/rows/{id}`.
pub(in crate::server) async fn put(app: &App, ask: RequestContext, mode: PutMode) -> Result<Response, Failure> {
    let cells = parse_row_body(&ask.body)?;
    let (table, row_id) = (ask.table.clone(), ask.row_id.clone());
    let write = match condition(app, &ask).await? {
        // Other writes of a row do not fail if it is missing, so this condition has to be checked.
        Condition::Present if mode == PutMode::Replace => {
            let check = Check { table, row_id, exists: Some(true), revision: None, filters: Vec::new() };
            let (table, row_id) = (ask.table.clone(), ask.row_id.clone());
            Write::Transaction { checks: vec![check], operations: vec![Operation::Put { table, row_id, cells, mode }] }
        }
        Condition::Absent if mode == PutMode::Replace => {
            Write::Put { table, row_id, cells, mode, when: Precondition::Absent }
        }
        condition => Write::Put { table, row_id, cells, mode, when: condition.when()? },
    };
    let applied = apply(app, &ask, write).await?;
    let status = if matches!(applied.effect, Effect::Inserted(_)) { 201 } else { 200 };
    Ok(tagged(written(status, &ask.table, &ask.row_id, &applied), applied.revision))
}

/// `POST /v1/tables/{table}/rows`: a new row, whose id the cluster makes unless the body has one.
pub(in crate::server) async fn insert_new(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let cells = parse_row_body(&ask.body)?;
    let given = cells.iter().find(|(name, _)| name == "id").and_then(|(_, cell)| match cell {
        Cell::Exact(Value::Null) => None,
        Cell::Exact(Value::Text(id)) | Cell::Text(id) => Some(id.clone()),
        Cell::Exact(other) => {
            let mut id = String::new();
            other.write_json(&mut id);
            Some(id)
        }
    });
    let table = ask.table.clone();
    if let Some(row_id) = given {
        check_row_id(&row_id)?;
        let write =
            Write::Put { table, row_id: row_id.clone(), cells, mode: PutMode::Insert, when: Precondition::Always };
        let applied = apply(app, &ask, write).await?;
        return Ok(written(201, &ask.table, &row_id, &applied));
    }
    let template = Write::InsertNew { table: table.clone(), row_id: String::new(), cells: cells.clone() };
    // The digest of the key covers the request without the row id, which is new in each attempt.
    let key = ask.key(&template)?;
    let write = Write::InsertNew { table, row_id: crate::world::time_uuid(app.group.now_ms()), cells };
    match ask.trace.waits(Wait::Write, app.propose(&ask, write, key, ask.deadline)).await? {
        Applied { revision, effect: Effect::InsertedNew(id) } => {
            Ok(at_revision(json(201, Written::encode(&ask.table, Some(&id), revision)), revision))
        }
        other => Err(Failure::internal(format!("a new row was answered with {other:?}"))),
    }
}

/// The condition of a write on its row.
enum Condition {
    Given(Precondition),
    /// `If-Match: *`.
    Present,
    /// `If-None-Match: *`.
    Absent,
}

impl Condition {
    /// The condition in the write itself, for writes that are refused anyway if the row does not exist.
    fn when(self) -> Result<Precondition, Failure> {
        match self {
            Condition::Given(when) => Ok(when),
            Condition::Present => Ok(Precondition::Always),
            Condition::Absent => Err(bad("only PUT takes If-None-Match: *")),
        }
    }
}

/// The condition in a write's headers.
async fn condition(app: &App, ask: &RequestContext) -> Result<Condition, Failure> {
    let wanted = EntityTags::read(&ask.headers, &IF_MATCH)?;
    let unwanted = EntityTags::read(&ask.headers, &IF_NONE_MATCH)?;
    let when = match (wanted, unwanted) {
        (None, None) => Precondition::Always,
        (Some(_), Some(_)) => return Err(bad("If-Match and If-None-Match cannot be used together")),
        (Some(EntityTags::Any), None) => return Ok(Condition::Present),
        (None, Some(EntityTags::Any)) => return Ok(Condition::Absent),
        (Some(EntityTags::These { strong, .. }), None) => match strong[..] {
            [] => return Err(mismatch("If-Match names no revision; a weak tag (W/) never matches")),
            [revision] => Precondition::Revision(revision),
            // A retry would be a different write: which of the revisions the row has is only known before the write
            // takes effect.
            _ if ask.key_text()?.is_some() => return Err(bad("with an Idempotency-Key, If-Match takes one revision")),
            _ => {
                let now = revision(app, ask).await?.filter(|now| strong.contains(now));
                // If none of them matches, the write is refused with the latest in the message.
                Precondition::Revision(now.or(strong.into_iter().max()).unwrap_or_default())
            }
        },
        (None, Some(tags)) => match revision(app, ask).await? {
            Some(now) if tags.name(now, true) => {
                return Err(mismatch(&format!("the row is at revision {now}, which If-None-Match names")));
            }
            // Revisions only increase, so the row cannot return to one of them.
            _ => Precondition::Always,
        },
    };
    Ok(Condition::Given(when))
}

fn mismatch(why: &str) -> Failure {
    Failure::new(Code::RevisionMismatch, format!("{why}; nothing was written"))
        .hint("read the row again, then decide whether to retry")
}

/// The revision of the row, if it exists.
async fn revision(app: &App, ask: &RequestContext) -> Result<Option<u64>, Failure> {
    let view = app.group.read(&ask.by, ReadWant::default(), ask.deadline).await?;
    let table = view.table(&ask.table)?;
    let row = view.row(&table, &RowKey::new(&table, &ask.row_id)?).map_err(unreadable(&app.group))?;
    Ok(row.map(|row| row.revision))
}

/// `DELETE /v1/tables/{table}/rows/{id}`.
pub(in crate::server) async fn delete(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let when = condition(app, &ask).await?.when()?;
    let write = Write::Delete { table: ask.table.clone(), row_id: ask.row_id.clone(), when };
    let applied = apply(app, &ask, write).await?;
    Ok(written(200, &ask.table, &ask.row_id, &applied))
}

/// `POST /create_table` and `/v1/tables`, which differ in how the body is read.
pub(in crate::server) async fn create_table(
    app: &App,
    ask: RequestContext,
    parse: fn(&[u8]) -> Result<Write, Failure>,
) -> Result<Response, Failure> {
    let write = parse(&ask.body)?;
    schema(app, &ask, write, 201).await
}

/// `PATCH /v1/tables/{table}`.
pub(in crate::server) async fn alter_table(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let write = parse_alter_table(&ask.table, &ask.body)?;
    let mut warnings = Vec::new();
    if let Write::AlterTable { changes, .. } = &write
        && changes.iter().any(|change| matches!(change, Alteration::Ttl { .. }))
    {
        if app.group.local().edition() < THIRD_EDITION {
            refuse_lost_ttl(app, &ask, changes).await?;
        }
        warnings.extend(warnings::expires_at_once(app, &ask, changes).await?);
    }
    schema_with_warnings(app, &ask, write, 200, &warnings).await
}

/// Refuses changes whose new expiry edition 2 would drop, because they also convert the values of a column.
async fn refuse_lost_ttl(app: &App, ask: &RequestContext, changes: &[Alteration]) -> Result<(), Failure> {
    let view = app.group.read(&ask.by, ReadWant::default(), ask.deadline).await?;
    // Other refusals are left to apply, which knows the idempotency key.
    let Ok(table) = view.table(&ask.table) else { return Ok(()) };
    let rows = view.rows(&table).map_err(unreadable(&app.group))?;
    let Ok(next) = table.alter(changes, rows, view.revision()) else { return Ok(()) };
    if !next.retypes(&table) || next.ttl == table.ttl.filter(|id| next.place_of(*id).is_some()) {
        return Ok(());
    }
    let hint = "change the type first and then the expiry, or finish the upgrade: ddb upgrade";
    app.group.await_edition(THIRD_EDITION, ask.deadline).await.map_err(|failure| failure.hint(hint))
}

/// `POST /v1/tables/{table}/indexes`.
pub(in crate::server) async fn create_index(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let write = parse_create_index(&ask.table, &ask.body)?;
    schema(app, &ask, write, 201).await
}

/// `DELETE /v1/tables/{table}/indexes/{index}`.
pub(in crate::server) async fn drop_index(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    check_name("index", &ask.row_id)?;
    let write = Write::DropIndex { table: ask.table.clone(), index: ask.row_id.clone() };
    schema(app, &ask, write, 200).await
}

/// `POST /v1/tables/{table}/truncate`.
#[cfg(feature = "next-edition")]
pub(in crate::server) async fn truncate(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let write = Write::Truncate { table: ask.table.clone() };
    schema(app, &ask, write, 200).await
}

/// Changes a table's schema, and answers with the new one.
async fn schema(app: &App, ask: &RequestContext, write: Write, status: u16) -> Result<Response, Failure> {
    schema_with_warnings(app, ask, write, status, &[]).await
}

async fn schema_with_warnings(
    app: &App,
    ask: &RequestContext,
    write: Write,
    status: u16,
    warnings: &[String],
) -> Result<Response, Failure> {
    let Applied { revision, effect } = apply(app, ask, write).await?;
    match effect {
        Effect::Created(table) | Effect::Altered(table) => {
            Ok(at_revision(encoded_with(status, &CreatedTable::new(&table, revision), warnings)?, revision))
        }
        Effect::Altering(table) => {
            let type_change = Some(TypeChange::checking());
            let answer = CreatedTable { type_change, ..CreatedTable::new(&table, revision) };
            Ok(at_revision(encoded_with(202, &answer, warnings)?, revision))
        }
        other => Err(Failure::internal(format!("a change of a schema was answered with {other:?}"))),
    }
}

/// `DELETE /v1/tables/{table}`.
pub(in crate::server) async fn drop_table(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let Applied { revision, .. } = apply(app, &ask, Write::DropTable { name: ask.table.clone() }).await?;
    Ok(at_revision(json(200, Written::encode(&ask.table, None, revision)), revision))
}

/// `POST /v1/transactions?dry_run=`.
pub(in crate::server) async fn transaction(app: &App, ask: RequestContext) -> Result<Response, Failure> {
    let write = parse_transaction(&ask.body)?;
    let place = |operation: &Operation| {
        let (table, row_id) = operation.place();
        (table.to_string(), row_id.to_string())
    };
    let places: Vec<_> = match &write {
        Write::Transaction { operations, .. } => operations.iter().map(place).collect(),
        other => return Err(Failure::internal(format!("a transaction was read as {other:?}"))),
    };
    let dry = ask.params.flag("dry_run")?;
    let Applied { revision, effect } =
        if dry { try_out(app, &ask, write).await? } else { apply(app, &ask, write).await? };
    match effect {
        Effect::Transacted(done) => {
            let warning = if dry { None } else { warnings::history_lost(app, &ask, revision, done.len() as u64).await };
            let body = with_warnings(Transacted::new(places, done, revision).encode(), warning.as_slice());
            Ok(at_revision(json(200, body), revision))
        }
        other => Err(Failure::internal(format!("a transaction was answered with {other:?}"))),
    }
}

/// The result that a write would have now, at the current revision, without applying it.
async fn try_out(app: &App, ask: &RequestContext, write: Write) -> Result<Applied, Failure> {
    ask.key(&write)?;
    let view = app.group.read(&ask.by, ReadWant::default(), ask.deadline).await?;
    let revision = view.revision();
    Ok(Applied { revision, ..dry_run_write(app, view, write).await? })
}

/// Proposes a write with the request's idempotency key and deadline.
pub(super) async fn apply(app: &App, ask: &RequestContext, write: Write) -> Result<Applied, Failure> {
    let key = ask.key(&write)?;
    let is_of_rows = matches!(write, Write::Put { .. } | Write::Delete { .. } | Write::Transaction { .. });
    let write = match continued_command(app, ask)?.filter(|_| is_of_rows) {
        Some(command) => Write::Continue { command, write: Box::new(write) },
        None => write,
    };
    ask.trace.waits(Wait::Write, app.propose(ask, write, key, ask.deadline)).await
}

/// The command that a request continues. One of another user is ignored, so that the history names the right revision.
pub(super) fn continued_command(app: &App, ask: &RequestContext) -> Result<Option<u64>, Failure> {
    let Some(command) = ask.command()? else { return Ok(None) };
    let view = app.group.local();
    let who = view.access().principal(&ask.by.actor);
    let is_foreign = view.access().is_on()
        && view
            .author_of(command)
            .map_err(unreadable(&app.group))?
            .is_some_and(|author| author != who.as_ref().and_then(Principal::user).unwrap_or_default());
    Ok(Some(command).filter(|_| view.edition() >= SECOND_EDITION && !is_foreign))
}

/// The answer to a write of a row; the id has the type of the table's ids.
fn written(status: u16, table: &str, row_id: &str, applied: &Applied) -> Response {
    let ids = match &applied.effect {
        Effect::Inserted(ids) | Effect::Updated(ids) | Effect::Deleted(ids) => *ids,
        Effect::Transacted(done) => done.first().map_or(Ids::Text, |did| did.ids),
        _ => Ids::Text,
    };
    let body = Written::encode(table, Some(&ids.value(row_id)), applied.revision);
    at_revision(json(status, body), applied.revision)
}
