//! Applies scripts: checks that what their statements read is unchanged, then does their writes. Also takes the next
//! rows of a queue.

use ddb_model::{
    Change, Choice, Condition, Effect, Filter, OperationEffect, Precondition, RangeRead, ReadRow, Reason, Script,
    ScriptStep, Write,
};

use crate::tables::apply::{ApplyError, WriteExecutor};
use crate::tables::cost_meter::answer_cost;
use crate::tables::{TableChange, encode};
use ddb_mutants::{Mutant, on};

impl WriteExecutor<'_, '_> {
    /// Does the writes of a script if everything that it read is unchanged. For a queue, `filters` are those that its
    /// rows pass.
    pub(crate) fn script(&mut self, script: &Script, filters: Option<&[Filter]>) -> Result<Effect, ApplyError> {
        self.check_seen(script)?;
        self.write_steps(script, filters)
    }

    /// As `script`, for one that has also read these ranges.
    pub(crate) fn checked_script(
        &mut self,
        script: &Script,
        filters: &[Filter],
        reads: &[RangeRead],
    ) -> Result<Effect, ApplyError> {
        self.check_seen(script)?;
        if !reads.is_empty() && !on(Mutant::RangeNotChecked) {
            self.check_range_reads(reads, script.revision)?;
        }
        self.write_steps(script, Some(filters))
    }

    fn check_seen(&self, script: &Script) -> Result<(), ApplyError> {
        for seen in &script.seen {
            if !self.is_unchanged(seen, script.revision)? && !on(Mutant::ReadNotChecked) {
                return Err(Reason::ReadChanged {}.into());
            }
        }
        Ok(())
    }

    pub(super) fn run_steps(&mut self, steps: &[Write]) -> Result<(), ApplyError> {
        self.all_or_nothing(|step| {
            steps.iter().try_for_each(|write| step.execute(write).and_then(|_| step.catalog.meter.check()))
        })
    }

    fn write_steps(&mut self, script: &Script, filters: Option<&[Filter]>) -> Result<Effect, ApplyError> {
        self.catalog.key_work.has_stored_rows = true;
        let choice = self.choose(script, filters)?;
        let steps = choice.map_or(&script.steps, |(_, choice)| &choice.steps);
        match if self.adopt_prepared(steps)? { Ok(()) } else { self.run_steps(steps) } {
            // These writes succeeded when the script ran, so something else has changed.
            Err(error) if error.is_of_data() => return Err(Reason::ReadChanged {}.into()),
            done => done?,
        }
        if let Some(answer) = script.header().and_then(|header| header.answer.clone()) {
            return Ok(self.at_revision(answer?, script.revision));
        }
        Ok(match choice {
            Some((number, choice)) => Effect::Scripted { answer: choice.answer.clone().map(Ok), choice: number },
            None => Effect::Scripted { answer: script.answer.clone(), choice: 0 },
        })
    }

    /// The effect that a command had on a draft of revision `read`, with the revision that its changes get.
    fn at_revision(&self, mut effect: Effect, read: u64) -> Effect {
        let adjust = |revision: &mut u64| *revision = if *revision > read { self.revision } else { *revision };
        match &mut effect {
            Effect::Taken(rows) => rows.iter_mut().for_each(|row| adjust(&mut row.revision)),
            Effect::Transacted(results) | Effect::TransactedByKey(results, _) => {
                for result in results {
                    if let OperationEffect::Read(Some(row)) = &mut result.done {
                        adjust(&mut row.revision);
                    }
                }
            }
            Effect::Altered(table) | Effect::Defined(table, _) => adjust(&mut table.revision),
            _ => {}
        }
        effect
    }

    pub(crate) fn script_step(&mut self, step: &ScriptStep) -> Result<Effect, ApplyError> {
        match step {
            ScriptStep::MoveRow { table, row_id, new_id, cells } => return self.move_row(table, row_id, new_id, cells),
            ScriptStep::ClaimNumber { table, number } => return self.claim_number(table, *number),
            ScriptStep::ListSequence { table, is_listed } => self.list_sequence(table, *is_listed)?,
            ScriptStep::Staged(staged) => return self.all_or_nothing(|step| step.run_staged(staged)),
            ScriptStep::ExpireRow { table, row_id } => {
                self.catalog.log.set_expiring(true);
                let deleted = self.delete(table, row_id, Precondition::Always);
                self.catalog.log.set_expiring(false);
                return deleted;
            }
            ScriptStep::ValidateRows { table, steps } => {
                self.all_or_nothing(|step| step.validate_in_steps(table, *steps as usize, &[]))?
            }
            ScriptStep::NoteUndo { start, end } => {
                self.catalog.log.table(0, TableChange::Undo, &encode(self.batch.file(), &(start, end))?);
            }
            ScriptStep::SetKeyMode(mode) => self.catalog.key_work.mode = *mode,
            ScriptStep::AllowMissingParents => self.catalog.key_work.allows_missing_parents = true,
            ScriptStep::SetTriggersHandled(is_handled) => self.catalog.key_work.handles_triggers = *is_handled,
            ScriptStep::Header(header) => {
                self.catalog.key_work.max_bytes = header.action_bytes.map(|bytes| bytes as usize)
            }
        }
        Ok(Effect::Built)
    }

    /// The first choice whose row is unchanged, with its position; `None` for a script without choices. With filters, a
    /// changed row that passes them is still in the queue, so none after it may be taken.
    fn choose<'s>(
        &self,
        script: &'s Script,
        filters: Option<&[Filter]>,
    ) -> Result<Option<(u32, &'s Choice)>, ApplyError> {
        for (number, choice) in (0..).zip(&script.choices) {
            let table = self.table(&choice.table)?;
            let Some(own) = self.row_revision(&table, &choice.row)? else { continue };
            if own <= script.revision {
                return Ok(Some((number, choice)));
            }
            let Some(filters) = filters else { continue };
            let conditions = self.conditions(filters, &table)?;
            if self.row(&table, &choice.row)?.is_some_and(|(row, _)| Condition::all_pass(&conditions, &row)) {
                break;
            }
        }
        if script.choices.is_empty() { Ok(None) } else { Err(Reason::ReadChanged {}.into()) }
    }

    /// Changes the first `most` of these rows that exist and pass the filters.
    pub(crate) fn take_rows(
        &mut self,
        name: &str,
        row_ids: &[String],
        filters: &[Filter],
        change: &Change,
        most: u32,
    ) -> Result<Effect, ApplyError> {
        let table = self.table(name)?;
        let conditions = self.conditions(filters, &table)?;
        let mut candidates: Vec<&String> = row_ids.iter().collect();
        // The actions of a key may delete or change one of the first rows. No later row takes its place.
        if most > 1 && table.foreign_keys().any(|key| key.is_enforced) {
            let passing = |id| {
                let row = self.whole_row(&table, String::as_str(id))?;
                Ok(row.filter(|(row, _)| Condition::all_pass(&conditions, row)).map(|_| id))
            };
            let first = row_ids.iter().map(passing).filter_map(Result::transpose).take(most as usize);
            candidates = first.collect::<Result<_, ApplyError>>()?;
        }
        let taken = self.all_or_nothing(|step| {
            let mut taken = Vec::new();
            for row_id in candidates {
                if taken.len() == most as usize {
                    break;
                }
                let before = step.whole_row(&table, row_id)?.map(|(row, _)| row);
                let Some(before) = before.filter(|row| Condition::all_pass(&conditions, row)) else { continue };
                let row = match change {
                    Change::Update(_) => {
                        step.change_by_stored_id(&table, row_id, change)?;
                        step.whole_row(&table, row_id)?.map(|(row, _)| row).unwrap_or(before)
                    }
                    Change::Delete => {
                        step.change_by_stored_id(&table, row_id, change)?;
                        before
                    }
                };
                step.catalog.meter.charge(answer_cost(&row.values))?;
                let names = table.columns.iter().map(|column| column.name.clone());
                taken.push(ReadRow {
                    id: table.public_id(&row).into_owned(),
                    data: names.zip(row.values).collect(),
                    revision: row.revision,
                });
            }
            Ok(taken)
        })?;
        if taken.is_empty() && !row_ids.is_empty() {
            // Other writes took all of them, but there may be more rows.
            return Err(Reason::ReadChanged {}.into());
        }
        Ok(Effect::Taken(taken))
    }
}
