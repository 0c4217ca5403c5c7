//! `CREATE TABLE … AS`: a table without constraints, and an INSERT.

use std::collections::HashSet;

use sqlite3_parser::dialect::TokenType::*;

use super::temporary::names_temp_schema;
use super::translate_ddl::NewTable;
use crate::SqlError;
use crate::dml::check_syntax;
use crate::files::quoted;
use crate::parse::parse_ddl::check_schema;
use crate::parse::{Dml, Insert};
use crate::text::Tokens;
use crate::transaction::Executor;
use ddb_model::{ColumnSpec, Failure, TableFlags, check_name};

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
    check_name("table", &name)?;
    check_syntax(&format!("CREATE TABLE t AS {query}"), line)?;
    let is_temporary = keyword == 2 || names_temp_schema(tokens.source);
    Ok(Some(NewTable { name, if_not_exists, is_temporary, query: Some(query.into()), ..NewTable::default() }))
}

impl Executor<'_> {
    pub(crate) fn create_table_as(&mut self, table: &NewTable, query: &str) -> Result<(), SqlError> {
        let (sqlite_types, mut taken, mut columns) = (self.settings.sqlite_types, HashSet::new(), Vec::new());
        for column in self.prepare(&self.session, query)?.columns {
            let numbered =
                (1..).map(|number| format!("{}{}{number}", column.name, if sqlite_types { ':' } else { '_' }));
            let name = [column.name.clone()]
                .into_iter()
                .chain(numbered)
                .find(|name| taken.insert(name.to_ascii_lowercase()))
                .unwrap_or_default();
            if !sqlite_types {
                check_name("column", &name).map_err(|refusal| Failure::from(refusal).hint("name it with AS"))?;
            }
            columns.push(ColumnSpec::plain(&name, column.kind));
        }
        let names = columns.iter().map(|column| column.name.clone()).collect();
        let hides_ids = columns.extract_if(.., |column| column.name == "row_id").count() == 0;
        let (name, flags) = (table.name.clone(), Some(TableFlags { sqlite_types, ordinary_id: true }));
        let new = NewTable { name, columns, hides_ids, flags, is_temporary: table.is_temporary, ..NewTable::default() };
        self.create_table(&new, self.settings.key_mode)?;
        self.reopen()?;
        let dml = Dml {
            text: format!("INSERT INTO {} DEFAULT VALUES", quoted(&new.name)),
            table: new.name,
            ..Dml::default()
        };
        let restore = self.last.checkpoint();
        self.insert(&Insert { dml, columns: Some(names), rows: Some(query.into()), upserts: Vec::new() })
            .map(|_| restore())
    }
}
