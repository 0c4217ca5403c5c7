//! Finds the rebuilds of a table. Only the revisions at which related tables got or lost a name are read.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_128;

use super::tenures::Tenures;
use crate::history::changes::Records;
use crate::tables::{Logged, TableChange, decode, decode_table};
use crate::{StoreError, View};
use ddb_model::{Ids, RowKey, SHARED_TABLE_IDS, Table, Value};

/// The place of an event: its revision, and its number among the events of that revision.
type EventId = (u64, usize);

/// A table gets or loses a name. A rename is logged as a drop and a replacement with the same id.
struct Event {
    table: u32,
    name: String,
    change: TableChange,
    /// If it is part of the undo of a migration: the revision before that, and its last one.
    reverted: Option<(u64, u64)>,
}

/// A rebuild: a table takes the name of another. Both existed in one revision, and the new one was neither restored
/// nor imported. The copy with which an undo brings back a dropped table counts too.
#[derive(Clone)]
pub(in crate::history) struct Succession {
    old_id: u32,
    pub(in crate::history) new_id: u32,
    name: String,
    vacated: EventId,
    taken: EventId,
    /// Whether the old table lives on, and the new one was only created after it was renamed. A log that is rotated
    /// looks the same.
    may_be_rotation: bool,
    /// If the undo of a migration has made the new table: the revision whose columns and rowids that has.
    pub(in crate::history) restores: Option<u64>,
}

impl Succession {
    /// The revision at which the old table lost the name.
    fn vacated_at(&self) -> u64 {
        self.vacated.0
    }

    /// The revision at which the new table got the name.
    pub(in crate::history) fn named_at(&self) -> u64 {
        self.taken.0
    }

    /// The schema that the old table had before that revision; `None` if it existed only within the revision, as one
    /// transaction may rebuild a table several times.
    pub(in crate::history) fn committed_schema(&self, view: &View) -> Result<Option<Arc<Table>>, StoreError> {
        let old = view.schema_at(self.old_id, self.vacated_at() - 1)?;
        Ok((old.revision != self.vacated_at()).then_some(old))
    }

    /// Reads the schema that the old table had when it lost the name.
    pub(in crate::history) fn old_schema(&self, view: &View) -> Result<Table, StoreError> {
        schema_of(view, self.vacated)
    }

    /// Reads the schema that the new table had when it got the name. The same revision may have altered it later.
    pub(in crate::history) fn new_schema(&self, view: &View) -> Result<Table, StoreError> {
        schema_of(view, self.taken)
    }
}

fn schema_of(view: &View, event: EventId) -> Result<Table, StoreError> {
    let mut found = None;
    for_each_event(view, event.0, |id, table, _, _| {
        if id == event {
            found = Some(table);
        }
    })?;
    found.ok_or_else(|| StoreError::damaged(view.snapshot().file(), "the history lacks a change of a table"))
}

/// The rebuilds among the tables that have shared a name with one table, in their order.
pub(in crate::history) struct Lineage(Vec<Succession>);

impl Lineage {
    /// Reads the lineage of the table `id` from the revisions after `after`.
    pub(in crate::history) fn read(view: &View, tenures: &Tenures, id: u32, after: u64) -> Result<Lineage, StoreError> {
        Ok(Lineage::of_events(related_events(view, tenures, id, after)?, tenures, after))
    }

    /// The same for all tables.
    pub(super) fn of_all(view: &View, after: u64) -> Result<Lineage, StoreError> {
        let (tenures, mut events) = (Tenures::of_all(view, after)?, BTreeMap::new());
        let revisions = tenures.iter().flat_map(|tenure| [tenure.since].into_iter().chain(tenure.until));
        for revision in BTreeSet::from_iter(revisions.filter(|revision| *revision > after)) {
            read_events(view, revision, &mut events)?;
        }
        Ok(Lineage::of_events(events, &tenures, after))
    }

    fn of_events(events: BTreeMap<EventId, Event>, tenures: &Tenures, after: u64) -> Lineage {
        let mut successions = Vec::<Succession>::new();
        // The tables without a name, and the last holder of each free name.
        let mut nameless = BTreeSet::new();
        let mut vacated = BTreeMap::new();
        let mut created = BTreeMap::new();
        // What the copies of undos restore under their names. Such a copy still does so if it is dropped, and brought back.
        let mut copies = BTreeMap::new();
        for (event, Event { table, name, change, reverted }) in events {
            if change == TableChange::Dropped {
                nameless.insert(table);
                vacated.insert(name, (table, event));
                continue;
            }
            if !nameless.remove(&table) && change == TableChange::Created {
                created.insert(table, event.0);
            }
            let previous = vacated.remove(&name);
            if let Some(undone) = successions.iter().position(|own| own.old_id == table && own.name == name) {
                successions.remove(undone);
                continue;
            }
            let Some((old_id, vacated)) = previous else { continue };
            // How a table was created before these revisions is not known, but it had another name then.
            let is_older = tenures.of(table).first().is_some_and(|first| first.since <= after && first.name != name);
            let Some(created_at) = created.get(&table).copied().or(is_older.then_some(0)) else { continue };
            let is_brought_back = reverted.is_some_and(|(start, end)| (start + 1..=end).contains(&vacated.0));
            let is_later = created_at > vacated.0 && !(is_brought_back && nameless.contains(&old_id));
            if old_id != table && old_id.max(table) < SHARED_TABLE_IDS && !(is_later && nameless.contains(&old_id)) {
                let may_be_rotation = is_later && tenures.current_name(old_id).is_some();
                copies.extend(reverted.map(|(start, _)| ((table, name.clone()), start)));
                let restores = copies.get(&(table, name.clone())).copied();
                successions.push(Succession {
                    old_id,
                    new_id: table,
                    name,
                    vacated,
                    taken: event,
                    may_be_rotation,
                    restores,
                });
            }
        }
        Lineage(successions)
    }

    /// The rebuilds that a table has gone through after a revision, oldest first. A table that has handed on several
    /// names goes on in the last of those successors, as it has outlived the others.
    pub(in crate::history) fn successors(&self, id: u32, after: u64) -> impl Iterator<Item = &Succession> {
        let next = |id, after: EventId| self.0.iter().rfind(|own| own.old_id == id && own.vacated > after);
        std::iter::successors(next(id, (after, usize::MAX)), move |last| next(last.new_id, last.taken))
    }

    /// The rebuilds that have led to a table, newest first.
    fn predecessors(&self, id: u32) -> impl Iterator<Item = &Succession> {
        let previous = |id, before: EventId| self.0.iter().rfind(|own| own.new_id == id && own.taken < before);
        std::iter::successors(previous(id, (u64::MAX, 0)), move |last| previous(last.old_id, last.vacated))
            .take_while(|succession| !succession.may_be_rotation)
    }
}

/// The events of the table `id`, of the tables that have had one of its names, and so on. Other events of the same
/// revisions are included.
fn related_events(view: &View, tenures: &Tenures, id: u32, after: u64) -> Result<BTreeMap<EventId, Event>, StoreError> {
    let mut ids = BTreeSet::from([id]);
    let mut names = BTreeSet::new();
    let mut revisions = BTreeSet::new();
    let mut events = BTreeMap::<EventId, Event>::new();
    loop {
        let known = ids.len() + names.len();
        let holders = tenures.iter().map(|tenure| (tenure.id, &tenure.name));
        for (id, name) in holders.chain(events.values().map(|event| (event.table, &event.name))) {
            if ids.contains(&id) || names.contains(name) {
                ids.insert(id);
                names.insert(name.clone());
            }
        }
        if ids.len() + names.len() == known {
            return Ok(events);
        }
        let related = ids.iter().flat_map(|id| tenures.of(*id));
        for revision in related.flat_map(|tenure| [tenure.since].into_iter().chain(tenure.until)) {
            if revision > after && revisions.insert(revision) {
                read_events(view, revision, &mut events)?;
            }
        }
    }
}

fn read_events(view: &View, revision: u64, events: &mut BTreeMap<EventId, Event>) -> Result<(), StoreError> {
    for_each_event(view, revision, |id, table, change, reverted| {
        events.insert(id, Event { table: table.id, name: table.name, change, reverted });
    })
}

/// If a revision has named a table in the undo of a migration: the revision before that migration, and its last one.
pub(super) fn reverted_by(view: &View, revision: u64) -> Result<Option<(u64, u64)>, StoreError> {
    let mut found = None;
    for_each_event(view, revision, |_, _, _, reverted| found = found.or(reverted))?;
    Ok(found)
}

fn for_each_event(
    view: &View,
    revision: u64,
    mut visit: impl FnMut(EventId, Table, TableChange, Option<(u64, u64)>),
) -> Result<(), StoreError> {
    let file = view.snapshot().file();
    let mut records = Records::new(view.snapshot(), revision - 1)?;
    let (mut number, mut reverted) = (0, None);
    while let Some(record) = records.next()?.filter(|record| record.head.revision == revision) {
        record.for_each(file, |logged| {
            if let Logged::Table { change: TableChange::Undo, schema: revisions, .. } = logged {
                reverted = Some(decode(file, revisions)?);
            } else if let Logged::Table { change, schema, .. } = logged
                && matches!(change, TableChange::Dropped | TableChange::Created | TableChange::Replaced)
            {
                visit((revision, number), decode_table(file, schema)?, change, reverted);
                number += 1;
            }
            Ok(())
        })?;
    }
    Ok(())
}

impl View {
    /// The tables of which this one is a rebuild, newest first, each with its schema from before that migration.
    pub(in crate::history) fn predecessors(&self, table: &Table) -> Result<Vec<Arc<Table>>, StoreError> {
        let lineage = Lineage::read(self, &Tenures::of_all(self, 0)?, table.id, self.oldest())?;
        lineage.predecessors(table.id).filter_map(|succession| succession.committed_schema(self).transpose()).collect()
    }

    /// The other names of a table and its predecessors that the reader may know, with the id of each. The names that
    /// copies had during a rebuild are left out.
    pub fn former_names(&self, table: &Table) -> Result<BTreeSet<(u32, String)>, StoreError> {
        let tenures = Tenures::of_all(self, 0)?;
        let lineage = Lineage::read(self, &tenures, table.id, self.oldest())?;
        let mut names = BTreeSet::new();
        let mut id = table.id;
        let mut end = u64::MAX;
        for succession in lineage.predecessors(table.id).map(Some).chain([None]) {
            let start = succession.map_or(0, Succession::named_at);
            for tenure in tenures.of(id) {
                let is_within = tenure.until.is_some_and(|until| start < until && until <= end);
                if is_within && tenure.name != table.name && self.may_read_tenure(&tenures, id, &tenure.name)? {
                    names.insert((id, tenure.name.clone()));
                }
            }
            if let Some(succession) = succession {
                id = succession.old_id;
                end = succession.vacated_at();
            }
        }
        Ok(names)
    }
}

/// The columns of a primary key that is not the stored row id.
pub(in crate::history) fn primary_key(table: &Table) -> Vec<usize> {
    table.name_columns().chain(table.key_columns()).collect()
}

/// The columns that name a row in every version of its table.
pub(in crate::history) fn identity(table: &Table) -> Vec<usize> {
    Some(primary_key(table)).filter(|key| !key.is_empty()).unwrap_or_else(|| Vec::from_iter(table.id_column()))
}

/// The row of a table that has the primary key in these values, or else the id that such a row gets. `None` if
/// they have no valid key.
pub(in crate::history) fn locate(view: &View, table: &Table, values: &[Value]) -> Result<Option<RowKey>, StoreError> {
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
