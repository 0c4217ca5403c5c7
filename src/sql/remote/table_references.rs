//! Finds the tables that SQL names, from its tokens alone, so that a node without those tables can tell which shard has to
//! run it. Columns, aliases and the names of a WITH do not count.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use sqlite3_parser::dialect::TokenType;
use sqlite3_parser::dialect::TokenType::*;

use super::first_id::{FirstId, IdHint};
use crate::catalog::{Kind, Measure, Pragma, Relation};
use crate::limits::Budget;
use crate::query::IntegrityChecks;
use crate::text::words::calls_volatile_function;
use crate::text::{Boundary, IdCondition, SimpleSelect, TextCache, Tokens, split_past_name, with_normalized_names};
use crate::vector::{bound_index_names, index_argument, is_complete_search};
use ddb_model::{Failure, Filter, HeaderField, SqlParams, placement_key};

/// SQLite refuses a statement with more open parentheses, and no cluster has this many tables.
const MAX_DEPTH: usize = 2_000;
const MAX_NAMES: usize = 200_000;

pub(crate) const TABLE_FUNCTIONS: [&str; 4] = ["json_each", "json_tree", "jsonb_each", "jsonb_tree"];

static CACHE: TextCache<TableReferences> = TextCache::new();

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
    has_index_parameter: bool,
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

/// The state within a pair of parentheses, or outside of all.
#[derive(Default)]
struct Scope {
    /// The clause in which a comma is followed by a table, or by a name of a WITH.
    clause: Option<TokenType>,
    /// The names of its WITH, by `placement_key`.
    ctes: BTreeSet<String>,
    /// The names that it reads, which may be those of a WITH: their spellings, by `placement_key`.
    read: BTreeMap<String, BTreeSet<String>>,
}

impl Scope {
    fn unresolved(mut self) -> BTreeMap<String, BTreeSet<String>> {
        self.ctes.iter().for_each(|key| drop(self.read.remove(key)));
        self.read
    }

    /// Takes over the names of an inner scope. The fewer are moved, or the time would grow with names times depth.
    fn merge(&mut self, inner: Scope) {
        let mut other = inner.unresolved();
        if other.len() > self.read.len() {
            std::mem::swap(&mut other, &mut self.read);
        }
        for (key, mut spellings) in other {
            let known = self.read.entry(key).or_default();
            if spellings.len() > known.len() {
                std::mem::swap(&mut spellings, known);
            }
            known.extend(spellings);
        }
    }
}

/// Whether a `WITH` begins a clause. It may also be a name.
fn begins_cte(tokens: &Tokens<'_>, with: usize) -> bool {
    let after_name = with + 2 + usize::from(tokens.kind(with + 1) == TK_RECURSIVE);
    let at = if tokens.kind(after_name) == TK_LP { tokens.after(after_name) } else { after_name };
    tokens.kind(at) == TK_AS && matches!(tokens.kind(at + 1), TK_LP | TK_NOT | TK_MATERIALIZED)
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
        CACHE.get(text).map_or_else(|| Ok(CACHE.insert(text, TableReferences::parse(text, None)?)), Ok)
    }

    /// As `of`, with the indexes that its parameters name.
    pub fn of_query(text: &str, params: Option<&SqlParams>) -> Result<Arc<TableReferences>, Failure> {
        let found = TableReferences::of(text)?;
        if found.has_index_parameter { TableReferences::parse(text, params).map(Arc::new) } else { Ok(found) }
    }

    /// Those of a text that is routed like one of several statements.
    pub fn in_transaction(text: &str, params: &SqlParams) -> Result<Arc<TableReferences>, Failure> {
        TableReferences::parse(text, Some(params))
            .map(|found| Arc::new(TableReferences { statements: found.statements + 1, ..found }))
    }

    /// Whether they name a table, perhaps through a vector index.
    pub fn names_tables(&self) -> bool {
        !self.tables.is_empty()
            || !self.past_tables.is_empty()
            || !self.searched_indexes.is_empty()
            || self.has_index_parameter
    }

    fn parse(text: &str, params: Option<&SqlParams>) -> Result<TableReferences, Failure> {
        let (normalized, mut found) = (with_normalized_names(text), TableReferences::default());
        let (tokens, mut start) = (Tokens::new(&normalized, &Budget::default())?, 0);
        let mut boundary = Boundary::default();
        for end in tokens.indexes().filter(|at| boundary.advance(tokens.kind(*at))).chain([tokens.len()]) {
            found.add_statement(&tokens, std::mem::replace(&mut start, end + 1), end);
        }
        if let Some(params) = params.filter(|_| found.has_index_parameter) {
            found.searched_indexes.extend(bound_index_names(&tokens, params));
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
        found.id_condition = SimpleSelect::parse(&tokens).and_then(|select| select.id_condition(&tokens));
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

    fn add_statement(&mut self, tokens: &Tokens<'_>, start: usize, end: usize) {
        // The name at this place, after `IF NOT EXISTS` and a schema.
        let object = |at: usize| {
            let skipped = (at..end).take_while(|at| matches!(tokens.kind(*at), TK_IF | TK_NOT | TK_EXISTS)).count();
            tokens.name(tokens.qualified_end(at + skipped)).into_owned()
        };
        match (tokens.kind(start), tokens.kind(start + 1)) {
            (TK_SEMI | TK_EOF | TK_BEGIN | TK_COMMIT | TK_END | TK_ROLLBACK, _) => return,
            (TK_DROP, TK_TABLE | TK_VIEW) if self.temporary.contains(&placement_key(&object(start + 2))) => {}
            (TK_CREATE | TK_DROP, TK_VIEW) => _ = self.defined_views.insert(object(start + 2)),
            (TK_CREATE, TK_TRIGGER) => {
                self.created_triggers.extend((tokens.kind(start + 2) != TK_IF).then(|| object(start + 2)));
                return self.add_trigger(tokens, start, end);
            }
            (TK_CREATE, TK_VIRTUAL) => {
                let content = crate::full_text::declared_content(tokens, start..end);
                self.declares_content |= content.is_some();
                self.tables.extend([object(start + 3)].into_iter().chain(content));
            }
            (TK_DROP, TK_TRIGGER) => _ = self.dropped_triggers.insert(object(start + 2)),
            (TK_CREATE, TK_TEMP) => {
                self.temporary.insert(placement_key(&object(start + 3)));
                self.add_reads(tokens, start, end);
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
                None => return,
            },
            (first, second) => {
                let is_index = first == TK_CREATE && matches!(second, TK_INDEX | TK_UNIQUE);
                for at in start..end {
                    let written = match (tokens.previous(at), tokens.kind(at)) {
                        (TK_DO | TK_ON, TK_UPDATE) => continue,
                        (_, TK_UPDATE) if tokens.kind(at + 1) == TK_OR => at + 3,
                        (_, TK_TABLE | TK_INTO | TK_UPDATE | TK_REFERENCES) | (TK_DELETE, TK_FROM) => at + 1,
                        (_, TK_ON) if is_index => at + 1,
                        _ => continue,
                    };
                    self.tables.extend((self.tables.len() < MAX_NAMES).then(|| object(written)));
                }
                self.add_reads(tokens, start, end);
            }
        }
        self.creates |= tokens.kind(start) == TK_CREATE;
        self.defines |= matches!(tokens.kind(start), TK_CREATE | TK_ALTER | TK_DROP);
        self.writes |= (start..end).any(|at| matches!(tokens.kind(at), TK_INTO | TK_UPDATE | TK_DELETE));
        self.returns_rows |= !matches!(tokens.kind(start), TK_INSERT | TK_REPLACE | TK_UPDATE | TK_DELETE)
            || (start..end).any(|at| tokens.kind(at) == TK_RETURNING);
        self.first_id.add_statement(tokens, start..end);
        self.statements += 1;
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

    fn add_trigger(&mut self, tokens: &Tokens<'_>, start: usize, end: usize) {
        let mut inner = TableReferences::default();
        if let Ok(parts) = crate::text::TriggerParts::parse(tokens, start..end) {
            inner.tables.insert(parts.table);
            parts.condition.into_iter().for_each(|range| inner.add_reads(tokens, range.start, range.end));
            parts.body.into_iter().for_each(|range| inner.add_statement(tokens, range.start, range.end));
        }
        self.tables.extend(inner.tables.into_iter().filter(|name| Relation::named(name).is_none()));
        self.searched_indexes.extend(inner.searched_indexes);
        (self.defines, self.statements) = (true, self.statements + 1);
    }

    /// The names that stand where one statement reads a table.
    pub(crate) fn read_by(tokens: &Tokens<'_>) -> BTreeSet<String> {
        let mut found = TableReferences::default();
        found.add_reads(tokens, 0, tokens.len());
        found.tables
    }

    /// Adds the tables of each FROM, JOIN and IN.
    fn add_reads(&mut self, tokens: &Tokens<'_>, start: usize, end: usize) {
        let (mut scope, mut outer, mut expects_table) = (Scope::default(), Vec::new(), false);
        for at in start..end {
            let (kind, previous) = (tokens.kind(at), tokens.previous(at));
            let is_table = std::mem::take(&mut expects_table);
            match kind {
                _ if outer.len() > MAX_DEPTH || scope.read.len() + self.tables.len() > MAX_NAMES => break,
                TK_LP => {
                    expects_table = is_table && previous != TK_IN;
                    let inner = Scope { clause: expects_table.then_some(TK_FROM), ..Scope::default() };
                    outer.push(std::mem::replace(&mut scope, inner));
                }
                TK_RP => {
                    let inner = std::mem::replace(&mut scope, outer.pop().unwrap_or_default());
                    scope.merge(inner);
                }
                TK_FROM if previous == TK_DISTINCT => {}
                TK_FROM | TK_JOIN => (scope.clause, expects_table) = (Some(TK_FROM), true),
                TK_IN => expects_table = true,
                TK_COMMA => expects_table = scope.clause == Some(TK_FROM),
                TK_WITH if begins_cte(tokens, at) => scope.clause = Some(TK_WITH),
                TK_RECURSIVE if previous == TK_WITH => {}
                _ if scope.clause == Some(TK_WITH) && matches!(previous, TK_WITH | TK_RECURSIVE | TK_COMMA) => {
                    scope.ctes.insert(placement_key(&tokens.name(at)));
                }
                TK_SELECT | TK_VALUES | TK_WHERE | TK_GROUP | TK_HAVING | TK_ORDER | TK_LIMIT | TK_SET
                | TK_RETURNING | TK_INTO | TK_UPDATE => scope.clause = None,
                TK_WINDOW if tokens.kind(at + 2) == TK_AS => scope.clause = None,
                _ if is_table && is_complete_search(tokens, tokens.qualified_end(at)) => {
                    let Some(index) = index_argument(tokens, tokens.qualified_end(at)) else { continue };
                    self.has_index_parameter |= tokens.kind(index) == TK_VARIABLE;
                    self.searched_indexes.extend((tokens.kind(index) == TK_STRING).then(|| tokens.name(index).into()));
                }
                _ if is_table => {
                    let last = tokens.qualified_end(at);
                    // A name with a schema is none of a WITH. Any table takes arguments for its hidden columns.
                    let is_function = tokens.kind(last + 1) == TK_LP && tokens.is_any(last, &TABLE_FUNCTIONS);
                    if !is_function {
                        let name = tokens.name(last).into_owned();
                        let names = if last > at {
                            &mut self.tables
                        } else {
                            scope.read.entry(placement_key(&name)).or_default()
                        };
                        names.insert(name);
                    }
                }
                _ => {}
            }
        }
        self.tables.extend(scope.unresolved().into_values().flatten());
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
