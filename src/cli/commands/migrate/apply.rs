//! Applies one migration, once among all jobs that try: whoever inserts its row has it.

use std::collections::BTreeMap;
use std::time::UNIX_EPOCH;

use tokio::time::{Instant, timeout_at};

use super::files::Migration;
use super::transactions::as_one_transaction;
use super::unsupported;
use crate::arguments::request_settings;
use crate::commands::own_tables::create_if_missing;
use crate::commands::watch::wait_for_change;
use crate::complete::escape;
use crate::context::Context;
use crate::error::{CliError, exit, usage};
use crate::print::value_text;
use ddb_client::{Client, Search};
use ddb_model::{
    Cell, Code, Failure, Filter, MIGRATIONS_TABLE, Op, Part, Precondition, PutMode, SqlContext, SqlParams, SqlQuery,
    TableKind, WriteOutcome, utc_ms,
};
use ddb_protocol::{SqlResults, SqlSettings};
use ddb_sql::{Skip, Statements};

const COLUMNS: [&str; 4] = ["id:text", "sha256:text", "applied_at:timestamp", "state:text:not-null:default=done"];

/// The same for an exact table, which only SQL creates.
const SQL_COLUMNS: &str = "id TEXT PRIMARY KEY, sha256 TEXT, applied_at TIMESTAMP, state TEXT NOT NULL DEFAULT 'done'";

/// The state of a file that a job has claimed, and may have sent.
const STARTED: &str = "started";

/// The row of a migration.
pub(super) struct Record {
    sha256: String,
    pub(super) is_done: bool,
    revision: u64,
}

impl Record {
    /// False for a row that was added by hand.
    pub(super) fn has_checksum(&self) -> bool {
        self.sha256.len() == 64
    }

    /// Refuses a pending file that was applied under this record's name, which no file has any more.
    pub(super) fn check_not_renamed(&self, name: &str, file: &Migration) -> Result<(), CliError> {
        if self.sha256 != file.sha256 {
            return Ok(());
        }
        let failure = Failure::new(Code::ConditionFailed, format!("{} was already applied as {name}", file.path));
        Err(failure.hint("give it that name again; to apply it once more, add a comment to it").into())
    }

    /// Refuses a file that is not the one which was applied.
    pub(super) fn check(&self, file: &Migration) -> Result<(), CliError> {
        if self.sha256 == file.sha256 {
            return Ok(());
        }
        if !self.has_checksum() {
            let failure = Failure::new(Code::ConditionFailed, format!("{} is recorded without a checksum", file.path));
            return Err(failure.hint(baseline_hint(file)).into());
        }
        let failure = Failure::new(Code::ConditionFailed, format!("{} has changed since it was applied", file.path));
        let hint = match file.name.starts_with("R__") {
            true => {
                format!(
                    "to apply a repeatable migration again, first run: ddb delete {MIGRATIONS_TABLE} {}",
                    escape(&file.name)
                )
            }
            false => "restore the file, and make the change in a new one".into(),
        };
        Err(failure.hint(hint).into())
    }
}

/// The migrations of one cluster.
pub(super) struct Migrator<'a> {
    pub(super) client: Client,
    pub(super) context: &'a Context,
    pub(super) kind: TableKind,
    /// Whether the command names that kind; otherwise it is the history's.
    pub(super) is_kind_chosen: bool,
    pub(super) skip: Skip,
}

impl Migrator<'_> {
    /// A client for one request.
    pub(super) fn client(&self) -> Client {
        self.client.until(self.client.timeout())
    }

    /// The rows that pass the filters, by name; `None` if there is no table yet.
    pub(super) async fn records(&self, filters: &[Filter]) -> Result<Option<BTreeMap<String, Record>>, CliError> {
        let client = self.client().linearizable();
        let search = Search { table: MIGRATIONS_TABLE.into(), filters: filters.to_vec(), ..Search::default() };
        let (mut pages, mut records) = (client.search(&search), BTreeMap::new());
        loop {
            let page = match pages.next().await {
                Ok(Some(page)) => page,
                Ok(None) => return Ok(Some(records)),
                Err(error) if error.has_code(Code::TableNotFound) => return Ok(None),
                Err(error) => return Err(error.into()),
            };
            for row in page.rows {
                let text =
                    |column: &str| row.data.iter().find(|(name, _)| name == column).map(|(_, value)| value_text(value));
                let (sha256, is_done) = (text("sha256").unwrap_or_default(), text("state").as_deref() != Some(STARTED));
                records.insert(value_text(&row.id), Record { sha256, is_done, revision: page.revision });
            }
        }
    }

    pub(super) async fn create_table(&self) -> Result<(), CliError> {
        if self.kind == TableKind::Exact {
            return self.send(format!("CREATE TABLE IF NOT EXISTS {MIGRATIONS_TABLE} ({SQL_COLUMNS})")).await.map(drop);
        }
        create_if_missing(&self.client(), MIGRATIONS_TABLE, &COLUMNS, None).await
    }

    /// Records files as applied without running them, all or none, and returns the revision.
    pub(super) async fn record(&self, files: &[&Migration]) -> Result<u64, CliError> {
        self.send(files.iter().map(|file| record_statement("INSERT OR REPLACE", file)).collect()).await
    }

    /// Applies a file, and returns the revision; `None` if another job has applied it.
    ///
    /// # Errors
    /// The file is refused, has changed, or another job does not finish it.
    pub(super) async fn apply(&self, file: &Migration) -> Result<Option<u64>, CliError> {
        let filters = [Filter::new("id", Op::Eq, &file.name)?];
        let mut deadline = None;
        loop {
            match self.records(&filters).await?.and_then(|mut records| records.remove(&file.name)) {
                Some(record) if record.is_done => return record.check(file).map(|()| None),
                Some(record) => {
                    let deadline = *deadline.get_or_insert_with(|| Instant::now() + self.client.timeout());
                    let changed = wait_for_change(
                        &self.client,
                        MIGRATIONS_TABLE,
                        &filters,
                        record.revision,
                        |_| true,
                        self.context,
                    );
                    timeout_at(deadline, changed).await.map_err(|_| unfinished(file))??;
                }
                None => {
                    if let Some(revision) = self.try_apply(file).await? {
                        return Ok(Some(revision));
                    }
                }
            }
        }
    }

    /// Applies a file together with its row; `None` if the row exists.
    async fn try_apply(&self, file: &Migration) -> Result<Option<u64>, CliError> {
        if self.skip == Skip::Nothing {
            unsupported::check(file)?;
        }
        let joined = as_one_transaction(&file.text).map(|text| Migration { text, ..file.clone() });
        let file = joined.as_ref().unwrap_or(file);
        let statements = Statements::parse(&query(file.text.clone()))
            .map_err(|failure| in_file(failure.clone().into(), file, failure.position().line))?;
        if statements.roll_back() {
            return Err(usage(format!("{} ends with ROLLBACK, so it cannot be applied", file.path), "write COMMIT"));
        }
        self.check_rebuilds(file, &statements).await?;
        let settings = SqlSettings { first_is_inserted: true, ..self.settings_for(file) };
        let error = match self.send_with(with_record(file, &statements), settings).await {
            Ok(results) => return Ok(Some(results.revision)),
            Err(error) => error,
        };
        if self.has_lost_race(file, &error).await {
            return Ok(None);
        }
        let index = match failure_of(&error).and_then(|failure| failure.position().part) {
            Some(Part::Statement(index)) => index,
            _ if statements.count() == 1 && !error.is_outage() && error.exit() != exit::UNKNOWN => 1,
            _ => 0,
        };
        // Sent alone, such a statement checks its rows in steps. That needs little memory.
        let checks_rows = statements.created_index().is_some() || statements.checked_table().is_some();
        // The tables of the file may be in another shard than its row.
        let crosses_shards = error.has_code(Code::CrossShard) && error.exit() != exit::UNKNOWN;
        if crosses_shards || checks_rows && (error.has_code(Code::BadSql) || error.has_code(Code::TooLarge)) {
            return self.apply_alone(file, &statements, crosses_shards).await;
        }
        let line = index.checked_sub(1).and_then(|index| statements.start_of(index)).map(|(line, _)| line);
        Err(in_file(error, file, line))
    }

    /// Whether a write of a file's row was refused, and another job has written that row. The error alone does not tell: its
    /// code depends on the kind of table, and the file's own statements may fail with the same.
    async fn has_lost_race(&self, file: &Migration, error: &CliError) -> bool {
        if error.is_outage() || error.exit() == exit::UNKNOWN {
            return false;
        }
        let Ok(filter) = Filter::new("id", Op::Eq, &file.name) else { return false };
        matches!(self.records(&[filter]).await, Ok(Some(records)) if records.contains_key(&file.name))
    }

    /// Claims a file by its row, sends it, and marks it done; `None` if the row exists.
    async fn apply_alone(
        &self,
        file: &Migration,
        statements: &Statements,
        crosses_shards: bool,
    ) -> Result<Option<u64>, CliError> {
        let cells = |state: &str| {
            // An exact table without rows does not show how to write "now".
            let now = utc_ms(UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64);
            [("sha256", file.sha256.as_str()), ("applied_at", &now), ("state", state)]
                .map(|(name, text)| (name.to_string(), Cell::Text(text.into())))
        };
        let open =
            |error: CliError| in_file(error, file, None).map_failure(|failure| failure.hint = Some(repair_hint(file)));
        let claim = match self
            .client()
            .put(MIGRATIONS_TABLE, &file.name, &cells(STARTED), PutMode::Insert, Precondition::Always)
            .await
        {
            Ok(claim) => Precondition::Revision(claim.written.revision),
            Err(error) => {
                let error = CliError::from(error);
                return if self.has_lost_race(file, &error).await { Ok(None) } else { Err(open(error)) };
            }
        };
        match self.send_with(file.text.clone(), self.settings_for(file)).await {
            Ok(SqlResults { revision, results, .. }) => {
                // A file that writes nothing gets the revision of another command.
                let can_be_undone = results.iter().any(|result| result.changed > Some(0))
                    || statements.actions().iter().any(|action| action.action == "drop_table");
                if !file.covered.is_empty() {
                    self.record(&file.covered.iter().collect::<Vec<_>>()).await.map_err(open)?;
                }
                // By the command, an undo in another shard finds the row.
                let marked = self
                    .client()
                    .continuing((crosses_shards && can_be_undone).then_some(revision))
                    .put(MIGRATIONS_TABLE, &file.name, &cells("done"), PutMode::Replace, Precondition::Always)
                    .await;
                marked.map(|_| Some(revision)).map_err(|error| open(error.into()))
            }
            Err(error) if failure_of(&error).is_some_and(|failure| failure.fate == WriteOutcome::Unknown) => {
                Err(open(error))
            }
            Err(error) => match self.client().delete(MIGRATIONS_TABLE, &file.name, claim).await {
                Ok(_) => {
                    let index = match failure_of(&error).and_then(|failure| failure.position().part) {
                        Some(Part::Statement(index)) => Some(index),
                        _ => (statements.count() == 1).then_some(0),
                    };
                    Err(in_file(error, file, index.and_then(|index| statements.start_of(index)).map(|(line, _)| line)))
                }
                Err(_) => Err(open(error)),
            },
        }
    }

    fn settings(&self) -> SqlSettings {
        let settings = request_settings(&SqlContext { table_kind: self.kind, ..SqlContext::default() }, true);
        SqlSettings { quoted_text: self.kind == TableKind::Exact, ..settings }
    }

    fn settings_for(&self, file: &Migration) -> SqlSettings {
        SqlSettings { legacy_alter_table: file.legacy_alter_table.then_some(true), ..self.settings() }
    }

    async fn send(&self, text: String) -> Result<u64, CliError> {
        Ok(self.send_with(text, self.settings()).await?.revision)
    }

    async fn send_with(&self, text: String, settings: SqlSettings) -> Result<SqlResults, CliError> {
        let (results, _) = self.client().sql_write_with(&query(text), settings, false).await?;
        results.warnings.iter().for_each(|warning| self.context.warn(warning));
        Ok(results)
    }
}

fn query(text: String) -> SqlQuery {
    SqlQuery { text, params: SqlParams::Listed(Vec::new()) }
}

fn failure_of(error: &CliError) -> Option<&Failure> {
    if let CliError::Client(error) = error { error.failure() } else { None }
}

/// The statement that writes the row of a file, and those of the files that it covers.
fn record_statement(verb: &str, file: &Migration) -> String {
    let row = |file: &Migration| {
        format!("('{}', '{}', strftime('%Y-%m-%dT%H:%M:%fZ'))", file.name.replace('\'', "''"), file.sha256)
    };
    let rows: Vec<String> = [file].into_iter().chain(&file.covered).map(row).collect();
    format!("{verb} INTO {MIGRATIONS_TABLE} (id, sha256, applied_at) VALUES {};", rows.join(", "))
}

/// The text of a file with the insert of its row before the first statement: after BEGIN, and on the same line, so that
/// errors have the lines of the file.
fn with_record(file: &Migration, statements: &Statements) -> String {
    let insert = record_statement("INSERT", file);
    let Some((line, column)) = statements.start_of(0) else { return insert };
    let start: usize = file.text.split_inclusive('\n').take(line - 1).map(str::len).sum();
    let at = start + file.text[start..].chars().take(column - 1).map(char::len_utf8).sum::<usize>();
    [&file.text[..at], &insert, &file.text[at..]].concat()
}

/// An error with the file and the line that it concerns.
fn in_file(error: CliError, file: &Migration, line: Option<usize>) -> CliError {
    error.map_failure(|failure| {
        *failure = failure.clone().without_part();
        if let Some(cause) = line.and_then(|line| failure.cause().strip_suffix(&format!(" (line {line})"))) {
            *failure = failure.clone().with_cause(cause);
        }
        let line = line.map_or(String::new(), |line| format!(", line {line}"));
        if let Some(hint) = failure.hint.as_mut().filter(|_| failure.code == Code::CrossShard) {
            hint.insert_str(0, "a file is one request and one transaction: ");
        }
        if matches!(failure.code, Code::TableExists | Code::ColumnExists | Code::IndexExists) {
            failure.hint = Some(baseline_hint(file));
        }
        failure.message = format!("{}{line}: {}", file.path, failure.message);
    })
}

/// The error for a file that another job has started.
fn unfinished(file: &Migration) -> CliError {
    let message = format!("{} was started by another job, which has not finished it", file.path);
    Failure::new(Code::ConditionFailed, message).hint(repair_hint(file)).into()
}

fn baseline_hint(file: &Migration) -> String {
    let name = escape(&file.name);
    format!("if the files up to this one have taken effect, record them with: ddb migrate DIR --baseline {name}")
}

fn repair_hint(file: &Migration) -> String {
    let row = format!("{MIGRATIONS_TABLE} {}", escape(&file.name));
    format!(
        "if no job runs it any more, check whether it took effect; if so: ddb update {row} state=done; if not: ddb delete {row}"
    )
}
