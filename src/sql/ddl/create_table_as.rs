//! `CREATE TABLE … AS`: a table without constraints, and an INSERT.

use std::collections::HashSet;

use sqlite3_parser::dialect::TokenType::*;

use super::temporary::names_temp_schema;
use super::translate_ddl::NewTable;
use crate::SqlError;
use crate::dml::check_syntax;
use crate::parse::{Dml, Insert, Original};
use crate::query::Query;
use crate::text::{Tokens, check_schema, quoted};
use crate::transaction::Executor;
use crate::values::ROWID_NAMES;
use ddb_model::{ColumnSpec, ColumnType, Failure, TableFlags, TableKind, check_name, quote_if_needed};

/// The statement that begins on this line, if it is of this form.
pub(crate) fn parse(tokens: &Tokens<'_>, line: usize) -> Result<Option<NewTable>, Failure> {
    let keyword = 1 + usize::from(tokens.kind(1) == TK_TEMP);
    let if_not_exists = [1, 2, 3].map(|at| tokens.kind(keyword + at)) == [TK_IF, TK_NOT, TK_EXISTS];
    let first = keyword + if if_not_exists { 4 } else { 1 };
    let last = tokens.qualified_end(first);
    if (tokens.kind(keyword), tokens.kind(last + 1)) != (TK_TABLE, TK_AS) {
        return Ok(None);
    }
    (last > first).then(|| check_schema(&tokens.name(first))).transpose()?;
    let (name, query) = (tokens.name(last).into_owned(), tokens.span(last + 2..tokens.len()));
    let name = super::translate_ddl::table_name(name, TableKind::Exact)?;
    check_syntax(&format!("CREATE TABLE t AS {query}"), line)?;
    let is_temporary = keyword == 2 || names_temp_schema(tokens.source);
    Ok(Some(NewTable { name, if_not_exists, is_temporary, query: Some(query.into()), ..NewTable::default() }))
}

impl Executor<'_> {
    /// Creates an exact table with the columns of a query, whose affinities SQLite finds. Returns their names.
    fn create_exact_for(&mut self, table: &NewTable, query: &str) -> Result<Vec<String>, SqlError> {
        let (session, mut names, mut definitions) = (self.session.clone(), Vec::new(), Vec::new());
        let described = self.prepare(&session, query)?.columns.to_vec();
        session.declare(&format!("CREATE TEMP TABLE _ddb_shape AS SELECT * FROM ({query}\n) LIMIT 0"))?;
        let shape = session
            .connection
            .sqlite
            .prepare("SELECT * FROM temp._ddb_shape")
            .map_err(|error| session.map_error(&error))?;
        for (column, described) in shape.columns().zip(described) {
            // A subquery keeps the name `rowid` for an integer key.
            let name = if ROWID_NAMES.contains(&column.name()) && !names.contains(&described.name) {
                described.name
            } else {
                column.name().into()
            };
            definitions.push(
                format!("{} {}", quote_if_needed(&name), column.decl_type().unwrap_or_default()).trim_end().to_string(),
            );
            names.push(name);
        }
        let temporary = if table.is_temporary { "TEMP " } else { "" };
        let (text, kind) = (
            format!("CREATE {temporary}TABLE {}({})", quote_if_needed(&table.name), definitions.join(",")),
            TableKind::Exact,
        );
        self.declare_with_source(&*self.parse_declaration(&text, kind)?, &Original { text: text.into(), kind })?;
        Ok(names)
    }

    /// The same for one of ddb's own tables, with the types of the query's columns.
    fn create_for(&mut self, table: &NewTable, query: &str) -> Result<Vec<String>, SqlError> {
        let (mut taken, mut columns) = (HashSet::new(), Vec::new());
        let Query { columns: results, prepared, .. } = self.prepare(&self.session, query)?;
        for (position, column) in results.iter().enumerate() {
            let numbered = (1..).map(|number| format!("{}_{number}", column.name));
            let name = [column.name.clone()]
                .into_iter()
                .chain(numbered)
                .find(|name| taken.insert(name.to_ascii_lowercase()))
                .unwrap_or_default();
            check_name("column", &name).map_err(|refusal| Failure::from(refusal).hint("name it with AS"))?;
            let time = prepared.findings.times.get(&position).copied().filter(|_| column.kind == ColumnType::Any);
            if time == Some(None) {
                self.env.report.warn(format!(
                    "column \"{name}\" gets no type, so its times will be compared as text; \
                     declare the table first, and fill it with INSERT … SELECT"
                ));
            }
            columns.push(ColumnSpec::plain(&name, time.flatten().unwrap_or(column.kind).for_commands()));
        }
        let names = columns.iter().map(|column| column.name.clone()).collect();
        let hides_ids = columns.extract_if(.., |column| column.name == "row_id").count() == 0;
        let (name, flags) = (table.name.clone(), Some(TableFlags { sqlite_types: false, ordinary_id: true }));
        let new = NewTable { name, columns, hides_ids, flags, is_temporary: table.is_temporary, ..NewTable::default() };
        self.create_table(&new)?;
        self.reopen()?;
        Ok(names)
    }

    pub(crate) fn create_table_as(&mut self, table: &NewTable, query: &str) -> Result<(), SqlError> {
        let kind = self.settings.table_kind;
        let name = super::translate_ddl::table_name(table.name.clone(), kind)?;
        let names =
            if kind == TableKind::Exact { self.create_exact_for(table, query) } else { self.create_for(table, query) }?;
        let dml = Dml { text: format!("INSERT INTO {} DEFAULT VALUES", quoted(&name)), table: name, ..Dml::default() };
        let restore = self.last.checkpoint();
        self.insert(&Insert {
            dml,
            columns: Some(names),
            rows: Some(query.into()),
            listed_width: None,
            upserts: Vec::new(),
        })
        .map(|_| restore())
    }
}
