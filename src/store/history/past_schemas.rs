//! The schemas that tables had at earlier revisions, and who may read the changes of tables that are gone.

use std::collections::BTreeMap;
use std::sync::Arc;

use ddb_model::{Need, Principal, RowMigration, SchemaChange, Table, is_hidden};

use super::changes::Records;
use crate::StoreError;
use crate::engine::Snapshot;
use crate::read::View;
use crate::tables::{Logged, TableChange, decode, decode_table, keys};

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
        if change == TableChange::Readers {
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
            TableChange::Kept | TableChange::Readers => None,
        };
        self.known.insert(id, table.clone());
        Ok(change.map(|change| (table, change)))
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
    match schemas_after(snapshot, id, revision)?.next() {
        Some(table) => Ok(Arc::new(table?)),
        None => now.cloned().ok_or_else(|| {
            StoreError::damaged(snapshot.file(), format!("the history has rows of table {id}, and not its columns"))
        }),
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
    #[doc(hidden)]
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

    /// The last revision after `after` that dropped a table whose name is `wanted`, and which this view's reader could
    /// not read then. The reader's history begins there.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn unreadable_through(&self, after: u64, wanted: impl Fn(&str) -> bool) -> Result<Option<u64>, StoreError> {
        let who = self.viewer.as_ref().and_then(|viewer| viewer.principal());
        let Some(user) = who.as_ref().and_then(Principal::user).filter(|_| after < self.revision()) else {
            return Ok(None);
        };
        if self.access().allows(&Principal::User(user.into()), Need::Admin) {
            return Ok(None);
        }
        let snapshot = self.snapshot();
        // A table that was renamed counts as dropped under its old name.
        let is_gone = |id: u32, name: &str| snapshot.schemas.get(name).is_none_or(|table| table.id != id);
        let mut drops = BTreeMap::new();
        for pair in snapshot.range(vec![keys::SCHEMA], keys::end(&[keys::SCHEMA]))? {
            let (key, schema) = pair?;
            if let (Some(id), Some(until)) = (keys::table_id(&key), keys::schema_end(&key))
                && until > after.max(self.oldest())
                && let name = decode_table(snapshot.file(), &schema)?.name
                && is_gone(id, &name)
                && wanted(&name)
            {
                drops.insert(id, until);
            }
        }
        let mut through = None;
        for (id, revision) in drops {
            if !self.could_read(user, self.readers(id, revision)?.as_deref(), revision)? {
                through = through.max(Some(revision));
            }
        }
        Ok(through)
    }

    /// Whether this view's reader may read tables of that name, and could when `revision` dropped this one.
    pub(crate) fn may_read_dropped(&self, table: &Table, revision: u64) -> Result<bool, StoreError> {
        let who = self.viewer.as_ref().and_then(|viewer| viewer.principal());
        let Some(user) = who.as_ref().and_then(Principal::user) else { return Ok(true) };
        Ok(self.may_see(&table.name)
            && self.could_read(user, self.readers(table.id, revision)?.as_deref(), revision)?)
    }

    /// The users who may read tables of that name, and could not when `revision` dropped this one.
    pub(crate) fn new_readers(&self, table: &Table, revision: u64) -> Result<Vec<String>, StoreError> {
        let (access, readers, mut users) = (self.access(), self.readers(table.id, revision)?, Vec::new());
        for user in access.users.keys().filter(|user| access.may_see(&Principal::User(user.to_string()), &table.name)) {
            if !self.could_read(user, readers.as_deref(), revision)? {
                users.push(user.clone());
            }
        }
        Ok(users)
    }

    /// Whether `user` is an admin, or was among the `readers` at that revision.
    fn could_read(&self, user: &str, readers: Option<&[u8]>, revision: u64) -> Result<bool, StoreError> {
        let snapshot = self.snapshot();
        // Readers are recorded by name, which an earlier user may have had.
        let created = snapshot.look(&keys::user_created(user), |record| decode::<u64>(snapshot.file(), record))?;
        let is_listed = readers.is_none_or(|all| all.split(|byte| *byte == b'\n').any(|own| own == user.as_bytes()));
        Ok(is_listed && created <= Some(revision) || self.access().allows(&Principal::User(user.into()), Need::Admin))
    }

    /// Who could read the table with this id when `revision` dropped it, one per line. Edition 2 did not record that.
    fn readers(&self, id: u32, revision: u64) -> Result<Option<Vec<u8>>, StoreError> {
        let mut records = Records::new(self.snapshot(), revision - 1)?;
        while let Some(record) = records.next()?.filter(|record| record.head.revision == revision) {
            for change in record.changes(self.snapshot().file())? {
                if let Logged::Table { table, change: TableChange::Readers, schema: readers } = change
                    && table == id
                {
                    return Ok(Some(readers.to_vec()));
                }
            }
        }
        Ok(None)
    }
}
