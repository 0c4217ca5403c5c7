//! Refuses a restore for what the head of its backup and the cluster's lists show, before a question is asked or a file is
//! sent. The node checks each database again, but only in its turn.

use std::fs::File;
use std::io::Read as _;

use super::Args;
use crate::error::{CliError, unreadable};
use ddb_backup::{Held, Reader};
use ddb_model::{BackupHeader, Failure, MAX_DATABASES, Reason, Refusal, extra_objects};
use ddb_protocol::{DatabaseInfo, TableInfo, TableList};

/// How much of a file is read at a time.
const READ_BYTES: usize = 64 << 10;

/// What precedes the rows of a backup.
pub(super) struct Head {
    pub(super) header: BackupHeader,
    /// Those of its tables and views.
    names: Vec<String>,
}

impl Head {
    /// Reads it from the first pieces of a backup.
    pub(super) fn read(mut next: impl FnMut() -> Result<Option<Vec<u8>>, CliError>) -> Result<Head, CliError> {
        let (mut reader, mut names) = (Reader::default(), Vec::new());
        loop {
            if let Some(header) = reader.header()
                && names.len() as u64 >= header.views.saturating_add(header.tables.len() as u64)
            {
                return Ok(Head { header: header.clone(), names });
            }
            let Some(piece) = next()? else {
                return Ok(Head { header: reader.finish().map_err(Failure::from)?, names });
            };
            let mut parts = reader.take_some(&piece).map_err(Failure::from)?;
            while !parts.is_empty() {
                for part in parts {
                    if let Held::Table(schema) = part {
                        names.push(schema.name.clone());
                    }
                }
                parts = reader.take_some(&[]).map_err(Failure::from)?;
            }
        }
    }

    /// Also refuses a file that lacks a table of `--table`.
    pub(super) fn of_file(file: &str, args: &Args) -> Result<Head, CliError> {
        let failed = |error| unreadable(file, &error);
        let mut source = File::open(file).map_err(failed)?;
        let head = Head::read(|| {
            let mut piece = Vec::new();
            let length = source.by_ref().take(READ_BYTES as u64).read_to_end(&mut piece).map_err(failed)?;
            Ok((length > 0).then_some(piece))
        })?;
        args.tables().try_for_each(|table| head.header.check_table(table))?;
        Ok(head)
    }
}

fn refuse<T>(reason: Reason) -> Result<T, Failure> {
    Err(Refusal::from(reason).into())
}

/// Refuses to create these databases beside the listed ones.
pub(super) fn check_new_databases(missing: &[&String], listed: &[DatabaseInfo]) -> Result<(), Failure> {
    if let Some(dropped) = listed.iter().find(|database| missing.contains(&&database.name)) {
        return refuse(Reason::DatabaseNameKept { database: dropped.name.clone() });
    }
    if listed.len() + missing.len() > MAX_DATABASES {
        let failure = Failure::from(Refusal::from(Reason::TooManyDatabases { most: MAX_DATABASES as u64 }));
        let message =
            format!("the restore would add {} databases to {}, but {}", missing.len(), listed.len(), failure.message);
        return Err(Failure { message, ..failure });
    }
    Ok(())
}

/// Refuses a restore into a database with these tables and views. Returns those that it would drop.
pub(super) fn check_tables(args: &Args, head: &Head, list: &TableList) -> Result<Vec<String>, Failure> {
    if args.drop_others {
        head.header.check_whole()?;
    }
    let is_whole = args.table.is_none() && !head.header.partial;
    if !args.replace {
        // A listed name that is unavailable may have no table, or a lost one, which a restore replaces unasked.
        let tables = || {
            list.tables.iter().filter(|table| table.rows != TableInfo::UNKNOWN_ROWS).map(|table| table.name.as_str())
        };
        let count = tables().count() + if is_whole { list.views.len() } else { 0 };
        if args.table.is_none() && count > 0 {
            return refuse(Reason::ClusterNotEmpty { tables: count as u64 });
        }
        let mut new_names = args.tables().map(|table| args.name.as_deref().unwrap_or(table));
        if let Some(table) = new_names.find(|name| tables().any(|table| table == *name)) {
            return refuse(Reason::RestoredExists { table: table.into() });
        }
    }
    if !is_whole {
        return Ok(Vec::new());
    }
    let others = extra_objects(list.names(), head.names.iter().map(String::as_str));
    if !others.is_empty() && !args.drop_others {
        return refuse(Reason::BackupLacks { names: others.iter().map(String::as_str).collect() });
    }
    Ok(others)
}
