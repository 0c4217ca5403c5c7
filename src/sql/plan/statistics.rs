//! Estimates of how many rows a condition leaves, from a sample of each column. A node takes its own samples when a plan
//! first needs them, and again once the size of the table has changed by about a fifth.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock, Weak};

use quick_cache::sync::Cache;
use xxhash_rust::xxh3::xxh3_64;

use super::choose_index::{Asked, Sign, VtabColumn};
use crate::values::moment;
use crate::vtab::JoinKey;
use ddb_model::{ColumnType, Ids, KeyRange, RowKey, Table, Value, ValueRef};
use ddb_store::{RowCursor, StoreError, View, check_may_block};

/// In a smaller table any plan is quick. Its plans do not depend on its values, so that simulations repeat.
pub(crate) const MIN_ROWS: u64 = 1_000;

const SAMPLE_SIZE: u64 = 400;
const MAX_CACHED: usize = 1_024;

/// Text ids cannot be drawn at random, so the sample is spread over this many rows from each end.
const MAX_ROWS_PER_END: u64 = 4_000;

/// SQLite does not tell how many values an `IN` has.
const ASSUMED_LIST_LENGTH: f64 = 10.0;

/// By the address of a schema, which is that of one store, the position of a column, and the rounded number of rows.
static CACHE: LazyLock<Cache<(usize, usize, u64), Arc<Sample>>> = LazyLock::new(|| Cache::new(MAX_CACHED));

/// Adds what samples say about conditions on a table of about this many rows.
pub(crate) fn add_estimates(view: &View, table: &Arc<Table>, rows: u64, conditions: &mut [Asked]) {
    // The sampled rows that earlier bounds have left of each column.
    let mut remaining = BTreeMap::new();
    for asked in conditions {
        let VtabColumn::Column(position) = asked.place else { continue };
        let sample = || table.columns.get(position).and_then(|_| Sample::of(view, table, position, rows));
        asked.selectivity = match (asked.sign, &asked.literal) {
            (Sign::NotNull, _) => sample().map(|sample| 1.0 - sample.frequency(&Value::Null)),
            (Sign::AnyOf, _) => sample().map(|sample| (ASSUMED_LIST_LENGTH * sample.selectivity).min(0.5)),
            (sign, None) if sign.is_equal() => sample().map(|sample| sample.selectivity),
            (sign, Some(literal)) if sign.is_equal() => sample().map(|sample| sample.frequency(literal)),
            _ if position >= table.columns.len() => None,
            (_, None) => None,
            (sign, Some(literal)) => magnitude(asked.place.kind(table), literal.into()).and_then(|bound| {
                let sample = sample()?;
                let left = remaining.entry(position).or_insert_with(|| sample.magnitudes.clone());
                let before = left.len();
                left.retain(|value| value.partial_cmp(&bound).is_some_and(|order| sign.holds(order)));
                Some((left.len() as f64 + 0.5) / (before as f64 + 0.5))
            }),
        };
    }
}

/// A number that sorts as a number or a time does.
fn magnitude(kind: ColumnType, value: ValueRef<'_>) -> Option<f64> {
    match (kind, value) {
        (ColumnType::Date | ColumnType::Timestamp, ValueRef::Text(text)) if !moment::is_relative(text) => {
            moment::named(text, 0).map(|nanos| nanos as f64)
        }
        (_, ValueRef::Int(number)) => Some(number as f64),
        (_, ValueRef::Float(number)) => Some(number),
        (_, ValueRef::Decimal(number)) => Some(number.to_float()),
        _ => None,
    }
}

/// Takes the hash and the magnitude of a row's value.
type Measure<'m> = &'m dyn Fn(&RowCursor) -> Result<(u64, f64), StoreError>;

/// The values of a column in some rows.
struct Sample {
    key: JoinKey,
    hashes: Vec<u64>,
    /// NaN for a value that has none.
    magnitudes: Vec<f64>,
    /// The share of the rows that an unknown value matches.
    selectivity: f64,
    /// Keeps the schema's address from being used again.
    _table: Weak<Table>,
}

impl Sample {
    /// The sample of the column at `position` in a table of about this many rows; `None` if there is none.
    fn of(view: &View, table: &Arc<Table>, position: usize, rows: u64) -> Option<Arc<Sample>> {
        let cache_key = (rows >= MIN_ROWS).then_some((Arc::as_ptr(table).addr(), position, rows))?;
        CACHE.get(&cache_key).or_else(|| {
            let key = JoinKey::new(table, VtabColumn::Column(position), 0);
            check_may_block().ok()?;
            let (mut cursor, kind) = (view.cursor(table), table.columns[position].kind);
            let measure =
                |row: &RowCursor| Ok((key.of_row(row)?, magnitude(kind, row.value(position)?).unwrap_or(f64::NAN)));
            // The query itself reports a store that cannot be read.
            let mut values =
                if table.ids() == Ids::Int { at_random_ids(&mut cursor, &measure).ok()? } else { Vec::new() };
            let is_from_ends = values.len() < SAMPLE_SIZE as usize / 2;
            if is_from_ends {
                values = at_both_ends(&mut cursor, &measure, rows).ok().filter(|values| values.len() > 1)?;
            }
            let (mut hashes, magnitudes): (Vec<u64>, Vec<f64>) = values.into_iter().unzip();
            let between_ends = is_from_ends.then(|| collisions_between_ends(&hashes));
            hashes.sort_unstable();
            let mut selectivity = selectivity(&hashes, rows);
            if let Some(between_ends) = between_ends {
                // Equal values may lie together, as the items of an order do. They then count only for the sampled part.
                let sampled_share = (2.0 * MAX_ROWS_PER_END as f64 / rows as f64).min(1.0);
                selectivity = between_ends.clamp(selectivity * sampled_share, selectivity);
            }
            let sample = Arc::new(Sample { key, hashes, magnitudes, selectivity, _table: Arc::downgrade(table) });
            CACHE.insert(cache_key, sample.clone());
            Some(sample)
        })
    }

    /// The share of the rows that have this value.
    fn frequency(&self, value: &Value) -> f64 {
        let (hash, size) = (self.key.of_value(value), self.hashes.len() as f64);
        match self.hashes.iter().filter(|sampled| **sampled == hash).count() {
            0 | 1 => self.selectivity.min(1.0 / size),
            count => count as f64 / size,
        }
    }
}

/// The chance that two rows have the same value. A few common values do not make the others common.
fn selectivity(sorted: &[u64], rows: u64) -> f64 {
    let groups = || sorted.chunk_by(u64::eq).filter(|group| group[0] != JoinKey::NULL).map(<[u64]>::len);
    let pairs = |count: usize| (count * (count - 1)) as f64;
    let collisions = groups().map(pairs).sum::<f64>() / pairs(sorted.len());
    (collisions + 1.0 / rows as f64).min(1.0 / groups().count().max(1) as f64)
}

/// The chance that a row from the first half of a sample has the same value as one from the second.
fn collisions_between_ends(hashes: &[u64]) -> f64 {
    let (first, second) = hashes.split_at(hashes.len() / 2);
    let matches = |hash: &u64| second.iter().filter(|other| *other == hash && *hash != JoinKey::NULL).count();
    first.iter().map(matches).sum::<usize>() as f64 / (first.len() * second.len()) as f64
}

/// The rows that follow pseudo-random ids. With large gaps between the ids these are few.
fn at_random_ids(cursor: &mut RowCursor, measure: Measure<'_>) -> Result<Vec<(u64, f64)>, StoreError> {
    let next_id = |cursor: &mut RowCursor| -> Result<_, StoreError> {
        Ok(
            if cursor.advance()?
                && let ValueRef::Int(id) = cursor.id()?
            {
                Some(id)
            } else {
                None
            },
        )
    };
    let first = cursor.scan(&KeyRange::default()).and_then(|()| next_id(cursor))?.unwrap_or_default();
    let last = cursor.scan_back(&KeyRange::default()).and_then(|()| next_id(cursor))?.unwrap_or_default();
    let offsets = (0..SAMPLE_SIZE).map(|draw| xxh3_64(&draw.to_le_bytes()) % last.abs_diff(first).max(1));
    let mut found = BTreeMap::new();
    for id in offsets.map(|offset| first.wrapping_add_unsigned(offset)) {
        cursor.scan(&KeyRange { from: RowKey::int(id).0, to: None })?;
        if let Some(id) = next_id(cursor)? {
            found.insert(id, measure(cursor)?);
        }
    }
    Ok(found.into_values().collect())
}

fn at_both_ends(cursor: &mut RowCursor, measure: Measure<'_>, rows: u64) -> Result<Vec<(u64, f64)>, StoreError> {
    let (mut values, per_end) = (Vec::new(), MAX_ROWS_PER_END.min(rows / 2));
    for scan in [RowCursor::scan, RowCursor::scan_back] {
        scan(cursor, &KeyRange::default())?;
        for row in 0..per_end {
            if cursor.advance()? && xxh3_64(&row.to_le_bytes()) % per_end < SAMPLE_SIZE / 2 {
                values.push(measure(cursor)?);
            }
        }
    }
    Ok(values)
}
