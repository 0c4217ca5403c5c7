//! Whole tables at one revision, for a backup or a dump. Each shard is a part; a cluster without shards has one.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt as _, stream};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::request::{ByteStream, read_error, run_slice, store_failure};
use crate::session::Session;
use ddb_model::{Actor, DEFAULT_DATABASE_ID, Failure, Level, MAIN, Need, Refusal, Requester, ShardId, ShardMap, Table};
use ddb_mutants::{Mutant, on};
use ddb_replication::Group;
use ddb_shards::{ChunkReader, Chunks, Snapshot, calls};
use ddb_sql::Dump;
use ddb_store::{LocalShard, View, decode_schema, encode_schema};
use ddb_world::spawn_low_priority;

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

/// What all parts have told, and their rows.
#[derive(Default)]
pub(crate) struct TableSnapshot {
    pub(super) revision: u64,
    pub(super) edition: u32,
    /// Where the tables are.
    pub(super) shards: Arc<LocalShard>,
    /// By name, with their numbers of rows.
    pub(super) tables: Vec<(Arc<Table>, u64)>,
    pub(super) users: u64,
    pub(super) sequences: String,
    pub(super) parts: Vec<ByteStream>,
}

impl TableSnapshot {
    fn add_part(&mut self, opened: OpenedTables, rows: ByteStream) -> Result<(), Failure> {
        for (schema, rows) in opened.tables {
            self.tables.push((Arc::new(decode_schema(&schema).map_err(store_failure)?), rows));
        }
        self.tables.sort_by(|a, b| a.0.name.cmp(&b.0.name));
        self.tables.dedup_by(|(part, part_rows), (table, rows)| {
            let is_same = part.id == table.id;
            if is_same {
                *rows += *part_rows;
                Arc::make_mut(table).merge_index_states(part);
            }
            is_same
        });
        self.users += opened.users;
        self.sequences += &opened.sequences;
        self.parts.push(rows);
        Ok(())
    }
}

/// Runs work on a thread that yields to requests.
pub(super) async fn in_background<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Failure> {
    spawn_low_priority(work).await.map_err(|error| Failure::internal(format!("the read was interrupted: {error}")))
}

/// Reads chunks in the background.
pub(super) fn local_chunks(chunks: Chunks) -> ByteStream {
    stream::try_unfold(chunks, |mut chunks| async move {
        let (next, chunks) = in_background(move || (chunks.next(), chunks)).await?;
        Ok(next.transpose()?.map(|chunk| (chunk.into(), chunks)))
    })
    .boxed()
}

/// Reads the chunks of a part of a snapshot.
pub(super) fn remote_chunks(snapshot: &Arc<Snapshot>, index: usize) -> ByteStream {
    let rows = stream::try_unfold(ChunkReader::new(snapshot, index, 0), |mut reader| async move {
        Ok(reader.next().await?.map(|chunk| (chunk, reader)))
    });
    rows.boxed()
}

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

fn open(mut view: View, names: &[String], form: Form, group: Group) -> Result<(Chunks, OpenedTables), Failure> {
    let (is_main, is_default) = (view.shard_id() == MAIN, group.database_id() == DEFAULT_DATABASE_ID);
    if matches!(form, Form::Backup) {
        view = view.whole(Need::Backup)?;
    }
    let mut found = view.tables_named(names)?.map_err(read_error(&group))?;
    found.retain(|(table, _)| is_main || table.view().is_none());
    let schemas = found.iter().map(|(table, rows)| Ok((encode_schema(table)?, *rows))).collect::<Result<_, _>>();
    let (all, has_users): (Vec<_>, _) =
        (found.into_iter().map(|(table, _)| table).collect(), is_main && is_default && names.is_empty());
    let users = if has_users { view.access().users.size() as u64 } else { 0 };
    let (chunks, sequences): (Chunks, _) = match form {
        Form::Backup => (
            Box::new(view.contents(&all, has_users).map(move |chunk| chunk.map_err(read_error(&group)))),
            Ok(String::new()),
        ),
        Form::Dump { schema_only } => {
            let filled = if schema_only { &[] } else { &all[..] };
            let sequences = Dump::sequences(&view, filled);
            (Box::new(Dump::rows(view, filled).map(move |chunk| chunk.map_err(read_error(&group)))), sequences)
        }
    };
    Ok((
        chunks,
        OpenedTables { tables: schemas.map_err(store_failure)?, users, sequences: sequences.map_err(store_failure)? },
    ))
}

impl Session {
    pub(crate) async fn open_tables(
        &self,
        OpenTables { token, actor, names, form }: OpenTables,
    ) -> Result<OpenedTables, Failure> {
        let (requester, group) = (Requester { actor, trial: None }, self.group().clone());
        self.service.shards.open_view(token, move |view| open(view.seen_by(&requester)?, &names, form, group)).await
    }

    /// The tables with these names, or all.
    pub(crate) async fn table_snapshot(
        &self,
        names: Vec<String>,
        form: Form,
        deadline: Instant,
    ) -> Result<TableSnapshot, Failure> {
        if self.is_sharded() {
            return self.snapshot_of_shards(&names, form, deadline).await;
        }
        let (mut consistency, group) = (self.consistency, self.group().clone());
        if on(Mutant::BackupUnasked) {
            consistency.level = Level::Stale;
        }
        let view = self.read(consistency, deadline).await?;
        let mut all = TableSnapshot { revision: view.revision(), edition: view.edition(), ..TableSnapshot::default() };
        // The first chunk is read before the answer begins, so that an early error gets its own status.
        let begin = move || {
            let (mut chunks, opened) = open(view, &names, form, group)?;
            Ok((chunks.next().transpose()?, chunks, opened))
        };
        let (first, chunks, opened) = run_slice(&self.service.node.answers.scan_permits, begin).await?;
        let rows = local_chunks(chunks);
        all.add_part(opened, stream::iter(first.map(|chunk| Ok(chunk.into()))).chain(rows).boxed()).map(|()| all)
    }

    async fn snapshot_of_shards(
        &self,
        names: &[String],
        form: Form,
        deadline: Instant,
    ) -> Result<TableSnapshot, Failure> {
        let snapshot =
            Arc::new(self.service.shards.snapshot(|map| shards_of(map, names), self.is_stale(), deadline).await?);
        let (revision, edition, shards) = (snapshot.revision, self.group().local().edition(), snapshot.local.clone());
        let mut all = TableSnapshot { revision, edition, shards, ..TableSnapshot::default() };
        for (index, part) in snapshot.parts.iter().enumerate() {
            let is_in_part = |name: &&String| snapshot.local.map.distribution(name).contains(part.shard);
            let names = names.iter().filter(is_in_part).cloned().collect();
            let call = OpenTables { token: snapshot.token, actor: self.requester.actor.clone(), names, form };
            let opened = snapshot.call(index, &call, deadline).await?;
            if part.shard != snapshot.local.id && !matches!(form, Form::Dump { schema_only: true }) {
                metrics::counter!("ddb_shard_rows_received_total")
                    .increment(opened.tables.iter().map(|own| own.1).sum());
            }
            all.add_part(opened, remote_chunks(&snapshot, index))?;
        }
        Ok(all)
    }
}
