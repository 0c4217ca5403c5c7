//! Generates the ids of rows that are inserted without one.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use crate::catalog::Scope;
use crate::errors::{SqlError, refused};
use crate::parse::{Delete, Insert, Update};
use crate::text::quoted;
use crate::transaction::Executor;
use ddb_model::{
    Alteration, Constraint, Failure, Ids, RowKey, ScriptStep, SqlResult, Table, Value, Write, sql_literal,
};

/// In `sqlite_sequence`, it follows the name of a table with a numbered column for the row of its ids.
pub(crate) const ID_SEQUENCE: &str = ".id";

/// In `NewIds::unreserved`, it marks a table whose ids the commit does not check.
pub(crate) const UNGUARDED_ID: i64 = i64::MIN;

/// What a statement does to rows of `sqlite_sequence`. Only an insert never lowers a counter.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SequenceWrite {
    Insert,
    Update,
    Delete,
}

/// Integer row ids that are reserved for this request, by table.
pub type ReservedIds = BTreeMap<String, Range<i64>>;

/// Generates row ids for statements.
pub struct NewIds {
    /// Generates an id for a table with text ids.
    pub text: Box<dyn Fn() -> String + Send>,
    /// The integers to use first. Nodes reserve none, as such ids do not rise in the order of commits.
    pub reserved: ReservedIds,
    /// The number of integers that the statements needed, by table.
    pub needed: BTreeMap<String, u32>,
    /// The first integer that they have used without a reservation, by table.
    pub unreserved: BTreeMap<String, i64>,
}

impl NewIds {
    /// A generator without reserved ids.
    pub fn new(text: impl Fn() -> String + Send + 'static) -> NewIds {
        NewIds {
            text: Box::new(text),
            reserved: ReservedIds::new(),
            needed: BTreeMap::new(),
            unreserved: BTreeMap::new(),
        }
    }
}

impl Executor<'_> {
    /// The ids of new rows: those that are given, and generated ones for the others.
    pub(super) fn with_ids(&mut self, table: &Arc<Table>, rows: Vec<Option<String>>) -> Result<Vec<String>, SqlError> {
        // The next id to generate, once it is known, and the first one after all given ids: generated ones are higher.
        let mut next = self.reused_rowid(table, &rows)?;
        let mut above: Option<i64> = None;
        let mut needed = 0;
        let mut all = Vec::with_capacity(rows.len());
        let (distribution, shard) = (self.draft.view().distribution(&table.name), self.draft.view().shard_id());
        for id in rows {
            let is_generated = id.is_none();
            let row_id = match (id, table.ids()) {
                (Some(id), Ids::Int) => {
                    above = above.max(id.parse::<i64>().ok().and_then(|id| id.checked_add(1)));
                    id
                }
                (Some(id), Ids::Text) => id,
                (None, Ids::Text) => distribution.text_id_in(shard, &self.ids.text),
                (None, Ids::Int) => {
                    needed += 1;
                    let is_first = next.is_none() && above.is_none();
                    let reserved = if is_first { self.next_reserved(table)? } else { None };
                    let id = match reserved {
                        Some(id) => id,
                        None => {
                            let id = Some(next.map_or_else(|| self.next_id(table), Ok)?).max(above).unwrap_or_default();
                            let id = distribution.int_id_in(shard, id).unwrap_or(id);
                            if next.is_none() {
                                self.ids.unreserved.entry(table.name.clone()).or_insert(id);
                            }
                            next = id.checked_add(1);
                            id
                        }
                    };
                    id.to_string()
                }
            };
            if let Some(keys) =
                self.env.reads.as_ref().and_then(|reads| reads.shard_keys.as_ref()).filter(|_| is_generated)
            {
                keys.note_generated(table, &row_id);
            }
            all.push(row_id);
        }
        if needed > 0 {
            *self.ids.needed.entry(table.name.clone()).or_default() += needed;
        }
        Ok(all)
    }

    /// The next reserved id. Ids that were used by earlier statements, before they were reserved, are skipped.
    fn next_reserved(&mut self, table: &Table) -> Result<Option<i64>, SqlError> {
        while let Some(id) = self.ids.reserved.get_mut(&table.name).and_then(Range::next) {
            let key = RowKey::new(table, &id.to_string()).map_err(Failure::from)?;
            let view = self.draft.view();
            if view.distribution(&table.name).shard_of(&id.to_string()) == view.shard_id()
                && view.row(table, &key)?.is_none()
            {
                return Ok(Some(id));
            }
        }
        Ok(None)
    }

    /// Raises the last ids of tables, as a dump of SQLite asks by the rows that it writes to `sqlite_sequence`. So no new
    /// row gets the id of one that was deleted before the dump.
    pub(super) fn raise_ids(&mut self, own: &Insert) -> Result<SqlResult, SqlError> {
        let columns = own
            .columns
            .as_ref()
            .map_or("name, seq".into(), |names| names.iter().map(|name| quoted(name)).collect::<Vec<_>>().join(", "));
        let rows = own.rows.as_deref().unwrap_or_default();
        self.raise_ids_to(&format!(
            "WITH _ddb_new({columns}) AS ({rows}) SELECT name, CAST(seq AS INTEGER) FROM _ddb_new"
        ))
        .map(|_| SqlResult { changed: Some(0), ..SqlResult::default() })
    }

    /// `UPDATE sqlite_sequence`, which lowers only those of exact tables.
    pub(crate) fn update_sequence(&mut self, update: &Update) -> Result<SqlResult, SqlError> {
        let Update { dml, set, from, selection } = update;
        if from.is_some()
            || dml.returning.is_some()
            || !matches!(&set.columns[..], [only] if only.eq_ignore_ascii_case("seq"))
        {
            return Err(refused(
                "only seq can be set in sqlite_sequence",
                "write UPDATE sqlite_sequence SET seq = … WHERE name = …",
            )
            .into());
        }
        let query = format!(
            "{} SELECT name, CAST({} AS INTEGER) FROM sqlite_sequence AS {}{}",
            dml.with, set.values, dml.alias, selection.text
        );
        Ok(SqlResult { changed: Some(self.set_last_ids(&query, SequenceWrite::Update)?), ..SqlResult::default() })
    }

    /// `DELETE FROM sqlite_sequence`. Dumps do that before they fill it.
    pub(crate) fn clear_sequence(&mut self, Delete { dml, selection, .. }: &Delete) -> Result<SqlResult, SqlError> {
        let scope = Scope::new(self.draft.view(), &self.env);
        let exact = scope.all().iter().filter(|table| table.is_exact());
        // It also reaches the tables without AUTOINCREMENT, whose numbers SQLite would use again anyway.
        let row = |table: &Arc<Table>| {
            Ok(format!("({}, {})", sql_literal(&Value::Text(table.name.clone())), scope.sequence(table)?))
        };
        let rows = exact.map(row).collect::<Result<Vec<String>, SqlError>>()?.join(", ");
        let query = format!(
            "{} SELECT name, 0 FROM (SELECT column1 AS name, column2 AS seq FROM (VALUES {rows})) AS {}{}",
            dml.with, dml.alias, selection.text
        );
        (!rows.is_empty()).then(|| self.set_last_ids(&query, SequenceWrite::Delete)).transpose()?;
        Ok(SqlResult::default())
    }

    /// Raises the last ids to the rows of a query; returns how many it has.
    pub(crate) fn raise_ids_to(&mut self, query: &str) -> Result<u64, SqlError> {
        self.set_last_ids(query, SequenceWrite::Insert)
    }

    fn set_last_ids(&mut self, query: &str, write: SequenceWrite) -> Result<u64, SqlError> {
        let session = self.session.clone();
        let rows = self.answer(&mut self.prepare(&session, query)?, &[])?;
        let count = rows.len() as u64;
        for row in self.local_sequences(rows, write)? {
            let [Value::Text(name), Value::Int(last), ..] = &row[..] else { continue };
            let table = self.named(name.trim_end_matches(ID_SEQUENCE))?;
            let may_lower = write != SequenceWrite::Insert && table.is_exact();
            if may_lower && self.draft.view().last_deleted_id(&table)? > (*last).max(0) {
                self.step(
                    &table.name,
                    Write::alter_table(table.name.clone(), vec![Alteration::Constrain(Constraint::ResetIds)]),
                )?;
                // Ids that follow are no longer above all earlier ones, so the commit checks the whole table instead.
                self.env.reads.iter().for_each(|reads| reads.add_whole(&table));
                self.ids.unreserved.entry(table.name.clone()).or_insert(UNGUARDED_ID);
            }
            let claim = Write::Step(ScriptStep::ClaimNumber { table: table.name.clone(), number: *last });
            if table.auto_column().is_some() && !name.ends_with(ID_SEQUENCE) {
                if self.draft.view().last_number(&table)? < *last {
                    self.step(&table.name, claim)?;
                }
            } else if table.ids() == Ids::Int
                // There is no next id after the highest.
                && let Some(next) = self.draft.next_id(&table)?.ok().filter(|next| next <= last)
            {
                match u32::try_from(last.saturating_sub(next).saturating_add(1)) {
                    Ok(count) => {
                        self.write_all(&table, vec![Write::ReserveIds { table: table.name.clone(), count }])?
                    }
                    Err(_) if table.auto_column().is_none() => self.step(&table.name, claim)?,
                    Err(_) => self
                        .env
                        .report
                        .warn(format!("new ids of table \"{}\" begin at {next}, far below its last one", table.name)),
                }
            }
            self.list_sequence(&table, write != SequenceWrite::Delete)?;
        }
        Ok(count)
    }

    pub(super) fn next_id(&mut self, table: &Arc<Table>) -> Result<i64, SqlError> {
        Ok(self.draft.next_id(table)?.map_err(Failure::from)?)
    }
}
