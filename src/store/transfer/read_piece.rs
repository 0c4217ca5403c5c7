//! Reads the next piece of a move from a view of its source: the copied rows that have changed, the next rows, and the
//! stored answers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

use crate::history::Records;
use crate::tables::{Batch, Catalog, ExistingKeyCache, Logged, decode, encode_table, idempotency, keys};
use crate::{StoreError, View};
use ddb_model::{
    Code, CopyPosition, Failure, Ids, IndexState, Move, MoveKind, Piece, Reason, Refusal, RowKey, ShardId, Table,
    TablePiece, Thresholds, placement_key,
};
use ddb_mutants::{Mutant, on};

/// A piece has the next rows up to this size, and answers up to as much.
const ROW_BYTES: usize = 512 << 10;

/// The most that the index entries of those rows may take.
const INDEX_BYTES: usize = 8 << 20;

/// With more changes than this, a piece has only those of some whole revisions.
const CHANGE_BYTES: usize = 4 << 20;

/// After a revision with more changes than this, the copy begins anew.
const MAX_CHANGE_BYTES: usize = 24 << 20;

/// The memory for a row besides its key and its record.
const BYTES_PER_ROW: usize = 16;

impl View {
    /// The tables with these names in any case, if no foreign key, trigger or external content links them to others.
    ///
    /// # Errors
    /// `cross_shard`.
    pub fn unlinked_tables(&self, names: &BTreeSet<String>) -> Result<Vec<Arc<Table>>, Failure> {
        let is_named = |name: &str| names.contains(&placement_key(name));
        for table in self.shown() {
            if let Some(key) = table.foreign_keys().find(|key| is_named(&key.table) != is_named(&table.name)) {
                let (table, parent) = (table.name.clone(), key.table.clone());
                return Err(Refusal::from(Reason::KeyAcrossShards { table, parent }).into());
            }
            if let Some(content) = table
                .external_content()
                .filter(|name| is_named(name) != is_named(&table.name) && !self.named_ignoring_case(name).is_empty())
            {
                return Err(Refusal::from(Reason::ContentAcrossShards {
                    table: table.name.clone(),
                    content: content.into(),
                })
                .into());
            }
            for trigger in table.triggers() {
                if let Some(name) = trigger.tables.iter().find(|name| is_named(name) != is_named(&table.name)) {
                    return Err(Refusal::from(Reason::TriggerAcrossShards {
                        trigger: trigger.name.clone(),
                        table: name.clone(),
                    })
                    .into());
                }
            }
        }
        Ok(names.iter().flat_map(|name| self.named_ignoring_case(name)).collect())
    }

    /// The piece of the move `job` that follows `from`, with the rows for one of its targets.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged. The inner failure is `retryable` if the move has to wait.
    pub fn read_piece(
        &self,
        job: u64,
        target: ShardId,
        from: Option<CopyPosition>,
    ) -> Result<Result<Piece, Failure>, StoreError> {
        let Some((local, own)) = self.shard().and_then(|local| Some((local, local.map.moves.get(&job)?))) else {
            return Ok(Err(Refusal::from(Reason::CatalogChanged {}).into()));
        };
        let is_sent = |name: &&String| local.owns(name) && local.map.destination(own, name).contains(target);
        let names: BTreeSet<String> = own.names.keys().filter(is_sent).cloned().collect();
        let tables = if own.kind.releases_name() { Ok(Vec::new()) } else { self.unlinked_tables(&names) };
        let tables = match tables.and_then(|tables| check_movable(own, tables, self)) {
            Ok(tables) => tables,
            Err(failure) => return Ok(Err(failure)),
        };
        let to = CopyPosition { has_batches: false, ..from.clone().unwrap_or_default() };
        let mut piece = Piece { job, source: local.id, from, to, ..Piece::default() };
        piece.tables = tables.iter().map(|table| self.describe_piece(table)).collect::<Result<_, _>>()?;
        let continues = piece.from.as_ref().is_some_and(|from| from.revision >= self.oldest());
        if !(continues && self.add_changes(&tables, &mut piece)?) {
            let is_hashed =
                |table: &Arc<Table>| own.target.is_hashed() || local.map.distribution(&table.name).is_hashed();
            if piece.from.is_some() && tables.iter().any(is_hashed) {
                // The hidden tables have the rows of other sources too.
                let message = format!("the history of shard {} has lost changes that the move needs", local.id);
                return Ok(Err(Failure::new(Code::Compacted, message)));
            }
            piece.to =
                CopyPosition { revision: self.revision(), next_answer: piece.to.next_answer, ..Default::default() };
            for (table, own) in tables.iter().zip(&mut piece.tables) {
                own.schema = Some((encode_table(self.snapshot().file(), table)?.into(), self.cursor_id(table)));
            }
        }
        let is_current = piece.to.revision == self.revision();
        if is_current {
            self.add_rows(&tables, &mut piece)?;
        }
        for (table, sent) in tables.iter().zip(&mut piece.tables).filter(|_| own.target.is_hashed()) {
            let is_wanted = |key: &Bytes| own.target.shard_of(&RowKey(key.to_vec()).text(table)) == target;
            sent.changed.retain(|(key, _)| is_wanted(key));
            sent.rows.retain(|(key, _)| is_wanted(key));
        }
        let (catalog, mut known) = (Catalog::without_tables(self.snapshot())?, ExistingKeyCache::default());
        let batch = Batch::new(self.snapshot(), &mut known, 0);
        if names.is_empty() || target == local.id {
            piece.to.next_answer = catalog.counters.next_answer;
        }
        piece.answers = idempotency::export(&catalog, &batch, &names, &mut piece.to.next_answer, ROW_BYTES)?;
        let to = &mut piece.to;
        to.total = tables.iter().map(|table| self.rows(table)).sum::<Result<_, _>>()?;
        to.is_complete =
            is_current && to.tables as usize == tables.len() && to.next_answer == catalog.counters.next_answer;
        to.final_attempt = (to.is_complete && own.is_closed).then_some(own.attempt);
        Ok(Ok(piece))
    }

    fn describe_piece(&self, table: &Table) -> Result<TablePiece, StoreError> {
        let number = |key: Vec<u8>| self.snapshot().look(&key, |record| decode(self.snapshot().file(), record));
        let (deleted_id, last_number) = (number(keys::deleted_id(table.id))?, number(keys::last_number(table.id))?);
        // The last row may go to another target, and its id must not be generated again.
        let rows = keys::rows(table.id);
        let last = self.snapshot().range_back(rows.clone(), keys::end(&rows))?.next().transpose()?;
        let last = last.filter(|_| table.ids() == Ids::Int).and_then(|(key, _)| keys::row_bytes(&key).try_into().ok());
        Ok(TablePiece {
            name: table.name.clone(),
            deleted_id: last.map(RowKey::number).max(deleted_id),
            last_number: last_number.unwrap_or(0),
            ..Default::default()
        })
    }

    /// Adds the changes of copied rows since the position, and advances that. False if they cannot be sent.
    fn add_changes(&self, tables: &[Arc<Table>], piece: &mut Piece) -> Result<bool, StoreError> {
        let (position, file) = (&mut piece.to, self.snapshot().file());
        let places: BTreeMap<u32, u32> = tables.iter().map(|table| table.id).zip(0..).collect();
        let mut records = Records::new(self.snapshot(), position.revision)?;
        let (mut changed, mut bytes, mut through) = (BTreeMap::new(), 0, self.revision());
        let (entry_bytes, mut index_bytes) = (Vec::from_iter(tables.iter().map(|table| table.index_bytes(None))), 0);
        let most_bytes = CHANGE_BYTES.min(Thresholds::current().batch_rows.saturating_mul(100));
        while let Some(record) = records.next()? {
            if (bytes > most_bytes || index_bytes > INDEX_BYTES) && !record.head.is_continuation {
                through = record.head.revision - 1;
                break;
            }
            for change in record.changes(file)? {
                let Logged::Row(row) = change else { continue };
                let Some(&place) = places.get(&row.table) else { continue };
                position.has_batches |= record.head.is_undo || record.head.command < record.head.revision;
                let is_copied = place < position.tables
                    || place == position.tables && position.after.as_ref().is_some_and(|after| row.key <= &after.0[..]);
                if is_copied && (row.after.is_some() || !on(Mutant::DeletesNotCopied)) {
                    bytes += BYTES_PER_ROW + row.key.len() + row.after.map_or(0, <[u8]>::len);
                    index_bytes += 2 * entry_bytes[place as usize];
                    changed.insert((place, Bytes::copy_from_slice(row.key)), row.after.map(Bytes::copy_from_slice));
                }
            }
            if bytes > MAX_CHANGE_BYTES {
                return Ok(false);
            }
        }
        position.revision = through;
        changed.into_iter().for_each(|((place, key), record)| piece.tables[place as usize].changed.push((key, record)));
        Ok(true)
    }

    /// Adds the rows after the position, and advances that.
    fn add_rows(&self, tables: &[Arc<Table>], piece: &mut Piece) -> Result<(), StoreError> {
        let (position, mut bytes, mut index_bytes, mut count) = (&mut piece.to, 0, 0, 0);
        for (table, own) in tables.iter().zip(&mut piece.tables).skip(position.tables as usize) {
            let (prefix, entry_bytes) = (keys::rows(table.id), table.index_bytes(None));
            let from =
                position.after.as_ref().map_or(prefix.clone(), |last| [keys::row(table.id, last), vec![0]].concat());
            for pair in self.snapshot().range(from, keys::end(&prefix))? {
                if bytes >= ROW_BYTES || index_bytes >= INDEX_BYTES || count >= Thresholds::current().batch_rows {
                    position.after = own.rows.last().map(|(key, _)| RowKey(key.to_vec())).or(position.after.take());
                    return Ok(());
                }
                let (key, record) = pair?;
                (bytes, count, position.rows) = (bytes + key.len() + record.len(), count + 1, position.rows + 1);
                index_bytes += entry_bytes;
                own.rows.push((Bytes::from(key).slice(prefix.len()..), record.into()));
            }
            (position.tables, position.after) = (position.tables + 1, None);
        }
        Ok(())
    }
}

/// The tables, if a move of this kind can copy them now. Their schemas then stay as they are until it ends.
fn check_movable(own: &Move, tables: Vec<Arc<Table>>, view: &View) -> Result<Vec<Arc<Table>>, Failure> {
    for table in &tables {
        if own.kind == MoveKind::Names || table.view().is_some() {
            return Err(Refusal::from(Reason::TableExists { table: table.name.clone() }).into());
        }
        if own.target.is_hashed() {
            table.require_hashable()?;
        }
        // A target may get its schema from a shard that has built the index, and would then refuse these rows.
        if let Some(index) = table.indexes.iter().find(|index| index.is_failed())
            && view.distribution(&table.name).is_hashed()
        {
            let message = format!("index \"{}\" of table \"{}\" could not be built", index.name, table.name);
            return Err(Failure::new(Code::CrossShard, message).hint("drop the index, and move the table again"));
        }
        if table.is_checking_rows() || table.indexes.iter().any(|index| index.state == IndexState::Building) {
            let message = format!("table \"{}\" is still building an index or checking its rows", table.name);
            return Err(Failure { retryable: true, ..Failure::new(Code::ChangeInProgress, message) });
        }
    }
    Ok(tables)
}
