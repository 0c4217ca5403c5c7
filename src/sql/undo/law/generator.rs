//! Random schemas, migrations and writes. Few distinct values make conflicts likely.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{Rng as _, SeedableRng as _};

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
struct TableSpec {
    name: String,
    key: Key,
    /// Their names, and the rest of their definitions. The key begins with the first.
    columns: Vec<(String, String)>,
}

impl TableSpec {
    fn create(&self, name: &str) -> String {
        let define = |(place, (name, rest)): (usize, &(String, String))| match (place, self.key) {
            (0, Key::Rowid) => format!("{name} INTEGER PRIMARY KEY"),
            (0, Key::Nullable | Key::WithoutRowid) => format!("{name} TEXT PRIMARY KEY"),
            (0, Key::NotNull) => format!("{name} INT NOT NULL PRIMARY KEY"),
            _ => format!("{name} {rest}"),
        };
        let columns = self.columns.iter().enumerate().map(define).collect::<Vec<_>>().join(", ");
        match (self.key, &self.columns[..]) {
            (Key::Pair, [(first, _), (second, _), ..]) => {
                format!("CREATE TABLE {name} ({columns}, PRIMARY KEY ({first}, {second}))")
            }
            (Key::WithoutRowid, _) => format!("CREATE TABLE {name} ({columns}) WITHOUT ROWID"),
            _ => format!("CREATE TABLE {name} ({columns})"),
        }
    }

    fn names(&self) -> String {
        self.columns.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(", ")
    }
}

/// What statements have done so far. One that is refused leaves the earlier copy in use.
#[derive(Clone, Default)]
pub(super) struct Schema {
    tables: Vec<TableSpec>,
    /// The kinds and names of indexes, views and triggers.
    objects: Vec<(&'static str, String)>,
    /// Of tables and of columns, whose names are unique in the whole schema.
    pub(super) renames: Vec<(String, String)>,
    /// The tables that have been created, by their latest names.
    pub(super) created: Vec<String>,
    /// The table and the column that the migration has last changed in all rows.
    backfilled: Option<(String, String)>,
}

pub(super) struct Generator {
    pub(super) rng: StdRng,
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

    fn definition(&mut self, schema: &Schema, name: &str) -> String {
        let parent = schema.tables.iter().find(|table| table.key == Key::Rowid);
        match (self.below(12), parent) {
            (0, Some(parent)) => format!("INT REFERENCES {} ON DELETE CASCADE", parent.name),
            (1, _) => format!("INT CHECK ({name} IS NOT 5)"),
            _ => format!("{} {}", self.one_of(&TYPES), self.one_of(&RULES)),
        }
    }

    fn column(&mut self, schema: &Schema) -> (String, String) {
        let name = self.name("c");
        (name.clone(), self.definition(schema, &name))
    }

    pub(super) fn create_table(&mut self, schema: &mut Schema) -> String {
        let columns = (0..2 + self.below(3)).map(|_| self.column(schema)).collect();
        let table = TableSpec { name: self.name("t"), key: self.one_of(&KEYS), columns };
        schema.created.push(table.name.clone());
        schema.tables.push(table.clone());
        table.create(&table.name)
    }

    pub(super) fn insert(&mut self, schema: &Schema) -> String {
        let Some(table) = schema.tables.choose(&mut self.rng) else { return "SELECT 1".into() };
        let is_given = |place: &usize| *place == 0 || self.below(4) > 0;
        let names: Vec<&str> =
            (0..table.columns.len()).filter(is_given).map(|place| &*table.columns[place].0).collect();
        let values: Vec<&str> = names.iter().map(|_| self.one_of(&VALUES)).collect();
        format!("INSERT INTO {} ({}) VALUES ({})", table.name, names.join(", "), values.join(", "))
    }

    /// A write after the migration. Many aim at what that has changed.
    pub(super) fn later_write(&mut self, schema: &Schema) -> String {
        match &schema.backfilled {
            Some((table, column)) if self.below(2) == 0 => {
                let value = self.one_of(&VALUES);
                format!("UPDATE {table} SET {column} = {value} WHERE {column} % 2 = {}", self.below(2))
            }
            _ => self.write(schema),
        }
    }

    fn write(&mut self, schema: &Schema) -> String {
        let Some(table) = schema.tables.choose(&mut self.rng) else { return "SELECT 1".into() };
        let (name, first, (column, _)) = (&table.name, &table.columns[0].0, self.one_of(&table.columns));
        let condition = match self.below(3) {
            0 => format!("{first} IS {}", self.one_of(&VALUES)),
            _ => format!("{first} % 3 = {}", self.below(3)),
        };
        match self.below(8) {
            0..3 => self.insert(schema),
            3 | 4 => format!("DELETE FROM {name} WHERE {condition}"),
            5 => format!("UPDATE {name} SET {column} = {column} + 10"),
            _ => format!("UPDATE {name} SET {column} = {} WHERE {condition}", self.one_of(&VALUES)),
        }
    }

    /// Creates an index, a view or a trigger.
    pub(super) fn create_object(&mut self, schema: &mut Schema) -> String {
        let Some(table) = schema.tables.choose(&mut self.rng) else { return "SELECT 1".into() };
        let (table, (column, _), name) = (&table.name, self.one_of(&table.columns), self.name("o"));
        let (kind, text) = match self.below(6) {
            0 | 1 => ("INDEX", format!("CREATE INDEX {name} ON {table} ({column})")),
            2 => ("INDEX", format!("CREATE UNIQUE INDEX {name} ON {table} ({column})")),
            3 => ("VIEW", format!("CREATE VIEW {name} AS SELECT {column} FROM {table}")),
            _ => {
                let event = self.one_of(&["INSERT", "DELETE", "UPDATE"]);
                (
                    "TRIGGER",
                    format!(
                        "CREATE TRIGGER {name} AFTER {event} ON {table} BEGIN INSERT INTO log VALUES ('{name}'); END"
                    ),
                )
            }
        };
        schema.objects.push((kind, name));
        text
    }

    fn rebuild(&mut self, schema: &mut Schema, index: usize) -> String {
        let mut table = schema.tables[index].clone();
        let place = self.below(table.columns.len());
        let (column, mut condition) = (table.columns[place].0.clone(), String::new());
        let mut values = None;
        match self.below(7) {
            0 => table.key = self.one_of(&KEYS),
            1 if place > 0 => _ = table.columns.remove(place),
            2 => values = Some(table.names().replacen(&column, &format!("coalesce({column}, 0) * 2"), 1)),
            3 => condition = format!(" WHERE {column} IS NOT {}", self.one_of(&VALUES)),
            _ => table.columns[place].1 = self.definition(schema, &column),
        }
        let (name, names) = (table.name.clone(), table.names());
        let values = values.unwrap_or(names.clone());
        schema.created.push(name.clone());
        schema.tables[index] = table.clone();
        format!(
            "{}; INSERT INTO copy ({names}) SELECT {values} FROM {name}{condition}; DROP TABLE {name}; ALTER TABLE copy RENAME TO {name}",
            table.create("copy")
        )
    }

    pub(super) fn migration_step(&mut self, schema: &mut Schema) -> String {
        if schema.tables.is_empty() {
            return self.create_table(schema);
        }
        let index = self.below(schema.tables.len());
        let place = self.below(schema.tables[index].columns.len());
        let (table, column) = (schema.tables[index].name.clone(), schema.tables[index].columns[place].0.clone());
        match self.below(24) {
            0 => self.create_table(schema),
            1 => format!("DROP TABLE {}", schema.tables.remove(index).name),
            2 | 3 => {
                let (name, rest) = self.column(schema);
                schema.tables[index].columns.push((name.clone(), rest.clone()));
                format!("ALTER TABLE {table} ADD COLUMN {name} {rest}")
            }
            4 | 5 => format!("ALTER TABLE {table} DROP COLUMN {}", schema.tables[index].columns.remove(place).0),
            6 => {
                let (name, rest) = schema.tables[index].columns.remove(place);
                schema.tables[index].columns.push((name.clone(), rest.clone()));
                format!("ALTER TABLE {table} DROP COLUMN {name}; ALTER TABLE {table} ADD COLUMN {name} {rest}")
            }
            7 => {
                let (to, own) = (self.name("c"), &mut schema.tables[index].columns[place]);
                *own = (to.clone(), own.1.replace(&format!("({column} "), &format!("({to} ")));
                schema.renames.push((column.clone(), to.clone()));
                format!("ALTER TABLE {table} RENAME COLUMN {column} TO {to}")
            }
            8 => {
                let to = self.name("t");
                schema.tables[index].name.clone_from(&to);
                schema.created.iter_mut().filter(|name| **name == table).for_each(|name| name.clone_from(&to));
                schema.renames.push((table.clone(), to.clone()));
                format!("ALTER TABLE {table} RENAME TO {to}")
            }
            9 => self.create_object(schema),
            10 if let Some((kind, name)) = schema.objects.pop() => format!("DROP {kind} {name}"),
            11 => format!("PRAGMA user_version = {}", self.below(3)),
            12..16 => self.rebuild(schema, index),
            16..22 if place > 0 => {
                schema.backfilled = Some((table.clone(), column.clone()));
                format!("UPDATE {table} SET {column} = coalesce({column}, 0) + 10")
            }
            _ => self.write(schema),
        }
    }
}
