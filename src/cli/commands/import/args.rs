//! The arguments of `ddb import`, and the reading options made from them.

use super::source::Source;
use crate::arguments::{SkipUnsupported, SqliteTypes};
use ddb_ingest::{DateForm, Encoding, Options, decimal, delimiter, encoding, is_unquoted};
use ddb_model::{ColumnType, OnConflict};
use ddb_protocol::LineFormat;

const EXAMPLES: &str = "\
Files:
  CSV         the header names the columns; fields may also be separated by ;
              tab or |
  JSON        an object per line, an array of objects, or objects over several
              lines
  workbooks   Excel and OpenDocument: the first sheet, or --sheet NAME
  SQLite      the table with the same name, or --from NAME; the whole database
              with its schema needs --all
  SQL         with --all: a dump of ddb dump or of sqlite3, whole or not at all
Files compressed with gzip or zstd are decompressed, and byte-order marks are
recognized. One line on stderr reports what was detected. Ambiguous values are
refused instead of guessed. --dry-run checks everything and shows the first
rows.

With --replace-table the table keeps its schema, and at one revision gets
exactly the rows of the file; until then everybody sees the old rows. That
fires no triggers, so a table that has some needs --no-triggers.

The row id is the column id, or row_id if the table declares no id; --id names
another column. Rows without an id get a new one with --append, and their line
number with --generate-ids, --create and --replace-table. Only --generate-ids
lets --on-conflict match by it. Several files are one command for ddb undo.

Rows are written in order, in batches that are all or nothing. At a bad line the
import stops, and the error names the first line that was not imported.
--max-errors N leaves out up to N bad lines, reports each with its reason, and
imports the rest; the exit code is 8 if no line was good. --resume continues an
interrupted import: rows that are already in the table are skipped if they are
equal to the file, and stop the import if they differ.

--all checks a dump or an SQLite file in temporary files first. Then all tables
appear at one revision with their keys enforced, or none does. This needs the
right admin. The tables are exact, as in SQLite; those of ddb dump get the kind
that they had. Triggers come with their tables, and do not fire.

Examples:
  ddb import people people.xlsx --create
  ddb import prices december.csv --replace-table --yes
  ddb import sales feb.csv mar.csv --append
  ddb import prices new.csv --on-conflict update
  ddb import flights flights.csv --id flight
  ddb import sales umsatz.csv --map 'Umsatz=revenue' --decimal ,
  ddb import students students.jsonl --on-conflict replace
  ddb export students | ddb import pupils -
  ddb import students new.csv --dry-run --max-errors 100
  ddb import --all school.db
  ddb import --all dump.sql.gz --skip-unsupported";

/// Import rows from a CSV, JSON, Excel or SQLite file, or an SQL dump.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES, group = clap::ArgGroup::new("new_columns").multiple(true))]
#[command(mut_arg("skip_unsupported", |arg| arg.requires("all").help(
    "With --all: leave out the triggers and virtual tables that ddb cannot take, and name them; a foreign key with orphans stays unenforced"
)))]
#[command(mut_arg("sqlite_types", |arg| arg.requires("all").help(
    "With --all: exact, which is the default; off is refused [env: DDB_SQLITE_TYPES]"
)))]
pub(crate) struct Args {
    /// The table
    #[arg(required_unless_present = "all")]
    pub(super) table: Option<String>,
    /// The files, or - for stdin
    #[arg(value_name = "FILE", required_unless_present = "all")]
    pub(super) files: Vec<String>,
    /// Give rows without an id a new one, as insert --generate-id does
    #[arg(long, conflicts_with_all = ["generate_ids", "resume"])]
    pub(super) append: bool,
    /// Create the table from the file if it does not exist
    #[arg(long, group = "new_columns")]
    pub(super) create: bool,
    /// Add the columns of the file that the table does not have
    #[arg(long, group = "new_columns", conflicts_with_all = ["ignore_extra", "all"])]
    pub(super) add_columns: bool,
    /// Replace all rows of the table by those of the file, at once
    #[arg(long, conflicts_with_all = ["resume", "all"])]
    pub(super) replace_table: bool,
    /// With --replace-table: accept that the table's triggers do not fire
    #[arg(long, requires = "replace_table")]
    pub(super) no_triggers: bool,
    #[command(flatten)]
    pub(super) skip: SkipUnsupported,
    /// With --all: record the foreign keys without enforcing them, as SQLite does by default
    #[arg(long, requires = "all")]
    pub(super) no_enforce_keys: bool,
    #[command(flatten)]
    pub(super) sqlite: SqliteTypes,
    /// Do not ask
    #[arg(long)]
    pub(super) yes: bool,
    /// The type of a new column: zip:text
    #[arg(long = "type", value_name = "COLUMN:TYPE", value_parser = typed, requires = "new_columns")]
    pub(super) types: Vec<(String, ColumnType)>,
    /// How to treat existing rows: error, skip, replace, update (only the columns of the file), or same (an error unless
    /// the row is equal). A file without row ids is matched by the primary key
    #[arg(long, value_name = "WAY", value_parser = way, default_value = "error")]
    pub(super) on_conflict: OnConflict,
    /// The column that is the row id [default: id, or row_id where the table has no id]
    #[arg(long, value_name = "COLUMN")]
    pub(super) id: Option<String>,
    /// Generate ids for rows without one: PREFIX and the line number
    #[arg(long, value_name = "PREFIX", num_args = 0..=1, require_equals = true, default_missing_value = "")]
    pub(super) generate_ids: Option<String>,
    /// How many bad lines may be left out, each reported with its reason, before the import stops
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(u64).range(..=1000))]
    pub(super) max_errors: u64,
    /// Exit with 8 if lines were left out, although the rest is imported
    #[arg(long, requires = "max_errors")]
    pub(super) fail_rejected: bool,
    /// Continue an interrupted import: the same as --on-conflict same
    #[arg(long, conflicts_with = "on_conflict")]
    pub(super) resume: bool,
    /// Check everything, show the first rows, and write nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    #[command(flatten)]
    pub(super) reading: Reading,
}

/// The options for reading a file.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "How to read the file")]
pub(crate) struct Reading {
    /// The format of the rows: csv or jsonl [default: detected]
    #[arg(long, value_name = "FORMAT", value_parser = LineFormat::parse)]
    format: Option<LineFormat>,
    /// Map a name in the file to a column: 'Umsatz=revenue'; 'Notes=' leaves it out
    #[arg(long, value_name = "NAME=COLUMN", value_parser = mapped)]
    map: Vec<(String, String)>,
    /// The columns of a file without a header, in order
    #[arg(long, value_name = "A,B,C", value_delimiter = ',')]
    columns: Vec<String>,
    /// Leave out columns that the table does not have
    #[arg(long)]
    ignore_extra: bool,
    /// Fill the fields that a CSV line lacks at its end with null
    #[arg(long)]
    pad: bool,
    /// Send the whole records of a pipe every second, as from tail -f; --timeout then applies to each request
    #[arg(long, conflicts_with_all = ["replace_table", "all"])]
    pub(super) follow: bool,
    /// With --create: keep the letters of any script in the names of columns
    #[arg(long)]
    pub(super) keep_names: bool,
    /// The number of lines before the header
    #[arg(long, value_name = "N", default_value_t = 0)]
    pub(super) skip_lines: u64,
    /// The separator between fields: one character, or tab
    #[arg(long, value_name = "CHAR", value_parser = delimiter)]
    delimiter: Option<u8>,
    /// The decimal separator of numbers: . or ,
    #[arg(long, value_name = "CHAR", value_parser = decimal)]
    pub(super) decimal: Option<u8>,
    /// A text that means null: NULL
    #[arg(long, value_name = "WORD")]
    pub(super) null: Vec<String>,
    /// The escape character before a quote inside quotes; a doubled quote always works: \
    #[arg(long, value_name = "CHAR", value_parser = delimiter)]
    escape: Option<u8>,
    /// The quote around fields: ", or none if quotes are ordinary characters
    #[arg(long, value_name = "CHAR", value_parser = is_unquoted)]
    quote: Option<bool>,
    /// The encoding of a file that is not UTF-8: windows-1252
    #[arg(long, value_name = "NAME", value_parser = encoding)]
    encoding: Option<&'static Encoding>,
    /// The format of dates: %d/%m/%Y
    #[arg(long, value_name = "FORM", value_parser = DateForm::parse)]
    pub(super) dates: Option<DateForm>,
    /// The sheet of a workbook [default: the first]
    #[arg(long, value_name = "NAME")]
    pub(super) sheet: Option<String>,
    /// The table of an SQLite file [default: the one with the table's name], or the array in a JSON object that
    /// contains the rows: items, data.items
    #[arg(long, value_name = "NAME")]
    pub(super) from: Option<String>,
    /// Create and fill every table of an SQLite file or an SQL dump
    #[arg(long, conflicts_with_all = ["from", "sheet", "id", "columns"])]
    pub(super) all: bool,
}

impl Reading {
    /// The words of `--columns`, which was split at every comma.
    fn column_names(&self) -> Vec<String> {
        let list = (!self.columns.is_empty()).then_some(self.columns.join(","));
        list.iter().flat_map(|list| ddb_model::column_name::split_list(list)).map(String::from).collect()
    }

    /// The options; `typed` says that the source has types of its own.
    fn options(&self, typed: bool) -> Options {
        let Reading { format, delimiter, decimal, escape, encoding, ignore_extra, keep_names, skip_lines, .. } = *self;
        let (map, columns, null, dates) =
            (self.map.clone(), self.column_names(), self.null.clone(), self.dates.clone());
        let options = Options {
            format,
            delimiter,
            decimal,
            null,
            escape,
            encoding,
            map,
            columns,
            ignore_extra,
            pad: self.pad,
            keep_names,
            skip_lines,
            dates,
            from: self.from.clone().filter(|_| !typed),
            unquoted: self.quote == Some(true) && !typed,
            typed,
            ..Options::default()
        };
        if !typed {
            return options;
        }
        // This program writes the CSV.
        Options { format: Some(LineFormat::Csv), delimiter: Some(b','), escape: None, encoding: None, ..options }
    }
}

impl Args {
    /// Whether a file without ids gets them without an option for that.
    pub(super) fn numbers_rows(&self) -> bool {
        (self.create || self.replace_table) && self.id.is_none() && !self.append
    }

    /// Whether a line may change an existing row, or give way to it.
    pub(super) fn merges(&self) -> bool {
        !matches!(self.on_conflict, OnConflict::Error | OnConflict::Same)
    }

    /// Whether the import goes on after a row id that the file repeats.
    pub(super) fn accepts_repeated_ids(&self) -> bool {
        self.on_conflict != OnConflict::Error || self.resume || self.max_errors > 0
    }

    /// Whether it goes on after a row without an id, among rows that have one.
    pub(super) fn accepts_missing_ids(&self) -> bool {
        self.generate_ids.is_some() || self.append || self.max_errors > 0
    }

    /// The options for reading `source`.
    pub(super) fn options(&self, source: &Source) -> Options {
        let numbered = self.generate_ids.is_some() || self.append || self.numbers_rows();
        Options {
            sheet: source.sheet,
            uncalculated: source.uncalculated.clone(),
            declared: source.declared.clone(),
            numbered,
            ..self.reading.options(source.typed)
        }
    }
}

fn way(word: &str) -> Result<OnConflict, String> {
    let known = OnConflict::NAMES.iter().find(|(name, _)| *name == word);
    known.map(|(_, way)| *way).ok_or_else(|| OnConflict::HINT.into())
}

fn mapped(word: &str) -> Result<(String, String), String> {
    let pair = word.rsplit_once('=').ok_or("write it as 'Name in the file=column'")?;
    Ok((pair.0.into(), pair.1.into()))
}

fn typed(word: &str) -> Result<(String, ColumnType), String> {
    let (name, kind) = word.rsplit_once(':').ok_or("write it as column:type")?;
    let kind = ColumnType::parse(kind).ok_or_else(|| format!("types are {}", ColumnType::listed()))?;
    Ok((name.into(), kind))
}
