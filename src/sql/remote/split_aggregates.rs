//! Splits a query with aggregates over one table in two: the partial query, which gives each shard's groups, and the final
//! one, which merges them. That reads a table of the same name with the grouping columns and the partial aggregates.

use std::collections::BTreeMap;
use std::ops::Range;

use sqlite3_parser::dialect::TokenType::TK_ID;

use super::id_condition::has_row_id_alias;
use crate::functions::PARTIAL_SUM;
use crate::text::tree::{Call, Expr, Query, Select, Tree};
use crate::text::{ParameterTable, Tokens};
use ddb_model::{Column, ColumnType, ExactType, Ids, SqlParams, SqlQuery, Table, Value};

/// The beginning of the names of partial aggregates.
pub(super) const PARTIAL: &str = "_partial";

/// The most bytes of a query and of each use of a parameter, as they are copied for each shard.
const MAX_BYTES: usize = 256 << 10;

const AGGREGATES: [&str; 6] = ["count", "sum", "total", "avg", "min", "max"];

/// The functions that may stand outside of those. Any other might be an aggregate too.
const SCALARS: [&str; 19] = [
    "abs", "ceil", "coalesce", "date", "datetime", "floor", "format", "ifnull", "iif", "length", "lower", "nullif",
    "printf", "round", "sqrt", "strftime", "substr", "trim", "upper",
];

const HIDDEN_COLUMNS: [&str; 5] = ["row_id", "_revision", "rowid", "_rowid_", "oid"];

pub(super) struct Split {
    pub(super) partial: SqlQuery,
    pub(super) merge: SqlQuery,
    /// The table of `merge`, whose columns are those of `partial`.
    pub(super) table: Table,
}

/// A text in which each parameter is a `?`, and their values.
#[derive(Clone, Default)]
struct Fragment {
    text: String,
    values: Vec<Value>,
}

impl Fragment {
    fn new(text: impl Into<String>) -> Fragment {
        Fragment { text: text.into(), values: Vec::new() }
    }

    fn then(mut self, joint: &str, other: Fragment) -> Fragment {
        self.text.extend([joint, &other.text]);
        self.values.extend(other.values);
        self
    }

    fn into_query(self) -> SqlQuery {
        SqlQuery { text: self.text, params: SqlParams::Listed(self.values) }
    }
}

struct Splitter<'a> {
    tokens: &'a Tokens<'a>,
    query: &'a Query<'a>,
    select: &'a Select<'a>,
    table: &'a Table,
    /// The token and the value of each parameter.
    parameters: Vec<(usize, &'a Value)>,
    /// The result columns of the partial query: first the grouping ones.
    columns: Vec<(Column, Fragment)>,
    /// What the final query has in place of each aggregate, and the end of that, by its first token.
    merged: BTreeMap<usize, (String, usize)>,
}

impl Split {
    /// `None` if the query needs the rows. It must be valid.
    pub(super) fn new(tokens: &Tokens<'_>, tree: &Tree<'_>, table: &Table, params: &SqlParams) -> Option<Split> {
        let (query, select, _) = tree.simple_select()?;
        let from = select.from.first().filter(|from| from.index_hint.is_empty())?.range.clone();
        let filter = select.filter.as_ref().map_or(from.end..from.end, |filter| filter.range.clone());
        // Without the results, a partial query refuses any other alias in its condition.
        let has_truth =
            |mut range: Range<usize>| range.any(|at| tokens.name(at).to_ascii_lowercase().parse::<bool>().is_ok());
        if tokens.indexes().any(|at| tokens.name(at).to_ascii_lowercase().starts_with(PARTIAL))
            || has_truth(0..from.start) && has_truth(filter.clone())
            || table.is_exact() && has_row_id_alias(tokens, select)
            || select.results.iter().any(|result| result.value.is_none())
        {
            return None;
        }
        let parameters = ParameterTable::of(tokens)?.bind(params)?;
        if tokens.source.len() + parameters.iter().map(|(_, value)| value.size()).sum::<usize>() > MAX_BYTES {
            return None;
        }
        let (columns, merged) = Default::default();
        let mut splitter = Splitter { tokens, query, select, table, parameters, columns, merged };
        for term in select.group_by {
            splitter.add_grouping(term)?;
        }
        let grouping: Vec<String> = (1..=splitter.columns.len()).map(|number| number.to_string()).collect();
        for call in tree.calls.iter().filter(|call| !filter.contains(&call.range.start)) {
            splitter.add_call(call)?;
        }
        let mut merged_columns = tree.columns.iter().filter(|column| !filter.contains(&column.start));
        if merged_columns.any(|column| !splitter.is_in_aggregate(column.start) && splitter.is_other_column(column)) {
            return None;
        }
        let results = splitter.columns.iter().map(|(_, own)| own.clone()).reduce(|all, own| all.then(", ", own))?;
        let mut partial = Fragment::new("SELECT").then(" ", results).then(" FROM ", splitter.copy(from.clone()));
        if !filter.is_empty() {
            partial = partial.then(" WHERE ", splitter.copy(filter.clone()));
        }
        if !grouping.is_empty() {
            partial = partial.then(" GROUP BY ", Fragment::new(grouping.join(", ")));
        }
        let merge = splitter.copy(0..from.end).then(" ", splitter.copy(filter.end..query.range.end));
        let mut table = table.clone();
        (table.columns, table.indexes, table.ttl) =
            (splitter.columns.into_iter().map(|own| own.0).collect(), Vec::new(), None);
        Some(Split { partial: partial.into_query(), merge: merge.into_query(), table })
    }
}

impl<'a> Splitter<'a> {
    /// These tokens, with the aggregates that were found replaced.
    fn copy(&self, range: Range<usize>) -> Fragment {
        let (mut fragment, mut at) = (Fragment::default(), range.start);
        while at < range.end {
            let parameter = self.parameters.iter().find(|(token, _)| *token == at).map(|(_, value)| *value);
            fragment.values.extend(parameter.cloned());
            let merged = self.merged.get(&at);
            fragment.text.extend([
                merged.map(|(text, _)| text.as_str()).or(parameter.map(|_| "?")).unwrap_or(self.tokens.text(at)),
                " ",
            ]);
            at = merged.map_or(at + 1, |(_, end)| *end);
        }
        fragment
    }

    fn named(&self, at: usize) -> impl Iterator<Item = usize> {
        let name = self.tokens.name(at);
        (0..self.table.columns.len()).filter(move |place| self.table.columns[*place].name.eq_ignore_ascii_case(&name))
    }

    /// The column that an expression is, if its equal values look the same.
    fn column(&self, expr: &Expr<'_>) -> Option<&Column> {
        let mut places = self.named(expr.column()?);
        let place = places.next().filter(|place| places.next().is_none() && !self.table.is_nocase(*place))?;
        // Without an affinity, 1 and 1.0 stay as they are.
        Some(&self.table.columns[place]).filter(|column| column.kind != ColumnType::Exact(ExactType::Untyped))
    }

    /// The result that has this token for its alias.
    fn result_named(&self, at: usize) -> Option<&'a Expr<'a>> {
        let is_same = |alias: usize| self.tokens.name(alias).eq_ignore_ascii_case(&self.tokens.name(at));
        self.select.results.iter().find(|result| result.alias.is_some_and(is_same))?.value.as_ref()
    }

    fn add_grouping(&mut self, term: &'a Expr<'a>) -> Option<()> {
        let first = term.range.start;
        let term = match self.tokens.text(first).parse::<usize>() {
            _ if term.range.len() > 1 || term.column().is_some() && self.named(first).next().is_some() => term,
            Ok(number) => self.select.results.get(number.checked_sub(1)?)?.value.as_ref()?,
            Err(_) => self.result_named(term.column()?)?,
        };
        let column = self.column(term).filter(|column| !self.table.is_id_column(&column.name))?.clone();
        if self.columns.iter().all(|(own, _)| own.id != column.id) {
            self.columns.push((column, self.copy(term.range.clone())));
        }
        Some(())
    }

    fn is_in_aggregate(&self, at: usize) -> bool {
        self.merged.range(..at).next_back().is_some_and(|(_, (_, end))| at < *end)
    }

    /// Takes the next call of the final query. Fails if that may need more than the groups.
    fn add_call(&mut self, call: &Call<'_>) -> Option<()> {
        let name = call.range.start;
        if self.is_in_aggregate(name) {
            return Some(());
        }
        if !self.tokens.is_any(name, &AGGREGATES) {
            return (self.tokens.kind(name) != TK_ID || self.tokens.is_any(name, &SCALARS)).then_some(());
        }
        let merged = self.split_aggregate(&self.tokens.name(name).to_ascii_lowercase(), call)?;
        self.merged.insert(name, (merged, call.range.end));
        Some(())
    }

    /// Whether a name may stand for a column that the rows are not grouped by.
    fn is_other_column(&self, column: &Range<usize>) -> bool {
        let name = column.end - 1;
        let is_grouped = |id: u32| self.columns.iter().any(|(own, _)| own.id == id);
        // A term of ORDER BY is first of all the name of a result.
        let is_result = column.len() == 1
            && self.query.order_by.iter().any(|term| term.range == *column)
            && self.result_named(name).is_some();
        let is_hidden = HIDDEN_COLUMNS.iter().any(|hidden| self.tokens.name(name).eq_ignore_ascii_case(hidden));
        !is_result && (is_hidden || self.named(name).any(|place| !is_grouped(self.table.columns[place].id)))
    }

    /// Adds the partial aggregates for one of the query, and returns the expression that merges them.
    fn split_aggregate(&mut self, function: &str, call: &Call<'_>) -> Option<String> {
        if !call.is_plain() || call.arguments.len() > 1 {
            return None;
        }
        let argument = call.arguments.first();
        let column = argument.and_then(|argument| self.column(argument));
        let decimal =
            self.table.columns.iter().map(|column| column.kind).find(|kind| matches!(kind, ColumnType::Decimal(_)));
        let is_row_id =
            argument.is_some_and(|own| own.range.len() == 1 && self.tokens.is_any(own.range.start, &["row_id"]));
        let is_id = is_row_id || column.is_some_and(|column| self.table.is_id_column(&column.name));
        let kind = match function {
            // No other column has their order.
            "min" | "max" if is_id && self.table.has_numeric_ids() => return None,
            "min" | "max" if is_id && self.table.ids() == Ids::Text || is_row_id && !self.table.is_exact() => {
                ColumnType::Text
            }
            "min" | "max" => column?.kind,
            // A table with decimals has exact sums. Any other type would convert the values.
            _ => decimal.unwrap_or(ColumnType::Any),
        };
        let argument = self.copy(call.range.start + 2..call.range.end - 1);
        let mut add = |function: &str| {
            let (name, id) = (format!("{PARTIAL}{}", self.columns.len()), u32::MAX - self.columns.len() as u32);
            let column = Column { id, name: name.clone(), kind, not_null: false, default: None, since: 0 };
            self.columns
                .push((column, Fragment::new(function).then("(", argument.clone()).then(")", Fragment::default())));
            name
        };
        Some(match function {
            "count" => format!("coalesce(sum({}), 0)", add("count")),
            "avg" => format!("(total({}) / sum({}))", add("total"), add("count")),
            "sum" if decimal.is_some() => format!("sum({})", add(PARTIAL_SUM)),
            _ => format!("{function}({})", add(function)),
        })
    }
}
