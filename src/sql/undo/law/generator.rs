//! Random schemas, migrations and writes. Few distinct values make conflicts likely.
//!
//! Tables and columns have numbers that no statement shows. Only the twin runs the text in `«»`, which keeps the identity
//! of a row in the column `who`. Only ddb runs that in `‹›`.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

const TYPES: [&str; 6] = ["TEXT", "INT", "INT", "REAL", "NUMERIC", ""];
const VALUES: [&str; 12] = ["1", "2", "3", "4", "5", "7", "'7'", "'007'", "'a'", "1.5", "x'00'", "NULL"];
const RULES: [&str; 9] =
    ["", "", "", "", "DEFAULT 3", "NOT NULL DEFAULT 1", "NOT NULL", "UNIQUE ON CONFLICT REPLACE", "COLLATE NOCASE"];

#[derive(Clone, Copy, PartialEq)]
enum Key {
    Rowid,
    Nullable,
    NotNull,
    Pair,
    WithoutRowid,
    None,
}

const KEYS: [Key; 8] =
    [Key::Rowid, Key::Rowid, Key::Rowid, Key::Nullable, Key::NotNull, Key::Pair, Key::WithoutRowid, Key::None];

#[derive(Clone)]
pub(super) struct ColumnSpec {
    pub(super) id: u32,
    pub(super) name: String,
    /// The rest of its definition, in which `$self` is its name, and `$first` that of the first column.
    rest: String,
}

impl ColumnSpec {
    fn is_stored(&self) -> bool {
        !self.rest.contains("$first")
    }

    fn definition(&self) -> String {
        format!("{} {}", self.name, self.rest.replace("$self", &self.name))
    }
}

#[derive(Clone)]
pub(super) struct TableSpec {
    pub(super) id: u32,
    pub(super) name: String,
    key: Key,
    /// The key begins with the first.
    pub(super) columns: Vec<ColumnSpec>,
    /// Whether the migration has rebuilt it. The history does not show what the same transaction then does to its keys.
    is_rebuilt: bool,
}

impl TableSpec {
    /// The table that triggers write.
    pub(super) fn log() -> TableSpec {
        let columns = vec![ColumnSpec { id: 0, name: "what".into(), rest: String::new() }];
        TableSpec { id: 0, name: "log".into(), key: Key::None, columns, is_rebuilt: false }
    }

    pub(super) fn create(&self, name: &str) -> String {
        let define = |(place, column): (usize, &ColumnSpec)| match (place, self.key) {
            (0, Key::Rowid) => format!("{} INTEGER PRIMARY KEY", column.name),
            (0, Key::Nullable | Key::WithoutRowid) => format!("{} TEXT PRIMARY KEY", column.name),
            (0, Key::NotNull) => format!("{} INT NOT NULL PRIMARY KEY", column.name),
            _ => column.definition().replace("$first", &self.columns[0].name),
        };
        let columns = self.columns.iter().enumerate().map(define).collect::<Vec<_>>().join(", ");
        let head = format!("CREATE TABLE {name} («who DEFAULT (random()), »{columns}");
        match (self.key, &self.columns[..]) {
            (Key::Pair, [first, second, ..]) => format!("{head}, PRIMARY KEY ({}, {}))", first.name, second.name),
            (Key::WithoutRowid, _) => format!("{head}) WITHOUT ROWID"),
            _ => format!("{head})"),
        }
    }

    fn key_length(&self) -> usize {
        match self.key {
            Key::None => 0,
            Key::Pair => self.columns.len().min(2),
            _ => 1,
        }
    }

    /// The names of its stored columns.
    fn names(&self) -> Vec<String> {
        self.columns.iter().filter(|column| column.is_stored()).map(|column| column.name.clone()).collect()
    }

    /// Rebuilds it with these values for its stored columns.
    fn copy(&self, values: &[String], condition: &str) -> String {
        let (name, names, values) = (&self.name, self.names().join(", "), values.join(", "));
        format!(
            "{}; INSERT INTO copy («who, »{names}) SELECT «who, »{values} FROM {name}{condition}; DROP TABLE {name}; \
             ALTER TABLE copy RENAME TO {name}",
            self.create("copy")
        )
    }

    /// Tells the judge that ddb may see a deletion and an insert in what happens to these rows.
    fn note_saved(&self, condition: &str) -> String {
        format!("«INSERT INTO saved SELECT who FROM {} WHERE {condition}; »", self.name)
    }
}

/// What statements have done so far. One that is refused leaves the earlier copy in use.
#[derive(Clone, Default)]
pub(super) struct Schema {
    pub(super) tables: Vec<TableSpec>,
    /// The statements that drop its indexes, views and triggers.
    objects: Vec<String>,
    /// The numbers of the table and the column that the migration has last changed in all rows.
    backfilled: Option<(u32, u32)>,
    /// Whether a name has gone to another table or column. After a drop, that one would count as the same.
    has_moved_names: bool,
    /// Whether a rebuild has changed a key or its type, so that nothing tells which row became which.
    pub(super) has_changed_key: bool,
}

pub(super) struct Generator {
    rng: StdRng,
    serial: u32,
}

impl Generator {
    pub(super) fn new(seed: u64) -> Generator {
        Generator { rng: StdRng::seed_from_u64(seed), serial: 0 }
    }

    pub(super) fn below(&mut self, end: usize) -> usize {
        self.rng.random_range(0..end)
    }

    fn one_of<T: Clone>(&mut self, all: &[T]) -> T {
        all.choose(&mut self.rng).unwrap().clone()
    }

    fn name(&mut self, prefix: &str) -> String {
        self.serial += 1;
        format!("{prefix}{}", self.serial)
    }

    fn definition(&mut self, schema: &Schema) -> String {
        let parent = schema.tables.iter().find(|table| table.key == Key::Rowid);
        match (self.below(12), parent) {
            (0, Some(parent)) => format!("INT REFERENCES {} ON DELETE CASCADE ON UPDATE CASCADE", parent.name),
            (1, _) => "INT CHECK ($self IS NOT 5)".into(),
            _ => format!("{} {}", self.one_of(&TYPES), self.one_of(&RULES)),
        }
    }

    fn column(&mut self, schema: &Schema) -> ColumnSpec {
        let name = self.name("c");
        ColumnSpec { id: self.serial, name, rest: self.definition(schema) }
    }

    pub(super) fn create_table(&mut self, schema: &mut Schema) -> String {
        let columns = (0..2 + self.below(3)).map(|_| self.column(schema)).collect();
        let name = self.name("t");
        let table = TableSpec { id: self.serial, name, key: self.one_of(&KEYS), columns, is_rebuilt: false };
        schema.tables.push(table.clone());
        table.create(&table.name)
    }

    pub(super) fn insert(&mut self, table: &TableSpec) -> String {
        let first = &table.columns[0].name;
        let names: Vec<String> = table.names().into_iter().filter(|name| name == first || self.below(4) > 0).collect();
        let mut values: Vec<String> = names.iter().map(|_| self.one_of(&VALUES).into()).collect();
        // Unlike ddb's own ids, this uses that of a deleted row again.
        if table.key == Key::Rowid && (values[0] == "NULL" || self.below(4) == 0) {
            values[0] = format!("(SELECT coalesce(max({first}), 0) + 1 FROM {})", table.name);
        }
        format!("INSERT INTO {} ({}) VALUES ({})", table.name, names.join(", "), values.join(", "))
    }

    pub(super) fn table(&mut self, schema: &Schema) -> TableSpec {
        schema.tables.choose(&mut self.rng).cloned().unwrap_or_else(TableSpec::log)
    }

    fn condition(&mut self, table: &TableSpec) -> String {
        let first = &table.columns[0].name;
        match self.below(4) {
            0 => format!("{first} IS {}", self.one_of(&VALUES)),
            1 => format!("{first} = (SELECT max({first}) FROM {})", table.name),
            _ => format!("{first} % 3 = {}", self.below(3)),
        }
    }

    pub(super) fn delete(&mut self, table: &TableSpec) -> String {
        format!("DELETE FROM {} WHERE {}", table.name, self.condition(table))
    }

    /// A write after the migration. Many aim at what that has changed.
    pub(super) fn later_write(&mut self, schema: &Schema) -> String {
        let backfilled = schema.backfilled.and_then(|(table, column)| {
            let table = schema.tables.iter().find(|own| own.id == table)?;
            Some((&table.name, &table.columns.iter().find(|own| own.id == column)?.name))
        });
        let table = self.table(schema);
        match (self.below(12), backfilled) {
            (0..4, Some((table, column))) => {
                let value = self.one_of(&VALUES);
                format!("UPDATE {table} SET {column} = {value} WHERE {column} % 2 = {}", self.below(2))
            }
            (4, _) if table.key != Key::None => {
                let (name, names) = (&table.name, table.names().join(", "));
                let key = table.columns[..table.key_length()].iter().map(|own| format!(" AND {} NOT NULL", own.name));
                let condition = self.condition(&table) + &key.collect::<String>();
                let save = format!("REPLACE INTO {name} («who, »{names}) SELECT «who, »{names} FROM {name}");
                format!("{}{save} WHERE {condition}", table.note_saved(&condition))
            }
            (5, _) => format!("{}; {}", self.delete(&table), self.insert(&table)),
            _ => self.write(&table, true),
        }
    }

    fn write(&mut self, table: &TableSpec, is_later: bool) -> String {
        let column = self.one_of(&table.names());
        let (value, condition) = match self.below(9) {
            0..3 => return self.insert(table),
            3 | 4 => return self.delete(table),
            5 => (format!("{column} + 10"), "1".into()),
            6 => (format!("{column} - 1"), self.condition(table)),
            _ => (self.one_of(&VALUES).to_string(), self.condition(table)),
        };
        let set = format!("UPDATE {} SET {column} = {value}", table.name);
        match table.key == Key::Rowid && column == table.columns[0].name {
            true if is_later => format!("{}{set} WHERE {condition}", table.note_saved(&condition)),
            true => format!("{set}«, who = iif({column} = {value}, who, random())» WHERE {condition}"),
            false => format!("{set} WHERE {condition}"),
        }
    }

    /// Creates an index, a view or a trigger.
    pub(super) fn create_object(&mut self, schema: &mut Schema) -> String {
        let Some(table) = schema.tables.choose(&mut self.rng) else { return "SELECT 1".into() };
        let (table, column, name) = (&table.name, self.one_of(&table.columns).name, self.name("o"));
        let (text, drop) = match self.below(6) {
            0 | 1 => (format!("CREATE INDEX {name} ON {table} ({column})"), format!("DROP INDEX {name}")),
            2 => (format!("CREATE UNIQUE INDEX {name} ON {table} ({column})"), format!("DROP INDEX {name}")),
            3 => (format!("‹CREATE VIEW {name} AS SELECT {column} FROM {table}›"), format!("‹DROP VIEW {name}›")),
            _ => {
                let event = self.one_of(&["INSERT", "DELETE", "UPDATE"]);
                let body = format!("INSERT INTO log (what) VALUES ('{name}')");
                let text = format!("CREATE TRIGGER {name} AFTER {event} ON {table} BEGIN {body}; END");
                (text, format!("DROP TRIGGER {name}"))
            }
        };
        schema.objects.push(drop);
        text
    }

    /// A second migration that only copies a table; `None` if that might lose an index or a trigger.
    pub(super) fn plain_rebuild(&mut self, schema: &Schema) -> Option<String> {
        let table = schema.tables.choose(&mut self.rng).filter(|_| schema.objects.is_empty())?;
        Some(format!("‹PRAGMA foreign_keys = OFF; {}›", table.copy(&table.names(), " ORDER BY 1 DESC")))
    }

    /// A whole migration that shifts or mirrors the keys of a table; `None` unless its key is one integer.
    pub(super) fn renumber(&mut self, schema: &mut Schema) -> Option<String> {
        let table = Some(self.table(schema)).filter(|table| table.key == Key::Rowid)?;
        let (key, mut values) = (&table.columns[0].name, table.names());
        values[0] = match self.below(2) {
            0 => format!("{key} + 1"),
            _ => format!("(SELECT min({key}) + max({key}) FROM {}) - {key}", table.name),
        };
        schema.has_changed_key = true;
        Some(table.copy(&values, ""))
    }

    fn rebuild(&mut self, schema: &mut Schema, index: usize, place: usize) -> String {
        let mut table = schema.tables[index].clone();
        let (column, is_key) = (table.columns[place].name.clone(), place < table.key_length());
        let (mut condition, mut is_doubled) = (String::new(), false);
        match self.below(8) {
            0 => {
                table.key = self.one_of(&KEYS);
                schema.has_changed_key = true;
            }
            1 if place > 0 && !is_key && !schema.has_moved_names => _ = table.columns.remove(place),
            2 if !is_key => is_doubled = true,
            3 => condition = format!(" WHERE {column} IS NOT {}", self.one_of(&VALUES)),
            4 if place > 0 && !is_key => table.columns[place].rest = "INT AS ($first + 1)".into(),
            _ => {
                table.columns[place].rest = self.definition(schema);
                schema.has_changed_key |= is_key && table.key == Key::Pair;
            }
        }
        let value = |name: String| if is_doubled && name == column { format!("coalesce({name}, 0) * 2") } else { name };
        let text = table.copy(&Vec::from_iter(table.names().into_iter().map(value)), &condition);
        schema.tables[index] = TableSpec { is_rebuilt: true, ..table };
        text
    }

    /// Gives a new name, exchanges two names, or gives a column the name of another, which gets a new one.
    fn rename(&mut self, schema: &mut Schema, index: usize, place: usize) -> String {
        let (table, spare) = (schema.tables[index].name.clone(), self.name("n"));
        let (other_table, columns) = ((index + 1) % schema.tables.len(), &mut schema.tables[index].columns);
        let other = (place + 1) % columns.len();
        let (column, other_column) = (columns[place].name.clone(), columns[other].name.clone());
        let of_column = |from: &str, to: &str| format!("ALTER TABLE {table} RENAME COLUMN {from} TO {to}");
        let of_table = |from: &str, to: &str| format!("ALTER TABLE {from} RENAME TO {to}");
        let statements = match self.below(5) {
            0 if other != place => {
                columns[place].name.clone_from(&other_column);
                columns[other].name.clone_from(&column);
                vec![of_column(&column, &spare), of_column(&other_column, &column), of_column(&spare, &other_column)]
            }
            1 if other != place => {
                columns[place].name.clone_from(&spare);
                columns[other].name.clone_from(&column);
                vec![of_column(&column, &spare), of_column(&other_column, &column)]
            }
            2 => {
                columns[place].name.clone_from(&spare);
                vec![of_column(&column, &spare)]
            }
            3 if other_table != index => {
                let other = std::mem::replace(&mut schema.tables[other_table].name, table.clone());
                schema.tables[index].name.clone_from(&other);
                vec![of_table(&table, &spare), of_table(&other, &table), of_table(&spare, &other)]
            }
            _ => {
                schema.tables[index].name.clone_from(&spare);
                vec![of_table(&table, &spare)]
            }
        };
        schema.has_moved_names |= statements.len() > 1;
        statements.join("; ")
    }

    pub(super) fn migration_step(&mut self, schema: &mut Schema) -> String {
        if schema.tables.is_empty() {
            return self.create_table(schema);
        }
        let index = self.below(schema.tables.len());
        let table = schema.tables[index].clone();
        let place = self.below(table.columns.len());
        let (name, column) = (&table.name, &table.columns[place]);
        let may_drop = place > 0 && !schema.has_moved_names;
        match self.below(26) {
            0 => self.create_table(schema),
            1 if !schema.has_moved_names => format!("DROP TABLE {}", schema.tables.remove(index).name),
            2 | 3 => {
                let added = self.column(schema);
                schema.tables[index].columns.push(added.clone());
                format!("ALTER TABLE {name} ADD COLUMN {}", added.definition())
            }
            4..7 if may_drop => {
                format!("ALTER TABLE {name} DROP COLUMN {}", schema.tables[index].columns.remove(place).name)
            }
            7 if may_drop && column.is_stored() => {
                schema.tables[index].columns[place..].rotate_left(1);
                let add = format!("ALTER TABLE {name} ADD COLUMN {}", column.definition());
                format!("ALTER TABLE {name} DROP COLUMN {}; {add}", column.name)
            }
            8..11 => self.rename(schema, index, place),
            11 => self.create_object(schema),
            12 if let Some(drop) = schema.objects.pop() => drop,
            13 => format!("PRAGMA user_version = {}", self.below(3)),
            14..18 => self.rebuild(schema, index, place),
            18..23 if place >= table.key_length().max(1) => {
                schema.backfilled = Some((table.id, column.id));
                format!("UPDATE {name} SET {0} = coalesce({0}, 0) + 10", column.name)
            }
            23 => {
                let text = self.create_table(schema);
                let added = &schema.tables[schema.tables.len() - 1];
                format!("{text}; {}; {}", self.insert(added), self.insert(added))
            }
            _ if table.is_rebuilt => "SELECT 1".into(),
            _ => self.write(&table, false),
        }
    }
}
