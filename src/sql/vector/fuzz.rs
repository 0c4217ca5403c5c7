//! What must hold for any text or blob that is taken for a vector.

use super::distance::distance;
use super::print::vector_text;
use ddb_model::{Metric, ValueRef, parse_vector, vector_blob};

/// Texts and blobs to start from.
pub fn vectors() -> Vec<Vec<u8>> {
    ["[1,2,3]", " [ -2.5 , 3e-4,\t+.5E+2 ] ", "[]", "[3.4028235e38,1e-45,0.]", "[1,2]\0,", "\0\0\x7f?\0\0\0@"]
        .map(Vec::from)
        .to_vec()
}

/// The numbers of a short text that is certainly a vector.
fn plain_list(bytes: &[u8]) -> Option<Vec<f32>> {
    let text = str::from_utf8(bytes).ok().filter(|text| text.len() < 1_000)?;
    let items = text.trim_ascii().strip_prefix('[')?.strip_suffix(']')?.split(',');
    items.map(|item| Some(item.trim_ascii().parse::<f64>().ok()? as f32).filter(|number| number.is_finite())).collect()
}

/// Nothing panics. A list gives its numbers, and their text stays the same if it is read and printed again. A distance is
/// null or in its range.
///
/// # Panics
/// That does not hold.
#[expect(clippy::unwrap_used, reason = "a panic is how the fuzzer is told")]
pub fn vector(bytes: &[u8]) {
    let parsed = parse_vector(bytes);
    if let Some(numbers) = plain_list(bytes) {
        assert_eq!(parsed, Ok(numbers.iter().flat_map(|number| number.to_le_bytes()).collect()));
    }
    if let Ok(blob) = &parsed {
        let text = vector_text(blob);
        assert_eq!(vector_text(&parse_vector(text.as_bytes()).unwrap()), text);
    }
    for blob in parsed.iter().map(Vec::as_slice).chain(vector_blob(ValueRef::Bytes(bytes)).as_deref()) {
        let reversed = Vec::from_iter(blob.as_chunks::<4>().0.iter().rev().flatten().copied());
        assert!(distance(Metric::Cosine, blob, &reversed).is_none_or(|found| (0.0..=2.0).contains(&found)));
        assert!(distance(Metric::L2, blob, &reversed).is_none_or(f64::is_sign_positive));
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn any_bytes_are_a_vector_or_an_error() {
        ddb_testing::fuzz::altered(&super::vectors(), super::vector);
    }
}
