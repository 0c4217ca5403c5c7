//! The grammar of queries: WITH, compounds, the clauses of a SELECT, and joins.

use std::ops::Range;

use sqlite3_parser::dialect::TokenType::*;

use super::nodes::{
    CommonTable, Core, Expr, Join, JoinOperator, Part, Query, ResultColumn, Select, SetOperator, Source, TableName,
};
use super::parser::{Parsed, Parser, Stop};

/// About the memory for a name in `Parser::common_tables`, besides its text.
const NAME_BYTES: usize = 96;

impl<'t> Parser<'t> {
    pub(super) fn query(&mut self, is_table: bool) -> Parsed<&'t Query<'t>> {
        let start = self.at;
        self.descend(|this| this.with(|this, with| this.query_after_with(start, with, is_table)))
    }

    /// A WITH, if one comes next, and then what `rest` parses.
    pub(super) fn with<T>(&mut self, rest: impl FnOnce(&mut Self, &'t [CommonTable<'t>]) -> Parsed<T>) -> Parsed<T> {
        if !self.accept(TK_WITH) {
            return rest(self, &[]);
        }
        self.accept(TK_RECURSIVE);
        // A common table may read a later one, so all names come first.
        let heads = self.list(Self::common_table_head)?;
        let tokens = self.tokens;
        let names = || heads.iter().map(|(name, ..)| tokens.name(*name).to_ascii_lowercase());
        self.reserve(heads.len() * NAME_BYTES)?;
        for name in names() {
            *self.common_tables.entry(name).or_default() += 1;
        }
        let mut tables = self.new_list();
        for (name, columns, open) in heads {
            self.at = *open;
            let query = self.in_parentheses(|this| this.query(true))?;
            tables.push(CommonTable { name: *name, columns: columns.clone(), query });
        }
        let parsed = rest(self, tables.into_bump_slice());
        for name in names() {
            self.common_tables.entry(name).and_modify(|count| *count -= 1);
        }
        parsed
    }

    /// The name and the columns of a common table, and the parenthesis before its query, which is skipped.
    fn common_table_head(&mut self) -> Parsed<(usize, Range<usize>, usize)> {
        let name = self.name()?;
        let columns = self.skip_parentheses().unwrap_or_default();
        self.expect(TK_AS)?;
        self.accept(TK_NOT);
        self.accept(TK_MATERIALIZED);
        let open = self.at;
        self.skip_parentheses().ok_or(Stop::Syntax)?;
        Ok((name, columns, open))
    }

    pub(super) fn query_after_with(
        &mut self,
        start: usize,
        with: &'t [CommonTable<'t>],
        is_table: bool,
    ) -> Parsed<&'t Query<'t>> {
        let mut parts = self.new_list();
        let mut next = Some(SetOperator::UnionAll);
        while let Some(operator) = next {
            let first = self.at;
            let core = self.core()?;
            parts.push(Part { range: first..self.at, operator, core });
            next = self.set_operator();
        }
        let order_by = self.order_by()?;
        let limit = self.limit()?;
        let parts = parts.into_bump_slice();
        let query = self.alloc(Query { range: start..self.at, is_table, with, parts, order_by, limit });
        self.queries.push(query);
        Ok(query)
    }

    fn set_operator(&mut self) -> Option<SetOperator> {
        if self.accept(TK_UNION) {
            Some(if self.accept(TK_ALL) { SetOperator::UnionAll } else { SetOperator::Union })
        } else if self.accept(TK_INTERSECT) {
            Some(SetOperator::Intersect)
        } else {
            self.accept(TK_EXCEPT).then_some(SetOperator::Except)
        }
    }

    pub(super) fn limit(&mut self) -> Parsed<&'t [Expr<'t>]> {
        let Some(first) = self.after(TK_LIMIT, Self::expression)? else { return Ok(&[]) };
        if !self.accept(TK_OFFSET) && !self.accept(TK_COMMA) {
            return Ok(self.alloc([first]));
        }
        let second = self.expression()?;
        Ok(self.alloc([first, second]))
    }

    fn core(&mut self) -> Parsed<Core<'t>> {
        if self.accept(TK_VALUES) {
            return self.list(Self::row).map(Core::Values);
        }
        self.expect(TK_SELECT)?;
        let is_distinct = self.accept(TK_DISTINCT);
        self.accept(TK_ALL);
        let results = self.results()?;
        let from = self.after(TK_FROM, Self::joins)?.unwrap_or_default();
        let filter = self.after(TK_WHERE, Self::condition)?;
        let group_by = self.after(TK_GROUP, |this| {
            this.expect(TK_BY)?;
            this.list(Self::expression)
        })?;
        let having = self.after(TK_HAVING, Self::expression)?;
        let windows = self.after(TK_WINDOW, |this| {
            this.list(|this| {
                this.name()?;
                this.expect(TK_AS)?;
                this.window()
            })
        })?;
        let (group_by, windows) = (group_by.unwrap_or_default(), windows.unwrap_or_default());
        Ok(Core::Select(self.alloc(Select { is_distinct, results, from, filter, group_by, having, windows })))
    }

    fn row(&mut self) -> Parsed<&'t [Expr<'t>]> {
        let row = self.enclosed_list(Self::expression)?;
        if row.is_empty() { Err(Stop::Syntax) } else { Ok(row) }
    }

    pub(super) fn results(&mut self) -> Parsed<&'t [ResultColumn<'t>]> {
        self.list(|this| {
            let start = this.at;
            let last = this.tokens.qualified_end(start);
            if this.tokens.kind(last) == TK_STAR {
                this.at = last + 1;
                return Ok(ResultColumn { range: start..this.at, value: None, alias: None });
            }
            let value = Some(this.expression()?);
            let alias = this.alias()?;
            Ok(ResultColumn { range: start..this.at, value, alias })
        })
    }

    fn alias(&mut self) -> Parsed<Option<usize>> {
        if self.accept(TK_AS) || self.is_name() && self.is_alias(self.at) { self.name().map(Some) } else { Ok(None) }
    }

    /// Whether a token is a name, where a clause or a join could begin too.
    pub(super) fn is_alias(&self, at: usize) -> bool {
        match self.tokens.kind(at) {
            TK_FROM | TK_WHERE | TK_GROUP | TK_HAVING | TK_ORDER | TK_LIMIT | TK_RETURNING => false,
            TK_UNION | TK_EXCEPT | TK_INTERSECT => false,
            TK_JOIN | TK_JOIN_KW | TK_ON | TK_USING | TK_INDEXED | TK_NOT => false,
            TK_WINDOW => self.tokens.kind(at + 2) != TK_AS,
            kind => kind == TK_STRING || self.tokens.is_word(at),
        }
    }

    /// The items of a FROM.
    pub(super) fn joins(&mut self) -> Parsed<&'t [Join<'t>]> {
        let mut joins = self.new_list();
        let mut next = Some(JoinOperator::default());
        while let Some(operator) = next {
            let start = self.at;
            let source = self.descend(Self::source)?;
            let alias = self.alias()?;
            let index_hint = self.index_hint()?;
            let on = self.after(TK_ON, Self::condition)?;
            let using = self.after(TK_USING, |this| this.skip_parentheses().ok_or(Stop::Syntax))?;
            joins.push(Join { range: start..self.at, operator, source, alias, index_hint, on, using });
            next = self.join_operator()?;
        }
        Ok(joins.into_bump_slice())
    }

    fn join_operator(&mut self) -> Parsed<Option<JoinOperator>> {
        let mut operator = JoinOperator::default();
        if !matches!(self.peek(), TK_JOIN | TK_JOIN_KW) {
            return Ok(self.accept(TK_COMMA).then_some(operator));
        }
        while !self.accept(TK_JOIN) {
            // After the first, SQLite also takes such a word in quotes.
            let word = self.name()?;
            operator.is_natural |= self.tokens.is_any(word, &["natural"]);
            operator.is_left |= self.tokens.is_any(word, &["left"]);
            operator.is_right_or_full |= self.tokens.is_any(word, &["right", "full"]);
        }
        Ok(Some(JoinOperator { has_keyword: true, ..operator }))
    }

    fn source(&mut self) -> Parsed<Source<'t>> {
        if self.peek() != TK_LP {
            self.table_name().map(Source::Table)
        } else if self.tokens.begins_query(self.at + 1) {
            self.in_parentheses(|this| this.query(true)).map(Source::Query)
        } else {
            self.in_parentheses(Self::joins).map(Source::Nested)
        }
    }

    pub(super) fn index_hint(&mut self) -> Parsed<Range<usize>> {
        let start = self.at;
        if self.accept(TK_NOT) {
            self.expect(TK_INDEXED)?;
        } else if self.accept(TK_INDEXED) {
            self.expect(TK_BY)?;
            self.name()?;
        }
        Ok(start..self.at)
    }

    pub(super) fn table_name(&mut self) -> Parsed<&'t TableName<'t>> {
        let (schema, name) = self.qualified_name()?;
        let arguments = if self.peek() == TK_LP { Some(self.enclosed_list(Self::expression)?) } else { None };
        let is_common = schema.is_none()
            && !self.common_tables.is_empty()
            && self.common_tables.get(&self.tokens.name(name).to_ascii_lowercase()).is_some_and(|count| *count > 0);
        let table = self.alloc(TableName { schema, name, arguments, is_common });
        self.tables.push(table);
        Ok(table)
    }
}
