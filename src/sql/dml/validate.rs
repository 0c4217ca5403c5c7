//! Lets SQLite judge an INSERT, UPDATE or DELETE as a whole, before ddb runs its clauses as SELECTs, which allow more.
//!
//! The statement is prepared against empty ordinary tables with the same columns and unique keys. It never runs there.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use rusqlite::{Connection, Error};

use crate::errors::{Location, SqlError, bad, located, said};
use crate::limits::sandbox;
use crate::parse::Dml;
use crate::text::{Tokens, distinct_names, quoted};
use crate::transaction::Executor;
use ddb_model::{Failure, IndexState, Table};

/// Creating tables takes longer than most statements, so this many databases are kept, with schemas up to this size.
const MAX_CACHED: usize = 16;
const MAX_CACHED_SCHEMA_BYTES: usize = 80 << 10;

/// Databases after the SQL that created them, the most recently used first.
static CACHE: Mutex<VecDeque<(String, Connection)>> = Mutex::new(VecDeque::new());

/// Parts of the errors that need not be errors in ddb.
const UNDECIDED: [&str; 9] = [
    // Hidden columns, an alias in RETURNING, ddb's own functions. The SELECTs resolve all names again.
    "no such ",
    " has no column named ",
    // An FTS5 table with its query.
    " is not a function",
    // The row id may be left out.
    " values were supplied",
    " values for ",
    "misuse of window function",
    "RETURNING may not use",
    // SQLite makes a subquery with all columns of the joins in an UPDATE.
    "too many columns in result set",
    // ddb has checked that itself.
    "ON CONFLICT clause does not match",
];

/// What SQLite says about a statement.
pub(crate) enum Verdict {
    Valid,
    /// It stopped at something that ddb may accept, and has not seen the rest.
    Undecided,
    Invalid(SqlError),
}

impl Verdict {
    /// Whether the statement is known to be valid.
    ///
    /// # Errors
    /// It is invalid.
    pub(super) fn into_result(self) -> Result<bool, SqlError> {
        match self {
            Verdict::Valid => Ok(true),
            Verdict::Undecided => Ok(false),
            Verdict::Invalid(error) => Err(error),
        }
    }
}

/// Prepares a statement in a database with this schema; `None` if SQLite cannot create that.
fn prepare(schema: String, text: &str) -> Option<Result<(), Error>> {
    let cache = || CACHE.lock();
    let cached = {
        let mut cache = cache();
        cache.iter().position(|(known, _)| *known == schema).and_then(|position| cache.remove(position))
    };
    let connection = match cached {
        Some((_, connection)) => connection,
        None => sandbox::open().ok().filter(|connection| connection.execute_batch(&schema).is_ok())?,
    };
    let prepared = connection.prepare(text).map(drop);
    // A long statement may leave a long error message behind.
    if schema.len() <= MAX_CACHED_SCHEMA_BYTES && (prepared.is_ok() || text.len() <= MAX_CACHED_SCHEMA_BYTES) {
        let mut cache = cache();
        cache.push_front((schema, connection));
        cache.truncate(MAX_CACHED);
    }
    Some(prepared)
}

/// Checks the syntax of the statement that begins on this line, without any tables.
pub(crate) fn check_syntax(text: &str, line: usize) -> Result<(), Failure> {
    let Some(Err(error)) = prepare(String::new(), text) else { return Ok(()) };
    let (message, _) = said(&error);
    if !(message.ends_with(": syntax error") || message == "incomplete input") {
        return Ok(());
    }
    let offset = if let Error::SqlInputError { offset, .. } = error { offset as usize } else { text.len() };
    let lines_before = text.bytes().take(offset).filter(|byte| *byte == b'\n').count();
    Err(located(bad(&message), Location::Line(line + lines_before)))
}

impl Executor<'_> {
    /// Asks SQLite about a statement that changes `target`.
    pub(crate) fn validate(&self, dml: &Dml, target: &Arc<Table>) -> Result<Verdict, SqlError> {
        let plan = self.plan(dml, target);
        if plan.is_valid.get().is_some() {
            return Ok(Verdict::Valid);
        }
        let verdict = self.ask_sqlite(dml, target)?;
        if matches!(verdict, Verdict::Valid) {
            plan.is_valid.get_or_init(|| ());
        }
        Ok(verdict)
    }

    fn ask_sqlite(&self, dml: &Dml, target: &Table) -> Result<Verdict, SqlError> {
        let named = self.session.named_tables(&Tokens::new(&dml.text, &self.env.budget)?)?;
        let others =
            named.iter().map(|(table, _)| &**table).filter(|table| table.id != target.id && table.view().is_none());
        let (mut schema, mut memory) = (String::new(), self.env.budget.empty());
        for table in others.chain([target]) {
            let Some(definition) = self.ordinary_table(table) else { return Ok(Verdict::Undecided) };
            memory.grow(definition.len())?;
            schema += &definition;
        }
        Ok(match prepare(schema, &dml.text) {
            Some(Ok(())) => Verdict::Valid,
            Some(Err(error)) if !UNDECIDED.iter().any(|part| said(&error).0.contains(part)) => {
                Verdict::Invalid(self.session.map_error(&error))
            }
            _ => Verdict::Undecided,
        })
    }

    /// The statement that creates an ordinary table with the columns of `SELECT *`; `None` if these are ambiguous.
    fn ordinary_table(&self, table: &Table) -> Option<String> {
        let row_id = (table.id_column().is_none() && !table.hides_ids()).then_some("row_id");
        let names: Vec<&str> = row_id.into_iter().chain(table.columns.iter().map(|column| &*column.name)).collect();
        let mut parts: Vec<String> =
            distinct_names(&names, &self.env.spelled).ok()?.iter().map(|name| quoted(name)).collect();
        let unique = table
            .indexes
            .iter()
            .filter(|index| index.unique && index.state == IndexState::Ready && !index.columns.is_empty());
        let id = (!table.hides_ids()).then(|| vec![table.id_name()]);
        for key in id.into_iter().chain(unique.map(|index| table.index_columns(index))) {
            parts.push(format!("UNIQUE ({})", key.into_iter().map(quoted).collect::<Vec<_>>().join(", ")));
        }
        Some(format!("CREATE TABLE {} ({});", quoted(&table.name), parts.join(", ")))
    }
}

/// The error for an aggregate function in SET or RETURNING, where it would merge all rows into one.
pub(super) fn misused_aggregate() -> SqlError {
    let hint = "put it into a subquery, as in (SELECT max(a) FROM t); the number of changed rows is in every answer";
    bad("misuse of an aggregate function in SET or RETURNING").hint(hint).into()
}
