//! Decides from the analysis of a statement which of its FTS5 tables need their index.
//!
//! In a connection, `main.t` is the table of documents. Once the index is attached, a bare `t` is SQLite's FTS5 table, and
//! `t_docsize` its shadow table.

use std::sync::Arc;

use sqlite3_parser::dialect::TokenType::{TK_AS, TK_DOT};

use super::declaration::Arguments;
use super::registry::SearchIndexes;
use crate::errors::bad;
use crate::query::Session;
use crate::text::tree::TableName;
use crate::text::{Tokens, alike};
use crate::values::Context;
use crate::{SqlError, TableReferences};
use ddb_model::{Code, Distribution, Failure, Table};
use ddb_store::View;

/// The tables in which FTS5 keeps its data.
pub(crate) const SHADOW_SUFFIXES: [&str; 5] = ["data", "idx", "docsize", "config", "content"];

impl SearchIndexes {
    /// The name of the FTS5 table `t` if this name is `t_docsize`, and no table or view has it.
    pub fn docsize_owner(view: &View, name: &str) -> Option<String> {
        let (owner, _) = name.rsplit_once('_').filter(|(_, suffix)| alike(suffix, "docsize"))?;
        let owner = view.named_ignoring_case(owner).into_iter().find(|table| table.full_text().is_some())?;
        let is_free = view.named_ignoring_case(name).is_empty() && view.distribution(name) == Distribution::default();
        is_free.then(|| owner.name.clone())
    }
}

/// How a statement uses FTS5 tables.
#[derive(Default)]
pub(crate) struct Usage {
    /// The ids of those that it reads through their index if that is attached, in ascending order.
    pub(crate) tables: Vec<u32>,
    /// The tables and views that are not in SQLite's schema `main`.
    redirected: Vec<String>,
}

impl Usage {
    /// Whether a view reads an FTS5 table. It then has to be temporary, as no other sees an attached file.
    pub(crate) fn is_temporary(&self, view: &Table) -> bool {
        self.redirected.contains(&view.name)
    }

    /// The text with spaces in place of `main.` where that would miss the table.
    pub(crate) fn redirect(&self, text: &str, session: &Session) -> Result<Option<String>, Failure> {
        if self.redirected.is_empty() {
            return Ok(None);
        }
        let tokens = Tokens::new(text, &session.env.budget)?;
        let is_schema =
            |at: usize| is_main(&tokens, at) && self.redirected.iter().any(|name| alike(name, &tokens.name(at + 2)));
        Ok(Some(tokens.rewrite(tokens.len(), |at| {
            (is_schema(at) || is_schema(at.wrapping_sub(1))).then(|| " ".repeat(tokens.text(at).len()))
        })))
    }
}

fn is_main(tokens: &Tokens<'_>, at: usize) -> bool {
    tokens.is_any(at, &["main"]) && tokens.kind(at + 1) == TK_DOT
}

/// Refuses `FROM t(…)` for other tables. SQLite would compare the argument with a hidden column, and find nothing.
pub(crate) fn check_calls(
    tokens: &Tokens<'_>,
    called: &[&TableName<'_>],
    tables: &[Arc<Table>],
) -> Result<(), Failure> {
    let calls = called.iter().filter(|call| call.arguments.is_some_and(|arguments| !arguments.is_empty()));
    let mut names = calls.map(|call| tokens.name(call.name));
    let without_search = || tables.iter().filter(|table| table.full_text().is_none());
    if let Some(table) = names.find_map(|name| without_search().find(|table| alike(&table.name, &name))) {
        return Err(bad(&format!("'{}' is not a function", table.name)).hint("it is not an FTS5 table"));
    }
    Ok(())
}

impl Session {
    /// Attaches the indexes that a statement needs; `tokens` include its views. External and contentless tables are always read
    /// through theirs, except by a write that looks for the documents to change.
    pub(crate) fn attach_indexes(
        &self,
        tokens: &Tokens<'_>,
        (tables, views): (&[Arc<Table>], &[Arc<Table>]),
        analysis: &Context<'_>,
        is_query: bool,
    ) -> Result<Usage, SqlError> {
        let (mut usage, attachments) = (Usage::default(), &self.connection.attachments);
        if tables.iter().all(|table| table.full_text().is_none()) && attachments.is_empty() {
            return Ok(usage);
        }
        let read = TableReferences::of(tokens.source)?;
        let view = self.view();
        for table in tables {
            let Some(declaration) = table.full_text() else { continue };
            let is_docsize = |name: &&String| SearchIndexes::docsize_owner(&view, name).as_ref() == Some(&table.name);
            let docsize = read.tables.iter().find(is_docsize);
            if docsize.is_none() && !read.tables.iter().any(|name| alike(name, &table.name)) {
                continue;
            }
            let is_bare = tokens.indexes().any(|at| {
                alike(&tokens.name(at), &table.name)
                    && tokens.kind(at + 1) != TK_DOT
                    && !is_main(tokens, at.wrapping_sub(2))
                    && tokens.previous(at) != TK_AS
            });
            let is_needed = docsize.is_some()
                || analysis.searches(table, Arguments::of(declaration)?.tokenizes_by("trigram"))
                || (is_query || is_bare) && declaration.content.is_some();
            if is_needed && self.env.remote.is_some() {
                let message =
                    format!("all tables of a statement that searches \"{}\" must be in one shard", table.name);
                return Err(Failure::new(Code::CrossShard, message).into());
            } else if is_needed && self.env.is_content {
                return Err(bad("recursively defined fts5 content table").into());
            } else if is_needed {
                self.attach(table)?;
                usage.redirected.push(table.name.clone());
                usage.redirected.extend(docsize.cloned());
            }
            usage.tables.extend((is_needed || is_bare).then_some(table.id));
        }
        let mut internal = read.tables.iter().filter(|name| attachments.has_internal_table(name));
        if let Some(name) = internal.find(|name| SearchIndexes::docsize_owner(&view, name).is_none()) {
            return Err(bad(&format!(
                "{name} is the name of a shadow table of FTS5, and cannot be read beside a search"
            ))
            .into());
        }
        for own in views {
            let used = crate::query::used_tables(&view, own.view().map_or("", |definition| &definition.select))?;
            usage.redirected.extend(
                tables
                    .iter()
                    .any(|table| table.full_text().is_some() && used.contains(&table.name))
                    .then(|| own.name.clone()),
            );
        }
        usage.tables.sort_unstable();
        Ok(usage)
    }
}
