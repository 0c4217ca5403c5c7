//! The file that stores the position of a watch.
//!
//! It has only a revision, as scripts read and write it. `FILE.history` has the same revision and the identity of its
//! history; it is ignored if it is missing or has another revision.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use crate::arguments::text_file;
use crate::error::{CliError, exit, unreadable, usage};
use ddb_model::io_message;

/// How often it is written if no command depends on it.
const WRITE_INTERVAL: Duration = Duration::from_secs(1);

/// A revision in a file, which is always replaced as a whole.
pub(super) struct Cursor {
    path: PathBuf,
    /// The revision in the file.
    kept: Option<u64>,
    /// The position of the watch.
    reached: Option<u64>,
    /// The identity of the history up to that position, if it is known.
    identity: Option<String>,
    written: Option<Instant>,
}

impl Cursor {
    /// Reads the file, if it exists.
    pub(super) fn open(path: &str) -> Result<Cursor, CliError> {
        let kept = match text_file::read_to_string(path) {
            Ok(text) => match text.trim().parse() {
                Ok(revision) => Some(revision),
                Err(_) => {
                    return Err(usage(format!("\"{path}\" does not contain a revision"), "remove it to start again"));
                }
            },
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => None,
            Err(error) if error.kind() == std::io::ErrorKind::InvalidData => return Err(unreadable(path, &error)),
            Err(error) => return Err(unwritable(Path::new(path), &error)),
        };
        let mut cursor = Cursor { path: path.into(), kept, reached: kept, identity: None, written: None };
        let history = std::fs::read_to_string(cursor.beside(".history")).unwrap_or_default();
        let history = history.strip_suffix('\n').and_then(|line| line.split_once(' '));
        cursor.identity =
            history.filter(|(revision, _)| revision.parse().ok() == kept).map(|(_, identity)| identity.into());
        // Checks that the file can be written before anything else is done.
        cursor.temporary().map(drop)?;
        std::fs::remove_file(cursor.temporary_path()).map_err(|error| unwritable(&cursor.path, &error))?;
        Ok(cursor)
    }

    /// The revision in the file when it was opened.
    pub(super) fn revision(&self) -> Option<u64> {
        self.kept
    }

    /// The position, and the identity of its history, if both are known.
    pub(super) fn position(&self) -> Option<(u64, String)> {
        self.reached.zip(self.identity.clone())
    }

    /// Records that everything up to a revision is done; with `now` it is written immediately.
    pub(super) fn reach(&mut self, revision: u64, identity: Option<String>, now: bool) -> Result<(), CliError> {
        if identity != self.identity {
            self.kept = None;
        }
        (self.reached, self.identity) = (Some(revision), identity);
        if now || self.written.is_none_or(|written| written.elapsed() >= WRITE_INTERVAL) { self.save() } else { Ok(()) }
    }

    /// Writes the position.
    pub(super) fn save(&mut self) -> Result<(), CliError> {
        let Some(reached) = self.reached.filter(|_| self.reached != self.kept) else { return Ok(()) };
        let failed = |error| unwritable(&self.path, &error);
        let history = self.identity.as_ref().map(|identity| format!("{reached} {identity}\n"));
        // The cursor works without it, but an outdated one must not stay.
        if history.is_none_or(|line| std::fs::write(self.beside(".history"), line).is_err()) {
            let _ = std::fs::remove_file(self.beside(".history"));
        }
        let mut file = self.temporary()?;
        file.write_all(format!("{reached}\n").as_bytes()).and_then(|()| file.sync_all()).map_err(failed)?;
        std::fs::rename(self.temporary_path(), &self.path).map_err(failed)?;
        (self.kept, self.written) = (Some(reached), Some(Instant::now()));
        Ok(())
    }

    fn temporary_path(&self) -> PathBuf {
        self.beside(".new")
    }

    fn beside(&self, suffix: &str) -> PathBuf {
        let mut name = self.path.clone().into_os_string();
        name.push(suffix);
        name.into()
    }

    fn temporary(&self) -> Result<std::fs::File, CliError> {
        std::fs::File::create(self.temporary_path()).map_err(|error| unwritable(&self.path, &error))
    }
}

fn unwritable(path: &Path, error: &std::io::Error) -> CliError {
    let said = io_message(&error.to_string()).to_lowercase();
    CliError::Result {
        exit: exit::USAGE,
        message: format!("cannot write the cursor to \"{}\": {said}", path.display()),
    }
}
