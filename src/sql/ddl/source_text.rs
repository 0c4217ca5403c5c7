//! Runs a declaration, and stores its text for `sqlite_master`. SQLite itself changes the texts for `ALTER TABLE`.

use std::sync::Arc;

use sqlite3_parser::dialect::TokenType::TK_AUTOINCR;

use super::translate_ddl::Declared;
use crate::catalog::generate::{has_autoincrement, is_constraint, table_sql};
use crate::catalog::{Scratch, column_of};
use crate::errors::{SqlError, bad};
use crate::parse::{ColumnText, Original, Statement, cut, parse_ddl};
use crate::text::{Tokens, alike};
use crate::transaction::Executor;
use ddb_model::{
    Alteration, Definition, IndexSource, Need, SqlResult, Table, TableKind, TableRight, TableSource, Write,
};

/// A longer text is not stored, as each change of the schema writes it again.
const MAX_SOURCE_BYTES: usize = 128 << 10;

/// The source that gives the catalog what it shows of a table now.
pub(super) fn current_source(table: &Table) -> TableSource {
    let mut source = table.source().cloned().unwrap_or_default();
    if std::mem::replace(&mut source.name, table.name.clone()) != table.name {
        source.discard_texts();
    }
    source.types.retain(|id, _| table.place_of(*id).is_some());
    let constraints = table.indexes.iter().filter(|index| is_constraint(table, index)).map(|index| index.name.clone());
    TableSource { has_autoincrement: has_autoincrement(table), constraints: constraints.collect(), ..source }
}

/// Adds the types of the columns that a statement defines.
pub(super) fn add_types(source: &mut TableSource, table: &Table, tokens: &Tokens<'_>) {
    for (position, column) in ColumnText::all(tokens).into_iter().enumerate() {
        let (name, is_here) =
            (column.name(), |name: &String| table.columns.get(position).is_some_and(|column| column.name == *name));
        let Ok(place) = (if is_here(&name) { Ok(position) } else { column_of(table, &name) }) else { continue };
        source.types.remove(&table.columns[place].id);
        source.types.extend(column.declared_type().map(|text| (table.columns[place].id, text)));
    }
}

impl Executor<'_> {
    pub(super) fn parse_declaration(&self, text: &str, kind: TableKind) -> Result<Box<Declared>, SqlError> {
        let line = self.session.position.get().map_or(1, |(line, _)| line);
        let tokens = Tokens::new(text, &self.env.budget)?;
        match if tokens.is_any(1, &["view"]) { cut(&tokens, line) } else { parse_ddl::parse(&tokens, line, kind) }? {
            Statement::Declare(declared, _) => Ok(declared),
            _ => Err(bad("incomplete input").into()),
        }
    }

    pub(crate) fn declare_with_source(
        &mut self,
        parsed: &Declared,
        original: &Original,
    ) -> Result<SqlResult, SqlError> {
        let text = &*original.text;
        if !self.check_temp_schema(parsed, text)? {
            return Ok(SqlResult { changed: Some(0), ..SqlResult::default() });
        }
        self.demote_row_id(parsed)?;
        let before = self.draft.view();
        let target = match parsed {
            Declared::Alter { table, .. } | Declared::Index { table, .. } | Declared::Rename { table, .. } => {
                Some(self.altered(table)?)
            }
            _ => None,
        };
        let is_new = matches!(parsed, Declared::Table(table) if table.query.is_none() && table.full_text.is_none());
        let kind = target
            .as_ref()
            .map_or(if is_new { self.settings.table_kind } else { TableKind::Ddb }, |table| table.kind());
        let mut again = (kind != original.kind || kind == TableKind::Exact)
            .then(|| self.parse_declaration(text, kind))
            .transpose()?;
        again.iter_mut().try_for_each(|declared| self.check_exact(declared, target.as_deref(), text))?;
        let declared = again.as_deref().unwrap_or(parsed);
        let result = self.declare(declared)?;
        match (declared, target) {
            (Declared::Table(table), _)
                if table.query.is_none() && before.named_ignoring_case(&table.name).is_empty() =>
            {
                self.record_creation(&*self.altered(&table.name)?, text)?
            }
            // Other shards would get the view without its text.
            (Declared::View { name, .. }, _)
                if before.named_ignoring_case(name).is_empty() && before.shard().is_none() =>
            {
                self.draft.view().view_named(name).map_or(Ok(()), |view| self.record_creation(&view, text))?
            }
            (Declared::Index { name, .. }, Some(table)) => self.record_index(&table, name, text)?,
            (_, Some(table)) => {
                let renames = matches!(
                    declared,
                    Declared::Rename { .. } | Declared::Alter { change: Some(Alteration::Rename { .. }), .. }
                );
                let children = (renames && !table.is_temporary()).then(|| before.shown()).into_iter().flatten();
                for child in children.filter(|child| {
                    child.id != table.id && child.foreign_keys().any(|key| alike(&key.table, &table.name))
                }) {
                    if child.source_sql().is_some()
                        && before.check(Need::Table(TableRight::Schema, &child.name)).is_ok()
                    {
                        self.record_alteration((child, &child.name), Some(&table), text)?;
                    }
                }
                self.record_alteration(
                    (&table, if let Declared::Rename { to, .. } = declared { to } else { &table.name }),
                    None,
                    text,
                )?;
            }
            _ => {}
        }
        Ok(result)
    }

    /// The texts of these objects after these statements; `None` if SQLite refuses one.
    pub(crate) fn texts_after(&self, statements: &[&str], names: &[&str]) -> Result<Option<Vec<String>>, SqlError> {
        if statements.iter().any(|text| text.len() > MAX_SOURCE_BYTES) {
            return Ok(None);
        }
        let read = |scratch: &Scratch| names.iter().map(|name| scratch.sql_of(name)).collect();
        Ok(Scratch::with(statements, (self.cancellation, &self.env.budget), read)?.ok())
    }

    pub(super) fn set_source(&mut self, source: TableSource) -> Result<(), SqlError> {
        let name = source.name.clone();
        self.step(&name, Write::Define(Definition::SetSource { name: name.clone(), source: Arc::new(source) }))?;
        if let Some(owners) = &mut self.index_owners {
            self.draft.view().tables_ignoring_case(&name).iter().for_each(|table| owners.add(table));
        }
        Ok(())
    }

    fn record_creation(&mut self, table: &Table, text: &str) -> Result<(), SqlError> {
        let tokens = Tokens::new(text, &self.env.budget)?;
        // Other tables than exact ones show `row_id` first, wherever it is declared.
        let is_in_order =
            table.is_exact() || ColumnText::all(&tokens).iter().skip(1).all(|column| column.name() != "row_id");
        let mut source = TableSource {
            name: table.name.clone(),
            sql: self.texts_after(&[text], &[&table.name])?.and_then(|mut texts| texts.pop()).filter(|_| is_in_order),
            has_autoincrement: tokens.indexes().any(|at| tokens.kind(at) == TK_AUTOINCR),
            constraints: table.indexes.iter().filter(|index| index.unique).map(|index| index.name.clone()).collect(),
            ..TableSource::default()
        };
        if table.full_text().is_none() {
            add_types(&mut source, table, &tokens);
        }
        self.set_source(source)
    }

    fn record_index(&mut self, before: &Table, name: &str, text: &str) -> Result<(), SqlError> {
        let table = self.altered(&before.name)?;
        let Some(index) = table.indexes.iter().find(|index| before.indexes.iter().all(|old| old.id != index.id)) else {
            return Ok(());
        };
        let mut source = current_source(&table);
        let sql = self.texts_after(&[&table_sql(before), text], &[name])?.and_then(|mut texts| texts.pop());
        source.constraints.retain(|constraint| *constraint != index.name);
        source.indexes.insert(index.name.clone(), IndexSource { name: name.into(), sql });
        self.set_source(source)
    }

    /// Records what an `ALTER TABLE` of a table, or of its parent, has made of it.
    fn record_alteration(
        &mut self,
        (before, name): (&Table, &str),
        parent: Option<&Table>,
        text: &str,
    ) -> Result<(), SqlError> {
        let (table, old) = (self.altered(name)?, current_source(before));
        let mut source = current_source(&table);
        let indexes: Vec<_> = old
            .indexes
            .iter()
            .filter(|(name, index)| index.sql.is_some() && source.indexes.contains_key(*name))
            .collect();
        let tables: Vec<String> = parent.into_iter().chain([before]).map(table_sql).collect();
        let mut statements: Vec<&str> =
            tables.iter().chain(indexes.iter().flat_map(|(_, index)| &index.sql)).map(String::as_str).collect();
        if !self.keys_follow_renames() {
            statements.extend(["PRAGMA foreign_keys = OFF", "PRAGMA legacy_alter_table = ON"]);
        }
        statements.push(text);
        let names: Vec<&str> = [name].into_iter().chain(indexes.iter().map(|(_, index)| index.name.as_str())).collect();
        let mut texts = self.texts_after(&statements, &names)?.into_iter().flatten();
        source.sql = texts.next().filter(|_| old.sql.is_some());
        for ((name, index), sql) in indexes.into_iter().zip(texts) {
            source.indexes.insert(name.clone(), IndexSource { name: index.name.clone(), sql: Some(sql) });
        }
        let constraints = table.indexes.iter().filter(|index| {
            old.constraints.contains(&index.name) || index.unique && before.index(&index.name).is_err()
        });
        source.constraints = constraints.map(|index| index.name.clone()).collect();
        add_types(&mut source, &table, &Tokens::new(text, &self.env.budget)?);
        self.set_source(source)
    }
}
