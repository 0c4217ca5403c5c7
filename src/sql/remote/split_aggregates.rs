//! Splits a query with aggregates over one table in two: the partial query, which gives each shard's groups, and the final
//! one, which merges them. That reads a table of the same name with the grouping columns and the partial aggregates.

use std::collections::BTreeMap;
use std::ops::Range;

use sqlite3_parser::dialect::TokenType::*;

use crate::functions::PARTIAL_SUM;
use crate::text::{ParameterTable, SimpleSelect, Tokens};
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
    select: &'a SimpleSelect,
    table: &'a Table,
    /// The token and the value of each parameter.
    parameters: Vec<(usize, &'a Value)>,
    /// The result columns of the partial query: first the grouping ones.
    columns: Vec<(Column, Fragment)>,
    /// What the final query has in place of each aggregate, by its first token.
    merged: BTreeMap<usize, String>,
}

impl Split {
    /// `None` if the query needs the rows. It must be valid.
    pub(super) fn new(tokens: &Tokens<'_>, select: &SimpleSelect, table: &Table, params: &SqlParams) -> Option<Split> {
        // Without the results, a partial query refuses any other alias in its condition.
        let has_truth =
            |range: &Range<usize>| range.clone().any(|at| tokens.name(at).to_ascii_lowercase().parse::<bool>().is_ok());
        if tokens.indexes().any(|at| tokens.name(at).to_ascii_lowercase().starts_with(PARTIAL))
            || has_truth(&select.items) && has_truth(&select.filter)
            || table.is_exact() && select.has_row_id_alias(tokens)
        {
            return None;
        }
        let parameters = ParameterTable::of(tokens)?.bind(params)?;
        if tokens.source.len() + parameters.iter().map(|(_, value)| value.size()).sum::<usize>() > MAX_BYTES {
            return None;
        }
        let mut splitter = Splitter { tokens, select, table, parameters, columns: Vec::new(), merged: BTreeMap::new() };
        for term in tokens.items(select.group.clone()).filter(|term| !term.is_empty()) {
            splitter.add_grouping(term)?;
        }
        let grouping: Vec<String> = (1..=splitter.columns.len()).map(|number| number.to_string()).collect();
        splitter.replace_aggregates(select.items.clone())?;
        splitter.replace_aggregates(select.rest.clone())?;
        let results = splitter.columns.iter().map(|(_, own)| own.clone()).reduce(|all, own| all.then(", ", own))?;
        let mut partial = Fragment::new("SELECT").then(" ", results).then(" FROM ", splitter.copy(select.from.clone()));
        if !select.filter.is_empty() {
            partial = partial.then(" WHERE ", splitter.copy(select.filter.clone()));
        }
        if !grouping.is_empty() {
            partial = partial.then(" GROUP BY ", Fragment::new(grouping.join(", ")));
        }
        let merge = splitter.copy(0..select.from.end).then(" ", splitter.copy(select.rest.clone()));
        let mut table = table.clone();
        (table.columns, table.indexes, table.ttl) =
            (splitter.columns.into_iter().map(|own| own.0).collect(), Vec::new(), None);
        Some(Split { partial: partial.into_query(), merge: merge.into_query(), table })
    }
}

impl Splitter<'_> {
    /// These tokens, with the aggregates that were found replaced.
    fn copy(&self, range: Range<usize>) -> Fragment {
        let (mut fragment, mut at) = (Fragment::default(), range.start);
        while at < range.end {
            let parameter = self.parameters.iter().find(|(token, _)| *token == at).map(|(_, value)| *value);
            fragment.values.extend(parameter.cloned());
            let merged = self.merged.get(&at).map(String::as_str);
            fragment.text.extend([merged.or(parameter.map(|_| "?")).unwrap_or(self.tokens.text(at)), " "]);
            at = if merged.is_some() { self.tokens.after(at + 1) } else { at + 1 };
        }
        fragment
    }

    fn named(&self, at: usize) -> impl Iterator<Item = usize> {
        let name = self.tokens.name(at);
        (0..self.table.columns.len()).filter(move |place| self.table.columns[*place].name.eq_ignore_ascii_case(&name))
    }

    /// The column that these tokens name, if its equal values look the same.
    fn column(&self, range: Range<usize>) -> Option<&Column> {
        let name = self.tokens.qualified_end(range.start);
        let mut places = self.named(name).filter(|_| name + 1 == range.end && self.tokens.is_word(name));
        let place = places.next().filter(|place| places.next().is_none() && !self.table.is_nocase(*place))?;
        // Without an affinity, 1 and 1.0 stay as they are.
        Some(&self.table.columns[place]).filter(|column| column.kind != ColumnType::Exact(ExactType::Untyped))
    }

    /// The result columns, each without its `AS`, and the token of the name after that.
    fn items(&self) -> impl Iterator<Item = (Range<usize>, Option<usize>)> {
        self.tokens.items(self.select.items.clone()).map(|item| match self.tokens.previous(item.end - 1) {
            TK_AS if self.tokens.kind(item.end - 1) != TK_RP => (item.start..item.end - 2, Some(item.end - 1)),
            _ => (item, None),
        })
    }

    fn item_named(&self, at: usize) -> Option<Range<usize>> {
        let is_same = |alias: usize| self.tokens.name(alias).eq_ignore_ascii_case(&self.tokens.name(at));
        self.items().find(|(_, alias)| alias.is_some_and(is_same)).map(|(item, _)| item)
    }

    fn add_grouping(&mut self, term: Range<usize>) -> Option<()> {
        let term = match self.tokens.text(term.start).parse::<usize>() {
            _ if term.len() > 1 || self.named(term.start).next().is_some() && self.tokens.is_word(term.start) => term,
            Ok(number) => self.items().nth(number.checked_sub(1)?)?.0,
            Err(_) => self.item_named(term.start).filter(|_| self.tokens.is_word(term.start))?,
        };
        let column = self.column(term.clone()).filter(|column| !self.table.is_id_column(&column.name))?.clone();
        if self.columns.iter().all(|(own, _)| own.id != column.id) {
            self.columns.push((column, self.copy(term)));
        }
        Some(())
    }

    /// Fails at anything that needs more than the groups.
    fn replace_aggregates(&mut self, range: Range<usize>) -> Option<()> {
        let (tokens, mut at) = (self.tokens, range.start);
        while at < range.end {
            match (tokens.inside(at + 1), tokens.kind(at)) {
                (Some(argument), _) if tokens.is_any(at, &AGGREGATES) => {
                    let merged = self.split_aggregate(&tokens.name(at).to_ascii_lowercase(), argument)?;
                    self.merged.insert(at, merged);
                    at = tokens.after(at + 1) - 1;
                }
                (Some(_), TK_ID) if !tokens.is_any(at, &SCALARS) => return None,
                (_, TK_STAR) if matches!(tokens.previous(at), TK_SELECT | TK_DISTINCT | TK_ALL | TK_COMMA | TK_DOT) => {
                    return None;
                }
                (None, _) if self.is_other_column(at) => return None,
                _ => {}
            }
            at += 1;
        }
        Some(())
    }

    /// Whether a token may stand for a column that the rows are not grouped by.
    fn is_other_column(&self, at: usize) -> bool {
        let (tokens, is_grouped) = (self.tokens, |id: u32| self.columns.iter().any(|(own, _)| own.id == id));
        // A term of ORDER BY is first of all the name of a result.
        let is_result = tokens.items(self.select.order.clone()).any(|term| term.start == at)
            && (at + 1 == self.select.order.end
                || matches!(tokens.kind(at + 1), TK_COMMA | TK_ASC | TK_DESC | TK_NULLS))
            && self.item_named(at).is_some();
        (tokens.is_word(at) || tokens.previous(at) == TK_DOT)
            && !(is_result || tokens.previous(at) == TK_AS || tokens.kind(at + 1) == TK_DOT)
            && (["row_id", "_revision", "rowid", "_rowid_", "oid"]
                .iter()
                .any(|name| tokens.name(at).eq_ignore_ascii_case(name))
                || self.named(at).any(|place| !is_grouped(self.table.columns[place].id)))
    }

    /// Adds the partial aggregates for one of the query, and returns the expression that merges them.
    fn split_aggregate(&mut self, function: &str, argument: Range<usize>) -> Option<String> {
        let tokens = self.tokens;
        if tokens.top_level(argument.clone()).any(|at| matches!(tokens.kind(at), TK_DISTINCT | TK_ORDER | TK_COMMA)) {
            return None;
        }
        let decimal =
            self.table.columns.iter().map(|column| column.kind).find(|kind| matches!(kind, ColumnType::Decimal(_)));
        let is_row_id = argument.len() == 1 && tokens.is_any(argument.start, &["row_id"]);
        let is_id =
            is_row_id || self.column(argument.clone()).is_some_and(|column| self.table.is_id_column(&column.name));
        let kind = match function {
            // No other column has their order.
            "min" | "max" if is_id && self.table.has_numeric_ids() => return None,
            "min" | "max" if is_id && self.table.ids() == Ids::Text || is_row_id && !self.table.is_exact() => {
                ColumnType::Text
            }
            "min" | "max" => self.column(argument.clone())?.kind,
            // A table with decimals has exact sums. Any other type would convert the values.
            _ => decimal.unwrap_or(ColumnType::Any),
        };
        let argument = self.copy(argument);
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
