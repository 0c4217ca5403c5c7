//! The rows that a virtual table has to read: the result of a plan's conditions with their values.
//!
//! The result includes every row that SQLite could need, and may include others, as SQLite tests each row again. So
//! where SQLite compares differently from our keys, it includes more.

use super::choose_index::Sign;
use super::read_plan::{Comparison, ReadPlan};
use crate::values::moment;
use ddb_model::{
    ColumnType, Filter, KeyRange, NumericId, Op, RowIdPlan, RowKey, Table, Value, Walk, encode_base64, equality_range,
    untyped_number,
};
use ddb_store::{RowCursor, StoreError, View};

/// The most combinations of values from several lists that are looked up one by one.
pub(super) const MOST_CHOICES: usize = 100_000;

/// The part of a table that has to be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RowsToRead {
    /// Rows in key order.
    Rows(RowIdPlan),
    /// The rows in these ranges of the index at this position, one range after the other.
    Index(usize, Vec<KeyRange>),
}

impl RowsToRead {
    /// Makes a cursor read these rows.
    pub(crate) fn open(self, rows: &mut RowCursor, view: &View, table: &Table, walk: Walk) -> Result<(), StoreError> {
        let scan = if walk == Walk::Forward { RowCursor::scan } else { RowCursor::scan_back };
        match self {
            RowsToRead::Rows(RowIdPlan::Scan) => scan(rows, &KeyRange::default())?,
            RowsToRead::Rows(RowIdPlan::Range(range)) => scan(rows, &range)?,
            RowsToRead::Rows(RowIdPlan::Point(keys)) if walk == Walk::Forward => rows.look_up(keys),
            RowsToRead::Rows(RowIdPlan::Point(keys)) => rows.look_up(keys.into_iter().rev().collect()),
            RowsToRead::Index(place, ranges) if walk != Walk::Forward => {
                rows.look_up_back(&table.indexes[place], &ranges, walk == Walk::BackwardByValues)
            }
            RowsToRead::Index(place, ranges) => {
                rows.look_up_entries(view.index_scan(table, &table.indexes[place], &ranges))
            }
        }
        Ok(())
    }
}

/// The value that a column is compared with; `None` for one that has no equivalent in ddb.
#[derive(Clone, Debug)]
pub(crate) enum Sought {
    One(Option<Value>),
    /// A list of distinct values.
    AnyOf(Vec<Option<Value>>),
}

impl Sought {
    /// The values that can match; nothing equals null.
    pub(super) fn values(&self) -> impl Iterator<Item = Option<&Value>> {
        let all = match self {
            Sought::One(value) => std::slice::from_ref(value),
            Sought::AnyOf(values) => values,
        };
        all.iter().map(Option::as_ref).filter(|value| *value != Some(&Value::Null))
    }
}

/// The memory that a value takes, besides its text, on its way to a key or a range.
pub(crate) const BYTES_PER_VALUE: usize = 128;

/// An upper estimate of the memory that `reach` needs for all combinations of these values in an index.
pub(crate) fn combined_bytes(values: &[Sought]) -> usize {
    let length = |value: Option<&Value>| value.map_or(0, Value::size);
    let width = |sought: &Sought| 2 * BYTES_PER_VALUE + 4 * sought.values().map(length).max().unwrap_or(0);
    let choices = values.iter().fold(1_usize, |choices, sought| choices.saturating_mul(sought.values().count().max(1)));
    choices.min(MOST_CHOICES) * values.iter().map(width).sum::<usize>()
}

/// The part of `table` to read for all rows that pass the conditions of a plan with these values.
pub(crate) fn reach(table: &Table, plan: &ReadPlan, values: &[Sought], now_ms: u64) -> RowsToRead {
    if plan
        .bounds
        .iter()
        .zip(values)
        .any(|((_, sign), sought)| !sign.is_null_test() && sought.values().next().is_none())
    {
        return RowsToRead::Rows(RowIdPlan::Point(Vec::new()));
    }
    match plan.index {
        Some(place) => by_index(table, place, &plan.bounds, values, now_ms),
        None => RowsToRead::Rows(by_row_id(table, plan.bounds.iter().map(|(_, sign)| sign), &plan.by_text, values)),
    }
}

/// The ranges of the index at `place`.
fn by_index(table: &Table, place: usize, own: &[Comparison], values: &[Sought], now_ms: u64) -> RowsToRead {
    // The usual lookup of a join needs no conversion.
    let stored =
        own.iter().zip(values).map(|((column, sign), sought)| match (column.kind(table).for_commands(), sought) {
            (ColumnType::Int, Sought::One(Some(value @ Value::Int(_))))
            | (ColumnType::Text, Sought::One(Some(value @ Value::Text(_))))
                if matches!(sign, Sign::Equal | Sign::Literal) =>
            {
                Some((column.position()?, value))
            }
            _ => None,
        });
    if stored.clone().all(|value| value.is_some()) {
        return RowsToRead::Index(place, vec![equality_range(table, stored.flatten())]);
    }
    let ranges = super::index_ranges::unordered_ranges(table, own, values, now_ms);
    ranges.map_or(RowsToRead::Rows(RowIdPlan::Scan), |ranges| RowsToRead::Index(place, ranges))
}

/// The same ranges sorted and without overlaps, so that each row is found once.
pub(crate) fn apart(mut ranges: Vec<KeyRange>) -> Vec<KeyRange> {
    ranges.sort_unstable_by(|a, b| a.from.cmp(&b.from));
    ranges.dedup_by(|next, last| {
        let touch = last.to.as_ref().is_none_or(|to| next.from <= *to);
        if touch && last.to.is_some() && (next.to.is_none() || next.to > last.to) {
            last.to = next.to.take();
        }
        touch
    });
    ranges
}

/// A filter that passes at least all rows that pass the comparison in SQL; `None` if there is none.
pub(crate) fn filter(table: &Table, column: &str, sign: Sign, value: &Value, now_ms: u64) -> Option<Filter> {
    let kind = table.columns.iter().find(|own| own.name == column)?.kind.for_commands();
    let filter = |op, text| Some(Filter { column: column.into(), op, text });
    // The text of a number finds that number, and so a boolean too.
    let number = if let (ColumnType::Any, Sign::Literal, Value::Text(text)) = (kind, sign, value) {
        untyped_number(text)
    } else {
        None
    };
    let text = match (kind, number.as_ref().unwrap_or(value)) {
        (ColumnType::Text | ColumnType::Variant | ColumnType::Any, Value::Text(text)) => text.clone(),
        (ColumnType::Timestamp, Value::Text(text)) => moment::bound(text, now_ms)?,
        (ColumnType::Date, Value::Text(text)) => moment::day(text)?,
        (ColumnType::Text, Value::Int(number)) if sign == Sign::Literal => number.to_string(),
        // A boolean is a number in SQL.
        (ColumnType::Any, Value::Int(0) | Value::Float(0.0)) if sign == Sign::Literal => {
            return filter(Op::In, "0,false".into());
        }
        (ColumnType::Any, Value::Int(1) | Value::Float(1.0)) if sign == Sign::Literal => {
            return filter(Op::In, "1,true".into());
        }
        (ColumnType::Any, number @ (Value::Int(_) | Value::Float(_))) if sign == Sign::Literal => shown(number),
        (
            ColumnType::Int | ColumnType::Float | ColumnType::Variant | ColumnType::Decimal(_),
            Value::Int(_) | Value::Float(_),
        ) => shown(value),
        (ColumnType::Bytes, Value::Bytes(bytes)) => encode_base64(bytes),
        (ColumnType::Int | ColumnType::Float, Value::Text(text)) => text.parse::<i64>().ok()?.to_string(),
        (ColumnType::Bool, Value::Int(number @ (0 | 1))) => (*number == 1).to_string(),
        _ => return None,
    };
    let is_exact = match kind {
        ColumnType::Any
        | ColumnType::Text
        | ColumnType::Int
        | ColumnType::Bool
        | ColumnType::Json
        | ColumnType::Bytes => true,
        // A bound that is not a float may be rounded; an instant may be bounded by the beginning of a day, a date by
        // the first day of a year, or by the day of an instant.
        ColumnType::Float
        | ColumnType::Timestamp
        | ColumnType::Date
        | ColumnType::Variant
        | ColumnType::Exact(_)
        | ColumnType::Decimal(_) => false,
    };
    let op = match sign {
        Sign::Equal | Sign::Literal | Sign::AnyOf | Sign::Null => Op::Eq,
        Sign::NotNull => return None,
        Sign::Greater if is_exact => Op::Gt,
        Sign::Less if is_exact => Op::Lt,
        Sign::Greater | Sign::AtLeast => Op::Ge,
        Sign::Less | Sign::AtMost => Op::Le,
    };
    filter(op, text)
}

/// A number in the syntax of filters.
fn shown(value: &Value) -> String {
    let mut text = String::new();
    value.write_json(&mut text);
    text
}

/// The part of `table` to read for all rows whose ids pass these conditions. A value without an equivalent in ddb
/// restricts nothing. `are_by_text` is `ReadPlan::by_text`.
fn by_row_id<'s>(
    table: &Table,
    signs: impl IntoIterator<Item = &'s Sign>,
    are_by_text: &[bool],
    values: &[Sought],
) -> RowIdPlan {
    let (mut of_keys, mut of_texts) = (KeyRange::default(), KeyRange::default());
    for (position, (sign, sought)) in signs.into_iter().zip(values).enumerate() {
        let is_by_text = are_by_text.get(position) == Some(&true);
        let range = if is_by_text { &mut of_texts } else { &mut of_keys };
        let mut keys = Vec::new();
        let mut known = true;
        for value in sought.values() {
            let narrowed = value.map_or(Narrowed::Not, |value| match table.id_type() {
                Some(ColumnType::Int) => by_number(*sign, value),
                _ if is_by_text => by_text(*sign, value, |text| text.as_bytes().to_vec()),
                _ => by_text(*sign, value, |text| RowKey::of_text(table, text).0),
            });
            match narrowed {
                Narrowed::Not => known = false,
                Narrowed::To(key) => keys.extend(key),
                Narrowed::From(from) => range.from = std::mem::take(&mut range.from).max(from),
                Narrowed::Before(to) => range.to = Some(range.to.take().map_or(to.clone(), |own| own.min(to))),
            }
        }
        if known && sign.is_equal() {
            // The rows must come in the order of their ids, each once.
            keys.sort_unstable();
            keys.dedup();
            return RowIdPlan::Point(keys);
        }
    }
    let range = of_keys.intersection(NumericId::keys_of_texts(of_texts));
    if range == KeyRange::default() { RowIdPlan::Scan } else { RowIdPlan::Range(range) }
}

/// The part of the table that remains after a condition.
enum Narrowed {
    Not,
    To(Option<RowKey>),
    From(Vec<u8>),
    Before(Vec<u8>),
}

/// The next possible key after `key`.
fn next(mut key: Vec<u8>) -> Vec<u8> {
    key.push(0);
    key
}

/// Text ids compare as their keys do.
fn by_text(sign: Sign, value: &Value, key_of: impl Fn(&str) -> Vec<u8>) -> Narrowed {
    let key = match (sign, value) {
        (_, Value::Text(text)) => key_of(text),
        // A literal number is compared as text. Another one may be compared as a number, and then "07" equals 7, too.
        (Sign::Literal, Value::Int(number)) => key_of(&number.to_string()),
        _ => return Narrowed::Not,
    };
    match sign {
        Sign::Equal | Sign::Literal | Sign::AnyOf | Sign::Null => Narrowed::To(Some(RowKey(key))),
        Sign::NotNull => Narrowed::Not,
        Sign::Greater => Narrowed::From(next(key)),
        Sign::AtLeast => Narrowed::From(key),
        Sign::Less => Narrowed::Before(key),
        Sign::AtMost => Narrowed::Before(next(key)),
    }
}

/// Integer ids compare as numbers, even with floats and numeric texts.
fn by_number(sign: Sign, value: &Value) -> Narrowed {
    let (floor, whole) = match value {
        Value::Int(number) => (*number, true),
        // Within these bounds the floor is exact, as all larger floats are integers.
        Value::Float(number) if (-(2f64.powi(63))..2f64.powi(63)).contains(number) => {
            (number.floor() as i64, number.floor() == *number)
        }
        Value::Text(text) => match text.parse::<i64>() {
            Ok(number) => (number, true),
            Err(_) => return Narrowed::Not,
        },
        _ => return Narrowed::Not,
    };
    let RowKey(key) = RowKey::int(floor);
    match sign {
        Sign::Equal | Sign::Literal | Sign::AnyOf | Sign::Null => Narrowed::To(whole.then_some(RowKey(key))),
        Sign::NotNull => Narrowed::Not,
        Sign::AtLeast if whole => Narrowed::From(key),
        Sign::Greater | Sign::AtLeast => Narrowed::From(next(key)),
        Sign::Less if whole => Narrowed::Before(key),
        Sign::Less | Sign::AtMost => Narrowed::Before(next(key)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::VtabColumn;
    use ddb_model::{ColumnSpec, IndexSpec};

    #[test]
    fn conditions_on_the_row_id_say_what_to_read() {
        let table = |id: &str| Table::declare(1, "t", &[ColumnSpec::parse(id).unwrap()], 1).unwrap();
        let (text, int) = (table("id"), table("id:int"));
        let one = |table: &Table, sign, value| by_row_id(table, &[sign], &[], &[Sought::One(Some(value))]);
        let words = |word: &str| Value::Text(word.into());
        let key = |n: i64| RowKey::new(&int, &n.to_string()).unwrap();
        let range = |from: &[u8], to: Option<&[u8]>| {
            RowIdPlan::Range(KeyRange { from: from.to_vec(), to: to.map(<[u8]>::to_vec) })
        };
        for (sign, value, wanted) in [
            (Sign::Equal, words("a"), RowIdPlan::Point(vec![RowKey(b"a".to_vec())])),
            (Sign::Literal, Value::Int(7), RowIdPlan::Point(vec![RowKey(b"7".to_vec())])),
            (Sign::Equal, Value::Int(7), RowIdPlan::Scan),
            (Sign::Literal, Value::Float(7.0), RowIdPlan::Scan),
            (Sign::Greater, words("a"), range(b"a\0", None)),
            (Sign::AtMost, words("a"), range(b"", Some(b"a\0"))),
        ] {
            assert_eq!(one(&text, sign, value.clone()), wanted, "{sign:?} {value:?}");
        }
        let (three, after_three) = (key(3).0, next(key(3).0));
        for (sign, value, wanted) in [
            (Sign::Equal, Value::Int(3), RowIdPlan::Point(vec![key(3)])),
            (Sign::Equal, Value::Float(3.0), RowIdPlan::Point(vec![key(3)])),
            (Sign::Equal, Value::Float(3.5), RowIdPlan::Point(vec![])),
            (Sign::Equal, words("3"), RowIdPlan::Point(vec![key(3)])),
            (Sign::Equal, words("3.0"), RowIdPlan::Scan),
            (Sign::Greater, Value::Float(3.5), range(&after_three, None)),
            (Sign::AtLeast, Value::Float(3.5), range(&after_three, None)),
            (Sign::AtLeast, Value::Int(3), range(&three, None)),
            (Sign::Less, Value::Float(3.5), range(b"", Some(&after_three))),
            (Sign::Less, Value::Int(3), range(b"", Some(&three))),
            (Sign::Greater, Value::Float(1e30), RowIdPlan::Scan),
            (Sign::Less, words("abc"), RowIdPlan::Scan),
        ] {
            assert_eq!(one(&int, sign, value.clone()), wanted, "{sign:?} {value:?}");
        }
        let both = [Some(Value::Int(3)), Some(Value::Int(3)), None].map(Sought::One);
        assert_eq!(
            by_row_id(&int, &[Sign::AtLeast, Sign::AtMost, Sign::Less], &[], &both),
            range(&three, Some(&after_three))
        );
        let any = |values: &[Value]| [Sought::AnyOf(values.iter().cloned().map(Some).collect())];
        let list = any(&[Value::Int(7), Value::Null, Value::Float(3.0), words("3"), Value::Float(0.5)]);
        assert_eq!(by_row_id(&int, &[Sign::AnyOf], &[], &list), RowIdPlan::Point(vec![key(3), key(7)]));
        // "05" equals 5 as well, if both are compared as numbers.
        assert_eq!(by_row_id(&text, &[Sign::AnyOf], &[], &any(&[words("a"), Value::Int(5)])), RowIdPlan::Scan);
    }

    #[test]
    fn conditions_on_indexed_columns_say_which_entries_to_read() {
        let columns = ["a:int", "b:text", "c"].map(|column| ColumnSpec::parse(column).unwrap());
        let mut table = Table::declare(1, "t", &columns, 1).unwrap();
        for names in [&["a", "b"] as &[&str], &["c"]] {
            let columns = names.iter().map(ToString::to_string).collect();
            table.add_index(&IndexSpec { name: None, columns, unique: false }, true).unwrap();
        }
        let (one, text) = ([Some(Value::Int(1))], [Some(Value::Text("x".into()))]);
        let (one, text) = (one.map(Sought::One), text.map(Sought::One));
        let rows = |(index, signs): (usize, &[Sign]), values: &[Sought]| {
            let bounds = (2 * index..).map(VtabColumn::Column).zip(signs.iter().copied()).collect();
            reach(&table, &ReadPlan { index: Some(index), bounds, ..ReadPlan::default() }, values, 0)
        };
        let stretches = |plan: (usize, &[Sign]), values: &[Sought]| match rows(plan, values) {
            RowsToRead::Index(place, ranges) => (place, ranges),
            RowsToRead::Rows(rows) => panic!("{plan:?}: {rows:?}"),
        };
        let (both, first) = ((0, &[Sign::Equal, Sign::AtLeast][..]), stretches((0, &[Sign::Equal][..]), &one));
        let (place, narrow) = stretches(both, &[one.clone(), text.clone()].concat());
        assert!(place == 0 && first.0 == 0 && narrow[0].from > first.1[0].from && narrow[0].to <= first.1[0].to);
        // A condition that does not restrict the second column leaves the first.
        assert_eq!(stretches(both, &[one.clone(), one.clone()].concat()), first);
        // The number and the boolean.
        assert_eq!(stretches((1, &[Sign::Literal][..]), &one).1.len(), 2);
        for (plan, value, wanted) in [
            ((0, &[Sign::Equal][..]), [Sought::One(Some(Value::Null))], RowIdPlan::Point(vec![])),
            ((0, &[Sign::AnyOf][..]), [Sought::AnyOf(vec![])], RowIdPlan::Point(vec![])),
            ((0, &[Sign::Equal][..]), text, RowIdPlan::Scan),
            // It may equal the texts "1" and "01".
            ((1, &[Sign::Equal][..]), one, RowIdPlan::Scan),
        ] {
            assert_eq!(rows(plan, &value), RowsToRead::Rows(wanted), "{plan:?}");
        }
    }
}
