//! Finds the rows that an undo cannot revert because of a foreign key: their parent is gone, or they have children.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_128;

use super::invert_changes::Judge;
use super::plan_memory::PlanMemory;
use super::precheck::UndoError;
use super::revert::Revert;
use super::select_changes::{RowHash, row_hash};
use crate::tables::{Batch, ExistingKeyCache};
use ddb_model::{Link, RowKey, Value};

/// A conflict causes others at most this often; any that remain are refused by the write.
const MAX_PASSES: usize = 100;

/// So many children of a parent are read before their memory is charged.
const FIRST_CHILDREN: usize = 1_024;

/// The key that holds a row, and whether the row is its parent.
pub(super) type KeyConflict = (Arc<Link>, bool);

/// A hash of a foreign key with the values of one parent.
type ParentKey = u128;

/// What must be so for a row to be reverted. A row whose parents exist and stay has none.
struct Requirement {
    row: RowHash,
    link: Arc<Link>,
    key: ParentKey,
    side: Side,
}

enum Side {
    /// The row gets this parent, which may exist now.
    Child { has_parent: bool },
    /// The row gives up the key, to which these rows refer now.
    Parent { children: Vec<RowHash> },
}

/// What foreign keys mean for an undo.
#[derive(Default)]
pub(super) struct KeyFindings {
    /// The rows that cannot be reverted, even if all others are.
    pub(super) conflicts: BTreeMap<RowHash, KeyConflict>,
    /// Whether some row can only be reverted together with another.
    pub(super) has_dependencies: bool,
}

#[derive(Default)]
struct Effects {
    /// The children of removed keys that the undo does not write, and the rows with a conflict.
    staying: BTreeSet<RowHash>,
    /// The keys that rows get, and those that they give up.
    added: BTreeMap<ParentKey, RowHash>,
    removed: BTreeMap<ParentKey, RowHash>,
    requirements: Vec<Requirement>,
}

fn parent_key(link: &Link, key: &[u8]) -> ParentKey {
    xxh3_128(&[&link.child.id.to_le_bytes(), link.key.name.as_bytes(), &[0], key].concat())
}

/// The key of the parent that a row will refer to; `None` if it will have none.
fn target_parent(link: &Link, revert: &Revert) -> Option<Vec<u8>> {
    let values = link.child_values(&revert.key, revert.target.as_ref()?);
    (!values.contains(&Value::Null)).then(|| link.key_of_parent(&values).unwrap_or_default())
}

/// The children of a parent, or enough of them to show that there are more than `most`.
fn children(
    batch: &Batch<'_>,
    link: &Link,
    parent: &[Value],
    most: usize,
    memory: &mut PlanMemory<'_>,
) -> Result<Vec<RowHash>, UndoError> {
    let mut limit = FIRST_CHILDREN;
    loop {
        let keys = batch.children(link, parent, limit)?.keys();
        if keys.len() < limit || limit > most {
            memory.charge_items::<[RowHash; 2]>(keys.len())?;
            return Ok(keys.iter().map(|child| row_hash(link.child.id, &child.0)).collect());
        }
        memory.charge(2 * keys.iter().map(|key| size_of::<RowKey>() + key.0.len()).sum::<usize>())?;
        limit *= 2;
    }
}

impl Effects {
    fn require(&mut self, requirement: Requirement, memory: &mut PlanMemory<'_>) -> Result<(), UndoError> {
        memory.charge_items::<Requirement>(1)?;
        self.requirements.push(requirement);
        Ok(())
    }

    /// Notes it if a row gets a parent that does not exist now.
    fn add_child(
        &mut self,
        batch: &Batch<'_>,
        link: &Arc<Link>,
        revert: &Revert,
        memory: &mut PlanMemory<'_>,
    ) -> Result<(), UndoError> {
        let values = |row: &Vec<Value>| link.child_values(&revert.key, row);
        if revert.current.as_ref().map(|row| values(&row.values)) != revert.target.as_ref().map(values)
            && let Some(parent) = target_parent(link, revert)
            && let key = parent_key(link, &parent)
            && !batch.has_parent_key(link, parent)?
        {
            let side = Side::Child { has_parent: false };
            self.require(Requirement { row: revert.hash(), link: link.clone(), key, side }, memory)?;
        }
        Ok(())
    }

    /// Notes the key that a parent gets, and the one that it gives up. The undo has at most `rows` rows.
    fn add_parent(
        &mut self,
        batch: &Batch<'_>,
        link: &Arc<Link>,
        revert: &Revert,
        rows: usize,
        memory: &mut PlanMemory<'_>,
    ) -> Result<(), UndoError> {
        let row = revert.hash();
        let current = revert.current.as_ref().map(|row| &row.values);
        let [old, new] = [current, revert.target.as_ref()].map(|values| Some(link.parent_values(&revert.key, values?)));
        let key_of = |values: &Option<Vec<Value>>| Some(parent_key(link, &link.parent_key(values.as_ref()?)?));
        if key_of(&old) == key_of(&new) {
            return Ok(());
        }
        memory.charge_items::<(ParentKey, RowHash)>(old.iter().chain(&new).count())?;
        self.added.extend(key_of(&new).map(|key| (key, row)));
        let Some((key, old)) = key_of(&old).zip(old) else { return Ok(()) };
        self.removed.insert(key, row);
        let children = children(batch, link, &old, rows, memory)?;
        if !children.is_empty() {
            self.staying.extend(&children);
            self.require(Requirement { row, link: link.clone(), key, side: Side::Parent { children } }, memory)?;
        }
        Ok(())
    }

    fn is_met(&self, Requirement { key, side, .. }: &Requirement) -> bool {
        let is_reverted = |row: &RowHash| !self.staying.contains(row);
        self.added.get(key).is_some_and(is_reverted)
            || match side {
                Side::Child { has_parent } => *has_parent && !self.removed.get(key).is_some_and(is_reverted),
                // One that is reverted has its own requirement.
                Side::Parent { children } => children.iter().all(is_reverted),
            }
    }
}

pub(super) fn check_foreign_keys(judge: &mut Judge, memory: &mut PlanMemory<'_>) -> Result<KeyFindings, UndoError> {
    if !judge.has_keys()? {
        return Ok(KeyFindings::default());
    }
    let view = judge.view.clone();
    let mut links = BTreeMap::new();
    for table in judge.survey.tables.values() {
        links.insert(table.id, view.links(table)?);
    }
    let mut known = ExistingKeyCache::default();
    let batch = Batch::new(view.snapshot(), &mut known, 0);
    let mut effects = Effects::default();
    let mut walk = judge.walk();
    while let Some(revert) = judge.next_revert(&mut walk)? {
        for link in &links[&revert.table.id].parents {
            effects.add_child(&batch, link, &revert, memory)?;
        }
        for link in &links[&revert.table.id].children {
            effects.add_parent(&batch, link, &revert, judge.survey.changes, memory)?;
        }
    }
    // Only now is it known which parents go away.
    walk = judge.walk();
    while !effects.removed.is_empty()
        && let Some(revert) = judge.next_revert(&mut walk)?
    {
        effects.staying.remove(&revert.hash());
        for link in &links[&revert.table.id].parents {
            let key = target_parent(link, &revert).map(|parent| parent_key(link, &parent));
            if let Some(key) = key.filter(|key| effects.removed.contains_key(key)) {
                let side = Side::Child { has_parent: true };
                effects.require(Requirement { row: revert.hash(), link: link.clone(), key, side }, memory)?;
            }
        }
    }
    let mut conflicts = BTreeMap::new();
    for _ in 0..MAX_PASSES {
        let before = conflicts.len();
        for requirement in &effects.requirements {
            if !effects.is_met(requirement) && effects.staying.insert(requirement.row) {
                memory.charge_items::<([RowHash; 3], KeyConflict)>(1)?;
                conflicts.insert(
                    requirement.row,
                    (requirement.link.clone(), matches!(requirement.side, Side::Parent { .. })),
                );
            }
        }
        if conflicts.len() == before {
            break;
        }
    }
    Ok(KeyFindings { conflicts, has_dependencies: !effects.requirements.is_empty() })
}
