//! The versions of a row that a reader may see, in its table and in the tables of which that is a rebuild.

use std::sync::Arc;

use super::by_name::NameVersions;
use super::lineage::identity;
use super::readable_past::ReadablePast;
use super::versions::{Version, VersionCursor, Versions};
use crate::tables::keys;
use crate::{StoreError, View};
use ddb_model::{Refusal, RowKey, Table, Value};

/// A request for a page of a row's versions.
pub struct VersionQuery<'q> {
    /// The row's id, or its name.
    pub row_id: &'q str,
    /// Whether `row_id` is the value of the primary key.
    pub by_key: bool,
    /// Where the previous page ended.
    pub cursor: Option<VersionCursor>,
    /// The most versions that will be read.
    pub limit: usize,
    /// Searches end early once this returns false. The versions are then incomplete.
    pub goes_on: &'q dyn Fn() -> bool,
}

/// The versions of a row in one table.
enum Source<'v> {
    ById(Versions),
    ByName(NameVersions<'v>),
}

/// The versions of a row, newest first.
pub struct RowHistory<'q> {
    view: &'q View,
    table: &'q Arc<Table>,
    /// Its cursor is that of the last version that was read.
    query: VersionQuery<'q>,
    source: Option<Source<'q>>,
    /// The earlier tables that are left; `None` until the first one is needed.
    predecessors: Option<std::vec::IntoIter<Arc<Table>>>,
    /// The last schema for which the reader's rights were checked.
    readable: Arc<Table>,
    rights: ReadablePast,
    upcoming: Option<(Version, VersionCursor)>,
    /// Whether the row existed before the last version that was read.
    had_before: bool,
    is_cut: bool,
}

impl View {
    /// Opens the history of a row of a current table.
    pub fn row_history<'q>(
        &'q self,
        table: &'q Arc<Table>,
        query: VersionQuery<'q>,
    ) -> Result<Result<RowHistory<'q>, Refusal>, StoreError> {
        let source = match self.open_source(table, &query)? {
            Ok(source) => source,
            Err(refusal) => return Ok(Err(refusal)),
        };
        let mut history = RowHistory {
            view: self,
            table,
            query,
            source,
            predecessors: None,
            readable: table.clone(),
            rights: self.readable_past()?,
            upcoming: None,
            had_before: false,
            is_cut: false,
        };
        history.upcoming = history.read()?;
        Ok(Ok(history))
    }

    /// Returns `None` if no row of the table has had the key.
    fn open_source(
        &self,
        table: &Arc<Table>,
        query: &VersionQuery<'_>,
    ) -> Result<Result<Option<Source<'_>>, Refusal>, StoreError> {
        if table.has_named_rows() {
            let page = (query.cursor.map_or(u64::MAX, |cursor| cursor.revision), query.limit + 1);
            return Ok(match table.parse_row_name(query.row_id) {
                Ok(name) => Ok(Some(Source::ByName(self.name_versions(table, &name, page, query.goes_on)?))),
                Err(refusal) => Err(refusal),
            });
        }
        let row_id =
            if query.by_key { self.last_row_with_key(table, query.row_id)? } else { Ok(Some(query.row_id.into())) };
        Ok(match row_id.and_then(|row_id| row_id.map(|row_id| RowKey::new(table, &row_id)).transpose()) {
            Ok(Some(key)) => Ok(Some(Source::ById(self.versions(table, &key, query.cursor)?))),
            other => other.map(|_| None),
        })
    }

    /// Whether the rows of a table are still stored.
    fn is_live_or_retained(&self, id: u32) -> Result<bool, StoreError> {
        Ok(self.snapshot().look(&keys::count(id), |_| Ok(()))?.is_some())
    }
}

impl RowHistory<'_> {
    /// Whether there is another version.
    pub fn has_more(&self) -> bool {
        self.upcoming.is_some()
    }

    /// Whether the list has ended, and there were older versions that are not available.
    pub fn is_cut(&self) -> bool {
        self.is_cut && !self.has_more()
    }

    /// Returns the next version, with the cursor that continues after it.
    pub fn next_version(&mut self) -> Result<Option<(Version, VersionCursor)>, StoreError> {
        let Some((mut version, mut cursor)) = self.upcoming.take() else { return Ok(None) };
        self.upcoming = self.read()?;
        if let Some((older, _)) = &self.upcoming
            && older.table.id != version.table.id
        {
            // To the row, the copy that a migration makes is an update.
            version.had_before |= older.row.is_some();
            cursor.deleted = None;
        }
        Ok(Some((version, cursor)))
    }

    fn read(&mut self) -> Result<Option<(Version, VersionCursor)>, StoreError> {
        loop {
            let (version, deleted, is_cut) = match &mut self.source {
                Some(Source::ById(versions)) => (versions.next(), versions.last_deletion(), versions.is_cut),
                Some(Source::ByName(versions)) => (versions.next(), 0, versions.is_cut),
                None => (None, 0, false),
            };
            match version.transpose()? {
                Some(version)
                    if self.rights.has(&version.table.name, version.revision) && self.may_read(&version.table)? =>
                {
                    // Nor must a cursor tell of a deletion that is hidden.
                    let deleted = if self.rights.has(&version.table.name, deleted) { deleted } else { 0 };
                    let cursor = VersionCursor { revision: version.revision, deleted: Some(deleted) };
                    self.query.cursor = Some(VersionCursor { deleted: None, ..cursor });
                    self.had_before = version.had_before;
                    self.is_cut = false;
                    return Ok(Some((version, cursor)));
                }
                // The answer must not tell whether a hidden table, or a hidden past, had the row.
                Some(_) => self.is_cut |= self.had_before,
                None => self.is_cut |= is_cut,
            }
            if !self.open_predecessor()? {
                return Ok(None);
            }
        }
    }

    fn may_read(&mut self, then: &Arc<Table>) -> Result<bool, StoreError> {
        let is_checked = then.id == self.readable.id && then.name == self.readable.name;
        if !is_checked && !self.view.may_read_past(then)? {
            return Ok(false);
        }
        self.readable = then.clone();
        Ok(true)
    }

    /// Continues in the table from before the last rebuild; returns false if the row cannot be followed there.
    fn open_predecessor(&mut self) -> Result<bool, StoreError> {
        let predecessors = match &mut self.predecessors {
            Some(tables) => tables,
            unread => unread.insert(self.view.predecessors(self.table)?.into_iter()),
        };
        let Some(old) = predecessors.next() else { return Ok(false) };
        let is_available = self.view.is_live_or_retained(old.id)? && self.may_read(&old)?;
        let Some(key) = self.primary_key()?.filter(|_| is_available && have_same_key(&old, self.table)) else {
            return Ok(false);
        };
        let query = VersionQuery { row_id: &key, by_key: true, ..self.query };
        // The key may not fit the type that it had there.
        self.source = self.view.open_source(&old, &query)?.unwrap_or(None);
        Ok(true)
    }

    /// The row's primary key as a command would name it. Row ids do not survive a rebuild.
    fn primary_key(&self) -> Result<Option<String>, StoreError> {
        let VersionQuery { row_id, by_key, .. } = self.query;
        let columns = self.table.key_columns();
        if self.table.has_named_rows() {
            let is_key = matches!(self.table.parse_row_name(row_id), Ok(ddb_model::RowLocator::Key(_)));
            return Ok(is_key.then(|| row_id.into()));
        } else if by_key || columns.is_empty() {
            return Ok(Some(row_id.into()));
        }
        let Ok(Some(row)) = self.view.named_row(self.table, row_id)? else { return Ok(None) };
        let word = |place: usize| match &row.values[place] {
            Value::Int(number) => Some(number.to_string()),
            Value::Text(text) => Some(text.clone()),
            _ => None,
        };
        Ok(columns.into_iter().map(word).collect::<Option<Vec<_>>>().map(|words| words.join(",")))
    }
}

fn have_same_key(old: &Table, new: &Table) -> bool {
    let names = |table: &Table| -> Vec<String> {
        identity(table).into_iter().map(|place| table.columns[place].name.to_lowercase()).collect()
    };
    !identity(new).is_empty() && names(old) == names(new)
}
