//! Reading a backup without a cluster, for commands with `--backup FILE`.

use std::fs::File;
use std::io;
use std::time::Duration;

use super::context::Context;
use super::error::{CliError, exit, unreadable};
use super::process::signals::Scratch;
use ddb_backup::{OpenError, open_backup};
use ddb_model::{ColumnType, Failure, Filter, SqlColumn, SqlQuery, Value};
use ddb_protocol::{LineFormat, write_csv_head, write_line};
use ddb_sql::{QueryCancellation, SearchIndexes, Sink, SqlError, run};
use ddb_store::{StoreError, View};

/// The default timeout of a query: nobody else has to wait for it.
const QUERY: Duration = Duration::from_secs(24 * 3600);
/// How many rows, or bytes, are passed on at a time.
const ROWS: usize = 1_000;
const BYTES: usize = 64 << 10;

/// The tables of the backup in `file`. The disk space that they use is freed when the process ends.
///
/// # Errors
/// It is not a complete backup, or a file cannot be read or written.
pub(crate) fn tables(file: &str) -> Result<View, CliError> {
    let mut source = File::open(file).map_err(|error| unreadable(file, &error))?;
    open_backup(&mut source, temporary_file()?).map_err(|error| match error {
        OpenError::Unreadable(error) => unreadable(file, &error),
        OpenError::Bad(bad) => Failure::from(bad).into(),
        other => CliError::Result { exit: exit::ERROR, message: format!("\"{file}\": {other}") },
    })
}

/// An empty file without a name.
///
/// # Errors
/// It cannot be created.
pub(crate) fn temporary_file() -> Result<File, CliError> {
    let message = |error: io::Error| format!("cannot write to \"{}\": {error}", std::env::temp_dir().display());
    ddb_client::private_temporary_file()
        .map_err(|error| CliError::Result { exit: exit::ERROR, message: message(error) })
}

fn broken(error: &StoreError) -> CliError {
    CliError::Result { exit: exit::ERROR, message: format!("the backup cannot be looked into: {error}") }
}

/// Receives the rows of a query.
pub(crate) trait Rows {
    /// The columns, which precede all rows.
    fn columns(&mut self, columns: Vec<String>) -> Result<(), CliError>;
    /// The next rows.
    fn rows(&mut self, rows: Vec<Vec<Value>>) -> Result<(), CliError>;
}

/// Collects rows from SQLite and passes them on in groups.
struct Gathered<'a, R> {
    rows: Vec<Vec<Value>>,
    taker: &'a mut R,
    /// The error that ended it.
    error: Option<CliError>,
}

impl<R: Rows> Gathered<'_, R> {
    fn hand_over(&mut self) -> bool {
        let rows = std::mem::take(&mut self.rows);
        self.error = self.taker.rows(rows).err();
        self.error.is_none()
    }
}

impl<R: Rows> Sink for Gathered<'_, R> {
    fn columns(&mut self, columns: &[SqlColumn]) -> bool {
        self.error = self.taker.columns(columns.iter().map(|column| column.name.clone()).collect()).err();
        self.error.is_none()
    }

    fn row(&mut self, row: &[Value]) -> bool {
        self.rows.push(row.to_vec());
        self.rows.len() < ROWS || self.hand_over()
    }
}

/// Runs a query on the backup in `file` and returns its warnings.
///
/// # Errors
/// As `tables`, an error in the query, or an error of `taker`.
pub(crate) fn sql(
    file: &str,
    query: &SqlQuery,
    context: &Context,
    taker: &mut impl Rows,
) -> Result<Vec<String>, CliError> {
    let view = tables(file)?;
    // Only a search needs the directory, and reports a failure itself.
    let scratch = Scratch::new();
    if let Ok(scratch) = &scratch {
        SearchIndexes::set_temporary_parent(&view, scratch.path().into());
    }
    let gate = std::sync::Arc::new(QueryCancellation::new(context.timeout.unwrap_or(QUERY)));
    let mut gathered = Gathered { rows: Vec::new(), taker, error: None };
    let answered =
        run(&view, query, &gate, std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64, &mut gathered);
    if let Some(error) = gathered.error.take() {
        return Err(error);
    }
    let answered = answered.map_err(|error| match error {
        SqlError::Refused(failure) => failure.into(),
        SqlError::Store(error) => broken(&error),
    })?;
    gathered.hand_over();
    gathered.error.map_or(Ok(answered.warnings), Err)
}

/// Writes the rows of a table in the backup that pass all filters, in the format of an export.
/// Returns whether a `variant` in them is a blob.
///
/// # Errors
/// As `tables`, an unknown table or column, or an error of `write`.
pub(crate) fn export(
    file: &str,
    table: &str,
    filters: &[Filter],
    format: LineFormat,
    mut write: impl FnMut(&[u8]) -> Result<(), CliError>,
) -> Result<bool, CliError> {
    let view = tables(file)?;
    let table = view.table(table)?;
    table.check_exportable().map_err(Failure::from)?;
    let filters = view.check_filters(&table, filters, None).map_err(|error| broken(&error))??;
    let mut out = Vec::new();
    let mut has_blobs = false;
    if format == LineFormat::Csv {
        write_csv_head(&mut out, &table);
    }
    for row in view.scan(&table, None) {
        let (_, row) = row.map_err(|error| broken(&error))?;
        filters.check_relative_times(&row).map_err(Failure::from)?;
        let passes = filters.passes(&row);
        filters.failure().map_or(Ok(()), Err)?;
        if passes {
            write_line(&mut out, format, &table, &row);
            has_blobs |= table
                .columns
                .iter()
                .zip(&row.values)
                .any(|(column, value)| changes_in_export(column.kind, value, format));
        }
        if out.len() >= BYTES {
            write(&out)?;
            out.clear();
        }
    }
    if let Some(warning) = filters.warning() {
        crate::context::warn(&warning);
    }
    write(&out).map(|()| has_blobs)
}

/// Whether an import of the exported value would refuse it, or store another.
fn changes_in_export(kind: ColumnType, value: &Value, format: LineFormat) -> bool {
    match (kind.for_commands(), value) {
        _ if !kind.is_dynamic() || *value == Value::Null => false,
        (kind, Value::Bytes(_)) => kind != ColumnType::Bytes,
        (ColumnType::Bytes, _) => true,
        (ColumnType::Any, Value::Int(_) | Value::Float(_)) => format == LineFormat::Csv,
        (kind, _) => ddb_model::Cell::Exact(value.clone()).fit(kind).is_err(),
    }
}
