//! Reads and writes of rows by their ids: get, put, delete, and lists of these with conditions.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::history::Scope;
use crate::observe::Wait;
use crate::request::{RequestOptions, Revisioned, blocking, history_lost, read_error};
use crate::request::{targets, transacted};
use crate::session::Session;
use ddb_model::{
    Actor, Answer, Applied, Cell, Code, Effect, Failure, IdempotencyKey, Level, Principal, Requester, Row, ShardId,
    Table, Value, Write,
};
use ddb_protocol::{Transacted, write_row};
use ddb_replication::ReadWant;
use ddb_shards::{Freshness, calls};
use ddb_store::{StoreError, View, try_nonblocking};

/// Larger rows are not sent in a batch, whose memory no limit counts.
const MAX_RELAYED_BYTES: usize = 16 << 10;

calls! {
    /// Asks for a row, in a batch of such calls. Without a reply, the whole request has to be forwarded.
    pub(crate) GetRow = "get-row" { actor: Actor, table: String, row_id: String, is_stale: bool } -> Option<(EncodedRow, u64)>;
}

/// A row as JSON.
#[derive(Serialize, Deserialize)]
pub struct EncodedRow {
    pub json: Bytes,
    pub revision: u64,
    /// That of its table's schema.
    pub schema_revision: u64,
}

impl EncodedRow {
    fn new(
        table: &Table,
        row: &Row,
        hold: impl FnOnce(Vec<u8>) -> Result<Bytes, Failure>,
    ) -> Result<EncodedRow, Failure> {
        let mut json = Vec::with_capacity(256);
        write_row(&mut json, table, row, None);
        Ok(EncodedRow { json: hold(json)?, revision: row.revision, schema_revision: table.revision })
    }
}

fn no_row(table: &Table, row_id: &str) -> Failure {
    Failure::new(Code::RowNotFound, format!("table \"{}\" has no row \"{}\"", table.name, row_id.escape_debug()))
}

type RelayedRow = Result<Option<(EncodedRow, u64)>, Failure>;

/// The reply to a call for a row.
fn find_row(view: &View, GetRow { actor, table, row_id, .. }: &GetRow) -> Result<RelayedRow, StoreError> {
    let find = || {
        view.check_served(std::slice::from_ref(table), u64::MAX).ok()?;
        (view.distribution(table).shard_of(row_id) == view.shard_id()).then_some(())?;
        let table = view.clone().seen_by(&Requester { actor: actor.clone(), trial: None }).ok()?.table(table).ok()?;
        Some(table)
    };
    let Some(table) = find() else { return Ok(Ok(None)) };
    let Ok(row) = view.row_for_command(&table, row_id)? else { return Ok(Ok(None)) };
    Ok(match row {
        None => Err(no_row(&table, row_id)),
        Some(row) if row.values.iter().map(Value::size).sum::<usize>() > MAX_RELAYED_BYTES => Ok(None),
        Some(row) => EncodedRow::new(&table, &row, |json| Ok(json.into())).map(|row| Some((row, view.revision()))),
    })
}

impl Session {
    /// One row.
    pub async fn get_row(
        &self,
        table: &str,
        row_id: &str,
        options: &RequestOptions<'_>,
    ) -> Result<Revisioned<EncodedRow>, Failure> {
        if let Some(shard) = self.route.remote_shard() {
            return self.get_elsewhere(shard, (table, row_id), options.deadline).await;
        }
        let view = self.snapshot(Scope::Row(table, row_id), options).await?;
        let table = view.table(table)?;
        let row = self.read_row(&view, &table, row_id).await?.ok_or_else(|| no_row(&table, row_id))?;
        Ok(Revisioned { value: EncodedRow::new(&table, &row, |json| self.hold(json))?, revision: view.revision() })
    }

    #[crate::boxed]
    async fn get_elsewhere(
        &self,
        shard: ShardId,
        (table, row_id): (&str, &str),
        deadline: Instant,
    ) -> Result<Revisioned<EncodedRow>, Failure> {
        let (actor, is_stale) = (self.requester.actor.clone(), self.is_stale());
        let call = GetRow { actor, table: table.into(), row_id: row_id.into(), is_stale };
        let freshness = if is_stale { Freshness::Any } else { Freshness::Current };
        let reply = self.service.shards.call_batched((shard, freshness), &call, deadline);
        let reply = self.trace.measure(Wait::Quorum, reply).await?;
        let (value, revision) = reply.ok_or_else(|| Failure::new(Code::TableMoved, "the row is in another shard"))?;
        Ok(Revisioned { value, revision })
    }

    /// Answers the calls of another shard from one view.
    pub(crate) async fn get_for_others(
        &self,
        calls: Vec<(GetRow, Instant)>,
        deadline: Instant,
    ) -> Result<Vec<RelayedRow>, Failure> {
        let level = if calls.iter().all(|(call, _)| call.is_stale) { Level::Stale } else { Level::Linearizable };
        let want = ReadWant { level, ..ReadWant::default() };
        let view = self.service.read(&Requester::trusted(), want, deadline).await?;
        let find_all = move || calls.iter().map(|(call, _)| find_row(&view, call)).collect();
        match try_nonblocking(&find_all) {
            Some(rows) => Result::map_err(rows, read_error(self.group())),
            None => self.group().read_blocking(find_all).await,
        }
    }

    /// The current revision of a row, if it exists.
    pub async fn row_revision(&self, table: &str, row_id: &str, deadline: Instant) -> Result<Option<u64>, Failure> {
        let view = self.read_latest(deadline).await?;
        let table = view.table(table)?;
        Ok(self.read_row(&view, &table, row_id).await?.map(|row| row.revision))
    }

    /// Reads a row on this thread, unless that has to wait for the disk, or to scan a table of the past.
    async fn read_row(&self, view: &View, table: &Arc<Table>, row_id: &str) -> Result<Option<Row>, Failure> {
        if let Some(row) = try_nonblocking(|| view.row_for_command(table, row_id)) {
            return Ok(row.map_err(read_error(self.group()))??);
        }
        let (view, table, group, row_id) = (view.clone(), table.clone(), self.group().clone(), row_id.to_string());
        Box::pin(blocking(move || Ok(view.row_for_command(&table, &row_id).map_err(read_error(&group))??))).await
    }

    /// Replicates a single write.
    #[crate::boxed]
    pub async fn write(&self, write: Write, options: &RequestOptions<'_>) -> Answer {
        let key = options.key_for(&write)?;
        let write =
            if write.creates_untyped_ids() { self.order_new_ids(write, options.deadline).await? } else { write };
        let changes_rows = matches!(
            write,
            Write::Put { .. } | Write::Delete { .. } | Write::Transaction { .. } | Write::KeyedTransaction { .. }
        );
        let command = self.continued_command(options)?.filter(|_| changes_rows);
        self.propose_input(write, key, command, options.deadline).await
    }

    /// The command that a request continues. One of another user is ignored, so that the history names the right
    /// revision.
    pub(crate) fn continued_command(&self, options: &RequestOptions<'_>) -> Result<Option<u64>, Failure> {
        let Some(command) = options.command else { return Ok(None) };
        let view = self.group().local();
        let principal = view.access().principal(&self.requester.actor);
        let is_foreign = view.access().is_on()
            && view
                .author_of(command)
                .map_err(read_error(self.group()))?
                .is_some_and(|author| author != principal.as_ref().and_then(Principal::user).unwrap_or_default());
        Ok((!is_foreign).then_some(command))
    }

    /// Inserts a row with a generated id, and returns that.
    #[crate::boxed]
    pub async fn insert_with_new_id(
        &self,
        table: &str,
        cells: Vec<(String, Cell)>,
        options: &RequestOptions<'_>,
    ) -> Result<Revisioned<Value>, Failure> {
        // The digest of the key covers the request without the row id, which is new in each attempt.
        let key =
            options.key_for(&Write::InsertNew { table: table.into(), row_id: String::new(), cells: cells.clone() })?;
        let (view, now_ms) = (self.group().local(), self.group().now_ms());
        let row_id = view
            .distribution(table)
            .text_id_in(self.route.remote_shard().unwrap_or(view.shard_id()), || ddb_world::time_uuid(now_ms));
        drop(view);
        let write = Write::InsertNew { table: table.into(), row_id, cells };
        match self.propose_input(write, key, None, options.deadline).await? {
            Applied { revision, effect: Effect::InsertedNew(value) } => Ok(Revisioned { value, revision }),
            other => Err(Failure::internal(format!("a new row was answered with {other:?}"))),
        }
    }

    /// Applies the operations of a `Write::Transaction` if its conditions hold. Returns their results, and a warning.
    #[crate::boxed]
    pub async fn transact(
        &self,
        write: Write,
        options: &RequestOptions<'_>,
    ) -> Result<(Transacted, Option<String>), Failure> {
        let key = if options.dry_run { None } else { options.key_for(&write)? };
        self.transact_with_key(write, key, options).await
    }

    /// As `transact`, with this idempotency key in place of that of the options.
    #[crate::boxed]
    pub(super) async fn transact_with_key(
        &self,
        write: Write,
        key: Option<IdempotencyKey>,
        options: &RequestOptions<'_>,
    ) -> Result<(Transacted, Option<String>), Failure> {
        let targets = targets(&write);
        let Applied { revision, effect } = if options.dry_run {
            let write = self.prepare_input(write, options.deadline).await?;
            let view = self.read_latest(options.deadline).await?;
            Applied { revision: view.revision(), ..self.dry_run(view, write, options.deadline).await? }
        } else {
            self.propose_input(write, key, self.continued_command(options)?, options.deadline).await?
        };
        let done = transacted(targets, effect, revision)?;
        let changed = if options.dry_run { 0 } else { done.results.len() as u64 };
        Ok((done, history_lost(self, revision, changed, options.deadline).await))
    }
}
