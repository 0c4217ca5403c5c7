//! Compares the files with their records: which are pending, and in what order they run.

use std::collections::{BTreeMap, HashSet};
use std::path::Path;

use super::apply::Record;
use super::files::{EMPTY, Migration};
use super::version::split_version;
use crate::error::{CliError, usage};
use ddb_model::suggestion;

/// The files of a directory, and the rows of `ddb_migrations` by name.
pub(super) struct Plan<'a> {
    pub(super) files: &'a [Migration],
    pub(super) records: &'a BTreeMap<String, Record>,
}

impl<'a> Plan<'a> {
    /// The names of the records that have no file.
    pub(super) fn missing(&self) -> Vec<&'a String> {
        let names: HashSet<&String> = self.files.iter().map(|file| &file.name).collect();
        self.records.keys().filter(|name| !names.contains(name)).collect()
    }

    /// The files to apply, in the order of their versions.
    ///
    /// # Errors
    /// An applied file has changed, or was renamed.
    pub(super) fn pending(&self) -> Result<Vec<&'a Migration>, CliError> {
        let pending = self.unrecorded(self.files, |record| record.is_done)?;
        for name in self.missing() {
            // Empty files are all alike.
            let mut files = pending.iter().filter(|file| file.text != EMPTY);
            files.try_for_each(|file| self.records[name].check_not_renamed(name, file))?;
        }
        Ok(pending)
    }

    /// The pending files that come before an applied one, so that a new database would get them in another order.
    pub(super) fn late(&self) -> Vec<&'a String> {
        let versioned = self.files.iter().filter(|file| !file.is_skipped && !split_version(&file.name).0.is_empty());
        let is_pending = |name: &&String| !self.records.contains_key(*name);
        let mut late: Vec<_> =
            versioned.map(|file| &file.name).rev().skip_while(is_pending).filter(is_pending).collect();
        late.reverse();
        late
    }

    /// The files to record for a baseline. `last` is the name or path of a file, or of its directory if it has its own.
    ///
    /// # Errors
    /// `last` is no migration, or an applied file has changed.
    pub(super) fn baseline(&self, directory: &Path, last: &Path) -> Result<Vec<&'a Migration>, CliError> {
        let wanted = directory.join(last).canonicalize().or_else(|_| last.canonicalize()).ok();
        let is_last = |file: &Migration| {
            let mut paths = Path::new(&file.path).ancestors().take(file.name.split('/').count());
            !file.is_skipped && wanted.is_some() && paths.any(|path| path.canonicalize().ok() == wanted)
        };
        let Some(index) = self.files.iter().position(is_last) else {
            let names = self.files.iter().filter(|file| !file.is_skipped).map(|file| file.name.as_str());
            let hint = suggestion(&last.to_string_lossy(), names);
            let message = format!("\"{}\" is not a migration in \"{}\"", last.display(), directory.display());
            return Err(usage(message, hint.unwrap_or_else(|| "name the last file that has taken effect".into())));
        };
        self.unrecorded(&self.files[..=index], |record| record.is_done && record.has_checksum())
    }

    /// Those of `files` that lack a complete record. The others must match theirs.
    fn unrecorded(
        &self,
        files: &'a [Migration],
        is_complete: fn(&Record) -> bool,
    ) -> Result<Vec<&'a Migration>, CliError> {
        let mut found = Vec::new();
        for file in files {
            match self.records.get(&file.name).filter(|record| is_complete(record)) {
                Some(record) if record.has_checksum() || !file.is_skipped => record.check(file)?,
                _ => found.extend((!file.is_skipped).then_some(file)),
            }
        }
        Ok(found)
    }
}
