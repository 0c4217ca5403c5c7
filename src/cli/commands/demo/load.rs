//! `--load`: fills the cluster of a demo from files, with the commands that a user would type.

use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;

use super::fixtures::{Fixture, Kind, is_dump};
use super::run::client;
use super::tour::failed;
use crate::arguments::text_file::TextError;
use crate::arguments::{SQLITE_TYPES_VARIABLE, SkipUnsupported, SqliteTypes, grammar};
use crate::commands::import::decompressed;
use crate::commands::migrate::{Forward, unmarked_rollback};
use crate::connect::environment::{Target, command_for};
use crate::context::Context;
use crate::error::{CliError, exit, unreadable};
use crate::print::escape;
use crate::process::code_of;
use crate::terminal::output;
use ddb_model::{file_text, with_line_ends};
use ddb_sql::{Skip, unquoted_tokens};

/// A script may take a minute to turn out large, and then has the five minutes of a large transaction.
const RUN_SCRIPT: [&str; 5] = ["sql", "--write", "--yes", "--timeout=6m", "--file"];

const IMPORT_HINT: &str = "hint: these are options of ddb import; to use them, run it in: ddb demo -- bash\n";

/// What to load, and how.
#[derive(Debug, clap::Args)]
#[command(mut_arg("skip_unsupported", |arg| arg.requires("load").help(
    "With a dump or an SQLite file: leave out the triggers and virtual tables that ddb cannot take, and name each"
)))]
pub(super) struct LoadOptions {
    /// Fill the cluster from this file or directory, instead of showing the tour; it can be repeated
    #[arg(long, value_name = "FILE")]
    pub(super) load: Vec<PathBuf>,
    #[command(flatten)]
    skip: SkipUnsupported,
    /// With a dump or an SQLite file: record the foreign keys without enforcing them
    #[arg(long, requires = "load")]
    no_enforce_keys: bool,
    #[command(flatten)]
    types: SqliteTypes,
}

/// The position of the next to load: the first, but among data files in a row, parents before their children.
async fn next_fixture(waiting: &[&Fixture], endpoints: &str) -> Result<usize, CliError> {
    let tables: Vec<String> =
        waiting.iter().take_while(|next| next.kind == Kind::Data).map(|next| next.table()).collect();
    if tables.len() < 2 {
        return Ok(0);
    }
    let known = client(endpoints)?.tables().await?.tables;
    let has_waiting_parent = |name: &String| {
        let mut keys = known.iter().filter(|table| table.name == *name).flat_map(|table| &table.foreign_keys);
        keys.any(|key| key.table != *name && tables.contains(&key.table))
    };
    Ok(tables.iter().position(|name| !has_waiting_parent(name)).unwrap_or(0))
}

/// Loads all, one after the other.
///
/// # Errors
/// The first that fails, with its exit code.
pub(super) async fn load(
    fixtures: &[Fixture],
    options: &LoadOptions,
    target: &Target,
    context: &Context,
) -> Result<(), CliError> {
    let mut loader = Loader { options, target, context, messages: Vec::new() };
    let backups = Vec::from_iter(fixtures.iter().filter(|fixture| fixture.kind == Kind::Backup));
    if let Some(default) = backups.iter().find(|backup| backups.len() > 1 && backup.path.ends_with("default.ddb")) {
        let message = "all backups go into one database; load a single file, or run ddb restore --all-databases";
        loader.warn(&default.path, message);
    }
    let mut waiting: Vec<&Fixture> = fixtures.iter().collect();
    while !waiting.is_empty() {
        let fixture = waiting.remove(next_fixture(&waiting, &target.endpoints).await?);
        let Output { status, stderr, .. } = loader.load(fixture).await?;
        // No warning joins an error in JSON.
        if !status.success() && context.format.is_json() {
            loader.messages.clear();
        }
        let suggests_options = fixture.kind == Kind::Data && names_import_option(&String::from_utf8_lossy(&stderr));
        loader.messages.extend(stderr);
        if suggests_options && !context.format.is_json() {
            loader.messages.extend(IMPORT_HINT.bytes());
        }
        if !status.success() || waiting.is_empty() || !context.format.is_json() {
            output::remark_bytes(&std::mem::take(&mut loader.messages));
        }
        if !status.success() {
            return Err(CliError::Result {
                exit: code_of(status),
                message: format!("cannot load {}", fixture.path.display()),
            });
        }
    }
    Ok(())
}

/// Whether a message names one of the options that `ddb import` declares.
fn names_import_option(message: &str) -> bool {
    let root = grammar();
    let Some(import) = root.find_subcommand("import") else { return false };
    let words = message.split(|c: char| c != '-' && !c.is_ascii_alphanumeric());
    let mut names = words.filter_map(|word| word.strip_prefix("--"));
    names.any(|name| import.get_arguments().any(|option| option.get_long() == Some(name)))
}

struct Loader<'a> {
    options: &'a LoadOptions,
    target: &'a Target,
    context: &'a Context,
    /// Remarks and warnings that have yet to be printed.
    messages: Vec<u8>,
}

impl Loader<'_> {
    async fn load(&mut self, fixture: &Fixture) -> Result<Output, CliError> {
        let (path, table) = (&fixture.path, fixture.table());
        let words = match fixture.kind {
            Kind::Backup => vec!["restore", "--replace", "--yes"],
            Kind::Migrations => vec!["migrate", "--ignore-missing"],
            Kind::Sql => return self.load_sql(path).await,
            Kind::Sqlite => self.import_all(),
            Kind::Data => {
                self.check_table(fixture, &table).await?;
                vec!["import", "--create", "--append", &table]
            }
        };
        // A name that begins with a dash is no option.
        let file = if path.to_string_lossy().starts_with('-') { Path::new(".").join(path) } else { path.clone() };
        self.command(&words)?.arg(file).spawn().map_err(failed)?.wait_with_output().await.map_err(failed)
    }

    /// Imports a dump, and runs other SQL as a transaction. Both are all or nothing, so one can step in for the other.
    async fn load_sql(&mut self, path: &Path) -> Result<Output, CliError> {
        let text = self.read_sql(path)?;
        if !is_dump(&text) {
            let script = self.pipe(&RUN_SCRIPT, &text).await?;
            // It may be too large for a transaction. Python's `iterdump` also has children before their parents.
            let is_iterdump = !script.status.success() && text.starts_with("BEGIN TRANSACTION;\n");
            if code_of(script.status) != exit::REFUSED && !is_iterdump || !only_adds(&text) {
                return Ok(script);
            }
            let import = self.pipe(&self.import_all(), &text).await?;
            return Ok(if import.status.success() { import } else { script });
        }
        let import = self.pipe(&self.import_all(), &text).await?;
        if ![exit::USAGE, exit::NOT_FOUND, exit::CONFLICT, exit::REFUSED].contains(&code_of(import.status)) {
            return Ok(import);
        }
        // It may have orphans, or depend on the tables of an earlier file.
        let script = self.pipe(&RUN_SCRIPT, &text).await?;
        if !script.status.success() {
            return Ok(import);
        }
        self.warn(path, "ddb import --all refuses this dump, so it ran as a script: its rows may be orphans");
        Ok(script)
    }

    /// The statements of a file, without the sections that revert them.
    fn read_sql(&mut self, path: &Path) -> Result<String, CliError> {
        let (file, mut bytes) = (path.to_string_lossy(), Vec::new());
        decompressed(&file)?.read_to_end(&mut bytes).map_err(|error| unreadable(&file, &error))?;
        let whole = file_text(&bytes).map(with_line_ends).map_err(|why| TextError::NotText(why).error_for(&file))?;
        let Forward { text, doubtful_line } = Forward::of(&whole);
        if let Some(line) = doubtful_line {
            return Err(unmarked_rollback(&file, line));
        }
        // SQL without even a comment is refused.
        Ok(if text == whole { text } else { text + "\n-- end" })
    }

    /// Warns if a data file gets a new table, although a similar one exists.
    async fn check_table(&mut self, fixture: &Fixture, table: &str) -> Result<(), CliError> {
        // After a backup with users, only the commands may have a login.
        let tables = client(&self.target.endpoints)?.tables().await.map(|list| list.tables).unwrap_or_default();
        if tables.iter().all(|known| known.name != table)
            && let Some(similar) = tables.iter().map(|known| &known.name).find(|name| fixture.resembles(name))
        {
            let message = format!(
                "its rows go into a new table \"{table}\"; to fill table \"{similar}\", name the file after it"
            );
            self.warn(&fixture.path, &message);
        }
        Ok(())
    }

    fn warn(&mut self, path: &Path, message: &str) {
        self.messages.extend(format!("warning: {}\n", escape(&format!("{}: {message}", path.display()))).bytes());
    }

    fn import_all(&self) -> Vec<&'static str> {
        let flags = [
            self.options.no_enforce_keys.then_some("--no-enforce-keys"),
            (self.options.skip.get() == Skip::Unsupported).then_some("--skip-unsupported"),
        ];
        ["import", "--all"].into_iter().chain(flags.into_iter().flatten()).collect()
    }

    fn command(&self, words: &[&str]) -> Result<Command, CliError> {
        let is_json = self.context.format.is_json();
        let mut command = command_for(std::env::current_exe().map_err(failed)?, self.target);
        command.args(words).env_remove("DDB_VERBOSE").env_remove("DDB_LEVEL");
        command.envs(self.options.types.sqlite_types.map(|kind| (SQLITE_TYPES_VARIABLE, kind.as_str())));
        command.envs((self.context.quiet || is_json).then_some(("DDB_QUIET", "1")));
        command.env("DDB_OUTPUT", if is_json { "json" } else { "table" }).stdout(Stdio::null()).stderr(Stdio::piped());
        Ok(command)
    }

    /// Runs a command that reads `text` from stdin.
    async fn pipe(&self, words: &[&str], text: &str) -> Result<Output, CliError> {
        let mut command = self.command(words)?;
        if ddb_sql::is_dump(text) {
            // It names the kinds of its tables itself, and an import refuses `off`.
            command.env_remove(SQLITE_TYPES_VARIABLE);
        }
        let mut child = command.arg("-").stdin(Stdio::piped()).spawn().map_err(failed)?;
        let stdin = child.stdin.take();
        // A command that stops reading reports why.
        let write = async { stdin?.write_all(text.as_bytes()).await.ok() };
        tokio::join!(write, child.wait_with_output()).1.map_err(failed)
    }
}

/// Whether a script only creates tables and inserts given values, so that it means the same as a dump.
fn only_adds(text: &str) -> bool {
    let is_any = |token: &str, words: &[&str]| words.iter().any(|word| word.eq_ignore_ascii_case(token));
    let text = &text.replace("\"sqlite_sequence\"", "sqlite_sequence");
    let tokens = unquoted_tokens(text).map(|range| &text[range]);
    let words: Vec<&str> = tokens.filter(|token| token.starts_with(|c: char| c == ';' || c.is_alphabetic())).collect();
    words.split(|word| *word == ";").all(|statement| match statement {
        [] | [_, _, "sqlite_sequence", ..] => true,
        [first, rest @ ..] if is_any(first, &["insert"]) => !rest.iter().any(|word| is_any(word, &["where"])),
        [first, ..] => is_any(first, &["create", "drop", "pragma", "begin", "commit", "end"]),
    })
}
