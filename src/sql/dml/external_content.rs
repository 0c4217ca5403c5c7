//! Writes to FTS5 tables with external content. In SQLite, their rows are those of the content, with a document or without.

use std::sync::Arc;

use super::new_values::{Layout, Rows, Targets, ValueQuery};
use super::update_delete::put;
use crate::errors::SqlError;
use crate::full_text::Arguments;
use crate::parse::Update;
use crate::query::Session;
use crate::text::{INPUT, quoted};
use crate::transaction::Executor;
use crate::values::value::text_of;
use ddb_model::{ColumnType, KeyRange, PutMode, RowKey, Table, Value};

/// `None` if a query of the content cannot be prepared. Writing documents needs neither the content nor a right on it.
fn if_readable<T>(prepared: Result<T, SqlError>) -> Result<Option<T>, SqlError> {
    match prepared {
        Err(SqlError::Refused(failure)) if !failure.retryable => Ok(None),
        prepared => prepared.map(Some),
    }
}

impl Executor<'_> {
    /// The external content for a FROM, named `c`, and the table's arguments.
    fn content_of(&self, table: &Table) -> Result<Option<(String, Arguments)>, SqlError> {
        match table.external_content().zip(table.full_text()) {
            Some((content, declaration)) if self.session.check_content(table).is_ok() => {
                Ok(Some((format!("main.{} AS c", quoted(content)), Arguments::of(declaration)?)))
            }
            _ => Ok(None),
        }
    }

    /// The query for the content's values under one rowid.
    fn content_lookup<'s>(&self, session: &'s Session, table: &Table) -> Result<Option<ValueQuery<'s>>, SqlError> {
        let Some((content, arguments)) = self.content_of(table)? else { return Ok(None) };
        let key = arguments.content_key();
        let text = format!("SELECT {} FROM {content} WHERE {key} = :{INPUT}0", arguments.column_list("c."));
        let count = arguments.columns.len();
        let targets = Targets::new((0..count).map(|at| (at, Some(at))));
        let query = if_readable(session.prepare(&text))?;
        Ok(query.map(|query| ValueQuery { query, layout: Layout::Plain, widths: vec![1; count], targets }))
    }

    fn content_row(&self, lookup: &mut ValueQuery<'_>, rowid: &Value) -> Result<Option<Vec<Value>>, SqlError> {
        Ok(self.collect(lookup, &[(ColumnType::Text, rowid)])?.0.pop())
    }

    /// Whether the table has external content, and no document with this rowid.
    pub(super) fn lacks_document(&self, table: &Table, rowid: &str) -> bool {
        // A failed read is left to the write that follows.
        table.external_content().is_some()
            && RowKey::new(table, rowid).is_ok_and(|key| matches!(self.draft.view().row(table, &key), Ok(None)))
    }

    /// Adds the rows that only the content has to those that `source` has found for an UPDATE, and gives each a document.
    pub(super) fn add_unindexed_rows(
        &mut self,
        table: &Table,
        update: &Update,
        source: &ValueQuery<'_>,
        found: &mut Rows,
    ) -> Result<(), SqlError> {
        let Some((content, arguments)) = self.content_of(table)? else { return Ok(()) };
        let session = self.session.clone();
        let (rows, memory) = found;
        // A query through the index has read the content already.
        if !source.query.prepared.searched.contains(&table.id) && !update.selection.has_limit {
            let target = format!("({}) AS {}", unindexed_rows(table, &content, &arguments), update.dml.alias);
            let query =
                self.update_query_on(&session, table, &target, (update, &update.set.values), &update.selection.text);
            if let Some(mut query) = if_readable(query)? {
                let (mut more, more_memory) = self.collect(&mut query, &[])?;
                self.apply_affinities(table, &query.targets, &mut more)?;
                rows.append(&mut more);
                memory.merge(more_memory);
            }
        }
        let mut lookup = None;
        for row in rows.iter() {
            let Some(rowid) = text_of(&row[0]).filter(|rowid| self.lacks_document(table, rowid)) else { continue };
            if lookup.is_none() {
                lookup = self.content_lookup(&session, table)?;
            }
            if let Some(lookup) = &mut lookup
                && let Some(values) = self.content_row(lookup, &row[0])?
            {
                let cells = self.cells(table, &lookup.targets, values);
                self.write_all(table, vec![put(table, rowid, cells, PutMode::Insert)])?;
            }
        }
        Ok(())
    }

    /// The rowid after the highest document, if the content has it, and lacks the first or last that the counter would give to
    /// the missing `ids`.
    pub(super) fn reused_rowid(&mut self, table: &Arc<Table>, ids: &[Option<String>]) -> Result<Option<i64>, SqlError> {
        if table.external_content().is_none() || !ids.contains(&None) {
            return Ok(None);
        }
        let view = self.draft.view();
        let first = self.next_id(table)?;
        let last = first.saturating_add(ids.iter().filter(|id| id.is_none()).count() as i64 - 1);
        if first == 1 || !view.may_see(&table.name) || view.row(table, &RowKey::int(first - 1))?.is_some() {
            return Ok(None);
        }
        let Some(mut lookup) = self.content_lookup(&self.session, table)? else { return Ok(None) };
        let mut has = |rowid: i64| self.content_row(&mut lookup, &Value::Int(rowid)).map(|row| row.is_some());
        if has(first)? && has(last)? {
            return Ok(None);
        }
        let highest = view.range_back(table, &KeyRange::default()).next().transpose()?;
        let next = if let Some(Value::Int(id)) = highest.map(|(key, _)| key.id(table)) { id + 1 } else { 1 };
        if !has(next)? {
            return Ok(None);
        }
        // The commit cannot check such rowids against the counter.
        if let Some(reads) = &self.env.reads {
            reads.add_whole(table);
        }
        Ok(Some(next))
    }
}

/// A query for the content's rows that have no document. As in FTS5, its columns have no affinity or collation.
fn unindexed_rows(table: &Table, content: &str, arguments: &Arguments) -> String {
    let key = arguments.content_key();
    let column = |(name, _): &(String, bool)| format!("+c.{0} COLLATE BINARY AS {0}", quoted(name));
    format!(
        "SELECT {}, {key} AS rowid, {key} AS _rowid_, {key} AS oid FROM {content} \
         WHERE NOT EXISTS (SELECT 1 FROM main.{} AS d WHERE d.rowid = {key})",
        arguments.columns.iter().map(column).collect::<Vec<_>>().join(", "),
        quoted(&table.name)
    )
}
