//! Tells whether today's tables are copies of earlier ones, and whether they have their rowids. One revision may have
//! copied thousands of tables, so what is read of it is kept for all of them.
//!
//! A copy by a user may renumber its rows, in whatever way it took the place of the original. Only the copy that an undo
//! makes is known to keep them. So that question goes back from today's table through such copies.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use super::successions::{Lineage, reverted_by};
use crate::history::past_schemas::schemas_after;
use crate::{StoreError, View};
use ddb_model::Table;

/// What a revision has reverted.
#[derive(Default)]
struct Reverted {
    /// The revision before the migration.
    start: u64,
    /// By its name before the migration: the id of each table, and whether the migration may have renumbered its rows.
    tables: BTreeMap<String, (u32, bool)>,
}

impl Reverted {
    /// It has no tables if the revision is no undo of a migration in the history.
    fn read(view: &View, revision: u64) -> Result<Reverted, StoreError> {
        let Some((start, end)) = reverted_by(view, revision)?.filter(|(start, _)| *start >= view.oldest()) else {
            return Ok(Reverted::default());
        };
        debug_assert!(end < revision);
        let tables = view.summarize(start, end)?.tables.into_iter().filter_map(|(id, table)| {
            let is_renumbered = table.unnamed_at.is_some() || table.rows.has_inserts && table.rows.has_deletes;
            Some((table.before?.name.clone(), (id, is_renumbered)))
        });
        Ok(Reverted { start, tables: tables.collect() })
    }
}

/// The descent of tables from those of one revision.
pub struct Ancestry<'v> {
    pub(super) view: &'v View,
    pub(super) after: u64,
    /// With the ids of the tables that exist. It is read for the first table that has another id.
    lineage: Option<(Lineage, BTreeSet<u32>)>,
    reverted: BTreeMap<u64, Reverted>,
}

impl<'v> Ancestry<'v> {
    /// For the tables as of the revision `after`.
    pub fn new(view: &'v View, after: u64) -> Ancestry<'v> {
        Ancestry { view, after, lineage: None, reverted: BTreeMap::new() }
    }

    /// The copies that lead from one table to another, each with the revision at which it got its name. `None` if they
    /// do not lead there, or if one of the originals lives on.
    pub(super) fn copies(&mut self, earlier: u32, later: u32) -> Result<Option<Vec<(u32, u64)>>, StoreError> {
        if earlier == later {
            return Ok(Some(Vec::new()));
        }
        let (lineage, live) = match &mut self.lineage {
            Some(known) => known,
            unread => unread.insert((Lineage::of_all(self.view, self.after)?, self.view.live_ids())),
        };
        let (mut copies, mut id) = (Vec::new(), earlier);
        for succession in lineage.successors(earlier, self.after) {
            if id == later || live.contains(&id) {
                break;
            }
            id = succession.new_id;
            copies.push((id, succession.named_at()));
        }
        Ok((id == later).then_some(copies))
    }

    /// Whether `present` is the table `earlier`, or has taken its place in rebuilds.
    pub fn descends_from(&mut self, earlier: u32, present: &Table) -> Result<bool, StoreError> {
        Ok(self.copies(earlier, present.id)?.is_some())
    }

    /// The last revision at which the rows of the table `earlier` had the rowids that they have in `present`. It is 0 if
    /// there is none, and `u64::MAX` if no revision is an exception.
    pub fn rowids_kept_until(&mut self, earlier: u32, present: &Table) -> Result<u64, StoreError> {
        let view = self.view;
        let mut id = present.id;
        let mut until = u64::MAX;
        while id != earlier {
            let stored = schemas_after(view.snapshot(), id, view.oldest())?.next().transpose()?;
            let first = stored.as_ref().or((id == present.id).then_some(present));
            let Some(first) = first.filter(|first| view.has_in_history(first.revision)) else { return Ok(0) };
            let reverted = match self.reverted.entry(first.revision) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(unread) => unread.insert(Reverted::read(view, first.revision)?),
            };
            let Some(&(original, is_renumbered)) = reverted.tables.get(&first.name) else { return Ok(0) };
            // The copy has the rowids from before that migration, which may have moved rows to others.
            if is_renumbered {
                until = until.min(reverted.start);
            }
            id = original;
        }
        Ok(until)
    }
}
