//! The nodes of the tree. A `usize` is the index of a token, and a range has the tokens of a node.

use std::collections::BTreeSet;
use std::ops::Range;

use sqlite3_parser::dialect::TokenType;

use super::value_list::ValueList;
use crate::text::Tokens;

/// A statement, and lists of its nodes at any depth, in the order of the text. So few readers need to walk it.
pub(crate) struct Tree<'t> {
    pub(crate) root: Root<'t>,
    /// What it reads from. The table that it writes is not among them.
    pub(crate) tables: &'t [&'t TableName<'t>],
    pub(crate) queries: &'t [&'t Query<'t>],
    pub(crate) calls: &'t [&'t Call<'t>],
    pub(crate) predicates: &'t [&'t Predicate<'t>],
    pub(crate) columns: &'t [Range<usize>],
    /// Those of `WHERE` and of joins.
    pub(crate) conditions: &'t [Range<usize>],
}

#[derive(Clone, Copy)]
pub(crate) enum Root<'t> {
    Query(&'t Query<'t>),
    Write(&'t Write<'t>),
    /// Any other statement, or a list of expressions.
    Other,
    /// The parser has stopped at this token. The lists have the nodes that were complete by then.
    Invalid(usize),
}

pub(crate) struct Expr<'t> {
    pub(crate) range: Range<usize>,
    pub(crate) kind: ExprKind<'t>,
}

pub(crate) enum ExprKind<'t> {
    /// Also `NULL` and `CURRENT_TIME`, but not `TRUE`, which may be a column.
    Literal,
    Parameter,
    /// A name, perhaps after its table and schema.
    Column,
    /// The first token is `NOT`, `EXISTS`, `+`, `-` or `~`.
    Unary(&'t Expr<'t>),
    And(&'t [Expr<'t>; 2]),
    Or(&'t [Expr<'t>; 2]),
    /// Arithmetic, `||` or an arrow. The operator is the token after the first operand.
    Binary(&'t [Expr<'t>; 2]),
    /// The last token is the name of the collation.
    Collate(&'t Expr<'t>),
    Predicate(&'t Predicate<'t>),
    /// One expression, or the elements of a row value.
    Parenthesized(&'t [Expr<'t>]),
    Subquery(&'t Query<'t>),
    Case(&'t Case<'t>),
    /// The name of the type is between the `AS` after the operand, and the last token.
    Cast(&'t Expr<'t>),
    Call(&'t Call<'t>),
}

/// A comparison, or another test.
pub(crate) struct Predicate<'t> {
    pub(crate) left: Expr<'t>,
    /// For `x NOT NULL` it is `TK_NULL`.
    pub(crate) operator: TokenType,
    /// Whether it has a `NOT`, or is `IS DISTINCT FROM`. `IS NOT DISTINCT FROM` counts as `IS`.
    pub(crate) is_negated: bool,
    pub(crate) right: Right<'t>,
    pub(crate) escape: Option<&'t Expr<'t>>,
}

/// What follows the operator of a predicate. All but the first belong to `IN`.
#[derive(Clone, Copy)]
pub(crate) enum Right<'t> {
    /// None for `ISNULL`, two for `BETWEEN`, and otherwise one.
    Operands(&'t [Expr<'t>]),
    List(&'t [Expr<'t>]),
    Query(&'t Query<'t>),
    Table(&'t TableName<'t>),
}

pub(crate) struct Case<'t> {
    pub(crate) base: Option<Expr<'t>>,
    /// Each `WHEN` with its `THEN`.
    pub(crate) branches: &'t [[Expr<'t>; 2]],
    pub(crate) otherwise: Option<Expr<'t>>,
}

pub(crate) struct Call<'t> {
    /// It begins with the name of the function.
    pub(crate) range: Range<usize>,
    pub(crate) is_distinct: bool,
    /// Empty for `*`.
    pub(crate) arguments: &'t [Expr<'t>],
    pub(crate) order_by: &'t [Expr<'t>],
    pub(crate) filter: Option<Expr<'t>>,
    /// Empty for a window that is only named.
    pub(crate) window: Option<Window<'t>>,
}

#[derive(Default)]
pub(crate) struct Window<'t> {
    pub(crate) partition_by: &'t [Expr<'t>],
    pub(crate) order_by: &'t [Expr<'t>],
}

/// A whole query, without the parentheses around it.
pub(crate) struct Query<'t> {
    pub(crate) range: Range<usize>,
    /// Whether it is an item of a FROM or a common table, rather than a value or a statement.
    pub(crate) is_table: bool,
    pub(crate) with: &'t [CommonTable<'t>],
    /// Several for a compound query.
    pub(crate) parts: &'t [Part<'t>],
    /// The terms, without their directions.
    pub(crate) order_by: &'t [Expr<'t>],
    /// The limit and the offset, in the order in which they are written.
    pub(crate) limit: &'t [Expr<'t>],
}

pub(crate) struct CommonTable<'t> {
    pub(crate) name: usize,
    /// The names of its columns, with their commas.
    pub(crate) columns: Range<usize>,
    pub(crate) query: &'t Query<'t>,
}

pub(crate) struct Part<'t> {
    pub(crate) range: Range<usize>,
    /// How it is combined with the parts before it.
    pub(crate) operator: SetOperator,
    pub(crate) core: Core<'t>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SetOperator {
    /// Also for the first part.
    UnionAll,
    Union,
    Intersect,
    Except,
}

#[derive(Clone, Copy)]
pub(crate) enum Core<'t> {
    Select(&'t Select<'t>),
    Values(&'t [&'t [Expr<'t>]]),
}

pub(crate) struct Select<'t> {
    pub(crate) is_distinct: bool,
    pub(crate) results: &'t [ResultColumn<'t>],
    pub(crate) from: &'t [Join<'t>],
    pub(crate) filter: Option<Expr<'t>>,
    pub(crate) group_by: &'t [Expr<'t>],
    pub(crate) having: Option<Expr<'t>>,
    pub(crate) windows: &'t [Window<'t>],
}

pub(crate) struct ResultColumn<'t> {
    /// With its alias.
    pub(crate) range: Range<usize>,
    /// `None` for `*` and `table.*`.
    pub(crate) value: Option<Expr<'t>>,
    pub(crate) alias: Option<usize>,
}

/// An item of a FROM, and how it is joined to those before it.
pub(crate) struct Join<'t> {
    /// From its source to its condition.
    pub(crate) range: Range<usize>,
    pub(crate) operator: JoinOperator,
    pub(crate) source: Source<'t>,
    pub(crate) alias: Option<usize>,
    /// `INDEXED BY …` or `NOT INDEXED`. If it is empty, it is where that would stand.
    pub(crate) index_hint: Range<usize>,
    pub(crate) on: Option<Expr<'t>>,
    /// The names of `USING`, with their commas.
    pub(crate) using: Option<Range<usize>>,
}

/// All is false for a comma, and for the first item.
#[derive(Clone, Copy, Default)]
pub(crate) struct JoinOperator {
    pub(crate) has_keyword: bool,
    pub(crate) is_natural: bool,
    pub(crate) is_left: bool,
    pub(crate) is_right_or_full: bool,
}

#[derive(Clone, Copy)]
pub(crate) enum Source<'t> {
    Table(&'t TableName<'t>),
    Query(&'t Query<'t>),
    /// Joins in parentheses.
    Nested(&'t [Join<'t>]),
}

/// A table, view, common table or table function.
pub(crate) struct TableName<'t> {
    pub(crate) schema: Option<usize>,
    pub(crate) name: usize,
    /// `None` without parentheses.
    pub(crate) arguments: Option<&'t [Expr<'t>]>,
    /// Whether a WITH around it defines the name.
    pub(crate) is_common: bool,
}

/// An `INSERT`, `REPLACE`, `UPDATE` or `DELETE`.
pub(crate) struct Write<'t> {
    /// Its first token after the WITH.
    pub(crate) verb: usize,
    /// The word after `OR`.
    pub(crate) on_conflict: Option<usize>,
    pub(crate) schema: Option<usize>,
    pub(crate) table: usize,
    pub(crate) alias: Option<usize>,
    /// As in a `Join`.
    pub(crate) index_hint: Range<usize>,
    pub(crate) action: Action<'t>,
    /// The `WHERE` of an update or delete.
    pub(crate) filter: Option<Expr<'t>>,
    pub(crate) returning: Option<Range<usize>>,
    /// Its `ORDER BY` and `LIMIT`, which SQLite's own grammar lacks.
    pub(crate) tail: Range<usize>,
    pub(crate) has_order_by: bool,
    pub(crate) has_limit: bool,
}

pub(crate) enum Action<'t> {
    Insert {
        /// The names, with their commas.
        columns: Option<Range<usize>>,
        rows: Rows<'t>,
        upserts: &'t [Upsert<'t>],
    },
    Update {
        set: &'t [Assignment<'t>],
        from: &'t [Join<'t>],
    },
    Delete,
}

pub(crate) enum Rows<'t> {
    Default,
    List(ValueList),
    Query(&'t Query<'t>),
}

/// One `ON CONFLICT`.
pub(crate) struct Upsert<'t> {
    pub(crate) range: Range<usize>,
    /// The terms of the index in their parentheses, and its condition. Empty for any constraint.
    pub(crate) target: Range<usize>,
    pub(crate) terms: &'t [Expr<'t>],
    pub(crate) is_partial: bool,
    /// Empty for `DO NOTHING`.
    pub(crate) set: &'t [Assignment<'t>],
    pub(crate) filter: Option<Expr<'t>>,
}

pub(crate) struct Assignment<'t> {
    /// One name, or several with their commas.
    pub(crate) columns: Range<usize>,
    pub(crate) value: Expr<'t>,
}

impl<'t> Tree<'t> {
    /// The parts of a statement that is one SELECT from one table, without subqueries and windows.
    pub(crate) fn simple_select(&self) -> Option<(&'t Query<'t>, &'t Select<'t>, &'t TableName<'t>)> {
        let (Root::Query(query), [_], [table]) = (self.root, self.queries, self.tables) else { return None };
        let select = query.only_select()?;
        let is_explained = query.range.start > 0;
        let has_window = !select.windows.is_empty() || self.calls.iter().any(|call| call.window.is_some());
        let is_one_table = matches!(select.from, [Join { source: Source::Table(_), .. }])
            && table.schema.is_none()
            && table.arguments.is_none();
        (is_one_table && !has_window && !is_explained).then_some((query, select, table))
    }

    /// The tables that have parentheses for arguments, as table functions do.
    pub(crate) fn called_tables(&self) -> impl Iterator<Item = &'t TableName<'t>> + use<'t> {
        self.tables.iter().copied().filter(|table| table.arguments.is_some())
    }

    /// The tables that no WITH defines.
    pub(crate) fn stored_tables(&self) -> impl Iterator<Item = &'t TableName<'t>> + use<'t> {
        self.tables.iter().copied().filter(|table| !table.is_common)
    }

    /// The first token of each `row.x` that is a whole result of a derived table, which then has a column `x`.
    pub(crate) fn derived_columns(&self) -> BTreeSet<usize> {
        let tables = self.queries.iter().filter(|query| query.is_table);
        let results = tables.flat_map(|query| query.selects()).flat_map(|select| select.results);
        let columns = results.filter(|result| result.value.as_ref().and_then(Expr::column).is_some());
        let qualified = columns.filter(|result| result.alias.is_none() && result.range.len() == 3);
        qualified.map(|result| result.range.start).collect()
    }
}

impl<'t> Expr<'t> {
    /// The last token of its name, if it is a column.
    pub(crate) fn column(&self) -> Option<usize> {
        matches!(self.kind, ExprKind::Column).then(|| self.range.end - 1)
    }

    pub(crate) fn without_parentheses(&self) -> &Expr<'t> {
        let mut inner = self;
        while let ExprKind::Parenthesized([only]) = inner.kind {
            inner = only;
        }
        inner
    }

    /// The predicates that must all be true for this condition to be true, from left to right.
    pub(crate) fn required_predicates(&self) -> Vec<&'t Predicate<'t>> {
        let mut predicates = Vec::new();
        let mut pending = vec![self];
        while let Some(condition) = pending.pop() {
            match condition.without_parentheses().kind {
                ExprKind::And([left, right]) => pending.extend([right, left]),
                ExprKind::Predicate(predicate) => predicates.push(predicate),
                _ => {}
            }
        }
        predicates
    }
}

impl<'t> Predicate<'t> {
    /// Its right side, if that is one expression.
    pub(crate) fn operand(&self) -> Option<&'t Expr<'t>> {
        if let Right::Operands([operand]) = self.right { Some(operand) } else { None }
    }
}

impl Call<'_> {
    /// Whether it has nothing but its arguments.
    pub(crate) fn is_plain(&self) -> bool {
        !self.is_distinct && self.order_by.is_empty() && self.filter.is_none() && self.window.is_none()
    }
}

impl<'t> Query<'t> {
    /// The tokens of its WITH.
    pub(crate) fn with_range(&self) -> Range<usize> {
        self.range.start..self.parts[0].range.start
    }

    pub(crate) fn selects(&self) -> impl Iterator<Item = &'t Select<'t>> + use<'t> {
        self.parts.iter().filter_map(|part| if let Core::Select(select) = part.core { Some(select) } else { None })
    }

    /// Its SELECT, unless it is a compound or `VALUES`.
    pub(crate) fn only_select(&self) -> Option<&'t Select<'t>> {
        self.selects().next().filter(|_| self.parts.len() == 1)
    }
}

impl Rows<'_> {
    /// The tokens of each value in each row of `VALUES`, or else of the results of the first SELECT.
    pub(crate) fn values<'r>(&'r self, tokens: &'r Tokens<'_>) -> Box<dyn Iterator<Item = Vec<Range<usize>>> + 'r> {
        match self {
            Rows::Default => Box::new(std::iter::empty()),
            Rows::List(list) => Box::new(list.rows(tokens)),
            Rows::Query(query) => match query.parts[0].core {
                Core::Values(rows) => {
                    Box::new(rows.iter().map(|row| row.iter().map(|own| own.range.clone()).collect()))
                }
                Core::Select(select) => {
                    Box::new(std::iter::once(select.results.iter().map(|own| own.range.clone()).collect()))
                }
            },
        }
    }
}

impl Join<'_> {
    /// The tokens of a FROM, without that keyword; `None` if there is none.
    pub(crate) fn range_of(joins: &[Join<'_>]) -> Option<Range<usize>> {
        Some(joins.first()?.range.start..joins.last()?.range.end)
    }
}
