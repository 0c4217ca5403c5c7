//! Cuts a statement into clauses by the positions of its tokens. Expressions are not parsed.
//!
//! A clause ends at a reserved word outside of all parentheses. That is only sure for valid statements, so SQLite
//! checks the syntax of each.

use std::borrow::Cow;
use std::ops::Range;

use sqlite3_parser::dialect::TokenType;
use sqlite3_parser::dialect::TokenType::*;

use super::clauses::{Assignments, Delete, Dml, Insert, Joins, OnClash, Selection, Statement, Update, UpsertClause};
use super::value_list::ValueList;
use super::{detect_queue, parse_ddl, parse_view};
use crate::catalog::{Pragma, Setting, TableSetting};
use crate::ddl::translate_ddl;
use crate::dml::check_syntax;
use crate::errors::{bad, refused};
use crate::query::KeyCheck;
use crate::text::{Tokens, quoted};
use crate::values::{UnboundIndex, row_value};
use ddb_model::{Failure, HeaderField, TableKind};

/// The most columns or clauses in a list, as in SQLite.
const MAX_ITEMS: usize = 2_000;

/// Parses the statement that begins on this line.
///
/// # Errors
/// `bad_sql`: the statement is invalid, or ddb does not support it.
pub(crate) fn cut(tokens: &Tokens<'_>, line: usize) -> Result<Statement, Failure> {
    let verb = verb(tokens);
    match [verb, 1, 2].map(|at| tokens.kind(at)) {
        [TK_SELECT | TK_VALUES | TK_EXPLAIN, ..] => Ok(Statement::Read(tokens.source.into())),
        [TK_ID, TK_TRANSACTION, TK_EOF] if tokens.is_any(0, &["start"]) => Ok(Statement::Begin),
        [TK_ANALYZE, ..] if verb == 0 => Ok(Statement::Statistics),
        [TK_VACUUM | TK_REINDEX, ..] if !tokens.indexes().any(|at| tokens.kind(at) == TK_INTO) => {
            check_syntax(tokens.source, line).map(|()| Statement::Statistics)
        }
        [TK_INSERT, TK_INTO, _] if super::parse_ddl::is_statistics(&tokens.name(2)) => Ok(Statement::Statistics),
        [TK_SET, ..] if tokens.is_any(1, &["foreign_keys"]) => {
            Ok(Statement::Set(Setting::ForeignKeys, Setting::ForeignKeys.parse(tokens.text(tokens.len().min(4) - 1))?))
        }
        [TK_CREATE, TK_VIRTUAL, _] => {
            Ok(Statement::declaring(translate_ddl::full_text_table(tokens, line)?, tokens.source, TableKind::Ddb))
        }
        [TK_CREATE, TK_TEMP, TK_TRIGGER] => {
            Err(refused("ddb has no temporary triggers", "leave TEMP out, and drop it afterwards"))
        }
        [TK_CREATE, TK_TRIGGER, _] => {
            Ok(Statement::declaring(crate::trigger::parse_create(tokens)?, tokens.source, TableKind::Ddb))
        }
        [TK_CREATE, ..] if let Some(table) = crate::ddl::parse(tokens, line)? => {
            Ok(Statement::declaring(translate_ddl::Declared::Table(table), tokens.source, TableKind::Ddb))
        }
        [TK_CREATE, TK_VIEW, _] | [TK_CREATE, TK_TEMP, TK_VIEW] => {
            Ok(Statement::declaring(parse_view::create_view(tokens, line)?, tokens.source, TableKind::Ddb))
        }
        [TK_PRAGMA, ..] if let Some(statement) = pragma(tokens.source)? => Ok(statement),
        [TK_PRAGMA, ..] if let Some(check) = KeyCheck::parse(tokens) => Ok(Statement::CheckKeys(check)),
        [TK_INSERT | TK_REPLACE | TK_UPDATE | TK_DELETE, ..] => {
            let mut cutter = Cutter { tokens, at: verb, omitted: Vec::new(), later_rows: 0..0, end: tokens.len() };
            let statement = cutter.statement();
            match statement.as_ref().ok().and_then(Statement::dml) {
                Some(dml) => check_syntax(&dml.text, line)?,
                None => check_syntax(&cutter.text(), line)?,
            }
            statement
        }
        _ => parse_ddl::parse(tokens, line, TableKind::Ddb)
            .or_else(|_| parse_ddl::parse(tokens, line, TableKind::Legacy))
            .or_else(|_| parse_ddl::parse(tokens, line, TableKind::Exact)),
    }
}

/// A PRAGMA that ddb has, other than `foreign_key_check`.
fn pragma(text: &str) -> Result<Option<Statement>, Failure> {
    let Some(pragma) = Pragma::parse(text) else { return Ok(None) };
    Ok(Some(match (pragma.name.as_str(), &pragma.value) {
        _ if pragma.is_query() => Statement::Read(text.into()),
        _ if pragma.has_no_effect() => Statement::Statistics,
        (name, Some(word)) if let Some(setting) = Setting::named(name) => Statement::Set(setting, setting.parse(word)?),
        (name, Some(word)) if let Some(field) = HeaderField::named(name).filter(|_| pragma.is_of_main()) => {
            let value = word.parse().map_err(|_| bad(&format!("{name} is an integer of 32 bits")))?;
            Statement::declaring(translate_ddl::Declared::Header(field, value), text, TableKind::Ddb)
        }
        _ if let Some(setting) = TableSetting::parse(&pragma)? => {
            Statement::declaring(translate_ddl::Declared::TableSetting(setting), text, TableKind::Ddb)
        }
        _ => return Ok(None),
    }))
}

/// The first token after `WITH …`.
fn verb(tokens: &Tokens<'_>) -> usize {
    let is_verb = |at: &usize| tokens.previous(*at) == TK_RP && !matches!(tokens.kind(*at), TK_AS | TK_COMMA);
    if tokens.kind(0) == TK_WITH { tokens.top_level(tokens.indexes()).find(is_verb).unwrap_or(0) } else { 0 }
}

/// Reads an INSERT, UPDATE or DELETE from left to right.
struct Cutter<'t> {
    tokens: &'t Tokens<'t>,
    at: usize,
    /// The tokens that are left out of `Dml::text`, and the end of that text.
    omitted: Vec<usize>,
    end: usize,
    /// The rows of a `ValueList` after its first. Only their line breaks are in that text, for the lines of later errors.
    later_rows: Range<usize>,
}

impl Cutter<'_> {
    fn statement(&mut self) -> Result<Statement, Failure> {
        let verb = self.tokens.kind(self.at);
        let mut dml = self.head()?;
        let statement = match verb {
            TK_DELETE => Statement::Delete(Box::new(Delete { selection: self.selection(&mut dml), dml })),
            TK_UPDATE => {
                let (set, from) = (self.assignments()?, self.source_tables());
                let mut selection = self.selection(&mut dml);
                selection.next.take_if(|_| from.is_some());
                Statement::Update(Box::new(Update { dml, set, from, selection }))
            }
            _ => Statement::Insert(Box::new(self.insert(dml)?)),
        };
        self.expect(TK_EOF).map(|()| statement)
    }

    /// The text for `Dml::text`.
    fn text(&self) -> String {
        self.tokens.rewrite(self.end, |at| match self.tokens.kind(at) {
            TK_STRING if self.later_rows.contains(&at) => {
                Some(Cow::Owned(self.tokens.text(at).matches('\n').collect()))
            }
            _ if self.later_rows.contains(&at) => Some("".into()),
            TK_VARIABLE => Some("?1".into()),
            _ => self.omitted.contains(&at).then_some(" ".into()),
        })
    }

    fn accept(&mut self, kind: TokenType) -> bool {
        let is_next = self.tokens.kind(self.at) == kind;
        self.at += usize::from(is_next);
        is_next
    }

    fn expect(&mut self, kind: TokenType) -> Result<(), Failure> {
        if self.accept(kind) { Ok(()) } else { Err(self.syntax_error(self.at)) }
    }

    fn syntax_error(&self, at: usize) -> Failure {
        bad(&format!("near \"{}\": syntax error", self.tokens.text(at)))
    }

    fn name(&mut self) -> Result<String, Failure> {
        if !self.tokens.is_word(self.at) && self.tokens.kind(self.at) != TK_STRING {
            return Err(self.syntax_error(self.at));
        }
        self.at += 1;
        Ok(self.tokens.name(self.at - 1).into_owned())
    }

    /// The tokens up to the next clause that begins with one of these words. `TK_ON` stands for `ON CONFLICT`.
    fn until(&mut self, ends: &[TokenType]) -> Range<usize> {
        let tokens = self.tokens;
        let is_end = |at: &usize| match tokens.kind(*at) {
            kind if !ends.contains(&kind) => false,
            TK_FROM => tokens.previous(*at) != TK_DISTINCT,
            TK_ON => tokens.kind(at + 1) == TK_CONFLICT && matches!(tokens.kind(at + 2), TK_LP | TK_DO),
            _ => true,
        };
        let end = tokens.top_level(self.at..tokens.len()).find(is_end).unwrap_or(tokens.len());
        std::mem::replace(&mut self.at, end)..end
    }

    /// The items of the list in parentheses that comes next, if one does.
    fn list(&mut self) -> Result<Option<Vec<Range<usize>>>, Failure> {
        let Some(inside) = self.tokens.inside(self.at) else { return Ok(None) };
        self.at = inside.end + 1;
        let items: Vec<Range<usize>> = self.tokens.items(inside).take(MAX_ITEMS + 1).collect();
        check_length(items.len()).map(|()| Some(items))
    }

    fn names(&mut self) -> Result<Option<Vec<String>>, Failure> {
        Ok(self.list()?.map(|items| items.iter().map(|item| self.tokens.name(item.start).into_owned()).collect()))
    }

    /// Everything up to the table and its alias.
    fn head(&mut self) -> Result<Dml, Failure> {
        let (with, verb) = (self.tokens.span(0..self.at).into(), self.tokens.kind(self.at));
        self.at += if self.tokens.kind(self.at + 1) == TK_OR { 3 } else { 1 };
        let on_clash = match self.tokens.previous(self.at) {
            TK_IGNORE => Some(OnClash::Ignore),
            TK_REPLACE => Some(OnClash::Replace),
            TK_ROLLBACK => Some(OnClash::Rollback),
            TK_INSERT | TK_UPDATE | TK_DELETE => None,
            // All statements are one transaction, so an error in one of them undoes all.
            _ => Some(OnClash::Refuse),
        };
        if verb != TK_UPDATE {
            self.expect(if verb == TK_DELETE { TK_FROM } else { TK_INTO })?;
        }
        let mut table = self.name()?;
        let is_temporary = self.tokens.kind(self.at) == TK_DOT && table.eq_ignore_ascii_case("temp");
        if self.accept(TK_DOT) {
            crate::text::check_schema(&table)?;
            self.omitted.extend(self.at - 2..self.at);
            table = self.name()?;
        }
        let alias = if self.accept(TK_AS) { quoted(&self.name()?) } else { quoted(&table) };
        let hint = self.at;
        if self.accept(TK_NOT) {
            self.expect(TK_INDEXED)?;
        } else if matches!(verb, TK_UPDATE | TK_DELETE) && self.accept(TK_INDEXED) {
            self.expect(TK_BY)?;
            self.name()?;
            self.omitted.extend(hint..self.at);
        }
        let index_hint = self.tokens.span(hint..self.at).to_string();
        Ok(Dml { with, on_clash, is_temporary, table, alias, index_hint, ..Dml::default() })
    }

    fn insert(&mut self, mut dml: Dml) -> Result<Insert, Failure> {
        let columns = self.names()?;
        let source = self.until(&[TK_ON, TK_RETURNING]);
        let (with, select) = (&dml.with, self.tokens.span(source.clone()));
        let rows = match self.tokens.kind(source.start) {
            TK_DEFAULT => None,
            TK_WITH if !with.is_empty() => Some(format!("{with} SELECT * FROM ({select})")),
            _ => Some(format!("{with} {select}")),
        };
        let list = ValueList::parse(self.tokens, source).filter(|_| with.is_empty());
        let listed_width = list.as_ref().map(|list| list.width);
        self.later_rows = list.map_or(0..0, |list| list.later_rows);
        let mut upserts = Vec::new();
        while self.accept(TK_ON) {
            upserts.push(self.upsert()?);
            check_length(upserts.len())?;
        }
        dml.returning = self.returning();
        dml.text = self.text();
        Ok(Insert { dml, columns, rows, listed_width, upserts })
    }

    fn upsert(&mut self) -> Result<UpsertClause, Failure> {
        self.expect(TK_CONFLICT)?;
        let first = self.at;
        let columns =
            self.list()?.map(|items| items.into_iter().map(|item| self.target(item)).collect::<Option<Vec<_>>>());
        let has_filter = self.accept(TK_WHERE);
        // DO may be the name of a column.
        let is_action =
            |at: &usize| self.tokens.kind(*at) == TK_DO && matches!(self.tokens.kind(at + 1), TK_NOTHING | TK_UPDATE);
        self.at =
            self.tokens.top_level(self.at..self.tokens.len()).find(is_action).filter(|_| has_filter).unwrap_or(self.at);
        let target = match columns {
            None => None,
            Some(Some(columns)) if !has_filter => Some(UnboundIndex::of_columns(&columns)),
            Some(_) => Some(self.index(first..self.at)?),
        };
        self.expect(TK_DO)?;
        if self.accept(TK_NOTHING) {
            return Ok(UpsertClause { target, update: None });
        }
        self.expect(TK_UPDATE)?;
        let set = self.assignments()?;
        let condition = self.accept(TK_WHERE).then(|| self.until(&[TK_ON, TK_RETURNING]));
        Ok(UpsertClause { target, update: Some((set, condition.map(|range| self.tokens.span(range).into()))) })
    }

    /// A term after ON CONFLICT, if it is a column.
    fn target(&self, item: Range<usize>) -> Option<String> {
        let end = item.end - usize::from(item.len() > 1 && matches!(self.tokens.previous(item.end), TK_ASC | TK_DESC));
        let item = self.tokens.without_parentheses(item.start..end);
        let last = self.tokens.qualified_end(item.start);
        (last + 1 == item.end).then(|| self.tokens.name(last).into_owned())
    }

    /// The terms and the condition after ON CONFLICT, which are those of an index.
    fn index(&self, range: Range<usize>) -> Result<UnboundIndex, Failure> {
        parse_ddl::check_size(self.tokens, range.clone())?;
        crate::values::parse_index(self.tokens.span(range))
    }

    fn assignments(&mut self) -> Result<Assignments, Failure> {
        self.expect(TK_SET)?;
        let (tokens, mut set, mut values) = (self.tokens, Assignments::default(), Vec::new());
        while values.is_empty() || self.accept(TK_COMMA) {
            let columns = self.names()?.map_or_else(|| self.name().map(|name| vec![name]), Ok)?;
            self.expect(TK_EQ)?;
            let value = self.until(&[TK_COMMA, TK_FROM, TK_WHERE, TK_ON, TK_RETURNING, TK_ORDER, TK_LIMIT]);
            let row = tokens.without_parentheses(value.clone());
            if columns.len() == 1 {
                values.push(format!("({})", tokens.span(value)));
            } else if matches!(tokens.kind(row.start), TK_SELECT | TK_VALUES | TK_WITH) {
                values.push(row_value::first_row(tokens.span(row), columns.len()));
                set.widths.push(columns.len());
            } else if tokens.items(row.clone()).count() == columns.len() {
                values.extend(tokens.items(row).map(|item| format!("({})", tokens.span(item))));
            } else {
                return Err(bad(&format!("{} columns are set to another number of values", columns.len())));
            }
            set.widths.resize(values.len(), 1);
            set.columns.extend(columns);
            check_length(set.columns.len())?;
        }
        set.values = values.join(", ");
        Ok(set)
    }

    /// The FROM of an UPDATE.
    fn source_tables(&mut self) -> Option<(String, Joins)> {
        let from = self.accept(TK_FROM).then(|| self.until(&[TK_WHERE, TK_RETURNING, TK_ORDER, TK_LIMIT]))?;
        let tokens = self.tokens;
        let has = |wanted: &dyn Fn(usize) -> bool| tokens.top_level(from.clone()).any(wanted);
        let joins = if !has(&|at| matches!(tokens.kind(at), TK_JOIN | TK_COMMA)) {
            Joins::None
        } else if has(&|at| tokens.is_any(at, &["using", "natural", "right", "full"])) {
            Joins::Positional
        } else {
            Joins::Explicit
        };
        Some((tokens.span(from).into(), joins))
    }

    fn returning(&mut self) -> Option<String> {
        let columns = self.accept(TK_RETURNING).then(|| self.until(&[TK_ORDER, TK_LIMIT]))?;
        Some(self.tokens.span(columns).into())
    }

    /// The rest of an UPDATE or DELETE, from WHERE on.
    fn selection(&mut self, dml: &mut Dml) -> Selection {
        let tokens = self.tokens;
        let condition = self.accept(TK_WHERE).then(|| self.until(&[TK_RETURNING, TK_ORDER, TK_LIMIT]));
        dml.returning = self.returning();
        if matches!(tokens.kind(self.at), TK_ORDER | TK_LIMIT) {
            self.end = std::mem::replace(&mut self.at, tokens.len());
        }
        dml.text = self.text();
        let tail = self.end..tokens.len();
        let has_limit = tokens.top_level(tail.clone()).any(|at| tokens.kind(at) == TK_LIMIT);
        let filter = condition.clone().map(|range| format!(" WHERE {}", tokens.span(range))).unwrap_or_default();
        Selection {
            is_whole: condition.is_none() && !has_limit,
            has_limit,
            is_ordered: !tail.is_empty() && tokens.kind(tail.start) == TK_ORDER,
            is_by_id: condition.clone().is_some_and(|range| detect_queue::is_by_id(tokens, range)),
            next: condition.filter(|_| tail.is_empty()).and_then(|range| detect_queue::next(tokens, range, &dml.table)),
            text: format!("{filter} {}", tokens.span(tail)),
        }
    }
}

fn check_length(items: usize) -> Result<(), Failure> {
    if items > MAX_ITEMS { Err(bad("it has too many columns or clauses")) } else { Ok(()) }
}
