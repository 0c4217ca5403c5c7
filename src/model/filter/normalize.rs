//! Rewrites a filter as people type it into one that `bind` and apply take, by the meaning of its column.

use super::filter_type::FilterType;
use crate::input::respell_uuid;
use crate::value::{is_relative_time, uuid_spellings};
use crate::{
    FIFTH_EDITION, Filter, Meaning, Op, SIXTH_EDITION, StoredFormat, Table, TimeFormat, ValueRef, spelling,
    stored_instant,
};

/// A date or a timestamp, in a spelling that apply reads.
fn time_word(word: &str) -> Option<String> {
    let is_normal = is_relative_time(word) || stored_instant(ValueRef::Text(word)).is_some();
    if is_normal { Some(word.into()) } else { spelling::timestamp(word.trim()) }
}

fn time_or_millis(word: &str) -> Option<String> {
    time_word(word).or_else(|| spelling::from_millis_text(word).map(|_| word.into()))
}

#[doc(hidden)]
impl Filter {
    /// The position of the column that it tests, or that has the names of the rows.
    pub fn place(&self, table: &Table) -> Option<usize> {
        match &*table.column_named(&self.column) {
            "row_id" if let [place] = table.name_columns().collect::<Vec<_>>()[..] => Some(place),
            "row_id" => table.id_column(),
            name => table.columns.iter().position(|column| column.name == name),
        }
    }

    /// Its value, or those of its list.
    pub(super) fn values(&self) -> impl Iterator<Item = &str> + Clone {
        let is_list = self.op.on_values() == Op::In;
        self.text.split(move |c| c == ',' && is_list)
    }

    /// Whether it compares with a UUID.
    pub fn names_uuid(&self) -> bool {
        self.op.time_op().is_some() && self.values().any(|word| uuid_spellings(word).is_some())
    }

    /// The filter with another operator, if all its values can be converted.
    fn converted(&self, op: Op, convert: impl Fn(&str) -> Option<String>) -> Option<Filter> {
        let words: Vec<String> = self.values().map(convert).collect::<Option<_>>()?;
        Some(Filter { column: self.column.clone(), op, text: words.join(",") })
    }

    /// The position of its column, if `normalized` needs the format of that.
    pub fn sampled_column(&self, table: &Table) -> Option<usize> {
        let place = self.place(table).filter(|_| table.has_sqlite_types() && self.op.time_op().is_some())?;
        let needs_format = match table.meaning(place) {
            Meaning::Timestamp | Meaning::Date | Meaning::Integer => {
                self.values().all(|word| time_word(word).is_some())
            }
            Meaning::Boolean => table.indexes.iter().any(|index| index.columns.is_empty()),
            Meaning::Uuid => self.op.is_order() && self.names_uuid(),
            _ => false,
        };
        needs_format.then_some(place)
    }

    /// The filter in the spelling that `bind` requires, for a write in this edition. `format` is that of its
    /// `sampled_column`.
    pub fn normalized(&self, table: &Table, format: Option<StoredFormat>, edition: u32) -> Filter {
        let filter = Filter { column: table.column_named(&self.column).into_owned(), ..self.clone() };
        let Some(place) = self.place(table).filter(|_| self.op.time_op().is_some()) else { return filter };
        if let Some(typed) = filter.typed(table, place, format, edition) {
            return typed;
        }
        if filter.bind(table).is_ok() {
            return filter;
        }
        let normalize = |word: &str| table.normal_word(place, word).or_else(|| Some(word.into()));
        filter.converted(self.op, normalize).unwrap_or(filter)
    }

    /// The filter that compares what the values of an application's column stand for, if its words are understood.
    fn typed(&self, table: &Table, place: usize, format: Option<StoredFormat>, edition: u32) -> Option<Filter> {
        let op = self.op.time_op()?;
        let times = |filter_type| self.converted(Op::Typed(filter_type, op), time_word);
        let meaning = table.meaning(place);
        match (meaning, format.and_then(StoredFormat::time)) {
            // No time equals now, but release 0.4 has stored that word.
            _ if meaning.is_time() && !self.op.is_order() && is_relative_time(&self.text) => None,
            // Earlier editions refuse these two, and so can only ask for an upgrade.
            (_, Some(TimeFormat::Seconds)) => times(FilterType::Seconds),
            (Meaning::Integer, Some(TimeFormat::Millis)) => times(FilterType::Millis),
            (Meaning::Timestamp | Meaning::Date, _) if edition >= FIFTH_EDITION => {
                let typed = times(FilterType::Millis).filter(|_| edition >= SIXTH_EDITION);
                typed.or_else(|| self.converted(Op::Time(op), time_or_millis))
            }
            (Meaning::Uuid, _) if self.op.is_order() => {
                let Some(StoredFormat::Uuid { has_dashes }) = format else { return None };
                self.converted(self.op, |word| respell_uuid(word, has_dashes))
            }
            _ if edition < SIXTH_EDITION => None,
            (Meaning::TimeOfDay, _) => {
                self.converted(Op::Typed(FilterType::TimeOfDay, op), |word| spelling::time_of_day(word.trim()))
            }
            // An index such as `WHERE done = 0` only serves a filter on that one spelling.
            (Meaning::Boolean, _) if format == Some(StoredFormat::Boolean { as_letters: false }) => None,
            (Meaning::Boolean, _) if table.columns[place].kind.is_dynamic() => {
                self.converted(Op::Typed(FilterType::Boolean, op), |word| table.normal_word(place, word))
            }
            (Meaning::Uuid, _) if self.names_uuid() => {
                Some(Filter { op: Op::Typed(FilterType::Uuid, op), ..self.clone() })
            }
            _ => None,
        }
    }
}
