//! Reading and writing the values in a row's record, of which others are skipped without decoding. The format is postcard's.

use ddb_model::ValueRef;

/// The position of a cell in a record; initially the start of the record.
#[derive(Clone, Copy, Default)]
pub(crate) struct CellPosition {
    at: usize,
    /// The number of cells from here on.
    left: u64,
    /// All cells of columns before this one were skipped.
    column: u64,
}

/// Finds the value of the column with this id in a record. Its cells must be sorted by id, except those of dropped
/// columns, which may have been retyped before. `None` means that the record is invalid. The search begins at `place` if
/// possible, and updates it.
///
/// This and what it calls is always inlined: a value that is returned through memory costs more than its decoding.
#[inline(always)]
pub(crate) fn find<'r>(
    record: &'r [u8],
    column: u32,
    place: &mut CellPosition,
    is_dropped: impl Fn(u64) -> bool,
) -> Option<Option<ValueRef<'r>>> {
    let column = u64::from(column);
    if place.at == 0 || column < place.column {
        let mut at = 0;
        let _revision = number(record, &mut at)?;
        let left = number(record, &mut at)?;
        *place = CellPosition { at, left, column: 0 };
    }
    let (mut at, mut left) = (place.at, place.left);
    let mut found = None;
    while left > 0 {
        let cell = at;
        let id = number(record, &mut at)?;
        if id >= column && (id == column || !is_dropped(id)) {
            if id == column {
                found = Some(read_value(record, &mut at)?);
            }
            at = cell;
            break;
        }
        pass(record, &mut at)?;
        left -= 1;
    }
    *place = CellPosition { at, left, column };
    Some(found)
}

/// The highest bit of each byte, which all but the last byte of a varint have.
const HIGH: u64 = 0x8080_8080_8080_8080;

/// Reads a varint: seven bits per byte, the lowest first.
#[inline(always)]
pub(super) fn number(record: &[u8], at: &mut usize) -> Option<u64> {
    let first = *record.get(*at)?;
    if first < 0x80 {
        *at += 1;
        return Some(first.into());
    }
    longer(record, at)
}

/// Reads a varint of several bytes.
#[inline]
fn longer(record: &[u8], at: &mut usize) -> Option<u64> {
    let (mut number, mut shift) = (0, 0);
    loop {
        let byte = *record.get(*at)?;
        *at += 1;
        number |= u64::from(byte & 0x7f).checked_shl(shift)?;
        if byte < 0x80 {
            return Some(number);
        }
        shift += 7;
    }
}

/// Skips a varint. Its length varies from row to row, so there is no branch on it.
#[inline(always)]
fn pass_number(record: &[u8], at: &mut usize) -> Option<()> {
    if let Some(bytes) = record.get(*at..*at + 8) {
        let last = !u64::from_le_bytes(bytes.try_into().ok()?) & HIGH;
        if last != 0 {
            *at += last.trailing_zeros() as usize / 8 + 1;
            return Some(());
        }
    }
    longer(record, at).map(drop)
}

/// Reads the next `length` bytes.
#[inline]
fn bytes<'r>(record: &'r [u8], at: &mut usize, length: u64) -> Option<&'r [u8]> {
    let end = at.checked_add(usize::try_from(length).ok()?)?;
    let bytes = record.get(*at..end)?;
    *at = end;
    Some(bytes)
}

/// Decodes a text.
#[inline]
fn text<'r>(record: &'r [u8], at: &mut usize) -> Option<&'r str> {
    let length = number(record, at)?;
    std::str::from_utf8(bytes(record, at, length)?).ok()
}

/// Decodes a decimal.
#[inline(never)]
fn decimal(record: &[u8], at: &mut usize) -> Option<ValueRef<'static>> {
    let (number, rest) = postcard::take_from_bytes(record.get(*at..)?).ok()?;
    *at = record.len() - rest.len();
    Some(ValueRef::Decimal(number))
}

/// Skips a value.
#[inline(always)]
pub(super) fn pass(record: &[u8], at: &mut usize) -> Option<()> {
    match number(record, at)? {
        0 => {}
        1 => *at += 1,
        2 => pass_number(record, at)?,
        3 => *at += size_of::<f64>(),
        7 => _ = decimal(record, at)?,
        4..=6 => {
            let length = number(record, at)?;
            bytes(record, at, length)?;
        }
        _ => return None,
    }
    Some(())
}

/// Writes a value in postcard's format.
pub fn write_value(value: ValueRef<'_>, out: &mut Vec<u8>) {
    match value {
        ValueRef::Null => out.push(0),
        ValueRef::Bool(truth) => out.extend_from_slice(&[1, u8::from(truth)]),
        ValueRef::Int(number) => {
            out.push(2);
            write_number(((number << 1) ^ (number >> 63)).cast_unsigned(), out);
        }
        ValueRef::Float(number) => {
            out.push(3);
            out.extend_from_slice(&number.to_le_bytes());
        }
        ValueRef::Text(text) | ValueRef::Json(text) => {
            out.push(if matches!(value, ValueRef::Text(_)) { 4 } else { 5 });
            write_number(text.len() as u64, out);
            out.extend_from_slice(text.as_bytes());
        }
        ValueRef::Bytes(bytes) => {
            out.push(6);
            write_number(bytes.len() as u64, out);
            out.extend_from_slice(bytes);
        }
        ValueRef::Decimal(number) => {
            out.push(7);
            // Two integers always serialize.
            out.extend(postcard::to_vec(&number).unwrap_or_default());
        }
    }
}

#[inline]
pub(super) fn write_number(mut number: u64, out: &mut Vec<u8>) {
    while number >= 0x80 {
        out.push((number & 0x7f) as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

/// Decodes the value at `at` and moves behind it.
#[inline(always)]
pub fn read_value<'r>(record: &'r [u8], at: &mut usize) -> Option<ValueRef<'r>> {
    Some(match number(record, at)? {
        0 => ValueRef::Null,
        1 => ValueRef::Bool(bytes(record, at, 1)? != [0]),
        2 => {
            let zigzag = number(record, at)?;
            ValueRef::Int((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed())
        }
        3 => ValueRef::Float(f64::from_le_bytes(bytes(record, at, 8)?.try_into().ok()?)),
        4 => ValueRef::Text(text(record, at)?),
        5 => ValueRef::Json(text(record, at)?),
        6 => {
            let length = number(record, at)?;
            ValueRef::Bytes(bytes(record, at, length)?)
        }
        7 => decimal(record, at)?,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::tables::records::encode;
    use ddb_model::Value;

    fn value() -> impl Strategy<Value = Value> {
        prop_oneof![
            Just(Value::Null),
            any::<bool>().prop_map(Value::Bool),
            any::<i64>().prop_map(Value::Int),
            (-70..70_i64).prop_map(Value::Int),
            (-1e300..1e300_f64).prop_map(Value::Float),
            ".{0,200}".prop_map(Value::Text),
            "[a-zé]{0,9}".prop_map(Value::Json),
        ]
    }

    proptest! {
        #[test]
        fn single_values_are_those_that_were_written(
            cells in proptest::collection::btree_map(0..300_u32, value(), 0..20),
            revision in any::<u64>(),
            wanted in proptest::collection::vec(0..310_u32, 1..40),
        ) {
            let pairs: Vec<(u32, Value)> = cells.clone().into_iter().collect();
            let record = encode("f", &(revision, pairs)).unwrap();
            let mut place = CellPosition::default();
            for column in wanted.into_iter().chain(0..310) {
                let found = find(&record, column, &mut place, |_| false).unwrap();
                prop_assert_eq!(found, cells.get(&column).map(ValueRef::from), "{}", column);
            }
            for value in cells.values() {
                let mut written = Vec::new();
                write_value(value.into(), &mut written);
                prop_assert_eq!(&written, &encode("f", value).unwrap());
                let mut at = 0;
                prop_assert_eq!(read_value(&written, &mut at), Some(ValueRef::from(value)));
                prop_assert_eq!(at, written.len());
            }
        }

        #[test]
        fn bytes_that_are_no_record_are_none(record in proptest::collection::vec(any::<u8>(), 0..60), column in 0..9_u32) {
            let _ = find(&record, column, &mut CellPosition::default(), |_| false);
        }
    }
}
