//! The schemas that tables had at earlier revisions.

use std::collections::BTreeMap;
use std::sync::Arc;

use ddb_model::{RowMigration, SchemaChange, Table, is_hidden};

use crate::StoreError;
use crate::engine::Snapshot;
use crate::read::View;
use crate::tables::{TableChange, decode_table, keys};

/// The schemas of tables, collected while the log is read.
pub(super) struct Schemas {
    snapshot: Arc<Snapshot>,
    known: BTreeMap<u32, Arc<Table>>,
}

impl Schemas {
    pub(crate) fn new(snapshot: &Arc<Snapshot>) -> Schemas {
        Schemas { snapshot: snapshot.clone(), known: BTreeMap::new() }
    }

    /// The schema of a table at a revision. Revisions must increase from call to call, and all changes of schemas be
    /// passed to `change`.
    pub(crate) fn at(&mut self, id: u32, revision: u64) -> Result<Arc<Table>, StoreError> {
        if let Some(table) = self.known.get(&id) {
            return Ok(table.clone());
        }
        let table = schema_at(&self.snapshot, id, revision)?;
        self.known.insert(id, table.clone());
        Ok(table)
    }

    /// Takes a change of a table from the record of `revision`. Returns it with the new schema, unless the columns are
    /// the same.
    pub(crate) fn change(
        &mut self,
        id: u32,
        revision: u64,
        change: TableChange,
        schema: &[u8],
    ) -> Result<Option<(Arc<Table>, SchemaChange)>, StoreError> {
        if !change.has_table() {
            return Ok(None);
        }
        let table = Arc::new(decode_table(self.snapshot.file(), schema)?);
        let ids = |table: &Table| table.columns.iter().map(|column| column.id).collect::<Vec<_>>();
        let change = match change {
            TableChange::Created => Some(SchemaChange::Created),
            TableChange::Altered => Some(SchemaChange::Altered),
            TableChange::Dropped => Some(SchemaChange::Dropped),
            TableChange::Replaced => Some(SchemaChange::Replaced),
            // A column may have been dropped, and another added with its name and type.
            TableChange::Kept if ids(&*self.at(id, revision - 1)?) != ids(&table) => Some(SchemaChange::Altered),
            _ => None,
        };
        self.known.insert(id, table.clone());
        Ok(change.map(|change| (table, change)))
    }
}

impl Schemas {
    /// The name of a view that a change creates or drops, or of an exact table whose indexes, constraints or triggers it
    /// changes. It has to be asked before `change`.
    pub(crate) fn redefined(
        &mut self,
        id: u32,
        revision: u64,
        change: TableChange,
        schema: &[u8],
    ) -> Result<Option<String>, StoreError> {
        if !matches!(change, TableChange::Kept | TableChange::ViewCreated | TableChange::ViewDropped) {
            return Ok(None);
        }
        let table = decode_table(self.snapshot.file(), schema)?;
        let definition = |table: &Table| {
            let table = table.checked().with_keys(|key| key.is_enforced = true);
            let indexes: Vec<u32> = table.indexes.iter().map(|index| index.id).collect();
            (table.columns.clone(), indexes, table.rules().cloned().collect::<Vec<_>>())
        };
        let is_redefined = table.view().is_some()
            || table.is_exact() && definition(&*self.at(id, revision - 1)?) != definition(&table);
        Ok(is_redefined.then_some(table.name))
    }
}

/// The stored schemas of a table that held until after `revision`, oldest first.
pub(super) fn schemas_after(
    snapshot: &Snapshot,
    id: u32,
    revision: u64,
) -> Result<impl Iterator<Item = Result<Table, StoreError>>, StoreError> {
    let end = keys::end(&keys::schema(id, u64::MAX)[..5]);
    let pairs = snapshot.range(keys::schema(id, revision.saturating_add(1)), end)?;
    Ok(pairs.map(|pair| decode_table(snapshot.file(), &pair?.1)))
}

/// The schema of a table at a revision.
pub(super) fn schema_at(snapshot: &Snapshot, id: u32, revision: u64) -> Result<Arc<Table>, StoreError> {
    let now = snapshot.schemas.values().find(|table| table.id == id && !is_hidden(&table.name));
    if let Some(now) = now.filter(|table| table.revision <= revision) {
        return Ok(now.clone());
    }
    match (schemas_after(snapshot, id, revision)?.next(), now) {
        (Some(table), _) => Ok(Arc::new(table?)),
        (None, Some(now)) => Ok(now.clone()),
        // That revision has dropped the table.
        (None, None) => {
            let last = snapshot.look(&keys::schema(id, revision), |record| decode_table(snapshot.file(), record))?;
            last.map(Arc::new).ok_or_else(|| {
                StoreError::damaged(snapshot.file(), format!("the history has rows of table {id}, and not its columns"))
            })
        }
    }
}

impl View {
    /// The schema that the table with this id had at a revision of the history.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn schema_at(&self, id: u32, revision: u64) -> Result<Arc<Table>, StoreError> {
        schema_at(self.snapshot(), id, revision)
    }

    /// Whether the history has an earlier schema of this table.
    pub fn was_altered(&self, table: &Table) -> Result<bool, StoreError> {
        Ok(schemas_after(self.snapshot(), table.id, 0)?.next().is_some())
    }

    /// The migration of rows from one schema of a table to a later one.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn migration(&self, from: &Table, to: &Table) -> Result<RowMigration, StoreError> {
        let mut between = Vec::new();
        for schema in schemas_after(self.snapshot(), from.id, from.revision)? {
            match schema? {
                schema if schema.revision >= to.revision => break,
                schema => between.push(schema),
            }
        }
        Ok(RowMigration::through(from, between.iter().chain([to])))
    }
}
