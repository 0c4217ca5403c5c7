//! Cursors: the position of a listing as an opaque text, valid for one table.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use ddb_model::{Code, Failure, Order, RowKey, SortPosition};

/// The bytes before a cursor's content: table id, checksum, kind.
const HEAD: usize = 9;

/// A listing by row id: the cursor contains a row key.
const BY_KEY: u8 = 0;
/// A sorted listing: the cursor contains the order and the position in it.
const BY_ORDER: u8 = 1;

/// The cursor that continues after the row `last` of this table.
pub fn encode_cursor(table_id: u32, last: &RowKey) -> String {
    sealed(table_id, BY_KEY, &last.0)
}

/// The row key in `cursor`.
///
/// # Errors
/// `bad_request` if the cursor is damaged, or belongs to another table or order.
pub fn decode_cursor(table_id: u32, cursor: &str) -> Result<RowKey, Failure> {
    opened(table_id, BY_KEY, cursor).map(RowKey)
}

/// The cursor that continues after the position `last` of a sorted listing.
pub fn encode_ordered_cursor(table_id: u32, order: &Order, last: &SortPosition) -> String {
    // Serializing plain data to memory cannot fail.
    sealed(table_id, BY_ORDER, &postcard::to_vec(&(order.text(), last.for_cursor())).unwrap_or_default())
}

/// The position in `cursor`, which must belong to the same table and order.
///
/// # Errors
/// As `decode_cursor`.
pub fn decode_ordered_cursor(table_id: u32, order: &Order, cursor: &str) -> Result<SortPosition, Failure> {
    let held = opened(table_id, BY_ORDER, cursor)?;
    let (text, last): (&str, SortPosition) = postcard::from_bytes(&held).map_err(|_| bad("is damaged"))?;
    if text == order.text() { Ok(last) } else { Err(bad("belongs to another order")) }
}

fn bad(why: &str) -> Failure {
    Failure::new(Code::BadRequest, format!("the cursor {why}"))
        .hint("use the cursor of the previous page, or leave it out to start over")
}

fn sealed(table_id: u32, kind: u8, held: &[u8]) -> String {
    let mut bytes = Vec::with_capacity(HEAD + held.len());
    bytes.extend_from_slice(&table_id.to_be_bytes());
    bytes.extend_from_slice(&checksum(table_id, kind, held));
    bytes.push(kind);
    bytes.extend_from_slice(held);
    URL_SAFE_NO_PAD.encode(bytes)
}

fn opened(table_id: u32, kind: u8, cursor: &str) -> Result<Vec<u8>, Failure> {
    let bytes = URL_SAFE_NO_PAD.decode(cursor).map_err(|_| bad("is damaged"))?;
    let Some((table, rest)) = bytes.split_first_chunk::<4>() else { return Err(bad("is damaged")) };
    let Some((sum, rest)) = rest.split_first_chunk::<4>() else { return Err(bad("is damaged")) };
    let Some((own_kind, held)) = rest.split_first() else { return Err(bad("is damaged")) };
    let own = u32::from_be_bytes(*table);
    if *sum != checksum(own, *own_kind, held) {
        return Err(bad("is damaged"));
    }
    if own != table_id {
        return Err(bad("belongs to another table"));
    }
    if *own_kind != kind {
        return Err(bad("belongs to another order"));
    }
    Ok(held.to_vec())
}

fn checksum(table_id: u32, kind: u8, held: &[u8]) -> [u8; 4] {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&table_id.to_be_bytes());
    hasher.update(&[kind]);
    hasher.update(held);
    hasher.finalize().to_be_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;
    use ddb_model::{ColumnSpec, Row, Table, Value};

    #[test]
    fn only_the_same_table_takes_an_unchanged_cursor() {
        let key = RowKey("Ahmed é".into());
        let word = encode_cursor(7, &key);
        assert_eq!(decode_cursor(7, &word), Ok(key));
        assert_eq!(decode_cursor(8, &word).map_err(|f| f.message), Err("the cursor belongs to another table".into()));
        for damaged in ["", "x", "!", &word[1..], &format!("{word}AA"), &word.replace(&word[12..14], "zz")] {
            let failure = decode_cursor(7, damaged).unwrap_err();
            assert_eq!(
                (failure.code, failure.message.as_str()),
                (Code::BadRequest, "the cursor is damaged"),
                "{damaged}"
            );
        }
    }

    #[test]
    fn only_the_same_order_takes_its_cursor() {
        let table = Table::declare(7, "t", &[ColumnSpec::parse("a").unwrap()], 1).unwrap();
        let order = |text: &str| Order::parse(&table, text).unwrap().unwrap();
        let (rising, falling, key) = (order("a"), order("-a"), RowKey("k".into()));
        for value in [Value::Null, Value::Int(i64::MIN), Value::Float(0.1), Value::Text("é".into())] {
            let row = Row { id: Value::Text("k".into()), values: vec![value], revision: 1 };
            let word = encode_ordered_cursor(7, &falling, &falling.standing(&key, &row));
            assert_eq!(decode_ordered_cursor(7, &falling, &word), Ok(falling.standing(&key, &row)));
            let other = "the cursor belongs to another order";
            assert_eq!(decode_ordered_cursor(7, &rising, &word).unwrap_err().message, other);
            assert_eq!(decode_cursor(7, &word).unwrap_err().message, other);
            assert_eq!(decode_ordered_cursor(7, &rising, &encode_cursor(7, &key)).unwrap_err().message, other);
            assert_eq!(
                decode_ordered_cursor(8, &falling, &word).unwrap_err().message,
                "the cursor belongs to another table"
            );
        }
    }
}
