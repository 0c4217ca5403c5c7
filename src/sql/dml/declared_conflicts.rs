//! Keys with `ON CONFLICT IGNORE` or `REPLACE`, which holds for statements without an `OR …`.

use super::upsert::holder;
use crate::SqlError;
use crate::parse::OnClash;
use crate::transaction::Executor;
use ddb_model::{Failure, IndexState, PutMode, Reason, Refusal, Resolution, RowKey, ScriptStep, Table, Write};

impl OnClash {
    /// That of a statement with this `OR …`.
    pub(crate) fn of(given: Option<OnClash>, table: &Table) -> OnClash {
        match given {
            // FTS5 knows of no conflict among documents that it does not store.
            _ if table.full_text().is_some_and(|declaration| declaration.content.is_some()) => OnClash::Replace,
            None if table.has_resolutions() => OnClash::AsDeclared,
            None | Some(OnClash::Rollback) => OnClash::Refuse,
            Some(given) => given,
        }
    }
}

impl Executor<'_> {
    /// Whether a refusal ends the transaction, by `OR ROLLBACK` or `ON CONFLICT ROLLBACK` in an exact table.
    pub(crate) fn rolls_back(&self, refusal: &Refusal) -> bool {
        let (Reason::RowExists { table, .. }
        | Reason::NotUnique { table, .. }
        | Reason::NullValue { table, .. }
        | Reason::CheckFailed { table, .. }) = refusal.reason()
        else {
            return false;
        };
        let view = self.draft.view();
        let Some((table, exact)) = view.schema_for_write(table).and_then(|table| Some((table, table.exact()?))) else {
            return false;
        };
        let says_so = |index| table.resolution(index) == Some(Resolution::Rollback);
        match (self.firing.on_clash, refusal.reason()) {
            (Some(given), _) => given == OnClash::Rollback,
            (None, Reason::RowExists { .. }) => says_so(None),
            (None, Reason::NotUnique { index, .. }) => {
                table.index(index).is_ok_and(|place| says_so(Some(&table.indexes[place])))
            }
            (None, Reason::NullValue { column, .. }) => {
                exact.rollback_on_null.iter().any(|id| table.column_name(*id) == column)
            }
            _ => false,
        }
    }

    /// What happens to a write that has a conflict. As in SQLite, the row id and then the newest key decide, and rows are
    /// only replaced if all keys say so.
    pub(super) fn declared_resolution(&self, table: &Table, write: &Write) -> Result<OnClash, SqlError> {
        let (old_id, new_id, cells) = match write {
            Write::Put { row_id, cells, mode, .. } => ((*mode != PutMode::Insert).then_some(row_id), row_id, cells),
            Write::Step(ScriptStep::MoveRow { row_id, new_id, cells, .. }) => (Some(row_id), new_id, cells),
            _ => return Ok(OnClash::Refuse),
        };
        let key = RowKey::new(table, new_id).map_err(Failure::from)?;
        let existing = self.draft.view().row(table, &key)?;
        let mut conflicts = vec![(None, existing.as_ref().map(|_| new_id.clone()))];
        let is_update = matches!(write, Write::Put { mode: PutMode::Update, .. });
        let mut values = existing.filter(|_| is_update).map_or_else(|| table.defaults(), |row| row.values);
        table.fill(&key.id(table), cells.clone(), &mut values).map_err(Failure::from)?;
        let values = table.with_generated(&key, &values).map_err(Failure::from)?;
        table.check_nulls(&values).and_then(|()| table.check_row(&key, &values)).map_err(Failure::from)?;
        for index in table.indexes.iter().rev().filter(|index| index.unique && index.state == IndexState::Ready) {
            conflicts.push((Some(index), holder(self, table, index, new_id, &values)?));
        }
        let mut result = OnClash::Refuse;
        for (index, other) in conflicts {
            let Some(other) = other.filter(|other| Some(other) != old_id) else { continue };
            self.note(table, &other, false);
            match table.resolution(index) {
                None | Some(Resolution::Rollback) => return Ok(OnClash::Refuse),
                Some(Resolution::Ignore) => return Ok(OnClash::Ignore),
                Some(Resolution::Replace) => result = OnClash::Replace,
            }
        }
        Ok(result)
    }
}
