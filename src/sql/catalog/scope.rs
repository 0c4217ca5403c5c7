//! The tables, views and indexes that a reader of the catalog sees.

use std::cell::OnceCell;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;

use ddb_model::{Distribution, Index, KeyRange, Row, Table, Value};
use ddb_store::{StoreError, View, VisibleSchemas};

use super::generate::{ShownNames, has_autoincrement, name_indexes, separate_indexes};
use super::usage::{Measure, ShardUsage};
use crate::query::{Environment, IntegrityProblems};

/// The readable tables of all shards, each with its row in `sqlite_sequence`.
#[derive(Clone, Default)]
pub struct ClusterCatalog {
    tables: BTreeMap<String, (Arc<Table>, i64)>,
    /// Empty unless the statement asks for it.
    usage: Vec<ShardUsage>,
    /// Empty unless the statement checks tables that are hashed or in other shards.
    problems: IntegrityProblems,
    /// Whether the ids of views are ignored, which each shard assigns by itself.
    is_canonical: bool,
}

impl ClusterCatalog {
    /// Adds a table, or another part of a hashed one.
    pub fn add(&mut self, table: Arc<Table>, sequence: i64) {
        let (_, highest) = self.tables.entry(table.name.clone()).or_insert((table, sequence));
        *highest = sequence.max(*highest);
    }

    /// A copy that gives the same rows in the same order, whichever shard reads it.
    #[must_use]
    pub fn to_canonical(&self) -> ClusterCatalog {
        ClusterCatalog { is_canonical: true, ..self.clone() }
    }

    /// Sets the usage of each shard.
    pub fn set_usage(&mut self, usage: Vec<ShardUsage>) {
        self.usage = usage;
    }

    /// Adds the result of one shard's integrity check.
    pub fn add_problems(&mut self, problems: IntegrityProblems) {
        for (table, found) in problems {
            self.problems.entry(table).or_default().extend(found);
        }
    }

    /// The highest key that a table with `AUTOINCREMENT` has had; otherwise 0.
    pub fn sequence(view: &View, table: &Arc<Table>) -> Result<i64, StoreError> {
        if !has_autoincrement(table) {
            return Ok(0);
        } else if table.primary_key().is_some() {
            return view.last_number(table);
        }
        let deleted = view.last_deleted_id(table)?;
        Ok(match view.range_back(table, &KeyRange::default()).next().transpose()? {
            Some((_, Row { id: Value::Int(id), .. })) => deleted.max(id),
            _ => deleted,
        })
    }
}

/// The names of indexes in the catalog, in both directions.
struct IndexNames {
    /// By the name in the catalog, in lower case: the table, and the name there.
    owners: HashMap<String, (Arc<Table>, String)>,
    names: ShownNames,
}

/// ORMs ask about one table after another, which must not take the time of all each time.
static LATEST: Mutex<Option<(VisibleSchemas, Arc<IndexNames>)>> = Mutex::new(None);

impl IndexNames {
    fn new(tables: &[Arc<Table>]) -> IndexNames {
        let taken = tables.iter().map(|table| table.name.to_ascii_lowercase()).collect();
        let indexes = tables.iter().flat_map(|table| separate_indexes(table).map(move |index| (&**table, index)));
        let names = name_indexes(indexes.collect(), taken);
        let mut owners = HashMap::new();
        for table in tables {
            for index in separate_indexes(table) {
                let name = names[&table.name][&index.id].to_ascii_lowercase();
                owners.insert(name, (table.clone(), index.name.clone()));
            }
        }
        IndexNames { owners, names }
    }
}

pub(crate) struct Scope {
    pub(crate) view: View,
    cluster: Option<Arc<ClusterCatalog>>,
    /// Whether the view has only the tables that the query names.
    is_scattered: bool,
    all: OnceCell<Vec<Arc<Table>>>,
    index_names: OnceCell<Arc<IndexNames>>,
}

impl Scope {
    pub(crate) fn new(view: View, env: &Environment) -> Scope {
        let (all, index_names) = Default::default();
        Scope { view, cluster: env.cluster_catalog.clone(), is_scattered: env.remote.is_some(), all, index_names }
    }

    /// Whether the view has all of a table, with the changes of its transaction.
    pub(crate) fn is_local(&self, table: &Table) -> bool {
        self.cluster.is_none()
            || table.view().is_some()
            || !self.is_scattered && self.view.distribution(&table.name) == Distribution::whole(self.view.shard_id())
    }

    pub(super) fn remote(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.cluster
            .iter()
            .flat_map(|cluster| cluster.tables.values())
            .map(|(table, _)| table)
            .filter(|table| !self.is_local(table))
    }

    /// The position of a table or view among those of its shard.
    pub(super) fn position(&self, table: &Table) -> u32 {
        let is_canonical = self.cluster.as_ref().is_some_and(|cluster| cluster.is_canonical);
        if is_canonical && table.view().is_some() { u32::MAX } else { table.id }
    }

    /// All tables and views. Those of one shard are in the order of their creation.
    pub(crate) fn all(&self) -> &[Arc<Table>] {
        self.all.get_or_init(|| {
            let local = self.view.shown().chain(self.view.views()).filter(|table| self.is_local(table));
            let mut all: Vec<Arc<Table>> = local.chain(self.remote()).cloned().collect();
            all.sort_by_cached_key(|table| (self.view.distribution(&table.name).first(), self.position(table)));
            all
        })
    }

    /// The table or view with this name, in any case.
    pub(crate) fn find(&self, name: &str) -> Option<Arc<Table>> {
        let is_shown = |table: &Arc<Table>| {
            table.stored_setting().is_none() && self.view.may_see(&table.name) && self.is_local(table)
        };
        let local =
            self.view.named_ignoring_case(name).into_iter().filter(is_shown).min_by_key(|table| table.name != name);
        let exact =
            || self.cluster.as_ref()?.tables.get(name).map(|(table, _)| table).filter(|table| !self.is_local(table));
        local.or_else(|| exact().or_else(|| self.remote().find(|table| table.name.eq_ignore_ascii_case(name))).cloned())
    }

    fn index_names(&self) -> &IndexNames {
        self.index_names.get_or_init(|| {
            if self.cluster.is_some() {
                return Arc::new(IndexNames::new(self.all()));
            }
            let latest = || LATEST.lock();
            let known = latest()
                .as_ref()
                .filter(|(schemas, _)| schemas.are_those_of(&self.view))
                .map(|(_, names)| names.clone());
            known.unwrap_or_else(|| {
                let names = Arc::new(IndexNames::new(self.all()));
                *latest() = Some((self.view.visible_schemas(), names.clone()));
                names
            })
        })
    }

    /// The indexes that are no part of a table's text, with their names in the catalog.
    pub(crate) fn indexes<'s>(&'s self, table: &'s Table) -> impl Iterator<Item = (&'s Index, &'s str)> {
        separate_indexes(table)
            .filter_map(|index| Some((index, self.index_names().names.get(&table.name)?.get(&index.id)?.as_str())))
    }

    /// The table of such an index, and its name there.
    pub(crate) fn find_index(&self, name: &str) -> Option<&(Arc<Table>, String)> {
        self.index_names().owners.get(&name.to_ascii_lowercase())
    }

    pub(crate) fn sequence(&self, table: &Arc<Table>) -> Result<i64, StoreError> {
        match self.cluster.as_ref().filter(|_| !self.is_local(table)) {
            Some(cluster) => Ok(cluster.tables.get(&table.name).map_or(0, |(_, sequence)| *sequence)),
            None => ClusterCatalog::sequence(&self.view, table),
        }
    }

    /// The problems that a table's shards have found in it; `None` if they have not checked it.
    pub(crate) fn remote_problems(&self, table: &Table) -> Option<&[String]> {
        self.cluster.as_ref()?.problems.get(&table.name).map(Vec::as_slice)
    }

    /// A measure of all shards; `None` if they were not asked for it.
    pub(super) fn measure(&self, measure: Measure) -> Result<Option<u64>, StoreError> {
        Ok(match &self.cluster {
            // Programs recognize a new database by this.
            _ if measure == Measure::SchemaVersion && self.all().is_empty() => Some(0),
            Some(cluster) => cluster.usage.iter().map(|usage| usage.get(measure)).reduce(u64::wrapping_add),
            None => Some(ShardUsage::of(&self.view, measure == Measure::PageCount)?.get(measure)),
        })
    }

    /// A view in which queries of all tables can be prepared.
    pub(crate) fn schemas(&self) -> Result<View, StoreError> {
        if self.cluster.is_none() {
            return Ok(self.view.clone());
        }
        let tables = self.all().iter().filter(|table| table.view().is_none());
        self.view.with_remote_tables(tables.map(|table| (Table::clone(table), 0)).collect())
    }
}
