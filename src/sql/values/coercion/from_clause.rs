//! Follows the tables and joins of a FROM, and adds them to the scope.

use std::collections::HashSet;

use sqlite3_parser::dialect::TokenType::*;

use super::analyzer::{Analyzer, Step, Stop};
use super::scope::{Relation, Source};
use super::select::{MAX_COLUMNS, Usage, begins_clause};
use super::types::{Kind, Type};
use crate::catalog;
use crate::text::Tokens;

/// SQLite's limit on the tables of a FROM.
const MAX_RELATIONS: usize = 200;

/// The token after the `ON` condition that begins at `start`.
fn join_condition_end(tokens: &Tokens<'_>, start: usize) -> usize {
    let is_end = |at: &usize| match tokens.kind(*at) {
        TK_JOIN_KW => tokens.previous(*at) != TK_DOT && matches!(tokens.kind(at + 1), TK_JOIN | TK_JOIN_KW),
        TK_WINDOW => tokens.kind(at + 2) == TK_AS,
        kind => begins_clause(kind) || matches!(kind, TK_JOIN | TK_COMMA | TK_RP | TK_SEMI),
    };
    tokens.top_level(start..tokens.len()).find(is_end).unwrap_or(tokens.len())
}

impl<'c> Analyzer<'_, 'c> {
    /// The items of a FROM, which are added to the scope.
    pub(super) fn joins(&mut self) -> Step {
        let (tokens, mut is_natural) = (self.tokens, false);
        let mut is_left = false;
        loop {
            let first = self.scope()?.relations.len();
            self.descend(Self::relation)?;
            let mut joined = HashSet::new();
            self.scope()?.left_join = None;
            if self.accept(TK_ON) {
                let end = join_condition_end(tokens, self.at);
                let start = std::mem::replace(&mut self.at, end);
                self.scope()?.join_conditions.push(start);
                self.scope()?.left_join = is_left.then_some(start);
            } else if self.accept(TK_USING) {
                let names = tokens.inside(self.at).ok_or(Stop::Syntax)?;
                self.at = names.end + 1;
                joined.extend(names.step_by(2).take(MAX_COLUMNS).map(|at| tokens.name(at).to_ascii_lowercase()));
            }
            for name in &joined {
                self.note_hidden_column(None, name, true);
            }
            let has_declared_row_id = joined.contains("row_id") && self.has_declared_row_id();
            let (left, right) = self.scope()?.relations.split_at_mut(first);
            // SQLite takes the leftmost column of that name, even a hidden one.
            let mut namesakes = left.iter().filter_map(|relation| Some((relation, relation.column("row_id")?)));
            if joined.contains("row_id")
                && let Some((first, ty)) = namesakes.next()
                && first.hides_row_id()
                && (has_declared_row_id || ty.is_hidden_row_id && namesakes.any(|(_, ty)| !ty.is_hidden_row_id))
            {
                return Err(super::scope::ambiguous("row_id").hint("join with ON").into());
            }
            let is_shared = |name: &str| left.iter().any(|relation| relation.column(name).is_some());
            for relation in right.iter_mut().filter(|_| is_natural || !joined.is_empty()) {
                let names = relation.columns().into_iter().map(|(name, _)| name.to_ascii_lowercase());
                relation.joined.extend(names.filter(|name| joined.contains(name) || is_natural && is_shared(name)));
            }
            let names = right.iter().flat_map(|relation| &relation.joined);
            let namesakes =
                names.map(|name| left.iter().chain(&*right).filter_map(|relation| relation.column(name)).collect());
            let namesakes: Vec<Vec<Type>> = namesakes.collect();
            namesakes.iter().for_each(|columns| self.join_by_name(columns));
            is_natural = false;
            is_left = false;
            while self.accept(TK_JOIN_KW) {
                is_natural |= tokens.is_any(self.at - 1, &["natural"]);
                is_left |= tokens.is_any(self.at - 1, &["left"]);
                self.context.access.has_right_join |= tokens.is_any(self.at - 1, &["right", "full"]);
            }
            self.context.access.hints.has_join |= self.peek() == TK_JOIN;
            if first >= MAX_RELATIONS || !(self.accept(TK_JOIN) || self.accept(TK_COMMA)) {
                return Ok(());
            }
        }
    }

    fn relation(&mut self) -> Step {
        self.context.access.relations += 1;
        let (name, source) = if !self.accept(TK_LP) {
            self.named_source()?
        } else if self.is_select(self.at) {
            // It does not see the other items of this FROM.
            let scope = std::mem::take(self.scope()?);
            let columns = self.select(Usage::Table, None)?.columns;
            *self.scope()? = scope;
            self.expect(TK_RP)?;
            (String::new(), Source::Derived(columns.into()))
        } else {
            let first = self.scope()?.relations.len();
            self.scope()?.has_nested_join = true;
            self.joins()?;
            self.expect(TK_RP)?;
            if let Some(alias) = self.alias() {
                self.scope()?.relations[first..].iter_mut().for_each(|relation| relation.name.clone_from(&alias));
            }
            return Ok(());
        };
        let name = self.alias().unwrap_or(name);
        self.at += match self.peek() {
            // SQLite knows no index of a virtual table.
            TK_INDEXED if self.tokens.kind(self.at + 1) == TK_BY && self.at + 3 <= self.tokens.len() => {
                (self.at..self.at + 3).try_for_each(|token| self.edits.replace(token, String::new()))?;
                3
            }
            TK_NOT => 2,
            _ => 0,
        };
        let relation = Relation { name, source, joined: HashSet::new(), end: self.at };
        self.scope()?.relations.push(relation);
        Ok(())
    }

    /// A table, view, common table or table function.
    fn named_source(&mut self) -> Step<(String, Source<'c>)> {
        let last = self.tokens.qualified_end(self.at);
        let (name, has_schema) = (self.tokens.name(last).to_ascii_lowercase(), last > self.at);
        self.at = last + 1;
        if self.accept(TK_LP) && !self.accept(TK_RP) {
            let called = self.context.by_name.get(&name).map(|table| table.id);
            self.context.access.searched.extend(called);
            self.expressions()?;
            self.expect(TK_RP)?;
        }
        let common = if has_schema { None } else { self.common_table(&name)? };
        let source = match (common, self.context.by_name.get(&name).copied()) {
            (Some(columns), _) => Source::Derived(columns),
            (None, Some(table)) => match table.view() {
                Some(view) => Source::Derived(self.context.view_columns(table.id, view)?),
                None => Source::Table(table),
            },
            (None, None) if let Some(relation) = catalog::Relation::named(&name) => {
                Source::Derived(relation.columns().map(|(name, _)| (name.into(), Type::default())).collect())
            }
            (None, None) if name.ends_with("_docsize") => Source::Derived(
                ["id", "sz"].map(|name| (name.into(), Type { has_affinity: true, ..Type::new(Kind::Dynamic) })).into(),
            ),
            (None, None) if name == crate::vector::TOP_K => {
                Source::Derived([("id".into(), Type { has_affinity: true, ..Type::new(Kind::Number) })].into())
            }
            // The other table functions are `json_each` and its like.
            (None, None) => {
                let names = ["key", "value", "type", "atom", "id", "parent", "fullkey", "path"];
                Source::Derived(
                    names.map(|name| (name.into(), Type { has_affinity: true, ..Type::new(Kind::Dynamic) })).into(),
                )
            }
        };
        Ok((name, source))
    }

    /// The type of the first column of the table in `x IN table`.
    pub(super) fn table_operand(&mut self) -> Step<Type> {
        self.context.access.selects += 1;
        let (name, source) = self.named_source()?;
        let relation = Relation { name, source, joined: HashSet::new(), end: self.at };
        Ok(relation.columns().first().map(|(_, ty)| *ty).unwrap_or_default())
    }
}
