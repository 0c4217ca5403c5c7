//! Random INSERT, UPDATE and DELETE statements.
//!
//! They avoid what SQLite leaves open: the order in which rows change their keys, a FROM with several matches for a
//! row, and subqueries that read the table while it changes.

use rand::seq::SliceRandom as _;

use super::expressions::{Generator, Source};
use super::schema::{Column, TABLES, TableSpec};
use crate::text::lex;
use ddb_model::ColumnType::{Int, Text};

const CTE_COLUMNS: &[Column] = &[("id", Int), ("a", Int), ("b", Text)];

impl Generator {
    pub(super) fn statement(&mut self) -> String {
        let table = &TABLES[self.pick(&[0, 0, 0, 1, 2, 3])];
        (self.scope, self.parameters, self.is_unambiguous) = (Vec::new(), Vec::new(), true);
        self.read_all_but(table.name);
        let with = if self.percent(25) { self.with(table) } else { String::new() };
        let alias = self.pick(&[table.name, table.name, table.name, "x", "my \"row\"", "set"]);
        let mut target = format!("{}{}", self.pick(&["", "", "", "main."]), self.name(table.name));
        if alias != table.name {
            target += &format!(" AS {}", self.name(alias));
        }
        let row = Source { name: alias.into(), columns: table.columns };
        let body = match self.below(10) {
            0..=4 => self.insert(table, &target, row),
            5..=8 => self.update(table, &target, row),
            _ => {
                self.scope = vec![row];
                format!("DELETE FROM {target} WHERE {}", self.filter(table))
            }
        };
        let text = format!("{with}{body}{}", self.returning(table));
        if self.percent(15) { self.with_comments(&text) } else { text }
    }

    /// A WITH, whose name may be that of the changed table.
    fn with(&mut self, table: &TableSpec) -> String {
        let name = self.pick(&["w", "replace", table.name]);
        let quoted = self.name(name);
        let select = match self.below(3) {
            0 => format!("SELECT 1, 7, 'a' UNION ALL SELECT id + 1, a - 1, b FROM {quoted} WHERE id < 5"),
            _ => self.select(&[Int, Int, Text], false),
        };
        self.readable.extend(vec![Source { name: name.into(), columns: CTE_COLUMNS }; 3]);
        let (first, hint) =
            (self.pick(&["", "RECURSIVE ", "unused AS (VALUES (1)), "]), self.pick(&["", "MATERIALIZED "]));
        format!("WITH {first}{quoted}(id, a, b) AS {hint}({select}) ")
    }

    fn is_hidden(&self, table: &TableSpec) -> bool {
        self.readable.iter().any(|source| source.name == table.name)
    }

    /// Runs `body` for a clause that is evaluated before any row changes, and so may read the changed table.
    fn before_changes(&mut self, table: &TableSpec, body: impl FnOnce(&mut Generator) -> String) -> String {
        let count = self.readable.len();
        if !self.is_hidden(table) {
            self.readable.push(Source { name: table.name.into(), columns: table.columns });
        }
        let text = body(self);
        self.readable.truncate(count);
        text
    }

    fn filter(&mut self, table: &TableSpec) -> String {
        if table.name == "order" || self.percent(90) {
            return self.before_changes(table, Generator::condition);
        }
        let filter = self.pick(&["", "WHERE a > 2 AND id <> 3", "WHERE a IS NULL OR a = 1", "WHERE a BETWEEN 1 AND 7"]);
        format!("id = (SELECT id FROM {} {filter} ORDER BY a DESC, id LIMIT 1)", table.name)
    }

    /// A value that fits a column. ddb generates other ids for null than SQLite, and has no empty ones.
    fn value_for(&mut self, column: Column) -> String {
        match column {
            ("id", Int) => self.fill(&["coalesce(#i, 3) % 20"], Int),
            ("id", _) => self.fill(&["coalesce(nullif(#t, ''), 'z')"], Int),
            (_, kind) => self.value(kind),
        }
    }

    fn list(&mut self, columns: &[Column], mut item: impl FnMut(&mut Generator, Column) -> String) -> String {
        columns.iter().map(|column| item(self, *column)).collect::<Vec<_>>().join(", ")
    }

    fn names(&mut self, columns: &[Column]) -> String {
        self.list(columns, |own, (name, _)| own.name(name))
    }

    fn insert(&mut self, table: &TableSpec, target: &str, row: Source) -> String {
        let verb =
            self.pick(&["INSERT", "INSERT", "INSERT OR IGNORE", "INSERT OR REPLACE", "REPLACE", "INSERT OR ABORT"]);
        let (mut columns, mut names) = (table.columns.to_vec(), String::new());
        if self.percent(85) {
            columns.retain(|column| table.keys[0].contains(column) || self.percent(60));
            if self.percent(5) {
                columns.push(self.pick(table.columns));
            }
            columns.shuffle(&mut self.random);
            names = format!("({})", self.names(&columns));
        }
        let rows = self.before_changes(table, |own| {
            if own.percent(30) {
                let (values, from) = own.with_source(|own| own.list(&columns, Generator::value_for));
                let with = own.pick(&["", "", "WITH inner_one AS (SELECT 1) "]);
                return format!("{with}SELECT {values} {from}{}", own.order(columns.len()));
            }
            let rows = (0..=own.below(3)).map(|_| format!("({})", own.list(&columns, Generator::value_for)));
            format!("VALUES {}", rows.collect::<Vec<_>>().join(", "))
        });
        self.scope = vec![Source { name: "excluded".into(), columns: table.columns }, row];
        let mut keys: Vec<String> = table.keys.iter().map(|key| format!("({})", self.names(key))).collect();
        keys.shuffle(&mut self.random);
        keys.push(String::new());
        keys.retain(|_| self.percent(35));
        let upserts: String = keys.iter().map(|key| format!(" ON CONFLICT {key} DO {}", self.action(table))).collect();
        format!("{verb} INTO {target} {names} {rows}{upserts}")
    }

    fn action(&mut self, table: &TableSpec) -> String {
        let changes_keys = self.percent(20);
        if self.percent(25) {
            return "NOTHING".into();
        }
        format!("UPDATE SET {}{}", self.assignments(table, changes_keys), self.fill(&["", " WHERE #c"], Int))
    }

    fn assignments(&mut self, table: &TableSpec, changes_keys: bool) -> String {
        let mut columns = table.columns.to_vec();
        columns.retain(|column| table.keys.iter().all(|key| !key.contains(column)));
        let mut all = Vec::new();
        for _ in 0..=self.below(2) {
            let pair = [self.pick(&columns), self.pick(&columns)];
            all.push(match self.below(100) {
                0..15 => format!("({}) = ({})", self.names(&pair), self.list(&pair, Generator::value_for)),
                15..30 => {
                    // If OFFSET skips all distinct rows, SQLite assigns values of a skipped one instead of nulls.
                    let (names, select) = (self.names(&pair), self.select(&pair.map(|(_, kind)| kind), true));
                    format!("({names}) = ({})", select.replacen("SELECT DISTINCT", "SELECT", 1))
                }
                _ => format!("{} = {}", self.name(pair[0].0), self.value_for(pair[0])),
            });
        }
        // It comes last, as SQLite does not compile a value that a later one overrides.
        if self.is_unambiguous && self.percent(2) {
            all.push(format!("{} = {}", self.name(columns[0].0), self.mistake()));
        }
        if changes_keys {
            let key = self.pick(&table.keys.concat());
            all.push(format!("{} = {}", self.name(key.0), self.value_for(key)));
        }
        all.join(", ")
    }

    fn mistake(&mut self) -> String {
        self.fill(
            &["count(*)", "max(#I) + 1", "nosuch", "nosuch(1)", "abs(1, 2)", "(SELECT 1, 2)", "(SELECT 1 FROM nosuch)"],
            Int,
        )
    }

    fn update(&mut self, table: &TableSpec, target: &str, row: Source) -> String {
        self.scope = vec![row];
        let (from, filter, changes_keys) = match self.below(10) {
            0..=2 => {
                self.is_unambiguous = false;
                let key = self.column(Int);
                (self.source_tables(), format!("{key} = f.id{}", self.fill(&["", " AND (#c)"], Int)), false)
            }
            // The plus hides the condition from the planner, so rows change in the order of their ids.
            3 if table.keys[0] == [("id", Int)] => (String::new(), self.fill(&["+(#c)"], Int), true),
            3 | 4 => {
                let (names, values) =
                    (self.names(table.keys[0]), self.list(table.keys[0], |own, key| own.literal(key.1)));
                (String::new(), format!("({names}) = ({values})"), true)
            }
            _ => (String::new(), self.filter(table), false),
        };
        let or = self.pick(&["", "", " OR IGNORE", " OR REPLACE"]);
        format!("UPDATE{or} {target} SET {}{from} WHERE {filter}", self.assignments(table, changes_keys))
    }

    /// A FROM with at most one row for each `f.id`.
    fn source_tables(&mut self) -> String {
        if self.percent(25) {
            self.scope.push(Source { name: "f".into(), columns: CTE_COLUMNS });
            return " FROM (SELECT a AS id, count(*) AS a, min(b) AS b FROM s GROUP BY s.a) AS f".into();
        }
        self.scope.push(Source { name: "f".into(), columns: TABLES[1].columns });
        if self.percent(25) {
            return self.pick(&[" FROM main.v f", " FROM (main.v) AS f"]).into();
        }
        self.scope.push(Source { name: "g".into(), columns: TABLES[0].columns });
        let join = self.pick(&["JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN", "CROSS JOIN"]);
        match self.pick(&["", "USING (id)", "USING (id, a)", "ON g.id = f.a", "ON conflict = u"]) {
            "" => format!(" FROM main.v f NATURAL {join} main.t g"),
            condition => format!(" FROM main.v f {join} main.t g {condition}"),
        }
    }

    fn returning(&mut self, table: &TableSpec) -> String {
        (self.scope, self.is_unambiguous) = (vec![Source { name: table.name.into(), columns: table.columns }], true);
        match self.below(100) {
            0..2 => format!(" RETURNING {}", self.mistake()),
            2..50 => String::new(),
            _ => self.fill(
                &[" RETURNING *", " RETURNING #I, #T", " RETURNING #i AS a, #t \"from\"", " RETURNING #c, *"],
                Int,
            ),
        }
    }

    fn with_comments(&mut self, text: &str) -> String {
        let gaps = [" ", " ", " ", " ", "\n", "/* ; ' WHERE */", " -- ) FROM \"\n", "\t"];
        let tokens: Vec<&str> = lex(text).map(|(range, _)| &text[range]).collect();
        let spaced: String = tokens[1..].iter().flat_map(|token| [self.pick(&gaps), token]).collect();
        format!("{}{spaced}", tokens[0])
    }

    /// The statement with one token removed, repeated or moved.
    pub(super) fn damage(&mut self, text: &str) -> String {
        let mut tokens: Vec<&str> = lex(text).map(|(range, _)| &text[range]).collect();
        let (from, to) = (self.below(tokens.len()), self.below(tokens.len()));
        match self.below(3) {
            0 => _ = tokens.remove(from),
            1 => tokens.insert(to, tokens[from]),
            _ => tokens.swap(from, to),
        }
        tokens.join(" ")
    }
}
