//! Makes a backup or a dump of a cluster with shards: one snapshot, whose parts are streamed as fast as the client reads.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt as _, stream};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::blocking::{blocking, store_failure};
use super::output::{ByteStream, Revisioned};
use super::session::Session;
use ddb_backup::{About, Packer};
use ddb_model::{
    Actor, Distribution, Failure, Level, MAIN, Need, Refusal, Requester, ShardId, ShardMap, THIRD_EDITION, Table, utc,
};
use ddb_shards::{Chunks, Snapshot, calls};
use ddb_sql::Dump;
use ddb_store::{FrameMerger, Merged, View, decode_schema, encode_schema};

calls! {
    /// Begins to read tables from a snapshot; all without `names`.
    pub(crate) OpenTables = "open-tables" { token: u64, actor: Actor, names: Vec<String>, form: Form } -> OpenedTables;
}

/// How the rows are sent.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Form {
    Backup,
    Dump { schema_only: bool },
}

/// What is known of a shard's tables before their rows.
#[derive(Serialize, Deserialize)]
pub(crate) struct OpenedTables {
    /// Schemas, and numbers of rows.
    tables: Vec<(Bytes, u64)>,
    users: u64,
    /// For a dump, the statements that set the last generated ids.
    sequences: String,
}

/// Tables with their numbers of rows.
type Tables = Vec<(Arc<Table>, u64)>;

/// The shards that have these tables, or all.
fn shards_of(map: &ShardMap, names: &[String]) -> Result<BTreeSet<ShardId>, Failure> {
    let all = map.placements.values().map(|own| &own.name).filter(|_| names.is_empty());
    all.chain(names).try_for_each(|name| map.check_not_lost(name)).map_err(Refusal::from)?;
    Ok(if names.is_empty() {
        map.active().collect()
    } else {
        names.iter().flat_map(|name| map.distribution(name).shards()).collect()
    })
}

fn open(view: View, OpenTables { actor, names, form, .. }: OpenTables) -> Result<(Chunks, OpenedTables), Failure> {
    let (is_main, mut view) =
        (view.shard().is_some_and(|own| own.id == MAIN), view.seen_by(&Requester { actor, trial: None })?);
    if matches!(form, Form::Backup) {
        view = view.whole(Need::Backup)?;
    }
    let mut found = view.tables_named(&names)?.map_err(store_failure)?;
    found.retain(|(table, _)| is_main || table.view().is_none());
    let schemas = found.iter().map(|(table, rows)| Ok((encode_schema(table)?, *rows))).collect::<Result<_, _>>();
    let (all, has_users): (Vec<_>, _) =
        (found.into_iter().map(|(table, _)| table).collect(), is_main && names.is_empty());
    let users = if has_users { view.access().users.size() as u64 } else { 0 };
    let (chunks, sequences): (Chunks, _) = match form {
        Form::Backup => {
            (Box::new(view.contents(&all, has_users).map(|own| own.map_err(store_failure))), Ok(String::new()))
        }
        Form::Dump { schema_only } => {
            let filled = if schema_only { &[] } else { &all[..] };
            let sequences = Dump::sequences(&view, filled);
            (Box::new(Dump::rows(view, filled).map(|own| own.map_err(store_failure))), sequences)
        }
    };
    Ok((
        chunks,
        OpenedTables { tables: schemas.map_err(store_failure)?, users, sequences: sequences.map_err(store_failure)? },
    ))
}

impl Session {
    pub(super) async fn open_tables(&self, call: OpenTables) -> Result<OpenedTables, Failure> {
        self.service.shards.open_view(call.token, move |view| open(view, call)).await
    }

    /// A snapshot whose parts are ready to be read, its tables by name, and what else the parts have told.
    async fn open_snapshot(
        &self,
        names: &[String],
        form: Form,
        deadline: Instant,
    ) -> Result<(Snapshot, Tables, Vec<OpenedTables>), Failure> {
        self.service.answers.check()?;
        let is_stale = self.consistency.level == Level::Stale && self.consistency.min_revision.is_none();
        let snapshot = self.service.shards.snapshot(|map| shards_of(map, names), is_stale, deadline).await?;
        let (mut tables, mut parts) = (Tables::new(), Vec::new());
        for (index, part) in snapshot.parts.iter().enumerate() {
            let names = names
                .iter()
                .filter(|name| snapshot.local.map.distribution(name).contains(part.shard))
                .cloned()
                .collect();
            let call = OpenTables { token: snapshot.token, actor: self.requester.actor.clone(), names, form };
            let opened = snapshot.call(index, &call, deadline).await?;
            for (schema, rows) in &opened.tables {
                tables.push((Arc::new(decode_schema(schema).map_err(store_failure)?), *rows));
            }
            if part.shard != snapshot.local.id && !matches!(form, Form::Dump { schema_only: true }) {
                metrics::counter!("ddb_shard_rows_received_total")
                    .increment(opened.tables.iter().map(|own| own.1).sum());
            }
            parts.push(opened);
        }
        tables.sort_by(|a, b| a.0.name.cmp(&b.0.name));
        tables.dedup_by(|part, table| (part.0.id == table.0.id).then(|| table.1 += part.1).is_some());
        Ok((snapshot, tables, parts))
    }

    /// As `dump`.
    pub(super) async fn dump_shards(
        &self,
        names: &[String],
        schema_only: bool,
        deadline: Instant,
    ) -> Result<Revisioned<ByteStream>, Failure> {
        let (snapshot, tables, parts) = self.open_snapshot(names, Form::Dump { schema_only }, deadline).await?;
        let (revision, tables): (_, Vec<_>) = (snapshot.revision, tables.into_iter().map(|(table, _)| table).collect());
        self.trace.audit.lock().tables = Some(tables.iter().map(|table| table.name.clone()).collect());
        Dump::check_names(&tables)?;
        let sequences: String = parts.into_iter().map(|part| part.sequences).collect();
        let (head, tail) = Dump::around_rows(revision, &tables, &sequences);
        let rows = stream::try_unfold((snapshot, 0), |(mut snapshot, mut part)| async move {
            while part < snapshot.parts.len() {
                match snapshot.next_chunk(part).await? {
                    Some(chunk) => return Ok(Some((chunk, (snapshot, part)))),
                    None => part += 1,
                }
            }
            Ok(None)
        });
        let memory = self.service.answers.stream_tables()?;
        let rows = rows.map(move |chunk| chunk.and_then(|chunk| memory.next(chunk.into())));
        let value = stream::iter([Ok(head.into())]).chain(rows).chain(stream::iter([Ok(tail.into())])).boxed();
        Ok(Revisioned { value, revision })
    }

    /// As `backup`.
    pub(super) async fn backup_shards(
        &self,
        names: &[String],
        deadline: Instant,
    ) -> Result<Revisioned<ByteStream>, Failure> {
        let (snapshot, tables, parts) = self.open_snapshot(names, Form::Backup, deadline).await?;
        let (group, revision, is_whole) = (self.group().clone(), snapshot.revision, names.is_empty());
        let at_ms = group.now_ms();
        let time = utc(i128::from(at_ms) * 1_000_000).unwrap_or_default();
        let about =
            About { cluster: group.config().cluster.clone(), time, stale: self.consistency.level == Level::Stale };
        let mut header =
            about.header((revision, THIRD_EDITION), &tables, is_whole.then(|| parts.iter().map(|own| own.users).sum()));
        let placed = header.tables.iter().map(|own| (own.table.clone(), snapshot.local.map.distribution(&own.table)));
        header.shards = placed.filter(|(_, shards)| *shards != Distribution::default()).collect();
        let packer = Packer::new(&header).map_err(|error| Failure::internal(error.to_string()))?;
        let memory = self.service.answers.stream_tables()?;
        let state = Some((snapshot, FrameMerger::new(parts.len()), packer));
        let chunks = stream::try_unfold(state, move |state| {
            let (group, memory) = (group.clone(), memory.clone());
            async move {
                let Some((mut snapshot, mut merger, mut packer)) = state else { return Ok(None) };
                let (frame, is_last) = next_frame(&mut snapshot, &mut merger).await?;
                let (mut piece, mut packer) = blocking(move || Ok((packer.pack(&frame), packer))).await?;
                if is_last {
                    piece.extend(packer.end());
                    is_whole.then(|| group.backed_up(at_ms));
                }
                Ok(Some((memory.next(piece)?, (!is_last).then_some((snapshot, merger, packer)))))
            }
        });
        Ok(Revisioned { value: chunks.boxed(), revision })
    }
}

/// The next frame of all parts together, and whether it is the last.
async fn next_frame(snapshot: &mut Snapshot, merger: &mut FrameMerger) -> Result<(Vec<u8>, bool), Failure> {
    loop {
        match merger.advance().map_err(store_failure)? {
            Merged::Frame(frame) => return Ok((frame, false)),
            Merged::End(frame) => return Ok((frame, true)),
            Merged::Needs(part) => {
                let frame = snapshot.next_chunk(part).await?.ok_or_else(|| Failure::internal("a shard ended early"))?;
                merger.push(part, &frame).map_err(store_failure)?;
            }
        }
    }
}
