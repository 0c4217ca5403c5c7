//! The strict table, the same table as each application declares it, and their rows.

use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::spelling::Spelling::{
    Boolean, Clock, ClockIn2000, ClockMicros, Dashed, Date, Decimal, Hex, Iso, Micros, Millis, Seconds, Spaced,
};
use super::spelling::{DAY, SECOND, Spelling};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Kind {
    Uuid,
    Time,
    Date,
    Clock,
    Decimal,
    Boolean,
}

/// `id` is the key, and `seen` is null in all rows. Each table also has `n`, which numbers the rows, and `mark`, which
/// tells the rows that a write has selected.
pub(super) const COLUMNS: [(&str, Kind); 8] = [
    ("id", Kind::Uuid),
    ("owner", Kind::Uuid),
    ("at", Kind::Time),
    ("seen", Kind::Time),
    ("day", Kind::Date),
    ("slot", Kind::Clock),
    ("price", Kind::Decimal),
    ("ok", Kind::Boolean),
];

pub(super) const ROWS: usize = 9;

pub(super) type Row = [Option<i128>; COLUMNS.len()];

/// A declared type, and the spelling of its values.
type Declaration = (&'static str, Spelling);

#[derive(Clone, Copy)]
pub(super) struct Table {
    pub(super) name: &'static str,
    uuid: Declaration,
    time: Declaration,
    date: Option<Declaration>,
    clock: Option<Declaration>,
    decimal: &'static str,
    boolean: Declaration,
}

/// Its dates are timestamps, because the `DATE` of an exact table also takes `now` and compares instants.
pub(super) const STRICT: Table = Table {
    name: "twin",
    uuid: ("TEXT", Dashed),
    time: ("TIMESTAMP", Iso("Z")),
    date: Some(("TIMESTAMP", Iso("Z"))),
    clock: Some(("TEXT", ClockMicros)),
    decimal: "DECIMAL",
    boolean: ("BOOLEAN", Boolean("0", "1")),
};

const DJANGO: Table = Table {
    name: "django",
    uuid: ("char(32)", Hex),
    time: ("datetime", Spaced),
    date: Some(("date", Date)),
    clock: Some(("time", Clock)),
    decimal: "decimal",
    boolean: ("bool", Boolean("0", "1")),
};

const SQLALCHEMY: Table = Table {
    name: "sqlalchemy",
    uuid: ("CHAR(32)", Hex),
    time: ("DATETIME", Micros),
    date: Some(("DATE", Date)),
    clock: Some(("TIME", ClockMicros)),
    decimal: "NUMERIC(10, 2)",
    ..STRICT
};

const PRISMA: Table = Table { name: "prisma", time: ("DATETIME", Millis), date: None, clock: None, ..STRICT };

const DRIZZLE: Table = Table {
    name: "drizzle",
    time: ("integer", Seconds),
    date: Some(("text", Date)),
    decimal: "numeric",
    boolean: ("integer", Boolean("0", "1")),
    ..PRISMA
};

const RAILS: Table = Table {
    name: "rails",
    uuid: ("uuid", Dashed),
    clock: Some(("time", ClockIn2000)),
    decimal: "decimal(10,2)",
    boolean: ("boolean", Boolean("f", "t")),
    ..DJANGO
};

pub(super) const APPLICATIONS: [Table; 8] = [
    DJANGO,
    SQLALCHEMY,
    PRISMA,
    Table { name: "prisma_adapter", time: ("DATETIME", Iso("+00:00")), ..PRISMA },
    DRIZZLE,
    Table { name: "drizzle_ms", time: ("integer", Millis), ..DRIZZLE },
    Table { name: "drizzle_text", time: ("text", Spaced), ..DRIZZLE },
    RAILS,
];

impl Table {
    pub(super) fn is_strict(&self) -> bool {
        self.name == STRICT.name
    }

    /// Returns `None` if the table lacks the column.
    pub(super) fn declaration(&self, column: usize) -> Option<Declaration> {
        match COLUMNS[column] {
            // Without values, only the declaration can tell that a column is for times.
            ("seen", _) if matches!(self.time.0, "integer" | "text") => None,
            (_, Kind::Uuid) => Some(self.uuid),
            (_, Kind::Time) => Some(self.time),
            (_, Kind::Date) => self.date,
            (_, Kind::Clock) => self.clock,
            (_, Kind::Decimal) => Some((self.decimal, Decimal)),
            (_, Kind::Boolean) => Some(self.boolean),
        }
    }

    /// A row's value as this table stores it.
    pub(super) fn stored(&self, row: &Row, column: usize) -> Option<String> {
        Some(self.declaration(column)?.1.encode(row[column]?))
    }

    /// Whether the table can store these times without rounding.
    pub(super) fn holds(&self, rows: &[Row]) -> bool {
        self.time.1 != Seconds || rows.iter().filter_map(|row| row[2]).all(|at| at % SECOND == 0)
    }

    pub(super) fn create_sql(&self, is_indexed: bool) -> String {
        let name = self.name;
        let mut columns = format!("id {} NOT NULL PRIMARY KEY", self.uuid.0);
        let mut indexes = String::new();
        for (place, (column, _)) in COLUMNS.iter().enumerate().skip(1) {
            let Some((declared, _)) = self.declaration(place) else { continue };
            columns += &format!(", {column} {declared}");
            if is_indexed {
                indexes += &format!("CREATE INDEX {name}_{column} ON {name} ({column});");
            }
        }
        let pragma = if self.is_strict() { "PRAGMA sqlite_types = OFF;" } else { "PRAGMA sqlite_types = EXACT;" };
        format!("{pragma} CREATE TABLE {name} ({columns}, n INTEGER DEFAULT {ROWS}, mark INTEGER); {indexes}")
    }

    /// Gives the rows with these numbers their first values. A row that a case has added has the number `ROWS`.
    pub(super) fn reset_sql(&self, rows: &[Row], numbers: &[usize]) -> String {
        let tuple = |number: &usize| {
            let row = rows.get(*number)?;
            let columns = (0..COLUMNS.len()).filter(|column| self.declaration(*column).is_some());
            let values: Vec<String> = columns.map(|column| literal(self.stored(row, column))).collect();
            Some(format!("({}, {number}, NULL)", values.join(", ")))
        };
        let tuples: Vec<String> = numbers.iter().filter_map(tuple).collect();
        let list: Vec<String> = numbers.iter().map(usize::to_string).collect();
        let mut sql = format!("DELETE FROM {} WHERE n IN ({});", self.name, list.join(", "));
        if !tuples.is_empty() {
            sql += &format!("INSERT INTO {} VALUES {};", self.name, tuples.join(", "));
        }
        sql
    }
}

fn literal(value: Option<String>) -> String {
    match value {
        None => "NULL".to_owned(),
        Some(number) if number.parse::<f64>().is_ok() => number,
        Some(text) => format!("'{text}'"),
    }
}

pub(super) fn random_value(rng: &mut SmallRng, kind: Kind) -> i128 {
    match kind {
        // The first digit is a letter, so that SQLite never takes the UUID for a number.
        Kind::Uuid => (rng.random::<u128>() | (0xa_u128 << 124)) as i128,
        Kind::Time if rng.random_bool(0.2) => random_value(rng, Kind::Date),
        Kind::Time => random_value(rng, Kind::Date) + random_value(rng, Kind::Clock),
        // Half of the dates are in one week of 2026, so that times of day decide comparisons.
        Kind::Date if rng.random() => DAY * rng.random_range(20_510..20_517_i128),
        Kind::Date => DAY * rng.random_range(15_000..26_000_i128),
        Kind::Clock if rng.random() => 1800 * SECOND * rng.random_range(0..48_i128),
        Kind::Clock => SECOND * rng.random_range(0..86_400_i128),
        Kind::Decimal if rng.random() => 10 * rng.random_range(0..30_i128),
        Kind::Decimal => rng.random_range(-5_000..200_000_i128),
        Kind::Boolean => rng.random_range(0..2_i128),
    }
}

/// One row is from the 1960s, and one from before 1973, when milliseconds had as few digits as seconds.
pub(super) fn random_rows(rng: &mut SmallRng, has_fractions: bool) -> Vec<Row> {
    let mut rows = Vec::new();
    for number in 0..ROWS {
        rows.push(COLUMNS.map(|(name, kind)| match (name, number) {
            ("seen", _) => None,
            ("at" | "day", 2) => Some(DAY * rng.random_range(-3_000..-200_i128)),
            ("at" | "day", 6) => Some(DAY * rng.random_range(200..1_000_i128)),
            (_, 4) if name != "id" => None,
            ("at", 1..) if has_fractions => Some(random_value(rng, kind) + 1000 * rng.random_range(1..1000_i128)),
            _ => Some(random_value(rng, kind)),
        }));
    }
    rows
}
