//! Analyzes the clauses of a query, and resolves the names of columns by SQLite's rules of scope.

use std::collections::HashMap;
use std::ops::Range;
use std::rc::Rc;

use sqlite3_parser::dialect::TokenType::*;

use super::analyzer::{Analyzer, Step, Stop};
use super::row_id::{DELETED_ID, RowIdAliases};
use super::scope::{Column, Columns, ROWID_NAMES, Relation, RowIdAlias, Scope, Source};
use super::types::{Collation, Operand, Type};
use crate::text::quoted;
use crate::text::tree::{self, Core, Expr, Query, ResultColumn, Select, SetOperator, Window};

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
pub(super) struct CommonTable<'a> {
    definition: &'a tree::CommonTable<'a>,
    /// Whether its analysis has yet to begin.
    is_pending: bool,
    columns: Columns,
}

/// A common table by the position of its WITH and its name.
type CommonTableKey<'n> = (usize, &'n str);

/// The columns under other names, as far as there are any.
pub(super) fn renamed(columns: &[Column], mut names: impl Iterator<Item = Rc<str>>) -> Columns {
    columns.iter().map(|(name, ty)| (names.next().unwrap_or_else(|| name.clone()), *ty)).collect()
}

impl<'a, 'c> Analyzer<'a, 'c> {
    pub(super) fn scope(&mut self) -> Step<&mut Scope<'c>> {
        self.scopes.last_mut().ok_or(Stop::Invalid)
    }

    /// A whole query, which may be that of the common table `defined`.
    pub(super) fn query(
        &mut self,
        query: &'a Query<'a>,
        usage: Usage,
        defined: Option<CommonTableKey<'_>>,
    ) -> Step<Output> {
        self.descend(|this| {
            let outer = this.common_tables.len();
            this.with(query.with)?;
            let output = this.parts(query, usage, defined)?;
            let terms = this.order_by(query.order_by, true)?;
            if let [first, .., last] = query.parts {
                // A recursive query has to stay a compound, and the results of an operand may still be edited.
                let may_enclose = defined.is_none() && usage != Usage::Operand;
                this.sort_compound(&terms, &output.columns, may_enclose.then_some(first.range.start..last.range.end))?;
            } else {
                this.sort_select(&terms, &output.columns)?;
            }
            if !query.limit.is_empty() {
                let terms = this.expressions(query.limit)?;
                this.note_limit(&terms)?;
            }
            this.scopes.pop();
            this.common_tables.truncate(outer);
            this.edits.memory.grow(2 * size_of_val(&output.columns[..]))?;
            Ok(output)
        })
    }

    /// The parts of a query. The scope of the first stays open, for `ORDER BY`.
    fn parts(&mut self, query: &'a Query<'a>, usage: Usage, defined: Option<CommonTableKey<'_>>) -> Step<Output> {
        let tokens = self.tokens;
        let is_set = usage == Usage::Operand && matches!(tokens.previous(query.range.start - 1), TK_EXISTS | TK_IN);
        let mut output = Output::default();
        let mut first_scope = None;
        for (number, part) in (1..).zip(query.parts) {
            self.scopes.push(Scope::default());
            self.context.access.selects += 1;
            let ending = (number == query.parts.len()).then_some(query);
            self.negated(part.operator == SetOperator::Except, |this| match part.core {
                Core::Select(select) => this.select(select, ending, usage, &mut output),
                Core::Values(rows) => this.values(rows, usage, &mut output),
            })?;
            self.note_row_order(is_set && tokens.kind(part.range.end) == TK_RP);
            first_scope = first_scope.or(self.scopes.pop());
            // A recursive query reads the rows of its first part.
            if let Some(table) = defined.and_then(|(level, name)| self.common_tables[level].get_mut(name)) {
                let names = table.definition.columns.clone().step_by(2).map(|at| tokens.name(at).into());
                table.columns = renamed(&output.columns, names);
            }
        }
        self.scopes.extend(first_scope);
        Ok(output)
    }

    fn with(&mut self, definitions: &'a [tree::CommonTable<'a>]) -> Step {
        if definitions.is_empty() {
            return Ok(());
        }
        let tokens = self.tokens;
        let name = |definition: &tree::CommonTable<'_>| tokens.name(definition.name).to_ascii_lowercase();
        let mut tables = HashMap::new();
        for definition in definitions {
            let name = name(definition);
            self.edits.memory.grow(4 * size_of::<CommonTable<'_>>() + 2 * name.len())?;
            tables.insert(name, CommonTable { definition, is_pending: true, columns: Columns::default() });
        }
        self.common_tables.push(tables);
        definitions.iter().try_for_each(|definition| self.common_table(&name(definition)).map(drop))
    }

    /// The columns of the common table with this name, if there is one. An earlier one may read it.
    pub(super) fn common_table(&mut self, name: &str) -> Step<Option<Columns>> {
        let Some(level) = self.common_tables.iter().rposition(|tables| tables.contains_key(name)) else {
            return Ok(None);
        };
        if let Some(table) = self.common_tables[level].get_mut(name).filter(|table| table.is_pending) {
            table.is_pending = false;
            let query = table.definition.query;
            let inner = self.common_tables.split_off(level + 1);
            self.query(query, Usage::Table, Some((level, name)))?;
            self.common_tables.extend(inner);
        }
        Ok(self.common_tables[level].get(name).map(|table| table.columns.clone()))
    }

    /// One part of a query. If it is the last, `ending` is that query, whose `ORDER BY` and `LIMIT` follow it.
    fn select(
        &mut self,
        select: &'a Select<'a>,
        ending: Option<&Query<'_>>,
        usage: Usage,
        output: &mut Output,
    ) -> Step {
        self.context.access.hints.has_distinct |= select.is_distinct;
        let mut join_conditions = Vec::new();
        self.joins(select.from, &mut join_conditions)?;
        let is_ordered = ending.is_some_and(|query| !query.order_by.is_empty());
        let (names, row): (Vec<_>, Vec<_>) = self.results(select.results, usage, is_ordered)?.into_iter().unzip();
        self.scope()?.results = names.iter().cloned().zip(row.iter().map(|operand| operand.ty)).collect();
        self.add_row(output, usage, names.into_iter(), row)?;
        // These may use the names of all tables and results.
        for condition in join_conditions {
            self.expression(condition)?;
        }
        if let Some(condition) =
            select.from.last().filter(|join| join.operator.is_left).and_then(|join| join.on.as_ref())
        {
            self.scope()?.left_join_column = self.left_join_column(condition.range.clone());
        }
        if let Some(filter) = &select.filter {
            let has_limit = ending.is_some_and(|query| !query.limit.is_empty());
            self.scope()?.is_filtering = true;
            let condition = self.condition(filter, !self.is_negated && (usage == Usage::Statement || has_limit))?;
            self.context.access.hints.anti_join = self.scope()?.left_join_column.filter(|_| condition.rejects_matches);
            self.scope()?.is_filtering = false;
        }
        if let [Relation { name, source: Source::Table(table), .. }] = &self.scope()?.relations[..] {
            let (table, alias) = (*table, name.clone());
            self.seek_minimum((table, &alias), select)?;
        }
        if !select.group_by.is_empty() {
            self.context.access.has_groups = true;
            self.scope()?.is_aggregate = true;
            self.expressions(select.group_by)?;
        }
        if let Some(having) = &select.having {
            self.expression(having)?;
        }
        select.windows.iter().try_for_each(|window| self.window(window))
    }

    fn values(&mut self, rows: &'a [&'a [Expr<'a>]], usage: Usage, output: &mut Output) -> Step {
        for row in rows {
            let row = self.expressions(row)?;
            self.add_row(output, usage, (1..=MAX_COLUMNS).map(|number| format!("column{number}").into()), row)?;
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

    fn results(
        &mut self,
        columns: &'a [ResultColumn<'a>],
        usage: Usage,
        is_ordered: bool,
    ) -> Step<Vec<(Rc<str>, Operand)>> {
        let mut results: Vec<(Rc<str>, Operand)> = Vec::new();
        let mut row_id_alias = None;
        for ResultColumn { range, value, alias } in columns {
            if let Some(value) = value {
                let earlier_uses = self.context.hidden_row_id_uses;
                self.scope()?.column_tokens = Some(Vec::new());
                let operand = self.expression(value)?;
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
                let name: Rc<str> = match alias {
                    Some(alias) => self.tokens.name(*alias).into(),
                    None => self.result_name(&operand.range, usage)?,
                };
                if alias.is_some() && name.eq_ignore_ascii_case("row_id") && !reads_hidden_row_id {
                    row_id_alias.get_or_insert_with(|| RowIdAlias { expression: operand.clone(), column_tokens });
                }
                results.push((name, operand));
            } else {
                self.context.access.has_star = true;
                let qualifier = (range.len() > 1).then(|| self.tokens.name(range.end - 3));
                self.expand_star(qualifier.as_deref(), is_ordered, &mut results)?;
            }
            if results.len() > MAX_COLUMNS {
                return Err(Stop::Invalid);
            }
        }
        let is_returning = results.first().is_some_and(|(name, _)| **name == *DELETED_ID);
        let is_ignored = self.context.row_id_aliases == RowIdAliases::Ignored;
        self.scope()?.row_id_alias = row_id_alias.filter(|_| !is_returning && !is_ignored);
        Ok(results)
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

    /// The name of the result column with these tokens, which has no alias. SQLite takes its text, so an edited one gets
    /// an alias.
    fn result_name(&mut self, range: &Range<usize>, usage: Usage) -> Step<Rc<str>> {
        let (tokens, inner) = (self.tokens, self.tokens.without_parentheses(range.clone()));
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

    pub(super) fn window(&mut self, window: &'a Window<'a>) -> Step {
        self.expressions(window.partition_by)?;
        self.inner_order_by(window.order_by)
    }

    /// The `ORDER BY` of a window or an aggregate.
    pub(super) fn inner_order_by(&mut self, terms: &'a [Expr<'a>]) -> Step {
        self.order_by(terms, false)?.iter().try_for_each(|term| self.sort_by_expression(term))
    }

    fn order_by(&mut self, terms: &'a [Expr<'a>], is_of_select: bool) -> Step<Vec<Operand>> {
        if terms.len() > MAX_COLUMNS {
            return Err(Stop::Invalid);
        }
        self.context.access.hints.has_order_by |= !terms.is_empty();
        let mut operands = Vec::new();
        for term in terms {
            let term = self.expression(term)?;
            if is_of_select {
                if self.is_row_id_result(&term.range) {
                    self.edits.clear(term.range.clone());
                }
                self.order_by_index(&term)?;
            }
            operands.push(term);
        }
        Ok(operands)
    }
}
