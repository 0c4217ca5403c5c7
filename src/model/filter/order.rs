//! Sort orders such as `a,-b`, and the position of a row in one.
//!
//! Nulls come last in both directions. Rows with equal values are ordered by row id, so every position is unique.
//!
//! A position has whole texts, but a cursor only their first 512 bytes and a hash. That places every row except one whose
//! text differs only after those bytes. For such a row, the cursor's own row has to be read again.

use serde::{Deserialize, Serialize};
use std::cmp::Reverse;

use crate::schema::NULL;
use crate::value::{SortKey, TextOrder};
use crate::{Code, ColumnType, Failure, Row, RowKey, Table, Value, stored_instant};

/// The most columns to order by.
const MAX_COLUMNS: usize = 8;

/// The order of rows in a table.
#[derive(Clone, Debug)]
pub struct Order {
    text: String,
    by: Vec<By>,
}

#[derive(Clone, Debug)]
struct By {
    /// The column's position; `None` for the row id.
    column: Option<usize>,
    kind: ColumnType,
    texts: TextOrder,
    falling: bool,
    /// Whether it is a numeric id, which sorts as its key.
    is_numeric_id: bool,
    /// Whether its texts that are times sort as instants.
    has_instants: bool,
}

/// The position of a row in an order; smaller ones come first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SortPosition {
    terms: Vec<Term>,
    key: RowKey,
}

/// Within one column, all terms except nulls have the same direction.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Term {
    Rising(SortKey),
    Falling(Reverse<SortKey>),
    Null,
}

impl Term {
    fn beginning(&self) -> Option<&[u8]> {
        let (Term::Rising(key) | Term::Falling(Reverse(key))) = self else { return None };
        key.beginning()
    }
}

/// The direction in which to read rows or index entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Walk {
    /// In key order.
    Forward,
    /// In reverse key order.
    Backward,
    /// Values in descending order, but rows with the same values by ascending row id.
    BackwardByValues,
}

impl By {
    fn new(table: &Table, column: Option<usize>, falling: bool) -> By {
        let kind = match column {
            Some(index) => table.columns[index].kind,
            None if table.id_type() == Some(ColumnType::Int) => ColumnType::Int,
            None => ColumnType::Text,
        };
        let texts = TextOrder { nocase: column.is_some_and(|place| table.is_nocase(place)), is_indexed: false };
        let is_numeric_id = column.is_none() && table.has_numeric_ids();
        By { column, kind, texts, falling, is_numeric_id, has_instants: false }
    }
}

impl Order {
    /// Parses `a,-b`; `None` if that is the natural order, by row id.
    ///
    /// # Errors
    /// `bad_request` for an empty name, a repeated one, or too many; `unknown_column`.
    pub fn parse(table: &Table, text: &str) -> Result<Option<Order>, Failure> {
        let bad = |why: String| {
            Failure::new(Code::BadRequest, why).hint("write the order as a,-b: by a, then by b descending")
        };
        let mut by: Vec<By> = Vec::new();
        for word in crate::column_name::split_list(text) {
            let (name, falling) = word.strip_prefix('-').map_or((word, false), |name| (name, true));
            if name.is_empty() {
                return Err(bad("the order names no column".into()));
            }
            let name = &*table.column_named(name);
            let is_id = if name == "row_id" { !table.has_ordinary_row_id() } else { name == table.id_name() };
            let column = if is_id { None } else { Some(table.column(name)?) };
            if by.iter().any(|other| other.column == column) {
                return Err(bad(format!("the order names column \"{name}\" twice")));
            }
            if by.len() == MAX_COLUMNS {
                return Err(bad(format!("the order names more than {MAX_COLUMNS} columns")));
            }
            if is_id && table.has_named_rows() {
                by.extend(table.name_columns().map(|place| By::new(table, Some(place), falling)));
            }
            by.push(By::new(table, column, falling));
        }
        // A cursor contains values of the types that the columns had when it was created.
        let retyped = by.iter().filter_map(|by| by.column).map(|place| table.columns[place].id);
        let retyped = retyped.filter(|id| table.was_retyped(*id)).map(|id| format!("@{id}"));
        let text = retyped.fold(text.to_string(), |text, mark| text + &mark);
        let as_rows_lie = by.first().is_some_and(|first| first.column.is_none() && !first.falling);
        Ok((!as_rows_lie).then_some(Order { text, by }))
    }

    /// The positions of its columns that are declared as times.
    pub fn time_columns(&self, table: &Table) -> Vec<usize> {
        self.by.iter().filter_map(|by| by.column).filter(|place| table.meaning(*place).is_time()).collect()
    }

    /// The same order, with the times in those columns sorted as instants, and before numbers and other values. No index has that order.
    pub fn by_instants(&self, table: &Table) -> Order {
        let times = self.time_columns(table);
        let mut order = Order { text: format!("{}@0t", self.text), by: self.by.clone() };
        for by in order.by.iter_mut().filter(|by| by.column.is_some_and(|place| times.contains(&place))) {
            by.has_instants = true;
        }
        order
    }

    /// The order as requested, with the column types. A cursor continues only an order with the same text.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The positions of the columns before the row id, after which nothing matters, and the direction in which to read
    /// an index on them. It ignores nulls, which sort above all values in an index.
    pub(super) fn walk(&self) -> Option<(Vec<usize>, Walk)> {
        let columns: Vec<&By> = self.by.iter().take_while(|by| by.column.is_some()).collect();
        let ids_fall = self.by.get(columns.len()).is_some_and(|id| id.falling);
        let falls = columns.first().map_or(ids_fall, |first| first.falling);
        let walk = match (falls, ids_fall) {
            _ if columns.iter().any(|by| by.falling != falls || by.has_instants) => return None,
            (false, false) => Walk::Forward,
            (true, true) => Walk::Backward,
            (true, false) => Walk::BackwardByValues,
            (false, true) => return None,
        };
        Some((columns.iter().filter_map(|by| by.column).collect(), walk))
    }

    /// Whether one of its columns can have a text that an index cuts.
    pub fn may_have_long_texts(&self) -> bool {
        use ColumnType::{Bool, Date, Decimal, Float, Int, Timestamp};
        let mut columns = self.by.iter().take_while(|by| by.column.is_some());
        columns.any(|by| !matches!(by.kind, Bool | Date | Decimal(_) | Float | Int | Timestamp))
    }

    /// Whether this is the order of row ids, reversed.
    pub fn is_rows_backwards(&self) -> bool {
        self.by.first().is_some_and(|first| first.column.is_none() && first.falling)
    }

    /// The position of `row`.
    pub fn standing(&self, key: &RowKey, row: &Row) -> SortPosition {
        let term = |by: &By| {
            let value = by.column.map_or(&row.id, |index| row.values.get(index).unwrap_or(&Value::Null));
            let is_read = by.has_instants && matches!(value, Value::Text(_));
            let instant = is_read.then(|| stored_instant(value.into())).flatten().map(SortKey::Instant);
            let id = by.is_numeric_id.then(|| SortKey::Text(key.0.clone()));
            match id.or(instant).or_else(|| SortKey::new(by.kind, value, by.texts)) {
                None => Term::Null,
                Some(key) if by.falling => Term::Falling(Reverse(key)),
                Some(key) => Term::Rising(key),
            }
        };
        SortPosition { terms: self.by.iter().map(term).collect(), key: key.clone() }
    }
}

impl SortPosition {
    /// The position as a cursor has it.
    #[must_use]
    pub fn for_cursor(&self) -> SortPosition {
        let mut cursor = self.clone();
        for term in &mut cursor.terms {
            if let Term::Rising(key) | Term::Falling(Reverse(key)) = term {
                key.cut();
            }
        }
        cursor
    }

    /// Whether it has a text that a cursor cuts.
    pub fn has_long_text(&self) -> bool {
        self.terms.iter().any(|term| term.beginning().is_some())
    }

    /// Whether it comes after the position of a cursor.
    ///
    /// # Errors
    /// `too_large` if only the rest of a text that the cursor has cut would tell.
    pub fn is_after(&self, cursor: &SortPosition) -> Result<bool, Failure> {
        if !cursor.has_long_text() {
            return Ok(self > cursor);
        }
        let own = self.for_cursor();
        let deciding = own.terms.iter().zip(&cursor.terms).find(|(own, other)| own != other);
        if deciding.is_some_and(|(own, other)| own.beginning().is_some() && own.beginning() == other.beginning()) {
            let message = format!("cannot continue among texts whose first {} bytes are equal", SortKey::TEXT);
            return Err(Failure::new(Code::TooLarge, message).hint("sort them in SQL, with ORDER BY"));
        }
        Ok(own > *cursor)
    }

    /// Appends the encoding that an index has for the first `columns` columns.
    pub(crate) fn encode(&self, columns: usize, out: &mut Vec<u8>) {
        for term in self.terms.iter().take(columns) {
            match term {
                Term::Rising(key) | Term::Falling(Reverse(key)) => key.encode(out),
                Term::Null => out.push(NULL),
            }
        }
    }

    /// Whether any of the first `columns` columns is null.
    pub(super) fn has_null(&self, columns: usize) -> bool {
        self.terms.iter().take(columns).any(|term| *term == Term::Null)
    }

    /// The key of the row at this position.
    pub fn key(&self) -> &RowKey {
        &self.key
    }

    /// Approximate size in memory, in bytes.
    pub fn bytes(&self) -> usize {
        let term = |term: &Term| match term {
            Term::Rising(key) | Term::Falling(Reverse(key)) => key.bytes(),
            Term::Null => size_of::<Term>(),
        };
        size_of::<SortPosition>() + self.key.0.len() + self.terms.iter().map(term).sum::<usize>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ColumnSpec;

    fn table() -> Table {
        let columns = ["a", "n:int", "t:timestamp", "x:text", "b:bool"];
        Table::declare(1, "t", &columns.map(|column| ColumnSpec::parse(column).unwrap()), 1).unwrap()
    }

    /// The numbers of the rows in this order, where row n has the nth value in `column`.
    fn sorted(order: &str, column: &str, values: &[Value]) -> Vec<usize> {
        let table = table();
        let order = Order::parse(&table, order).unwrap().unwrap();
        let standing = |(n, value): (usize, &Value)| {
            let mut row = Row { id: Value::Text(n.to_string()), values: vec![Value::Null; 5], revision: 1 };
            row.values[table.column(column).unwrap()] = value.clone();
            order.standing(&RowKey(n.to_string().into_bytes()), &row)
        };
        let mut rows: Vec<SortPosition> = values.iter().enumerate().map(standing).collect();
        rows.sort();
        rows.iter().map(|row| String::from_utf8(row.key().0.clone()).unwrap().parse().unwrap()).collect()
    }

    #[test]
    fn columns_are_ordered_by_their_type_with_nulls_last_and_ties_by_row_id() {
        let text = |text: &str| Value::Text(text.into());
        let ints = [Value::Int(2), Value::Null, Value::Int(-7), Value::Int(2), Value::Int(10)];
        assert_eq!(sorted("n", "n", &ints), [2, 0, 3, 4, 1]);
        assert_eq!(sorted("-n", "n", &ints), [4, 0, 3, 2, 1]);
        assert_eq!(sorted("-n,-row_id", "n", &ints), [4, 3, 0, 2, 1]);
        assert_eq!(sorted("x,-row_id", "n", &ints), [4, 3, 2, 1, 0]);
        let any = [text("b"), text("10"), Value::Float(9.5), Value::Bool(true), text(""), Value::Null, Value::Int(10)];
        assert_eq!(sorted("a", "a", &any), [2, 1, 6, 4, 0, 3, 5]);
        let texts = [text("b"), text("10"), text("9"), text("é"), text("")];
        assert_eq!(sorted("x", "x", &texts), [4, 1, 2, 0, 3]);
        let times = [text("2024-01-01T01:00:00+02:00"), text("2024-01-01T00:00:00Z"), text("2023-12-31T22:30:00Z")];
        assert_eq!(sorted("t", "t", &times), [2, 0, 1]);
        assert_eq!(sorted("-b", "b", &[Value::Bool(false), Value::Bool(true), Value::Null]), [1, 0, 2]);
    }

    #[test]
    fn long_texts_sort_whole_and_a_cursor_never_guesses() {
        let long = |start: &str, end: &str| Value::Text(start.repeat(600) + end);
        let texts = [long("b", "3"), long("b", "1"), long("a", "9"), long("b", "2"), long("b", "1"), long("c", "")];
        assert_eq!(sorted("x", "x", &texts), [2, 1, 4, 3, 0, 5]);
        assert_eq!(sorted("-a", "a", &texts), [5, 0, 3, 1, 4, 2]);

        let order = Order::parse(&table(), "a").unwrap().unwrap();
        let position = |n: u8| {
            let row = Row { id: Value::Null, values: vec![texts[usize::from(n)].clone()], revision: 1 };
            order.standing(&RowKey(vec![n]), &row)
        };
        let cursor = position(1).for_cursor();
        let found = [2, 1, 4, 5, 3].map(|n| position(n).is_after(&cursor).ok());
        assert_eq!(found, [Some(false), Some(false), Some(true), Some(true), None]);
    }

    #[test]
    fn an_order_is_refused_or_is_that_of_the_rows_themselves() {
        let table = table();
        for (order, code) in [
            ("", Code::BadRequest),
            ("a,", Code::BadRequest),
            ("-", Code::BadRequest),
            ("a,-a", Code::BadRequest),
            ("nn", Code::UnknownColumn),
            ("id", Code::UnknownColumn),
            ("--n", Code::UnknownColumn),
        ] {
            assert_eq!(Order::parse(&table, order).unwrap_err().code, code, "{order}");
        }
        assert!(Order::parse(&table, "row_id").unwrap().is_none());
        assert!(Order::parse(&table, "row_id,-n").unwrap().is_none());
        assert!(Order::parse(&table, "-row_id").unwrap().is_some());
    }
}
