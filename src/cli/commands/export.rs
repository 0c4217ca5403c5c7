//! `ddb export`: writes the rows of a table, at one revision, to stdout or into an SQLite file.

use std::path::Path;

use super::history::as_of;
use super::sql_view::SqlView;
use crate::arguments::{filters, warn_of_misfits};
use crate::context::Context;
use crate::error::{CliError, usage};
use crate::offline_backup;
use crate::print::{Format, Layout, Printer, View, escape, number, plural, text};
use crate::rows::{JsonColumns, ROW_ID, Shape};
use crate::terminal::{RowOutput, confirm_locally, output};
use ddb_client::{Client, Export, Search, ViewRows};
use ddb_model::{ColumnType, Failure, Filter, Value};
use ddb_model::{SqlParams, SqlQuery, quote_if_needed};
use ddb_protocol::{LineFormat, TableInfo, parse_exported};
use ddb_sql::{SqliteFile, SqliteTable};

const EXAMPLES: &str = "\
Formats:
  -o jsonl  an object per line with exact values; the default
  -o csv    a header, then a line per row; null is an empty field, \"\" empty text
  -o excel  CSV for a spreadsheet, which takes no text for a formula
Rows are in the order of their ids. import reads all formats except -o excel
without changes; in CSV, values of columns without a type come back as text.

Examples:
  ddb export students > students.jsonl
  ddb export students grade=A -o csv > best.csv
  ddb export students -o excel --decimal , > students.csv
  ddb export students --into school.db
  ddb export students | ddb import pupils -
  ddb export students --backup students.ddb";

/// Export the rows of a table as JSON Lines or CSV, or into an SQLite file.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The table or view
    table: String,
    /// Filters that rows must pass: COLUMN=VALUE; row_id=VALUE is for the row id
    #[arg(value_name = "FILTER")]
    filters: Vec<String>,
    /// The same as FILTER, as in update and delete
    #[arg(long = "where", value_name = "FILTER")]
    wheres: Vec<String>,
    /// Read the table from this backup, without a cluster
    #[arg(long, value_name = "FILE", conflicts_with = "into")]
    backup: Option<String>,
    /// Write to a table of this SQLite file, which is created if it does not exist
    #[arg(long, value_name = "FILE")]
    into: Option<String>,
    /// Replace a table of the SQLite file without asking
    #[arg(long, requires = "into")]
    yes: bool,
    /// Answer as of this moment of the past: a revision, a time, or a span back from now
    #[arg(long, value_name = "MOMENT", allow_hyphen_values = true, conflicts_with_all = ["backup", "into"])]
    at: Option<String>,
    /// Only the rows that are in this shard
    #[arg(long, value_name = "N", conflicts_with_all = ["backup", "into"])]
    shard: Option<u64>,
}

pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let filters = filters(&[&args.filters[..], &args.wheres].concat(), context)?;
    if let Some(file) = &args.into {
        return into(file, &args, &filters, context).await;
    }
    let format = match context.format {
        Format::Table | Format::Jsonl => LineFormat::Jsonl,
        Format::Csv => LineFormat::Csv,
        // The variable is for results that people read; an export is for programs.
        _ if !context.format_given => LineFormat::Jsonl,
        Format::Excel if args.backup.is_none() && args.at.is_none() && args.shard.is_none() => {
            let source = Source::find(&args.table, context).await?;
            return printed(source.rows(&filters, context).await?, Format::Excel, context).await;
        }
        Format::Excel | Format::Json | Format::Tsv | Format::Raw | Format::Line | Format::Markdown => {
            return Err(usage(
                "export writes JSON Lines or CSV",
                "add -o jsonl, -o csv or -o excel; other formats: ddb search",
            ));
        }
    };
    let skips_header = format == LineFormat::Csv && context.style.no_header;
    let mut lines = Lines { terminal: context.style.terminal, held: Vec::new(), skips_header, output: RowOutput };
    if let Some(file) = &args.backup {
        if offline_backup::export(file, &args.table, &filters, format, |bytes| lines.write(bytes))? {
            context.warn(&blob_warning(&args.table));
        }
        return lines.end();
    }
    let client = as_of(context.client()?.in_shard(args.shard), args.at.as_deref(), context).await?;
    warn_of_misfits(&client, &args.table, &filters, None).await?;
    let client = client.until(client.timeout());
    let mut export = match client.export(&args.table, &words(&filters), format).await {
        Ok(export) => export,
        Err(error) => {
            let view = SqlView::instead_of_table(&client, &args.table, error.into()).await?;
            warn_of_blobs_in(&client, &args.table, view.columns.clone(), context).await;
            let source = Source::View(Box::new(view));
            let format = if format == LineFormat::Csv { Format::Csv } else { Format::Jsonl };
            return printed(source.rows(&filters, context).await?, format, context).await;
        }
    };
    while let Some(bytes) = export.next().await? {
        lines.write(&bytes)?;
    }
    lines.end()?;
    warn_of_blobs(&client, (&args.table, format == LineFormat::Jsonl), context).await;
    Ok(())
}

fn blob_warning(table: &str) -> String {
    format!(
        "some values of table \"{table}\" would change if you import them again, such as a blob that returns as base64 text, or a number in CSV without a declared type; ddb dump keeps them"
    )
}

/// Warns if a value would change when it is imported again, or may. The export is complete, whatever fails here.
pub(super) async fn warn_of_blobs(client: &Client, (table, keeps_numbers): (&str, bool), context: &Context) {
    let client = client.until(client.timeout());
    let (columns, key) = client
        .schema_then(table)
        .await
        .map(|table| (table.columns, table.exact.then_some(table.primary_key)))
        .unwrap_or_default();
    if let Some(key) = key {
        let misfits =
            columns.iter().map(|column| misfit_condition(column, key.contains(&column.name), keeps_numbers)).collect();
        return warn_if_any(&client, table, misfits, context).await;
    }
    warn_of_blobs_in(&client, table, columns.into_iter().map(|column| (column.name, column.kind)).collect(), context)
        .await;
}

async fn warn_of_blobs_in(client: &Client, table: &str, columns: Vec<(String, ColumnType)>, context: &Context) {
    let variants = columns.iter().filter(|(_, kind)| *kind == ColumnType::Variant);
    let blobs = variants.map(|(name, _)| format!("typeof({}) = 'blob'", quote_if_needed(name)));
    warn_if_any(client, table, blobs.collect(), context).await;
}

/// The condition for a value in an exact table that its declared type does not read back.
fn misfit_condition(column: &ddb_model::ColumnSpec, is_key: bool, keeps_numbers: bool) -> String {
    let name = quote_if_needed(&column.name);
    let classes = match column.kind {
        ColumnType::Bool => return format!("{name} NOT IN (0, 1)"),
        ColumnType::Int => "'integer'",
        ColumnType::Float => "'real'",
        ColumnType::Bytes => "'blob'",
        // In a key, a text that spells a number is read as that number.
        ColumnType::Any if is_key && !keeps_numbers => {
            return format!("typeof({name}) = 'blob' OR {name} = ({name} + 0) || ''");
        }
        ColumnType::Any if !keeps_numbers => "'text'",
        _ => "'integer', 'real', 'text'",
    };
    format!("typeof({name}) NOT IN ('null', {classes})")
}

async fn warn_if_any(client: &Client, table: &str, conditions: Vec<String>, context: &Context) {
    if conditions.is_empty() {
        return;
    }
    let text = format!("SELECT 1 FROM {} WHERE 1 IN ({}) LIMIT 1", quote_if_needed(table), conditions.join(", "));
    let first = async { client.sql(&SqlQuery { text, params: SqlParams::Listed(Vec::new()) }).await?.next().await };
    if !matches!(first.await, Ok(None)) {
        context.warn(&blob_warning(table));
    }
}

fn words(filters: &[Filter]) -> Vec<String> {
    filters.iter().map(ToString::to_string).collect()
}

/// Writes rows that nodes do not provide in this format.
async fn printed(mut rows: Rows, format: Format, context: &Context) -> Result<(), CliError> {
    let names = rows.columns().iter().map(|(name, _)| name.clone()).collect();
    let (mut printer, json) = (Printer::new(format, context.style, names), JsonColumns::among(rows.columns(), format));
    let output = RowOutput;
    output.write(printer.head().as_bytes())?;
    while let Some(mut rows) = rows.next().await? {
        json.quote(&mut rows);
        output.write(printer.rows(rows).as_bytes())?;
    }
    output.finish();
    output::result(&printer.foot())
}

/// Writes the rows to a table of an SQLite file.
async fn into(file: &str, args: &Args, filters: &[Filter], context: &Context) -> Result<(), CliError> {
    let (table, path) = (&args.table, Path::new(file));
    let mut source = Source::find(table, context).await?;
    let is_there = path.exists() && SqliteFile::open(path)?.tables()?.iter().any(|own| own.eq_ignore_ascii_case(table));
    if is_there {
        confirm_locally(&format!("replace table {table} of {file}"), args.yes)?;
        // The question may have outlasted the deadline.
        source = Source::find(table, context).await?;
    }
    let extension = path.extension().unwrap_or_default().to_ascii_lowercase();
    if ["csv", "tsv", "xlsx", "xls", "ods", "json", "jsonl"].iter().any(|other| extension == *other) {
        context.warn(&format!(
            "--into writes {file} as an SQLite file; for a spreadsheet use -o csv or -o excel, with > FILE"
        ));
    }
    let mut rows = source.rows(filters, context).await?;
    let is_key = |name: &&str| match &source {
        // SQLite would number the nulls of any other integer key.
        Source::Table(table) if table.exact && table.columns.iter().any(|column| column.name == *name) => {
            table.primary_key == [*name]
                && table
                    .columns
                    .iter()
                    .any(|column| column.name == *name && (column.kind != ColumnType::Int || !column.unique))
        }
        Source::Table(_) => [ROW_ID, "id"].contains(name),
        // The ids in a view may repeat.
        Source::View(_) => false,
    };
    let id = rows.columns().iter().map(|(name, _)| name.as_str()).find(is_key).unwrap_or_default();
    let (mut into, mut count) = (SqliteTable::begin(path, table, rows.columns(), id)?, 0);
    while let Some(rows) = rows.next().await? {
        into.put(&rows)?;
        count += rows.len() as u64;
    }
    into.finish()?;
    warn_of_blobs(&context.client()?, (table, true), context).await;
    let sentence = format!("wrote {} of {table} into {file}", plural(count, "row"));
    let row = vec![text(table), number(count), text(file)];
    context.done(&View::single(&["table", "rows", "file"], row).layout(Layout::Sentence(sentence)))
}

/// The columns of an export, with their types.
fn columns(table: &TableInfo) -> Vec<(String, ColumnType)> {
    let kind = |name: &String| table.columns.iter().find(|column| column.name == *name).map(|column| column.kind);
    let shape = Shape::table(table);
    // Row ids are texts unless declared otherwise.
    let typed = |name: &String| match (name.as_str(), kind(name)) {
        ("id", Some(ColumnType::Any)) if !table.ordinary_id && !table.exact => ColumnType::Text,
        (_, None) if table.exact => ColumnType::Int,
        (_, None) => ColumnType::Text,
        (_, Some(kind)) => kind,
    };
    shape.columns().iter().map(|name| (name.clone(), typed(name))).collect()
}

/// What is exported.
enum Source {
    Table(Box<TableInfo>),
    View(Box<SqlView>),
}

impl Source {
    async fn find(name: &str, context: &Context) -> Result<Source, CliError> {
        let client = context.client()?;
        Ok(match client.schema(name).await {
            Ok(table) => Source::Table(Box::new(table)),
            Err(error) => Source::View(Box::new(SqlView::instead_of_table(&client, name, error.into()).await?)),
        })
    }

    async fn rows(&self, filters: &[Filter], context: &Context) -> Result<Rows, CliError> {
        Ok(match self {
            Source::Table(table) => {
                warn_of_misfits(&context.client()?, &table.name, filters, None).await?;
                let export = context.client()?.export(&table.name, &words(filters), LineFormat::Jsonl).await?;
                Rows::Table(Box::new(TableRows { export, columns: columns(table), held: Vec::new() }))
            }
            Source::View(view) => {
                Rows::View(Box::new(view.search(Search { filters: filters.into(), ..Search::default() }).await?))
            }
        })
    }
}

/// The rows of an export as they arrive.
enum Rows {
    Table(Box<TableRows>),
    View(Box<ViewRows>),
}

impl Rows {
    fn columns(&self) -> &[(String, ColumnType)] {
        match self {
            Rows::Table(rows) => &rows.columns,
            Rows::View(rows) => &rows.columns,
        }
    }

    async fn next(&mut self) -> Result<Option<Vec<Vec<Value>>>, CliError> {
        match self {
            Rows::Table(rows) => rows.next().await,
            Rows::View(rows) => Ok(rows.next().await?),
        }
    }
}

struct TableRows {
    export: Export,
    columns: Vec<(String, ColumnType)>,
    /// An incomplete line.
    held: Vec<u8>,
}

impl TableRows {
    /// The next rows, with a value for each column; `None` after the last.
    async fn next(&mut self) -> Result<Option<Vec<Vec<Value>>>, CliError> {
        let Some(bytes) = self.export.next().await? else { return Ok(None) };
        self.held.extend_from_slice(&bytes);
        let whole = self.held.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
        let lines: Vec<u8> = self.held.drain(..whole).collect();
        let rows = lines.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()).map(|line| self.row(line));
        Ok(rows.collect::<Result<_, _>>().map(Some)?)
    }

    fn row(&self, line: &[u8]) -> Result<Vec<Value>, Failure> {
        let row = parse_exported(line)?;
        if !row.iter().map(|(name, _)| name).eq(self.columns.iter().map(|(name, _)| name)) {
            return Err(Failure::internal("the table got other columns in the meantime").hint("export it again"));
        }
        Ok(row.into_iter().map(|(_, value)| value).collect())
    }
}

/// Writes lines to stdout, escaped if that is a terminal.
struct Lines {
    terminal: bool,
    /// An incomplete line for the terminal.
    held: Vec<u8>,
    /// Whether the rest of the first line is left out.
    skips_header: bool,
    output: RowOutput,
}

impl Lines {
    fn write(&mut self, mut bytes: &[u8]) -> Result<(), CliError> {
        if self.skips_header {
            let Some(end) = memchr::memchr(b'\n', bytes) else { return Ok(()) };
            (bytes, self.skips_header) = (&bytes[end + 1..], false);
        }
        if !self.terminal {
            return self.output.write(bytes);
        }
        self.held.extend_from_slice(bytes);
        let whole = self.held.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
        let lines: Vec<u8> = self.held.drain(..whole).collect();
        let shown: String = String::from_utf8_lossy(&lines).lines().map(|line| format!("{}\n", escape(line))).collect();
        output::result(&shown)
    }

    fn end(self) -> Result<(), CliError> {
        self.output.finish();
        output::result(&escape(&String::from_utf8_lossy(&self.held)))
    }
}
