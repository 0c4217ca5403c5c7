//! Follows foreign keys from table to table, to find those whose writes can affect each other.

use std::collections::BTreeSet;

use crate::tables::{decode, keys};
use crate::{StoreError, View};

impl View {
    /// Adds the tables that these refer to, directly or not.
    pub fn add_ancestors(&self, names: &mut BTreeSet<String>) {
        let mut pending: Vec<String> = names.iter().cloned().collect();
        while let Some(name) = pending.pop() {
            for table in self.named_ignoring_case(&name) {
                let parents = table.foreign_keys().filter(|key| key.is_enforced).map(|key| key.table.clone());
                pending.extend(parents.filter(|parent| names.insert(parent.clone())));
            }
        }
    }

    /// Adds the tables that refer to these, or that their triggers use, directly or not.
    pub fn add_descendants(&self, names: &mut BTreeSet<String>) -> Result<(), StoreError> {
        let (snapshot, mut pending): (_, Vec<String>) = (self.snapshot(), names.iter().cloned().collect());
        while let Some(name) = pending.pop() {
            let children: Option<BTreeSet<String>> =
                snapshot.look(&keys::referrers(&name), |record| decode(snapshot.file(), record))?;
            pending.extend(children.into_iter().flatten().filter(|child| names.insert(child.clone())));
            for table in self.has_triggers().then(|| self.named_ignoring_case(&name)).into_iter().flatten() {
                let used = table.triggers().flat_map(|trigger| trigger.tables.iter().cloned());
                pending.extend(used.filter(|name| names.insert(name.clone())));
            }
        }
        Ok(())
    }
}
