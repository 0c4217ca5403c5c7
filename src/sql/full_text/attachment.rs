//! Attaches index files to the connection of a request.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use rusqlite::limits::Limit;

use super::content;
use super::content::Content;
use super::declaration::check_content;
use super::index::{Index, is_same_in};
use super::kept_changes::Difference;
use super::registry::{SearchIndexes, building};
use super::usage::SHADOW_SUFFIXES;
use crate::SqlError;
use crate::errors::bad;
use crate::limits::unsupervised;
use crate::query::Session;
use crate::text::alike;
use ddb_model::{Failure, Reason, Refusal, Table};
use ddb_store::check_may_block;

const SCHEMA_PREFIX: &str = "_ddb_index_";

/// SQLite's limit.
const MAX_ATTACHED: usize = 10;

/// The memory for the cached pages of an index.
const CACHE_BYTES: usize = 2 << 20;

pub(crate) fn is_index_schema(name: &str) -> bool {
    name.starts_with(SCHEMA_PREFIX)
}

pub(super) fn schema_of(table: &Table) -> String {
    format!("{SCHEMA_PREFIX}{}", table.id)
}

#[derive(Clone)]
pub(super) struct Attachment {
    pub(super) index: Arc<Index>,
    /// Whether the index is for this request alone, as the history does not connect its view with the shared one.
    pub(super) is_private: bool,
    pub(super) content: Option<Arc<Content>>,
}

/// The indexes of a connection, by table id.
#[derive(Default)]
pub(crate) struct Attachments {
    all: RefCell<BTreeMap<u32, Attachment>>,
    /// Whether the running statement has the lock of one, and so must not wait for its client.
    pub(crate) is_locked: Cell<bool>,
    /// The indexes that stay locked between two searches.
    pub(super) kept: RefCell<Vec<Difference>>,
}

impl Attachments {
    pub(super) fn get(&self, table: u32) -> Option<Attachment> {
        self.all.borrow().get(&table).cloned()
    }

    pub(crate) fn len(&self) -> usize {
        self.all.borrow().len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.all.borrow().is_empty()
    }

    pub(crate) fn has_room_for(&self, other: &Attachments) -> bool {
        self.len() + other.all.borrow().keys().filter(|table| self.get(**table).is_none()).count() <= MAX_ATTACHED
    }

    pub(crate) fn bytes(&self) -> usize {
        self.all
            .borrow()
            .values()
            .map(|attachment| (attachment.index.bytes.load(Relaxed) as usize).clamp(CACHE_BYTES / 2, CACHE_BYTES))
            .sum()
    }

    pub(crate) fn has_discarded(&self) -> bool {
        self.all.borrow().values().any(|attachment| attachment.index.is_discarded())
    }

    /// Whether SQLite would find a table with this name in one of the files.
    pub(super) fn has_internal_table(&self, name: &str) -> bool {
        let owner =
            name.rsplit_once('_').filter(|(_, suffix)| SHADOW_SUFFIXES[..4].iter().any(|known| alike(known, suffix)));
        self.all.borrow().values().any(|attachment| {
            name.to_ascii_lowercase().starts_with("_ddb_")
                || owner.is_some_and(|(owner, _)| alike(owner, &attachment.index.table.name))
        })
    }
}

impl Session {
    /// Refuses external content that a table cannot have.
    pub(crate) fn check_content(&self, table: &Table) -> Result<(), Failure> {
        let Some(content) = table.external_content() else { return Ok(()) };
        let view = self.view();
        if view.shard().is_some() {
            let used = crate::query::used_tables(&view, &format!("SELECT 1 FROM {}", crate::text::quoted(content)))?;
            // The query itself refuses a hidden table, wherever that is.
            if used.iter().filter(|name| view.may_see(name)).any(|name| {
                view.view_named(name).is_none() && view.distribution(name) != view.distribution(&table.name)
            }) {
                let reason = Reason::ContentAcrossShards { table: table.name.clone(), content: content.into() };
                let shard = view.distribution(&table.name);
                let tables = used.iter().filter(|name| view.may_see(name) && view.view_named(name).is_none());
                let words: Vec<String> = tables.map(|name| ddb_model::shell_word(name)).collect();
                let hint = format!("first run: ddb table move {} --shards {}", words.join(" "), shard.first());
                return Err(Failure::from(Refusal::from(reason)).hint(hint));
            }
        }
        view.tables_ignoring_case(content).iter().try_for_each(|content| check_content(content))
    }

    /// Attaches the index that suits the view, unless the connection has it.
    pub(super) fn attach(&self, table: &Arc<Table>) -> Result<Attachment, SqlError> {
        check_may_block().map_err(|_| building(table))?;
        let (view, known) = (self.view(), self.connection.attachments.get(table.id));
        if let Some(private) = known.clone().filter(|known| known.is_private) {
            return Ok(private);
        }
        let Some(latest) = view.latest().filter(|latest| is_same_in(latest, &view, table)) else {
            return self.attach_private(table);
        };
        let index = SearchIndexes::of(&view).shared(&latest, table, Some(Instant::now()))?;
        known
            .filter(|known| Arc::ptr_eq(&known.index, &index))
            .map_or_else(|| self.replace_attachment(index, false), Ok)
    }

    pub(super) fn attach_private(&self, table: &Arc<Table>) -> Result<Attachment, SqlError> {
        self.replace_attachment(SearchIndexes::of(&self.view()).create(&self.view(), table)?, true)
    }

    fn replace_attachment(&self, index: Arc<Index>, is_private: bool) -> Result<Attachment, SqlError> {
        self.release_indexes();
        let (sqlite, indexes, schema) =
            (&self.connection.sqlite, SearchIndexes::of(&self.view()), schema_of(&index.table));
        let (known, all) = (self.connection.attachments.get(index.table.id), &self.connection.attachments.all);
        if known.is_none() && all.borrow().len() == MAX_ATTACHED {
            return Err(bad(&format!("a request can search at most {MAX_ATTACHED} FTS5 tables")).into());
        } else if is_private || !indexes.is_maintained() {
            self.connection.shared.is_single_use.store(true, Relaxed);
        }
        let content = match &known {
            Some(known) => known.content.clone(),
            None => content::register(self, &index.table)?,
        };
        let detach = known.map_or(String::new(), |_| format!("DETACH {schema};"));
        let statements = format!(
            "{detach} ATTACH '{}' AS {schema}; PRAGMA {schema}.synchronous = OFF; SELECT 1 FROM {schema}.{} WHERE 0",
            index.uri("rw"),
            index.layout.name
        );
        let is_first = all.borrow().is_empty();
        let attach = || {
            is_first.then(|| super::snippet::make_interruptible(sqlite)).transpose()?;
            sqlite
                .set_limit(Limit::SQLITE_LIMIT_ATTACHED, MAX_ATTACHED as i32)
                .and_then(|_| sqlite.execute_batch(&statements))
        };
        let attachment = Attachment { index, is_private, content };
        all.borrow_mut().insert(attachment.index.table.id, attachment.clone());
        unsupervised(|| self.unrestricted(attach)).map_err(|error| self.index_error(&attachment.index, error))?;
        Ok(attachment)
    }

    /// The error of one of ddb's own statements on an index. Unless the request has caused it, the index is discarded.
    pub(super) fn index_error(&self, index: &Index, error: rusqlite::Error) -> SqlError {
        use rusqlite::ErrorCode::{DatabaseBusy, OperationInterrupted, OutOfMemory};
        self.connection.shared.is_single_use.store(true, Relaxed);
        match error.sqlite_error_code() {
            _ if let Err(ended) = self.check_cancelled() => ended,
            Some(OutOfMemory | OperationInterrupted) => self.map_error(&error),
            Some(DatabaseBusy) => building(&index.table).into(),
            _ => SearchIndexes::of(&self.view()).fail(index, error.into()),
        }
    }
}
