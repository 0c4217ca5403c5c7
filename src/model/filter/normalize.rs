//! Rewrites a filter as people type it into one that `bind` and apply take, by the meaning of its column.

use super::condition::MAX_WORDS;
use super::filter_type::FilterType;
use crate::input::{respell_uuid, with_separator};
use crate::value::{is_relative_time, stored_elapsed_time, uuid_spellings};
use crate::{
    ColumnType, Failure, Filter, Meaning, Op, StoredFormat, Table, TimeFormat, ValueRef, decode_base64, spelling,
    stored_instant,
};

/// A date or a timestamp, in a spelling that apply reads.
fn time_word(word: &str) -> Option<String> {
    let is_normal = is_relative_time(word) || stored_instant(ValueRef::Text(word)).is_some();
    if is_normal { Some(word.into()) } else { spelling::timestamp(word.trim()) }
}

fn elapsed_word(word: &str) -> Option<String> {
    let word = word.trim();
    spelling::time_of_day(word).or_else(|| stored_elapsed_time(ValueRef::Text(word)).map(|_| word.into()))
}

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

    /// The filter with a type that keeps texts, if any value can be converted. An equality keeps its words as they are typed.
    fn converted_or_as_typed(
        &self,
        filter_type: FilterType,
        convert: impl Fn(&str) -> Option<String>,
    ) -> Option<Filter> {
        debug_assert!(filter_type.keeps_texts());
        let op = Op::Typed(filter_type, self.op.time_op()?);
        if self.op.is_order() || self.values().count() > MAX_WORDS {
            return self.converted(op, convert).filter(|_| self.op.is_order());
        }
        let mut words: Vec<String> = self.values().filter_map(&convert).collect();
        if words.is_empty() {
            return None;
        }
        words.extend(self.values().filter(|word| convert(word).as_deref() != Some(word)).map(String::from));
        Some(Filter { column: self.column.clone(), op, text: words.join(",") })
    }

    /// Whether its bound is the beginning of a time that ends within the time of day, such as `2026-03-01T06`.
    fn has_hour_as_bound(&self) -> bool {
        self.op.is_order() && with_separator(&self.text, ' ').is_some() && time_word(&self.text).is_none()
    }

    /// The position of its column, if `normalized` needs the format of that.
    pub fn sampled_column(&self, table: &Table) -> Option<usize> {
        let place = self.place(table).filter(|_| table.has_sqlite_types() && self.op.time_op().is_some())?;
        let needs_format = match table.meaning(place) {
            Meaning::Timestamp | Meaning::Date => self.has_hour_as_bound(),
            Meaning::Uuid => self.op.is_order() && self.names_uuid(),
            _ => false,
        };
        needs_format.then_some(place)
    }

    /// Its refusal, if it compares an application's `INTEGER` with a time.
    pub fn refuse_time_for_integer(&self, table: &Table, now_ms: Option<u64>) -> Option<Failure> {
        let place = self.place(table).filter(|place| table.meaning(*place) == Meaning::Integer)?;
        let profile = self.op.time_op().map(|_| table.profile(place))?;
        self.values().find_map(|word| profile.refuse_for_integer(word, now_ms))
    }

    /// The filter in the spelling that `bind` requires. `format` is that of its `sampled_column`.
    pub fn normalized(&self, table: &Table, format: Option<StoredFormat>) -> Filter {
        let filter = Filter { column: table.column_named(&self.column).into_owned(), ..self.clone() };
        let Some(place) = self.place(table).filter(|_| self.op.time_op().is_some()) else { return filter };
        if let Some(typed) = filter.typed(table, place, format) {
            return typed;
        }
        if filter.bind(table).is_ok() {
            return filter;
        }
        let normalize = |word: &str| table.normal_word(place, word).or_else(|| Some(word.into()));
        filter.converted(self.op, normalize).unwrap_or(filter)
    }

    /// The filter that compares what the values of an application's column stand for, if its words are understood.
    fn typed(&self, table: &Table, place: usize, format: Option<StoredFormat>) -> Option<Filter> {
        let op = self.op.time_op()?;
        let meaning = table.meaning(place);
        let kind = table.columns[place].kind;
        let normal_word = |word: &str| table.normal_word(place, word);
        match (meaning, format.and_then(StoredFormat::time)) {
            // No time equals now, but release 0.4 has stored that word.
            _ if meaning.is_time() && !self.op.is_order() && is_relative_time(&self.text) => None,
            (_, Some(TimeFormat::Text { separator, .. })) if self.has_hour_as_bound() => {
                self.converted(self.op, |word| with_separator(word, separator))
            }
            // This type would read numbers as well, but `Rule::NumbersBesideTime` lets no command get that far.
            (Meaning::Timestamp | Meaning::Date, _) => {
                self.converted_or_as_typed(FilterType::UnboundedMillis, time_word)
            }
            (Meaning::Uuid, _) if self.op.is_order() => {
                let Some(StoredFormat::Uuid { has_dashes }) = format else { return None };
                self.converted(self.op, |word| respell_uuid(word, has_dashes))
            }
            (Meaning::TimeOfDay, _) => self.converted_or_as_typed(FilterType::Elapsed, elapsed_word),
            (Meaning::Boolean, _) if kind.is_dynamic() => {
                let normal = self.converted(Op::Typed(FilterType::Boolean, op), normal_word)?;
                let as_typed = |word: &str| Some(word.to_string());
                let with_texts = self.converted_or_as_typed(FilterType::BooleanOrText, as_typed);
                with_texts.filter(|_| !self.op.is_order()).or(Some(normal))
            }
            (Meaning::Uuid, _) if self.names_uuid() => {
                Some(Filter { op: Op::Typed(FilterType::Uuid, op), ..self.clone() })
            }
            _ if !kind.is_dynamic() || self.op.is_order() => None,
            // SQL can store the word `true` in an `INTEGER`, and base64 as text in a `BLOB`.
            (Meaning::Integer, _) if self.values().any(|word| word.starts_with(char::is_alphabetic)) => {
                self.converted(self.op, normal_word)?;
                self.converted_or_as_typed(FilterType::ValueOrText, normal_word)
            }
            _ if kind.for_commands() == ColumnType::Bytes
                && self.values().all(|word| decode_base64(word).is_some()) =>
            {
                self.converted_or_as_typed(FilterType::ValueOrText, |word| Some(word.into()))
            }
            _ => None,
        }
    }
}
