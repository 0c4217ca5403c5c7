//! Opening the source of an import: a file or stdin, possibly compressed; text, a workbook, or an SQLite table.

use std::cell::Cell;
use std::fs::File;
use std::io::{self, BufReader, Cursor, Read};
use std::path::Path;
use std::rc::Rc;

use super::args::Reading;
use super::follow::FlushTimer;
use crate::error::{CliError, unreadable, usage};
use ddb_ingest::{Packing, Sheet, unpacked};
use ddb_model::{Code, ColumnType};
use ddb_sql::SqliteFile;

/// How many bytes are needed to recognize a file type.
const MAGIC: usize = 16;

/// An opened source.
pub(super) struct Source {
    /// CSV or JSON.
    pub(super) text: Box<dyn Read>,
    /// The size of the file, if known.
    pub(super) size: Option<u64>,
    /// How much of the file was read.
    pub(super) read: Rc<Cell<u64>>,
    /// Whether it has types: then its texts are quoted, and its numbers are not.
    pub(super) typed: bool,
    /// Whether it is a sheet of a workbook.
    pub(super) sheet: bool,
    /// The declared types of its columns.
    pub(super) declared: Vec<(String, ColumnType)>,
    /// The columns of an SQLite file whose blobs are given as base64.
    pub(super) blob_columns: Vec<String>,
    /// Whether it can be opened again.
    pub(super) again: bool,
    /// What was detected, to be reported.
    pub(super) told: Vec<String>,
    /// The hint if its rows are not those that were wanted.
    pub(super) others: Option<String>,
    /// Why they may not be.
    pub(super) warning: Option<String>,
    /// The columns of a sheet that have formulas without a result.
    pub(super) uncalculated: Vec<usize>,
}

/// Counts the bytes read.
struct Counted<R> {
    source: R,
    read: Rc<Cell<u64>>,
}

impl<R: Read> Read for Counted<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let got = self.source.read(into)?;
        self.read.set(self.read.get() + got as u64);
        Ok(got)
    }
}

/// The first bytes of a source, and the source from its beginning.
type Begun = (Vec<u8>, BufReader<Box<dyn Read>>);

fn begin(mut source: Box<dyn Read>) -> io::Result<Begun> {
    let mut begin = Vec::with_capacity(MAGIC);
    // No file type is told by what follows a line end, and a pipe may pause there.
    while begin.len() < MAGIC && !begin.ends_with(b"\n") && source.by_ref().take(1).read_to_end(&mut begin)? > 0 {}
    let whole: Box<dyn Read> = Box::new(Cursor::new(begin.clone()).chain(source));
    Ok((begin, BufReader::with_capacity(64 << 10, whole)))
}

/// The size of a file; `None` for a pipe or a device.
///
/// # Errors
/// It does not exist, or is a directory.
pub(super) fn check_file(file: &str) -> Result<Option<u64>, CliError> {
    let about = std::fs::metadata(file).map_err(|error| unreadable(file, &error))?;
    if about.is_dir() {
        return Err(usage(format!("\"{file}\" is a directory"), "name a file of rows, or - for stdin"));
    }
    Ok(about.is_file().then_some(about.len()))
}

/// A file of an import. It is only open while it is read, unless it cannot be opened again.
pub(super) struct Input<'a> {
    pub(super) file: &'a str,
    /// Whether errors have to name it, as there are others.
    pub(super) has_siblings: bool,
    pub(super) source: Option<Source>,
}

impl Input<'_> {
    /// Its contents from the beginning.
    ///
    /// # Errors
    /// As `open`.
    pub(super) fn take(&mut self, table: &str, how: &Reading) -> Result<Source, CliError> {
        self.source.take().map_or_else(|| open(self.file, table, how), Ok).map_err(|error| self.map_error(error, None))
    }

    /// Adds to an error which file it concerns, and the hint at `others` sheets.
    pub(super) fn map_error(&self, error: CliError, others: Option<String>) -> CliError {
        error.map_failure(|failure| {
            if let (Some(others), Code::UnknownColumn | Code::BadLine) = (others, failure.code) {
                failure.hint = Some(others + &failure.hint.take().map_or(String::new(), |hint| format!("; {hint}")));
            }
            failure.message = self.named(&failure.message);
        })
    }

    /// A message about this file.
    pub(super) fn named(&self, message: &str) -> String {
        if self.has_siblings { format!("{}: {message}", self.file) } else { message.into() }
    }
}

/// A file or stdin, decompressed.
pub(super) struct Raw {
    pub(super) bytes: BufReader<Box<dyn Read>>,
    /// Its first bytes.
    magic: Vec<u8>,
    pub(super) size: Option<u64>,
    pub(super) read: Rc<Cell<u64>>,
    /// How it was compressed.
    told: Vec<String>,
    timer: FlushTimer,
}

impl Raw {
    /// Opens a file, or stdin for `-`.
    pub(super) fn open(file: &str) -> Result<Raw, CliError> {
        let (read, timer) = (Rc::new(Cell::new(0)), FlushTimer::default());
        let (opened, size): (Box<dyn Read>, _) = if file == "-" {
            (timer.reader(io::stdin()), None)
        } else {
            let size = check_file(file)?;
            (timer.reader(File::open(file).map_err(|error| unreadable(file, &error))?), size)
        };
        let counted = Box::new(Counted { source: opened, read: read.clone() });
        let failed = |error: io::Error| unreadable(file, &error);
        let (mut magic, mut bytes) = begin(counted).map_err(failed)?;
        let mut told = Vec::new();
        if let Some(packing) = Packing::of(&magic) {
            told.push(packing.as_str().to_string());
            (magic, bytes) = begin(unpacked(bytes, packing)).map_err(failed)?;
        }
        Ok(Raw { bytes, magic, size, read, told, timer })
    }

    pub(super) fn is_sqlite(&self) -> bool {
        self.magic == b"SQLite format 3\0"
    }

    /// Refuses an SQLite file that SQLite cannot open.
    pub(super) fn check_is_plain_file(&self) -> Result<(), CliError> {
        if self.size.is_none() || !self.told.is_empty() {
            return Err(usage("a SQLite file is read by its name, and not from a pipe or packed", "save it first"));
        }
        Ok(())
    }
}

/// Opens a file, or stdin for `-`; `table` is the target of the rows.
///
/// # Errors
/// The file cannot be read, or does not have the requested part.
pub(super) fn open(file: &str, table: &str, how: &Reading) -> Result<Source, CliError> {
    let raw = Raw::open(file)?;
    let is_sqlite = raw.is_sqlite();
    is_sqlite.then(|| raw.check_is_plain_file()).transpose()?;
    let Raw { bytes: whole, magic, size, read, mut told, timer } = raw;
    let (mut declared, mut others, mut warning) = (Vec::new(), None, None);
    let mut blob_columns = Vec::new();
    let mut uncalculated = Vec::new();
    let sheet = matches!(magic.as_slice(), [b'P', b'K', 3, 4, ..] | [0xd0, 0xcf, 0x11, 0xe0, ..]);
    let (text, typed): (Box<dyn Read>, bool) = match magic.as_slice() {
        _ if sheet => {
            let found = workbook(whole, file, how)?;
            told.push(found.told);
            others = found.others;
            warning = found.warning;
            uncalculated = found.uncalculated;
            (found.rows, true)
        }
        _ if is_sqlite => {
            let from = how.from.as_deref().unwrap_or(table);
            told.push(format!("table \"{from}\" of a SQLite file"));
            let opened = SqliteFile::open(Path::new(file))?;
            declared = opened.types(from)?;
            let (with_blobs, mixed) = opened.find_blobs(from)?;
            declared.extend(mixed.into_iter().map(|column| (column, ColumnType::Variant)));
            blob_columns = with_blobs;
            (Box::new(opened.read(from)?), true)
        }
        _ => (Box::new(whole), false),
    };
    if how.follow && size.is_none() && told.is_empty() {
        timer.start();
    } else if how.follow {
        warning
            .get_or_insert_with(|| "--follow only affects a pipe of plain text; for a growing file use tail -f".into());
    }
    Ok(Source {
        text,
        size,
        read,
        typed,
        sheet,
        declared,
        blob_columns,
        again: size.is_some(),
        told,
        others,
        warning,
        uncalculated,
    })
}

#[cfg(feature = "workbooks")]
fn workbook(mut source: impl Read, file: &str, how: &Reading) -> Result<Sheet, CliError> {
    let mut whole = Vec::new();
    source.read_to_end(&mut whole).map_err(|error| unreadable(file, &error))?;
    Ok(ddb_ingest::sheet(whole, how.sheet.as_deref(), how.skip_lines)?)
}

#[cfg(not(feature = "workbooks"))]
fn workbook(_: impl Read, file: &str, _: &Reading) -> Result<Sheet, CliError> {
    Err(usage(format!("\"{file}\" is a workbook, which this build does not read"), "save the sheet as CSV UTF-8"))
}

/// The contents of a file, decompressed.
///
/// # Errors
/// It cannot be opened.
pub(crate) fn decompressed(file: &str) -> Result<impl Read + use<>, CliError> {
    Ok(Raw::open(file)?.bytes)
}
