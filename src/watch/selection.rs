//! The selection of a feed: tables, rows and columns.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::shared::unreadable;
use ddb_model::{
    Changed, CheckedFilters, Code, Condition, Failure, Filter, RevisionChanges, Row, RowChange, RowMigration,
    SchemaChange, ShardId, Table, Value,
};
use ddb_protocol::{
    ToldRow, Why, close_changes, open_changes, write_altered_table, write_changed_row, write_changed_table,
};
use ddb_store::{StoreError, View};

/// How many rows are searched for dates as text. Feeds open on the threads that answer requests, so not all are.
const SAMPLE_ROWS: usize = 256;

/// The selection of a feed, and its format.
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Selection {
    /// The tables, by name; empty means all.
    pub tables: Vec<String>,
    /// Whether the feed is of one table, and ends when it is dropped.
    pub is_single: bool,
    /// The filters for the rows.
    pub filters: Vec<Filter>,
    /// The columns to include; empty means all.
    pub columns: Vec<String>,
    /// Whether the lines are server-sent events.
    pub events: bool,
    /// Whether a table that was restored or replaced is reported, instead of ending the feed.
    pub reports_replaced: bool,
    /// The only shard whose rows and changes are included.
    pub shard: Option<ShardId>,
    /// The schema in which the filters and columns were given; set by `resolve`.
    #[serde(skip)]
    pub anchor: Option<Arc<Table>>,
}

/// A selection applied to one version of a table's schema.
pub(super) struct Bound {
    pub(super) table: Arc<Table>,
    /// `None` if the filters use a column that this schema does not have, so that no row passes.
    conditions: Option<Vec<Condition>>,
    /// The positions of the columns to include; `None` means all.
    pub(super) shown: Option<Vec<usize>>,
    earlier: Option<Earlier>,
}

/// How the rows of an earlier schema are tested by conditions that are bound to a later one.
struct Earlier {
    later: Arc<Table>,
    migration: RowMigration,
    /// The positions of the filters' columns in the later schema.
    filtered: Vec<usize>,
}

impl Selection {
    /// Whether changes of this table are included.
    pub fn has(&self, table: &str) -> bool {
        self.tables.is_empty() || self.tables.iter().any(|name| name == table)
    }

    /// Checks a selection against the tables of `view`, whose columns its names mean from now on.
    ///
    /// # Errors
    /// `table_not_found`, `unknown_column`, and errors of the filters.
    pub fn resolve(&mut self, view: &View) -> Result<(), Failure> {
        for name in &self.tables.clone() {
            let table = view.table(name)?;
            for name in self.filters.iter_mut().map(|filter| &mut filter.column).chain(&mut self.columns) {
                *name = table.column_named(name).into_owned();
            }
            // The memory that a line reserves has room for each value once.
            let mut seen = BTreeSet::new();
            self.columns.retain(|column| seen.insert(column.clone()));
            self.sample_formats(view, &table).map_err(unreadable)?;
            self.bind(&table).map_err(|failure| match self.checked(&table, Some(1 << 41)) {
                Ok(_) if self.checked(&table, None).is_err() => {
                    let message = "feeds do not take relative times such as now or -10m";
                    Failure::new(failure.code, message).hint("write a timestamp: 2026-03-01T09:30:00Z")
                }
                _ => failure,
            })?;
            let checked = self.checked(&table, None)?;
            if checked.orders_text_by_relative_time() {
                for found in view.scan(&table, None).take(SAMPLE_ROWS) {
                    checked.check_relative_times(&found.map_err(unreadable)?.1)?;
                }
            }
            let has_names = self.names().next().is_some();
            self.anchor = has_names.then_some(table);
        }
        Ok(())
    }

    /// Rewrites the filters that depend on a sample, such as a bound for UUIDs, so that later rows do not change them.
    pub(super) fn sample_formats(&mut self, view: &View, table: &Arc<Table>) -> Result<(), StoreError> {
        for filter in &mut self.filters {
            let sampled = filter.normalized(table, view.filter_format(table, filter)?);
            if sampled != filter.normalized(table, None) {
                *filter = sampled;
            }
        }
        Ok(())
    }

    fn checked(&self, table: &Table, now_ms: Option<u64>) -> Result<CheckedFilters, Failure> {
        CheckedFilters::new(&self.filters, table, &[], now_ms)
    }

    /// The columns that it names.
    fn names(&self) -> impl Iterator<Item = &String> {
        self.filters.iter().map(|filter| &filter.column).chain(&self.columns)
    }

    /// Applies the selection to a table, by the names of its columns.
    pub(super) fn bind(&self, table: &Arc<Table>) -> Result<Bound, Failure> {
        let conditions = Some(self.checked(table, None)?.conditions);
        let shown = self.columns.iter().map(|column| table.column(column)).collect::<Result<Vec<_>, _>>()?;
        Ok(Bound {
            table: table.clone(),
            conditions,
            shown: Some(shown).filter(|shown| !shown.is_empty()),
            earlier: None,
        })
    }

    /// Applies the selection to any version of a table. Columns are followed by identity.
    fn bind_version(&self, view: &View, table: &Arc<Table>) -> Result<Bound, Failure> {
        let Some(anchor) = &self.anchor else { return self.bind(table) };
        if anchor.columns == table.columns {
            // In the history, the first schema of a table lacks the declared types.
            let declared = if table.id == anchor.id && table.revision <= anchor.revision { anchor } else { table };
            return Ok(Bound { table: table.clone(), ..self.bind(declared)? });
        }
        if table.id != anchor.id {
            return if table.id < anchor.id { Ok(self.bind_existing(table)) } else { self.bind(table) };
        }
        if table.revision > anchor.revision {
            let (bound, migration) = (self.bind(table)?, view.migration(anchor, table).map_err(unreadable)?);
            let source = |name: &String| migration.source(table.column(name).ok()?);
            return match self.names().find(|name| source(name) != anchor.column(name).ok()) {
                None => Ok(bound),
                Some(name) => {
                    let message = format!("the name \"{name}\" has gone to another column of table \"{}\"", table.name);
                    Err(Failure::new(Code::UnknownColumn, message).hint("begin again: initial=true"))
                }
            };
        }
        let migration = view.migration(table, anchor).map_err(unreadable)?;
        let source = |name: &String| migration.source(anchor.column(name).ok()?);
        if self.names().any(|name| table.column(name).is_ok_and(|place| source(name) != Some(place))) {
            // Another column has the name now. A reader that began before meant the old one.
            return Ok(self.bind_existing(table));
        }
        let shown = (!self.columns.is_empty()).then(|| self.columns.iter().filter_map(source).collect());
        let filtered = self.filters.iter().filter_map(|filter| anchor.column(&filter.column).ok()).collect();
        let earlier = Some(Earlier { later: anchor.clone(), migration, filtered });
        Ok(Bound { table: table.clone(), shown, earlier, ..self.bind(anchor)? })
    }

    /// Refuses a later schema in which a filter's column has another type. Other rows pass then, without a change to report.
    fn check_filtered_types(&self, table: &Table) -> Result<(), Failure> {
        let is_earlier = |anchor: &&Arc<Table>| anchor.id == table.id && anchor.revision < table.revision;
        let Some(anchor) = self.anchor.as_ref().filter(is_earlier) else { return Ok(()) };
        for Filter { column, .. } in &self.filters {
            if let (Ok(old), Ok(new)) = (anchor.column(column), table.column(column))
                && anchor.columns[old].kind != table.columns[new].kind
            {
                let message = format!("column \"{column}\" of table \"{}\" has changed its type", table.name);
                return Err(Failure::new(Code::TypeMismatch, message).hint("begin again: initial=true"));
            }
        }
        Ok(())
    }

    /// As `bind`, for a table that may lack some of the columns.
    fn bind_existing(&self, table: &Arc<Table>) -> Bound {
        let existing = || self.columns.iter().filter_map(|column| table.column(column).ok()).collect();
        let (conditions, shown) = (
            self.checked(table, None).ok().map(|checked| checked.conditions),
            (!self.columns.is_empty()).then(existing),
        );
        Bound { table: table.clone(), conditions, shown, earlier: None }
    }
}

impl Bound {
    pub(super) fn passes(&self, row: &Row) -> bool {
        let Some(conditions) = &self.conditions else { return false };
        let Some(Earlier { later, migration, filtered }) = self.earlier.as_ref().filter(|_| !conditions.is_empty())
        else {
            return Condition::all_pass(conditions, row);
        };
        let mut values = vec![Value::Null; later.columns.len()];
        for &place in filtered {
            // A value that does not fit the later type passes no filter.
            let Ok(value) = migration.value(later, place, &row.values) else { return false };
            values[place] = value;
        }
        Condition::all_pass(conditions, &Row { id: row.id.clone(), values, revision: row.revision })
    }

    /// Fails once a filter has had to compare a time with a number.
    pub(super) fn check(&self) -> Result<(), Failure> {
        self.conditions.as_deref().and_then(Condition::failure_of).map_or(Ok(()), Err)
    }

    /// The change as reported by the feed; `None` if the selection excludes it.
    fn reported<'c>(&'c self, row: &'c RowChange) -> Option<ToldRow<'c>> {
        let passing = |image: &'c Option<Row>| image.as_ref().filter(|row| self.passes(row));
        let (before, after) = (passing(&row.before), passing(&row.after));
        if before.is_none() && after.is_none() {
            return None;
        }
        if let (Some(before), Some(after), Some(shown)) = (before, after, &self.shown)
            && shown.iter().all(|place| before.values.get(*place) == after.values.get(*place))
        {
            return None;
        }
        let is_filtered = before.is_some() != row.before.is_some() || after.is_some() != row.after.is_some();
        let why = if row.expired { Some(Why::Expired) } else { is_filtered.then_some(Why::Filter) };
        Some(ToldRow { table: &row.table, id: &row.id, before, after, why, shown: self.shown.as_deref() })
    }
}

/// Why a feed cannot continue after a revision.
pub(super) enum Stop {
    /// All rows of a table were replaced.
    Replaced(String),
    Failed(Failure),
}

/// Encodes revisions as lines, and caches the selection for the latest tables.
pub(super) struct Writer<'s> {
    selection: &'s Selection,
    bound: Vec<Bound>,
}

impl<'s> Writer<'s> {
    pub(super) fn new(selection: &'s Selection) -> Writer<'s> {
        Writer { selection, bound: Vec::new() }
    }

    fn bound(&mut self, view: &View, table: &Arc<Table>) -> Result<&Bound, Failure> {
        let known = self.bound.iter().position(|bound| Arc::ptr_eq(&bound.table, table));
        let at = match known {
            Some(at) => at,
            None => {
                self.bound.retain(|bound| bound.table.id != table.id);
                self.bound.push(self.selection.bind_version(view, table)?);
                self.bound.len() - 1
            }
        };
        Ok(&self.bound[at])
    }

    /// Appends a revision's line; returns whether there was anything to report.
    ///
    /// # Errors
    /// The feed cannot go on; nothing was appended.
    pub(super) fn write(&mut self, out: &mut Vec<u8>, view: &View, revision: &RevisionChanges) -> Result<bool, Stop> {
        let start = out.len();
        self.append(out, view, revision).inspect_err(|_| out.truncate(start))
    }

    fn append(&mut self, out: &mut Vec<u8>, view: &View, revision: &RevisionChanges) -> Result<bool, Stop> {
        let replaced = revision.changes.iter().find_map(|change| match change {
            Changed::Schema(table, SchemaChange::Replaced) => Some(table.name.clone()),
            _ => None,
        });
        if let Some(table) = replaced.filter(|_| !self.selection.reports_replaced) {
            return Err(Stop::Replaced(table));
        }
        let start = out.len();
        if self.selection.events {
            out.extend_from_slice(format!("id: {}\ndata: ", revision.revision).as_bytes());
        }
        open_changes(out, revision);
        let (opened, mut schemas) = (out.len(), BTreeMap::new());
        for change in &revision.changes {
            let at = out.len();
            if at > opened {
                out.push(b',');
            }
            match change {
                Changed::Schema(table, SchemaChange::Altered) => {
                    self.selection.check_filtered_types(table).map_err(Stop::Failed)?;
                    let before = schemas.insert(table.id, table).cloned();
                    let before = before.map_or_else(|| view.schema_at(table.id, revision.revision - 1), Ok);
                    write_altered_table(out, &*before.map_err(|error| Stop::Failed(unreadable(error)))?, table);
                }
                Changed::Schema(table, change) => {
                    schemas.insert(table.id, table);
                    write_changed_table(out, table, *change);
                }
                Changed::Row(row) => {
                    let bound = self.bound(view, &row.table).map_err(Stop::Failed)?;
                    match bound.reported(row) {
                        Some(told) => write_changed_row(out, &told),
                        None => out.truncate(at),
                    }
                    bound.check().map_err(Stop::Failed)?;
                }
            }
        }
        if out.len() == opened {
            out.truncate(start);
            return Ok(false);
        }
        close_changes(out);
        out.extend_from_slice(if self.selection.events { b"\n\n" } else { b"\n" });
        Ok(true)
    }
}
