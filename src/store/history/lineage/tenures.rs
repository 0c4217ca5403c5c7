//! The names that tables have had. They come from the stored schemas, so the change log is not searched.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use crate::tables::{decode_table, keys};
use crate::{StoreError, View};
use ddb_model::{Table, is_hidden};

/// A period in which a table had one name. A name that it had only within a transaction has no tenure.
pub(super) struct Tenure {
    pub(super) id: u32,
    pub(super) name: String,
    /// The revision of its first known schema. A restored table got its name later than that.
    pub(super) since: u64,
    /// The revision that renamed, dropped or moved the table; `None` if it still has the name.
    pub(super) until: Option<u64>,
}

/// The tenures of tables by their ids, oldest first.
#[derive(Default)]
pub(in crate::history) struct Tenures(BTreeMap<u32, Vec<Tenure>>);

impl Tenures {
    /// Reads the tenures of all tables that lasted beyond the revision `after`.
    pub(in crate::history) fn of_all(view: &View, after: u64) -> Result<Tenures, StoreError> {
        Tenures::read(view, 0..=u32::MAX, after)
    }

    /// Reads the tenures of one table.
    pub(super) fn of_table(view: &View, id: u32) -> Result<Tenures, StoreError> {
        Tenures::read(view, id..=id, 0)
    }

    fn read(view: &View, ids: RangeInclusive<u32>, after: u64) -> Result<Tenures, StoreError> {
        let snapshot = view.snapshot();
        let mut tenures = Tenures::default();
        for pair in snapshot.range(keys::schema(*ids.start(), 0), keys::schema(*ids.end(), u64::MAX))? {
            let (key, schema) = pair?;
            let until = keys::schema_end(&key);
            if until > Some(after.max(view.oldest())) {
                tenures.push(&decode_table(snapshot.file(), &schema)?, until);
            }
        }
        for table in snapshot.schemas.values() {
            if ids.contains(&table.id) && !is_hidden(&table.name) && table.view().is_none() {
                tenures.push(table, None);
            }
        }
        Ok(tenures)
    }

    /// Adds the next schema of a table, which held until a revision.
    fn push(&mut self, table: &Table, until: Option<u64>) {
        let tenures = self.0.entry(table.id).or_default();
        match tenures.last_mut() {
            Some(last) if last.name == table.name && last.until >= Some(table.revision) => last.until = until,
            _ => tenures.push(Tenure { id: table.id, name: table.name.clone(), since: table.revision, until }),
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Tenure> {
        self.0.values().flatten()
    }

    pub(super) fn of(&self, id: u32) -> &[Tenure] {
        self.0.get(&id).map_or(&[], Vec::as_slice)
    }

    /// The last period in which a table had a name.
    pub(super) fn last_named(&self, id: u32, name: &str) -> Option<&Tenure> {
        self.of(id).iter().rfind(|tenure| tenure.name == name)
    }

    /// The name that a table has now; `None` if it is gone.
    pub(in crate::history) fn current_name(&self, id: u32) -> Option<&str> {
        self.of(id).last().filter(|tenure| tenure.until.is_none()).map(|tenure| tenure.name.as_str())
    }
}
