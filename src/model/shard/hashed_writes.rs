//! What a write means for a hashed table: which rows it needs, and whether all shards can make it without a look at theirs.

use serde::{Deserialize, Serialize};

use crate::{
    Alteration, Constraint, Definition, Effect, Failure, IdempotencyKey, IndexState, Reason, Refusal, ScriptStep,
    Table, Write,
};

/// A change of the schema of a hashed table, which each of its shards makes when it adopts the catalog.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SchemaUpdate {
    /// What they apply; nothing for a drop.
    pub steps: Vec<Write>,
    /// The idempotency key of the request, and its answer.
    pub answer: Option<(IdempotencyKey, Effect)>,
    /// The user, for the history.
    pub by: Option<String>,
}

/// The refusal of something that a hashed table cannot have or do.
pub fn not_for_hashed(table: &str, what: &str) -> Reason {
    Reason::NotForHashed { table: table.into(), what: what.into() }
}

impl Table {
    /// Adds the states of the indexes in another shard. An index is ready if it is in all, and failed if it is in any.
    pub fn merge_index_states(&mut self, part: &Table) {
        for index in self.indexes.iter_mut().filter(|index| !index.is_failed()) {
            match part.indexes.iter().find(|other| other.id == index.id).map(|other| &other.state) {
                Some(IndexState::Ready) => {}
                state => index.state = state.cloned().unwrap_or(IndexState::Building),
            }
        }
    }

    /// Refuses a table whose rules concern several rows, which may be in different shards.
    ///
    /// # Errors
    /// `cross_shard`.
    pub fn check_hashable(&self) -> Result<(), Reason> {
        self.refuse_if_full_text("be hashed")?;
        if self.id_column().is_none() {
            self.refuse_if_exact("be hashed without an INTEGER PRIMARY KEY, as the rowid decides a row's shard")?;
        }
        let what = match () {
            () if self.foreign_keys().next().is_some() => "foreign keys",
            // Nodes that lack the schema route by these two names.
            () if !self.is_id_column("id") && self.column("id").is_ok() => "a column id that is not the row id",
            () if self.has_ordinary_row_id() => "ordinary columns named row_id",
            () if self.computed_defaults().any(|(place, _)| Some(place) == self.id_column()) => "computed ids",
            () if self.has_triggers() => "triggers",
            () if self.has_vector_index() => "vector indexes",
            () if self.auto_column().is_some() => "auto columns",
            () if self.indexes.iter().any(|index| index.unique) => "unique columns and indexes",
            () => return Ok(()),
        };
        Err(not_for_hashed(&self.name, what))
    }

    /// As `check_hashable`, for a table that is moved or restored. The hint says how it can be hashed.
    pub fn require_hashable(&self) -> Result<(), Failure> {
        let refuse = |reason: Reason, hint: &str| Failure::from(Refusal::from(reason)).hint(hint);
        self.check_hashable().map_err(|reason| match reason {
            Reason::NotForExact { .. } => {
                refuse(reason, "rebuild it with such a key, and not WITHOUT ROWID; or name one shard with --shards")
            }
            _ => refuse(reason, "name one shard with --shards; ddb help scaling lists what hashed tables cannot have"),
        })
    }
}

/// Why an alteration needs more than one shard's rows, or would not be the same in all.
fn obstacle(change: &Alteration) -> Option<&'static str> {
    use Constraint::*;
    Some(match change {
        Alteration::Add(column) if column.unique => "unique columns and indexes",
        Alteration::Add(column) if column.not_null && column.default.is_none() => "changes that check existing rows",
        Alteration::Constrain(AddIndex(index)) if index.unique => "unique columns and indexes",
        Alteration::Constrain(FillIndex { unique: true, .. } | PrimaryKey(_)) => "unique columns and indexes",
        Alteration::Constrain(Auto(_)) => "auto columns",
        Alteration::Constrain(AddForeignKey(_)) => "foreign keys",
        Alteration::Retype { .. } | Alteration::Constrain(AddCheck(_) | Generate(_) | SetNotNull(_, true)) => {
            "changes that check existing rows"
        }
        Alteration::Constrain(Constraint::AddVectorIndex { .. }) => "vector indexes",
        _ => return None,
    })
}

impl Write {
    /// Refuses a change of the schema that the hashed table cannot take.
    ///
    /// # Errors
    /// `cross_shard`.
    pub fn check_for_hashed(&self, table: &str) -> Result<(), Reason> {
        let what = match self {
            Write::AlterTable { changes, .. } | Write::Define(Definition::AlterTable { changes, .. }) => {
                changes.iter().find_map(obstacle)
            }
            Write::CreateIndex { index, .. } => index.unique.then_some("unique columns and indexes"),
            Write::DropIndex { .. }
            | Write::DropTable { .. }
            | Write::Step(ScriptStep::SetKeyMode(_) | ScriptStep::AllowMissingParents) => None,
            Write::Define(
                Definition::RenameTable { .. } | Definition::RenameTableOnly { .. } | Definition::SetSource { .. },
            )
            | Write::PurgeTable { .. } => None,
            Write::Define(Definition::SetTriggers { .. }) => Some("triggers"),
            _ => Some("such changes"),
        };
        what.map_or(Ok(()), |what| Err(not_for_hashed(table, what)))
    }

    /// Gives the existing rows of its new columns whose default is the current time this one, whenever it is applied.
    pub fn fix_time(&mut self, now_ms: u64) {
        let Write::Define(Definition::AlterTable { changes, .. }) = self else { return };
        for change in changes {
            if let Alteration::Constrain(Constraint::AddStamped(spec, form)) = change {
                spec.default = spec.default.take().or_else(|| form.value(spec.kind, now_ms));
            }
        }
    }

    /// The old and the new name of the table that it renames, if it does.
    pub fn renamed_table(&self) -> Option<(&str, &str)> {
        if let Write::Define(Definition::RenameTable { name, to } | Definition::RenameTableOnly { name, to }) = self {
            Some((name, to))
        } else {
            None
        }
    }

    /// The table that it renames, or of which it renames or drops a column. Triggers have to follow that.
    pub fn changed_names(&self) -> Option<&str> {
        match self {
            Write::AlterTable { name, changes } | Write::Define(Definition::AlterTable { name, changes }) => changes
                .iter()
                .any(|change| matches!(change, Alteration::Rename { .. } | Alteration::Drop { .. }))
                .then_some(name),
            write => write.renamed_table().map(|(name, _)| name),
        }
    }

    /// Calls `each` with the table and the id of every row that it names. Ids that apply generates are not among them.
    pub fn each_row<'w>(&'w self, each: &mut dyn FnMut(&'w str, &'w str)) {
        match self {
            Write::Put { table, row_id, .. }
            | Write::Delete { table, row_id, .. }
            | Write::InsertNew { table, row_id, .. } => {
                each(table, row_id);
            }
            Write::Step(ScriptStep::MoveRow { table, row_id, new_id, .. }) => {
                [row_id, new_id].into_iter().for_each(|id| each(table, id))
            }
            Write::ChangeRows { table, row_ids, .. } | Write::TakeRows { table, row_ids, .. } => {
                row_ids.iter().for_each(|id| each(table, id));
            }
            Write::PutRows { table, rows, .. } | Write::AppendRows { table, rows, .. } => {
                let generated = if let Write::AppendRows { text_ids, .. } = self { &text_ids[..] } else { &[] };
                let given = rows.iter().map(|row| &row.row_id).filter(|id| !id.is_empty());
                given.chain(generated).for_each(|id| each(table, id));
            }
            Write::Transaction { checks, operations } | Write::Revert { checks, operations, .. } => {
                checks.iter().for_each(|check| each(&check.table, &check.row_id));
                operations.iter().map(crate::Operation::place).for_each(|(table, id)| each(table, id));
            }
            // The primary key of a hashed table is its row id.
            Write::KeyedTransaction { checks, operations, text_ids } => {
                checks.iter().for_each(|check| each(&check.table, &check.row_id));
                for (index, (table, key)) in operations.iter().map(crate::Operation::place).enumerate() {
                    each(table, text_ids.get(index).filter(|_| key.is_empty()).map_or(key, String::as_str));
                }
            }
            Write::Continue { write, .. } => write.each_row(each),
            _ => self.script().into_iter().flat_map(|script| script.writes()).for_each(|step| step.each_row(each)),
        }
    }

    /// The name of the table that it creates, if it does.
    pub fn created_table(&self) -> Option<&str> {
        match self {
            Write::CreateTable { name, .. }
            | Write::CreateKeyless { name, .. }
            | Write::CreateExpiring { name, .. }
            | Write::Define(Definition::CreateTable { name, .. }) => Some(name),
            _ => None,
        }
    }

    /// Its script, if it is one of SQL.
    pub fn script(&self) -> Option<&crate::Script> {
        match self {
            Write::Script(script) | Write::TakeNext { script, .. } | Write::CheckedScript { script, .. } => {
                Some(script)
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Index;

    #[test]
    fn an_index_has_the_worst_state_of_its_shards() {
        let states = [IndexState::Ready, IndexState::Building, IndexState::Failed("why".into())];
        let part = |state: usize| {
            let mut table = Table::declare(1, "t", &[crate::ColumnSpec::parse("a").unwrap()], 1).unwrap();
            let state = states[state].clone();
            table.indexes.push(Index { id: 1, name: "i".into(), columns: Vec::new(), unique: false, state });
            table
        };
        for (first, second) in [(0, 0), (0, 1), (1, 0), (0, 2), (2, 0), (1, 2), (2, 1)] {
            let mut table = part(first);
            table.merge_index_states(&part(second));
            assert_eq!(table.indexes[0].state, states[first.max(second)]);
        }
    }
}
