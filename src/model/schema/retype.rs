//! Changes of a column's type: how old values are read, and the schema that waits until all rows fit it.
//!
//! The column gets a new id. Rows keep their values under the old id, and the values are converted when read, so no row
//! is rewritten. First all rows are checked in steps. Until that is done the old schema stays in effect, and writes
//! have to fit both schemas.

use serde::{Deserialize, Serialize};

use crate::value::Misfit;
use crate::{Column, ColumnType, Index, IndexState, Reason, Refusal, Table, Value};

/// How often a column can change its type while its table has rows: the oldest values are read through all changes.
const MOST_CHANGES: usize = 100;

/// A change of type that stored values went through.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Conversion {
    /// The column id under which rows store the values.
    was: u32,
    /// The column id after the change.
    is: u32,
    /// The types before and after.
    from: ColumnType,
    to: ColumnType,
}

/// The parts of a schema that release 0.1 does not know.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retype {
    /// The changes of type so far, by their old id.
    conversions: Vec<Conversion>,
    /// The last change that had to check rows.
    waits: Waits,
    /// Whether `SELECT *` leaves out the row id.
    hides_ids: bool,
}

/// The state of a change that has to check all rows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
enum Waits {
    #[default]
    No,
    /// The next schema, which takes effect once all rows fit it.
    For(Box<Awaited>),
    /// A row did not fit.
    Refused(Refusal),
    /// As `For`, with the id of the next schema's expiry column. Since edition 3.
    ForWithTtl(Box<Awaited>, Option<u32>),
}

/// A schema that takes effect once all rows fit it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Awaited {
    table: Table,
    conversions: Vec<Conversion>,
}

/// A value that does not fit the new type of its column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unfit {
    /// The column's name.
    pub column: String,
    /// The type.
    pub kind: ColumnType,
    /// The value.
    pub value: Misfit,
}

impl Table {
    /// Changes a column's type; `empty` says that the table has no rows.
    pub(crate) fn retype_column(&mut self, name: &str, kind: ColumnType, empty: bool) -> Result<(), Refusal> {
        let place = self.column(name)?;
        self.refuse_if_exact("change the type of a column in place")?;
        let old = self.columns[place].clone();
        if old.kind == kind {
            return Ok(());
        }
        if self.is_id_column(name) {
            return Err(Reason::IdRetyped {}.into());
        }
        self.check_retypable(old.id)?;
        let holds = |index: &&Index| index.columns.contains(&old.id);
        if let Some(index) = self.indexes.iter().find(holds).filter(|_| !kind.may_be_indexed()) {
            return Err(Reason::IndexedRetyped { column: name.into(), kind, index: index.name.clone() }.into());
        }
        if self.history(old.id).len() >= MOST_CHANGES {
            return Err(Reason::RetypedTooOften { column: name.into(), most: MOST_CHANGES as u64 }.into());
        }
        let default = old.default.map(|value| value.converted(old.kind, kind)).transpose();
        let default = default.map_err(|value| Reason::DefaultUnfit { column: name.into(), kind, value })?;
        let default = default.filter(|value| *value != Value::Null);
        let conversions = Conversion { was: old.id, is: self.next_column, from: old.kind, to: kind };
        self.next_column += 1;
        let at = self.retype.conversions.partition_point(|own| own.was < conversions.was);
        self.retype.conversions.insert(at, conversions);
        self.ttl = self.ttl.filter(|id| *id != old.id);
        if empty {
            *self = self.with_keys_after(&[conversions]);
        }
        self.columns[place] = Column { id: conversions.is, kind, default, ..old };
        for index in self.indexes.iter_mut().filter(|index| index.columns.contains(&conversions.was)) {
            index.columns.iter_mut().filter(|id| **id == conversions.was).for_each(|id| *id = conversions.is);
            // Its entries encode values of the old type.
            if !index.is_failed() {
                index.id = self.next_index;
                index.state = if empty { IndexState::Ready } else { IndexState::Building };
                self.next_index += 1;
            }
        }
        Ok(())
    }

    /// The changes of type that led to column `id`, as positions, the latest first.
    fn history(&self, mut id: u32) -> Vec<usize> {
        let conversions = &self.retype.conversions;
        let before = || {
            let at = conversions.iter().position(|own| own.is == id)?;
            id = conversions[at].was;
            Some(at)
        };
        std::iter::from_fn(before).collect()
    }

    /// The id that column `id` had before its last change of type, with the types before and after.
    pub(crate) fn converted_from(&self, id: u32) -> Option<(u32, (ColumnType, ColumnType))> {
        let conversion = self.retype.conversions.iter().find(|own| own.is == id)?;
        Some((conversion.was, (conversion.from, conversion.to)))
    }

    /// Forgets the changes of type of column `id`, which is dropped.
    pub(crate) fn forget_history(&mut self, id: u32) {
        let mut places = self.history(id);
        places.sort_unstable();
        for at in places.into_iter().rev() {
            self.retype.conversions.remove(at);
        }
    }

    /// Whether the recorded changes of type satisfy the invariants that reading relies on.
    pub(crate) fn history_is_sound(&self) -> bool {
        let conversions = &self.retype.conversions;
        conversions.is_sorted_by(|a, b| a.was < b.was)
            && conversions.iter().all(|own| own.was < own.is && own.is < self.next_column)
    }

    /// Forgets all changes of type, when the table has no rows.
    pub(crate) fn forget_values(&mut self) {
        self.retype.conversions.clear();
    }

    /// Whether column `id` changed its type while there were rows.
    pub(crate) fn was_retyped(&self, id: u32) -> bool {
        self.retype.conversions.iter().any(|own| own.is == id)
    }

    /// The position of the column with this id.
    pub fn place_of(&self, id: u32) -> Option<usize> {
        // Most columns are at their declared position.
        let own_place = self.columns.get(id as usize).is_some_and(|column| column.id == id);
        if own_place { Some(id as usize) } else { self.columns.iter().position(|column| column.id == id) }
    }

    /// Whether no column was dropped or retyped before another: then rows store all values in column order, each under
    /// its position.
    pub fn is_as_declared(&self) -> bool {
        self.columns.iter().zip(0..).all(|(column, place)| column.id == place)
    }

    /// Whether rows store each column as it is read, by ascending ids. Dropping a column keeps that; retyping one may
    /// not, and neither do columns that only a query has added.
    pub fn is_stored_in_order(&self) -> bool {
        let ids = self.columns.iter().map(|column| column.id);
        self.retype.conversions.is_empty() && ids.chain([self.next_column]).is_sorted()
    }

    /// Converts a value that a row stores under an old column id. Returns the column's position and the converted
    /// value, or `None` if the column was dropped.
    ///
    /// # Errors
    /// A value that does not fit. No row has one, as all were checked.
    pub fn carried(&self, id: u32, value: Value) -> Result<Option<(usize, Value)>, Misfit> {
        carried(self, &self.retype.conversions, id, value).map_err(|(_, value)| value)
    }

    /// The same schema, with row ids left out of `SELECT *`.
    #[must_use]
    pub fn hiding_ids(mut self) -> Table {
        self.retype.hides_ids = true;
        self
    }

    /// Whether `SELECT *` leaves out the row id.
    pub fn hides_ids(&self) -> bool {
        self.retype.hides_ids
    }

    /// The part that is stored beside the schema, unless it is empty.
    pub fn retype(&self) -> Option<&Retype> {
        Some(&self.retype).filter(|own| **own != Retype::default())
    }

    /// The same schema with the separately stored part.
    #[must_use]
    pub fn with(self, retype: Retype) -> Table {
        Table { retype, ..self }
    }

    /// The schema that is waiting for rows to be checked.
    pub fn awaited(&self) -> Option<&Awaited> {
        match &self.retype.waits {
            Waits::For(awaited) | Waits::ForWithTtl(awaited, _) => Some(awaited),
            Waits::No | Waits::Refused(_) => None,
        }
    }

    pub(super) fn awaited_table_mut(&mut self) -> Option<&mut Table> {
        match &mut self.retype.waits {
            Waits::For(awaited) | Waits::ForWithTtl(awaited, _) => Some(&mut awaited.table),
            Waits::No | Waits::Refused(_) => None,
        }
    }

    /// Forgets why the last change that had to check rows failed.
    pub fn forget_refusal(&mut self) {
        if self.retype_refusal().is_some() {
            self.retype.waits = Waits::No;
        }
    }

    /// Why the last change that had to check rows failed.
    pub fn retype_refusal(&self) -> Option<&Refusal> {
        match &self.retype.waits {
            Waits::Refused(why) => Some(why),
            Waits::No | Waits::For(_) | Waits::ForWithTtl(..) => None,
        }
    }

    /// Refuses a change of the schema while another one is waiting.
    ///
    /// # Errors
    /// `bad_request`.
    pub fn check_settled(&self) -> Result<(), Refusal> {
        match self.awaited() {
            None if self.unchecked().next().is_some() => {
                Err(Reason::ConstraintsChanging { table: self.name.clone() }.into())
            }
            None => Ok(()),
            Some(_) => Err(Reason::TypesChanging { table: self.name.clone() }.into()),
        }
    }

    /// Whether rows of `before` have to fit other types in this schema.
    pub fn retypes(&self, before: &Table) -> bool {
        self.retype.conversions.iter().any(|own| !before.retype.conversions.contains(own))
    }

    /// This schema while rows are checked against `next`.
    #[must_use]
    pub fn awaiting(&self, mut next: Table) -> Table {
        let (next_column, next_index) = (next.next_column, next.next_index);
        let conversions = std::mem::take(&mut next.retype).conversions;
        let waits = Waits::For(Box::new(Awaited { table: next, conversions }));
        let retype = Retype { waits, ..self.retype.clone() };
        Table { next_column, next_index, retype, ..self.clone() }
    }

    /// As `awaiting`; the expiry of `next` takes effect with it, where `awaiting` keeps the current one.
    #[must_use]
    pub fn awaiting_with_ttl(&self, next: Table) -> Table {
        let (ttl, mut table) = (next.ttl, self.awaiting(next));
        if let Waits::For(awaited) = std::mem::take(&mut table.retype.waits) {
            table.retype.waits = Waits::ForWithTtl(awaited, ttl);
        }
        table
    }

    /// The schema that was waiting, in effect from `revision` on.
    pub fn arrived(&self, revision: u64) -> Option<Table> {
        let Awaited { mut table, conversions } = self.awaited()?.clone();
        // Rows written in the meantime have no values for the columns that it adds.
        for column in table.columns.iter_mut().filter(|column| column.since == table.revision) {
            column.since = revision;
        }
        for index in table.indexes.iter_mut().filter(|index| !index.is_failed()) {
            let own = self.indexes.iter().find(|own| own.id == index.id);
            index.state = own.map_or(IndexState::Ready, |own| own.state.clone());
        }
        let ttl = if let Waits::ForWithTtl(_, ttl) = self.retype.waits { ttl } else { self.ttl };
        let ttl = ttl.filter(|id| table.place_of(*id).is_some());
        let mut table = table.with_keys_after(&conversions);
        table.edit_source(super::source::TableSource::discard_texts);
        Some(Table { revision, retype: Retype { conversions, waits: Waits::No, ..self.retype }, ttl, ..table })
    }

    /// The schema with the new ids of columns in its foreign keys. Only those that are not enforced have such columns.
    fn with_keys_after(&self, conversions: &[Conversion]) -> Table {
        let follow =
            |id: &mut u32| *id = conversions.iter().fold(*id, |id, own| if own.was == id { own.is } else { id });
        self.with_keys(|key| key.columns.iter_mut().for_each(follow))
    }

    /// This schema, kept because a row did not fit the next one.
    #[must_use]
    pub fn stays(&self, why: Refusal) -> Table {
        let retype = Retype { waits: Waits::Refused(why), ..self.retype.clone() };
        Table { retype, ..self.clone() }
    }

    /// Whether no index has entries.
    pub fn has_no_entries(&self) -> bool {
        self.indexes.is_empty() && self.awaited().is_none()
    }

    /// The ids of all indexes that have entries, in order.
    pub fn holding_indexes(&self) -> Vec<u32> {
        let new = self.awaited().into_iter().flat_map(move |awaited| awaited.new_indexes(self));
        let own = self.indexes.iter().filter(|index| !index.is_failed());
        let mut ids: Vec<u32> = own.chain(new).map(|index| index.id).collect();
        ids.sort_unstable();
        ids
    }
}

impl Awaited {
    /// The schema.
    pub fn table(&self) -> &Table {
        &self.table
    }

    /// Its indexes that the current schema `now` does not have; they are built while rows are checked.
    pub fn new_indexes<'a>(&'a self, now: &'a Table) -> impl Iterator<Item = &'a Index> {
        let is_new = move |index: &&Index| !index.is_failed() && now.indexes.iter().all(|own| own.id != index.id);
        self.table.indexes.iter().filter(is_new)
    }

    /// The values of a row after the change; `values` are those in the current schema `now`.
    ///
    /// # Errors
    /// The first value that does not fit.
    pub fn values(&self, now: &Table, values: &[Value]) -> Result<Vec<Value>, Unfit> {
        let mut all = self.table.defaults();
        for (column, value) in now.columns.iter().zip(values) {
            let carried = carried(&self.table, &self.conversions, column.id, value.clone());
            let unfit = |(kind, value)| Unfit { column: column.name.clone(), kind, value };
            if let Some((place, value)) = carried.map_err(unfit)? {
                all[place] = value;
            }
        }
        Ok(all)
    }
}

/// The position and the converted value, in `table`, of a value of column `id` after these changes of type.
fn carried(
    table: &Table,
    conversions: &[Conversion],
    mut id: u32,
    mut value: Value,
) -> Result<Option<(usize, Value)>, (ColumnType, Misfit)> {
    loop {
        if let Some(place) = table.place_of(id) {
            return Ok(Some((place, value)));
        }
        let Ok(at) = conversions.binary_search_by_key(&id, |own| own.was) else { return Ok(None) };
        let Conversion { is, from, to, .. } = conversions[at];
        value = value.converted(from, to).map_err(|value| (to, value))?;
        id = is;
    }
}
