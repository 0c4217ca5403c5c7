//! Follows the clauses of a SELECT, and resolves the names of columns by SQLite's rules of scope.

use std::collections::HashMap;
use std::ops::Range;
use std::rc::Rc;

use sqlite3_parser::dialect::TokenType;
use sqlite3_parser::dialect::TokenType::*;

use super::analyzer::{Analyzer, Step, Stop};
use super::row_id::{DELETED_ID, RowIdAliases};
use super::scope::{Column, Columns, ROWID_NAMES, Relation, RowIdAlias, Scope, Source};
use super::types::{Collation, Operand, Type};
use crate::text::quoted;

/// SQLite's limit on the columns of a result.
pub(super) const MAX_COLUMNS: usize = 2_000;

/// What a SELECT is used as.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Usage {
    Statement,
    /// A view, a common table, or a subquery in FROM.
    Table,
    /// A subquery in an expression, whose columns need no names.
    Operand,
}

/// The result of a SELECT.
#[derive(Default)]
pub(super) struct Output {
    pub(super) columns: Vec<Column>,
    /// For an operand: the result of each SELECT of a compound, and each row of `VALUES`.
    pub(super) rows: Vec<Operand>,
}

/// A table of a WITH.
pub(super) struct CommonTable {
    /// The tokens of its list of columns.
    names: Range<usize>,
    /// The first token of its query, until the analysis of that begins.
    pending: Option<usize>,
    columns: Columns,
}

/// A common table by the position of its WITH and its name.
type CommonTableKey<'n> = (usize, &'n str);

/// The columns under other names, as far as there are any.
pub(super) fn renamed(columns: &[Column], mut names: impl Iterator<Item = Rc<str>>) -> Columns {
    columns.iter().map(|(name, ty)| (names.next().unwrap_or_else(|| name.clone()), *ty)).collect()
}

pub(super) fn begins_clause(kind: TokenType) -> bool {
    matches!(kind, TK_WHERE | TK_GROUP | TK_HAVING | TK_ORDER | TK_LIMIT | TK_UNION | TK_EXCEPT | TK_INTERSECT)
}

impl<'c> Analyzer<'_, 'c> {
    pub(super) fn scope(&mut self) -> Step<&mut Scope<'c>> {
        self.scopes.last_mut().ok_or(Stop::Syntax)
    }

    pub(super) fn is_select(&self, at: usize) -> bool {
        matches!(self.tokens.kind(at), TK_SELECT | TK_VALUES | TK_WITH)
    }

    /// A whole query, which may be that of the common table `defined`.
    pub(super) fn select(&mut self, usage: Usage, defined: Option<CommonTableKey<'_>>) -> Step<Output> {
        self.descend(|this| {
            let (outer, mut output, mut is_subtracted) = (this.common_tables.len(), Output::default(), false);
            let mut first_scope = None;
            let is_set = usage == Usage::Operand && matches!(this.tokens.previous(this.at - 1), TK_EXISTS | TK_IN);
            if this.accept(TK_WITH) {
                this.with()?;
            }
            let (start, mut is_compound) = (this.at, false);
            loop {
                this.scopes.push(Scope::default());
                this.negated(is_subtracted, |this| this.select_core(usage, &mut output))?;
                this.note_row_order(is_set && this.peek() == TK_RP);
                first_scope = first_scope.or(this.scopes.pop());
                // A recursive query reads the rows of its first part.
                if let Some(table) = defined.and_then(|(level, name)| this.common_tables[level].get_mut(name)) {
                    let names = table.names.clone().step_by(2).map(|at| this.tokens.name(at).into());
                    table.columns = renamed(&output.columns, names);
                }
                is_subtracted = this.accept(TK_EXCEPT);
                if !(is_subtracted || this.accept(TK_UNION) || this.accept(TK_INTERSECT)) {
                    break;
                }
                this.accept(TK_ALL);
                is_compound = true;
            }
            this.scopes.extend(first_scope);
            // A recursive query has to stay a compound, and the results of an operand may still be edited.
            let selects = Some(start..this.at).filter(|_| defined.is_none() && usage != Usage::Operand);
            match this.order_by(true)? {
                terms if is_compound => this.sort_compound(&terms, &output.columns, selects)?,
                terms => this.sort_select(&terms, &output.columns)?,
            }
            this.limit()?;
            this.scopes.pop();
            this.common_tables.truncate(outer);
            this.edits.memory.grow(2 * size_of_val(&output.columns[..]))?;
            Ok(output)
        })
    }

    fn with(&mut self) -> Step {
        let (tokens, mut tables, mut order) = (self.tokens, HashMap::new(), Vec::new());
        self.accept(TK_RECURSIVE);
        while order.is_empty() || self.accept(TK_COMMA) {
            let (name, names) = (tokens.name(self.at).to_ascii_lowercase(), tokens.inside(self.at + 1));
            self.at = names.as_ref().map_or(self.at, |names| names.end) + 1;
            self.expect(TK_AS)?;
            self.accept(TK_NOT);
            self.accept(TK_MATERIALIZED);
            let query = tokens.inside(self.at).ok_or(Stop::Syntax)?;
            self.at = query.end + 1;
            self.edits.memory.grow(4 * size_of::<CommonTable>() + 2 * name.len())?;
            let names = names.unwrap_or_default();
            tables.insert(name.clone(), CommonTable { names, pending: Some(query.start), columns: Columns::default() });
            order.push(name);
        }
        self.common_tables.push(tables);
        order.iter().try_for_each(|name| self.common_table(name).map(drop))
    }

    /// The columns of the common table with this name, if there is one. An earlier one may read it.
    pub(super) fn common_table(&mut self, name: &str) -> Step<Option<Columns>> {
        let Some(level) = self.common_tables.iter().rposition(|tables| tables.contains_key(name)) else {
            return Ok(None);
        };
        if let Some(start) = self.common_tables[level].get_mut(name).and_then(|table| table.pending.take()) {
            let (resume, inner) = (std::mem::replace(&mut self.at, start), self.common_tables.split_off(level + 1));
            self.select(Usage::Table, Some((level, name)))?;
            self.expect(TK_RP)?;
            self.common_tables.extend(inner);
            self.at = resume;
        }
        Ok(self.common_tables[level].get(name).map(|table| table.columns.clone()))
    }

    /// One part of a compound query.
    fn select_core(&mut self, usage: Usage, output: &mut Output) -> Step {
        self.context.access.selects += 1;
        if self.accept(TK_VALUES) {
            return self.values(usage, output);
        }
        self.expect(TK_SELECT)?;
        self.context.access.hints.has_distinct |= self.peek() == TK_DISTINCT;
        let _ = self.accept(TK_DISTINCT) || self.accept(TK_ALL);
        let (tokens, results) = (self.tokens, self.at);
        let clause = |keyword| {
            let is_within = |at: &usize| !matches!(tokens.kind(*at), TK_RP | TK_UNION | TK_EXCEPT | TK_INTERSECT);
            let mut own_tokens = tokens.top_level(results..tokens.len()).take_while(is_within);
            own_tokens.find(|at| tokens.kind(*at) == keyword && tokens.previous(*at) != TK_DISTINCT)
        };
        let from = clause(TK_FROM);
        if let Some(from) = from {
            self.at = from + 1;
            self.joins()?;
        }
        let after_from = std::mem::replace(&mut self.at, results);
        let (names, row): (Vec<_>, Vec<_>) = self.results(usage, clause(TK_ORDER).is_some())?.into_iter().unzip();
        self.scope()?.results = names.iter().cloned().zip(row.iter().map(|operand| operand.ty)).collect();
        self.add_row(output, usage, names.into_iter(), row)?;
        if self.peek() == TK_FROM {
            for start in std::mem::take(&mut self.scope()?.join_conditions) {
                self.at = start;
                let condition = self.expression()?;
                if self.scope()?.left_join == Some(start) {
                    self.scope()?.left_join_column = self.left_join_column(condition.range);
                }
            }
            self.at = after_from;
        }
        let has_limit = clause(TK_LIMIT).is_some();
        if self.accept(TK_WHERE) {
            self.scope()?.is_filtering = true;
            let condition = self.condition(!self.is_negated && (usage == Usage::Statement || has_limit))?;
            self.context.access.hints.anti_join = self.scope()?.left_join_column.filter(|_| condition.rejects_matches);
            self.scope()?.is_filtering = false;
        }
        if let (Some(from), [Relation { name, source: Source::Table(table), .. }]) =
            (from, &self.scope()?.relations[..])
        {
            let (table, alias) = (*table, name.clone());
            self.seek_minimum((table, &alias), results, from + 1..after_from)?;
        }
        if self.accept(TK_GROUP) && self.accept(TK_BY) {
            self.context.access.has_groups = true;
            self.scope()?.is_aggregate = true;
            self.expressions()?;
        }
        if self.accept(TK_HAVING) {
            self.expression()?;
        }
        while self.accept(TK_WINDOW) || self.accept(TK_COMMA) {
            self.at += 2;
            self.window()?;
        }
        Ok(())
    }

    fn limit(&mut self) -> Step {
        if self.accept(TK_LIMIT) {
            let mut terms = self.expressions()?;
            if self.accept(TK_OFFSET) {
                terms.push(self.expression()?);
            }
            self.note_limit(&terms)?;
        }
        Ok(())
    }

    fn values(&mut self, usage: Usage, output: &mut Output) -> Step {
        while self.accept(TK_LP) {
            let row = self.expressions()?;
            self.add_row(output, usage, (1..=MAX_COLUMNS).map(|number| format!("column{number}").into()), row)?;
            self.expect(TK_RP)?;
            self.accept(TK_COMMA);
        }
        Ok(())
    }

    fn add_row(
        &mut self,
        output: &mut Output,
        usage: Usage,
        names: impl Iterator<Item = Rc<str>>,
        mut row: Vec<Operand>,
    ) -> Step {
        for ((_, ty), operand) in output.columns.iter_mut().zip(&row) {
            let reference =
                if usage == Usage::Table { self.unite(ty.reference, operand.ty.reference)? } else { ty.reference };
            *ty = Type { reference, ..ty.union(operand.ty) };
        }
        if output.columns.is_empty() {
            output.columns = row.iter().zip(names).map(|(operand, name)| (name, operand.ty)).collect();
        }
        if usage == Usage::Operand {
            self.edits.memory.grow((row.len() + 1) * size_of::<Operand>())?;
            output.rows.push(if row.len() == 1 {
                row.remove(0)
            } else {
                Operand { elements: row, ..Operand::default() }
            });
        }
        Ok(())
    }

    fn results(&mut self, usage: Usage, is_ordered: bool) -> Step<Vec<(Rc<str>, Operand)>> {
        let tokens = self.tokens;
        let mut results: Vec<(Rc<str>, Operand)> = Vec::new();
        let mut row_id_alias = None;
        loop {
            let last = tokens.qualified_end(self.at);
            if tokens.kind(last) == TK_STAR {
                self.context.access.has_star = true;
                let qualifier = (last > self.at).then(|| tokens.name(last - 2));
                self.expand_star(qualifier.as_deref(), is_ordered, &mut results)?;
                self.at = last + 1;
            } else {
                let earlier_uses = self.context.hidden_row_id_uses;
                self.scope()?.column_tokens = Some(Vec::new());
                let operand = self.expression()?;
                let column_tokens = self.scope()?.column_tokens.take().unwrap_or_default();
                // SQLite has no such result, and so says nothing about its alias.
                let reads_hidden_row_id = operand.ty.is_hidden_row_id || self.context.hidden_row_id_uses > earlier_uses;
                if usage != Usage::Operand {
                    self.collate_if_nocase(&operand)?;
                }
                if is_ordered && operand.ty.sorting_rule().is_some() && !operand.ty.is_volatile {
                    let copy = self.edits.copy(&operand.range)?;
                    self.scope()?.sortable.insert(results.len(), copy);
                }
                let name = self.result_name(&operand.range, usage)?;
                if self.at > operand.range.end && name.eq_ignore_ascii_case("row_id") && !reads_hidden_row_id {
                    row_id_alias.get_or_insert_with(|| RowIdAlias { expression: operand.clone(), column_tokens });
                }
                results.push((name, operand));
            }
            if results.len() > MAX_COLUMNS {
                return Err(Stop::Syntax);
            } else if !self.accept(TK_COMMA) {
                let is_returning = results.first().is_some_and(|(name, _)| **name == *DELETED_ID);
                let is_ignored = self.context.row_id_aliases == RowIdAliases::Ignored;
                self.scope()?.row_id_alias = row_id_alias.filter(|_| !is_returning && !is_ignored);
                return Ok(results);
            }
        }
    }

    /// Adds the results of a `*`.
    fn expand_star(
        &mut self,
        qualifier: Option<&str>,
        is_ordered: bool,
        results: &mut Vec<(Rc<str>, Operand)>,
    ) -> Step {
        let Scope { relations, sortable, .. } = self.scope()?;
        for relation in relations.iter() {
            let columns = relation.columns().into_iter().filter(|(name, _)| match qualifier {
                Some(qualifier) => relation.name.eq_ignore_ascii_case(qualifier),
                None => relation.joined.is_empty() || !relation.joined.contains(&name.to_ascii_lowercase()),
            });
            for (name, ty) in columns {
                if is_ordered && ty.sorting_rule().is_some() && !name.is_empty() {
                    let is_joined = relations.iter().any(|other| other.joined.contains(&name.to_ascii_lowercase()));
                    let is_unique =
                        relations.len() == 1 || relation.name.is_empty() || is_joined && qualifier.is_none();
                    let table = if is_unique { String::new() } else { quoted(&relation.name) + "." };
                    sortable.insert(results.len(), table + &quoted(&name));
                }
                let ty = Type { collation: ty.collation.outside(Collation::Declared), ..ty };
                results.push((name, Operand::new(0..0, ty)));
            }
        }
        Ok(())
    }

    /// The name of the result column with these tokens. Without an alias SQLite takes its text, so an edited one gets an
    /// alias.
    fn result_name(&mut self, range: &Range<usize>, usage: Usage) -> Step<Rc<str>> {
        let (tokens, inner) = (self.tokens, self.tokens.without_parentheses(range.clone()));
        if let Some(alias) = self.alias() {
            return Ok(alias.into());
        }
        // A statement's `rowid` has the name of its key.
        let last = tokens.qualified_end(inner.start);
        if last + 1 == inner.end && tokens.is_any(last, &ROWID_NAMES) {
            if usage == Usage::Table && self.edits.has_any(range.clone()) {
                self.edits.wrap(range, "", &format!(" AS {}", tokens.text(last)))?;
            }
            if usage != Usage::Table {
                return Ok(Rc::default());
            }
        } else if last + 1 == inner.end
            && tokens.is_any(last, &["row_id"])
            && (tokens.name(last) == "row_id" && self.has_declared_row_id() || self.edits.has_any(range.clone()))
        {
            self.edits.wrap(range, "", " AS row_id")?;
        } else if usage != Usage::Operand && self.edits.has_any(range.clone()) {
            let text = tokens.source[tokens.bytes(range.start).start..tokens.bytes(range.end).start].trim_ascii_end();
            self.edits.wrap(range, "", &format!(" AS {}", quoted(text)))?;
        }
        Ok(if last + 1 == inner.end && tokens.is_word(last) { tokens.name(last).into() } else { Rc::default() })
    }

    pub(super) fn alias(&mut self) -> Option<String> {
        let is_alias = self.accept(TK_AS)
            || match self.peek() {
                TK_FROM | TK_JOIN | TK_JOIN_KW | TK_ON | TK_USING | TK_INDEXED | TK_NOT => false,
                TK_WINDOW => self.tokens.kind(self.at + 2) != TK_AS,
                kind => kind == TK_STRING || self.tokens.is_word(self.at) && !begins_clause(kind),
            };
        self.at += usize::from(is_alias);
        is_alias.then(|| self.tokens.name(self.at - 1).into_owned())
    }

    /// The definition of a window, in its parentheses.
    pub(super) fn window(&mut self) -> Step {
        let inside = self.tokens.inside(self.at).ok_or(Stop::Syntax)?;
        // The name of another window may come first, and a frame has only constants.
        self.at = inside.start + usize::from(self.tokens.kind(inside.start + 2) == TK_BY && inside.len() > 2);
        if self.accept(TK_PARTITION) && self.accept(TK_BY) {
            self.expressions()?;
        }
        self.inner_order_by()?;
        self.at = inside.end + 1;
        Ok(())
    }

    /// The `ORDER BY` of a window or an aggregate, if one follows.
    pub(super) fn inner_order_by(&mut self) -> Step {
        self.order_by(false)?.iter().try_for_each(|term| self.sort_by_expression(term))
    }

    /// The terms of an `ORDER BY`, if one follows.
    fn order_by(&mut self, is_of_select: bool) -> Step<Vec<Operand>> {
        let (mut terms, mut has_term) = (Vec::new(), self.accept(TK_ORDER) && self.accept(TK_BY));
        self.context.access.hints.has_order_by |= has_term;
        while has_term && terms.len() <= MAX_COLUMNS {
            let term = self.expression()?;
            if is_of_select && self.is_row_id_result(&term.range) {
                self.edits.clear(term.range.clone());
            }
            if is_of_select {
                self.order_by_index(&term)?;
            }
            terms.push(term);
            let _ = self.accept(TK_ASC) || self.accept(TK_DESC);
            self.at += if self.peek() == TK_NULLS { 2 } else { 0 };
            has_term = self.accept(TK_COMMA);
        }
        Ok(terms)
    }
}
