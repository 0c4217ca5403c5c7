//! Follows rows through the rebuilds of migrations, which copy them into a new table and give that the old name.
//! Rows are followed by their primary key, and columns by their names, or else by their values.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_128;

use crate::history::changes::{Records, row_change};
use crate::history::lineage::{Succession, identity, primary_key};
use crate::tables::Logged;
use crate::{StoreError, View};
use ddb_model::{Ids, RowKey, RowMigration, Table, Value};

/// How many rows of a rebuilt table are compared with their originals.
const COMPARED_ROWS: usize = 100_000;

/// The rebuilds of a table since some revision.
pub(super) struct Rebuilds {
    /// The table before the first one.
    pub(super) original: Table,
    /// From that schema to today's.
    pub(super) migration: RowMigration,
    /// The revision of the last one.
    pub(super) revision: u64,
    /// The last revision at which its rows had today's rowids; 0 if none had.
    pub(super) rowids_kept_until: u64,
    /// What may differ in a row that is brought back.
    pub(super) warnings: Vec<String>,
}

/// What the write that filled a new table has put into one of its columns.
struct Filling {
    /// The value of every row, if they all have the same.
    common: Option<Value>,
    /// The old columns that every row has the value of. Only its namesake counts, or else those that have none.
    sources: Vec<usize>,
    /// Whether any row was found in the old table.
    is_compared: bool,
}

/// Compares the first rows of a new table with those of the old one. Empty if no rows were copied.
fn fillings(view: &View, old: &Table, new: &Arc<Table>, after: u64) -> Result<Vec<Filling>, StoreError> {
    let (forward, back) =
        (RowMigration::by_name(old, new, |_| Value::Null), RowMigration::by_name(new, old, |_| Value::Null));
    let lost: Vec<usize> = (0..old.columns.len()).filter(|place| back.source(*place).is_none()).collect();
    let first = |(place, value): (usize, &Value)| Filling {
        common: Some(value.clone()),
        sources: forward.source(place).map_or(lost.clone(), |source| vec![source]),
        is_compared: false,
    };
    let (mut records, file) = (Records::new(view.snapshot(), after)?, view.snapshot().file());
    let (mut columns, mut filled_at, mut rows) = (None::<Vec<Filling>>, new.revision, 0);
    // Later rows come from the application.
    while let Some(record) = records.next()?.filter(|record| record.head.revision <= filled_at && rows < COMPARED_ROWS)
    {
        record.for_each(file, |change| {
            let Logged::Row(logged) = change else { return Ok(()) };
            if logged.table != new.id {
                return Ok(());
            }
            let Some(row) = row_change(file, new.clone(), logged)?.after else { return Ok(()) };
            (filled_at, rows) = (record.head.revision, rows + 1);
            let key: Vec<Value> = (0..old.columns.len())
                .map(|place| back.value(old, place, &row.values).unwrap_or(Value::Null))
                .collect();
            let original = locate(view, old, &key)?.map(|key| view.row(old, &key)).transpose()?.flatten();
            let columns = columns.get_or_insert_with(|| row.values.iter().enumerate().map(first).collect());
            for (place, (column, value)) in columns.iter_mut().zip(&row.values).enumerate() {
                column.common.take_if(|common| common != value);
                let Some(original) = &original else { continue };
                column.is_compared = true;
                column.sources.retain(|source| {
                    original.values[*source] == *value
                        || forward.converts(place)
                            && forward.value(new, place, &original.values).is_ok_and(|own| own == *value)
                });
            }
            Ok(())
        })?;
    }
    Ok(columns.unwrap_or_default())
}

/// The old table with the names that its columns have in `new`, if the migration has renamed them in the `copy`.
fn with_later_names(old: &Table, copy: &Table, new: &Table) -> Table {
    let mut renamed = old.clone();
    // The schema refers to its key by name, and the rows must still be found by it.
    let key = identity(old);
    for (_, column) in renamed.columns.iter_mut().enumerate().filter(|(place, _)| !key.contains(place)) {
        let place = copy.column(&column.name).ok().and_then(|place| new.place_of(copy.columns[place].id));
        if let Some(later) = place.map(|place| &new.columns[place].name) {
            column.name.clone_from(later);
        }
    }
    // A column may have taken the name of one that is gone.
    let names: BTreeSet<&String> = renamed.columns.iter().map(|column| &column.name).collect();
    if names.len() == old.columns.len() { renamed } else { old.clone() }
}

/// How a row of the old table becomes one of the new. Adds a warning wherever that may differ from the migration.
fn infer_migration(old: &Table, new: &Table, fillings: Vec<Filling>, warnings: &mut Vec<String>) -> RowMigration {
    let (by_name, mut renamed, mut added) =
        (RowMigration::by_name(old, new, |_| Value::Null), old.clone(), new.defaults());
    for (place, Filling { common, sources, is_compared }) in fillings.into_iter().enumerate() {
        let (column, is_new) = (&new.columns[place], by_name.source(place).is_none());
        let (name, needs_value) = (&column.name, is_new && column.not_null && added[place] == Value::Null);
        if new.generated(place).is_some()
            || if is_new { common.as_ref() == Some(&added[place]) } else { !sources.is_empty() }
        {
            continue;
        }
        warnings.push(match (&sources[..], common) {
            // Equal constants may be a coincidence.
            (&[source], None) if is_compared && renamed.columns[source].name == old.columns[source].name => {
                renamed.columns[source].name.clone_from(name);
                format!("column \"{}\" is taken to be \"{name}\" now, which got its values", old.columns[source].name)
            }
            // Django keeps the default of a new field out of the schema.
            ([], Some(value)) if needs_value => {
                added[place] = value;
                format!("in the new column \"{name}\", restored rows get the value that the migration gave all others")
            }
            _ => format!("a migration has computed the values of column \"{name}\"; repeat that for the restored rows"),
        });
    }
    RowMigration::by_name(&renamed, new, |place| added[place].clone())
}

/// The rowids for deleted rows that return to a rebuilt exact table, where their old ones may be taken.
#[derive(Default)]
pub(super) struct NewRowids {
    /// The next one, by table.
    next: BTreeMap<u32, i64>,
    /// By table, and the hash of a key.
    assigned: BTreeMap<(u32, u128), i64>,
}

impl NewRowids {
    /// The same unused rowid for each version of a row; `None` if it has no valid key.
    pub(super) fn assign(
        &mut self,
        view: &View,
        table: &Arc<Table>,
        values: &[Value],
    ) -> Result<Option<RowKey>, StoreError> {
        let Some(entry) = table.key_entry(&RowKey::int(0), values).filter(|_| table.has_named_rows()) else {
            return Ok(None);
        };
        let next = match self.next.get(&table.id) {
            Some(next) => Some(*next),
            None => crate::Draft::new(view)?.next_id(table)?.ok(),
        };
        let Some(next) = next.filter(|next| *next < i64::MAX) else { return Ok(None) };
        let rowid = *self.assigned.entry((table.id, xxh3_128(&entry.key))).or_insert(next);
        self.next.insert(table.id, next.max(rowid + 1));
        Ok(Some(RowKey::int(rowid)))
    }
}

impl Rebuilds {
    /// How the table `then` has become `now` by these steps after a revision. `None` without any, or if the reader could
    /// not read one of the old tables.
    pub(super) fn infer(
        view: &View,
        then: &Table,
        steps: &[Succession],
        now: &Table,
        after: u64,
    ) -> Result<Option<Rebuilds>, StoreError> {
        let schemas = steps.iter().map(|step| step.old_schema(view)).collect::<Result<Vec<_>, _>>()?;
        let Some(original) = schemas.first() else { return Ok(None) };
        let (mut original, mut warnings) = (original.clone(), Vec::new());
        let mut migration = RowMigration::through(&original, []);
        let mut reached = Vec::<(Arc<Table>, Rebuilds)>::new();
        for (index, (succession, old)) in steps.iter().zip(&schemas).enumerate() {
            if let Some(committed) = succession.committed_schema(view)?
                && !view.may_read_past(&committed)?
            {
                return Ok(None);
            }
            let named_at = succession.named_at();
            let later = schemas.get(index + 1).unwrap_or(now);
            let new = match later.revision <= named_at {
                true => Arc::new(later.clone()),
                false => view.schema_at(succession.new_id, named_at)?,
            };
            let step = if let Some(start) = succession.restores.filter(|start| *start >= after) {
                // The rows skip a migration that was undone, and so keep the columns that it dropped.
                let earlier = reached.iter().rfind(|(_, rebuilds)| rebuilds.revision <= start);
                let restored = view.schema_at(earlier.map_or(then.id, |(table, _)| table.id), start)?;
                (original, migration, warnings) = match earlier {
                    Some((table, Rebuilds { original, migration, warnings, .. })) => {
                        (original.clone(), migration.then(view.migration(table, &restored)?), warnings.clone())
                    }
                    None => (Table::clone(&restored), RowMigration::through(&restored, []), Vec::new()),
                };
                RowMigration::by_name(&restored, &new, |_| Value::Null)
            } else {
                let old = &with_later_names(old, &succession.new_schema(view)?, &new);
                let step = infer_migration(old, &new, fillings(view, old, &new, after)?, &mut warnings);
                let kept: BTreeSet<usize> = (0..new.columns.len()).filter_map(|place| step.source(place)).collect();
                let lost =
                    (0..old.columns.len()).filter(|place| !kept.contains(place)).map(|place| &old.columns[place].name);
                warnings.extend(lost.map(|name| {
                    format!(
                        "column \"{name}\" is gone since revision {named_at}; ddb search {} --at {} shows its values",
                        ddb_model::shell_word(&then.name),
                        after - 1
                    )
                }));
                step
            };
            let rebuilds = Rebuilds {
                original: original.clone(),
                migration: migration.then(step),
                revision: named_at,
                rowids_kept_until: 0,
                warnings: warnings.clone(),
            };
            migration = rebuilds.migration.then(view.migration(&new, later)?);
            reached.push((new, rebuilds));
        }
        let has_hidden_rowid = now.is_exact() && now.has_rowid() && now.id_column().is_none();
        let rowids_kept_until = if has_hidden_rowid { view.rowids_kept_until(then.id, now)? } else { 0 };
        Ok(reached.pop().map(|(_, last)| Rebuilds { migration, rowids_kept_until, ..last }))
    }

    /// Whether the table has had the same primary key before and after.
    pub(super) fn keep_key(&self, now: &Table) -> bool {
        let sources: Option<BTreeSet<usize>> =
            identity(now).into_iter().map(|place| self.migration.source(place)).collect();
        sources.is_some_and(|sources| !sources.is_empty() && sources == identity(&self.original).into_iter().collect())
    }
}

/// The row of today's table that has the primary key in these values, or else the id that such a row gets. `None` if
/// they have no valid key.
pub(super) fn locate(view: &View, table: &Table, values: &[Value]) -> Result<Option<RowKey>, StoreError> {
    let id = table.id_column().and_then(|place| match &values[place] {
        Value::Int(id) => RowKey::new(table, &id.to_string()).ok(),
        Value::Text(id) => RowKey::new(table, id).ok(),
        _ => None,
    });
    let Some(index) = table.primary_key().filter(|_| !primary_key(table).is_empty()) else { return Ok(id) };
    let Some(entry) = table.key_entry(id.as_ref().unwrap_or(&RowKey::int(0)), values) else { return Ok(None) };
    // An interrupted undo has to choose the same id again.
    let derived = || (table.ids() == Ids::Text).then(|| RowKey(format!("{:032x}", xxh3_128(&entry.key)).into_bytes()));
    Ok(view.holder(table, index, &entry)?.or(id).or_else(derived))
}
