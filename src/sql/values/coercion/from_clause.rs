//! Adds the tables and joins of a FROM to the scope.

use std::collections::HashSet;

use sqlite3_parser::dialect::TokenType::TK_INDEXED;

use super::analyzer::{Analyzer, Step, Stop};
use super::scope::{Relation, Source};
use super::select::{MAX_COLUMNS, Usage};
use super::types::{Kind, Type};
use crate::catalog;
use crate::text::tree::{self, Expr, Join, TableName};

/// SQLite's limit on the tables of a FROM.
const MAX_RELATIONS: usize = 200;

impl<'a, 'c> Analyzer<'a, 'c> {
    /// Adds the items of a FROM to the scope, and their `ON` to `conditions`.
    pub(super) fn joins(&mut self, joins: &'a [Join<'a>], conditions: &mut Vec<&'a Expr<'a>>) -> Step {
        for join in joins {
            self.context.access.has_right_join |= join.operator.is_right_or_full;
            self.context.access.hints.has_join |= join.operator.has_keyword;
            let first = self.scope()?.relations.len();
            if first > MAX_RELATIONS {
                return Err(Stop::Invalid);
            }
            self.descend(|this| this.relation(join, conditions))?;
            conditions.extend(&join.on);
            if join.using.is_some() || join.operator.is_natural {
                self.join_namesakes(join, first)?;
            }
        }
        Ok(())
    }

    /// Pairs the columns of `USING` or `NATURAL`. The relations from the position `first` on are the right side.
    fn join_namesakes(&mut self, join: &Join<'_>, first: usize) -> Step {
        let names = join.using.clone().unwrap_or_default().step_by(2).take(MAX_COLUMNS);
        let joined: HashSet<String> = names.map(|at| self.tokens.name(at).to_ascii_lowercase()).collect();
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
        let is_shared = |name: &str| join.operator.is_natural && left.iter().any(|own| own.column(name).is_some());
        for relation in right.iter_mut() {
            let names = relation.columns().into_iter().map(|(name, _)| name.to_ascii_lowercase());
            relation.joined.extend(names.filter(|name| joined.contains(name) || is_shared(name)));
        }
        let names = right.iter().flat_map(|relation| &relation.joined);
        let namesakes =
            names.map(|name| left.iter().chain(&*right).filter_map(|relation| relation.column(name)).collect());
        let namesakes: Vec<Vec<Type>> = namesakes.collect();
        namesakes.iter().for_each(|columns| self.join_by_name(columns));
        Ok(())
    }

    fn relation(&mut self, join: &'a Join<'a>, conditions: &mut Vec<&'a Expr<'a>>) -> Step {
        self.context.access.relations += 1;
        let alias = join.alias.map(|alias| self.tokens.name(alias).into_owned());
        let (name, source) = match join.source {
            tree::Source::Table(table) => self.named_source(table)?,
            tree::Source::Query(query) => {
                // It does not see the other items of this FROM.
                let scope = std::mem::take(self.scope()?);
                let columns = self.query(query, Usage::Table, None)?.columns;
                *self.scope()? = scope;
                (String::new(), Source::Derived(columns.into()))
            }
            tree::Source::Nested(joins) => {
                let first = self.scope()?.relations.len();
                self.scope()?.has_nested_join = true;
                self.joins(joins, conditions)?;
                if let Some(alias) = alias {
                    self.scope()?.relations[first..].iter_mut().for_each(|relation| relation.name.clone_from(&alias));
                }
                return Ok(());
            }
        };
        // SQLite knows no index of a virtual table.
        if self.tokens.kind(join.index_hint.start) == TK_INDEXED {
            join.index_hint.clone().try_for_each(|token| self.edits.replace(token, String::new()))?;
        }
        let relation =
            Relation { name: alias.unwrap_or(name), source, joined: HashSet::new(), end: join.index_hint.end };
        self.scope()?.relations.push(relation);
        Ok(())
    }

    fn named_source(&mut self, table: &'a TableName<'a>) -> Step<(String, Source<'c>)> {
        let name = self.tokens.name(table.name).to_ascii_lowercase();
        if let Some(arguments) = table.arguments.filter(|arguments| !arguments.is_empty()) {
            let called = self.context.by_name.get(&name).map(|table| table.id);
            self.context.access.searched.extend(called);
            self.expressions(arguments)?;
        }
        let common = if table.is_common { self.common_table(&name)? } else { None };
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
    pub(super) fn table_operand(&mut self, table: &'a TableName<'a>) -> Step<Type> {
        self.context.access.selects += 1;
        let (name, source) = self.named_source(table)?;
        let relation = Relation { name, source, joined: HashSet::new(), end: table.name + 1 };
        Ok(relation.columns().first().map(|(_, ty)| *ty).unwrap_or_default())
    }
}
