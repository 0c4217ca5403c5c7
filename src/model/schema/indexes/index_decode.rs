//! Reads values back from index entries, for the types whose encoding loses nothing.

use super::index::{BOOL, NULL, NUMBER, TEXT};
use crate::{ColumnType, Index, Table, Value};

/// The positions of the leading columns of an index whose values its entries keep.
pub fn covered_columns<'a>(table: &'a Table, index: &'a Index) -> impl Iterator<Item = usize> + 'a {
    let is_plain = table.is_stored_in_order();
    index.columns.iter().map_while(|id| table.place_of(*id)).take_while(move |position| {
        let kind = table.columns[*position].kind.for_commands();
        let is_lossless = matches!(kind, ColumnType::Int | ColumnType::Bool | ColumnType::Text | ColumnType::Date);
        is_plain && is_lossless && !table.is_nocase(*position)
    })
}

/// The first value of an entry in a covered column, and the bytes after it. `None` if the entry does not tell it.
pub fn decode_indexed(bytes: &[u8]) -> Option<(Value, &[u8])> {
    match bytes {
        [NULL, rest @ ..] => Some((Value::Null, rest)),
        [BOOL, truth, rest @ ..] => Some((Value::Bool(*truth != 0), rest)),
        [NUMBER, rest @ ..] => {
            let (float, rest) = rest.split_first_chunk()?;
            let (difference, rest) = rest.split_first_chunk()?;
            let sortable = u64::from_be_bytes(*float);
            let float = f64::from_bits(if sortable >> 63 == 1 { sortable ^ (1 << 63) } else { !sortable });
            let difference = (u16::from_be_bytes(*difference) ^ (1 << 15)).cast_signed();
            let number: i64 = (float as i128 + i128::from(difference)).try_into().ok()?;
            // An exact table keeps fractions, and the least integer may be a float there.
            (float.fract() == 0.0 && number != i64::MIN).then_some((Value::Int(number), rest))
        }
        [TEXT, rest @ ..] => {
            let (text, rest) = rest.split_at(rest.iter().position(|byte| *byte == 0)?);
            Some((Value::Text(std::str::from_utf8(text).ok()?.into()), rest.strip_prefix(&[0, 1])?))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::indexes::index::encode_value;

    fn round_trip(kind: ColumnType, value: &Value) -> Option<Value> {
        let mut bytes = Vec::new();
        encode_value(kind, false, value, &mut bytes);
        decode_indexed(&bytes).filter(|(_, rest)| rest.is_empty()).map(|(value, _)| value)
    }

    #[test]
    fn values_come_back_exactly_or_not_at_all() {
        let ints = [0, -1, 7, (1 << 53) + 1, i64::MIN + 1, i64::MAX].map(|n| (ColumnType::Int, Value::Int(n)));
        let texts = ["", "007", "Zo\u{eb}", &"x".repeat(512)].map(|text| (ColumnType::Text, Value::Text(text.into())));
        let others = [(ColumnType::Bool, Value::Bool(true)), (ColumnType::Date, Value::Null)];
        for (kind, value) in ints.into_iter().chain(texts).chain(others) {
            assert_eq!(round_trip(kind, &value), Some(value));
        }
        for number in [Value::Int(i64::MIN), Value::Float(1.5)] {
            assert_eq!(round_trip(ColumnType::Variant, &number), None);
        }
        for text in ["a\0\u{1}", &"x".repeat(513)] {
            assert_eq!(round_trip(ColumnType::Text, &Value::Text(text.into())), None);
        }
    }
}
