//! Random tables for `plans`: `t` and the small `p`, with the same columns and indexes, and many ties and nulls.

use rand::seq::SliceRandom as _;

use super::expressions::Generator;
use ddb_model::TableKind;

/// The name, type and values of each column but the key. `|` separates the values.
pub(super) const COLUMNS: [(&str, &str, &str); 12] = [
    ("n", "INT NOT NULL", "0|1|1|2"),
    ("a", "INTEGER", "NULL|0|1|1|2|7|-1|9007199254740993"),
    ("s", "TEXT", "NULL|'a'|'a'|'A'|'ab'|'B'|'_'|'é'|'1'|'01'|'7'|''"),
    ("c", "TEXT COLLATE NOCASE", "NULL|'a'|'A'|'Ab'|'b'|'B'|'_'|'1'|''"),
    ("f", "REAL", "NULL|0.0|1.0|2.5|-0.5|7.0|9007199254740992.0"),
    ("u", "", "NULL|0|1|1.0|2.5|7|'7'|'07'|'a'|'A'|''"),
    ("ok", "BOOLEAN", "NULL|0|1|TRUE"),
    ("at", "DATETIME", TIMES),
    ("day", "DATE NOT NULL", "'2024-06-01'|'2024-06-02'|'2023-12-31'"),
    ("price", "DECIMAL(8, 2)", "NULL|0|1|2.5|0.1|-7.25|10"),
    ("doc", "JSON", r#"NULL|'{"k":1}'|'{"k":"a"}'|'{"k":"1"}'|'{"k":2.5}'|'[1]'|7"#),
    ("raw", "BLOB", "NULL|x''|x'37'|x'61'|x'00ff'"),
];

const TIMES: &str = "NULL|'2024-06-01T00:00:00Z'|'2024-06-01T02:00:00+02:00'|'2024-06-01 00:00:00'|'2024-06-01'|\
    '2024-06-01T00:00:00.000Z'|'2024-05-31 23:59:59.500000'|'2024-06-02 10:00:00'|1717200000000";

/// Values for a column of any type.
const MIXED: &str =
    "0|1|7|1.0|1.5|-0.0|1e20|9007199254740992|'1'|'07'|' 7'|'1.0'|''|'a'|'true'|'2024'|'2024-06'|x'37'|x'61'";

/// Texts that are equal in the part that an index stores.
const LONG_TEXTS: &str = "('x' || hex(zeroblob(300)) || 'a');('x' || hex(zeroblob(300)) || 'B')";

/// `@` precedes a column, `@key` is the key, and a comma with a space separates terms.
const INDEXES: [&str; 44] = [
    "@a",
    "@a DESC",
    "@n",
    "@n DESC",
    "@s",
    "@s DESC",
    "@c",
    "@f",
    "@u",
    "@at",
    "@at DESC",
    "@day",
    "@price",
    "@raw",
    "@a, @n",
    "@n, @a",
    "@s, @c",
    "@u, @a",
    "@ok, @at",
    "@n, @at DESC",
    "@n DESC, @day DESC",
    "@day DESC, @n",
    "@n, @a DESC, @s",
    "@n, @day, @f",
    "@c, @key",
    "@n, @key DESC",
    "@a, @key, @s",
    "@key",
    "@s COLLATE NOCASE",
    "@n, @s COLLATE NOCASE DESC",
    "@c COLLATE BINARY, @a",
    "lower(@s)",
    "@n, @a + 1",
    "coalesce(@u,1), @f",
    "json_extract(@doc,'$.k')",
    "date(@at)",
    "@s WHERE @s IS NOT NULL",
    "@n WHERE @a IS NULL",
    "@at DESC WHERE @ok = `1`",
    "@n WHERE @c = `'a'`",
    "lower(@s), @a WHERE @n = `1`",
    "@f WHERE @n = `1` AND @c IS NOT NULL",
    "@a WHERE @a > `0`",
    "@key WHERE @at IS NULL",
];

/// The type of the key, and the end of the table's declaration.
const KEYS: [(&str, &str); 9] = [
    ("INTEGER PRIMARY KEY", ")"),
    ("INTEGER PRIMARY KEY", ")"),
    ("INTEGER PRIMARY KEY AUTOINCREMENT", ")"),
    ("TEXT PRIMARY KEY", ")"),
    ("TEXT PRIMARY KEY", ") WITHOUT ROWID"),
    ("INT PRIMARY KEY DESC", ") WITHOUT ROWID"),
    ("INT NOT NULL", ", PRIMARY KEY (n, @key))"),
    ("TEXT NOT NULL", ", PRIMARY KEY (n, @key DESC)) WITHOUT ROWID"),
    ("INT", ")"),
];

pub(super) struct Dataset {
    pub(super) random: Generator,
    pub(super) kind: TableKind,
    /// The name of a column whose values are distinct and not null.
    pub(super) key: &'static str,
    pub(super) indexes: Vec<&'static str>,
    rows: usize,
    has_long_texts: bool,
}

impl Dataset {
    pub(super) fn new(seed: u64) -> Dataset {
        let mut random = Generator::new(seed);
        // Only large tables have statistics.
        let rows = if seed.is_multiple_of(100) { 1_200 } else { random.pick(&[3, 8, 15, 20, 30, 70]) };
        Dataset {
            kind: TableKind::of((seed % 3) as u32),
            key: random.pick(&["id", "nr"]),
            indexes: (0..4).map(|_| random.pick(&INDEXES)).collect(),
            rows,
            has_long_texts: random.percent(15),
            random,
        }
    }

    /// A literal that suits the column, or with a chance of `mixed_percent` one of any type.
    pub(super) fn literal(&mut self, column: &str, mixed_percent: usize) -> String {
        let choices: Vec<&str> = match COLUMNS.iter().find(|(name, ..)| *name == column) {
            _ if self.random.percent(mixed_percent) => MIXED.split('|').collect(),
            Some(("s" | "c", ..)) if self.has_long_texts && self.random.percent(20) => LONG_TEXTS.split(';').collect(),
            Some((.., values)) => values.split('|').collect(),
            None => return self.random.below(self.rows + 2).to_string(),
        };
        self.random.pick(&choices).into()
    }

    pub(super) fn create_tables(&mut self) -> String {
        let columns = COLUMNS.map(|(name, kind, _)| format!("{name} {kind}")).join(", ");
        let tables = ["t", "p"].map(|table| {
            // In ddb's own tables, `id` cannot be a part of a longer key.
            let (kind, end) = self.random.pick(if self.key == "id" { &KEYS[..6] } else { &KEYS[..] });
            format!("CREATE TABLE {table} (@key {kind}, spare INT DEFAULT 5, {columns}{end};\n")
        });
        format!(
            "-- ddb dump \nPRAGMA sqlite_types = {};\n{}",
            self.kind.as_str(),
            tables.concat().replace("@key", self.key)
        )
    }

    pub(super) fn create_index(&self, number: usize) -> String {
        let index = self.indexes[number];
        let unique = if index.contains("@key") { "UNIQUE " } else { "" };
        let index = index.replace("@key", self.key).replace(['@', '`'], "");
        let (terms, condition) = index.split_at(index.find(" WHERE").unwrap_or(index.len()));
        ["t", "p"]
            .map(|table| format!("CREATE {unique}INDEX {table}{number} ON {table} ({terms}){condition}; "))
            .concat()
    }

    fn stored_value(&mut self, column: &str) -> String {
        let takes_any_value = self.kind == TableKind::Exact && column != "doc";
        self.literal(column, if takes_any_value { 10 } else { 0 })
    }

    fn insert(&mut self, table: &str, mut keys: Vec<usize>) -> String {
        let names = COLUMNS.map(|(name, ..)| name);
        keys.shuffle(&mut self.random.random);
        let rows: Vec<String> = keys
            .iter()
            .map(|key| format!("({key}, {})", names.map(|name| self.stored_value(name)).join(", ")))
            .collect();
        format!("INSERT INTO {table} ({}, {}) VALUES {};\n", self.key, names.join(", "), rows.join(", "))
    }

    /// Statements that fill the tables, and may then drop a column.
    pub(super) fn populate(&mut self) -> String {
        let inserts = self.insert("t", (2..=self.rows).collect()) + &self.insert("p", (2..7).collect());
        inserts + self.random.pick(&["", "", "ALTER TABLE t DROP spare;\n"])
    }

    /// Later writes, whose effect depends on no plan.
    pub(super) fn writes(&mut self) -> String {
        let key = self.key;
        let mut script = String::new();
        for table in ["t", "p"] {
            let values = COLUMNS.map(|(name, ..)| format!("{name} = {}", self.stored_value(name))).join(", ");
            script += &format!("UPDATE {table} SET {values} WHERE {key} % 7 = {};\n", self.random.below(7));
            script += &self.insert(table, vec![1, self.rows + 7]);
            script += &format!("DELETE FROM {table} WHERE {key} % 9 = {};\n", self.random.below(9));
        }
        script
    }
}
