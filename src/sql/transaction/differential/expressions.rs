//! Random expressions and queries. Each has a type, as ddb's columns do, and a result that no query plan changes.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use super::schema::{Column, RESERVED, TABLES};
use ddb_model::ColumnType::{Any, Bool, Date, Float, Int, Json, Text, Timestamp};
use ddb_model::{ColumnType, Value};

const TEXTS: [&str; 12] = ["a", "b", "B", "ab", "é'x", "", "7", "07", "5", "a;b", "-- where", ") RETURNING ?"];

/// A table, or the like, under the name that expressions use.
#[derive(Clone)]
pub(super) struct Source {
    pub(super) name: String,
    pub(super) columns: &'static [Column],
}

pub(super) struct Generator {
    pub(super) random: StdRng,
    /// The sources whose columns can be used, the innermost last.
    pub(super) scope: Vec<Source>,
    /// Whether the columns of the innermost need no qualifier.
    pub(super) is_unambiguous: bool,
    /// What subqueries may read.
    pub(super) readable: Vec<Source>,
    pub(super) parameters: Vec<(String, Value)>,
    depth: usize,
}

impl Generator {
    pub(super) fn new(seed: u64) -> Generator {
        let (random, (scope, readable, parameters)) = (StdRng::seed_from_u64(seed), Default::default());
        Generator { random, scope, is_unambiguous: true, readable, parameters, depth: 0 }
    }

    pub(super) fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices.choose(&mut self.random).unwrap().clone()
    }

    pub(super) fn below(&mut self, end: usize) -> usize {
        self.random.random_range(0..end)
    }

    pub(super) fn percent(&mut self, chance: usize) -> bool {
        self.below(100) < chance
    }

    /// One of the spellings of a name.
    pub(super) fn name(&mut self, name: &str) -> String {
        let needs_quotes = RESERVED.contains(&name) || name.contains(' ');
        match self.below(if needs_quotes { 3 } else { 16 }) {
            0 => format!("\"{}\"", name.replace('"', "\"\"")),
            1 => format!("[{name}]"),
            2 => format!("`{name}`"),
            3 => name.to_uppercase(),
            _ => name.into(),
        }
    }

    /// Lets subqueries read all tables but this one.
    pub(super) fn read_all_but(&mut self, name: &str) {
        let others = TABLES.iter().filter(|table| table.name != name);
        self.readable = others.map(|table| Source { name: table.name.into(), columns: table.columns }).collect();
    }

    pub(super) fn literal(&mut self, kind: ColumnType) -> String {
        let value = match kind {
            Int => Value::Int(self.below(14) as i64 - 2),
            Text => Value::Text(self.pick(&TEXTS).into()),
            Timestamp => Value::Text(format!("2024-06-0{}T{}0:00:00Z", 1 + self.below(3), self.below(2))),
            Date => Value::Text(format!("2024-0{}-1{}", 1 + self.below(3), self.below(3))),
            ColumnType::Bytes => return self.pick(&["X''", "X'00FF'", "x'61'"]).into(),
            ColumnType::Decimal(_) => return self.pick(&["0.5", "(-2.25)", "7.75"]).into(),
            Float => return self.pick(&["0.5", "(-2.25)", "1e3", "7.0", ".5"]).into(),
            Bool => return self.pick(&["0", "1", "TRUE", "false"]).into(),
            Json => return self.pick(&["'[1,2]'", "'{\"a\":7}'", "7", "'\"x\"'"]).into(),
            ColumnType::Variant | ColumnType::Exact(_) | Any => {
                return self.pick(&["7", "'7'", "'07'", "'x'", "0.5", "5", "0x1"]).into();
            }
        };
        match value {
            Value::Text(text) if self.percent(90) => format!("'{}'", text.replace('\'', "''")),
            Value::Int(number) if self.percent(90) => number.to_string(),
            value => {
                let name = format!("p{}_", self.parameters.len());
                self.parameters.push((name.clone(), value));
                format!("{}{name}", self.pick(&[":", "@", "$"]))
            }
        }
    }

    /// A column of this type, or a literal if the chosen source has none.
    pub(super) fn column(&mut self, kind: ColumnType) -> String {
        let Some(innermost) = self.scope.len().checked_sub(1) else { return self.literal(kind) };
        let position = if self.percent(60) { innermost } else { self.below(innermost + 1) };
        let source = self.scope[position].clone();
        let names: Vec<&str> = source.columns.iter().filter(|column| column.1 == kind).map(|column| column.0).collect();
        let Some(column) = names.choose(&mut self.random) else { return self.literal(kind) };
        // Without it, the numbers in an untyped column compare as in a filter, and not as in SQLite.
        let collation = if kind == Any { " COLLATE BINARY" } else { "" };
        if position == innermost && self.is_unambiguous && self.percent(50) {
            return self.name(column) + collation;
        }
        format!("{}.{}{collation}", self.name(&source.name), self.name(column))
    }

    /// Fills a template: `#i` is an integer, `#t` a text, `#c` a condition, `#v` a value of this type; `#I`, `#T`, `#A`
    /// and `#S` are columns; `#x` is a column or literal of any of the first three types.
    pub(super) fn fill(&mut self, templates: &[&str], kind: ColumnType) -> String {
        let mut parts = self.pick(templates).split('#');
        let mut text = parts.next().unwrap().to_string();
        self.depth += 1;
        for part in parts {
            let mixed = self.pick(&[Int, Text, Any]);
            text += &match &part[..1] {
                "i" => self.value(Int),
                "t" => self.value(Text),
                "c" => self.condition(),
                "v" => self.value(kind),
                "I" => self.column(Int),
                "T" => self.column(Text),
                "A" => self.column(Any),
                "S" => self.column(Timestamp),
                "x" if self.percent(60) => self.column(mixed),
                // Beside a number, a parameter such as '7' counts as a number.
                "x" if mixed == Text => format!("'{}'", self.pick(&TEXTS).replace('\'', "''")),
                "x" => self.literal(mixed),
                _ => panic!("{part}"),
            };
            text += &part[1..];
        }
        self.depth -= 1;
        text
    }

    pub(super) fn value(&mut self, kind: ColumnType) -> String {
        match (self.below(if self.depth > 2 { 12 } else { 20 }), kind) {
            (0, _) => "NULL".into(),
            (1..=5, _) => self.literal(kind),
            (6..=11, _) => self.column(kind),
            (12, _) => self.fill(&["coalesce(#v, #v)", "CASE WHEN #c THEN #v ELSE #v END", "iif(#c, #v, #v)"], kind),
            (13 | 14, Int | Text) => format!("({})", self.select(&[kind], true)),
            (15, Int) => self.aggregate(),
            (_, Int) => self.fill(
                &[
                    "#i + #i",
                    "(#i * #i) % 11",
                    "#i - - #i",
                    "length(#t)",
                    "instr(#t, #t)",
                    "CAST(#x AS INT) % 9",
                    "(#c)",
                    "max(#i, #i)",
                ],
                kind,
            ),
            (_, Text) => self.fill(
                &["substr(#t || #t, 1, 3)", "upper(#t)", "trim(#t, #t)", "replace(#t, #t, 'b')", "CAST(#i AS TEXT)"],
                kind,
            ),
            (_, Float) => self.fill(&["(#i) * 0.5", "#v + 1.5"], kind),
            (_, Bool) => self.condition(),
            (_, Date) => self.fill(&["date(#v, '+1 month')"], kind),
            _ => self.column(kind),
        }
    }

    pub(super) fn condition(&mut self) -> String {
        let kinds = [self.pick(&[Int, Text]), self.pick(&[Int, Text])];
        match self.below(if self.depth > 2 { 10 } else { 20 }) {
            0..=3 => self.fill(
                &["#I = #i", "#I > #i", "#I <= #i", "#I BETWEEN #i AND #i", "#T = #t", "#T >= #t", "#I <> #i"],
                Int,
            ),
            4..=6 => self.fill(
                &[
                    "#x = #x",
                    "#x IN (#x, #x, #x)",
                    "#x = CAST(#x AS INT)",
                    "#x < #x",
                    "#A = #x",
                    "#x IS #x",
                    "#T = #x COLLATE NOCASE",
                ],
                Int,
            ),
            7 => self.fill(
                &[
                    "#I IS NOT DISTINCT FROM NOT #i",
                    "#I IS DISTINCT FROM #i",
                    "#T NOTNULL",
                    "#T LIKE #t || '%'",
                    "#T GLOB 'a*'",
                ],
                Int,
            ),
            8 => self.fill(
                &[
                    "(#I, #T) > (#i, #t)",
                    "(#x, #x) = (#x, #x)",
                    "(#x, #x) IN (VALUES (7, 'a'), ('7', 5), ('07', '5'), (5, 7))",
                ],
                Int,
            ),
            9 => self.fill(&["#S < #S", "#S >= '2024-06-02'", "#S = '2024-06-02T00:00:00Z'", "#S > '2024-06'"], Int),
            10..=13 => self.fill(&["#c AND #c", "#c OR #c", "(#c OR #c)", "NOT (#c)"], Int),
            14 => format!("EXISTS ({})", self.select(&[Int], false)),
            15..=17 => {
                format!("{} ({})", self.fill(&["#x IN", "#I IN", "#I NOT IN"], Int), self.select(&kinds[..1], false))
            }
            _ => format!("{} IN ({})", self.fill(&["(#x, #x)", "(#T, #I)"], Int), self.select(&kinds, false)),
        }
    }

    /// Runs `body` with one more source in scope; returns its result and `FROM … WHERE …`.
    pub(super) fn with_source(&mut self, body: impl FnOnce(&mut Generator) -> String) -> (String, String) {
        let Source { name, columns } = self.pick(&self.readable.clone());
        let alias = format!("q{}", self.scope.len());
        self.scope.push(Source { name: alias.clone(), columns });
        let outer = std::mem::replace(&mut self.is_unambiguous, true);
        self.depth += 1;
        let (result, filter) = (body(self), self.fill(&["#c", "#c", "true"], Int));
        self.depth -= 1;
        self.is_unambiguous = outer;
        self.scope.pop();
        (result, format!("FROM {} {alias} WHERE {filter}", self.name(&name)))
    }

    /// An order by all result columns, and perhaps a limit.
    pub(super) fn order(&mut self, columns: usize) -> String {
        let terms: Vec<String> = (1..=columns).map(|number| format!("{number}{}", self.pick(&["", " DESC"]))).collect();
        let limit = self.pick(&["", " LIMIT 2", " LIMIT 0, 3", " LIMIT 2, 1", " LIMIT 3, -1", " LIMIT 1 OFFSET 2"]);
        format!(" ORDER BY {}{limit}", terms.join(", "))
    }

    pub(super) fn select(&mut self, kinds: &[ColumnType], is_ordered: bool) -> String {
        let (results, from) = self.with_source(|own| {
            let result = |kind: &ColumnType| if own.percent(70) { own.column(*kind) } else { own.value(*kind) };
            kinds.iter().map(result).collect::<Vec<_>>().join(", ")
        });
        let order = if is_ordered || self.percent(40) { self.order(kinds.len()) } else { String::new() };
        format!("SELECT {}{results} {from}{order}", self.pick(&["", "", "DISTINCT "]))
    }

    fn aggregate(&mut self) -> String {
        let (column, from) = self.with_source(|own| {
            let integers = own.scope.last().unwrap().columns.iter().filter(|column| column.1 == Int);
            let (name, _) = *own.pick(&integers.collect::<Vec<_>>());
            own.name(name)
        });
        match self.below(4) {
            0 => format!("(SELECT \"count(*)\" FROM (SELECT count(*) {from}))"),
            1 => format!("(SELECT count(*) {from} GROUP BY {column} ORDER BY 1 DESC)"),
            2 => format!("(SELECT rank() OVER (ORDER BY {column}) {from} ORDER BY 1 DESC)"),
            _ => format!("(SELECT {}({column}) % 13 {from})", self.pick(&["min", "max", "sum", "count"])),
        }
    }
}
