//! Vectors, as libSQL has them: a blob of 32-bit floats in little-endian order, or a text such as `[1, -2.5, 3e-4]`.
//!
//! Replicas check the values of an indexed column by these rules, and store the message of a refusal. So neither ever
//! changes. The messages are libSQL's, because programs parse them. Since edition 7.

use std::borrow::Cow;

use crate::ValueRef;

/// The most numbers of a vector.
pub const MAX_DIMENSIONS: usize = 65_536;

/// The size of one number in a blob.
pub const DIMENSION_BYTES: usize = size_of::<f32>();

/// The longest number in a text. libSQL accepts one byte more than its message says.
const MAX_NUMBER_BYTES: usize = 1_025;

/// How much of an invalid number a message shows.
const SHOWN_CHARS: usize = 60;

/// Why a value is no vector. Positions count from 0.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VectorError {
    /// It has this storage class.
    #[error("vector: unexpected value type: got {0}, expected TEXT or BLOB")]
    Type(&'static str),
    /// The opening bracket is missing.
    #[error("vector: must start with '['")]
    Start,
    /// The closing bracket is missing.
    #[error("vector: must end with ']'")]
    End,
    /// Something follows the closing bracket.
    #[error("vector: non-space symbols after closing ']' are forbidden")]
    Trailing,
    /// An item is no number.
    #[error("vector: invalid float at position {0}: '{1}'")]
    InvalidNumber(usize, String),
    /// A number would become infinite.
    #[error("vector: float at position {0} is too large for 32 bits: '{1}'")]
    LargeNumber(usize, String),
    /// A number has too many digits.
    #[error("vector: float string length exceeded 1024 characters: '{0}'")]
    LongNumber(String),
    /// A text has too many numbers.
    #[error("vector: max size exceeded {MAX_DIMENSIONS}")]
    LongText,
    /// A blob has this many numbers.
    #[error("vector: max size exceeded: {0} > {MAX_DIMENSIONS}")]
    LongBlob(usize),
    /// A blob has an odd length. In libSQL its last byte then names another format.
    #[error("vector: unexpected binary type: {0}; only the blobs of vector32() are supported")]
    Format(u8),
    /// A blob has this length, which is even.
    #[error("vector: a blob of {0} bytes is no list of 32-bit floats; vector32() makes one from text")]
    BlobLength(usize),
}

/// The blob of a vector in either form.
///
/// # Errors
/// The value is no vector.
pub fn vector_blob(value: ValueRef<'_>) -> Result<Cow<'_, [u8]>, VectorError> {
    match value {
        ValueRef::Bytes(blob) => check_vector_blob(blob).map(Cow::Borrowed),
        ValueRef::Text(text) | ValueRef::Json(text) => parse_vector(text.as_bytes()).map(Cow::Owned),
        ValueRef::Null => Err(VectorError::Type("NULL")),
        ValueRef::Bool(_) | ValueRef::Int(_) => Err(VectorError::Type("INTEGER")),
        ValueRef::Float(_) | ValueRef::Decimal(_) => Err(VectorError::Type("FLOAT")),
    }
}

/// Only the length counts. A blob may hold infinities and NaNs, which make its distances null.
fn check_vector_blob(blob: &[u8]) -> Result<&[u8], VectorError> {
    match blob {
        [.., format] if !blob.len().is_multiple_of(2) => Err(VectorError::Format(*format)),
        _ if !blob.len().is_multiple_of(DIMENSION_BYTES) => Err(VectorError::BlobLength(blob.len())),
        _ if blob.len() > MAX_DIMENSIONS * DIMENSION_BYTES => Err(VectorError::LongBlob(blob.len() / DIMENSION_BYTES)),
        _ => Ok(blob),
    }
}

/// The blob of a vector in text, which ends at its first NUL.
///
/// # Errors
/// The text is no vector.
pub fn parse_vector(text: &[u8]) -> Result<Vec<u8>, VectorError> {
    let text = text.split(|byte| *byte == 0).next().unwrap_or_default();
    let mut rest = trim(text).strip_prefix(b"[").ok_or(VectorError::Start)?;
    let mut blob = Vec::new();
    loop {
        let end = rest.iter().position(|byte| matches!(byte, b',' | b']')).ok_or(VectorError::End)?;
        let item = trim(&rest[..end]);
        let is_last = rest[end] == b']';
        rest = &rest[end + 1..];
        let is_empty_list = is_last && item.is_empty() && blob.is_empty();
        if !is_empty_list {
            let position = blob.len() / DIMENSION_BYTES;
            let number = parse_number(item, position)?;
            if position == MAX_DIMENSIONS {
                return Err(VectorError::LongText);
            }
            blob.extend_from_slice(&number.to_le_bytes());
        }
        if is_last {
            return if rest.is_empty() { Ok(blob) } else { Err(VectorError::Trailing) };
        }
    }
}

/// Rounds twice, as libSQL does: to 64 bits, and then to 32.
fn parse_number(item: &[u8], position: usize) -> Result<f32, VectorError> {
    if item.len() > MAX_NUMBER_BYTES {
        return Err(VectorError::LongNumber(shown(item)));
    }
    // Rust also parses `inf` and `nan`, which end with a letter.
    let digits = str::from_utf8(item).ok().filter(|text| !text.ends_with(|last: char| last.is_ascii_alphabetic()));
    match digits.and_then(|digits| digits.parse::<f64>().ok()).map(|wide| wide as f32) {
        Some(number) if number.is_finite() => Ok(number),
        Some(_) => Err(VectorError::LargeNumber(position, shown(item))),
        None => Err(VectorError::InvalidNumber(position, shown(item))),
    }
}

/// The beginning of an item, for a message. `excerpt` would not do, as its escapes follow the version of Unicode.
fn shown(item: &[u8]) -> String {
    let plain = |character: char| if character.is_ascii_control() { ' ' } else { character };
    String::from_utf8_lossy(item).chars().take(SHOWN_CHARS).map(plain).collect()
}

/// Removes what SQLite takes for spaces, which unlike `trim_ascii` includes the vertical tab.
fn trim(mut text: &[u8]) -> &[u8] {
    while let [b' ' | b'\t'..=b'\r', rest @ ..] | [rest @ .., b' ' | b'\t'..=b'\r'] = text {
        text = rest;
    }
    text
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn blob(numbers: &[f32]) -> Vec<u8> {
        numbers.iter().flat_map(|number| number.to_le_bytes()).collect()
    }

    #[test]
    fn a_list_becomes_little_endian_floats() {
        for (text, numbers) in [
            ("[]", &[][..]),
            (" [\x0b] ", &[]),
            ("\n[ 1 ,-2.5,\t3e-4 ]\r\n", &[1.0, -2.5, 3e-4]),
            ("[.5,5.,+1,-0,1E2,1e-50]", &[0.5, 5.0, 1.0, -0.0, 100.0, 0.0]),
            ("[1]\0x", &[1.0]),
            // Rounded once, it would be the next float after 1.
            ("[1.00000005960464477539062500000001]", &[1.0]),
        ] {
            assert_eq!(parse_vector(text.as_bytes()), Ok(blob(numbers)), "{text}");
        }
    }

    #[test]
    fn the_messages_never_change() {
        let long_list = format!("[{}1]", "1,".repeat(MAX_DIMENSIONS));
        let long_number = format!("[0.{}]", "1".repeat(1_024));
        let shown = format!("float string length exceeded 1024 characters: '0.{}'", "1".repeat(58));
        let long_blob = vec![0; 4 * MAX_DIMENSIONS + 4];
        for (value, message) in [
            (ValueRef::Null, "unexpected value type: got NULL, expected TEXT or BLOB"),
            (ValueRef::Int(1), "unexpected value type: got INTEGER, expected TEXT or BLOB"),
            (ValueRef::Float(1.5), "unexpected value type: got FLOAT, expected TEXT or BLOB"),
            (ValueRef::Text(""), "must start with '['"),
            (ValueRef::Text("[1,2"), "must end with ']'"),
            (ValueRef::Text("[1]]"), "non-space symbols after closing ']' are forbidden"),
            (ValueRef::Text("[1,]"), "invalid float at position 1: ''"),
            (ValueRef::Text("[,1]"), "invalid float at position 0: ''"),
            (ValueRef::Text("[1 2]"), "invalid float at position 0: '1 2'"),
            (ValueRef::Text("[1,-inf]"), "invalid float at position 1: '-inf'"),
            (ValueRef::Text("[NaN]"), "invalid float at position 0: 'NaN'"),
            (ValueRef::Text("[1e39]"), "float at position 0 is too large for 32 bits: '1e39'"),
            (ValueRef::Text(&long_number), &shown),
            (ValueRef::Text(&long_list), "max size exceeded 65536"),
            (ValueRef::Bytes(&long_blob), "max size exceeded: 65537 > 65536"),
            (ValueRef::Bytes(&[0, 0, 2]), "unexpected binary type: 2; only the blobs of vector32() are supported"),
            (ValueRef::Bytes(&[0; 6]), "a blob of 6 bytes is no list of 32-bit floats; vector32() makes one from text"),
        ] {
            assert_eq!(vector_blob(value).unwrap_err().to_string(), format!("vector: {message}"));
        }
        assert_eq!(parse_vector(long_list.replacen("1,", "", 1).as_bytes()).unwrap().len(), 4 * MAX_DIMENSIONS);
    }

    proptest! {
        #[test]
        fn the_text_of_floats_gives_them_back(numbers in prop::collection::vec(any::<f32>(), 0..20)) {
            let wide: Vec<f64> = numbers.iter().copied().map(f64::from).collect();
            prop_assert_eq!(parse_vector(format!("{wide:?}").as_bytes()), Ok(blob(&numbers)));
        }
    }
}
