//! Creates FTS5 tables, and runs their commands, such as `INSERT INTO t(t) VALUES('rebuild')`, as ordinary writes of documents.

use std::sync::Arc;

use super::update_delete::delete;
use crate::SqlError;
use crate::catalog::Scratch;
use crate::errors::{bad, said};
use crate::full_text::{Arguments, MAX_BYTES, check_content, command_statement, create_statement, integer};
use crate::parse::{Statement, cut};
use crate::text::{Tokens, alike, quoted};
use crate::transaction::Executor;
use crate::values::value::text_of;
use ddb_model::{Alteration, Code, Constraint, Failure, FullText, Need, RowKey, Table, TableRight, Value, Write};

/// The condition under which the document `d` has the values of the content's row `c` in these columns.
fn is_copy<'c>(key: &str, columns: impl Iterator<Item = &'c (String, bool)>) -> String {
    let same = |(name, _): &(String, bool)| {
        format!(" AND (+d.{0} IS +c.{0} COLLATE BINARY AND typeof(d.{0}) = typeof(c.{0}))", quoted(name))
    };
    format!("d.rowid = {key}{}", columns.map(same).collect::<String>())
}

impl Executor<'_> {
    /// Refuses statements that SQLite refuses in an empty database.
    fn check_in_sqlite(&self, statements: &[String]) -> Result<(), SqlError> {
        Ok(Scratch::with(statements, (self.cancellation, &self.env.budget), |_| Ok(()))?
            .map_err(|error| bad(&said(&error).0))?)
    }

    /// Checks the declaration of a new FTS5 table.
    pub(crate) fn check_full_text(&self, name: &str, declaration: &FullText) -> Result<(), SqlError> {
        self.check_in_sqlite(&[create_statement(name, declaration)])?;
        let contents = declaration.content.iter().flat_map(|name| self.draft.view().tables_ignoring_case(name));
        Ok(contents.into_iter().try_for_each(|content| check_content(&content))?)
    }

    /// Refuses what FTS5 cannot do to a contentless table: a `DELETE`, or an `UPDATE` of the columns in `set`.
    pub(crate) fn check_contentless(table: &Table, set: Option<&[String]>) -> Result<(), Failure> {
        let Some(declaration) = table.full_text().filter(|declaration| declaration.content.as_deref() == Some(""))
        else {
            return Ok(());
        };
        let arguments = Arguments::of(declaration)?;
        let is_unindexed =
            |name: &String| arguments.columns.iter().any(|(column, is_indexed)| !is_indexed && alike(column, name));
        let is_whole = |set: &[String]| {
            arguments
                .columns
                .iter()
                .all(|(column, is_indexed)| !is_indexed || set.iter().any(|name| alike(column, name)))
        };
        let what = match (set, arguments.is_on("contentless_delete")) {
            (Some(set), can_delete) if set.iter().all(is_unindexed) || can_delete && is_whole(set) => return Ok(()),
            (None, true) => return Ok(()),
            (None, false) => "DELETE from contentless fts5 table",
            (Some(_), false) => "UPDATE contentless fts5 table",
            (Some(_), true) => "UPDATE a subset of columns on fts5 contentless-delete table",
        };
        Err(bad(&format!("cannot {what}: {}", table.name)))
    }

    /// Runs a command with the values that were given for `rowid` and `rank`.
    pub(crate) fn run_full_text_command(
        &mut self,
        table: &Arc<Table>,
        command: &str,
        rowid: &Value,
        argument: &Value,
    ) -> Result<(), SqlError> {
        let Some(declaration) = table.full_text() else { return Ok(()) };
        let (command, documents) = (command.to_ascii_lowercase(), format!("main.{}", quoted(&table.name)));
        // The right to insert must not tell which documents there are.
        self.draft.view().check(Need::Table(TableRight::Write, &table.name))?;
        match (command.as_str(), table.external_content()) {
            ("rank", _) if argument.size() > MAX_BYTES => {
                return Err(bad(&format!("a ranking has at most {} KiB", MAX_BYTES >> 10)).into());
            }
            ("delete", Some(_)) => return self.delete_document(table, rowid),
            ("delete", None)
                if declaration.content.is_some() && !Arguments::of(declaration)?.is_on("contentless_delete") =>
            {
                return self.delete_document(table, rowid);
            }
            ("rebuild" | "integrity-check", Some(content)) => {
                let is_compared = command == "rebuild" || !matches!(argument, Value::Null | Value::Int(0));
                return if is_compared {
                    self.compare_with_content(table, (content, &Arguments::of(declaration)?), command == "rebuild")
                } else {
                    Ok(())
                };
            }
            _ => self.check_in_sqlite(&[
                create_statement(&table.name, declaration),
                command_statement(&table.name, &command, argument),
            ])?,
        }
        match command.as_str() {
            "delete-all" => self.delete_documents(table, &format!("SELECT rowid FROM {documents}"))?,
            "rank" => {
                let ranked = Arc::new(FullText { rank: text_of(argument), ..declaration.clone() });
                self.step(
                    &table.name,
                    Write::alter_table(
                        table.name.clone(),
                        vec![Alteration::Constrain(Constraint::SetFullText(ranked))],
                    ),
                )?;
                self.reopen()?;
            }
            "secure-delete" => {
                self.env.report.warn("'secure-delete' has no effect: the history and backups keep deleted text".into())
            }
            _ => {}
        }
        Ok(())
    }

    fn delete_document(&mut self, table: &Table, rowid: &Value) -> Result<(), SqlError> {
        let Some(rowid) = integer(rowid.clone()) else { return Ok(()) };
        let (id, exists) = (rowid.to_string(), self.draft.view().row(table, &RowKey::int(rowid))?.is_some());
        self.note(table, &id, false);
        if exists { self.write_all(table, vec![delete(table, &id)]) } else { Ok(()) }
    }

    /// Deletes the documents whose rowids a query finds.
    fn delete_documents(&mut self, table: &Table, query: &str) -> Result<(), SqlError> {
        let session = self.session.clone();
        let rows = self.answer_rows(&mut session.prepare(query)?, &[], true)?;
        self.write_each(table, rows.iter().filter_map(|row| text_of(&row[0])), |_, id| Ok(delete(table, &id)))
    }

    /// Makes the documents equal to the external content, or fails if they are not.
    fn compare_with_content(
        &mut self,
        table: &Table,
        (content, arguments): (&str, &Arguments),
        repairs: bool,
    ) -> Result<(), SqlError> {
        self.session.check_content(table)?;
        let (documents, content, key) =
            (format!("main.{}", quoted(&table.name)), quoted(content), arguments.content_key());
        let is_copy = is_copy(&key, arguments.columns.iter().filter(|(_, is_indexed)| repairs || *is_indexed));
        let surplus = format!(
            "SELECT d.rowid FROM {documents} AS d WHERE +d.rowid NOT IN (SELECT CAST({key} AS INTEGER) FROM {content} AS c WHERE {key} NOT NULL)"
        );
        let missing = format!("FROM {content} AS c WHERE NOT EXISTS (SELECT 1 FROM {documents} AS d WHERE {is_copy})");
        if !repairs {
            let name = quoted(&table.name);
            let differs = bad(&format!("fts5: checksum mismatch for table {name}")).hint(format!(
                "its documents differ from its content; run INSERT INTO {name}({name}) VALUES('rebuild')"
            ));
            return self
                .session
                .prepare(&format!("{surplus} UNION ALL SELECT 1 {missing}"))?
                .for_each(|_, _| Err(differs.clone().into()));
        }
        self.delete_documents(table, &surplus)?;
        let copy = format!(
            "INSERT INTO {documents}(rowid, {}) SELECT {key}, {} {missing}",
            arguments.column_list(""),
            arguments.column_list("c.")
        );
        if let Statement::Insert(insert) = cut(&Tokens::new(&copy, &self.env.budget)?, 1)? {
            let restore_last = self.last.checkpoint();
            self.insert(&insert)
                .map(|_| restore_last())
                .map_err(|error| advise_ranges(error, table, &content, arguments))?;
        }
        Ok(())
    }
}

/// Tells how to do a `'rebuild'` that is too large for one write. Other errors stay as they are.
fn advise_ranges(error: SqlError, table: &Table, content: &str, arguments: &Arguments) -> SqlError {
    match error {
        SqlError::Refused(failure) if matches!(failure.code, Code::TooLarge | Code::DiskFull) => {
            let name = quoted(&table.name);
            let key = arguments.content_key();
            let columns = arguments.column_list("");
            SqlError::Refused(failure.hint(format!(
                "insert ranges of rowids first, then run 'rebuild' again: INSERT INTO {name}(rowid, {columns}) \
                 SELECT {key}, {columns} FROM {content} AS c WHERE {key} BETWEEN 1 AND 1000"
            )))
        }
        error => error,
    }
}
