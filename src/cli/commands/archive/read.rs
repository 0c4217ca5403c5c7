//! `ddb archive list`, `check` and `extract`, which need no cluster.

use std::cell::RefCell;
use std::path::PathBuf;

use serde_json::json;

use crate::commands::backup::Target;
use crate::context::Context;
use crate::error::{CliError, exit};
use crate::local_time::moment;
use crate::print::{Layout, View, bytes, number, plural, text};
use crate::progress::Progress;
use crate::signals::Scratch;
use ddb_archive::{Archive, Catalog, Keys, Period};
use ddb_model::BackupHeader;
use ddb_protocol::Moment;

fn open(dest: &str, identity: Option<PathBuf>) -> Result<Archive, CliError> {
    Ok(Archive::open(dest, false, Keys { identity, ..Keys::default() })?)
}

/// Shows the current step until it is dropped.
struct Steps(RefCell<Progress>);

impl Steps {
    fn new(context: &Context) -> Steps {
        Steps(RefCell::new(Progress::new(context, None)))
    }

    fn show(&self, step: &str, done: u64, total: u64) {
        let of = if total > 0 { format!(" of {}", bytes(total)) } else { String::new() };
        self.0.borrow_mut().show(format!("{step}: {}{of}", bytes(done)), done);
    }
}

impl Drop for Steps {
    fn drop(&mut self) {
        self.0.get_mut().end();
    }
}

fn periods_view(catalog: &Catalog) -> View {
    let periods = catalog.periods();
    let row = |period: &Period| {
        vec![text(&period.from), text(&period.to), number(period.from_revision), number(period.to_revision)]
    };
    View::list(&["from", "to", "from_revision", "to_revision"], periods.iter().map(row).collect())
        .json(&json!({"periods": periods, "bytes": catalog.bytes()}))
}

pub(super) async fn list(dest: &str, context: &Context) -> Result<(), CliError> {
    let catalog = open(dest, None)?.catalog().await?;
    catalog.missing().first().iter().for_each(|missing| context.warn(&format!("{missing}; see ddb archive check")));
    context.show(&periods_view(&catalog))
}

pub(super) async fn check(
    dest: &str,
    full: bool,
    identity: Option<PathBuf>,
    context: &Context,
) -> Result<(), CliError> {
    let (archive, scratch, steps) = (open(dest, identity)?, full.then(Scratch::new).transpose()?, Steps::new(context));
    let (catalog, problems) =
        archive.check(scratch.as_ref().map(Scratch::path), &|step, done, total| steps.show(step, done, total)).await?;
    drop(steps);
    let periods = catalog.periods();
    let Some(Period { to, to_revision, .. }) = periods.last().filter(|_| problems.is_empty()) else {
        return Err(CliError::Result {
            exit: exit::ERROR,
            message: format!("the archive is not complete: {}", problems.join("; ")),
        });
    };
    let (count, size) = (plural(periods.len() as u64, "period"), bytes(catalog.bytes()));
    let sentence = format!("the archive is complete: {count} in {size}, up to {to} (revision {to_revision})");
    context.show(&periods_view(&catalog).layout(Layout::Sentence(sentence)))
}

/// Writes the backup of a moment to a file.
pub(crate) async fn extract(
    dest: &str,
    at: Option<&str>,
    identity: Option<PathBuf>,
    file: &str,
    context: &Context,
) -> Result<BackupHeader, CliError> {
    let (moment, archive) = (at.map(|at| Moment::parse(&moment(at))).transpose()?, open(dest, identity)?);
    let (scratch, steps, mut extracted, mut written) = (Scratch::new()?, Steps::new(context), None, 0);
    // The file is opened first, so that a wrong name costs no replay.
    let next = async || {
        let backup = match &mut extracted {
            Some(backup) => backup,
            none => none.insert(
                archive.extract(moment, scratch.path(), &|step, done, total| steps.show(step, done, total)).await?,
            ),
        };
        backup.warnings.drain(..).for_each(|warning| context.warn(&warning));
        steps.show("writing the backup", written, 0);
        Ok(backup.next_piece()?.inspect(|piece| written += piece.len() as u64))
    };
    Target::open(file)?.fill(next, context).await
}
