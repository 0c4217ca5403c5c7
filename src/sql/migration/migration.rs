//! What a migration has done, as pairs of a table or view before it and after it.
//!
//! `names` says which tables and columns are the same. Anything else was dropped or added: nothing is guessed from values,
//! or from names such as `new_users`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_64;

use super::definition::is_same_definition;
use super::names::{Named, match_names};
use crate::text::alike;
use crate::values::ROWID_NAMES;
use ddb_model::{HeaderField, MIGRATIONS_TABLE, Table};
use ddb_store::{Ancestry, ChangeSummary, ChangedObject, Rename, RowChanges, StoreError, View};

/// A table or view before the migration and after it. At least one of the two exists.
#[derive(Clone)]
pub(crate) struct Pair {
    pub(crate) old: Option<Arc<Table>>,
    pub(crate) new: Option<Arc<Table>>,
    /// For each column of `old`, its position in `new`.
    pub(crate) columns: Vec<Option<usize>>,
    pub(crate) rows: RowChanges,
    /// The revision at which `old` lost its name.
    pub(crate) unnamed_at: Option<u64>,
    /// Whether more than its rows has changed.
    pub(crate) is_redefined: bool,
    /// Whether the rowids of `new` may have belonged to other rows in `old`.
    pub(crate) reuses_rowids: bool,
    /// Whether the schema of `old` or its rows have changed before it was dropped.
    was_changed_before_drop: bool,
}

impl Pair {
    fn new(old: Option<&ChangedObject>, new: Option<&ChangedObject>, renames: &[&Rename]) -> Pair {
        let (before, after) = (old.and_then(|old| old.before.clone()), new.and_then(|new| new.after.clone()));
        let mut pair = Pair {
            columns: before
                .as_ref()
                .zip(after.as_ref())
                .map_or(Vec::new(), |(old, new)| match_columns(old, new, renames)),
            old: before,
            new: after,
            rows: old.or(new).map(|changed| changed.rows).unwrap_or_default(),
            unnamed_at: old.and_then(|old| old.unnamed_at),
            is_redefined: true,
            reuses_rowids: false,
            was_changed_before_drop: old.is_some_and(|old| old.is_altered || old.rows != RowChanges::default()),
        };
        pair.is_redefined = pair.both().is_none_or(|(old, new)| {
            old.view().is_none() && (pair.is_rewritten() || pair.has_moved_columns())
                || old.name != new.name
                || !is_same_definition(old, new)
        });
        pair
    }

    pub(crate) fn both(&self) -> Option<(&Table, &Table)> {
        self.old.as_deref().zip(self.new.as_deref())
    }

    /// Its states, the later one first.
    pub(crate) fn states(&self) -> impl Iterator<Item = &Table> {
        self.new.as_deref().into_iter().chain(self.old.as_deref())
    }

    pub(crate) fn has_name(&self, name: &str) -> bool {
        self.states().any(|table| alike(&table.name, name))
    }

    /// The field and its earlier value, if this is the view that stores one.
    pub(crate) fn old_header_value(&self) -> Option<(HeaderField, i32)> {
        let field = HeaderField::stored_in(&self.states().next()?.name)?;
        Some((field, self.old.as_ref().and_then(|view| view.header_value()).unwrap_or(0)))
    }

    /// Whether another table has taken the place of the old one.
    pub(crate) fn is_rebuilt(&self) -> bool {
        self.both().is_some_and(|(old, new)| old.id != new.id)
    }

    /// Whether any value may differ without a recorded change of its row, as another table or column has its name.
    pub(crate) fn is_rewritten(&self) -> bool {
        let Some((old, new)) = self.both() else { return false };
        let is_other =
            |(column, place): (_, &Option<usize>)| place.is_some_and(|place| new.columns[place].id != column);
        old.id != new.id || old.columns.iter().map(|column| column.id).zip(&self.columns).any(is_other)
    }

    /// Whether the name of an old column has gone to another one.
    pub(crate) fn has_moved_columns(&self) -> bool {
        let Some((old, new)) = self.both() else { return false };
        old.columns.iter().zip(&self.columns).any(|(column, place)| {
            let has_name = |place: usize| alike(&new.columns[place].name, &column.name);
            !place.is_some_and(has_name) && (0..new.columns.len()).any(has_name)
        })
    }

    /// Whether only the history tells which rows of `old` and `new` are the same, and neither rowids nor keys do.
    pub(crate) fn is_traced_across(&self) -> bool {
        let RowChanges { has_inserts, has_deletes, has_replacements, .. } = self.rows;
        self.both().is_some_and(|(old, new)| old.is_exact() && new.is_exact())
            && match self.is_rebuilt() {
                true => self.rows != RowChanges::default(),
                false => has_replacements || has_inserts && has_deletes,
            }
    }

    /// Whether the migration may have changed what a query of the table returns.
    pub(crate) fn has_other_content(&self) -> bool {
        self.both().is_none()
            || self.is_rewritten()
            || self.rows != RowChanges::default()
            || self.columns.contains(&None)
    }

    /// The positions of the columns that only `new` has.
    pub(crate) fn added_columns(&self) -> impl DoubleEndedIterator<Item = usize> {
        (0..self.new.as_ref().map_or(0, |new| new.columns.len())).filter(|place| !self.columns.contains(&Some(*place)))
    }

    /// A name for the rowid that no column hides.
    pub(crate) fn rowid_name(&self) -> Option<&'static str> {
        let is_hidden =
            |name: &str| self.states().flat_map(|table| &table.columns).any(|column| alike(&column.name, name));
        ROWID_NAMES.iter().copied().find(|name| !is_hidden(name))
    }

    fn is_records(&self) -> bool {
        !self.is_redefined && self.has_name(MIGRATIONS_TABLE)
    }
}

fn match_columns(old: &Table, new: &Table, renames: &[&Rename]) -> Vec<Option<usize>> {
    fn columns(table: &Table, has_ids: bool) -> Vec<Named<'_>> {
        table.columns.iter().map(|column| (has_ids.then_some(column.id), column.name.as_str())).collect()
    }
    match_names(&columns(old, old.id == new.id), &columns(new, old.id == new.id), renames)
}

/// The renames of columns, each after its position among all.
#[derive(Default)]
struct ColumnRenames<'s> {
    by_table: BTreeMap<u32, Vec<(usize, &'s Rename)>>,
    /// Those in tables that existed only within the migration, by their names in lower case.
    by_name: BTreeMap<String, Vec<(usize, &'s Rename)>>,
}

impl<'s> ColumnRenames<'s> {
    fn new(summary: &'s ChangeSummary) -> ColumnRenames<'s> {
        let mut all = ColumnRenames::default();
        for (position, rename) in summary.renames.iter().enumerate() {
            let Some((id, name)) = &rename.table else { continue };
            match summary.tables.get(id).is_some_and(|table| table.before.is_some() || table.after.is_some()) {
                true => all.by_table.entry(*id).or_default().push((position, rename)),
                false => all.by_name.entry(name.to_ascii_lowercase()).or_default().push((position, rename)),
            }
        }
        all
    }

    /// Those on the way between these tables, in their order.
    fn between<'t>(&self, tables: impl Iterator<Item = &'t Arc<Table>>) -> Vec<&'s Rename> {
        let lists =
            tables.flat_map(|own| [self.by_table.get(&own.id), self.by_name.get(&own.name.to_ascii_lowercase())]);
        BTreeMap::from_iter(lists.flatten().flatten().copied()).into_values().collect()
    }
}

fn match_tables(summary: &ChangeSummary) -> Vec<Pair> {
    let all = || summary.tables.iter();
    let (old, old_names): (Vec<_>, Vec<_>) =
        all().filter_map(|(id, own)| Some((own, (Some(*id), own.before.as_ref()?.name.as_str())))).unzip();
    let (new, new_names): (Vec<_>, Vec<_>) =
        all().filter_map(|(id, own)| Some((own, (Some(*id), own.after.as_ref()?.name.as_str())))).unzip();
    let renames: Vec<&Rename> = summary.renames.iter().filter(|rename| rename.table.is_none()).collect();
    let matches = match_names(&old_names, &new_names, &renames);
    let taken: BTreeSet<usize> = matches.iter().flatten().copied().collect();
    let kept = old.iter().zip(&matches).map(|(old, place)| (Some(*old), place.map(|place| new[place])));
    let added = (0..new.len()).filter(|place| !taken.contains(place)).map(|place| (None, Some(new[place])));
    let of_columns = ColumnRenames::new(summary);
    let pairs = kept.chain(added).map(|(old, new)| {
        let tables = old.into_iter().flat_map(|old| &old.before).chain(new.into_iter().flat_map(|new| &new.after));
        Pair::new(old, new, &of_columns.between(tables))
    });
    pairs.filter(|pair| pair.is_redefined || pair.rows != RowChanges::default()).collect()
}

/// Revisions that have changed the definition of a table or view, or `user_version`.
#[derive(Clone)]
pub struct Migration {
    /// The revision before it.
    pub(crate) start: u64,
    /// Its last revision.
    pub(crate) end: u64,
    /// The time and the user of its first write.
    pub first_write: (u64, String),
    pub(crate) tables: Vec<Pair>,
    /// Also the views that store `user_version` and `application_id`.
    pub(crate) views: Vec<Pair>,
    /// By each name in lower case, the positions among `pairs` of those that had it before or after.
    positions: BTreeMap<String, Vec<usize>>,
    /// A name through which tables can exchange theirs. If the migration used one, its user has the right to it.
    pub(crate) spare_name: String,
    unsupported: Option<&'static str>,
}

impl Migration {
    /// Reads these revisions, whoever may read their tables. `None` if the history lacks them, or they redefine nothing.
    ///
    /// # Errors
    /// The store cannot be read.
    pub fn read(view: &View, first: u64, last: u64) -> Result<Option<Migration>, StoreError> {
        if !view.has_in_history(first) {
            return Ok(None);
        }
        let (start, end) = (first - 1, last.min(view.revision()));
        let summary = view.summarize(start, end)?;
        let views = summary.views.values().filter(|own| own.before.is_some() || own.after.is_some());
        let mut migration = Migration {
            start,
            end,
            tables: match_tables(&summary),
            views: views.map(|own| Pair::new(Some(own), Some(own), &[])).filter(|pair| pair.is_redefined).collect(),
            first_write: summary.first_write.unwrap_or_default(),
            positions: BTreeMap::new(),
            spare_name: "renamed".into(),
            unsupported: None,
        };
        migration.index_names();
        let mut renames = summary.renames.iter().filter(|rename| rename.table.is_none());
        if let Some(rename) = renames.find(|rename| !migration.has_name(&rename.to)) {
            migration.spare_name.clone_from(&rename.to);
        }
        let mut ancestry = Ancestry::new(view, start);
        for pair in &mut migration.tables {
            if let Some((old, new)) = pair.both() {
                pair.reuses_rowids = ancestry.rowids_kept_until(old.id, new)? < u64::MAX;
            }
        }
        migration.unsupported = match () {
            () if !view.records_views_at(first)? => Some("it is older than the upgrade to release 0.7"),
            () if summary.has_restore => Some("it is a restore, an import or a move"),
            () => migration.tables.iter().find_map(unsupported_table),
        };
        // It may have computed values with a table or column that it has dropped again.
        let has_scratch = !migration.tables.is_empty() && summary.tables.values().any(|own| own.redefined_at > 0);
        Ok((migration.changes_schema() || has_scratch).then_some(migration))
    }

    fn index_names(&mut self) {
        for (position, pair) in self.tables.iter().chain(&self.views).enumerate() {
            for name in BTreeSet::from_iter(pair.states().map(|table| table.name.to_ascii_lowercase())) {
                self.positions.entry(name).or_default().push(position);
            }
        }
    }

    /// Whether a definition differs after it.
    pub fn changes_schema(&self) -> bool {
        self.pairs().any(|pair| pair.is_redefined)
    }

    /// Why no script can revert it, if none can.
    pub fn unsupported(&self) -> Option<&'static str> {
        self.unsupported
    }

    /// Whether bringing back its dropped tables and deleting its record reverts all of it.
    pub fn has_only_drops(&self) -> bool {
        let is_drop = |pair: &Pair| {
            pair.old
                .as_ref()
                .is_some_and(|old| pair.new.as_ref().is_none_or(|new| new.id != old.id && new.name == old.name))
                && !pair.was_changed_before_drop
        };
        self.views.is_empty() && self.tables.iter().all(|pair| is_drop(pair) || pair.is_records())
    }

    /// Whether it has rebuilt a table, whose predecessor has not been brought back.
    pub fn has_rebuild_in(&self, view: &View) -> bool {
        let live = view.live_ids();
        self.tables.iter().any(|pair| pair.is_rebuilt() && pair.old.as_ref().is_some_and(|old| !live.contains(&old.id)))
    }

    /// Whether all tables that it has dropped or rebuilt have been brought back.
    pub fn has_tables_back_in(&self, view: &View) -> bool {
        let live = view.live_ids();
        self.tables.iter().flat_map(|pair| &pair.old).all(|old| live.contains(&old.id))
    }

    pub(crate) fn pairs(&self) -> impl Iterator<Item = &Pair> {
        self.tables.iter().chain(&self.views)
    }

    /// The positions among `pairs` of those that had this name before or after it.
    pub(crate) fn positions_of(&self, name: &str) -> &[usize] {
        self.positions.get(&name.to_ascii_lowercase()).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn tables_named(&self, name: &str) -> impl Iterator<Item = &Pair> + use<'_> {
        self.positions_of(name).iter().filter_map(|position| self.tables.get(*position))
    }

    pub(crate) fn has_view(&self, name: &str) -> bool {
        self.positions_of(name).iter().any(|position| *position >= self.tables.len())
    }

    /// Whether one of its tables or views had this name before or after it.
    pub(crate) fn has_name(&self, name: &str) -> bool {
        !self.positions_of(name).is_empty()
    }

    /// The same for those that it has redefined.
    pub(crate) fn redefines(&self, name: &str) -> bool {
        self.has_view(name) || self.tables_named(name).any(|pair| pair.is_redefined)
    }

    /// The fields of the header that it has changed, with their earlier values.
    pub(crate) fn old_header(&self) -> impl Iterator<Item = (HeaderField, i32)> {
        self.views.iter().filter_map(Pair::old_header_value)
    }

    /// Its revisions, for a message.
    pub(crate) fn label(&self) -> String {
        match self.start + 1 {
            first if first == self.end => format!("revision {first}"),
            first => format!("revisions {first}..{}", self.end),
        }
    }

    /// Tells it from the same revisions of another cluster or database.
    pub(crate) fn fingerprint(&self, view: &View) -> String {
        let names: Vec<&str> = self.pairs().flat_map(Pair::states).map(|table| table.name.as_str()).collect();
        let identity = format!("{:?}", (&self.first_write, view.access().database(), names));
        format!("{:016x}", xxh3_64(identity.as_bytes()))
    }
}

fn unsupported_table(pair: &Pair) -> Option<&'static str> {
    pair.states().find_map(|table| match () {
        () if View::is_hashed_part(table) => Some("it changes a hashed table"),
        () if table.full_text().is_some_and(|declaration| declaration.content.as_deref() == Some("")) => {
            Some("it changes a contentless FTS5 table")
        }
        () if !(table.is_exact() || pair.is_records() && table.id_column().is_some()) => {
            Some("it changes a table that is not exact")
        }
        () if pair.rowid_name().is_none() => Some("it changes a table whose columns hide the rowid"),
        () => None,
    })
}
