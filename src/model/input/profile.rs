//! The one description of a column by which commands convert values and keys, and find misfits.

use std::collections::BTreeSet;

use super::meaning::{Meaning, is_char_32};
use super::ordering::resembles_relative_time;
use super::stored_format::{StoredFormat, is_capital_hex};
use super::time_format::{TimeFormat, is_number};
use crate::value::{
    NANOS_PER_MS, NANOS_PER_SECOND, is_relative_time, shown, stored_elapsed_time, stored_time_of_day, uuid_spellings,
    with_affinity,
};
use crate::{
    Cell, Code, ColumnSpec, ColumnType, Failure, Table, Value, ValueRef, excerpt, instant, relative_time, spelling,
    stored_instant,
};

/// 2030-01-31T12:00:00Z.
const EXAMPLE_NANOS: i128 = 1_896_091_200_000_000_000;

/// A column as commands see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ColumnProfile {
    /// Its name.
    pub name: String,
    /// What its declaration says that it holds.
    pub meaning: Meaning,
    /// How its rows spell their values, if a sample was taken and has found that out.
    pub format: Option<StoredFormat>,
    kind: ColumnType,
    declared: String,
}

/// Where a value comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InputSource {
    /// A command, a request or the dashboard.
    Command,
    /// An imported file. It may be an export, whose times have to come back as they were.
    File,
}

/// What a user has to know about the conversion of a cell.
#[derive(Debug)]
pub enum InputNotice {
    /// It stays as it is, but the application may fail to read it. This is a warning.
    Misfit(String),
    /// A time was respelled in a format that no other value confirms. This is a remark.
    Converted(String),
    /// A time would have to become a number, or the column does not show whether it would. This refuses the write.
    Refused(Failure),
}

/// The warnings about the input of a write.
#[derive(Debug, Default)]
pub struct InputWarnings {
    /// About values that an application may not be able to read.
    pub misfits: Vec<String>,
    /// The generated columns for which it has values.
    pub generated: Vec<String>,
    /// What was converted. These are no warnings, so `-q` hides them.
    pub remarks: Vec<String>,
    /// Why the write is refused, unless the `unsampled_tables` have the missing format in another shard.
    pub refusal: Option<Failure>,
    /// The hashed tables that were warned of because only their other shards can know the format of a column.
    pub unsampled_tables: BTreeSet<String>,
}

impl InputWarnings {
    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.misfits.is_empty() && self.generated.is_empty() && self.remarks.is_empty() && self.refusal.is_none()
    }

    /// All of them but the remarks.
    pub fn into_vec(self) -> Vec<String> {
        let ignored = |name: &String| format!("column \"{name}\" is generated; the value for it is ignored");
        self.misfits.into_iter().chain(self.generated.iter().map(ignored)).collect()
    }
}

impl Cell {
    /// Its text, whether that is a word or an exact value.
    pub fn as_text(&self) -> Option<&str> {
        if let Cell::Text(text) | Cell::Exact(Value::Text(text)) = self { Some(text) } else { None }
    }
}

/// The instant of a time that is written out.
fn written_instant(text: &str) -> Option<i128> {
    stored_instant(ValueRef::Text(text)).or_else(|| instant(&spelling::timestamp(text.trim())?))
}

/// Whether a text is a time, written out or relative to now.
pub(crate) fn is_time(text: &str) -> bool {
    is_relative_time(text) || written_instant(text).is_some()
}

impl Table {
    /// The profile of the column at this position, without a format.
    pub fn profile(&self, place: usize) -> ColumnProfile {
        ColumnProfile {
            name: self.columns[place].name.clone(),
            meaning: self.meaning(place),
            format: None,
            kind: self.columns[place].kind,
            declared: self.declared_type(place).unwrap_or_default().into(),
        }
    }

    /// A word of a key or a filter in the one spelling that apply takes for its column's type, if it has others.
    pub(crate) fn normal_word(&self, place: usize, word: &str) -> Option<String> {
        let as_boolean = || integer_boolean(word).filter(|_| self.meaning(place) == Meaning::Integer);
        let value = spelling::parse(self.columns[place].kind, word).or_else(as_boolean)?;
        Some(shown(&value).into_owned())
    }
}

/// `true` or `false` as an application's `INTEGER` holds it.
fn integer_boolean(word: &str) -> Option<Value> {
    let number = ["false", "true"].iter().position(|own| own.eq_ignore_ascii_case(word))?;
    Some(Value::Int(number as i64))
}

impl ColumnProfile {
    /// The profile of a column in the description of a table, without a format.
    pub fn of(column: &ColumnSpec) -> ColumnProfile {
        let declared = column.options.declared_type.as_deref();
        ColumnProfile {
            name: column.name.clone(),
            meaning: if declared.is_some() { Meaning::new(column.kind, declared) } else { Meaning::Plain },
            format: None,
            kind: column.kind,
            declared: declared.unwrap_or_default().into(),
        }
    }

    /// The format of the column's times, if it is known.
    pub fn time_format(&self) -> Option<TimeFormat> {
        self.format.and_then(StoredFormat::time)
    }

    /// What commands take the column for, such as "date, as YYYY-MM-DD"; `None` if its type says it all.
    pub fn description(&self) -> Option<String> {
        let meaning = match self.meaning {
            Meaning::Timestamp => "time",
            Meaning::Date => "date",
            Meaning::TimeOfDay => "time of day",
            Meaning::Number => "number",
            Meaning::Json => "JSON",
            Meaning::Boolean => "boolean",
            Meaning::Uuid if self.format.is_some() || !is_char_32(Some(&self.declared)) => "UUID",
            Meaning::Text if self.format.is_some() => "text with a time",
            Meaning::Uuid | Meaning::Integer | Meaning::Text | Meaning::Plain => return None,
        };
        Some(self.format.map_or(meaning.into(), |format| format!("{meaning}, as {format}")))
    }

    /// Whether the column's format matters for converting or checking a cell.
    pub fn needs_format(&self, cell: &Cell) -> bool {
        let text = cell.as_text();
        match self.meaning {
            _ if matches!(cell, Cell::Exact(Value::Null) | Cell::Increment(_) | Cell::Default(_)) => false,
            Meaning::Timestamp | Meaning::Date | Meaning::TimeOfDay => true,
            Meaning::Boolean => self.kind.is_dynamic(),
            Meaning::Uuid => text.and_then(uuid_spellings).is_some(),
            Meaning::Text => text.is_some_and(resembles_relative_time),
            Meaning::Integer | Meaning::Number | Meaning::Json | Meaning::Plain => false,
        }
    }

    /// Whether `convert` may respell or refuse a cell, or find that it misfits. This is fast, and false for most cells.
    pub fn applies_to(&self, cell: &Cell) -> bool {
        match (self.meaning, cell) {
            (Meaning::Integer, Cell::Text(word)) if word.parse::<i64>().is_ok() => false,
            (Meaning::Integer, _) => cell.as_text().is_some_and(is_time),
            (Meaning::Number | Meaning::Json, _) => true,
            _ => self.needs_format(cell),
        }
    }

    /// Whether `misfit` can warn of any cell.
    pub fn can_misfit(&self) -> bool {
        match self.meaning {
            Meaning::Plain | Meaning::Integer => false,
            Meaning::Boolean => self.format == Some(StoredFormat::Boolean { as_letters: true }),
            Meaning::Text => self.format.is_some(),
            _ => true,
        }
    }

    /// The part of `convert` that depends only on the declaration, in a table with SQLite's types: a boolean becomes an
    /// `INTEGER`, and an object becomes text.
    pub fn convert_by_declaration(&self, cell: &mut Cell) {
        let converted = match (&*cell, self.kind.for_commands()) {
            (Cell::Text(word), ColumnType::Int) => integer_boolean(word),
            (Cell::Exact(Value::Bool(truth)), ColumnType::Int) => Some(Value::Int((*truth).into())),
            (Cell::Exact(Value::Json(json)), ColumnType::Text | ColumnType::Variant) => Some(Value::Text(json.clone())),
            _ => None,
        };
        if let Some(value) = converted {
            *cell = Cell::Exact(value);
        }
    }

    /// Turns a cell into what the application would store for it, in a table with SQLite's types.
    pub fn convert(&self, cell: &mut Cell, source: InputSource, now_ms: u64) -> Option<InputNotice> {
        self.convert_by_declaration(cell);
        let converted = match (self.meaning, source) {
            (Meaning::Boolean, _) => self.convert_boolean(cell),
            (Meaning::Uuid, _) => self.convert_uuid(cell, source),
            (Meaning::Integer, _) => {
                return cell
                    .as_text()
                    .and_then(|text| self.refuse_for_integer(text, Some(now_ms)))
                    .map(InputNotice::Refused);
            }
            (Meaning::Timestamp | Meaning::Date | Meaning::TimeOfDay, InputSource::Command) => {
                return self.convert_time(cell, now_ms);
            }
            _ => None,
        };
        let Some(value) = converted else { return self.misfit(cell).map(InputNotice::Misfit) };
        *cell = Cell::Exact(value);
        None
    }

    fn convert_boolean(&self, cell: &Cell) -> Option<Value> {
        let truth = match cell {
            Cell::Exact(Value::Bool(truth)) => *truth,
            cell if self.kind.is_dynamic() => crate::value_from_text::boolean(cell.as_text()?.trim())?,
            _ => return None,
        };
        match self.format {
            Some(StoredFormat::Boolean { as_letters: true }) => Some(Value::Text(if truth { "t" } else { "f" }.into())),
            _ => Some(Value::Bool(truth)),
        }
    }

    /// Whether the column's UUIDs have dashes, by its rows or else by its declaration.
    fn has_dashes(&self) -> Option<bool> {
        match self.format {
            Some(StoredFormat::Uuid { has_dashes }) => Some(has_dashes),
            // A `varchar(32)` is seldom meant for UUIDs.
            _ => self.declared.eq_ignore_ascii_case("char(32)").then_some(false),
        }
    }

    fn convert_uuid(&self, cell: &Cell, source: InputSource) -> Option<Value> {
        let is_as_written = match source {
            InputSource::Command => matches!(cell, Cell::Exact(_)),
            InputSource::File => self.format.is_none(),
        };
        let text = cell.as_text().filter(|_| !is_as_written)?;
        respell_uuid(text, self.has_dashes()?).map(Value::Text)
    }

    /// The format of SQLite's functions for what the column is declared as.
    fn default_time_format(&self) -> TimeFormat {
        match self.meaning {
            Meaning::Date => TimeFormat::Date,
            Meaning::TimeOfDay => TimeFormat::DEFAULT_TIME_OF_DAY,
            _ => TimeFormat::DEFAULT,
        }
    }

    /// Writes a time in the column's format. One that SQLite can read stays as it is written.
    fn convert_time(&self, cell: &mut Cell, now_ms: u64) -> Option<InputNotice> {
        let format = self.time_format().unwrap_or(self.default_time_format());
        let text = cell.as_text().filter(|text| !self.is_readable(ValueRef::Text(text)));
        let Some((text, value)) = text.and_then(|text| Some((text, write_time(format, text, now_ms)?))) else {
            return self.misfit(cell).map(InputNotice::Misfit);
        };
        if (self.format.is_some() || is_relative_time(text))
            && let Some(refusal) = self.refuse_without_format(text, Some(now_ms))
        {
            return Some(InputNotice::Refused(refusal));
        }
        let remark = self.format.is_none().then(|| {
            let (name, text, value) = (&self.name, excerpt(text, 60), shown(&value));
            format!("in column \"{name}\", {text} is stored as {value}, because the column has no format to follow")
        });
        *cell = Cell::Exact(value);
        remark.map(InputNotice::Converted)
    }

    /// The refusal of a word for an `INTEGER`, if it is a time.
    pub fn refuse_for_integer(&self, word: &str, now_ms: Option<u64>) -> Option<Failure> {
        (self.meaning == Meaning::Integer && is_time(word))
            .then(|| self.refuse_time(word, "it is declared as an integer", now_ms))
    }

    /// The refusal of a time that has to take the column's format, unless that is one of texts.
    pub fn refuse_without_format(&self, time: &str, now_ms: Option<u64>) -> Option<Failure> {
        let reason = match self.format {
            Some(StoredFormat::Time(_)) => return None,
            Some(_) => "it holds numbers",
            None => "no stored time shows its format",
        };
        Some(self.refuse_time(time, reason, now_ms))
    }

    /// The refusal of a time for this column, with the values that the user can type in its place.
    pub(crate) fn refuse_time(&self, time: &str, reason: &str, now_ms: Option<u64>) -> Failure {
        let message = format!("cannot convert time \"{}\" for column \"{}\": {reason}", excerpt(time, 60), self.name);
        let relative = now_ms.and_then(|now_ms| relative_time(time, now_ms));
        let choices = written_instant(relative.as_deref().unwrap_or(time)).and_then(|nanos| {
            let text = self.default_time_format().write_truncated(nanos)?;
            let (seconds, millis) = (nanos.div_euclid(NANOS_PER_SECOND), nanos.div_euclid(NANOS_PER_MS));
            Some(format!(": '{}' as text, {seconds} in seconds, or {millis} in milliseconds", shown(&text)))
        });
        let hint = format!("write it as the application stores it{}", choices.unwrap_or_default());
        Failure::new(Code::TypeMismatch, message).hint(hint)
    }

    /// Whether a stored value is what the column is meant to hold, in any format.
    pub(crate) fn is_readable(&self, value: ValueRef<'_>) -> bool {
        match (self.meaning, value) {
            (Meaning::Timestamp | Meaning::Date, _) => is_number(value) || stored_instant(value).is_some(),
            (Meaning::TimeOfDay, _) => stored_elapsed_time(value).is_some(),
            (Meaning::Number, _) => is_number(value),
            (Meaning::Json, ValueRef::Text(text)) => serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok(),
            // Apply refuses what does not fit the other types.
            _ => true,
        }
    }

    /// The value that the column would store for a cell.
    pub(crate) fn stored(&self, cell: &Cell) -> Option<Value> {
        let value = match cell {
            Cell::Exact(Value::Null) | Cell::Increment(_) | Cell::Default(_) => return None,
            Cell::Exact(value) => value.clone(),
            Cell::Text(text) => Value::Text(text.clone()),
        };
        if self.kind.has_numeric_affinity() { with_affinity(value).ok() } else { Some(value) }
    }

    /// The warning about a cell that the application may fail to read or to find, if it is stored as it is.
    pub fn misfit(&self, cell: &Cell) -> Option<String> {
        if !self.can_misfit() {
            return None;
        }
        let ColumnProfile { name, declared, .. } = self;
        let value = self.stored(cell)?;
        let word = || excerpt(&shown(&value), 60);
        if !self.is_readable((&value).into()) || self.exceeds_precision(&value) {
            let typed = cell.as_text().map_or_else(word, |text| excerpt(text, 60));
            let stored = if matches!(value, Value::Text(_)) { "text".into() } else { word() };
            return Some(format!(
                "\"{typed}\" does not fit column \"{name}\", which is declared as {declared}; it is stored as {stored}, \
                 although the column is meant for {}",
                self.expected()
            ));
        }
        let (values, example) = self.usual_spelling(&value)?;
        Some(format!(
            "other {values} in column \"{name}\" look like {example}; {} is stored as written, and an application may \
             misread it",
            word()
        ))
    }

    /// Whether a number has more digits than a declaration such as `DECIMAL(10,2)` allows, or a `DATE` a time of day.
    fn exceeds_precision(&self, value: &Value) -> bool {
        match (self.meaning, value) {
            (Meaning::Number, _) if let Some((_, size)) = self.declared.split_once('(') => {
                let kind = ColumnType::parse(&format!("decimal({size}"));
                kind.is_some_and(|kind| Cell::Exact(value.clone()).fit(kind).is_err())
            }
            (Meaning::Date, Value::Text(text)) => self.format.is_none() && !crate::is_date(text),
            _ => false,
        }
    }

    /// What fits the column, for messages.
    pub fn expected(&self) -> String {
        let example = || {
            let example = self.time_format().unwrap_or(self.default_time_format()).write_truncated(EXAMPLE_NANOS);
            shown(&example.unwrap_or(Value::Null)).into_owned()
        };
        match self.meaning {
            _ if self.format == Some(StoredFormat::Numbers) => "times as numbers".into(),
            Meaning::Timestamp | Meaning::TimeOfDay => format!("times such as {}", example()),
            Meaning::Date => format!("dates such as {}", example()),
            Meaning::Number => "numbers such as 1234.5".into(),
            Meaning::Json => "JSON".into(),
            _ => self.kind.for_commands().about().into(),
        }
    }

    /// What the column's rows hold and how they would spell a value, if that is not how it is spelled.
    fn usual_spelling(&self, value: &Value) -> Option<(&'static str, String)> {
        match self.format {
            _ if self.meaning == Meaning::Text && !resembles_relative_time(&shown(value)) => None,
            Some(StoredFormat::Time(format)) if !format.fits(value.into()) => {
                let example = || format.write_truncated(EXAMPLE_NANOS).map(|time| shown(&time).into_owned());
                Some(("times", self.respell_time(&shown(value)).or_else(example)?))
            }
            Some(StoredFormat::Numbers) if matches!(value, Value::Text(_)) => Some(("times", "numbers".into())),
            Some(StoredFormat::Boolean { as_letters: true }) => Some(("booleans", "t or f".into())),
            Some(StoredFormat::Uuid { has_dashes: false }) if is_capital_hex(&shown(value)) => {
                Some(("UUIDs", shown(value).to_ascii_lowercase()))
            }
            _ if self.meaning == Meaning::Uuid => {
                let other = self.convert_uuid(&Cell::Text(shown(value).into_owned()), InputSource::Command)?;
                Some(("UUIDs", shown(&other).into_owned()))
            }
            _ => None,
        }
    }

    /// A time that is written out, in the column's format.
    pub fn respell_time(&self, text: &str) -> Option<String> {
        write_time(self.time_format().filter(|_| !is_relative_time(text))?, text, 0)
            .map(|time| shown(&time).into_owned())
    }

    /// The words under which an existing row may have this part of a key, beginning with the word itself.
    pub fn key_spellings(&self, word: &str) -> Vec<String> {
        let others = match self.meaning {
            Meaning::Uuid => uuid_spellings(word).unwrap_or_default(),
            Meaning::Text => Vec::new(),
            _ => Vec::from_iter(self.respell_time(word)),
        };
        std::iter::once(word.to_string()).chain(others.into_iter().filter(|other| other != word)).collect()
    }
}

/// A time as people type it, in a format.
fn write_time(format: TimeFormat, text: &str, now_ms: u64) -> Option<Value> {
    if let Some(time) = relative_time(text, now_ms) {
        format.write_truncated(instant(&time)?)
    } else if matches!(format, TimeFormat::TimeOfDay { .. }) {
        format.write(stored_time_of_day(ValueRef::Text(&spelling::time_of_day(text.trim())?))?)
    } else {
        format.write(written_instant(text)?)
    }
}

/// A UUID with or without dashes; `None` if the word is already so, or is no UUID.
pub(crate) fn respell_uuid(word: &str, has_dashes: bool) -> Option<String> {
    let spellings = uuid_spellings(word).filter(|_| word.contains('-') != has_dashes)?;
    // Those in lower case are last.
    spellings.into_iter().rfind(|other| other.contains('-') == has_dashes)
}
