//! Finds the changes that an undo selects, and refuses those that cannot be reverted.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_128_with_seed;

use super::key_changes::KeyChanges;
use super::plan_memory::PlanMemory;
use super::precheck::{SelectedCommand, UndoError, UndoScope};
use super::rebuilds::Rebuilds;
use super::targets::Targets;
use crate::history::changes::Records;
use crate::history::past_schemas::Schemas;
use crate::tables::{Head, Logged, LoggedRow, decode, keys, row_revision};
use crate::{StoreError, View};
use ddb_model::{Code, Distribution, Failure, MAX_OPERATIONS, SchemaChange, ShardId, Table, Thresholds};

/// Identifies a row of any table in a fixed size.
pub(super) type RowHash = u128;

pub(super) fn row_hash(table: u32, key: &[u8]) -> RowHash {
    xxh3_128_with_seed(key, table.into())
}

/// Which records are selected.
pub(super) struct Selector {
    /// They lie after `start`, up to `end`.
    revisions: Range<u64>,
    command: Option<SelectedCommand>,
    by: Option<String>,
}

impl Selector {
    fn new(view: &View, scope: &UndoScope) -> Result<Selector, UndoError> {
        let (first, oldest) = (scope.from, view.oldest());
        if first > view.revision() && scope.part.is_none() {
            let message = format!("revision {first} does not exist yet: the last one is {}", view.revision());
            return Err(Failure::new(Code::BadRequest, message).into());
        }
        if first <= oldest {
            let message = format!("revision {first} is not in the history, which begins at revision {}", oldest + 1);
            let hint = "it was dropped by its limits or for disk space; ddb restore --table gets rows from a backup";
            return Err(Failure::new(Code::Compacted, message).hint(hint).into());
        }
        let (by, before) = (scope.by.clone(), |revision: u64| (revision - 1).min(view.revision()));
        if let Some(to) = scope.to {
            return Ok(Selector { revisions: before(first)..to, command: None, by });
        }
        let command = match scope.part.clone() {
            Some(command) => command,
            None => {
                let mut records = Records::new(view.snapshot(), first - 1)?;
                // The first write of a command has no record if it changed nothing.
                let head = records.next()?.map(|record| record.head).filter(|head| head.revision == first);
                SelectedCommand { first: head.map_or(first, |head| head.command), by: head.map(|head| head.by.into()) }
            }
        };
        if command.first <= oldest {
            return Err(Failure::new(Code::Compacted, "the history no longer has all changes of that command").into());
        }
        Ok(Selector { revisions: before(command.first)..view.revision(), command: Some(command), by })
    }

    /// Refuses a selection that begins before a table's last move, as no shard has the changes from both sides of it.
    fn check_not_moved(&self, view: &View, table: &str) -> Result<(), Failure> {
        view.check_not_moved(table, self.revisions.start).map_err(|failure| {
            let (first, table) = (view.moved_at(table) + 1, ddb_model::shell_word(table));
            failure.with_consequence("nothing was written").hint(format!(
                "only later changes can be reverted: ddb undo {first}..LAST --table {table}; a backup may have the rest"
            ))
        })
    }

    /// Refuses to go on alone if other shards have rows of these tables.
    fn check_whole<'t>(
        &self,
        view: &View,
        scope: &UndoScope,
        tables: impl IntoIterator<Item = &'t str>,
    ) -> Result<(), UndoError> {
        let distributions = tables.into_iter().map(|table| view.distribution(table)).filter(|own| own.is_hashed());
        let shards: BTreeSet<ShardId> = distributions.flat_map(Distribution::shards).collect();
        match shards.is_empty() || scope.part.is_some() {
            true => Ok(()),
            false => Err(UndoError::Spread(self.command.clone().unwrap_or_default(), shards)),
        }
    }

    /// As `selects`, for a record of any revision.
    pub(super) fn has(&self, head: Head<'_>) -> bool {
        self.revisions.start < head.revision && head.revision <= self.revisions.end && self.selects(head)
    }

    pub(super) fn selects(&self, head: Head<'_>) -> bool {
        let is_by = |user: &Option<String>| user.as_ref().is_none_or(|user| user == head.by);
        // Clients name the command that they continue, and may not add to that of another user.
        self.command.as_ref().is_none_or(|command| command.first == head.command && is_by(&command.by))
            && is_by(&self.by)
    }
}

/// What an undo selects.
pub(super) struct Survey {
    pub(super) selector: Selector,
    /// The tables with selected rows, by their ids of that time, as they are now.
    pub(super) tables: BTreeMap<u32, Arc<Table>>,
    /// Those that were rebuilt since.
    pub(super) rebuilds: BTreeMap<u32, Rebuilds>,
    /// The name of each table at its last selected change, even if the undo is limited to another.
    names: BTreeMap<u32, String>,
    /// The time and the user of the first selected change.
    pub(super) first_write: Option<(u64, String)>,
    /// The revisions with selected rows, in ranges of some hundred rows: after `start`, up to `end`.
    pub(super) segments: Vec<Range<u64>>,
    /// The rows that may have more than one selected change.
    pub(super) rewritten: BTreeSet<RowHash>,
    /// If a range has only a part of some command: the first and the last revision of one that has them whole.
    whole_range: Option<(u64, u64)>,
    /// Whether any change is selected, of whatever table.
    pub(super) has_changes: bool,
    /// The number of selected changes of rows.
    pub(super) changes: usize,
    /// The selected changes of ids, if conflicts are skipped.
    pub(super) key_changes: KeyChanges,
}

impl Survey {
    pub(super) fn new(view: &View, scope: &UndoScope, memory: &mut PlanMemory<'_>) -> Result<Survey, UndoError> {
        scope.table.iter().try_for_each(|table| view.table(table).map(drop))?;
        let selector = Selector::new(view, scope)?;
        scope.table.iter().try_for_each(|table| selector.check_not_moved(view, table))?;
        selector.check_whole(view, scope, scope.table.as_deref())?;
        let (snapshot, revisions) = (view.snapshot(), selector.revisions.clone());
        let mut survey = Survey {
            selector,
            tables: BTreeMap::new(),
            rebuilds: BTreeMap::new(),
            names: BTreeMap::new(),
            first_write: None,
            segments: Vec::new(),
            rewritten: BTreeSet::new(),
            whole_range: None,
            has_changes: false,
            changes: 0,
            key_changes: KeyChanges::default(),
        };
        let (mut records, mut schemas) = (Records::new(snapshot, revisions.start)?, Schemas::new(snapshot));
        let mut targets = Targets::new(view, scope.table.as_deref());
        let (mut with_deletions, mut segment_rows) = (BTreeSet::new(), 0);
        let mut has_undo = false;
        while let Some(record) = records.next()?.filter(|record| record.head.revision <= revisions.end) {
            let (revision, is_selected) = (record.head.revision, survey.selector.selects(record.head));
            has_undo |= is_selected && record.head.is_undo;
            for change in record.iter(snapshot.file()) {
                survey.has_changes |= is_selected;
                let row = match change? {
                    Logged::Row(row) => row,
                    Logged::KeyChange { table, from, to } => {
                        if is_selected && scope.skips_conflicts {
                            survey.link(table, from, to, memory)?;
                        }
                        continue;
                    }
                    Logged::Table { table, change, schema } => match schemas.change(table, revision, change, schema)? {
                        Some((table, change)) if is_selected && targets.includes(&table, revision)? => {
                            return Err(schema_changed(view, scope, &table, change, revision)?.into());
                        }
                        _ => continue,
                    },
                };
                if is_selected {
                    survey.add_table(view, scope, &mut targets, &*schemas.at(row.table, revision - 1)?, record.head)?;
                }
                if is_selected && survey.tables.contains_key(&row.table) {
                    survey.extend_segments(revision, &mut segment_rows);
                    if was_written_after(view, &row, revisions.start, with_deletions.contains(&row.table))?
                        && survey.rewritten.insert(row_hash(row.table, row.key))
                    {
                        memory.charge_items::<RowHash>(1)?;
                    }
                }
                with_deletions.extend(row.tombstone.map(|_| row.table));
            }
        }
        if has_undo && scope.skips_conflicts && !with_deletions.is_empty() {
            survey.link_earlier_key_changes(view, memory)?;
        }
        if scope.to.is_some() {
            survey.whole_range = survey.whole_range(view)?;
        }
        if !survey.has_changes && scope.table.is_none() {
            survey.selector.check_whole(view, scope, view.shown().map(|table| table.name.as_str()))?;
        }
        Ok(survey)
    }

    /// Links two ids of a table, if it has selected rows.
    fn link(&mut self, table: u32, from: &[u8], to: &[u8], memory: &mut PlanMemory<'_>) -> Result<(), UndoError> {
        if let Some(now) = self.tables.get(&table) {
            memory.charge(KeyChanges::LINK_BYTES)?;
            self.key_changes.link(row_hash(now.id, from), row_hash(now.id, to));
        }
        Ok(())
    }

    /// An undo records no links of its own. If it changes an id, it reverts a change that has one.
    fn link_earlier_key_changes(&mut self, view: &View, memory: &mut PlanMemory<'_>) -> Result<(), UndoError> {
        let (mut records, end) = (Records::new(view.snapshot(), view.oldest())?, self.selector.revisions.start);
        while let Some(record) = records.next()?.filter(|record| record.head.revision <= end) {
            for change in record.iter(view.snapshot().file()) {
                if let Logged::KeyChange { table, from, to } = change? {
                    self.link(table, from, to, memory)?;
                }
            }
        }
        Ok(())
    }

    /// Adds the table of a selected change, unless it is known under that name.
    fn add_table(
        &mut self,
        view: &View,
        scope: &UndoScope,
        targets: &mut Targets<'_>,
        then: &Table,
        Head { revision, at_ms, by, .. }: Head<'_>,
    ) -> Result<(), UndoError> {
        if self.names.get(&then.id) == Some(&then.name) {
            return Ok(());
        }
        let mut target = None;
        if targets.includes(then, revision)? {
            self.selector.check_not_moved(view, &then.name)?;
            target = Some(targets.resolve(then, revision)?);
        }
        let is_renamed = self.names.insert(then.id, then.name.clone()).is_some();
        if is_renamed && self.tables.get(&then.id).map(|now| now.id) != target.as_ref().map(|(now, _)| now.id) {
            let message = "a table was renamed between the selected changes; nothing was written";
            let hint = format!("undo the changes from revision {revision} on first");
            return Err(Failure::new(Code::BadRequest, message).hint(hint).into());
        }
        let Some((now, rebuilds)) = target.filter(|_| !is_renamed) else { return Ok(()) };
        self.selector.check_not_moved(view, &now.name)?;
        self.selector.check_whole(view, scope, [now.name.as_str()])?;
        self.tables.insert(then.id, now);
        self.rebuilds.extend(rebuilds.map(|rebuilds| (then.id, rebuilds)));
        self.first_write.get_or_insert_with(|| (at_ms, by.into()));
        Ok(())
    }

    /// The warning if a range has only a part of some command.
    pub(super) fn cut_warning(&self, view: &View) -> Option<String> {
        let (from, to) = self.whole_range?;
        Some(match self.tables.values().any(|table| view.moved_at(&table.name) >= from) {
            true => "the range has only a part of a command; what it wrote before its table moved stays".into(),
            false => format!("the range has only a part of a command; {from}..{to} has all of it"),
        })
    }

    /// The range around the selected one that has all rows of its commands, unless that is the same.
    fn whole_range(&self, view: &View) -> Result<Option<(u64, u64)>, StoreError> {
        let Range { start, end } = self.selector.revisions;
        let (mut records, mut range) = (Records::new(view.snapshot(), start)?, (start + 1, end));
        while let Some(record) = records.next()? {
            let Head { revision, command, .. } = record.head;
            let is_cut = if revision <= end { command <= start } else { (range.0..=end).contains(&command) };
            let is_selected =
                |change: &Logged<'_>| matches!(change, Logged::Row(row) if self.tables.contains_key(&row.table));
            if is_cut && self.selector.selects(record.head) && record.spans().any(|(_, change)| is_selected(&change)) {
                range = (range.0.min(command), range.1.max(revision));
            }
        }
        Ok(Some(range).filter(|range| *range != (start + 1, end)))
    }

    /// Counts a row of `revision`; `rows` is the number in the last segment.
    fn extend_segments(&mut self, revision: u64, rows: &mut usize) {
        self.changes += 1;
        let is_full = *rows >= (MAX_OPERATIONS / 4).min(Thresholds::current().batch_rows);
        match self.segments.last_mut().filter(|last| last.end == revision || !is_full) {
            Some(last) => (last.end, *rows) = (revision, *rows + 1),
            None => {
                self.segments.push(revision - 1..revision);
                *rows = 1;
            }
        }
    }
}

/// Whether the row may have been written after the revision `start`, and before this change.
fn was_written_after(view: &View, row: &LoggedRow<'_>, start: u64, has_deletions: bool) -> Result<bool, StoreError> {
    let (snapshot, file) = (view.snapshot(), view.snapshot().file());
    let written = match row.before {
        Some(before) => Some(row_revision(file, before)?),
        None if has_deletions => snapshot.look(&keys::tombstone(row.table, row.key), |record| decode(file, record))?,
        None => None,
    };
    Ok(written > Some(start))
}

fn schema_changed(
    view: &View,
    scope: &UndoScope,
    table: &Table,
    change: SchemaChange,
    revision: u64,
) -> Result<Failure, StoreError> {
    if view.may_see(&table.name)
        && let Err(failure) = view.readable_past()?.check(&table.name, revision)
    {
        return Ok(failure);
    }
    if view.retained_drops(&table.name)?.contains(&revision) {
        let message = format!("revision {revision} dropped or replaced a table, which a range cannot revert");
        return Ok(Failure::new(Code::BadRequest, message).hint(format!("ddb undo {revision} brings it back")));
    }
    let message = format!("revision {revision} changed a table itself, which cannot be reverted");
    let mut hint = "--table NAME reverts the rows of another table".to_string();
    let is_selected_whole = scope.to.is_none() && scope.table.is_none() && scope.by.is_none();
    if table.is_exact() && !is_selected_whole && view.records_views_at(revision)? {
        hint =
            format!("ddb undo {revision} reverts that migration, and --migration takes a whole range as one; {hint}");
    }
    if change == SchemaChange::Altered {
        hint = format!("ddb export TABLE --at {} shows it as it was; {hint}", revision - 1);
    }
    Ok(Failure::new(Code::BadRequest, message).hint(hint))
}
