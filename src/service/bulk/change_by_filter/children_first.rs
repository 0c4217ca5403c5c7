//! Deletes rows of a table that refers to itself, when a parent comes in an earlier batch than its children.
//!
//! A deletion goes by row id until such a key refuses a batch. The remaining rows are then deleted children first. The
//! refusal is stored under the batch's idempotency key, so a retry changes its order at the same batch.
//!
//! Two attempts can find different orders, so the last row of one's batch is no position in the other's order. The digest
//! of these batches therefore covers their rows, and an attempt advances only by batches with its own rows.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::time::Instant;

use super::BulkChange;
use crate::request::{blocking_trial, check_deadline, store_failure};
use ddb_memory::{Priority, admit};
use ddb_model::{Action, Applied, Code, Condition, Effect, Failure, Link, Reason, RowKey, TableRight};
use ddb_protocol::idempotency_key;
use ddb_store::View;

/// The most rows that are sorted.
const MAX_ROWS: usize = 1_000_000;

/// About the memory for sorting a row, besides its id.
const ROW_BYTES: usize = 200;

const UNCOUNTED: &str = "foreign keys and triggers may change more rows than were counted";

/// The rows that are left to delete.
struct Plan {
    ids: Vec<String>,
    /// The position of the rows that are in cycles, or ancestors of those. They come last, in one batch.
    cycles_start: usize,
    /// Whether `ids` has all remaining rows, children first.
    is_sorted: bool,
}

impl BulkChange {
    /// Whether a batch of a deletion was refused for a child in the same table. `RESTRICT` refuses in any batch.
    pub(super) fn is_blocked_by_own_row(&self, failure: &Failure) -> bool {
        let Some(Reason::StillReferenced { table, parent, constraint, .. }) = failure.reason() else { return false };
        self.is_deletion()
            && *table == self.table.name
            && parent.eq_ignore_ascii_case(table)
            && self.table.foreign_keys().any(|key| key.name == **constraint && key.on_delete == Action::NoAction)
    }

    /// Deletes the rows after `after`, whose first batch got `refusal`.
    #[crate::boxed]
    pub(super) async fn delete_children_first(
        &mut self,
        after: Option<RowKey>,
        refusal: Failure,
    ) -> Result<(), Failure> {
        // A dry run starts over, because the rows of its earlier batches still exist.
        let after = after.filter(|_| !self.dry_run);
        let view = if self.dry_run {
            self.changed.rows = 0;
            self.changed.transactions = 0;
            self.effects = Default::default();
            self.view.clone()
        } else {
            self.writer.session.read_latest(self.writer.deadline()).await?
        };
        let plan = match self.sort_rows(view, after.as_ref()).await? {
            Some(plan) => plan,
            None if self.dry_run || !self.has_key => return Err(refusal),
            // The refused batch is sent again, so that a retry finds a stored refusal in the new order too.
            None => {
                let (ids, _) = self.find_ids(after.as_ref(), self.batch_rows()).await?;
                Plan { cycles_start: ids.len(), ids, is_sorted: false }
            }
        };
        let mut start = 0;
        loop {
            let end = if start < plan.cycles_start {
                plan.cycles_start.min(start + self.batch_rows())
            } else {
                plan.ids.len()
            };
            let last = plan.is_sorted && end == plan.ids.len();
            let (applied, has_own_rows) = self.apply_sorted(&plan.ids[start..end], last).await?;
            let Some(through) = self.count_batch(applied)? else { return Ok(()) };
            if has_own_rows {
                start += plan.ids[start..].iter().position(|id| *id == through).map_or(0, |at| at + 1);
            }
            if !plan.is_sorted && start == plan.ids.len() {
                return Err(refusal);
            }
            self.reuse_disk_space(after.as_ref()).await?;
        }
    }

    /// The answer to the next batch, and whether that had these rows instead of those of another attempt.
    async fn apply_sorted(&mut self, ids: &[String], last: bool) -> Result<(Applied, bool), Failure> {
        // The refused batch has used a number too.
        let number = self.changed.transactions + 2;
        let write = self.batch(ids.to_vec(), last);
        let digest = idempotency_key(self.writer.key.as_bytes(), &write)?.digest;
        match self.apply(number, digest, write.clone()).await {
            Err(failure) if failure.code == Code::IdempotencyKeyReused => {
                let digest = self.writer.stored_digest(number).await?.ok_or(failure)?;
                Ok((self.apply(number, digest, write).await?, false))
            }
            // In a dry run, the children from earlier batches still exist.
            Err(failure) if self.dry_run && self.is_blocked_by_own_row(&failure) => {
                if self.table.has_triggers() || self.view.has_actions(&self.table, true).map_err(store_failure)? {
                    let mut warnings = self.writer.session.trace.warnings();
                    if !warnings.iter().any(|warning| warning == UNCOUNTED) {
                        warnings.push(UNCOUNTED.into());
                    }
                }
                let effect = Effect::Changed { rows: ids.len() as u64, through: ids.last().cloned(), last };
                Ok((Applied { revision: self.view.revision(), effect }, true))
            }
            answer => Ok((answer?, true)),
        }
    }

    /// Sorts the matching rows after `after` by their references in `view`; `None` if no order can be found.
    async fn sort_rows(&self, view: View, after: Option<&RowKey>) -> Result<Option<Plan>, Failure> {
        let rows = self.path.rows(self.writer.session.group(), &self.view, &self.table, after, &self.conditions);
        let rows = self.without_later_rows(rows);
        let table = view.table_to(TableRight::Write, &self.table.name)?;
        let conditions = self.conditions.clone();
        let batch_rows = self.batch_rows();
        let deadline = self.writer.deadline();
        blocking_trial(deadline, move || {
            let mut keys = Vec::new();
            for examined in rows {
                check_deadline(deadline)?;
                let Some((key, row)) = examined.map_err(store_failure)?.found else { continue };
                if Condition::all_pass(&conditions, &row) {
                    admit(Priority::Low, ROW_BYTES + 2 * key.0.len())?;
                    keys.push(key);
                }
                if keys.len() > MAX_ROWS {
                    return Ok(None);
                }
            }
            let links = view.links_to(&table).map_err(store_failure)?;
            let Some(parents) = find_parents(&view, &links, &keys, deadline)? else { return Ok(None) };
            let (order, cycles_start) = topological_order(&parents);
            let ids = order.iter().map(|row| keys[*row].text(&table)).collect();
            Ok((order.len() - cycles_start <= batch_rows).then_some(Plan { ids, cycles_start, is_sorted: true }))
        })
        .await
    }
}

/// For each of the ascending `keys`, the positions of its parents among them. `None` if another row keeps one from
/// being deleted, or if no index finds the children.
fn find_parents(
    view: &View,
    links: &[Arc<Link>],
    keys: &[RowKey],
    deadline: Instant,
) -> Result<Option<Vec<Vec<usize>>>, Failure> {
    let mut parents = vec![Vec::new(); keys.len()];
    for link in links {
        let is_own = link.parent.as_ref().is_some_and(|parent| parent.id == link.child.id);
        let blocks = match link.action(true) {
            Action::NoAction | Action::Restrict => true,
            Action::Cascade if is_own => false,
            _ => continue,
        };
        if link.children.is_none() {
            return Ok(None);
        }
        for (parent, key) in keys.iter().enumerate() {
            check_deadline(deadline)?;
            for child in view.children_of(link, key, keys.len() + 1).map_err(store_failure)? {
                admit(Priority::Low, ROW_BYTES)?;
                match keys.binary_search(&child).ok().filter(|_| is_own) {
                    Some(child) if child != parent => parents[child].push(parent),
                    None if blocks => return Ok(None),
                    _ => {}
                }
            }
        }
    }
    Ok(Some(parents))
}

/// Sorts rows before their parents by Kahn's algorithm, and returns the position of those that cycles leave unsorted.
fn topological_order(parents: &[Vec<usize>]) -> (Vec<usize>, usize) {
    let mut child_counts = vec![0_usize; parents.len()];
    for parent in parents.iter().flatten() {
        child_counts[*parent] += 1;
    }
    let mut leaves: BTreeSet<usize> = (0..parents.len()).filter(|row| child_counts[*row] == 0).collect();
    let mut order = Vec::with_capacity(parents.len());
    while let Some(row) = leaves.pop_first() {
        order.push(row);
        for &parent in &parents[row] {
            child_counts[parent] -= 1;
            if child_counts[parent] == 0 {
                leaves.insert(parent);
            }
        }
    }
    let cycles_start = order.len();
    order.extend((0..parents.len()).filter(|row| child_counts[*row] > 0));
    (order, cycles_start)
}
