//! Refuses a write whose rows depend on a comparison that does not mean what it says: a text beside a number or a blob,
//! numbers that are compared as texts, or a bound that does not fit. A dry run only gets a warning.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::rc::Rc;
use std::sync::Arc;

use rusqlite::types::ValueRef;

use super::new_values::Layout;
use crate::errors::SqlError;
use crate::query::{Environment, PoolKey, Purpose, Query, Session};
use crate::transaction::{Executor, Input, open};
use crate::values::Audit;
use ddb_model::Failure;

/// The memory for an entry of `RowCounts`.
const ENTRY_BYTES: usize = 40;

/// How often each row occurs, by its hash.
type RowCounts = HashMap<u64, u64>;

/// An audit in which a comparison has differed.
pub(super) struct Audited {
    difference: Failure,
    rows: RowCounts,
    /// Whether it has ordered unlike values.
    has_unlike: bool,
}

fn has_more(rows: &RowCounts, other: &RowCounts) -> bool {
    rows.iter().any(|(row, count)| other.get(row) < Some(count))
}

impl Executor<'_> {
    /// Checks a query that has just found rows to write.
    pub(crate) fn check_comparisons(
        &self,
        query: &mut Query<'_>,
        layout: Layout,
        inputs: &[Input<'_>],
    ) -> Result<(), SqlError> {
        let mut mismatch = query.mismatch.clone().or_else(|| self.env.report.take_mismatch());
        if mismatch.is_none()
            && let Some(Audited { difference, rows: numeric, has_unlike }) = self.audit(query, layout, inputs, None)?
        {
            let as_written = self.count_rows(query, layout, inputs)?;
            // New rows with random values or the time differ in each run, so only their number can be compared.
            let has_extra_row = if layout == Layout::Plain && as_written != self.count_rows(query, layout, inputs)? {
                as_written.values().sum::<u64>() > numeric.values().sum()
            } else {
                has_more(&as_written, &numeric)
                    || query.prepared.findings.mixes_bytes && has_more(&numeric, &as_written)
            };
            mismatch =
                (has_extra_row || has_unlike && self.depends_on_unlike(query, layout, inputs)?).then_some(difference);
        }
        mismatch.map_or(Ok(()), |mismatch| self.refuse_write(mismatch))
    }

    /// Refuses a write with a bound such as `'now'` beside a time of SQLite's types, whether or not it has found rows.
    pub(super) fn check_relative_bound(&self, query: &Query<'_>) -> Result<(), SqlError> {
        match &query.relative_bound {
            Some(failure) if !self.keeps_sqlite_order() => self.refuse_write(failure.clone()),
            _ => Ok(()),
        }
    }

    /// Whether the running statement is an application's, which gets SQLite's order of any two values.
    pub(super) fn keeps_sqlite_order(&self) -> bool {
        self.settings.is_driver || self.env.is_trigger
    }

    fn refuse_write(&self, mismatch: Failure) -> Result<(), SqlError> {
        if !self.is_dry_run {
            return Err(Failure { message: format!("{}; nothing was written", mismatch.message), ..mismatch }.into());
        }
        let message = format!("{}, so the write would be refused", mismatch.message);
        self.env.report.warn_of(&Failure { message, ..mismatch });
        Ok(())
    }

    /// Whether a row or a new value depends on the order of unlike values where unknown acts as false: in `NOT EXISTS`
    /// or `CASE`.
    fn depends_on_unlike(&self, query: &mut Query<'_>, layout: Layout, inputs: &[Input<'_>]) -> Result<bool, SqlError> {
        // If the new values differ in each run, only the ids count.
        for layout in (layout == Layout::Keyed).then_some(Layout::Plain).into_iter().chain([layout]) {
            let (as_written, mut differs) = (self.count_rows(query, layout, inputs)?, false);
            for assumed in [false, true] {
                differs |= self
                    .audit(query, layout, inputs, Some(assumed))?
                    .is_some_and(|audited| has_more(&as_written, &audited.rows));
            }
            if as_written == self.count_rows(query, layout, inputs)? {
                return Ok(differs);
            }
        }
        Ok(false)
    }

    /// Runs a query with numeric texts compared as numbers, and `assumed` for the order of unlike values.
    pub(super) fn audit(
        &self,
        query: &Query<'_>,
        layout: Layout,
        inputs: &[Input<'_>],
        assumed: Option<bool>,
    ) -> Result<Option<Audited>, SqlError> {
        let checks_order = !self.keeps_sqlite_order();
        let findings = &query.prepared.findings;
        let is_needed = checks_order && findings.may_misorder || findings.needs_audit;
        let Some(text) = query.prepared.audited_text.as_ref().filter(|_| is_needed) else { return Ok(None) };
        // It records no reads, as nothing that it finds is written.
        let env = Arc::new(Environment {
            audit: Some(Audit::new(checks_order, assumed, findings.mixes_bytes)),
            spelled: self.env.spelled.clone(),
            past: self.env.past.clone(),
            now_ms: self.env.now_ms,
            parameters: self.env.parameters,
            budget: self.env.budget.clone(),
            last: self.last.clone(),
            computed: self.env.computed.clone(),
            is_driver: self.env.is_driver,
            is_trigger: self.env.is_trigger,
            has_own_row: self.env.has_own_row,
            is_exact: self.env.is_exact().into(),
            allows_quoted_text: self.env.allows_quoted_text,
            ..Environment::default()
        });
        let key = PoolKey::new(text, Purpose::Audit, env.parameters)
            .filter(|_| !self.statements.declare() && !env.is_trigger);
        let session = open(self.draft, self.cancellation, &env, key)?;
        session.position.set(self.session.position.get());
        let rows = self.count_rows(&mut self.prepare(&session, text)?, layout, inputs)?;
        Rc::into_inner(session).into_iter().for_each(Session::finish);
        Ok(env.audit.as_ref().and_then(|audit| {
            Some(Audited {
                difference: audit.difference.get()?.clone(),
                rows,
                has_unlike: audit.has_unlike.get().is_some(),
            })
        }))
    }

    /// The rows that a query would write. Existing rows count by their ids alone, and new ones by their values.
    fn count_rows(&self, query: &mut Query<'_>, layout: Layout, inputs: &[Input<'_>]) -> Result<RowCounts, SqlError> {
        let (mut counts, mut memory) = (RowCounts::new(), self.env.budget.empty());
        self.bind(query, inputs)?;
        query.for_each(|row, columns| {
            let mut hasher = DefaultHasher::new();
            for position in 0..if layout == Layout::Plain { columns.len() } else { 1 } {
                match row.get_ref(position).unwrap_or(ValueRef::Null) {
                    ValueRef::Null if layout != Layout::Plain => return Ok(()),
                    _ if layout == Layout::Packed => {}
                    ValueRef::Null => position.hash(&mut hasher),
                    ValueRef::Integer(number) => number.hash(&mut hasher),
                    ValueRef::Real(number) => number.to_bits().hash(&mut hasher),
                    ValueRef::Text(bytes) | ValueRef::Blob(bytes) => bytes.hash(&mut hasher),
                }
            }
            let count = counts.entry(hasher.finish()).or_default();
            *count = if layout == Layout::Plain { *count + 1 } else { 1 };
            Ok(memory.grow_to(counts.capacity() * ENTRY_BYTES)?)
        })?;
        Ok(counts)
    }
}
