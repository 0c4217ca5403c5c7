//! Takes the sample from which commands learn how the rows of a column spell their values.

use std::sync::Arc;

use super::cursor::RowCursor;
use super::view::View;
use crate::StoreError;
use ddb_model::{
    ColumnProfile, Filter, IndexPlan, KeyRange, Meaning, Op, SAMPLE_VALUES, StoredFormat, Table, TimeFormat, Value,
    ValueRef,
};

/// After so many rows, a sample makes do with the values that it has.
const NEARBY_ROWS: usize = 1_000;
/// What each value that is read counts towards the depth, so that hundreds of empty columns end a sample early.
const VALUE_COST_BYTES: usize = 32;
/// No time or UUID is longer.
const MAX_VALUE_BYTES: usize = 64;

/// How far a sample looks for the values of a column that is mostly null and has no index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SampleDepth {
    /// Up to 10,000 rows or 8 MiB at each end of the table, which takes milliseconds.
    Ends,
    /// The whole table.
    Whole,
}

impl SampleDepth {
    fn is_reached(self, rows: usize, bytes: usize) -> bool {
        self == SampleDepth::Ends && (rows >= 10_000 || bytes >= 8 << 20)
    }
}

/// As much of a value as it takes to tell its format.
fn shortened(value: ValueRef<'_>) -> Value {
    match value {
        ValueRef::Null => Value::Null,
        ValueRef::Bool(truth) => Value::Bool(truth),
        ValueRef::Int(number) => Value::Int(number),
        ValueRef::Float(number) => Value::Float(number),
        ValueRef::Decimal(number) => Value::Decimal(number),
        ValueRef::Text(text) | ValueRef::Json(text) => {
            Value::Text(text[..text.floor_char_boundary(MAX_VALUE_BYTES)].into())
        }
        ValueRef::Bytes(bytes) => Value::Bytes(bytes[..bytes.len().min(MAX_VALUE_BYTES)].into()),
    }
}

/// The first values of a column that are neither null nor zero, which often stands for no time.
type Sample = Vec<Value>;

/// Adds the first values of the columns at `places` to their samples, in one pass.
fn add_first_values(
    samples: &mut [Sample],
    rows: &mut RowCursor,
    mut places: Vec<usize>,
    depth: SampleDepth,
) -> Result<(), StoreError> {
    let mut bytes = 0;
    for count in 0.. {
        let wanted = if count < NEARBY_ROWS { SAMPLE_VALUES } else { 1 };
        places.retain(|place| samples[*place].len() < wanted);
        if places.is_empty() || depth.is_reached(count, bytes) || !rows.advance()? {
            break;
        }
        bytes += rows.record()?.len() + places.len() * VALUE_COST_BYTES;
        for place in &places {
            let value = rows.value(*place)?;
            if !matches!(value, ValueRef::Null | ValueRef::Int(0)) {
                samples[*place].push(shortened(value));
            }
        }
    }
    Ok(())
}

/// The first values of one column.
fn first_values(rows: &mut RowCursor, place: usize) -> Result<Vec<Value>, StoreError> {
    let mut samples = vec![Sample::default(); place + 1];
    add_first_values(&mut samples, rows, vec![place], SampleDepth::Ends)?;
    Ok(samples.swap_remove(place))
}

/// The format for a declared time without values, from the samples of the columns with the same meaning.
fn borrowed_format(table: &Table, meaning: Meaning, samples: &[Vec<Value>]) -> Option<StoredFormat> {
    let alike = samples.iter().enumerate().filter(|(place, _)| table.meaning(*place) == meaning);
    let formats = alike.filter_map(|(_, values)| StoredFormat::of_sample(meaning, values));
    // `DEFAULT CURRENT_TIMESTAMP` writes the default format, whatever the application does.
    formats.min_by_key(|format| (*format != StoredFormat::Numbers, format.time() == Some(TimeFormat::DEFAULT)))
}

/// The entries of an index that have the values of a column, without its nulls.
fn index_of_values(table: &Table, place: usize) -> Option<IndexPlan> {
    let not_null = Filter { column: table.columns[place].name.clone(), op: Op::Null, text: "false".into() };
    IndexPlan::best(table, &[not_null.bind(table).ok()?], None)
}

impl View {
    /// Whether a column without a format in this shard takes that of another shard.
    pub fn shares_formats(&self, table: &Table) -> bool {
        table.has_sqlite_types() && self.distribution(&table.name).is_hashed()
    }

    /// The profile of a column, with its format.
    pub fn profile(&self, table: &Arc<Table>, place: usize, depth: SampleDepth) -> Result<ColumnProfile, StoreError> {
        let mut profile = table.profile(place);
        profile.format = self.stored_format(table, place, depth)?;
        Ok(profile)
    }

    /// The format of a column. A declared time without values takes that of another column with the same meaning.
    pub fn stored_format(
        &self,
        table: &Arc<Table>,
        place: usize,
        depth: SampleDepth,
    ) -> Result<Option<StoredFormat>, StoreError> {
        let meaning = table.meaning(place);
        if !meaning.has_formats() {
            return Ok(None);
        }
        let values = self.samples(table, |other| other == place, depth)?.swap_remove(place);
        if values.is_empty() && meaning.is_time() {
            let is_alike = |other: usize| other != place && table.meaning(other) == meaning;
            return Ok(borrowed_format(table, meaning, &self.samples(table, is_alike, SampleDepth::Ends)?));
        }
        Ok(StoredFormat::of_sample(meaning, &values))
    }

    /// The profiles of all columns. `depth` applies only to declared times.
    pub fn profiles(&self, table: &Arc<Table>, depth: SampleDepth) -> Result<Vec<ColumnProfile>, StoreError> {
        let times = self.samples(table, |place| table.meaning(place).is_time(), depth)?;
        let others = self.samples(table, |place| !table.meaning(place).is_time(), SampleDepth::Ends)?;
        let of_timestamps = borrowed_format(table, Meaning::Timestamp, &times);
        let of_dates = borrowed_format(table, Meaning::Date, &times);
        let with_format = |place: usize| {
            let mut profile = table.profile(place);
            profile.format = match profile.meaning {
                Meaning::Timestamp if times[place].is_empty() => of_timestamps,
                Meaning::Date if times[place].is_empty() => of_dates,
                meaning if meaning.is_time() => StoredFormat::of_sample(meaning, &times[place]),
                meaning => StoredFormat::of_sample(meaning, &others[place]),
            };
            profile
        };
        Ok((0..table.columns.len()).map(with_format).collect())
    }

    /// The values of a column at both ends of its index or table.
    pub fn sample_ends(&self, table: &Arc<Table>, place: usize) -> Result<Vec<Value>, StoreError> {
        let mut first = self.cursor(table);
        let mut last = self.cursor(table);
        if let Some(IndexPlan { index, ranges, .. }) = index_of_values(table, place) {
            first.look_up_entries(self.index_scan(table, &table.indexes[index], &ranges));
            last.look_up_back(&table.indexes[index], &ranges, false);
        } else {
            first.scan(&KeyRange::default())?;
            last.scan_back(&KeyRange::default())?;
        }
        let mut values = first_values(&mut last, place)?;
        values.extend(first_values(&mut first, place)?);
        Ok(values)
    }

    /// The samples of the wanted columns, by position: their values in the last rows; if those have none, from an index or
    /// from other rows.
    fn samples(
        &self,
        table: &Arc<Table>,
        is_wanted: impl Fn(usize) -> bool,
        depth: SampleDepth,
    ) -> Result<Vec<Vec<Value>>, StoreError> {
        let mut samples = vec![Sample::default(); table.columns.len()];
        let mut places: Vec<usize> =
            (0..samples.len()).filter(|place| is_wanted(*place) && table.meaning(*place).has_formats()).collect();
        let mut rows = self.cursor(table);
        rows.scan_back(&KeyRange::default())?;
        add_first_values(&mut samples, &mut rows, places.clone(), SampleDepth::Ends)?;
        places.retain(|place| samples[*place].is_empty());
        let mut unindexed = Vec::new();
        for place in places {
            let Some(IndexPlan { index, ranges, .. }) = index_of_values(table, place) else {
                unindexed.push(place);
                continue;
            };
            rows.look_up_back(&table.indexes[index], &ranges, false);
            add_first_values(&mut samples, &mut rows, vec![place], SampleDepth::Ends)?;
            // Many rows may have a zero.
            if samples[place].is_empty() && depth == SampleDepth::Whole {
                rows.look_up_entries(self.index_scan(table, &table.indexes[index], &ranges));
                add_first_values(&mut samples, &mut rows, vec![place], depth)?;
            }
        }
        if !unindexed.is_empty() {
            rows.scan(&KeyRange::default())?;
            add_first_values(&mut samples, &mut rows, unindexed, depth)?;
        }
        Ok(samples)
    }
}
