//! Follows a table through the rebuilds of migrations, which copy its rows into a new table and give that its name.
//! Rows are followed by their primary key, and columns by their names, or else by their values.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_128;

use crate::history::changes::{Records, row_change};
use crate::tables::{Logged, TableChange, decode_table};
use crate::{StoreError, View};
use ddb_model::{Ids, RowKey, RowMigration, SHARED_TABLE_IDS, Table, Value};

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
    /// What may differ in a row that is brought back.
    pub(super) warnings: Vec<String>,
}

/// One table that takes the name of another.
struct Succession {
    old: Table,
    dropped_at: u64,
    new_id: u32,
    named_at: u64,
}

/// The successions of a name after a revision, if all are rebuilds: both tables existed in one revision, and the new
/// one was neither restored nor imported.
fn successions(view: &View, name: &str, after: u64) -> Result<Option<Vec<Succession>>, StoreError> {
    let (mut records, file) = (Records::new(view.snapshot(), after)?, view.snapshot().file());
    let (mut found, mut vacated, mut are_rebuilds) = (Vec::<Succession>::new(), None, true);
    // A rename is logged as a drop and a replacement with the same id.
    let (mut gone, mut created) = (BTreeSet::new(), BTreeMap::new());
    while let Some(record) = records.next()? {
        let revision = record.head.revision;
        record.for_each(file, |change| {
            let Logged::Table {
                table: id,
                change: change @ (TableChange::Dropped | TableChange::Created | TableChange::Replaced),
                schema,
            } = change
            else {
                return Ok(());
            };
            let table = decode_table(file, schema)?;
            if change == TableChange::Dropped {
                gone.insert(id);
                vacated = (table.name == name).then_some((table, revision)).or(vacated.take());
                return Ok(());
            } else if !gone.remove(&id) {
                created.insert(id, (revision, change));
            }
            let Some((old, dropped_at)) = vacated.take_if(|_| table.name == name).filter(|(old, _)| old.id != id)
            else {
                return Ok(());
            };
            if let Some(undone) = found.iter().position(|earlier| earlier.old.id == id) {
                found.truncate(undone);
                return Ok(());
            }
            let (created_at, how) = created.get(&id).copied().unwrap_or((0, TableChange::Created));
            are_rebuilds &= how == TableChange::Created && (created_at <= dropped_at || !gone.contains(&old.id));
            found.push(Succession { old, dropped_at, new_id: id, named_at: revision });
            Ok(())
        })?;
    }
    Ok(are_rebuilds.then_some(found))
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

/// The columns of a primary key that is not the stored row id.
pub(super) fn primary_key(table: &Table) -> Vec<usize> {
    table.name_columns().chain(table.key_columns()).collect()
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

/// The columns that name a row in every version of its table.
fn identity(table: &Table) -> Vec<usize> {
    Some(primary_key(table)).filter(|key| !key.is_empty()).unwrap_or_else(|| Vec::from_iter(table.id_column()))
}

impl Rebuilds {
    /// How the table `then` has become `now` after a revision. `None` if not by rebuilds, or if the reader could not
    /// read one of the old tables.
    pub(super) fn find(view: &View, then: &Table, now: &Table, after: u64) -> Result<Option<Rebuilds>, StoreError> {
        let steps = successions(view, &then.name, after)?
            .filter(|_| then.id.max(now.id) < SHARED_TABLE_IDS)
            .unwrap_or_default();
        let Some((first, last)) =
            steps.first().zip(steps.last()).filter(|(first, last)| (first.old.id, last.new_id) == (then.id, now.id))
        else {
            return Ok(None);
        };
        let (mut migration, mut warnings) = (RowMigration::through(&first.old, []), Vec::new());
        for (index, Succession { old, dropped_at, new_id, named_at }) in steps.iter().enumerate() {
            if !view.may_read_dropped(old, *dropped_at)? {
                return Ok(None);
            }
            let later = steps.get(index + 1).map_or(now, |next| &next.old);
            let new =
                if later.revision <= *named_at { Arc::new(later.clone()) } else { view.schema_at(*new_id, *named_at)? };
            let step = infer_migration(old, &new, fillings(view, old, &new, after)?, &mut warnings);
            let kept: BTreeSet<usize> = (0..new.columns.len()).filter_map(|place| step.source(place)).collect();
            let lost =
                (0..old.columns.len()).filter(|place| !kept.contains(place)).map(|place| &old.columns[place].name);
            warnings.extend(lost.map(|name| {
                format!(
                    "column \"{name}\" is gone since revision {named_at}; ddb search {} --at {} shows its values",
                    old.name,
                    after - 1
                )
            }));
            migration = migration.then(step).then(view.migration(&new, later)?);
        }
        Ok(Some(Rebuilds { original: first.old.clone(), migration, revision: last.named_at, warnings }))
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
