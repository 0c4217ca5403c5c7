//! Reads as of a past revision or time (`--at`).

use std::collections::BTreeSet;

use tokio::time::Instant;

use crate::request::{RequestOptions, read_error};
use crate::session::Session;
use ddb_model::{Code, Failure};
use ddb_protocol::Moment;
use ddb_sql::possible_names;
use ddb_store::{PastScope, View};

/// What a read needs of the past; only that is reconstructed.
#[derive(Clone, Copy)]
pub(crate) enum Scope<'a> {
    /// A table and a row id.
    Row(&'a str, &'a str),
    Table(&'a str),
    /// The tables that this SQL may name.
    Query(&'a str),
}

impl Session {
    /// The tables as fresh as the session requires, or as of the moment in `options`.
    pub(crate) async fn snapshot(&self, scope: Scope<'_>, options: &RequestOptions<'_>) -> Result<View, Failure> {
        self.catch_up_to_moment(options).await?;
        let view = self.read_for_query(options.deadline).await?;
        self.filter_shard(match options.as_of {
            Some(moment) => Box::pin(self.rewind(view, moment, scope, options.deadline)).await?,
            None => view,
        })
    }

    /// Skips to the revision in `options`, if only another shard has reached it.
    pub(super) async fn catch_up_to_moment(&self, options: &RequestOptions<'_>) -> Result<(), Failure> {
        if let (Some(Ok(Moment::Revision(revision))), true) =
            (options.as_of.map(Moment::parse), self.route.catalog_version > 0)
        {
            Box::pin(self.service.shards.catch_up(revision, options.deadline)).await?;
        }
        Ok(())
    }

    /// Waits until the store has a history. A new cluster, or data of release 0.1, gets one when its edition is raised.
    pub(crate) async fn require_history(&self, deadline: Instant) -> Result<(), Failure> {
        if self.group().local().history().is_some() {
            return Ok(());
        }
        self.group().await_raise("nothing was read", deadline).await
    }

    /// The cluster's time in milliseconds since 1970, if it has shards.
    pub(super) fn sharded_now_ms(&self) -> Option<u64> {
        self.is_sharded().then(|| self.group().leaders_time_ms())
    }

    /// The revision of a moment, in `view`.
    ///
    /// # Errors
    /// `bad_request` for a revision that does not exist; `compacted` for a time before the history.
    pub(crate) fn revision_of(&self, view: &View, moment: &str) -> Result<u64, Failure> {
        let moment = Moment::parse(moment)?;
        if let Moment::Revision(revision) = moment
            && view.shard().is_none()
            && let Some((before, after)) = view.gap_around(revision).map_err(read_error(self.group()))?
        {
            let hint = format!("the nearest in the history are {before} and {after}");
            return Err(Failure::new(Code::BadRequest, format!("revision {revision} never existed")).hint(hint));
        }
        let now_ms = self.group().leaders_time_ms();
        let Some(at_ms) = moment.time(now_ms) else {
            return match moment {
                Moment::Revision(revision) if revision <= view.revision() => Ok(revision),
                _ => {
                    let message = format!("the last revision is {}: this one does not exist yet", view.revision());
                    Err(Failure::new(Code::BadRequest, message))
                }
            };
        };
        let found = view.revision_at(at_ms, now_ms).map_err(read_error(self.group()))?;
        found.ok_or_else(|| {
            let oldest = view.history().map_or(view.revision(), |history| history.oldest);
            Failure::new(Code::Compacted, "the history does not reach back to that time")
                .hint(format!("it begins after revision {oldest}; a backup may have it: ddb restore --table"))
        })
    }

    async fn rewind(&self, view: View, moment: &str, scope: Scope<'_>, deadline: Instant) -> Result<View, Failure> {
        self.require_history(deadline).await?;
        let table = match scope {
            Scope::Row(table, _) | Scope::Table(table) => Some(table),
            Scope::Query(_) => None,
        };
        // Who may not read a table is refused whether it exists or not.
        if let Some(Err(failure)) = table.map(|table| view.table(table))
            && failure.code == Code::Forbidden
        {
            return Err(failure);
        }
        let revision = self.revision_of(&view, moment)?;
        self.route.tables.iter().try_for_each(|table| view.check_not_moved(table, revision))?;
        let row = if let Scope::Row(table, row_id) = scope { Some([table, row_id].map(String::from)) } else { None };
        let (group, scope, reserve) =
            (self.group().clone(), past_scope(&view, scope), self.service.node.answers.reserver());
        let current = view.clone();
        let read = self.read_history(deadline, move || {
            let past = match row {
                Some([table, row_id]) => view.row_at(revision, &table, &row_id),
                None => view.at(revision, &scope, reserve),
            };
            past.map_err(read_error(&group))?
        });
        let past = read.await?;
        if let Some(name) = table.filter(|name| past.table(name).is_err()) {
            let message = format!("table \"{name}\" does not exist as of revision {revision}");
            let hint = "a table that was purged since is not available; a backup may have it: ddb restore --table";
            let failure = Failure::new(Code::TableNotFound, message).hint(hint);
            return Err(self.suggest_undo(&current, name, revision, failure).await);
        }
        Ok(past)
    }
}

fn past_scope(view: &View, scope: Scope<'_>) -> PastScope {
    match scope {
        Scope::Query(text) => PastScope::Named(reachable_names(view, text)),
        Scope::Table(name) | Scope::Row(name, _) => PastScope::Table(name.into()),
    }
}

/// In lower case, all that a query may take for a table's name, also through views and external content.
fn reachable_names(view: &View, text: &str) -> BTreeSet<String> {
    let whole = view.privileged();
    let mut names = BTreeSet::new();
    let mut pending: Vec<String> = possible_names(text).collect();
    while let Some(name) = pending.pop() {
        if !names.insert(name.to_ascii_lowercase()) {
            continue;
        }
        for table in whole.named_ignoring_case(&name) {
            pending.extend(table.external_content().map(String::from));
            pending.extend(table.view().into_iter().flat_map(|view| possible_names(&view.select)));
        }
    }
    names
}
