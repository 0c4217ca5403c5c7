//! Random queries for `plans`. Each is built around the terms of one index, so that most can use it.
//!
//! In a template, `$1`, `$2` and `$3` are these terms, `$k` is the key of `t`, and `$p` and `$K` are a term and the key
//! of `p`. `$v` is a value for the preceding term. `Builder::expand` has the other placeholders. A literal in backticks
//! can become a parameter.

use super::dataset::{COLUMNS, Dataset};
use ddb_model::{SqlParams, SqlQuery, TableKind, Value};

const CONDITIONS: &[&str] = &[
    "$1 = $v",
    "$1 = $v",
    "$1 $o $v",
    "$1 $o $v",
    "$2 $o $v",
    "$k $o $v",
    "$1 = $v AND $2 $o $v",
    "$1 IS $v AND $2 = $v AND $3 $o $v",
    "$1 IN ($v, $v) AND $2 $o $v",
    "$1 $nIN ($v, $v, $v)",
    "$k IN ($v, $v, $v)",
    "$1 $nBETWEEN $v AND $v",
    "$1 >= $v AND $1 < $v",
    "$1 IS $nNULL",
    "$1 = $v AND $2 IS $nNULL",
    "$1 $o $v$C",
    "$1 $o (SELECT $v)",
    "$1 $o CAST($v AS $T)",
    "$1 $o $2",
    "$1 LIKE $%",
    "$1 GLOB $*",
    "($1, $k) $o ($V, $v)",
    "($1 < $v OR $1 = $v AND $k > $v)",
    "($c OR $c)",
    "$c AND $c",
    "NOT ($c)",
];

/// Queries whose order SQL defines.
const ORDERED: &[&str] = &[
    "SELECT $r FROM t$w ORDER BY $1$d, $k$d$l",
    "SELECT $r FROM t$w ORDER BY $2$d, $k$d$l",
    "SELECT $r FROM t$w ORDER BY $1$d, $2$d, $k$d$l",
    "SELECT $r FROM t$w ORDER BY $2$d, $3$d, $k$d$l",
    "SELECT $r FROM t$w ORDER BY $k$d$l",
    "SELECT $1, $2 FROM t$w ORDER BY 1$d, 2$d$l",
    "SELECT DISTINCT $1 FROM t$w ORDER BY 1$d$l",
    "SELECT $1, $a FROM t$w GROUP BY $1 ORDER BY 1$d$l",
    "SELECT $k, $K FROM $j$w ORDER BY $2$d, $k, $K$l",
    "SELECT $K, (SELECT $k FROM t WHERE $1 = $p ORDER BY $2$d, $k$d LIMIT 1) FROM p ORDER BY 1",
];

/// Queries without an order, or with ties.
const UNORDERED: &[&str] = &[
    "SELECT $r FROM t$w",
    "SELECT $r FROM t$w ORDER BY $1$d",
    "SELECT $r FROM t$w ORDER BY $2$d",
    "SELECT $r FROM t$w ORDER BY $1$d, $2$d",
    "SELECT $a FROM t$w",
    "SELECT $a FROM t$w",
    "SELECT $a, $a AS other FROM t$w",
    "SELECT DISTINCT $1 FROM t$w",
    "SELECT DISTINCT $1, $2 FROM t$w",
    "SELECT $2 FROM t$w GROUP BY $2",
    "SELECT $1, $2, $a FROM t$w GROUP BY $1, $2 HAVING count(*) > `1`",
    "SELECT count(*) FROM (SELECT $r FROM t$w LIMIT `4`)",
    "SELECT $k FROM t WHERE $1 = (SELECT max($1) FROM t$w)",
    "SELECT $k FROM t$w UNION SELECT $k FROM t WHERE $c",
    "SELECT $k, rank() OVER (PARTITION BY $1 ORDER BY $2$d) FROM t$w",
    "SELECT $k, $K FROM $j$w",
    "SELECT $K, $a FROM $j GROUP BY $K",
    "SELECT $K FROM p LEFT JOIN t ON $e WHERE $k IS NULL",
    "SELECT $K FROM p LEFT JOIN t ON $e AND $c WHERE $1 IS NULL",
    "SELECT $K FROM p WHERE $nEXISTS (SELECT 1 FROM t WHERE $e)",
    "SELECT $K, (SELECT $a FROM t WHERE $e) FROM p",
    "SELECT $K FROM p WHERE $p $nIN (SELECT $1 FROM t$w)",
    "SELECT $k FROM t WHERE $1 $nIN (SELECT $p FROM p WHERE $p $o $v)",
    "SELECT $k FROM t WHERE ($1, $2) IN (SELECT $p, $p FROM p)",
    "WITH v AS (SELECT $p AS x FROM p) SELECT $k FROM v CROSS JOIN t ON $1 $o x",
];

pub(super) struct Query {
    /// Its text, with the backticks.
    pub(super) text: String,
    pub(super) is_ordered: bool,
    /// Whether it may return any one of several equal values, such as 1 and 1.0, or two spellings of a time.
    pub(super) picks_among_equals: bool,
    /// Whether its pages together must have each row once.
    pub(super) has_pages: bool,
}

impl Query {
    pub(super) fn new(dataset: &mut Dataset, index: usize) -> Query {
        let index = dataset.indexes[index];
        let (terms, partial) = index.split_once(" WHERE ").unwrap_or((index, ""));
        let mut terms = terms.split(", ").map(|term| term.trim_end_matches(" DESC"));
        let terms = [(); 3].map(|()| match terms.next() {
            Some(term) if dataset.random.percent(85) => term.to_string(),
            _ => any_term(dataset),
        });
        let is_ordered = dataset.random.percent(30);
        let template = dataset.random.pick(if is_ordered { ORDERED } else { UNORDERED });
        let is_join = template.contains("FROM p") || template.contains("$j");
        let qualifier = if is_join { "t." } else { dataset.random.pick(&["", "", "t.", "\"t\"."]) };
        let text = Builder { dataset, terms, partial, qualifier, column: String::new() }.fill(&[template]);
        Query {
            is_ordered,
            picks_among_equals: !template.contains("$r"),
            // SQLite itself sorts a `UNION`, except with `LIMIT 1`.
            has_pages: (is_ordered || !is_join) && !text.contains("LIMIT") && !text.contains("UNION"),
            text,
        }
    }
}

/// A term of another index, or a column.
fn any_term(dataset: &mut Dataset) -> String {
    match dataset.random.below(10) {
        0 => "@key".into(),
        1..=3 => dataset.random.pick(&dataset.indexes).split(' ').next().unwrap().trim_end_matches(',').into(),
        _ => format!("@{}", dataset.random.pick(&COLUMNS).0),
    }
}

fn column_of(term: &str) -> String {
    term.split('@').nth(1).unwrap().chars().take_while(char::is_ascii_lowercase).collect()
}

struct Builder<'a> {
    dataset: &'a mut Dataset,
    terms: [String; 3],
    /// The condition of the index, or an empty text.
    partial: &'static str,
    qualifier: &'static str,
    /// The column of the preceding term.
    column: String,
}

impl Builder<'_> {
    fn fill(&mut self, templates: &[&str]) -> String {
        let mut parts = self.dataset.random.pick(templates).split('$');
        let mut text = parts.next().unwrap().to_string();
        for part in parts {
            text += &self.expand(&part[..1]);
            text += &part[1..];
        }
        text
    }

    fn term(&mut self, term: String, qualifier: &str) -> String {
        self.column = column_of(&term);
        term.replace("key", self.dataset.key).replace('@', qualifier)
    }

    fn expand(&mut self, placeholder: &str) -> String {
        let is_usual = self.dataset.random.percent(60);
        match placeholder {
            "1" => self.term(self.terms[0].clone(), self.qualifier),
            "2" => self.term(self.terms[1].clone(), self.qualifier),
            "3" => self.term(self.terms[2].clone(), self.qualifier),
            "k" => self.term("@key".into(), self.qualifier),
            "K" => self.term("@key".into(), "p."),
            "p" => {
                let term = if is_usual { self.terms[0].clone() } else { any_term(self.dataset) };
                self.term(term, "p.")
            }
            "v" => format!("`{}`", self.dataset.literal(&self.column, 15)),
            "V" => format!("`{}`", self.dataset.literal(&column_of(&self.terms[0]), 15)),
            "w" if is_usual && !self.partial.is_empty() => {
                format!(" WHERE {}{}", self.partial.replace('@', self.qualifier), self.fill(&["", " AND $c"]))
            }
            "w" => self.fill(&["", " WHERE $c", " WHERE $c"]),
            "c" => self.fill(CONDITIONS),
            "r" => self.fill(&["*", "$k", "$k, $1", "$k, $2, $3"]),
            "a" if is_usual => self.fill(&["count(*)", "min($1)", "max($1)"]),
            "a" => self.fill(&["min($2)", "max($2)", "max($k)", "count($1)", "count(DISTINCT $1)", "sum($k)"]),
            "j" => self.fill(&["t JOIN p ON $e", "p CROSS JOIN t ON $e", "p LEFT JOIN t ON $e", "t LEFT JOIN p ON $e"]),
            "e" => {
                self.fill(&["$1 = $p", "$p = $1", "$1 = $K", "$1 $o $p", "$1$C $o $p", "$1 $o $p$C", "$1 = $p AND $c"])
            }
            "o" => self.fill(&["=", "=", "<", "<=", ">", ">=", "<>", "IS"]),
            "d" if is_usual => self.fill(&["", " DESC"]),
            "d" => self.fill(&[" ASC", " ASC", " DESC", " DESC", " NULLS LAST", " DESC NULLS FIRST"]),
            "l" => self.fill(&["", "", " LIMIT `1`", " LIMIT `5`", " LIMIT `3` OFFSET `2`"]),
            "n" => self.fill(&["", "", "NOT "]),
            "C" => self.fill(&[" COLLATE NOCASE", " COLLATE BINARY"]),
            "T" => self.fill(&["INTEGER", "TEXT", "NUMERIC"]),
            "%" => self.fill(&["`'a%'`", "`'%b'`", "`'1%'`", "`'2024-06%'`"]),
            "*" => self.fill(&["`'a*'`", "`'A*'`", "`'1*'`", "`'2024-06*'`"]),
            _ => panic!("no placeholder ${placeholder}"),
        }
    }
}

/// Replaces the literals in backticks by parameters.
pub(super) fn with_parameters(text: &str, kind: TableKind) -> SqlQuery {
    let mut parts: Vec<&str> = text.split('`').collect();
    let mut values = Vec::new();
    for literal in parts.iter_mut().skip(1).step_by(2) {
        if let Some(value) = parameter(literal, kind) {
            values.push(value);
            *literal = "?";
        }
    }
    SqlQuery { text: parts.concat(), params: SqlParams::Listed(values) }
}

/// The parameter that means the same as a literal.
fn parameter(literal: &str, kind: TableKind) -> Option<Value> {
    match literal.split('\'').collect::<Vec<_>>()[..] {
        // Beside a number of ddb's own tables, the parameter '7' counts as a number.
        ["", text, ""] if kind != TableKind::Exact && text.trim().parse::<f64>().is_ok() => None,
        ["", text, ""] => Some(Value::Text(text.into())),
        ["x", hex, ""] => {
            let bytes = (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap());
            Some(Value::Bytes(bytes.collect()))
        }
        ["NULL"] => Some(Value::Null),
        _ => literal.parse().map(Value::Int).or_else(|_| literal.parse().map(Value::Float)).ok(),
    }
}
