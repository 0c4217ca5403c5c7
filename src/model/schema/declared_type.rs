//! Reads the input of commands, files and the dashboard by the type with which an application has declared a column.
//! A node does so before it proposes a write. SQL keeps SQLite's rules.

use super::column::ColumnSpec;
use super::table::Table;
use crate::value::shown;
use crate::value::with_affinity;
use crate::{Cell, ColumnType, TimeFormat, Value, ValueRef, excerpt, relative_time, spelling, stored_instant};

/// What a `variant` column is meant to hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeclaredType {
    /// `DATETIME` or `TIMESTAMP`.
    Timestamp,
    /// `DATE`.
    Date,
    /// `DECIMAL` or `NUMERIC`.
    Number,
    /// `JSON` or `JSONB`.
    Json,
}

impl DeclaredType {
    fn new(kind: ColumnType, declared: Option<&str>) -> Option<DeclaredType> {
        let mut words =
            declared.filter(|_| kind.for_commands() == ColumnType::Variant)?.split(|c: char| !c.is_ascii_alphabetic());
        Some(match words.find(|word| !word.is_empty())?.to_ascii_uppercase().as_str() {
            "DATETIME" | "TIMESTAMP" => DeclaredType::Timestamp,
            "DATE" => DeclaredType::Date,
            "DECIMAL" | "NUMERIC" | "NUMBER" | "MONEY" => DeclaredType::Number,
            "JSON" | "JSONB" => DeclaredType::Json,
            _ => return None,
        })
    }

    /// That of a column in the description of a table.
    pub fn of(column: &ColumnSpec) -> Option<DeclaredType> {
        DeclaredType::new(column.kind, column.options.declared_type.as_deref())
    }

    /// Whether an application can read a text back as this type.
    fn accepts(self, text: &str) -> bool {
        let is_number = || !matches!(with_affinity(Value::Text(text.into())), Ok(Value::Text(_)));
        match self {
            DeclaredType::Timestamp | DeclaredType::Date => {
                stored_instant(ValueRef::Text(text)).is_some() || is_number()
            }
            DeclaredType::Number => is_number(),
            DeclaredType::Json => serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok(),
        }
    }
}

impl Cell {
    fn text(&self) -> Option<&str> {
        if let Cell::Text(text) | Cell::Exact(Value::Text(text)) = self { Some(text) } else { None }
    }
}

/// A UUID as a column of this declared type holds it: `char(32)` has no room for dashes.
pub fn uuid_for(declared: Option<&str>, uuid: String) -> String {
    let is_short =
        declared.is_some_and(|declared| declared.replace(' ', "").to_ascii_lowercase().ends_with("char(32)"));
    if is_short { uuid.replace('-', "") } else { uuid }
}

#[doc(hidden)]
impl TimeFormat {
    /// The warning for a time that would not load or sort like those of the other rows of its column, which have this format.
    pub fn mismatch_warning(&self, column: &str, cell: &Cell) -> Option<String> {
        let value = match cell {
            Cell::Exact(value) => value.clone(),
            cell => with_affinity(Value::Text(cell.text()?.into())).ok()?,
        };
        let is_alike = match (TimeFormat::of((&value).into())?, *self) {
            (TimeFormat::Text { separator, zone, .. }, TimeFormat::Text { separator: usual, zone: usual_zone, .. }) => {
                separator == usual && zone.is_empty() == usual_zone.is_empty()
            }
            (TimeFormat::Date, TimeFormat::Text { .. }) => true,
            (own, usual) => own == usual,
        };
        (!is_alike).then(|| {
            let example = self.format("2030-01-31T12:00:00.000Z");
            let (example, value) = (shown(&example), shown(&value));
            format!(
                "other times in column \"{column}\" look like {example}; {value} is stored as written, and an \
                 application may misread it"
            )
        })
    }
}

#[doc(hidden)]
impl Table {
    fn meant_type(&self, place: usize) -> Option<DeclaredType> {
        DeclaredType::new(self.columns[place].kind, self.declared_type(place))
    }

    /// Whether the column is a `variant` that is declared as a time.
    pub fn is_declared_time(&self, place: usize) -> bool {
        matches!(self.meant_type(place), Some(DeclaredType::Timestamp | DeclaredType::Date))
    }

    /// The format of a stored time, if new times in its column can have it. A date lacks the time of day.
    pub fn time_format(&self, place: usize, value: ValueRef<'_>) -> Option<TimeFormat> {
        TimeFormat::of(value)
            .filter(|format| *format != TimeFormat::Date || self.meant_type(place) == Some(DeclaredType::Date))
    }

    /// A UUID as the id of a new row.
    pub fn uuid_as_id(&self, uuid: String) -> String {
        uuid_for(
            self.id_column()
                .or(self.name_columns().next())
                .filter(|_| self.has_sqlite_types())
                .and_then(|place| self.declared_type(place)),
            uuid,
        )
    }

    /// `true` or `false` in an application's `INTEGER`.
    pub(crate) fn integer_boolean(&self, place: usize, word: &str) -> Option<Value> {
        let number = ["false", "true"].iter().position(|own| own.eq_ignore_ascii_case(word))?;
        (self.has_sqlite_types() && self.columns[place].kind.for_commands() == ColumnType::Int)
            .then_some(Value::Int(number as i64))
    }

    /// Whether `convert_time` or `TimeFormat::mismatch_warning` needs the format of the column's other rows.
    pub fn needs_time_format(&self, place: usize, cell: &Cell) -> bool {
        self.is_declared_time(place) && (cell.text().is_some() || matches!(cell, Cell::Exact(Value::Int(_))))
    }

    /// Converts a time that is relative to now, or is not written as ISO.
    pub fn convert_time(&self, place: usize, cell: &mut Cell, now_ms: u64, format: Option<&TimeFormat>) {
        let Some(text) = cell.text().filter(|_| self.is_declared_time(place)) else { return };
        let is_date = self.meant_type(place) == Some(DeclaredType::Date);
        if let Some(time) = relative_time(text, now_ms) {
            *cell = Cell::Exact(
                format.unwrap_or(if is_date { &TimeFormat::Date } else { &TimeFormat::DEFAULT }).format(&time),
            );
        } else if !DeclaredType::Timestamp.accepts(text)
            && let Some(value) = spelling::parse(if is_date { ColumnType::Date } else { ColumnType::Timestamp }, text)
        {
            *cell = format.and_then(|format| format.convert(&shown(&value))).map_or(Cell::Exact(value), Cell::Text);
        }
    }

    /// Converts a boolean or JSON to what an application stores for it. Returns a warning if the value misfits the
    /// declared type.
    pub fn convert_input(&self, place: usize, cell: &mut Cell) -> Option<String> {
        let converted = match &*cell {
            _ if !self.has_sqlite_types() => return None,
            Cell::Text(word) => self.integer_boolean(place, word),
            Cell::Exact(Value::Bool(truth)) => self.integer_boolean(place, &truth.to_string()),
            Cell::Exact(Value::Json(json))
                if matches!(self.columns[place].kind.for_commands(), ColumnType::Text | ColumnType::Variant) =>
            {
                Some(Value::Text(json.clone()))
            }
            _ => None,
        };
        converted.into_iter().for_each(|value| *cell = Cell::Exact(value));
        let (meant, text, declared) = (self.meant_type(place)?, cell.text()?, self.declared_type(place)?);
        (!meant.accepts(text)).then(|| {
            let (text, column) = (excerpt(text, 60), &self.columns[place].name);
            format!(
                "\"{text}\" does not fit column \"{column}\", which is declared as {declared}; it is stored as text"
            )
        })
    }
}
