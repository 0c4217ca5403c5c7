//! Checks all rows of an undo before any is written.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::invert_changes::{Judge, SKIP, Verdict};
use super::key_conflicts::{KeyConflict, KeyFindings, check_foreign_keys};
use super::plan_memory::PlanMemory;
use super::revert::Revert;
use super::select_changes::{RowHash, Survey};
use super::transactions::Reverts;
use super::unique_order::{Claim, Ordered, UniqueValues, Waiter, taken};
use crate::{StoreError, View};
use ddb_model::{Code, Failure, MAX_TRANSACTION_BYTES, Need, ShardId, Table};

/// What to revert.
#[derive(Clone, Debug)]
pub struct UndoScope {
    /// The first revision; without `to`, any revision of the command to revert.
    pub from: u64,
    /// The last revision.
    pub to: Option<u64>,
    /// Only changes of this table.
    pub table: Option<String>,
    /// Only changes by this user.
    pub by: Option<String>,
    /// Whether rows with a conflict are left as they are, instead of refusing the undo.
    pub skips_conflicts: bool,
    /// What the first shard has found, if this is one of several that have the rows.
    pub part: Option<SelectedCommand>,
}

/// The command of a revision, as the shard that wrote that knows it.
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct SelectedCommand {
    /// Its first revision.
    pub first: u64,
    /// Its user.
    pub by: Option<String>,
}

/// Why there is no plan.
#[derive(Debug, thiserror::Error)]
pub enum UndoError {
    /// The changes cannot be reverted.
    #[error(transparent)]
    Refused(#[from] Failure),
    /// These shards may have changes of it, and each has to plan its part.
    #[error("the changes are in several shards")]
    Spread(SelectedCommand, BTreeSet<ShardId>),
    /// The store's file cannot be read, or is damaged.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// An undo whose rows have all been checked.
pub struct UndoPlan {
    /// The number of rows to revert.
    pub rows: u64,
    /// How many of them will have expired, and the table of one.
    pub expired: Option<(u64, String)>,
    /// The number of rows that are left as they are because of a conflict.
    pub conflicts: u64,
    /// If the range has only a part of some command: advice on one that has them whole.
    pub cut: Option<String>,
    /// In one of several shards: the error if no other has rows to revert either.
    pub refusal: Option<Failure>,
    /// The shards of its tables.
    pub shards: BTreeSet<ShardId>,
    /// The names of the triggers of its tables, which do not fire.
    pub triggers: BTreeSet<String>,
    /// The transactions.
    pub reverts: Reverts,
    /// What people should see before they confirm it.
    pub sample: UndoSample,
}

/// How often the rows are checked at most, if skipped rows keep causing further conflicts.
const MAX_PASSES: usize = 8;

/// How many rows a sample has.
const SAMPLE_ROWS: usize = 10;

/// What an undo concerns.
#[derive(Default)]
pub struct UndoSample {
    /// The time of the first selected change in milliseconds since 1970, and its user.
    pub first_write: Option<(u64, String)>,
    /// The number of rows by table.
    pub tables: BTreeMap<String, u64>,
    /// What happens to the first rows.
    pub rows: Vec<String>,
    /// The warnings about columns that are gone.
    pub warnings: Vec<String>,
    /// The rebuilt tables in which a row has another row id than it had.
    pub renumbered: BTreeSet<String>,
}

/// Counts the rows to revert.
struct Tally {
    now_ms: u64,
    rows: u64,
    expired: Option<(u64, String)>,
    sample: UndoSample,
}

impl Tally {
    fn new(survey: &Survey, now_ms: u64) -> Tally {
        let warnings = survey.rebuilds.values().flat_map(|rebuilds| &rebuilds.warnings).cloned().collect();
        Tally {
            now_ms,
            rows: 0,
            expired: None,
            sample: UndoSample { first_write: survey.first_write.clone(), warnings, ..UndoSample::default() },
        }
    }

    fn add(&mut self, revert: &Revert) {
        let table = &revert.table;
        self.rows += 1;
        if self.sample.rows.len() < SAMPLE_ROWS {
            self.sample.rows.push(revert.describe());
        }
        *self.sample.tables.entry(table.name.clone()).or_default() += 1;
        if revert.target.as_ref().is_some_and(|values| table.is_expired(values, self.now_ms)) {
            self.expired.get_or_insert_with(|| (0, table.name.clone())).0 += 1;
        }
    }
}

/// The check of all rows.
struct Precheck {
    judge: Judge,
    tally: Tally,
    skips_conflicts: bool,
    /// The hint for a conflict, in place of its own.
    hint: Option<String>,
    conflicts: u64,
    /// The rows that a walk returns, and that are not written in their turn.
    skipped: BTreeSet<RowHash>,
    /// The failure of a row that an earlier undo has reverted.
    reverted_before: Option<Failure>,
}

/// What a pass over all rows has found.
struct Pass {
    keys: KeyFindings,
    /// The groups in which the waiting rows are written.
    groups: Vec<Vec<Waiter>>,
}

impl Precheck {
    fn conflict(&mut self, failure: Failure) -> Result<(), Failure> {
        self.conflicts += 1;
        if self.skips_conflicts { Ok(()) } else { Err(self.hint.iter().fold(failure, Failure::hint)) }
    }

    /// Checks all rows. A skipped row may take others with it, its children or the other half of a key's change, so they are
    /// then checked again without it.
    fn check(&mut self, memory: &mut PlanMemory<'_>) -> Result<Pass, UndoError> {
        let has_children = self.skips_conflicts && self.judge.has_keys()?;
        for _ in 0..MAX_PASSES {
            let used = memory.used();
            let keys = check_foreign_keys(&mut self.judge, memory)?;
            let unique = self.check_rows(&keys.conflicts, memory)?;
            let groups = self.check_waiters(unique, memory)?;
            let waiting = BTreeSet::from_iter(groups.iter().flatten().map(|waiter| waiter.row));
            let refused = Vec::from_iter(self.skipped.difference(&waiting).copied());
            let key_changes = &mut self.judge.survey.key_changes;
            refused.iter().for_each(|row| key_changes.add_conflict(*row));
            let linked = key_changes.take_conflicting();
            if linked.is_empty() && (refused.is_empty() || !has_children) {
                return Ok(Pass { keys, groups });
            }
            memory.free_after(used);
            memory.charge_items::<RowHash>(refused.len())?;
            self.judge.left.extend(refused.into_iter().chain(linked));
            self.tally = Tally::new(&self.judge.survey, self.tally.now_ms);
            self.conflicts = 0;
            self.skipped.clear();
        }
        let message = "the skipped rows keep causing further conflicts; nothing was written";
        Err(Failure::new(Code::ConditionFailed, message).hint("undo one table at a time, with --table").into())
    }

    /// Checks and counts all rows but those that wait for a unique value.
    fn check_rows(
        &mut self,
        held: &BTreeMap<RowHash, KeyConflict>,
        memory: &mut PlanMemory<'_>,
    ) -> Result<UniqueValues, UndoError> {
        let mut unique = UniqueValues::default();
        let mut walk = self.judge.walk();
        while let Some(verdict) = self.judge.next(&mut walk)? {
            match verdict {
                Verdict::Conflict(failure) => self.conflict(failure)?,
                Verdict::Reverted(failure) => self.reverted_before = Some(failure),
                Verdict::Revert(revert) => {
                    let claim = match held.get(&revert.hash()) {
                        Some(key) => Claim::Conflict(held_by(key, &revert)),
                        None => unique.claim(&self.judge.view, &revert, memory)?,
                    };
                    match claim {
                        Claim::Free => self.tally.add(&revert),
                        Claim::Waits => {}
                        Claim::Conflict(failure) => {
                            self.conflict(failure)?;
                            memory.charge_items::<RowHash>(1)?;
                            self.skipped.insert(revert.hash());
                        }
                    }
                }
            }
        }
        Ok(unique)
    }

    /// Checks and counts the waiting rows, and returns the groups in which they are written.
    fn check_waiters(
        &mut self,
        mut unique: UniqueValues,
        memory: &mut PlanMemory<'_>,
    ) -> Result<Vec<Vec<Waiter>>, UndoError> {
        if !unique.has_waiters() {
            return Ok(Vec::new());
        }
        let mut walk = self.judge.walk();
        while let Some(revert) = self.judge.next_revert(&mut walk)? {
            if !self.skipped.contains(&revert.hash()) {
                unique.release(&revert);
            }
        }
        let Ordered { groups, conflicts } = unique.order(memory)?;
        if let Some(first) = conflicts.first() {
            let failure = taken(&self.read(first)?);
            self.conflict(failure)?;
            self.conflicts += conflicts.len() as u64 - 1;
        }
        let is_too_large = |group: &&Vec<Waiter>| {
            group.iter().map(|waiter| waiter.target_bytes).sum::<usize>() > MAX_TRANSACTION_BYTES
        };
        if let Some(group) = groups.iter().find(is_too_large) {
            return Err(cycle_too_large(&self.read(&group[0])?, group.len() - 1).into());
        }
        let largest = groups.iter().map(|group| group.iter().map(|waiter| waiter.memory).sum::<usize>()).max();
        // A group is read whole, and its write takes about twice as much again.
        memory.charge(3 * largest.unwrap_or(0))?;
        let mut waiting: BTreeSet<RowHash> = groups.iter().flatten().map(|waiter| waiter.row).collect();
        walk = self.judge.walk();
        while let Some(revert) = self.judge.next_revert(&mut walk)? {
            if waiting.contains(&revert.hash()) {
                self.tally.add(&revert);
            }
        }
        self.skipped.append(&mut waiting);
        self.skipped.extend(conflicts.iter().map(|waiter| waiter.row));
        Ok(groups)
    }

    fn read(&mut self, waiter: &Waiter) -> Result<Revert, StoreError> {
        Ok(self.judge.reverts_at([waiter.position].into_iter())?.remove(0))
    }
}

impl View {
    /// Plans an undo, at the time `now_ms`. Rows that an earlier undo has reverted are left out, so one that was
    /// interrupted is continued.
    ///
    /// # Errors
    /// The first conflict, or why the changes cannot be reverted at all.
    pub fn plan_undo(&self, scope: &UndoScope, now_ms: u64) -> Result<UndoPlan, UndoError> {
        self.plan_undo_within(scope, false, now_ms, &mut PlanMemory::new(&|_, _| Ok(())))
    }

    /// As `plan_undo`, within a budget. With `merges_columns`, only the changed columns of updated rows are reverted.
    pub fn plan_undo_within(
        &self,
        scope: &UndoScope,
        merges_columns: bool,
        now_ms: u64,
        memory: &mut PlanMemory<'_>,
    ) -> Result<UndoPlan, UndoError> {
        let survey = Survey::new(self, scope, memory)?;
        let cut = survey.cut_warning(self);
        let shards = survey.tables.values().flat_map(|table| self.distribution(&table.name).shards()).collect();
        let tables: Vec<Arc<Table>> = survey.tables.values().cloned().collect();
        let is_empty = !survey.has_changes && scope.to.is_none() && scope.by.is_none();
        let mut check = Precheck {
            tally: Tally::new(&survey, now_ms),
            judge: Judge::new(self.clone(), survey, merges_columns, memory)?,
            skips_conflicts: scope.skips_conflicts,
            hint: cut
                .clone()
                .or(merges_columns.then(|| "--on-conflict update,skip leaves such rows as they are".into())),
            conflicts: 0,
            skipped: BTreeSet::new(),
            reverted_before: None,
        };
        let Pass { keys, groups } = check.check(memory)?;
        let Precheck { judge, mut tally, conflicts: left_out, skipped, reverted_before, .. } = check;
        tally.sample.warnings.extend(judge.dropped_columns.values().cloned());
        let refusal = reverted_before.filter(|_| tally.rows == 0 && !scope.skips_conflicts);
        let refusal = refusal.or(is_empty.then(|| nothing_to_revert(scope.from)));
        refusal.clone().filter(|_| scope.part.is_none()).map_or(Ok(()), Err)?;
        let triggers = self.unfired_triggers(&tables, scope.table.is_some(), left_out > 0 || cut.is_some())?;
        // Beside other writers, transactions are only as large as they have to be.
        let has_constraints =
            judge.has_triggers() || if merges_columns { keys.has_dependencies } else { judge.has_keys()? };
        let skips_late_conflicts = scope.skips_conflicts && (!judge.has_triggers() || self.allows(Need::ALL_SCHEMAS));
        Ok(UndoPlan {
            rows: tally.rows,
            expired: tally.expired,
            sample: UndoSample { renumbered: judge.renumbered.clone(), ..tally.sample },
            conflicts: left_out,
            cut,
            refusal,
            shards,
            triggers,
            reverts: Reverts::new(judge, skipped, groups, has_constraints, skips_late_conflicts),
        })
    }

    /// The triggers of the tables of an undo. Only who could drop a trigger may separate its effects from their cause.
    fn unfired_triggers(
        &self,
        tables: &[Arc<Table>],
        is_one_table: bool,
        skips_rows: bool,
    ) -> Result<BTreeSet<String>, Failure> {
        let mut involved = self.triggers().filter(|(_, trigger)| tables.iter().any(|table| trigger.uses(&table.name)));
        if involved.any(|(_, trigger)| skips_rows || is_one_table && trigger.tables.len() > 1) {
            self.check(Need::ALL_SCHEMAS)?;
        }
        Ok(tables.iter().flat_map(|table| table.triggers()).map(|trigger| trigger.name.clone()).collect())
    }
}

fn nothing_to_revert(revision: u64) -> Failure {
    Failure::new(Code::BadRequest, format!("revision {revision} changed no rows, so there is nothing to revert"))
}

fn held_by((link, is_parent): &KeyConflict, revert: &Revert) -> Failure {
    let why = Failure::from(link.violation(None, *is_parent)).message;
    Failure::new(Code::ForeignKeyViolation, format!("{} cannot be reverted: {why}", revert.name())).hint(SKIP)
}

/// The failure of rows that have to be written together, and do not fit into one transaction.
fn cycle_too_large(first: &Revert, others: usize) -> Failure {
    let message =
        format!("{} exchanged unique values with {others} others, too large for one transaction", first.name());
    Failure::new(Code::TooLarge, format!("{message}; nothing was written"))
        .hint("drop the unique index, undo, and add the index again")
}
