//! Prepares the input of a command for its tables: values by their declared types, conditions, keys, and ids for new
//! rows. It happens once, before the write is proposed, and after the digest of its idempotency key is taken.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::view::View;
use crate::StoreError;
use ddb_model::{
    Cell, Change, Check, Condition, Failure, KeyRange, LooseBound, Operation, PutMode, RowLocator, Table, TimeBounds,
    TimeFormat, Value, Write,
};

/// How many rows at each end of a table are searched for the format of a time.
const SAMPLE_ROWS: usize = 1_000;
/// How many times are enough for that.
const SAMPLE_TIMES: usize = 15;

type Cells = Vec<(String, Cell)>;

/// The rows that a command sets, each after its table's name.
fn rows_of(write: &mut Write) -> Vec<(&str, &mut Cells)> {
    match write {
        Write::Put { table, cells, .. }
        | Write::InsertNew { table, cells, .. }
        | Write::ChangeRows { table, change: Change::Update(cells), .. }
        | Write::TakeRows { table, change: Change::Update(cells), .. } => vec![(table, cells)],
        Write::Transaction { operations, .. } | Write::KeyedTransaction { operations, .. } => operations
            .iter_mut()
            .filter_map(|operation| match operation {
                Operation::Put { table, cells, .. } => Some((table.as_str(), cells)),
                Operation::Delete { .. } | Operation::Get { .. } => None,
            })
            .collect(),
        _ => Vec::new(),
    }
}

fn position(table: &Table, column: &str) -> Option<usize> {
    table.columns.iter().position(|own| own.name == column)
}

#[doc(hidden)]
impl View {
    /// Whether `prepare_input` has to read rows, or may need a newer schema than this view's.
    pub fn input_needs_reads(&self, write: &mut Write, now_ms: u64) -> bool {
        let is_plain = |Check { table, filters, .. }: &Check| {
            filters.is_empty()
                || self.schema_for_write(table).is_some_and(|table| {
                    Condition::bind_all_at(filters, table, now_ms).is_ok()
                        && TimeBounds::new(filters, table).is_empty()
                        && LooseBound::all(filters, table).is_empty()
                })
        };
        if let Write::Transaction { checks, .. } | Write::KeyedTransaction { checks, .. } = write
            && !checks.iter().all(is_plain)
        {
            return true;
        }
        rows_of(write).iter().any(|(table, cells)| {
            self.schema_for_write(table).is_none_or(|table| {
                let needs_reads = |(name, cell): &(String, Cell)| {
                    position(table, name).is_none_or(|place| table.needs_time_format(place, cell))
                };
                table.has_sqlite_types() && cells.iter().any(needs_reads)
            })
        })
    }

    /// Prepares a write, and returns the warnings about it. Most errors are left to apply, which knows the idempotency
    /// key.
    pub fn prepare_input(
        &self,
        write: &mut Write,
        now_ms: u64,
        uuid: &dyn Fn() -> String,
    ) -> Result<Result<Vec<String>, Failure>, StoreError> {
        let mut warnings = self.convert_cells(write, now_ms)?;
        warnings.extend(self.misfit_in_name(write));
        let (checks, is_keyed) = match write {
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
                    let (Operation::Put { table, row_id, .. }
                    | Operation::Delete { table, row_id, .. }
                    | Operation::Get { table, row_id }) = operation;
                    self.schema_for_write(table).iter().for_each(|table| *row_id = table.normalize_key(row_id));
                    // A get of the row just inserted needs its shard key.
                    text_ids.push(
                        text_ids.last().filter(|_| is_get).cloned().unwrap_or_else(|| self.new_text_id(table, uuid)),
                    );
                    if let Operation::Put { table, row_id, cells, mode: PutMode::Insert | PutMode::Replace } = operation
                        && let Some(table) = self.schema_for_write(table).filter(|_| !row_id.is_empty())
                        && let Err(refusal) = table.check_new_key(row_id, cells)
                    {
                        return Ok(Err(refusal));
                    }
                }
                (checks, true)
            }
            Write::Transaction { checks, .. } => (checks, false),
            _ => return Ok(Ok(warnings)),
        };
        for check in checks {
            if let Some(refusal) = self.prepare_check(check, is_keyed, now_ms)? {
                return Ok(Err(refusal));
            }
        }
        Ok(Ok(warnings))
    }

    /// The warning about the name of a new row of an exact table, which is stored as it is written.
    fn misfit_in_name(&self, write: &Write) -> Option<String> {
        let Write::Put { table, row_id, mode: PutMode::Insert | PutMode::Replace, .. } = write else { return None };
        let table = self.schema_for_write(table).filter(|table| table.has_named_rows())?;
        let Ok(RowLocator::Key(values)) = table.parse_row_name(row_id) else { return None };
        table.name_columns().find_map(|place| match &values[place] {
            Value::Text(word) => table.convert_input(place, &mut Cell::Text(word.clone())),
            _ => None,
        })
    }

    fn new_text_id(&self, table: &str, uuid: &dyn Fn() -> String) -> String {
        let id = || self.schema_for_write(table).map_or_else(uuid, |table| table.uuid_as_id(uuid()));
        self.distribution(table).text_id_in(self.shard_id(), id)
    }

    fn convert_cells(&self, write: &mut Write, now_ms: u64) -> Result<Vec<String>, StoreError> {
        let (mut formats, mut warnings) = (BTreeMap::new(), BTreeMap::new());
        for (name, cells) in rows_of(write) {
            let has_work = |table: &&Arc<Table>| table.has_sqlite_types() || table.generated_columns().next().is_some();
            let Some(table) = self.schema_for_write(name).filter(has_work) else { continue };
            for (name, cell) in cells {
                let Some(place) = position(table, name) else { continue };
                let column = (table.id, place);
                if table.needs_time_format(place, cell) && !formats.contains_key(&column) {
                    formats.insert(column, self.time_format(table, place)?);
                }
                let format = formats.get(&column).and_then(Option::as_ref);
                table.convert_time(place, cell, now_ms, format);
                let ignored = table
                    .generated(place)
                    .map(|_| format!("column \"{name}\" is generated; the value for it is ignored"));
                let warning = ignored
                    .or_else(|| table.convert_input(place, cell))
                    .or_else(|| format?.mismatch_warning(&table.columns[place].name, cell));
                warnings.extend(warning.map(|warning| (column, warning)));
            }
        }
        Ok(warnings.into_values().collect())
    }

    /// The format of each column that is declared as a time and has one, by name.
    pub fn time_formats(&self, table: &str) -> Result<Vec<(String, TimeFormat)>, StoreError> {
        let Some(table) = self.schema_for_write(table) else { return Ok(Vec::new()) };
        let named = |place: usize| {
            Ok(self.time_format(table, place)?.map(|format| (table.columns[place].name.clone(), format)))
        };
        (0..table.columns.len())
            .filter(|place| table.is_declared_time(*place))
            .filter_map(|place| named(place).transpose())
            .collect()
    }

    /// The format of the times in a column. If the ends of a large table have none, another column's stands in.
    fn time_format(&self, table: &Arc<Table>, place: usize) -> Result<Option<TimeFormat>, StoreError> {
        let is_alike =
            |other: &usize| table.is_declared_time(*other) && table.declared_type(*other) == table.declared_type(place);
        let alike: Vec<usize> = (0..table.columns.len()).filter(is_alike).collect();
        let (mut rows, mut formats, mut of_other) = (self.cursor(table), Vec::new(), None);
        for is_newest_first in [true, false] {
            if is_newest_first { rows.scan_back(&KeyRange::default()) } else { rows.scan(&KeyRange::default()) }?;
            for _ in 0..SAMPLE_ROWS {
                if formats.len() == SAMPLE_TIMES || !rows.advance()? {
                    return Ok(TimeFormat::most_frequent(&formats));
                }
                formats.extend(table.time_format(place, rows.value(place)?));
                of_other = of_other
                    .or_else(|| alike.iter().find_map(|other| table.time_format(*other, rows.value(*other).ok()?)));
            }
        }
        Ok(TimeFormat::most_frequent(&formats).or(of_other))
    }

    /// Normalizes a condition. Returns a refusal if it compares its row's value with one of another kind.
    fn prepare_check(&self, check: &mut Check, is_keyed: bool, now_ms: u64) -> Result<Option<Failure>, StoreError> {
        let Ok(table) = self.table(&check.table) else { return Ok(None) };
        check
            .filters
            .iter_mut()
            .for_each(|filter| *filter = filter.normalized_for(&table, self.edition()).into_owned());
        if is_keyed {
            check.row_id = table.normalize_key(&check.row_id);
        }
        let (relative, loose) = (TimeBounds::new(&check.filters, &table), LooseBound::all(&check.filters, &table));
        if relative.is_empty() && loose.is_empty() {
            return Ok(None);
        }
        let row_id =
            if is_keyed { self.resolve_key(&table, &check.row_id)?.ok().flatten() } else { Some(check.row_id.clone()) };
        let Some(Ok(Some(key))) = row_id.map(|row_id| self.locate(&table, &row_id)).transpose()? else {
            return Ok(None);
        };
        let Some(row) = self.row(&table, &key)? else { return Ok(None) };
        let passes =
            Condition::bind_all_at(&check.filters, &table, now_ms).is_ok_and(|all| Condition::all_pass(&all, &row));
        Ok(relative
            .check(&row)
            .err()
            .map(Failure::from)
            .or_else(|| LooseBound::refusal(&loose, &row).filter(|_| passes)))
    }
}
