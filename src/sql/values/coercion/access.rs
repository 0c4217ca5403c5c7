//! Records how a statement and its views use their tables, for plans and for full-text indexes.
//!
//! If the analysis of any text stops early, every column may be compared in any way, and every table may be searched.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use sqlite3_parser::dialect::TokenType::TK_COMMA;

use super::analyzer::{Analyzer, Context, Step};
use super::collation::COMPARED_AS_TEXT;
use super::scope::{Relation, Source};
use super::types::{Collation, ColumnRef, Kind, Operand, Reference, Type};
use crate::plan::{PlanHints, VtabColumn};
use ddb_model::{ColumnType, Table, Value};

/// The number of rows for a limit or offset that is not a literal.
const ASSUMED_LIMIT: f64 = 50.0;

/// What is collected until the hints can be completed.
#[derive(Default)]
pub(super) struct Access {
    pub(super) hints: PlanHints,
    pub(super) is_incomplete: bool,
    /// The number of SELECTs. `VALUES` and `IN table` count as one each.
    pub(super) selects: usize,
    /// The number of items in all FROMs.
    pub(super) relations: usize,
    pub(super) has_groups: bool,
    pub(super) has_call: bool,
    pub(super) has_or: bool,
    pub(super) has_min_or_max: bool,
    pub(super) has_star: bool,
    pub(super) has_right_join: bool,
    /// For each column that is named, how often that is not on the left of `<`, `BETWEEN` and their like.
    pub(super) unbounded_uses: BTreeMap<ColumnRef, isize>,
    /// The tokens and columns of the latest `a = b`.
    pub(super) equijoin: Option<(Range<usize>, [ColumnRef; 2])>,
    /// The ids of the tables that are used as only FTS5 allows, and of those with a column before `LIKE` or `GLOB`.
    pub(super) searched: BTreeSet<u32>,
    with_patterns: BTreeSet<u32>,
    /// The columns of each `Reference::Compound`.
    compounds: Vec<BTreeSet<ColumnRef>>,
}

impl Context<'_> {
    /// Takes the hints, after `rewrite`.
    pub(crate) fn take_hints(&mut self) -> PlanHints {
        let mut hints = std::mem::take(&mut self.access.hints);
        let access = &self.access;
        hints.compared = std::mem::take(&mut self.compared);
        hints.anti_join = hints.anti_join.filter(|_| access.selects == 1 && !access.is_incomplete);
        if access.is_incomplete {
            hints.row_value_columns = self.columns(Reference::Unknown);
            hints.compared.with_numeric_columns.extend(&hints.row_value_columns);
            hints.compared.with_numeric_bounds.extend(&hints.row_value_columns);
            hints.with_collated_subquery.extend(&hints.row_value_columns);
            hints.hides_order.clear();
            return PlanHints { has_join: true, casts_constants: true, has_distinct: true, ..hints };
        }
        hints.has_one_table = access.relations == 1;
        hints.groups_without_limit = access.has_groups && hints.limit.is_none();
        if access.has_min_or_max && !access.has_groups {
            hints.limit = Some(1.0);
        }
        if !access.has_star {
            let uses = &access.unbounded_uses;
            hints.only_bounded = uses.iter().filter(|(_, count)| **count == 0).map(|(column, _)| *column).collect();
            hints.ignores_duplicates = (hints.has_distinct || access.has_groups)
                && (access.selects, access.relations) == (1, 1)
                && !access.has_call
                && uses.keys().all(|(_, column)| *column != VtabColumn::RowId);
        }
        hints
    }

    /// Whether the statement may use more of an FTS5 table than its rows. An index of trigrams also serves patterns.
    pub(crate) fn searches(&self, table: &Table, has_trigrams: bool) -> bool {
        let Access { is_incomplete, searched, with_patterns, .. } = &self.access;
        *is_incomplete || searched.contains(&table.id) || has_trigrams && with_patterns.contains(&table.id)
    }

    /// The columns that a reference may stand for.
    pub(super) fn columns(&self, reference: Reference) -> BTreeSet<ColumnRef> {
        let mut columns = BTreeSet::new();
        match reference {
            Reference::None => {}
            Reference::Column(column) => columns.extend([column]),
            Reference::Compound(number) => columns.extend(&self.access.compounds[number]),
            Reference::Unknown => {
                for table in self.tables {
                    let all = (0..table.columns.len()).map(VtabColumn::Column).chain([VtabColumn::RowId]);
                    columns.extend(all.map(|column| (table.id, column)));
                }
            }
        }
        columns
    }
}

impl Analyzer<'_, '_> {
    /// The reference of a compound's column. SQLite passes a condition on to each of its SELECTs.
    pub(super) fn unite(&mut self, first: Reference, second: Reference) -> Step<Reference> {
        if first == second {
            return Ok(first);
        }
        let columns = &self.context.columns(first) | &self.context.columns(second);
        self.edits.memory.grow((2 * columns.len() + 16) * size_of::<ColumnRef>())?;
        self.context.access.compounds.push(columns);
        Ok(Reference::Compound(self.context.access.compounds.len() - 1))
    }

    pub(super) fn count_use(&mut self, ty: Type, change: isize) {
        if let Reference::Column(column) = ty.reference {
            *self.context.access.unbounded_uses.entry(column).or_default() += change;
        }
    }

    /// Notes a value that is compared with one of the type `other`.
    pub(super) fn note_affinity(&mut self, ty: Type, other: Type, is_order: bool) {
        let is_cast = ty.kind == Kind::Stored(ColumnType::Any) && other.has_affinity && other.kind.is_number();
        if other.is_numeric_column || is_cast {
            let columns = self.context.columns(ty.reference);
            self.context.compared.with_numeric_bounds.extend(columns.iter().filter(|_| is_order));
            self.context.compared.with_numeric_columns.extend(columns);
        }
    }

    /// Notes columns that `USING` or `NATURAL` compares. They have no tokens to edit.
    pub(super) fn join_by_name(&mut self, columns: &[Type]) {
        self.warn_of_midnights(columns);
        let any = columns.iter().copied().reduce(Type::union).unwrap_or_default();
        for column in columns {
            self.context.compared.with_columns.extend(column.origin);
            self.note_affinity(*column, any, false);
            self.count_use(*column, 1);
            if column.collation.is_instant() && !columns[0].collation.is_instant() {
                self.warn(COMPARED_AS_TEXT);
            }
        }
    }

    /// Notes a column before `IN` if the `rows` of the subquery decide the collation.
    pub(super) fn note_subquery_collation(&mut self, left: Type, rows: &[Operand]) {
        let decides = |collation: Collation| {
            collation == Collation::Chosen || collation.is_instant() && !left.collation.is_instant()
        };
        if rows.iter().any(|row| decides(row.ty.collation)) {
            let columns = self.context.columns(left.reference);
            self.context.access.hints.with_collated_subquery.extend(columns);
        }
    }

    /// Notes the columns of a row value before `IN`, unless `rows` are listed, and have no affinity or collation.
    pub(super) fn note_row_value(&mut self, left: &Operand, rows: &[Operand], is_listed: bool) {
        let is_plain = |ty: Type| !ty.has_affinity && !ty.varies_by_row && ty.collation == Collation::Other;
        if !(is_listed && rows.iter().flat_map(|row| &row.elements).all(|element| is_plain(element.ty))) {
            for element in &left.elements {
                let columns = self.context.columns(element.ty.reference);
                self.context.access.hints.row_value_columns.extend(columns);
            }
        }
    }

    /// Notes a call that has no window, and so may be an aggregate.
    pub(super) fn note_aggregate(&mut self, name: &str, arguments: usize) {
        if let Some(scope) = self.scopes.last_mut() {
            scope.is_aggregate |= arguments <= 1 && matches!(name, "count" | "sum" | "total" | "avg" | "min" | "max");
            scope.lists_rows |= name.contains("group_") || name == "string_agg";
        }
    }

    /// Notes whether the current SELECT hides the order of its tables' rows. One that is used as a set does.
    pub(super) fn note_row_order(&mut self, is_set: bool) {
        let Some(scope) = self.scopes.last() else { return };
        let is_hidden = (is_set || scope.is_aggregate) && !scope.lists_rows;
        for relation in &scope.relations {
            if let Source::Table(table) = relation.source {
                *self.context.access.hints.hides_order.entry(table.id).or_insert(true) &= is_hidden;
            }
        }
    }

    /// Notes a limit with its offset. For `OR`, SQLite may unite several lookups, whose ties come in another order. All
    /// pages must agree on that choice, so their limits are hidden from SQLite and from plans.
    pub(super) fn note_limit(&mut self, terms: &[Operand]) -> Step {
        let count = |term: &Operand| match self.literal(term) {
            Some(Value::Int(number)) => number as f64,
            _ => ASSUMED_LIMIT,
        };
        let mut rows = terms.iter().map(count).sum::<f64>().max(1.0);
        let mut offset = match terms {
            [offset, limit] if self.tokens.previous(limit.range.start) == TK_COMMA => count(offset),
            [_, offset] => count(offset),
            _ => 0.0,
        };
        if self.context.access.has_or {
            (rows, offset) = (ASSUMED_LIMIT, 0.0);
            terms.iter().try_for_each(|term| self.edits.wrap(&term.range, " ifnull(", ", NULL)"))?;
        }
        let hints = &mut self.context.access.hints;
        if hints.limit.is_none_or(|least| rows < least) {
            (hints.limit, hints.offset) = (Some(rows), offset);
        }
        Ok(())
    }

    /// Notes the subject of `MATCH`, or else of a pattern.
    pub(super) fn note_search(&mut self, subject: Type, is_match: bool) {
        let columns = self.context.columns(subject.reference);
        let access = &mut self.context.access;
        let tables = if is_match { &mut access.searched } else { &mut access.with_patterns };
        tables.extend(columns.into_iter().map(|(table, _)| table));
    }

    /// Notes a name that may be a hidden column of FTS5, and returns whether its table is in scope.
    pub(super) fn note_hidden_column(&mut self, qualifier: Option<&str>, name: &str, is_resolved: bool) -> bool {
        let has_it = |table: &Table| {
            (name.eq_ignore_ascii_case("rank") || name.eq_ignore_ascii_case(&table.name)) && table.full_text().is_some()
        };
        let mut is_in_scope = false;
        for relation in self.scopes.iter().flat_map(|scope| &scope.relations) {
            if let Source::Table(table) = relation.source
                && has_it(table)
                && qualifier.is_none_or(|qualifier| relation.name.eq_ignore_ascii_case(qualifier))
            {
                self.context.access.searched.insert(table.id);
                is_in_scope = true;
            }
        }
        // A common table may name a column of the query that reads it.
        if !is_in_scope && !is_resolved {
            let tables = self.context.tables;
            self.context.access.searched.extend(tables.iter().filter(|table| has_it(table)).map(|table| table.id));
        }
        is_in_scope
    }

    /// The id of `t` and the position of `c`, if this condition of a final `LEFT JOIN t` is `t.c = u.d`, `c` holds
    /// integers, and the FROM has `t` only once.
    pub(super) fn left_join_column(&self, condition: Range<usize>) -> Option<(u32, usize)> {
        let scope = self.scopes.last().filter(|scope| !scope.has_nested_join && !self.context.access.has_right_join)?;
        let (range, columns) = self.context.access.equijoin.as_ref()?;
        let [others @ .., Relation { source: Source::Table(table), .. }] = &scope.relations[..] else { return None };
        let [left, right] = columns.map(|(id, column)| (id == table.id).then_some(column));
        let position = left.xor(right)?.position()?;
        (*range == self.tokens.without_parentheses(condition)
            && table.columns[position].kind.for_commands() == ColumnType::Int
            && !others.iter().any(|other| matches!(other.source, Source::Table(other) if other.id == table.id)))
        .then_some((table.id, position))
    }

    /// Whether a value is never null in the rows for which that join has found a match.
    pub(super) fn is_set_by_match(&self, ty: Type) -> bool {
        let Some((table, position)) = self.scopes.last().and_then(|scope| scope.left_join_column) else { return false };
        [VtabColumn::RowId, VtabColumn::Column(position)]
            .map(|column| Reference::Column((table, column)))
            .contains(&ty.reference)
    }
}
