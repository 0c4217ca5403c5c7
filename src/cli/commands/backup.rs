//! `ddb backup`: writes tables to a file, at one revision, and checks such files.

use std::fs::{File, Permissions, TryLockError};
use std::io::{self, IsTerminal as _, Read, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::all_databases::{BackupDirectory, Report, check_nothing_left_out, named_databases};
use crate::context::Context;
use crate::error::{CliError, exit, unreadable, unwritable, usage};
use crate::print::{Layout, View, number, plural, text};
use crate::process::signals::Unfinished;
use crate::terminal::output;
use ddb_backup::{BadBackup, Reader};
use ddb_model::{BackupHeader, Code, DEFAULT_DATABASE, NEWEST_EDITION};

/// How long the stream may be without data, unless a timeout is given.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// How much of a file is read at a time.
const READ_BYTES: usize = 256 << 10;

/// The rights of a new backup, which has all data and the hashes of passwords: only its owner can read it.
const PRIVATE: u32 = 0o600;

/// A file that was written to within this time may still be growing: another machine's lock need not be visible here, and
/// a copy of a backup has none.
const GROWING: Duration = Duration::from_secs(3_600);

const EXAMPLES: &str = "\
The file contains schemas, indexes and rows at one revision. It replaces an
older file with the same name once it is complete. Its first line describes it:
head -1 FILE. Without a quorum, --level stale saves the data of a single node.
--timeout limits how long the transfer may make no progress; here it is 30s
unless you set it. A backup has one database, and only that of default has the
users. If the cluster has named databases, choose with --database or --table, or
save each at a moment of its own with --all-databases. Otherwise default is
saved, and the exit code is 2.

Examples:
  ddb backup students.ddb
  ddb backup --all-databases /var/backups/monday
  ddb backup - --table students,teachers | ssh backups 'cat > students.ddb'
  ddb backup check students.ddb";

const CHECK_EXAMPLES: &str = "\
This needs no cluster. The exit code is 1 if anything is missing or altered, and
the error gives the position.

Examples:
  ddb backup check students.ddb
  ddb backup check - < students.ddb";

/// Write all tables, or some of them, to a file, at one revision.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES, args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Option<Command>,
    /// The file, or - for stdout; with --all-databases, a directory
    #[arg(required = true)]
    file: Option<String>,
    /// Only these tables, separated by commas
    #[arg(long, value_name = "TABLE", value_delimiter = ',')]
    table: Vec<String>,
    /// Write NAME.ddb for each database
    #[arg(long)]
    all_databases: bool,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Read a whole backup and check that it is complete
    #[command(after_help = CHECK_EXAMPLES)]
    Check {
        /// The file, or - for stdin
        file: String,
    },
}

pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let file = match (args.command, args.file) {
        (Some(Command::Check { file }), _) => return check(&file, context),
        (None, file) => file.unwrap_or_default(),
    };
    if args.all_databases {
        return save_all(&BackupDirectory::open(&file)?, &args.table, context).await;
    }
    refuse_terminal(&file)?;
    let header = save(&file, &args.table, context).await?;
    check_nothing_left_out(&args.table, &file, "--all-databases", &context.client_for(STALL_TIMEOUT)?, context).await?;
    let told = header_view(&header, &format!("backed up {} to {file}", what(&header)));
    if is_stdout(&file) { Ok(()) } else { context.done(&told) }
}

/// A database that fails does not keep the later ones from being saved, unless the cluster is gone.
async fn save_all(directory: &BackupDirectory, tables: &[String], context: &Context) -> Result<(), CliError> {
    let named = named_databases(&context.client_for(STALL_TIMEOUT)?).await?;
    directory.create()?;
    let (mut report, mut failures) = (Report::new(), Vec::new());
    let mut found = [vec![DEFAULT_DATABASE.into()], named.clone()].concat();
    for database in [DEFAULT_DATABASE].into_iter().chain(named.iter().map(String::as_str)) {
        let file = directory.file(database);
        match save(&file, tables, &context.in_database(database)).await {
            Ok(header) => {
                let sentence = format!("backed up {} to {file} (revision {})", what(&header), header.revision);
                let counts = counts(&header);
                report.add(database, header, counts, &sentence, context)?;
            }
            // It was dropped since it was listed.
            Err(error) if error.has_code(Code::DatabaseNotFound) => found.retain(|name| name != database),
            Err(error) => failures.push((database, error)),
        }
        if failures.last().is_some_and(|(_, error)| error.is_outage()) {
            break;
        }
    }
    // Whoever may not save all databases may not see all in the list either.
    let is_list_whole = failures.iter().all(|(_, error)| error.exit() != exit::FORBIDDEN);
    let set_aside = if is_list_whole { directory.set_aside_others(&found, context) } else { Ok(()) };
    let Some((database, error)) = failures.pop() else {
        return set_aside.and_then(|()| report.finish(context));
    };
    for (database, error) in failures {
        context.deferred_warnings.push(&format!("database \"{database}\" failed too: {error}"));
    }
    Err(report.failed(database, error, None, context))
}

async fn save(file: &str, tables: &[String], context: &Context) -> Result<BackupHeader, CliError> {
    let mut backup = context.client_for(STALL_TIMEOUT)?.backup(tables).await?;
    let target = Target::open(file)?;
    let header = target.fill(async || Ok(backup.next().await?), context).await?;
    if header.edition > NEWEST_EDITION {
        context.warn(&format!(
            "the backup has edition {}, so a newer release than this client is needed to check or restore it; \
             ddb {} wrote it",
            header.edition, header.release
        ));
    }
    Ok(header)
}

/// Whether a file is stdout, also under a name such as `/dev/stdout`. A summary there would damage the backup.
pub(super) fn is_stdout(file: &str) -> bool {
    let id = |stat: rustix::fs::Stat| (stat.st_dev, stat.st_ino);
    file == "-" || rustix::fs::stat(file).is_ok_and(|named| rustix::fs::fstat(io::stdout()).map(id) == Ok(id(named)))
}

pub(super) fn refuse_terminal(file: &str) -> Result<(), CliError> {
    if file == "-" && io::stdout().is_terminal() {
        return Err(usage("a backup cannot be written to a terminal", "name a file, or write to a pipe"));
    }
    Ok(())
}

/// The numbers of tables and rows, as text.
pub(crate) fn what(header: &BackupHeader) -> String {
    let tables = format!("{} with {}", plural(header.tables.len() as u64, "table"), plural(header.rows(), "row"));
    if header.users == 0 { tables } else { format!("{tables} and {}", plural(header.users, "user")) }
}

/// The revision, and the numbers of tables and rows.
pub(super) fn counts(header: &BackupHeader) -> [u64; 3] {
    [header.revision, header.tables.len() as u64, header.rows()]
}

pub(super) fn header_view(header: &BackupHeader, sentence: &str) -> View {
    let BackupHeader { cluster, revision, time, tables, .. } = header;
    let row = vec![text(cluster), number(*revision), text(time), number(tables.len() as u64), number(header.rows())];
    View::single(&["cluster", "revision", "time", "tables", "rows"], row)
        .layout(Layout::Sentence(format!("{sentence} (revision {revision})")))
        .json(header)
}

/// The destination of a backup.
pub(super) enum Target {
    Stdout,
    /// A device or pipe, written directly.
    Device(String, File),
    /// A new file, which gets its name once it is complete.
    New {
        part: PathBuf,
        file: File,
        name: PathBuf,
    },
}

impl Target {
    pub(super) fn open(name: &str) -> Result<Target, CliError> {
        let path = Path::new(name);
        let failed = |error| unwritable(path, &error);
        if name == "-" {
            return Ok(Target::Stdout);
        }
        if path.metadata().is_ok_and(|about| !about.is_file()) {
            let opened = File::options().write(true).open(path).map_err(failed)?;
            return Ok(Target::Device(name.into(), opened));
        }
        // Keeps a link and replaces its target.
        let name = path.canonicalize().unwrap_or_else(|_| path.to_path_buf());
        if is_database(&name) {
            return Err(usage(
                format!("\"{}\" is a database, which the backup would overwrite", path.display()),
                "name the file to write, such as backup.ddb",
            ));
        }
        let mut part = name.clone().into_os_string();
        part.push(".part");
        let part = PathBuf::from(part);
        remove_leftovers(&name);
        let file =
            File::options().create(true).truncate(false).write(true).mode(PRIVATE).open(&part).map_err(failed)?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                let message = format!("another backup to \"{}\" is under way", path.display());
                return Err(CliError::Result { exit: exit::ERROR, message });
            }
            Err(TryLockError::Error(error)) => return Err(failed(error)),
        }
        file.set_len(0).map_err(failed)?;
        // It keeps the rights of the file that it replaces. Some file systems have none to set.
        let rights = name.metadata().map_or(PRIVATE, |about| about.permissions().mode());
        drop(file.set_permissions(Permissions::from_mode(rights)));
        Ok(Target::New { part, file, name })
    }

    /// Writes a whole backup and checks it at the same time.
    pub(super) async fn fill<B: AsRef<[u8]>>(
        mut self,
        next: impl AsyncFnMut() -> Result<Option<B>, CliError>,
        context: &Context,
    ) -> Result<BackupHeader, CliError> {
        let unfinished = if let Target::New { part, .. } = &self { Some(Unfinished::new(part)) } else { None };
        let header = self.copy(next).await?;
        let kept = if let Target::New { name, .. } = &self { keep_newer(name, header.revision)? } else { None };
        self.end()?;
        kept.iter().for_each(|warning| context.warn(warning));
        if let Some(unfinished) = unfinished {
            unfinished.finish();
        }
        Ok(header)
    }

    async fn copy<B: AsRef<[u8]>>(
        &mut self,
        mut next: impl AsyncFnMut() -> Result<Option<B>, CliError>,
    ) -> Result<BackupHeader, CliError> {
        // The node has just made it from checked data.
        let mut reader = Reader::checksum_only();
        let broken = |bad: &BadBackup| {
            let message = match bad {
                BadBackup::Newer(_) => format!("the backup cannot be checked: {bad}; upgrade this client"),
                _ => format!("the backup that arrived is not complete: {bad}; make it again"),
            };
            CliError::Result { exit: exit::ERROR, message }
        };
        while let Some(piece) = next().await? {
            reader.check(piece.as_ref()).map_err(|bad| broken(&bad))?;
            self.write(piece.as_ref())?;
        }
        reader.finish().map_err(|bad| broken(&bad))
    }

    fn write(&mut self, piece: &[u8]) -> Result<(), CliError> {
        match self {
            // If the reader closes the pipe, the backup is incomplete.
            Target::Stdout => output::result_bytes(piece).map_err(|error| match error {
                CliError::ReaderGone => CliError::Output(io::ErrorKind::BrokenPipe.into()),
                other => other,
            }),
            Target::Device(name, file) => file.write_all(piece).map_err(|error| unwritable(Path::new(name), &error)),
            Target::New { file, name, .. } => file.write_all(piece).map_err(|error| unwritable(name, &error)),
        }
    }

    /// Gives the complete file its name, durably.
    fn end(&mut self) -> Result<(), CliError> {
        let Target::New { part, file, name } = self else { return Ok(()) };
        let named = || {
            file.sync_all()?;
            std::fs::rename(&*part, &*name)?;
            let directory = name.parent().filter(|parent| !parent.as_os_str().is_empty());
            File::open(directory.unwrap_or(Path::new(".")))?.sync_all()
        };
        named().map_err(|error| unwritable(name, &error))
    }
}

/// Whether a file is one of a node's stores or an SQLite database, which a user may have meant as the source of the backup.
fn is_database(path: &Path) -> bool {
    let mut magic = [0; 16];
    let is_read = File::open(path).and_then(|mut file| file.read_exact(&mut magic)).is_ok();
    let is_store = path.extension().is_some_and(|end| end == "redb") && path.with_file_name("node.json").exists();
    is_store || (is_read && &magic == b"SQLite format 3\0")
}

/// Removes what killed backups have left in the directory of `name`. A backup that is under way holds a lock.
fn remove_leftovers(name: &Path) {
    let directory = name.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let files = std::fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    for path in files.filter(|path| path.extension().is_some_and(|end| end == "part") && path.is_file()) {
        let Ok(mut file) = File::options().read(true).write(true).open(&path) else { continue };
        let written = file.metadata().and_then(|about| about.modified()).ok();
        let is_old = written.and_then(|at| at.elapsed().ok()).is_some_and(|age| age > GROWING);
        if is_old && file.try_lock().is_ok() && revision_of(&mut file).is_some() {
            drop(std::fs::remove_file(&path));
        }
    }
}

/// The revision in a file's first line; `None` if it does not begin like a backup.
fn revision_of(file: &mut File) -> Option<u64> {
    let (mut reader, mut piece) = (Reader::checksum_only(), vec![0; READ_BYTES]);
    while reader.header().is_none() {
        let length = file.read(&mut piece).ok().filter(|length| *length > 0)?;
        reader.check(&piece[..length]).ok()?;
    }
    reader.header().map(|header| header.revision)
}

/// Keeps a backup that is about to be replaced by one of a lower revision, as from a cluster that has formed anew by
/// accident. Returns the warning.
fn keep_newer(name: &Path, revision: u64) -> Result<Option<String>, CliError> {
    let stored = |path: &Path| revision_of(&mut File::open(path).ok()?);
    let Some(old) = stored(name).filter(|old| *old > revision) else { return Ok(None) };
    let kept = name.with_added_extension("replaced");
    let fate = match stored(&kept).filter(|other| *other > old) {
        Some(other) => format!("revision {other} is still in"),
        None => {
            std::fs::rename(name, &kept).map_err(|error| unwritable(&kept, &error))?;
            "it is kept as".into()
        }
    };
    Ok(Some(format!("the replaced backup has revision {old}, the new one only {revision}; {fate} {}", kept.display())))
}

/// Checks all of a backup.
fn read_whole(file: &str) -> Result<BackupHeader, CliError> {
    read_to_end(file, |bad| {
        let verdict = if matches!(bad, BadBackup::Newer(_)) { "cannot be checked" } else { "is not a complete backup" };
        CliError::Result { exit: exit::ERROR, message: format!("\"{file}\" {verdict}: {bad}") }
    })
}

/// The same, with the error that `bad` makes of damage.
pub(super) fn read_to_end(file: &str, bad: impl Fn(BadBackup) -> CliError) -> Result<BackupHeader, CliError> {
    let mut source: Box<dyn Read> = match file {
        "-" => Box::new(io::stdin()),
        _ => Box::new(File::open(file).map_err(|error| unreadable(file, &error))?),
    };
    let (mut reader, mut piece) = (Reader::default(), vec![0; READ_BYTES]);
    loop {
        let length = match source.read(&mut piece) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            read => read.map_err(|error| unreadable(file, &error))?,
        };
        if length == 0 {
            break;
        }
        reader.check(&piece[..length]).map_err(&bad)?;
    }
    reader.finish().map_err(bad)
}

fn check(file: &str, context: &Context) -> Result<(), CliError> {
    let header = read_whole(file)?;
    let file = if file == "-" { "the backup" } else { file };
    let sentence =
        format!("{file} is complete: {} of cluster {}, made at {}", what(&header), header.cluster, header.time);
    context.show(&header_view(&header, &sentence))
}
