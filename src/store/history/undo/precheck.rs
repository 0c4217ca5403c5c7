//! Checks all rows of an undo before any is written.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::invert_changes::{Judge, Revert, SKIP, Verdict};
use super::key_conflicts::{KeyConflict, find_key_conflicts};
use super::select_changes::Survey;
use super::transactions::Reverts;
use super::unique_order::{Claim, Ordered, UniqueValues, taken};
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
    #[doc(hidden)]
    pub sample: UndoSample,
}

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
    /// The warnings about rebuilt tables.
    pub warnings: Vec<String>,
}

/// Counts the rows to revert.
struct Tally {
    now_ms: u64,
    rows: u64,
    expired: Option<(u64, String)>,
    sample: UndoSample,
}

/// A row as the tally needs it.
struct Counted {
    table: Arc<Table>,
    is_expired: bool,
    description: Option<String>,
}

impl Tally {
    fn new(survey: &Survey, now_ms: u64) -> Tally {
        let warnings = survey.rebuilds.values().flat_map(|rebuilds| rebuilds.warnings.clone()).collect();
        Tally {
            now_ms,
            rows: 0,
            expired: None,
            sample: UndoSample { first_write: survey.first_write.clone(), warnings, ..UndoSample::default() },
        }
    }

    fn inspect(&self, revert: &Revert) -> Counted {
        Counted {
            table: revert.table.clone(),
            is_expired: revert.target.as_ref().is_some_and(|values| revert.table.is_expired(values, self.now_ms)),
            description: (self.sample.rows.len() < SAMPLE_ROWS).then(|| revert.describe()),
        }
    }

    fn add(&mut self, Counted { table, is_expired, description }: Counted) {
        self.rows += 1;
        self.sample.rows.extend(description);
        *self.sample.tables.entry(table.name.clone()).or_default() += 1;
        if is_expired {
            self.expired.get_or_insert_with(|| (0, table.name.clone())).0 += 1;
        }
    }
}

impl View {
    /// Plans an undo, at the time `now_ms`. Rows that an earlier undo has reverted are left out, so one that was
    /// interrupted is continued.
    ///
    /// # Errors
    /// The first conflict, or why the changes cannot be reverted at all.
    pub fn plan_undo(&self, scope: &UndoScope, now_ms: u64) -> Result<UndoPlan, UndoError> {
        let survey = Survey::new(self, scope)?;
        let cut = survey.cut_warning(self);
        let shards = survey.tables.values().flat_map(|table| self.distribution(&table.name).shards()).collect();
        let tables: Vec<Arc<Table>> = survey.tables.values().cloned().collect();
        let is_empty = !survey.has_changes && scope.to.is_none() && scope.by.is_none();
        let (mut unique, mut tally) = (UniqueValues::default(), Tally::new(&survey, now_ms));
        let (mut judge, mut left_out) = (Judge::new(self.clone(), survey)?, 0);
        let mut conflict = |failure: Failure| {
            left_out += 1;
            if scope.skips_conflicts { Ok(()) } else { Err(cut.iter().fold(failure, Failure::hint)) }
        };
        let held = find_key_conflicts(&mut judge)?;
        let (mut skipped, mut reverted_before, mut walk) =
            (held.keys().copied().collect::<BTreeSet<_>>(), None, judge.walk());
        while let Some(verdicts) = judge.next(&mut walk)? {
            for verdict in verdicts {
                match verdict {
                    Verdict::Conflict(failure) => conflict(failure)?,
                    Verdict::Reverted(failure) => reverted_before = Some(failure),
                    Verdict::Revert(revert) if let Some(key) = held.get(&revert.hash()) => {
                        conflict(held_by(key, &revert))?
                    }
                    Verdict::Revert(revert) => {
                        let (row, counted) = (revert.hash(), tally.inspect(&revert));
                        match unique.claim(self, revert)? {
                            Claim::Free => tally.add(counted),
                            Claim::Waits => {}
                            Claim::Conflict(failure) => {
                                conflict(failure)?;
                                skipped.insert(row);
                            }
                        }
                    }
                }
            }
        }
        let mut walk = judge.walk();
        while unique.has_waiters()
            && let Some(verdicts) = judge.next(&mut walk)?
        {
            let reverts = verdicts.into_iter().filter_map(Verdict::into_revert);
            reverts.filter(|revert| !skipped.contains(&revert.hash())).for_each(|revert| unique.release(&revert));
        }
        let Ordered { groups, conflicts } = unique.order();
        conflicts.iter().try_for_each(|revert| conflict(taken(revert)))?;
        groups.iter().try_for_each(|group| check_size(group))?;
        groups.iter().flatten().for_each(|revert| tally.add(tally.inspect(revert)));
        let refusal = reverted_before.filter(|_| tally.rows == 0 && !scope.skips_conflicts);
        let refusal = refusal.or(is_empty.then(|| nothing_to_revert(scope.from)));
        refusal.clone().filter(|_| scope.part.is_none()).map_or(Ok(()), Err)?;
        skipped.extend(conflicts.iter().chain(groups.iter().flatten()).map(Revert::hash));
        let triggers = self.unfired_triggers(&tables, scope.table.is_some(), left_out > 0 || cut.is_some())?;
        Ok(UndoPlan {
            rows: tally.rows,
            expired: tally.expired,
            sample: tally.sample,
            conflicts: left_out,
            cut,
            refusal,
            shards,
            triggers,
            reverts: Reverts::new(judge, skipped, groups)?,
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

/// Refuses rows that have to be written together, and do not fit into one transaction.
fn check_size(group: &[Revert]) -> Result<(), Failure> {
    if group.iter().map(|revert| revert.sizes().1).sum::<usize>() <= MAX_TRANSACTION_BYTES {
        return Ok(());
    }
    let (first, others) = (group[0].name(), group.len() - 1);
    let message = format!("{first} exchanged unique values with {others} others, too large for one transaction");
    Err(Failure::new(Code::TooLarge, format!("{message}; nothing was written"))
        .hint("drop the unique index, undo, and add the index again"))
}
