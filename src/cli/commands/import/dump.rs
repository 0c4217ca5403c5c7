//! Imports a dump, or an SQLite file: it becomes a backup, which the cluster restores beside its tables.

use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::time::UNIX_EPOCH;

use super::args::Args;
use super::source::{self, Raw};
use crate::commands::restore;
use crate::context::Context;
use crate::error::{CliError, exit, unwritable};
use crate::offline_backup::temporary_file;
use crate::print::{Layout, View, number, plural, text};
use crate::process::signals::Unfinished;
use crate::terminal::Progress;
use ddb_backup::{About, Backup};
use ddb_client::Restore;
use ddb_model::{Code, Failure, HeaderField, SqlParams, SqlQuery, TableRows, Value, excerpt};
use ddb_sql::{Skip, SqlError, StagedDump};
use ddb_store::{Store, StoreError};

/// Imports all tables of `raw`, or none.
pub(super) async fn run(args: &Args, file: &str, raw: Raw, context: &Context) -> Result<(), CliError> {
    let existing = context.client()?.tables().await?;
    let mut staged = stage(file, raw, args.skip.get(), context)?;
    let names = staged.names()?;
    if names.is_empty() {
        return Err(Failure::new(Code::BadLine, format!("\"{file}\" has no tables; nothing was imported")).into());
    }
    let mut known = existing.tables.iter().map(|table| &table.name).chain(existing.views.iter().map(|view| &view.name));
    if let Some(name) = known.find(|known| names.iter().any(|name| name.eq_ignore_ascii_case(known))) {
        let message = format!("table \"{}\" already exists; nothing was imported", excerpt(name, 80));
        return Err(Failure::new(Code::TableExists, message).hint("drop or rename it first").into());
    }
    staged.enforces_keys = !args.no_enforce_keys;
    // A cluster whose upgrade is not finished takes only the tables of its edition.
    if let Ok(upgrade) = context.client()?.upgrade().await {
        staged.edition = upgrade.edition.clamp(ddb_model::OLDEST_EDITION, ddb_model::NEWEST_EDITION);
    }
    let view = load(&mut staged, context)?;
    for field in HeaderField::ALL {
        check_header_value(field, view.header_value(field), context).await?;
    }
    staged.skipped().for_each(|what| context.warn(&format!("left out {what}")));
    drop(staged);
    let all = view.tables_and_views().map_err(broken)?;
    let rows = |(table, rows): &(std::sync::Arc<ddb_model::Table>, u64)| {
        table.view().is_none().then(|| TableRows { table: table.name.clone(), rows: *rows })
    };
    let tables: Vec<TableRows> = all.iter().filter_map(rows).collect();
    let views = view.views().count();
    if args.dry_run {
        return report(&tables, views, None, context);
    }
    let path = std::env::temp_dir().join(format!("ddb-import-{}.ddb", std::process::id()));
    let _removed = Unfinished::new(&path);
    let about = About { cluster: "import".into(), time: String::new(), stale: false };
    let backup = Backup::new(&view, &all, false, about).map_err(|error| Failure::internal(error.to_string()))?;
    write_backup(backup, &path, context)?;
    drop(view);
    let restored =
        restore::send(&Restore { beside: true, ..Restore::default() }, &path.to_string_lossy(), context).await?;
    report(&tables, views, Some(restored.revision), context)
}

/// Refuses a file whose `user_version` or `application_id` would replace another one.
async fn check_header_value(field: HeaderField, value: i32, context: &Context) -> Result<(), CliError> {
    if value == 0 {
        return Ok(());
    }
    let pragma = field.pragma();
    let query = SqlQuery { text: format!("PRAGMA {pragma}"), params: SqlParams::Listed(Vec::new()) };
    let rows = context.client()?.sql(&query).await?.next().await?.unwrap_or_default();
    if let [Value::Int(present)] = rows.concat()[..]
        && present != 0
        && present != i64::from(value)
    {
        let message = format!("the file has {pragma} {value}, and the database has {present}; nothing was imported");
        let hint = format!("to take the file's, first run: ddb sql --write 'PRAGMA {pragma} = 0'");
        return Err(Failure::new(Code::ConditionFailed, message).hint(hint).into());
    }
    Ok(())
}

fn stage(file: &str, raw: Raw, skip: Skip, context: &Context) -> Result<StagedDump, CliError> {
    if raw.is_sqlite() {
        raw.check_is_plain_file()?;
        return Ok(StagedDump::open(Path::new(file), skip)?);
    }
    let source::Raw { mut bytes, size, read, .. } = raw;
    let (mut progress, mut shown) = (Progress::new(context, size), 0);
    let staged = StagedDump::run(&mut bytes, skip, &mut || {
        if std::mem::replace(&mut shown, read.get()) != read.get() {
            progress.show("reading the statements".into(), shown);
        }
    });
    progress.end();
    Ok(staged?)
}

fn load(staged: &mut StagedDump, context: &Context) -> Result<ddb_store::View, CliError> {
    let store = Store::temporary(temporary_file()?).map_err(broken)?;
    let mut progress = Progress::new(context, None);
    let now_ms = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64;
    let loaded = staged.load(&store, now_ms, &mut |message| progress.show(message, 0));
    progress.end();
    match loaded {
        Ok(warnings) => {
            warnings.iter().for_each(|warning| context.warn(warning));
            store.checkpoint().map(|_| store.view()).map_err(broken)
        }
        Err(SqlError::Refused(failure)) => Err(failure.into()),
        Err(SqlError::Store(error)) => Err(broken(error)),
    }
}

fn write_backup(backup: Backup, path: &Path, context: &Context) -> Result<(), CliError> {
    let failed = |error| unwritable(path, &error);
    let mut file = BufWriter::new(File::options().write(true).create_new(true).mode(0o600).open(path).map_err(failed)?);
    let mut progress = Progress::new(context, None);
    let written = backup.into_iter().try_for_each(|piece| {
        progress.show("packing the rows".into(), 0);
        file.write_all(&piece.map_err(broken)?).map_err(failed)
    });
    progress.end();
    written.and_then(|()| file.flush().map_err(failed))
}

fn broken(error: StoreError) -> CliError {
    CliError::Result { exit: exit::ERROR, message: format!("the temporary file of the import failed: {error}") }
}

/// Shows the result; there is no `revision` after a dry run.
fn report(tables: &[TableRows], views: usize, revision: Option<u64>, context: &Context) -> Result<(), CliError> {
    let rows: u64 = tables.iter().map(|table| table.rows).sum();
    let mut what = format!("{} with {}", plural(tables.len() as u64, "table"), plural(rows, "row"));
    if views > 0 {
        what += &format!(" and {}", plural(views as u64, "view"));
    }
    let sentence = match revision {
        Some(revision) => format!("imported {what} (revision {revision})"),
        None => format!("{what} would be imported; nothing was written"),
    };
    let list = View::list(
        &["table", "rows"],
        tables.iter().map(|table| vec![text(&table.table), number(table.rows)]).collect(),
    );
    let json = serde_json::json!({ "tables": tables, "rows": rows, "views": views, "revision": revision });
    context.done(&list.layout(Layout::Sentence(sentence)).json(&json))
}
