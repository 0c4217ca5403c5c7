//! Prepares the input of a command for its tables: values, keys and conditions by the profiles of their columns, and ids
//! for new rows. It happens once, before the write is proposed, and after the digest of its idempotency key is taken.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::key_input::KeyKind;
use super::sample::SampleDepth;
use super::view::View;
use crate::StoreError;
use ddb_model::{
    Cell, Change, Check, CheckedFilters, Code, Failure, InputNotice, InputSource, InputWarnings, Meaning, Operation,
    PutMode, Refusal, StoredFormat, Table, Value, Write, is_relative_time, not_for_hashed,
};

/// What a command says about one row, or about each that passes its filters.
struct RowInput<'w> {
    table: &'w str,
    key: Option<&'w mut String>,
    cells: &'w mut [(String, Cell)],
    may_insert: bool,
}

impl<'w> RowInput<'w> {
    fn put(table: &'w str, key: &'w mut String, cells: &'w mut [(String, Cell)], mode: PutMode) -> RowInput<'w> {
        let may_insert = matches!(mode, PutMode::Insert | PutMode::Replace);
        RowInput { table, key: Some(key).filter(|key| !key.is_empty()), cells, may_insert }
    }

    fn named(table: &'w str, key: &'w mut String) -> RowInput<'w> {
        RowInput::put(table, key, &mut [], PutMode::Update)
    }
}

fn rows_of(write: &mut Write) -> Vec<RowInput<'_>> {
    match write {
        Write::Put { table, row_id, cells, mode, .. } => vec![RowInput::put(table, row_id, cells, *mode)],
        Write::Delete { table, row_id, .. } => vec![RowInput::named(table, row_id)],
        Write::InsertNew { table, cells, .. }
        | Write::ChangeRows { table, change: Change::Update(cells), .. }
        | Write::TakeRows { table, change: Change::Update(cells), .. } => {
            vec![RowInput { table, key: None, cells, may_insert: false }]
        }
        Write::Transaction { checks, operations } | Write::KeyedTransaction { checks, operations, .. } => {
            let checks = checks.iter_mut().map(|Check { table, row_id, .. }| RowInput::named(table, row_id));
            let operations = operations.iter_mut().map(|operation| match operation {
                Operation::Put { table, row_id, cells, mode } => RowInput::put(table, row_id, cells, *mode),
                Operation::Delete { table, row_id, .. } | Operation::Get { table, row_id } => {
                    RowInput::named(table, row_id)
                }
            });
            checks.chain(operations).collect()
        }
        _ => Vec::new(),
    }
}

fn key_kind(write: &Write) -> KeyKind {
    if matches!(write, Write::KeyedTransaction { .. }) { KeyKind::PrimaryKey } else { KeyKind::RowId }
}

fn position(table: &Table, column: &str) -> Option<usize> {
    table.columns.iter().position(|own| own.name == column)
}

/// The id of a table, and the position of one of its columns.
type ColumnId = (u32, usize);

/// The formats that other shards have found in hashed tables, by the names of table and column.
pub type RemoteFormats = BTreeMap<String, BTreeMap<String, StoredFormat>>;

/// Converts the values and keys of one write, with one sample and one warning for each column.
struct Converter<'v> {
    view: &'v View,
    now_ms: u64,
    key_kind: KeyKind,
    formats: BTreeMap<ColumnId, Option<StoredFormat>>,
    remote: &'v RemoteFormats,
    unsampled_tables: BTreeSet<String>,
    misfits: BTreeMap<ColumnId, String>,
    ignored: BTreeMap<ColumnId, String>,
    remarks: BTreeMap<ColumnId, String>,
    /// Why the write is refused.
    refusal: Option<Failure>,
}

impl Converter<'_> {
    fn record(&mut self, column: ColumnId, notice: Option<InputNotice>) {
        match notice {
            Some(InputNotice::Misfit(warning)) => drop(self.misfits.insert(column, warning)),
            Some(InputNotice::Converted(remark)) => drop(self.remarks.insert(column, remark)),
            Some(InputNotice::Refused(refusal)) => self.refusal = self.refusal.take().or(Some(refusal)),
            None => {}
        }
    }

    fn convert_cell(
        &mut self,
        table: &Arc<Table>,
        place: usize,
        cell: &mut Cell,
    ) -> Result<Option<InputNotice>, StoreError> {
        let mut profile = table.profile(place);
        let mut is_guessed = false;
        if profile.needs_format(cell) {
            profile.format = match self.formats.get(&(table.id, place)) {
                Some(format) => *format,
                None => self.view.stored_format(table, place, SampleDepth::Ends)?,
            };
            self.formats.insert((table.id, place), profile.format);
            // The format of a `TEXT` column changes no value.
            if profile.format.is_none() && profile.meaning != Meaning::Text && self.view.shares_formats(table) {
                if let Some(formats) = self.remote.get(&table.name) {
                    profile.format = formats.get(&profile.name).copied();
                } else {
                    is_guessed = true;
                    self.unsampled_tables.insert(table.name.clone());
                }
            }
        }
        let notice = profile.convert(cell, InputSource::Command, self.now_ms);
        let column = &profile.name;
        let guess = || {
            format!("this row's shard has no example for column \"{column}\"; other shards may spell it differently")
        };
        Ok(match notice {
            None | Some(InputNotice::Converted(_)) if is_guessed => Some(InputNotice::Misfit(guess())),
            notice => notice,
        })
    }

    /// The key of an existing row as that spells it, or else as a new row would.
    fn convert_key(&mut self, table: &Arc<Table>, key: &str, may_insert: bool) -> Result<String, StoreError> {
        if let Some(existing) = self.view.respelled_key(table, key, self.key_kind)? {
            return Ok(existing);
        }
        let mut words = Vec::new();
        for (place, word) in self.key_kind.parts(table, key) {
            let mut cell = Cell::Text(word.into());
            let notice = match table.meaning(place) {
                Meaning::Text => None,
                // A name cannot stand for `t` or `f`.
                Meaning::Boolean => {
                    self.view.profile(table, place, SampleDepth::Ends)?.misfit(&cell).map(InputNotice::Misfit)
                }
                // A retry has to name the same row.
                meaning if meaning != Meaning::Integer && is_relative_time(word) => {
                    table.profile(place).misfit(&cell).map(InputNotice::Misfit)
                }
                _ => self.convert_cell(table, place, &mut cell)?,
            };
            self.record((table.id, place), notice.filter(|_| may_insert));
            words.push(match cell {
                Cell::Exact(Value::Text(text)) => text,
                Cell::Exact(Value::Int(number)) => number.to_string(),
                _ => word.into(),
            });
        }
        Ok(if words.is_empty() { key.into() } else { words.join(",") })
    }

    fn convert_vector_lists(&mut self, table: &Table, cells: &mut [(String, Cell)]) {
        for (name, cell) in cells.iter_mut().filter(|(_, cell)| cell.as_list().is_some()) {
            let Some(place) = position(table, name) else { continue };
            match table.convert_vector_list(place, cell) {
                Ok(misfit) => self.record((table.id, place), misfit.map(InputNotice::Misfit)),
                Err(error) => {
                    let message = format!("invalid list for column \"{name}\" of table \"{}\": {error}", table.name);
                    self.refusal.get_or_insert(Failure::new(Code::TypeMismatch, message));
                }
            }
        }
    }

    fn convert_row(&mut self, row: RowInput<'_>) -> Result<(), StoreError> {
        let view = self.view;
        let Some(table) = view.schema_for_write(row.table) else { return Ok(()) };
        let mut key_words = Vec::new();
        if let Some(key) = row.key {
            if self.key_kind == KeyKind::PrimaryKey {
                *key = table.normalize_key(key);
            }
            // The key as it is written has chosen the shard.
            if table.has_sqlite_types() && !view.distribution(row.table).is_hashed() {
                let converted = self.convert_key(table, key, row.may_insert)?;
                let pairs = self.key_kind.parts(table, key).into_iter().zip(self.key_kind.parts(table, &converted));
                key_words
                    .extend(pairs.map(|((place, typed), (_, stored))| (place, typed.to_string(), stored.to_string())));
                *key = converted;
            }
        }
        self.convert_vector_lists(table, row.cells);
        if !table.has_sqlite_types() && table.generated_columns().next().is_none() {
            return Ok(());
        }
        for (name, cell) in row.cells {
            let Some(place) = position(table, name) else { continue };
            if table.generated(place).is_some() {
                self.ignored.insert((table.id, place), name.clone());
            } else if let Cell::Text(text) | Cell::Exact(Value::Text(text)) = cell
                && let Some((_, typed, stored)) = key_words.iter().find(|word| word.0 == place && word.1 == *text)
            {
                // A cell that repeats the key has to agree with it.
                if typed != stored {
                    *cell = Cell::Text(stored.clone());
                }
            } else if table.has_sqlite_types() && !table.is_id_column(name) {
                let notice = self.convert_cell(table, place, cell)?;
                self.record((table.id, place), notice);
            }
        }
        Ok(())
    }
}

impl View {
    /// Whether `prepare_input` has to read rows, or may need a newer schema than this view's.
    pub fn input_needs_reads(&self, write: &mut Write, now_ms: u64) -> bool {
        if let Write::Transaction { checks, .. } | Write::KeyedTransaction { checks, .. } = write
            && checks.iter().any(|check| self.check_needs_reads(check, now_ms))
        {
            return true;
        }
        let key_kind = key_kind(write);
        rows_of(write).iter().any(|row| {
            let Some(table) = self.schema_for_write(row.table) else { return true };
            let needs_reads = |(name, cell): &(String, Cell)| {
                position(table, name).is_none_or(|place| table.profile(place).needs_format(cell))
            };
            let has_spellings = |key: &&mut String| key_kind.has_spellings(table, key);
            let is_list_for_new_column =
                |(name, cell): &(String, Cell)| cell.as_list().is_some() && position(table, name).is_none();
            row.cells.iter().any(is_list_for_new_column)
                || table.has_sqlite_types() && (row.cells.iter().any(needs_reads) || row.key.iter().any(has_spellings))
        })
    }

    fn check_needs_reads(&self, Check { table, filters, .. }: &Check, now_ms: u64) -> bool {
        let is_plain = |table: &Arc<Table>| {
            filters.iter().all(|filter| filter.sampled_column(table).is_none())
                && CheckedFilters::new(filters, table, &[], Some(now_ms)).is_ok_and(|checked| !checked.may_refuse())
        };
        !filters.is_empty() && !self.schema_for_write(table).is_some_and(is_plain)
    }

    /// The first generated column for which a write has a value.
    pub fn generated_input(&self, write: &mut Write) -> Option<String> {
        rows_of(write).iter().find_map(|row| {
            let table = self.schema_for_write(row.table)?;
            let is_generated = |name: &&String| position(table, name).is_some_and(|at| table.generated(at).is_some());
            row.cells.iter().map(|(name, _)| name).find(is_generated).cloned()
        })
    }

    /// Whether `prepare_input` may need the formats of other shards.
    pub fn input_shares_formats(&self, write: &mut Write) -> bool {
        rows_of(write).iter().filter_map(|row| self.schema_for_write(row.table)).any(|table| self.shares_formats(table))
    }

    /// Prepares a write, and returns the warnings about it. Most errors are left to apply, which knows the idempotency
    /// key.
    pub fn prepare_input(
        &self,
        write: &mut Write,
        now_ms: u64,
        remote: &RemoteFormats,
        uuid: &dyn Fn() -> String,
    ) -> Result<Result<InputWarnings, Failure>, StoreError> {
        let key_kind = key_kind(write);
        let warnings = self.convert_rows(write, now_ms, remote)?;
        let checks = match write {
            Write::InsertNew { table, row_id, .. }
                if self.schema_for_write(table).is_some_and(|table| table.has_sqlite_types()) =>
            {
                *row_id = self.new_text_id(table, uuid);
                return Ok(Ok(warnings));
            }
            Write::KeyedTransaction { checks, operations, text_ids } => {
                text_ids.clear();
                for operation in operations {
                    let is_get = matches!(operation, Operation::Get { .. });
                    let (Operation::Put { table, .. } | Operation::Delete { table, .. } | Operation::Get { table, .. }) =
                        operation;
                    // A get of the row just inserted needs its shard key.
                    text_ids.push(
                        text_ids.last().filter(|_| is_get).cloned().unwrap_or_else(|| self.new_text_id(table, uuid)),
                    );
                    if let Operation::Put { table, row_id, cells, mode: PutMode::Insert | PutMode::Replace } = operation
                        && let Some(table) = self.schema_for_write(table)
                        && let Err(refusal) = self.check_new_key(table, row_id, cells)
                    {
                        return Ok(Err(refusal));
                    }
                }
                checks
            }
            Write::Transaction { checks, .. } => checks,
            _ => return Ok(Ok(warnings)),
        };
        for check in checks {
            if let Some(refusal) = self.prepare_check(check, key_kind, now_ms)? {
                return Ok(Err(refusal));
            }
        }
        Ok(Ok(warnings))
    }

    /// Checks the key of a new row against its cells. An empty one asks for a generated id, and so names no shard.
    fn check_new_key(&self, table: &Table, key: &str, cells: &[(String, Cell)]) -> Result<(), Failure> {
        if !key.is_empty() {
            return table.check_new_key(key, cells);
        }
        let distribution = self.distribution(&table.name);
        match table.given_id(cells).filter(|_| distribution.is_hashed()) {
            Some(id) if distribution.shard_of(&id) != self.shard_id() => {
                let reason = not_for_hashed(&table.name, "inserts that give their key only as a column");
                Err(Failure::from(Refusal::from(reason)).hint("give the key as the row id"))
            }
            _ => Ok(()),
        }
    }

    fn convert_rows(
        &self,
        write: &mut Write,
        now_ms: u64,
        remote: &RemoteFormats,
    ) -> Result<InputWarnings, StoreError> {
        let mut converter = Converter {
            view: self,
            now_ms,
            key_kind: key_kind(write),
            formats: BTreeMap::new(),
            remote,
            unsampled_tables: BTreeSet::new(),
            misfits: BTreeMap::new(),
            ignored: BTreeMap::new(),
            remarks: BTreeMap::new(),
            refusal: None,
        };
        for row in rows_of(write) {
            converter.convert_row(row)?;
        }
        let Converter { misfits, ignored, remarks, refusal, unsampled_tables, .. } = converter;
        Ok(InputWarnings {
            misfits: misfits.into_values().collect(),
            generated: ignored.into_values().collect(),
            remarks: remarks.into_values().collect(),
            refusal: refusal.map(|refusal| refusal.with_consequence("nothing was written")),
            unsampled_tables,
        })
    }

    fn new_text_id(&self, table: &str, uuid: &dyn Fn() -> String) -> String {
        let id = || self.schema_for_write(table).map_or_else(uuid, |table| table.uuid_as_id(uuid()));
        self.distribution(table).text_id_in(self.shard_id(), id)
    }

    /// Normalizes a condition. Returns a refusal if its row passes by accident.
    fn prepare_check(&self, check: &mut Check, key_kind: KeyKind, now_ms: u64) -> Result<Option<Failure>, StoreError> {
        let Ok(table) = self.table(&check.table) else { return Ok(None) };
        if let Some(refusal) =
            check.filters.iter().find_map(|filter| filter.refuse_time_for_integer(&table, Some(now_ms)))
        {
            return Ok(Some(refusal));
        }
        let formats = check.filters.iter().map(|filter| self.filter_format(&table, filter));
        let formats = formats.collect::<Result<Vec<_>, _>>()?;
        let checked = CheckedFilters::new(&check.filters, &table, &formats, Some(now_ms));
        for (filter, format) in check.filters.iter_mut().zip(formats) {
            *filter = filter.normalized(&table, format);
        }
        let Some(checked) = checked.ok().filter(CheckedFilters::may_refuse) else { return Ok(None) };
        let row_id = match key_kind {
            KeyKind::PrimaryKey => self.resolve_key(&table, &check.row_id)?.ok().flatten(),
            KeyKind::RowId => Some(check.row_id.clone()),
        };
        let Some(Ok(Some(row))) = row_id.map(|row_id| self.named_row(&table, &row_id)).transpose()? else {
            return Ok(None);
        };
        Ok(checked.check_relative_times(&row).err().map(Failure::from).or_else(|| checked.refusal(&row)))
    }
}
