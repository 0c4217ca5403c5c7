//! Finds the tables that SQL names, from its text alone, so that a node without those tables can tell which shard has to
//! run it. Columns, aliases and the names of a WITH do not count.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use sqlite3_parser::dialect::TokenType::*;

use super::first_id::{FirstId, IdHint};
use super::id_condition::IdCondition;
use crate::catalog::{Kind, Measure, Pragma, Relation};
use crate::limits::Budget;
use crate::query::IntegrityChecks;
use crate::text::tree::{Arena, Root, Tree};
use crate::text::words::calls_volatile_function;
use crate::text::{Analysis, SqlText, Tokens, TriggerParts, split_past_name, with_normalized_names};
use crate::vector::{ARGUMENTS, bound_index_names, index_argument, search_arguments};
use ddb_model::{Failure, Filter, HeaderField, SqlParams, placement_key};

/// No cluster has this many tables.
const MAX_NAMES: usize = 200_000;

pub(crate) const TABLE_FUNCTIONS: [&str; 4] = ["json_each", "json_tree", "jsonb_each", "jsonb_tree"];

/// What some statements name.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct TableReferences {
    /// The tables and views that they read or write, without the new names of renamed tables.
    pub tables: BTreeSet<String>,
    /// The tables whose past they read, as in `"users@41"`. These are not among the tables.
    pub past_tables: BTreeSet<String>,
    /// The views that they create or drop, and the stored settings that they use.
    pub defined_views: BTreeSet<String>,
    /// The indexes that they drop.
    pub dropped_indexes: BTreeSet<String>,
    /// The vector indexes that they search. Those of parameters are only known to `of_query` and `in_transaction`.
    pub searched_indexes: BTreeSet<String>,
    /// The tokens of the parameters that name such indexes.
    index_parameters: Vec<usize>,
    /// Whether they call `vector_top_k` with all its arguments.
    pub(crate) has_searches: bool,
    /// The triggers that they drop.
    pub dropped_triggers: BTreeSet<String>,
    /// The triggers that they create without `IF NOT EXISTS`.
    pub created_triggers: BTreeSet<String>,
    /// The temporary tables that they create, by `placement_key`. These are not among the tables.
    temporary: BTreeSet<String>,
    /// Whether they create a table or a view.
    pub creates: bool,
    /// Whether a statement changes a schema.
    pub defines: bool,
    /// Whether a statement changes rows.
    pub writes: bool,
    /// Whether they check the foreign keys of all tables.
    pub checks_all_keys: bool,
    /// What their integrity checks cover. Those tables may be in any shard, and are not among `tables`.
    pub integrity_checks: IntegrityChecks,
    declares_content: bool,
    /// Whether they read `sqlite_master` or the like, which is not among the tables.
    pub reads_catalog: bool,
    /// Whether they are queries whose results depend on nothing but schemas and sequences.
    pub reads_only_schemas: bool,
    /// Whether they read any schema from the catalog, perhaps beside other things.
    pub reads_schemas: bool,
    /// The same for `sqlite_sequence`.
    pub reads_sequences: bool,
    /// Whether it reads a version or the size of the database.
    pub reads_usage: bool,
    /// Whether it reads the size of the database.
    pub counts_pages: bool,
    /// Whether it is a query of `data_version` alone, which needs no schemas.
    pub reads_only_data_version: bool,
    /// The number of statements, without those that begin and end a transaction.
    pub statements: usize,
    /// Whether a statement may return rows.
    pub returns_rows: bool,
    id_condition: Option<IdCondition>,
    pub(crate) first_id: FirstId,
}

impl TableReferences {
    /// Whether a statement creates an FTS5 table with external content.
    pub fn declares_content(&self) -> bool {
        self.declares_content
    }

    /// Those of any text. For invalid statements they mean nothing.
    ///
    /// # Errors
    /// There is no memory for its tokens.
    pub fn of(text: &str) -> Result<Arc<TableReferences>, Failure> {
        Analysis::TableReferences.of(SqlText::of(text).as_ref(), || TableReferences::parse(text, None))
    }

    /// As `of`, with the indexes that its parameters name.
    pub fn of_query(text: &str, params: Option<&SqlParams>) -> Result<Arc<TableReferences>, Failure> {
        let found = TableReferences::of(text)?;
        if found.index_parameters.is_empty() { Ok(found) } else { TableReferences::parse(text, params).map(Arc::new) }
    }

    /// Those of a text that is routed like one of several statements.
    pub fn in_transaction(text: &str, params: &SqlParams) -> Result<Arc<TableReferences>, Failure> {
        TableReferences::parse(text, Some(params))
            .map(|found| Arc::new(TableReferences { statements: found.statements + 1, ..found }))
    }

    /// Whether the values of parameters decide which tables they read.
    pub fn depend_on_parameters(&self) -> bool {
        !self.index_parameters.is_empty()
    }

    /// Whether they name a table, perhaps through a vector index.
    pub fn names_tables(&self) -> bool {
        !self.tables.is_empty()
            || !self.past_tables.is_empty()
            || !self.searched_indexes.is_empty()
            || !self.index_parameters.is_empty()
    }

    fn parse(text: &str, params: Option<&SqlParams>) -> Result<TableReferences, Failure> {
        let (normalized, mut found) = (with_normalized_names(text), TableReferences::default());
        let tokens = Tokens::new(&normalized, &Budget::default())?;
        for statement in tokens.statements() {
            found.add_statement(&tokens, statement)?;
        }
        if let Some(params) = params.filter(|_| !found.index_parameters.is_empty()) {
            found.searched_indexes.extend(bound_index_names(&tokens, &found.index_parameters, params));
        }
        found.reads_only_data_version = found.is_query() && found.tables.iter().eq(["pragma_data_version"]);
        let is_about_schemas = |name: &String| {
            Relation::named(name)
                .is_some_and(|relation| !matches!(relation.kind, Kind::KeyCheck | Kind::Integrity | Kind::Usage(_)))
        };
        let names_only_schemas =
            found.tables.iter().all(is_about_schemas) && found.integrity_checks == IntegrityChecks::default();
        for name in found.tables.extract_if(.., |name| Relation::named(name).is_some()).collect::<Vec<_>>() {
            match Relation::named(&name).map(|relation| relation.kind) {
                Some(Kind::Header(field)) => _ = found.defined_views.insert(field.view().into()),
                Some(Kind::Usage(measure)) => {
                    found.reads_catalog = true;
                    found.reads_usage = true;
                    found.counts_pages |= measure == Measure::PageCount;
                }
                Some(Kind::Integrity) => {
                    found.reads_catalog = true;
                    found.integrity_checks.add(&name, None);
                }
                kind => {
                    found.reads_catalog |= kind.is_some_and(Kind::reads_store);
                    found.reads_schemas |= kind.is_some_and(Kind::shows_schemas);
                    found.reads_sequences |= kind == Some(Kind::Sequence);
                }
            }
        }
        let past = found.tables.extract_if(.., |name| split_past_name(name).is_some());
        found.past_tables = past.filter_map(|name| Some(split_past_name(&name)?.0.to_string())).collect();
        found.tables.retain(|name| found.temporary.is_empty() || !found.temporary.contains(&placement_key(name)));
        found.reads_catalog |= found.checks_all_keys;
        found.reads_only_schemas = found.reads_catalog
            && names_only_schemas
            && !found.names_tables()
            && found.defined_views.is_empty()
            && !(found.defines || found.writes || found.checks_all_keys || calls_volatile_function(text));
        Ok(found)
    }

    /// For a query of one table: the filter for `id` or `row_id` that all its rows pass, if there is one.
    pub fn id_filters(&self, params: Option<&SqlParams>) -> Vec<Filter> {
        if self.id_condition.as_ref().is_some_and(IdCondition::names_id) {
            self.key_filters(params)
        } else {
            Vec::new()
        }
    }

    /// As `id_filters`, or else the filter for another column, which may be the key.
    pub fn key_filters(&self, params: Option<&SqlParams>) -> Vec<Filter> {
        self.id_condition.iter().filter_map(|condition| condition.to_filter(params)).collect()
    }

    /// The first row id that the statements give as a literal or parameter.
    pub fn id_hint(&self, params: &SqlParams) -> Option<IdHint> {
        self.first_id.hint(params)
    }

    /// Whether it is a single statement that only reads.
    pub fn is_query(&self) -> bool {
        self.statements <= 1 && !(self.defines || self.writes || self.checks_all_keys)
    }

    fn add_statement(&mut self, tokens: &Tokens<'_>, Range { start, end }: Range<usize>) -> Result<(), Failure> {
        // The name at this place, after `IF NOT EXISTS` and a schema.
        let object = |at: usize| {
            let skipped = (at..end).take_while(|at| matches!(tokens.kind(*at), TK_IF | TK_NOT | TK_EXISTS)).count();
            tokens.name(tokens.qualified_end(at + skipped)).into_owned()
        };
        match (tokens.kind(start), tokens.kind(start + 1)) {
            (TK_SEMI | TK_EOF | TK_BEGIN | TK_COMMIT | TK_END | TK_ROLLBACK, _) => return Ok(()),
            (TK_DROP, TK_TABLE | TK_VIEW) if self.temporary.contains(&placement_key(&object(start + 2))) => {}
            (TK_CREATE | TK_DROP, TK_VIEW) => _ = self.defined_views.insert(object(start + 2)),
            (TK_CREATE, TK_TRIGGER) => {
                self.created_triggers.extend((tokens.kind(start + 2) != TK_IF).then(|| object(start + 2)));
                return self.add_trigger(tokens, start..end);
            }
            (TK_CREATE, TK_VIRTUAL) => {
                let content = crate::full_text::declared_content(tokens, start..end);
                self.declares_content |= content.is_some();
                self.tables.extend([object(start + 3)].into_iter().chain(content));
            }
            (TK_DROP, TK_TRIGGER) => _ = self.dropped_triggers.insert(object(start + 2)),
            (TK_CREATE, TK_TEMP) => {
                self.temporary.insert(placement_key(&object(start + 3)));
                self.add_parsed(tokens, start..end)?;
            }
            (TK_DROP, TK_INDEX) => _ = self.dropped_indexes.insert(object(start + 2)),
            (TK_PRAGMA, _)
                if let Some(pragma) = Pragma::parse(tokens.span(start..end))
                    && (pragma.is_query() || HeaderField::named(&pragma.name).is_some()) =>
            {
                self.add_pragma(&pragma);
            }
            (TK_PRAGMA, _)
                if let Some(pragma) = Pragma::parse(tokens.span(start..end))
                    && let Ok(Some(setting)) = crate::catalog::TableSetting::parse(&pragma) =>
            {
                self.defines = true;
                self.tables.insert(setting.table().clone());
            }
            (TK_PRAGMA, _) => match (start..end).find(|at| tokens.is_any(*at, &["foreign_key_check"])) {
                Some(at) if at + 1 == end => self.checks_all_keys = true,
                Some(at) => _ = self.tables.insert(object(at + 2)),
                None => return Ok(()),
            },
            (TK_CREATE | TK_ALTER | TK_DROP, second) => {
                let is_index = matches!(second, TK_INDEX | TK_UNIQUE);
                let precedes_table = |at: &usize| match tokens.kind(*at) {
                    TK_TABLE | TK_REFERENCES => true,
                    kind => kind == TK_ON && is_index,
                };
                self.tables.extend((start..end).filter(precedes_table).take(MAX_NAMES).map(|at| object(at + 1)));
                self.add_parsed(tokens, start..end)?;
            }
            _ => self.add_parsed(tokens, start..end)?,
        }
        self.creates |= tokens.kind(start) == TK_CREATE;
        self.defines |= matches!(tokens.kind(start), TK_CREATE | TK_ALTER | TK_DROP);
        self.writes |= (start..end).any(|at| matches!(tokens.kind(at), TK_INTO | TK_UPDATE | TK_DELETE));
        self.returns_rows |= !matches!(tokens.kind(start), TK_INSERT | TK_REPLACE | TK_UPDATE | TK_DELETE)
            || (start..end).any(|at| tokens.kind(at) == TK_RETURNING);
        self.statements += 1;
        Ok(())
    }

    /// Adds what the tree of a statement shows.
    fn add_parsed(&mut self, tokens: &Tokens<'_>, statement: Range<usize>) -> Result<(), Failure> {
        let arena = Arena::new(&Budget::default());
        let tree = arena.statement(tokens, statement.clone())?;
        if let Root::Write(write) = tree.root {
            self.tables.insert(tokens.name(write.table).into());
        }
        self.add_reads(tokens, &tree);
        let is_whole_text = statement.start == 0 && statement.end + 1 >= tokens.len();
        if is_whole_text {
            self.id_condition = IdCondition::of(tokens, &tree);
        }
        self.first_id.add_statement(tokens, statement, &tree);
        Ok(())
    }

    fn add_pragma(&mut self, pragma: &Pragma) {
        self.defines |= !pragma.is_query();
        let Some(relation) = pragma.relation() else { return };
        if relation.kind == Kind::Integrity {
            self.reads_catalog = true;
            self.integrity_checks.add(relation.name, pragma.value.as_deref());
        } else {
            self.tables.insert(relation.name.into());
        }
    }

    fn add_trigger(&mut self, tokens: &Tokens<'_>, statement: Range<usize>) -> Result<(), Failure> {
        let mut inner = TableReferences::default();
        if let Ok(parts) = TriggerParts::parse(tokens, statement) {
            inner.tables.insert(parts.table);
            if let Some(condition) = parts.condition {
                inner.add_reads(tokens, &Arena::new(&Budget::default()).expressions(tokens, condition)?);
            }
            parts.body.into_iter().try_for_each(|step| inner.add_statement(tokens, step))?;
        }
        self.tables.extend(inner.tables.into_iter().filter(|name| Relation::named(name).is_none()));
        self.searched_indexes.extend(inner.searched_indexes);
        self.has_searches |= inner.has_searches;
        self.defines = true;
        self.statements += 1;
        Ok(())
    }

    fn add_reads(&mut self, tokens: &Tokens<'_>, tree: &Tree<'_>) {
        for table in tree.stored_tables() {
            if let Some(arguments) = search_arguments(tokens, table).filter(|arguments| arguments.len() == ARGUMENTS) {
                self.has_searches = true;
                match index_argument(tokens, arguments) {
                    Some(index) if tokens.kind(index) == TK_VARIABLE => self.index_parameters.push(index),
                    index => self.searched_indexes.extend(index.map(|index| tokens.name(index).into())),
                }
                continue;
            }
            // Any table takes arguments for its hidden columns.
            let is_function = table.arguments.is_some() && tokens.is_any(table.name, &TABLE_FUNCTIONS);
            if !is_function && self.tables.len() < MAX_NAMES {
                self.tables.insert(tokens.name(table.name).into());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_are_told_from_other_names() {
        for (text, tables) in [
            ("SELECT a, b FROM t AS u, \"V w\" x JOIN main.y USING (c, d) ORDER BY e, f", "V w,t,y"),
            (
                "SELECT (SELECT 1 FROM a), b IS NOT DISTINCT FROM c FROM ((d, e) LEFT JOIN (SELECT f, g FROM h)), 'i'",
                "a,d,e,h,i",
            ),
            ("SELECT * FROM json_each(a), b WHERE c IN d AND e IN (f, g) GROUP BY h, i", "b,d"),
            ("WITH RECURSIVE a (b, c) AS (SELECT * FROM D), d AS (SELECT * FROM main.a, e) SELECT * FROM a, d", "a,e"),
            ("SELECT * FROM (WITH a AS (SELECT 1) SELECT * FROM a), a WINDOW w AS (), v AS ()", "a"),
            (
                "WITH t AS (SELECT 1) INSERT INTO t (a, b) SELECT c, d FROM u WHERE 1 ON CONFLICT DO UPDATE SET e = 1, f = 2",
                "t,u",
            ),
            ("SELECT * FROM a() JOIN b(5) ON x = a.with, c, with", "a,b,c,with"),
            ("UPDATE OR IGNORE t SET a = 1, b = 2 FROM u, v RETURNING c, d; DELETE FROM w", "t,u,v,w"),
            ("CREATE TABLE IF NOT EXISTS t (a REFERENCES u (b) ON UPDATE CASCADE, c)", "t,u"),
            ("CREATE UNIQUE INDEX i ON t (a, b); ALTER TABLE u RENAME TO v; PRAGMA foreign_key_check(w)", "t,u,w"),
            ("CREATE VIEW v AS SELECT * FROM t; DROP INDEX IF EXISTS i; SELECT 1", ""),
        ] {
            let found = TableReferences::of(text).unwrap();
            assert_eq!(found.tables.iter().cloned().collect::<Vec<_>>().join(","), tables, "{text}");
        }
    }

    #[test]
    fn many_names_pass_through_many_parentheses() {
        let names: Vec<String> = (0..40_000).map(|number| format!("t{number}")).collect();
        let text = format!("SELECT * FROM {}{}{}", "(".repeat(1_900), names.join(","), ")".repeat(1_900));
        assert_eq!(TableReferences::of(&text).unwrap().tables.len(), names.len());
    }

    #[test]
    fn statements_that_need_their_own_routing_are_noticed() {
        let found = TableReferences::of("BEGIN; DROP VIEW IF EXISTS v; DROP INDEX i; DROP TABLE t; COMMIT;").unwrap();
        assert_eq!((found.statements, found.defines, found.checks_all_keys), (3, true, false));
        assert!(found.defined_views.contains("v") && found.dropped_indexes.contains("i"));
        assert!(TableReferences::of("PRAGMA foreign_key_check").unwrap().checks_all_keys);
    }
}
