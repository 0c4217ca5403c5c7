//! The migrations in a directory: their order, their text and their checksums.

use std::path::Path;

use super::flyway::{self, Callback};
use super::ignored::{check_no_version_ignored, entries};
use super::remarks::{Remarks, with_names};
use super::rollback::FileName;
use super::sections::Forward;
use super::version::{Version, split_version};
use crate::arguments::text_file;
use crate::error::{CliError, unreadable};
use ddb_model::{Failure, check_row_id};
use ddb_protocol::digest_text;
use ddb_secrets::sha256;
use ddb_sql::{Control, Setting, each_statement};

/// The extensions of migrations that other tools run as programs.
const PROGRAMS: [&str; 7] = [".go", ".java", ".js", ".py", ".rb", ".rs", ".ts"];

/// The text of an empty migration, as SQL without even a comment is refused.
pub(super) const EMPTY: &str = "-- empty";

/// One file.
#[derive(Clone)]
pub(super) struct Migration {
    /// Its path within the directory, which is the id of its row.
    pub(super) name: String,
    pub(super) path: String,
    /// Its forward part, with the line ends of Unix.
    pub(super) text: String,
    /// The checksum of the whole file.
    pub(super) sha256: String,
    /// Whether it never runs. Release 0.3 may have recorded it.
    pub(super) is_skipped: bool,
    /// The warning while it is pending.
    pub(super) warning: Option<String>,
    /// The line of a comment that may begin a rollback. Such a file is not applied.
    pub(super) doubtful_line: Option<usize>,
    /// The lines and descriptions of the unsupported statements, which `text` lacks.
    pub(super) omissions: Vec<(usize, String)>,
    /// Whether an earlier file has left `PRAGMA legacy_alter_table` on.
    pub(super) legacy_alter_table: bool,
    pub(super) callback: Option<Callback>,
    /// The files in whose place this baseline runs. They are recorded with it.
    pub(super) covered: Vec<Migration>,
}

impl Migration {
    fn read(directory: &Path, name: String, is_flyway: bool) -> Result<Migration, CliError> {
        let path = directory.join(&name).display().to_string();
        check_row_id(&name).map_err(Failure::from)?;
        let whole = text_file::lines(&path)?.replace("\r\n", "\n");
        let Forward { text, doubtful_line } = Forward::of(&whole);
        let text = if text.chars().all(|c| c.is_ascii_whitespace() || c == ';') { EMPTY.into() } else { text };
        let callback = flyway::callback(&name).filter(|_| is_flyway);
        let warning = callback.map(|_| format!("{path} is a Flyway callback, which ddb runs only once"));
        let sha256 = digest_text(&sha256(&[whole.as_bytes()]));
        let (is_skipped, omissions, legacy_alter_table) = Default::default();
        Ok(Migration {
            name,
            path,
            text,
            sha256,
            is_skipped,
            warning,
            doubtful_line,
            omissions,
            legacy_alter_table,
            callback,
            covered: Vec::new(),
        })
    }

    fn sort_key(&self) -> (bool, bool, Version<'_>, &str) {
        let (version, _) = split_version(&self.name);
        // A directory goes before those whose names continue its own.
        let name = self.name.split('/').next().unwrap_or_default();
        (self.callback != Some(Callback::First), version.is_empty(), version, name)
    }
}

/// The SQL files of a directory, in the order of their versions. With `uses_baseline`, Flyway's last baseline runs.
///
/// # Errors
/// The directory or a file cannot be read, or a version would be left out.
pub(super) fn read_all(
    directory: &Path,
    is_recorded: &dyn Fn(&String) -> bool,
    uses_baseline: bool,
    remarks: &mut Remarks,
) -> Result<Vec<Migration>, CliError> {
    let entries = entries(directory).map_err(|error| unreadable(&directory.display().to_string(), &error))?;
    let names = find_names(directory, &entries, is_recorded, remarks);
    check_no_version_ignored(directory, &entries, &names, is_recorded)?;
    let is_flyway = names.iter().any(|name| flyway::is_versioned(name));
    let mut files =
        names.into_iter().map(|name| Migration::read(directory, name, is_flyway)).collect::<Result<Vec<_>, _>>()?;
    files.sort_by(|a, b| a.sort_key().cmp(&b.sort_key()));
    mark_skipped(&mut files, is_recorded, remarks);
    if uses_baseline {
        flyway::begin_with_baseline(&mut files);
    }
    inherit_legacy_alter_table(&mut files);
    Ok(files)
}

/// Other tools apply a directory over one connection, so its later files rely on a setting that an earlier one has left on.
fn inherit_legacy_alter_table(files: &mut [Migration]) {
    let mut is_on = false;
    for file in files.iter_mut().filter(|file| !file.is_skipped) {
        file.legacy_alter_table = is_on;
        for statement in each_statement(&file.text) {
            if let Ok(Some(Control::Pragma(Setting::LegacyAlterTable, Some(value)))) = Control::parse(statement) {
                is_on = value != 0;
            }
        }
    }
}

/// The forward file of a directory that is one migration, as Diesel and Prisma write them.
pub(crate) fn nested_migration(directory: &Path) -> Option<&'static str> {
    ["up.sql", "migration.sql"].into_iter().find(|name| directory.join(name).is_file())
}

/// The SQL files at the top of a directory, or the forward files of its subdirectories.
fn find_names(
    directory: &Path,
    entries: &[String],
    is_recorded: &dyn Fn(&String) -> bool,
    remarks: &mut Remarks,
) -> Vec<String> {
    let (mut top, mut nested, mut unsupported) = (Vec::new(), Vec::new(), Vec::new());
    for name in entries {
        let path = directory.join(name);
        if let Some(file) = nested_migration(&path) {
            // Release 0.3 needed a copy of each at the top.
            nested.extend((!entries.contains(&format!("{name}.sql"))).then(|| format!("{name}/{file}")));
        } else if path.is_dir() || PROGRAMS.iter().any(|extension| name.ends_with(extension)) {
            unsupported.extend((!split_version(name).0.is_empty()).then_some(name));
        } else if name.ends_with(".sql") && !name.ends_with(".down.sql") {
            top.push(name.clone());
        } else if name.ends_with(".SQL") {
            remarks.warnings.push(format!("ignoring {name}, as its extension is not .sql in lower case"));
        }
    }
    let message = "ignoring programs, and directories without up.sql or migration.sql";
    remarks.warnings.extend(with_names(message, unsupported));
    // A tool that has changed to subdirectories may have left a numbered file behind.
    let is_leftover =
        |name: &String| !split_version(name).0.is_empty() && !directory.join(name).with_extension("").is_dir();
    let prefers_nested = nested.iter().any(is_recorded) || nested.len() > top.len() && top.iter().all(is_leftover);
    if prefers_nested && !top.iter().any(is_recorded) {
        remarks.warnings.extend(with_names("ignoring files, as the migrations are in subdirectories", &top));
    } else if let Some(first) = top.first() {
        remarks.warnings.extend(with_names(&format!("ignoring subdirectories, as {first} is beside them"), &nested));
        return top;
    }
    if nested.is_empty() {
        remarks.warnings.push(format!("no migrations found in \"{}\"", directory.display()));
    }
    nested
}

/// Marks the files that another tool would not run on its way forward.
fn mark_skipped(files: &mut [Migration], is_recorded: &dyn Fn(&String) -> bool, remarks: &mut Remarks) {
    let names: Vec<String> = files.iter().map(|file| file.name.clone()).collect();
    let parsed: Vec<FileName<'_>> = names.iter().map(|name| FileName::parse(name)).collect();
    let is_flyway = names.iter().any(|name| flyway::is_versioned(name) || flyway::is_baseline(name));
    let (mut rollbacks, mut callbacks) = (Vec::new(), Vec::new());
    for ((file, name), own) in files.iter_mut().zip(&names).zip(&parsed) {
        if flyway::is_baseline(name) {
            file.is_skipped = !is_recorded(name);
        } else if file.callback == Some(Callback::Never) {
            file.is_skipped = true;
            callbacks.push(name);
        } else if flyway::is_undo(name) && is_flyway {
            file.is_skipped = true;
            rollbacks.push(name);
        } else if own.looks_reverse() && !name.contains('/') {
            file.is_skipped = parsed.iter().any(|other| own.reverts(&file.text, other));
            rollbacks.extend(file.is_skipped.then_some(name));
            if own.version.is_empty()
                || parsed.iter().any(|other| other.version == own.version && !other.looks_reverse())
            {
                file.warning =
                    Some(format!("{} runs as a migration; if it is a rollback, name it *.down.sql", file.path));
            }
        }
    }
    remarks.notes.extend(with_names("skipped rollback files", rollbacks));
    remarks.notes.extend(with_names("skipped Flyway callbacks", callbacks));
}
