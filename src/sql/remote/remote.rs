//! Tables in other shards. A cursor sends the part of the table that its plan needs, with its tests and the columns that
//! the query uses, and gets the rows. A small table that is read again and again, as in a join, is fetched once.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::limits::{Budget, Reservation};
use crate::plan::{ReadPlan, RowsToRead};
use crate::query::Environment;
use crate::vtab::Test;
use ddb_model::{Failure, Filter, Ids, KeyRange, NumericId, Op, Row, RowIdPlan, RowKey, SqlQuery, Table, Value, Walk};
use ddb_store::{Examined, RowCursor, StoreError, View};

/// A table is fetched whole once it was asked for this often, and once more for each this many of its rows.
const LOOKUPS_BEFORE_COPY: u64 = 2;
const ROWS_PER_LOOKUP: u64 = 100;

/// The most memory for the copy of a table.
const MAX_COPY_BYTES: usize = 32 << 20;

/// The most bytes of the values in a request for rows, which is copied for each shard.
const MAX_FETCH_BYTES: usize = 2 << 20;

/// The memory for a row besides its values.
const BYTES_PER_ROW: usize = 160;

/// The rows from which the selectivity of a column is estimated.
const SAMPLE_ROWS: usize = 1_000;

type Found = Arc<(RowKey, Row)>;

/// Rows as they arrive; in the order of their keys unless an index finds them.
pub type RemoteRows = Box<dyn Iterator<Item = Result<(RowKey, Row), Failure>> + Send>;

pub(crate) type FoundRows = Box<dyn Iterator<Item = Result<Found, Failure>> + Send>;

type CopiedRows = Box<dyn DoubleEndedIterator<Item = Result<Found, Failure>> + Send>;

/// The shards that have the tables of a query. Its methods block.
pub trait RemoteTables: Send + Sync {
    /// Begins to read rows. Those that it holds count against `memory`.
    ///
    /// # Errors
    /// A shard does not answer.
    fn fetch(&self, table: &Table, request: Fetch, memory: Reservation) -> Result<RemoteRows, Failure>;

    /// Has each shard of a table run a partial query; `None` if one cannot.
    ///
    /// # Errors
    /// A shard does not answer.
    fn aggregate(&self, _table: &str, _query: &SqlQuery, _now_ms: u64) -> Result<Option<Groups>, Failure> {
        Ok(None)
    }

    /// Whether `fetch` honours `Fetch::search`. Otherwise SQLite sorts the rows.
    fn supports_ordered_search(&self) -> bool {
        false
    }
}

/// The result of a partial query, with its values as SQLite has them.
#[derive(Default, Serialize, Deserialize)]
pub struct Groups {
    /// One for each group of each shard.
    pub rows: Vec<Vec<Value>>,
    /// The warnings of the shards.
    pub warnings: Vec<String>,
    /// The memory for the rows.
    pub bytes: usize,
}

/// A request for the rows of a table that a cursor may need.
#[derive(Clone, Serialize, Deserialize)]
pub struct Fetch {
    /// The rows by id.
    pub rows: RowIdPlan,
    /// Instead of that: the id of an index, and ranges of it.
    index: Option<(u32, Vec<KeyRange>)>,
    tests: Vec<Test>,
    /// The positions of the columns that are needed.
    pub columns: Vec<usize>,
    /// If it is set, the shards run this instead.
    #[serde(skip)]
    pub search: Option<OrderedSearch>,
}

/// A search for rows in the order of their ids, for which each shard chooses an index.
#[derive(Clone)]
pub struct OrderedSearch {
    /// They pass at least the rows that are needed.
    pub filters: Vec<Filter>,
    /// Whether the greatest id comes first.
    pub is_descending: bool,
}

impl OrderedSearch {
    /// Whether `row_id` in a search of this table means the stored id, and not another key or a column.
    pub(crate) fn suits(table: &Table) -> bool {
        !table.is_exact() || table.id_column().is_some() && !table.has_ordinary_row_id()
    }

    /// `None` if a plain fetch is as good.
    fn new(table: &Table, request: &Fetch, walk: Option<Walk>, now_ms: u64) -> Option<OrderedSearch> {
        let is_descending = walk? != Walk::Forward;
        let mut filters: Vec<Filter> = request.tests.iter().filter_map(|test| test.to_filter(table, now_ms)).collect();
        if !Self::suits(table) || matches!(request.rows, RowIdPlan::Point(_)) || !is_descending && filters.is_empty() {
            return None;
        }
        if let RowIdPlan::Range(KeyRange { from, to }) = &request.rows {
            // A bound is a key, or a key and a zero.
            let bound = |op, key: &[u8]| {
                let text = match table.ids() {
                    Ids::Int => RowKey::number(*key.first_chunk()?).to_string(),
                    Ids::Text if let Some(number) = NumericId::integer_of(key) => number.to_string(),
                    Ids::Text => {
                        // The bytes of `70` may end a range of texts, and are not the key of that id.
                        let text = str::from_utf8(key).ok()?;
                        if RowKey::of_text(table, text).0 == key { text.into() } else { format!("{text}\0") }
                    }
                };
                Some(Filter { column: "row_id".into(), op, text })
            };
            filters.extend(bound(Op::Ge, from).into_iter().chain(to.as_ref().and_then(|to| bound(Op::Le, to))));
        }
        // A search would compare the times of an application as instants, which SQL does not.
        let is_plain = |filter: &Filter| filter.normalized(table, None).op == filter.op;
        filters
            .retain(|filter| filter.bind(table).is_ok() && is_plain(filter) && filter.sampled_column(table).is_none());
        Some(OrderedSearch { filters, is_descending })
    }
}

impl Fetch {
    /// A request for these columns of all rows.
    fn scan(columns: Vec<usize>) -> Fetch {
        Fetch { rows: RowIdPlan::Scan, index: None, tests: Vec::new(), columns, search: None }
    }

    /// The rows in this shard.
    ///
    /// # Errors
    /// The store cannot be read.
    pub fn read(
        self,
        view: &View,
        table: &Arc<Table>,
    ) -> Result<impl Iterator<Item = Result<Examined, StoreError>> + use<>, StoreError> {
        let mut rows = view.cursor(table);
        let place = |id: u32| table.indexes.iter().position(|index| index.id == id);
        let by_index = self.index.and_then(|(id, ranges)| Some(RowsToRead::Index(place(id)?, ranges)));
        by_index.unwrap_or(RowsToRead::Rows(self.rows)).open(&mut rows, view, table, Walk::Forward)?;
        let next = move |rows: &mut RowCursor| {
            if !rows.advance()? {
                return Ok(None);
            }
            let found = if Test::any_fails(&self.tests, rows)? { None } else { Some(rows.row()?) };
            Ok(Some(Examined { rows: 1, found }))
        };
        Ok(std::iter::from_fn(move || next(&mut rows).transpose()))
    }
}

/// The sorted entries of an index, each with its row.
type Entries = Arc<Vec<(Vec<u8>, Found)>>;

/// All rows of a table, in the order of their keys, and the indexes that were needed so far.
struct Copy {
    rows: Arc<Vec<Found>>,
    indexes: HashMap<usize, Entries>,
    memory: Reservation,
}

#[derive(Default)]
struct Usage {
    lookups: u64,
    /// The rows that lookups in indexes have fetched, which count as further lookups.
    indexed_rows: Arc<AtomicU64>,
    copy: Option<Copy>,
    is_too_large: bool,
    /// By the position of a column, the share of the rows that one of its values matches.
    selectivities: HashMap<usize, Option<f64>>,
}

/// The remote tables of one query.
pub(crate) struct Remote {
    pub(crate) tables: Arc<dyn RemoteTables>,
    usage: Mutex<HashMap<u32, Usage>>,
}

/// The items of a sorted list that are in a range.
fn within<T>(all: &[T], range: &KeyRange, key: impl Fn(&T) -> &[u8]) -> std::ops::Range<usize> {
    let end = range.to.as_ref().map_or(all.len(), |to| all.partition_point(|own| key(own) < &to[..]));
    all.partition_point(|own| key(own) < &range.from[..])..end
}

impl Copy {
    fn read(&mut self, table: &Table, reach: RowsToRead) -> Result<CopiedRows, Failure> {
        let rows = self.rows.clone();
        let places = match reach {
            RowsToRead::Rows(RowIdPlan::Scan) => 0..rows.len(),
            RowsToRead::Rows(RowIdPlan::Range(range)) => within(&rows, &range, |row| &row.0.0),
            RowsToRead::Rows(RowIdPlan::Point(keys)) => {
                let find =
                    move |key: RowKey| Some(Ok(rows[rows.binary_search_by(|row| row.0.cmp(&key)).ok()?].clone()));
                return Ok(Box::new(keys.into_iter().filter_map(find)));
            }
            RowsToRead::Index(place, ranges) => {
                let (entries, all) = self.index(table, place).map(|entries| (entries.clone(), entries))?;
                let places = ranges.into_iter().flat_map(move |range| within(&all, &range, |(key, _)| key));
                return Ok(Box::new(places.map(move |at| Ok(entries[at].1.clone()))));
            }
        };
        Ok(Box::new(places.map(move |at| Ok(rows[at].clone()))))
    }

    fn index(&mut self, table: &Table, place: usize) -> Result<Entries, Failure> {
        if let Some(entries) = self.indexes.get(&place) {
            return Ok(entries.clone());
        }
        let mut entries = Vec::new();
        for row in self.rows.iter() {
            if let Some(entry) = table.indexes[place].entry(table, &row.0, &row.1.values)? {
                self.memory.grow(entry.key.capacity())?;
                entries.push((entry.key, row.clone()));
            }
        }
        entries.sort_unstable_by(|a, b| a.0.cmp(&b.0));
        Ok(self.indexes.entry(place).or_insert(Arc::new(entries)).clone())
    }
}

impl Remote {
    pub(crate) fn new(tables: Arc<dyn RemoteTables>) -> Remote {
        Remote { tables, usage: Mutex::default() }
    }

    /// The rows that a cursor may need, of a table that has `count`. Other columns than those of `plan` may be null.
    pub(crate) fn read(
        &self,
        (table, count): (&Table, u64),
        reach: RowsToRead,
        (tests, plan): (&[Test], &ReadPlan),
        Environment { budget, now_ms, .. }: &Environment,
    ) -> Result<FoundRows, Failure> {
        let mut usage = self.usage.lock();
        let usage = usage.entry(table.id).or_default();
        // A scan costs as much as a copy, unless it is ordered, and so may stop early.
        let is_full_scan =
            reach == RowsToRead::Rows(RowIdPlan::Scan) && (plan.walk.is_none() || usage.lookups > LOOKUPS_BEFORE_COPY);
        usage.lookups += if is_full_scan { 1 + count / ROWS_PER_LOOKUP } else { 1 };
        let cost = usage.lookups + usage.indexed_rows.load(Ordering::Relaxed) / ROWS_PER_LOOKUP;
        if usage.copy.is_none() && !usage.is_too_large && cost > LOOKUPS_BEFORE_COPY + count / ROWS_PER_LOOKUP {
            usage.copy = self.copy((table, count), budget)?;
            usage.is_too_large = usage.copy.is_none();
        }
        if let Some(copy) = &mut usage.copy {
            let rows = copy.read(table, reach)?;
            return Ok(if plan.walk == Some(Walk::Backward) { Box::new(rows.rev()) } else { rows });
        }
        let (rows, index) = match reach {
            RowsToRead::Rows(rows) => (rows, None),
            RowsToRead::Index(place, ranges) => (RowIdPlan::Scan, Some((table.indexes[place].id, ranges))),
        };
        let mut request = Fetch { rows, index, tests: tests.into(), columns: plan.columns.clone(), search: None };
        if postcard::serialized_size(&request).is_ok_and(|bytes| bytes > MAX_FETCH_BYTES) {
            // SQLite tests the rows anyway.
            (request.rows, request.index, request.tests) = (RowIdPlan::Scan, None, Vec::new());
        }
        request.search = OrderedSearch::new(table, &request, plan.walk, *now_ms);
        let counter = request.index.is_some().then(|| usage.indexed_rows.clone());
        Ok(Box::new(self.tables.fetch(table, request, budget.empty())?.map(move |row| {
            if let Some(counter) = &counter {
                counter.fetch_add(1, Ordering::Relaxed);
            }
            row.map(Arc::new)
        })))
    }

    /// The share of a table's first rows that one value of a column matches; `None` if they cannot be read.
    pub(crate) fn selectivity(&self, table: &Table, column: usize, budget: &Budget) -> Option<f64> {
        let mut usage = self.usage.lock();
        *usage.entry(table.id).or_default().selectivities.entry(column).or_insert_with(|| {
            let rows = self.tables.fetch(table, Fetch::scan(vec![column]), budget.empty()).ok()?.take(SAMPLE_ROWS);
            let hashes = rows.map(|row| Some(xxh3_64(&postcard::to_vec(&row.ok()?.1.values[column]).ok()?)));
            Some(1.0 / hashes.collect::<Option<HashSet<u64>>>()?.len().max(1) as f64)
        })
    }

    /// `None` if the table is too large.
    fn copy(&self, (table, count): (&Table, u64), budget: &Budget) -> Result<Option<Copy>, Failure> {
        let row_bytes = (1 + table.indexes.len()) * BYTES_PER_ROW + table.columns.len() * size_of::<Value>();
        let (mut copy, mut bytes) = (Copy { rows: Arc::default(), indexes: HashMap::new(), memory: budget.empty() }, 0);
        if count.saturating_mul(row_bytes as u64) > MAX_COPY_BYTES as u64 {
            return Ok(None);
        }
        let all = Fetch::scan((0..table.columns.len()).collect());
        let indexed: Vec<usize> =
            table.indexes.iter().flat_map(|index| &index.columns).filter_map(|id| table.place_of(*id)).collect();
        let mut key_bytes = 0;
        for row in self.tables.fetch(table, all, budget.empty())? {
            let row = row?;
            bytes += row_bytes + row.1.values.iter().map(Value::size).sum::<usize>();
            key_bytes += indexed.iter().map(|place| row.1.values[*place].size()).sum::<usize>();
            if bytes + key_bytes > MAX_COPY_BYTES || copy.memory.grow_to(bytes).is_err() {
                return Ok(None);
            }
            Arc::make_mut(&mut copy.rows).push(Arc::new(row));
        }
        Ok(Some(copy))
    }
}
