//! What a column is meant to hold, by the type with which an application has declared it.

use crate::{ColumnType, Table};

/// What a column of a table with SQLite's types is meant to hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Meaning {
    /// `DATETIME` or `TIMESTAMP`.
    Timestamp,
    /// `DATE`.
    Date,
    /// `TIME`.
    TimeOfDay,
    /// `DECIMAL` or `NUMERIC`.
    Number,
    /// `JSON` or `JSONB`.
    Json,
    /// `BOOLEAN`.
    Boolean,
    /// `UUID`, or `char(32)`, which may also hold other texts.
    Uuid,
    /// Integers, which may stand for booleans.
    Integer,
    /// Texts, which may be times.
    Text,
    /// Only what the column's type says. All columns of ddb's own tables are plain.
    Plain,
}

impl Meaning {
    /// The meaning of a column in a table with SQLite's types.
    pub fn new(kind: ColumnType, declared: Option<&str>) -> Meaning {
        let mut words = declared.unwrap_or_default().split(|c: char| !c.is_ascii_alphabetic());
        let name = words.find(|word| !word.is_empty()).unwrap_or_default();
        let is_any = |names: &[&str]| names.iter().any(|own| own.eq_ignore_ascii_case(name));
        match kind.for_commands() {
            ColumnType::Int => Meaning::Integer,
            ColumnType::Bool => Meaning::Boolean,
            ColumnType::Text | ColumnType::Variant if is_any(&["UUID"]) || is_char_32(declared) => Meaning::Uuid,
            ColumnType::Text => Meaning::Text,
            ColumnType::Variant if is_any(&["DATETIME", "TIMESTAMP", "TIMESTAMPTZ"]) => Meaning::Timestamp,
            ColumnType::Variant if is_any(&["DATE"]) => Meaning::Date,
            ColumnType::Variant if is_any(&["TIME"]) => Meaning::TimeOfDay,
            ColumnType::Variant if is_any(&["DECIMAL", "NUMERIC", "NUMBER", "MONEY"]) => Meaning::Number,
            ColumnType::Variant if is_any(&["JSON", "JSONB"]) => Meaning::Json,
            _ => Meaning::Plain,
        }
    }

    /// Whether the column is declared as a timestamp or a date.
    pub fn is_time(self) -> bool {
        matches!(self, Meaning::Timestamp | Meaning::Date)
    }

    /// Whether applications store such values in different ways, so that a sample can find a format.
    pub fn has_formats(self) -> bool {
        !matches!(self, Meaning::Integer | Meaning::Number | Meaning::Json | Meaning::Plain)
    }
}

pub(super) fn is_char_32(declared: Option<&str>) -> bool {
    let Some((name, size)) = declared.and_then(|declared| declared.split_once('(')) else { return false };
    size.trim_matches([' ', ')']) == "32" && name.trim().to_ascii_lowercase().ends_with("char")
}

/// A new UUID as a column of this declared type holds it: `char(32)` has no room for dashes.
pub fn uuid_for(declared: Option<&str>, uuid: String) -> String {
    if is_char_32(declared) { uuid.replace('-', "") } else { uuid }
}

impl Table {
    /// What the column at this position is meant to hold.
    pub fn meaning(&self, place: usize) -> Meaning {
        if self.has_sqlite_types() {
            Meaning::new(self.columns[place].kind, self.declared_type(place))
        } else {
            Meaning::Plain
        }
    }

    /// A UUID as the id of a new row.
    pub fn uuid_as_id(&self, uuid: String) -> String {
        let place = self.id_column().or(self.name_columns().next()).filter(|_| self.has_sqlite_types());
        uuid_for(place.and_then(|place| self.declared_type(place)), uuid)
    }
}
