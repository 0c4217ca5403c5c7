//! Finds the rows that an undo cannot revert because of a foreign key: their parent is gone, or they have children.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_128;

use super::invert_changes::{Judge, Revert, Verdict};
use super::select_changes::{RowHash, row_hash};
use crate::StoreError;
use crate::tables::{Batch, ExistingKeyCache, Links};
use ddb_model::{Link, Value};

/// A conflict causes others at most this often; any that remain are refused by the write.
const MAX_PASSES: usize = 100;

/// The key that holds a row, and whether the row is its parent.
pub(super) type KeyConflict = (Arc<Link>, bool);

/// A hash of a foreign key with the values of one parent.
type ParentKey = u128;

/// What must be so for a row to be reverted.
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

#[derive(Default)]
struct Effects {
    reverted: BTreeSet<RowHash>,
    /// The keys that rows get, and those that they give up.
    added: BTreeMap<ParentKey, RowHash>,
    removed: BTreeMap<ParentKey, RowHash>,
    requirements: Vec<Requirement>,
}

fn parent_key(link: &Link, key: &[u8]) -> ParentKey {
    xxh3_128(&[&link.child.id.to_le_bytes(), link.key.name.as_bytes(), &[0], key].concat())
}

impl Effects {
    fn add(&mut self, batch: &Batch<'_>, links: &Links, revert: &Revert) -> Result<(), StoreError> {
        let (row, current) = (revert.hash(), revert.current.as_ref().map(|row| &row.values));
        self.reverted.insert(row);
        for link in &links.parents {
            let Some(values) = revert.target.as_ref().map(|values| link.child_values(&revert.key, values)) else {
                continue;
            };
            if !values.contains(&Value::Null) {
                let key = link.key_of_parent(&values).unwrap_or_default();
                let (key, side) =
                    (parent_key(link, &key), Side::Child { has_parent: batch.has_parent_key(link, key)? });
                self.requirements.push(Requirement { row, link: link.clone(), key, side });
            }
        }
        for link in &links.children {
            let [old, new] =
                [current, revert.target.as_ref()].map(|values| Some(link.parent_values(&revert.key, values?)));
            let key_of = |values: &Option<Vec<Value>>| Some(parent_key(link, &link.parent_key(values.as_ref()?)?));
            if key_of(&old) == key_of(&new) {
                continue;
            }
            self.added.extend(key_of(&new).map(|key| (key, row)));
            let Some((key, old)) = key_of(&old).zip(old) else { continue };
            self.removed.insert(key, row);
            let children: Vec<RowHash> =
                batch.children(link, &old, usize::MAX)?.iter().map(|child| row_hash(link.child.id, &child.0)).collect();
            if !children.is_empty() {
                self.requirements.push(Requirement { row, link: link.clone(), key, side: Side::Parent { children } });
            }
        }
        Ok(())
    }

    fn is_met(&self, Requirement { key, side, .. }: &Requirement) -> bool {
        let is_reverted = |row: &RowHash| self.reverted.contains(row);
        self.added.get(key).is_some_and(is_reverted)
            || match side {
                Side::Child { has_parent } => *has_parent && !self.removed.get(key).is_some_and(is_reverted),
                // One that is reverted has its own requirement.
                Side::Parent { children } => children.iter().all(is_reverted),
            }
    }
}

/// The rows that cannot be reverted, even if all others are.
pub(super) fn find_key_conflicts(judge: &mut Judge) -> Result<BTreeMap<RowHash, KeyConflict>, StoreError> {
    let mut conflicts = BTreeMap::new();
    if !judge.has_keys()? {
        return Ok(conflicts);
    }
    let (view, mut known, mut walk) = (judge.view.clone(), ExistingKeyCache::default(), judge.walk());
    let (batch, mut effects, mut links) =
        (Batch::new(view.snapshot(), &mut known, 0), Effects::default(), BTreeMap::new());
    while let Some(verdicts) = judge.next(&mut walk)? {
        for revert in verdicts.into_iter().filter_map(Verdict::into_revert) {
            let links = match links.entry(revert.table.id) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert(view.links(&revert.table)?),
            };
            effects.add(&batch, links, &revert)?;
        }
    }
    for _ in 0..MAX_PASSES {
        let before = conflicts.len();
        for requirement in &effects.requirements {
            if !effects.is_met(requirement) && effects.reverted.remove(&requirement.row) {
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
    Ok(conflicts)
}
