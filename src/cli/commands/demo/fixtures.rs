//! The files of `--load`: their kinds, and the order of those in a directory.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::{Path, PathBuf};

use crate::commands::migrate::nested_migration;
use crate::error::{CliError, unreadable};
use ddb_backup::Reader;
use ddb_ingest::plain_name;

/// The extensions of the files in a directory that are imported, and of their compression.
const DATA: [&str; 9] = ["csv", "tsv", "json", "jsonl", "ndjson", "xlsx", "xlsb", "xls", "ods"];
const PACKED: [&str; 2] = [".gz", ".zst"];

/// How much of a file is read to recognize a backup, whose first line names its tables.
const HEADER_BYTES: u64 = 4 << 20;

/// The kinds of files, in the order in which those of a directory are loaded.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Backup,
    Migrations,
    Sql,
    Sqlite,
    Data,
}

/// Something to load.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Fixture {
    pub(super) kind: Kind,
    pub(super) path: PathBuf,
}

impl Fixture {
    /// The table of a data file.
    pub(super) fn table(&self) -> String {
        plain_name(file_name(&self.path).split('.').next().unwrap_or_default())
    }

    /// Whether its name differs from that of a table only by a number or schema in front, case, punctuation or a plural.
    pub(super) fn resembles(&self, table: &str) -> bool {
        let stem = |name: &str| {
            let letters = name.to_lowercase().replace(|c: char| !c.is_alphanumeric(), "");
            letters.trim_start_matches(|c: char| c.is_ascii_digit()).trim_end_matches('s').to_string()
        };
        unpacked_name(&self.path).rsplit('.').skip(1).any(|part| stem(part) == stem(table))
    }
}

/// What is to be loaded from these files and directories, in order.
///
/// # Errors
/// One cannot be read.
pub(super) fn find_fixtures(paths: &[PathBuf]) -> Result<Vec<Fixture>, CliError> {
    let mut all = Vec::new();
    for path in paths {
        match path.is_dir() {
            true => all.extend(in_directory(path)?),
            false => all.push(Fixture { kind: kind_of(path)?, path: path.clone() }),
        }
    }
    Ok(all)
}

fn in_directory(directory: &Path) -> Result<Vec<Fixture>, CliError> {
    let failed = |error| unreadable(&directory.display().to_string(), &error);
    let (mut found, mut dumps, mut has_migrations) = (Vec::new(), Vec::new(), false);
    for entry in fs::read_dir(directory).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        let (name, unpacked) = (file_name(&path), unpacked_name(&path));
        has_migrations |= !name.starts_with('.') && nested_migration(&path).is_some();
        if name.starts_with('.') || !path.is_file() {
            continue;
        }
        match kind_of(&path)? {
            kind @ Kind::Sql if name.ends_with(".sql") && is_data_dump(&path)? => dumps.push(Fixture { kind, path }),
            Kind::Sql if name.ends_with(".sql") => has_migrations = true,
            // Other SQL is loaded only if it is compressed, and is neither a rollback nor the copy of another file.
            Kind::Sql
                if name.len() == unpacked.len()
                    || unpacked.ends_with(".down.sql")
                    || path.with_extension("").is_file() => {}
            Kind::Data if !DATA.iter().any(|end| unpacked.ends_with(&format!(".{end}"))) => {}
            kind => found.push(Fixture { kind, path }),
        }
    }
    // `ddb migrate` runs every SQL file of its directory.
    found.extend(if has_migrations { vec![Fixture { kind: Kind::Migrations, path: directory.into() }] } else { dumps });
    found.sort();
    Ok(found)
}

/// Whether SQL begins as the dumps of ddb and of sqlite3 do.
pub(super) fn is_dump(text: &str) -> bool {
    let lines = text.lines().skip_while(|line| line.starts_with("/* WARNING"));
    ddb_sql::is_dump(text) || lines.take(2).eq(["PRAGMA foreign_keys=OFF;", "BEGIN TRANSACTION;"])
}

/// Whether a file is a dump with rows, and is not numbered like a migration.
fn is_data_dump(file: &Path) -> Result<bool, CliError> {
    if file_name(file).trim_start_matches(['V', 'v']).starts_with(|c: char| c.is_ascii_digit()) {
        return Ok(false);
    }
    let text = String::from_utf8_lossy(&beginning(file)?).into_owned();
    Ok(is_dump(&text) && text.contains("\nINSERT INTO "))
}

/// The name of a file in lower case, without the extension of its compression.
fn unpacked_name(path: &Path) -> String {
    let name = file_name(path).to_lowercase();
    PACKED.iter().find_map(|end| name.strip_suffix(end)).unwrap_or(&name).into()
}

fn file_name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

fn beginning(file: &Path) -> Result<Vec<u8>, CliError> {
    let failed = |error| unreadable(&file.display().to_string(), &error);
    let mut begin = Vec::new();
    // A pipe can be read only once.
    if fs::metadata(file).map_err(failed)?.is_file() {
        File::open(file).and_then(|file| file.take(HEADER_BYTES).read_to_end(&mut begin)).map_err(failed)?;
    }
    Ok(begin)
}

fn kind_of(file: &Path) -> Result<Kind, CliError> {
    let (begin, mut backup) = (beginning(file)?, Reader::default());
    // Whether the rest is whole is for the restore to say.
    let _ = backup.take(&begin);
    Ok(match backup.header() {
        Some(_) => Kind::Backup,
        _ if unpacked_name(file).ends_with(".sql") => Kind::Sql,
        _ if begin.starts_with(b"SQLite format 3\0") => Kind::Sqlite,
        _ => Kind::Data,
    })
}
