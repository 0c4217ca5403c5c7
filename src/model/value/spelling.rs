//! The spellings that people and other programs use for values, such as `yes` and `2024-06-01 10:00 UTC`.
//!
//! Writes, filters, literals and parameters are all normalized here, so a spelling means the same in each. That happens
//! before a write is proposed. Apply only knows the normal forms and `value_from_text`, so spellings may be added here.

use std::borrow::Cow;

use super::compare::shown;
use super::time::is_relative_time;
use super::value_from_text;
use crate::{
    ColumnType, FIFTH_EDITION, Filter, NEWEST_EDITION, Op, Table, Value, ValueRef, instant, is_date, stored_instant,
    utc,
};

/// The value that a text means in a column of type `kind`; `None` if it means none, or the type has only one spelling.
pub fn parse(kind: ColumnType, text: &str) -> Option<Value> {
    let text = text.trim();
    match kind {
        ColumnType::Exact(_) => parse(kind.for_commands(), text),
        ColumnType::Int => value_from_text::whole_number(text).map(Value::Int),
        ColumnType::Float | ColumnType::Decimal(_) => value_from_text::number(text).map(Value::Float),
        ColumnType::Bool => value_from_text::boolean(text).map(Value::Bool),
        ColumnType::Timestamp if instant(text).is_some() => Some(Value::Text(text.replacen(' ', "T", 1))),
        ColumnType::Timestamp => timestamp(text).or_else(|| from_millis_text(text)).map(Value::Text),
        ColumnType::Date => value_from_text::date(&timestamp(text)?).map(Value::Text),
        ColumnType::Any | ColumnType::Text | ColumnType::Json | ColumnType::Variant | ColumnType::Bytes => None,
    }
}

/// The timestamp for milliseconds since 1970. `None` before March 1973, as such numbers may be seconds.
pub fn from_millis(millis: i64) -> Option<String> {
    utc(i128::from(millis) * 1_000_000).filter(|_| matches!(millis, 0 | 100_000_000_000..))
}

/// As `from_millis`, unless the digits can be a date and time, as in `20240601103000`.
fn from_millis_text(text: &str) -> Option<String> {
    let millis = value_from_text::whole_number(text)?;
    let is_compact_time = matches!(text.len(), 12 | 14)
        && matches!(&text[..2], "19" | "20")
        && is_date(&[&text[..4], &text[4..6], &text[6..8]].join("-"));
    from_millis(millis).filter(|_| !is_compact_time)
}

/// Converts a timestamp that begins with the year to RFC 3339. Beyond what the store accepts, it allows a space before
/// the time zone, `UTC` as a time zone, hours of one digit, and AM and PM.
pub fn timestamp(word: &str) -> Option<String> {
    let (date, rest) = word.split_at_checked(10)?;
    if rest.is_empty() {
        return value_from_text::timestamp(date);
    }
    let time = rest.trim_start_matches([' ', 'T', 't']);
    let (time, zone) = time.split_at(time.find(|c: char| !matches!(c, '0'..='9' | ':' | '.')).unwrap_or(time.len()));
    let time = if time.find(':') == Some(1) { format!("0{time}") } else { time.into() };
    let (time, zone) = match zone.trim_start() {
        "UTC" | "GMT" => (time, "Z"),
        "AM" | "am" | "PM" | "pm" => (whole_day(&time, zone.contains(['P', 'p']))?, ""),
        zone => (time, zone),
    };
    value_from_text::timestamp(&format!("{date}T{time}{zone}"))
}

/// Converts a 12-hour time to 24 hours.
fn whole_day(time: &str, afternoon: bool) -> Option<String> {
    let (hour, rest) = time.split_once(':')?;
    let hour = hour.parse::<u32>().ok().filter(|hour| (1..=12).contains(hour))?;
    Some(format!("{:02}:{rest}", hour % 12 + if afternoon { 12 } else { 0 }))
}

/// The word of a filter as `Op::Time` takes it, if it is a time.
fn time_bound(word: &str) -> Option<String> {
    let is_valid =
        is_relative_time(word) || from_millis_text(word).is_some() || stored_instant(ValueRef::Text(word)).is_some();
    if is_valid { Some(word.into()) } else { timestamp(word.trim()) }
}

impl Filter {
    /// The filter with its column and values in the spelling that `bind` requires. On a column that is declared as a
    /// time, it compares instants.
    #[doc(hidden)]
    pub fn normalized(&self, table: &Table) -> Cow<'_, Filter> {
        self.normalized_for(table, NEWEST_EDITION)
    }

    /// As `normalized`, for a write in this edition.
    #[doc(hidden)]
    pub fn normalized_for(&self, table: &Table, edition: u32) -> Cow<'_, Filter> {
        let filter = match table.column_named(&self.column) {
            Cow::Borrowed(_) => Cow::Borrowed(self),
            Cow::Owned(column) => Cow::Owned(Filter { column, ..self.clone() }),
        };
        let place = table.columns.iter().position(|column| column.name == filter.column);
        let (Some(place), Some(time_op)) = (place, self.op.on_times()) else { return filter };
        let words = self.text.split(|c| c == ',' && self.op == Op::In);
        if edition >= FIFTH_EDITION
            && table.is_declared_time(place)
// No time equals now, but release 0.4 has stored that word.
&& (self.op.is_order() || !words.clone().any(is_relative_time))
            && let Some(times) = words.clone().map(time_bound).collect::<Option<Vec<_>>>()
        {
            return Cow::Owned(Filter { op: time_op, text: times.join(","), ..filter.into_owned() });
        } else if filter.bind(table).is_ok() {
            return filter;
        }
        let normalize = |word: &str| {
            let value = parse(table.columns[place].kind, word).or_else(|| table.integer_boolean(place, word));
            value.map_or(word.into(), |value| shown(&value).into_owned())
        };
        Cow::Owned(Filter { text: words.map(normalize).collect::<Vec<_>>().join(","), ..filter.into_owned() })
    }
}

/// All filters as `Filter::normalized` makes them.
pub fn normalize_filters(filters: &[Filter], table: &Table) -> Vec<Filter> {
    filters.iter().map(|filter| filter.normalized(table).into_owned()).collect()
}
