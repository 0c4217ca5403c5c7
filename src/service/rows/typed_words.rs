//! Reads the words of a write as people type them: `paid=yes` becomes `paid=true`.
//!
//! Apply takes one spelling of each value. If a request asks for it, a word that apply would refuse is read like one in an
//! imported file. That happens before `store/read/command_input`, and likewise after the digest of an idempotency key is
//! taken. A word that still does not fit is left to apply, which may have another answer for that row; if it refuses the
//! word, its error gets a hint.

use std::sync::Arc;

use tokio::time::Instant;

use crate::observe::MisfitHint;
use crate::session::Session;
use ddb_ingest::plain_word;
use ddb_model::{
    Actor, Cell, Change, Code, ColumnType, Failure, Operation, Table, Write, WriteOutcome, excerpt, shell_word,
};
use ddb_replication::ReadWant;

/// A float keeps every number with at most this many digits.
const FLOAT_DIGITS: usize = 15;

type Cells = [(String, Cell)];

/// What a word needs, for its column.
enum Reading {
    /// This other spelling.
    Respelled(String),
    /// It has no spelling that fits.
    Misfit(Option<String>),
    /// Apply would take it, but drop digits.
    Rounded(Failure),
}

/// The cells of a write, each list with the name of its table.
fn cells_of(write: &mut Write) -> Vec<(&str, &mut Cells)> {
    match write {
        Write::Put { table, cells, .. }
        | Write::InsertNew { table, cells, .. }
        | Write::ChangeRows { table, change: Change::Update(cells), .. }
        | Write::TakeRows { table, change: Change::Update(cells), .. } => vec![(table, cells)],
        Write::Transaction { operations, .. } | Write::KeyedTransaction { operations, .. } => {
            let puts = operations.iter_mut().filter_map(|operation| match operation {
                Operation::Put { table, cells, .. } => Some((table.as_str(), cells.as_mut_slice())),
                Operation::Delete { .. } | Operation::Get { .. } => None,
            });
            puts.collect()
        }
        _ => Vec::new(),
    }
}

/// `None` for a cell that stays as it is, without a hint.
fn read_cell(table: &Table, name: &str, cell: &Cell) -> Option<Reading> {
    use ColumnType::{Any, Bytes, Float, Json, Text, Variant};
    let Cell::Text(word) = cell else { return None };
    let place = table.column(name).ok().filter(|place| table.generated(*place).is_none())?;
    let kind = table.columns[place].kind.for_commands();
    // These have no other spellings, and their words may be long.
    if matches!(kind, Any | Text | Variant | Json | Bytes) {
        return None;
    }
    let plain = plain_word(word, kind);
    if let (Err(Some(why)), Float) = (&plain, kind)
        && word.len() > FLOAT_DIGITS
        && word.parse::<f64>().is_ok()
    {
        let message = format!("\"{}\" has more digits than column \"{name}\" keeps", excerpt(word, 60));
        return Some(Reading::Rounded(Failure::new(Code::TypeMismatch, message).hint(why.clone())));
    }
    match plain {
        Ok(plain) if plain == *word => None,
        // An id has to be spelled as the row id is.
        _ if !table.is_id_column(name) && cell.clone().fit(kind).is_ok() => None,
        Ok(plain) => Some(Reading::Respelled(plain)),
        Err(why) => Some(Reading::Misfit(why)),
    }
}

/// Whether a table has all columns of these cells, and takes them as they are.
fn takes_as_is(table: &Table, cells: &Cells) -> bool {
    cells.iter().all(|(name, cell)| table.column(name).is_ok() && read_cell(table, name, cell).is_none())
}

fn is_null(cell: &Cell) -> bool {
    cell.as_text().is_some_and(|word| word.eq_ignore_ascii_case("null"))
}

/// The hint for a word that does not fit.
fn misfit_hint(table: &Table, name: &str, cell: &Cell, why: Option<String>) -> Result<String, Failure> {
    if is_null(cell) {
        return Ok(format!("for no value write {}:=null", shell_word(name)));
    }
    let question = why.filter(|why| why.ends_with('?')).map_or(String::new(), |why| format!("{why} "));
    Ok(format!("{question}column \"{name}\" holds {}", table.columns[table.column(name)?].kind.about()))
}

impl Session {
    /// Sets whether the words of writes are read as people type them.
    pub fn read_typed_words(&mut self, reads_typed_words: bool) {
        self.reads_typed_words = reads_typed_words;
    }

    /// Respells the words of a write, if the session reads typed words. The inner error refuses the write.
    pub(crate) async fn respell_words(
        &self,
        write: &mut Write,
        deadline: Instant,
    ) -> Result<Result<(), Failure>, Failure> {
        if !self.reads_typed_words {
            return Ok(Ok(()));
        }
        let local = self.group().local();
        let is_plain = |(name, cells): &(&str, &mut Cells)| {
            local.schema_for_write(name).is_some_and(|table| takes_as_is(table, cells))
        };
        if cells_of(write).iter().all(is_plain) {
            return Ok(Ok(()));
        }
        drop(local);
        Box::pin(self.respell_by_latest_schemas(write, deadline)).await
    }

    async fn respell_by_latest_schemas(
        &self,
        write: &mut Write,
        deadline: Instant,
    ) -> Result<Result<(), Failure>, Failure> {
        // A refusal describes the table.
        self.service.auth.check_write(&self.requester, write).await?;
        for (table, cells) in cells_of(write) {
            let Some(table) = self.latest_schema(table, deadline).await? else { continue };
            for (name, cell) in cells {
                match read_cell(&table, name, cell) {
                    Some(Reading::Respelled(plain)) => *cell = Cell::Text(plain),
                    Some(Reading::Rounded(refusal)) => return Ok(Err(refusal)),
                    Some(Reading::Misfit(why))
                        if self.group().access().may_read(&self.requester.actor, &table.name) =>
                    {
                        let hint = MisfitHint { text: misfit_hint(&table, name, cell, why)?, overrides: is_null(cell) };
                        self.trace.misfit_hint().get_or_insert(hint);
                    }
                    Some(Reading::Misfit(_)) | None => {}
                }
            }
        }
        Ok(Ok(()))
    }

    /// The error of a write, with the hint for its first word that does not fit, if that may be the reason.
    pub fn with_misfit_hint(&self, failure: Failure) -> Failure {
        let is_misfit = failure.code == Code::TypeMismatch
            && failure.fate == WriteOutcome::NotApplied
            && failure.refused_misfits().is_none();
        match self.trace.misfit_hint().take() {
            Some(hint) if is_misfit && (hint.overrides || failure.hint.is_none()) => failure.hint(hint.text),
            _ => failure,
        }
    }

    /// The committed schema of a table, whoever may read it. In an open transaction, it may be that of another shard.
    pub(super) async fn latest_schema(&self, name: &str, deadline: Instant) -> Result<Option<Arc<Table>>, Failure> {
        let view = self.service.read(&self.requester, ReadWant::default(), deadline).await?;
        let shards = view.distribution(name);
        if shards.contains(view.shard_id()) {
            return Ok(view.schema_for_write(name).cloned());
        }
        drop(view);
        let schemas =
            self.service.schemas.fetch(&self.service.shards, shards.first(), &Actor::Trusted, deadline).await?;
        let schemas = schemas.map_err(|failure| Failure { fate: WriteOutcome::NotApplied, ..failure })?;
        Ok(schemas.tables.iter().map(|(table, _)| table).find(|table| table.name == name).cloned())
    }
}
