//! Applies a batch of an import, whose rows may exist already.

use std::sync::Arc;

use ddb_model::{
    ColumnDefault, Counts, Effect, Ids, MAX_TRANSACTION_BYTES, OnConflict, Part, PutRow, Reason, Refusal, RowKey,
    Table, Thresholds, Value, is_hidden,
};

use super::change_row::{Found, Wanted};
use super::named_rows::{KeySource, Target};
use super::row_buffers::plain_value;
use crate::tables::apply::{ApplyError, WriteExecutor};
use crate::tables::keys;
use crate::tables::records::assign;

impl WriteExecutor<'_, '_> {
    /// Writes the rows. If there are `text_ids`, it appends: as many of the rows without an id get a generated one.
    pub(crate) fn put_rows(
        &mut self,
        name: &str,
        names: &[String],
        rows: &[PutRow],
        way: OnConflict,
        text_ids: Option<&[String]>,
    ) -> Result<Effect, ApplyError> {
        let table = if is_hidden(name) { self.hidden_table(name)? } else { self.table(name)? };
        let columns: Vec<Result<usize, Refusal>> = names.iter().map(|column| table.column(column)).collect();
        let mut counts = Counts::default();
        // A row that is replaced whole, or left as it is, and is in no index, need not be decoded.
        let needs_values = matches!(way, OnConflict::Same | OnConflict::Update);
        let wanted = if !needs_values && !self.needs_values(&table)? { Wanted::Revision } else { Wanted::Values };
        let numbers_rows = text_ids.is_some() && table.ids() == Ids::Int && !self.uses_names(&table);
        let unread = !numbers_rows && wanted == Wanted::Revision && (way != OnConflict::Replace || !self.logs(&table));
        let is_cut = way.overwrites() && self.catalog.edition.cuts_large_imports();
        let mut text_ids = text_ids.unwrap_or_default().iter();
        let least_id = if numbers_rows { id_after(&table, rows) } else { i64::MIN };
        let earlier_batches =
            if is_hidden(name) { 0 } else { self.catalog.log.command().unwrap_or(self.revision) }..self.revision;
        // The rows of a statement have no lines.
        let has_lines = self.is_command() || !self.catalog.key_work.is_draft;
        let defaults = table.defaults_at(self.catalog.counters.now_ms);
        for row in rows {
            // The size of the old rows is not known before. The counts tell the import where to continue.
            if is_cut && self.catalog.log.written() >= MAX_TRANSACTION_BYTES.min(Thresholds::current().record_bytes) {
                break;
            }
            if has_lines {
                self.catalog.key_work.part = Some(Part::Line(row.line));
            }
            (if way.overwrites() { self.begin_row() } else { self.advance_trial() })?;
            let at_line = |refusal: Refusal| refusal.of(Part::Line(row.line));
            let text_id = row.row_id.is_empty().then(|| text_ids.next()).flatten();
            let target = self.import_target(&table, (row, names), text_id, least_id)?;
            let (there, key) = (|| (name.to_string(), target.name.clone()), &target.key);
            let before = if unread {
                self.batch.has(&keys::row(table.id, key))?.then(Found::default)
            } else {
                self.find(&table, key, wanted)?
            };
            match (&before, way) {
                (None, _) => counts.inserted += 1,
                (Some(before), _)
                    if numbers_rows && (row.row_id.is_empty() || earlier_batches.contains(&before.revision)) =>
                {
                    let (table, row_id) = there();
                    return Err(at_line(Reason::ImportedIdTaken { table, row_id }.into()).into());
                }
                (Some(_), OnConflict::Replace | OnConflict::Update) => counts.replaced += 1,
                (Some(_), OnConflict::Skip) => {
                    counts.skipped += 1;
                    continue;
                }
                (Some(before), OnConflict::Same) => {
                    let values = self.values(&table, &columns, &target, row, generated_as(&table, before), false);
                    if before.values != values.map_err(at_line)? {
                        let (table, row_id) = there();
                        return Err(at_line(Reason::ImportedDiffers { table, row_id }.into()).into());
                    }
                    counts.skipped += 1;
                    continue;
                }
                (Some(_), OnConflict::Error) => {
                    let (table, row_id) = there();
                    return Err(at_line(Reason::ImportedExists { table, row_id }.into()).into());
                }
            }
            let merged = before.as_ref().filter(|_| way == OnConflict::Update).map(|row| &row.values);
            merged.is_none().then(|| table.check_defaults(row.named_cells(names), false)).transpose()?;
            let base = self.copy_values(merged.unwrap_or(&defaults));
            let mut values = self.values(&table, &columns, &target, row, base, merged.is_none()).map_err(at_line)?;
            self.fill_number(&table, before.as_ref().map(|row| row.values.as_slice()), &mut values)
                .and_then(|()| self.change_row(&table, key, before.as_ref(), Some(&values)))
                .map_err(|stop| stop.of(Part::Line(row.line)))?;
            self.batch.buffers.values = values;
            self.recycle(before);
        }
        Ok(Effect::Imported(counts))
    }

    /// The row that a line is written to. With a `text_id` it gets a generated id; an integer is at least `least_id`.
    fn import_target(
        &mut self,
        table: &Arc<Table>,
        (row, names): (&PutRow, &[String]),
        text_id: Option<&String>,
        least_id: i64,
    ) -> Result<Target, ApplyError> {
        let line = Part::Line(row.line);
        if self.uses_names(table) {
            let source = text_id.map_or(KeySource::Name(&row.row_id), |uuid| KeySource::Generated(uuid));
            return self.target_of(table, row.named_cells(names), source).map_err(|stop| stop.of(line));
        }
        let row_id = match text_id {
            Some(_) if let Some(computed) = table.computed_id(row.named_cells(names))? => computed,
            Some(_) if table.ids() == Ids::Int => {
                &self.next_id_from(table, least_id).map_err(|stop| stop.of(line))?.to_string()
            }
            text_id => text_id.unwrap_or(&row.row_id),
        };
        Ok(Target::by_row_id(table, row_id).map_err(|refusal| refusal.of(line))?)
    }

    /// The hidden table that an import fills.
    pub(crate) fn hidden_table(&self, name: &str) -> Result<Arc<Table>, Refusal> {
        let entry = self.catalog.tables.get(name);
        entry.map(|entry| entry.table.clone()).ok_or_else(|| Reason::RestoreEnded {}.into())
    }

    /// The values of a row in an import, in the table's column order; `columns` are the positions of the cells'
    /// columns. Other columns keep the `values` that they have, which are the defaults if it `takes_defaults`.
    fn values(
        &self,
        table: &Table,
        columns: &[Result<usize, Refusal>],
        target: &Target,
        row: &PutRow,
        mut values: Vec<Value>,
        takes_defaults: bool,
    ) -> Result<Vec<Value>, Refusal> {
        let (id, now_ms) = (target.key.id(table), self.now_ms());
        for (column, cell) in row.cells.iter().filter(|(_, cell)| takes_defaults || !cell.is_default()) {
            let place = columns.get(*column as usize).ok_or(Reason::CellWithoutColumn {})?.clone()?;
            if let Some(value) = plain_value(table, place, cell) {
                assign(&mut values[place], value);
                continue;
            }
            let mut cell = if self.is_command() { self.read_input(table, place, cell.clone())? } else { cell.clone() };
            if let Some(now_ms) = now_ms {
                cell.set_time(now_ms, || Some(table.columns[place].kind));
            }
            table.fill_one(&id, place, cell, &mut values)?;
        }
        Ok(target.complete(values))
    }
}

/// Generated integers follow those that the batch has. Those of later batches are not known yet.
fn id_after(table: &Table, rows: &[PutRow]) -> i64 {
    let given = rows.iter().filter_map(|row| RowKey::new(table, &row.row_id).ok());
    let highest = given.filter_map(|key| key.0.as_slice().try_into().ok().map(RowKey::number)).max();
    highest.map_or(i64::MIN, |highest| highest.saturating_add(1))
}

/// The defaults of a table, with the number, the times and the computed values that an existing row has got.
fn generated_as(table: &Table, row: &Found) -> Vec<Value> {
    let mut values = table.defaults();
    for (place, value) in values.iter_mut().enumerate().filter(|_| table.has_rules()) {
        if table.auto_column() == Some(place)
            || table.generated(place).is_some()
            || matches!(table.default_of(place), Some(ColumnDefault::Now(_) | ColumnDefault::Computed(_)))
        {
            value.clone_from(&row.values[place]);
        }
    }
    values
}
