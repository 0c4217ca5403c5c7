//! Lists and describes tables, and changes their schemas.

use std::sync::Arc;

use tokio::time::Instant;

use crate::history::Scope;
use crate::request::{Destination, RequestOptions, Revisioned, admit_list, blocking, expires_at_once, read_error};
use crate::session::Session;
use ddb_model::{Alteration, Applied, Definition, Distribution, Effect, Failure, Need, Table, Write};
use ddb_protocol::{CreatedTable, NamedSql, TableInfo, TableList, TypeChange};
use ddb_store::{Build, StoreError, View};

impl Session {
    /// The tables that the client may see, on request with their sizes.
    #[crate::boxed]
    pub async fn list_tables(&self, with_sizes: bool, deadline: Instant) -> Result<TableList, Failure> {
        if self.is_sharded() {
            return Box::pin(self.list_all_tables(with_sizes, deadline)).await;
        }
        let view = self.filter_shard(self.read_for_query(deadline).await?)?;
        self.list_tables_in(view, with_sizes, deadline).await
    }

    /// The tables of one shard.
    pub(crate) async fn list_tables_in(
        &self,
        view: View,
        with_sizes: bool,
        deadline: Instant,
    ) -> Result<TableList, Failure> {
        let (group, listed) = (self.group().clone(), view.clone());
        let tables = blocking(move || listed.tables().map_err(read_error(&group))).await?;
        admit_list(tables.iter().map(|(table, rows)| TableInfo::new(table, *rows)))?;
        admit_list(view.views().filter_map(|own| own.view()).map(|definition| &definition.select))?;
        let mut list = TableList::new(&tables, view.revision());
        list.tables.iter_mut().zip(&tables).for_each(|(info, (table, _))| complete(&view, table, info));
        list.views = view
            .views()
            .filter_map(|own| Some(NamedSql { name: own.name.clone(), sql: own.view()?.select.clone() }))
            .collect();
        if with_sizes {
            self.service.sizes.fill_in(self.group(), &view, &tables, &mut list, deadline).await?;
        }
        Ok(list)
    }

    /// The schema and the size of a table.
    #[crate::boxed]
    pub async fn describe_table(
        &self,
        name: &str,
        options: &RequestOptions<'_>,
    ) -> Result<Revisioned<TableInfo>, Failure> {
        if self.destination() == Destination::Scattered {
            return self.describe_scattered(name, options).await;
        }
        let view = self.snapshot(Scope::Table(name), options).await?;
        let is_part = view.distribution(name).is_hashed();
        let (table, revision, group) = (view.table(name)?, view.revision(), self.group().clone());
        let mut info = blocking(move || describe(&view, &table).map_err(read_error(&group))).await?;
        if is_part {
            info.rows = TableInfo::UNKNOWN_ROWS;
            info.bytes = None;
        }
        Ok(Revisioned { value: info, revision })
    }

    /// Whether a value for `id` names the row in a table of this shard. A missing table is left to the write.
    #[crate::boxed]
    pub async fn takes_id_as_row_id(&self, name: &str, deadline: Instant) -> Result<bool, Failure> {
        if !self.group().local().has_table(name) {
            Box::pin(self.read_latest(deadline)).await?;
        }
        Ok(self.group().local().table(name).map_or(true, |table| table.is_id_column("id")))
    }

    /// Creates or alters a table, or creates or drops an index. Returns the new schema, and warnings. If types change,
    /// the old schema stays until all rows are checked.
    #[crate::boxed]
    pub async fn change_schema(
        &self,
        write: Write,
        options: &RequestOptions<'_>,
    ) -> Result<(CreatedTable, Vec<String>), Failure> {
        let mut warnings = Vec::new();
        if write.changed_names().is_some() {
            self.check_views(&write, options.key, options.deadline).await?;
        }
        if let Write::AlterTable { name, changes } | Write::Define(Definition::AlterTable { name, changes }) = &write
            && changes.iter().any(|change| matches!(change, Alteration::Ttl { .. }))
        {
            warnings.extend(expires_at_once(self, name, changes, options.deadline).await?);
        }
        let Applied { revision, effect } = self.write(write, options).await?;
        let (table, type_change) = match effect {
            Effect::Created(table) | Effect::Altered(table) => (table, None),
            Effect::Defined(table, options) => {
                let table = table.with_options(options);
                let type_change = table.is_checking_rows().then(TypeChange::checking);
                (table, type_change)
            }
            Effect::Altering(table) => (table, Some(TypeChange::checking())),
            other => return Err(Failure::internal(format!("a change of a schema was answered with {other:?}"))),
        };
        let mut created = CreatedTable::new(&table, revision);
        created.type_change = type_change;
        created.shards =
            self.service.shards.local().iter().flat_map(|local| local.map.distribution(&table.name).shards()).collect();
        Ok((created, warnings))
    }

    /// Gives a new table numeric ids if the cluster's edition has them. The digest of a key covers the write without.
    #[crate::boxed]
    pub(crate) async fn order_new_ids(&self, write: Write, deadline: Instant) -> Result<Write, Failure> {
        let has_begun = |view: &View| view.edition() >= ddb_model::EIGHTH_EDITION;
        // This node may not have applied the edition yet.
        let has_begun = has_begun(&self.group().local()) || has_begun(&self.read_latest(deadline).await?);
        Ok(if has_begun { write.with_numeric_ids() } else { write })
    }

    /// Creates a hashed table, in main.
    #[crate::boxed]
    pub async fn create_hashed(
        &self,
        write: Write,
        target: Distribution,
        options: &RequestOptions<'_>,
    ) -> Result<CreatedTable, Failure> {
        self.check_right(Need::Admin).await?;
        let (name, key) = (write.created_table().unwrap_or_default().to_string(), options.key_for(&write)?);
        let write = self.order_new_ids(write, options.deadline).await?;
        let defined =
            self.service.shards.define(&self.requester.actor, (&name, Some(target)), write, key, options.deadline);
        let Applied { revision, effect } = defined.await.map_err(|failure| match failure.code {
            ddb_model::Code::CrossShard => failure.hint("leave out --shards, to create it in one shard"),
            _ => failure,
        })?;
        let table = match effect {
            Effect::Created(table) | Effect::Altered(table) => table,
            Effect::Defined(table, options) => table.with_options(options),
            other => return Err(Failure::internal(format!("a new table was answered with {other:?}"))),
        };
        let mut created = CreatedTable::new(&table, revision);
        created.shards = target.shards().collect();
        Ok(created)
    }
}

/// Adds what the schema alone does not tell.
fn complete(view: &View, table: &Arc<Table>, info: &mut TableInfo) {
    info.shards.extend(view.shard().into_iter().flat_map(|_| view.distribution(&table.name).shards()));
    info.separator = view.distribution(&table.name).separator();
    name_references(view, table, info);
}

/// Names the columns of parents that the reader may see, where a key refers to their primary key.
fn name_references(view: &View, table: &Arc<Table>, info: &mut TableInfo) {
    for (key, described) in table.foreign_keys().zip(&mut info.foreign_keys) {
        let link = view.link(table, key);
        if let Some(parent) = link.parent.as_ref().filter(|parent| view.may_see(&parent.name)) {
            (described.table, described.references) = (parent.name.clone(), link.referenced_names());
            described.ordinary_id = described
                .references
                .iter()
                .any(|name| name == "id" && !parent.is_id_column("id") || parent.check_unambiguous(name).is_err());
        }
    }
}

pub(crate) fn describe(view: &View, table: &Arc<Table>) -> Result<TableInfo, StoreError> {
    let rows = view.rows(table)?;
    let builds = view.builds()?;
    let built = |index: Option<&str>| {
        let matches = |build: &&Build| build.table == table.name && build.index.as_deref() == index;
        builds.iter().find(matches).map(|build| build.rows)
    };
    let mut info = TableInfo::new(table, rows).with(view.bytes(table, rows)?, built);
    complete(view, table, &mut info);
    Ok(info)
}
