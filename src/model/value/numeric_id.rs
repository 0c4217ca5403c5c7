//! The order of untyped row ids in a table with numeric ids: first the integers by their values, then the other ids by
//! their bytes. Since edition 8. Stored keys depend on these rules, so they never change.
//!
//! Such an id is a text wherever it is shown, compared for equality or hashed. Only its key is new: an integer has the
//! byte 1 before the eight bytes of `RowKey::int`. No id has a control character, so these keys come before all others,
//! and no other key looks like one.

use crate::{KeyRange, RowKey};

/// The first byte of the key of an integer.
const INTEGER: u8 = 1;

/// The integer that a row id is, if it is written as ddb prints it. `007`, `+7` and `-0` are texts.
pub fn integer_id(text: &str) -> Option<i64> {
    let is_canonical = !matches!(text.as_bytes(), [b'+', ..] | [b'0', _, ..] | [b'-', b'0', ..]);
    text.parse().ok().filter(|_| is_canonical)
}

/// The position of any text among numeric ids. It sorts as the key does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NumericId<'a> {
    /// No id, but a bound before all of them. Scripts begin their paging with the empty text.
    First(&'a str),
    /// An integer.
    Integer(i64),
    /// Any other text.
    Text(&'a str),
}

impl<'a> NumericId<'a> {
    /// The position of an id, or of a bound.
    pub fn new(text: &'a str) -> NumericId<'a> {
        match integer_id(text) {
            Some(number) => NumericId::Integer(number),
            None if text.bytes().next().is_none_or(|first| first < INTEGER) => NumericId::First(text),
            None => NumericId::Text(text),
        }
    }

    /// Its key.
    pub fn key(self) -> RowKey {
        RowKey(match self {
            NumericId::Integer(number) => [&[INTEGER][..], &RowKey::int_bytes(number)].concat(),
            // This is no id either, and must not pass for an integer.
            NumericId::Text(text) if text.as_bytes().first() == Some(&INTEGER) => {
                [&NumericId::Integer(i64::MAX).key().0, text.as_bytes()].concat()
            }
            NumericId::First(text) | NumericId::Text(text) => text.as_bytes().to_vec(),
        })
    }

    /// The integer with whose key these bytes begin. They must not be the key of an `int` id.
    pub fn integer_of(key: &[u8]) -> Option<i64> {
        key.strip_prefix(&[INTEGER])?.first_chunk().copied().map(RowKey::number)
    }

    /// The keys of the integers whose text begins with a prefix that is not empty, in order.
    pub(crate) fn integers_with_prefix(prefix: &str) -> Vec<KeyRange> {
        let span = |least: i128, greatest: i128| {
            let least = i64::try_from(least.max(i64::MIN.into())).ok()?;
            let greatest = i64::try_from(greatest.min(i64::MAX.into())).ok()?;
            let to = [NumericId::Integer(greatest).key().0, vec![0]].concat();
            Some(KeyRange { from: NumericId::Integer(least).key().0, to: Some(to) })
        };
        let scales = (0..=i64::MAX.ilog10()).map(|digits| 10_i128.pow(digits));
        match integer_id(prefix).map(i128::from) {
            None if prefix == "-" => span(i64::MIN.into(), -1).into_iter().collect(),
            None => Vec::new(),
            Some(0) => span(0, 0).into_iter().collect(),
            Some(head @ 1..) => scales.filter_map(|scale| span(head * scale, (head + 1) * scale - 1)).collect(),
            Some(head) => scales.rev().filter_map(|scale| span((head - 1) * scale + 1, head * scale)).collect(),
        }
    }

    /// A range of keys that has all ids whose texts are in this range.
    pub fn keys_of_texts(texts: KeyRange) -> KeyRange {
        let sign = usize::from(texts.from.starts_with(b"-"));
        let digits = sign + texts.from[sign..].iter().take_while(|byte| byte.is_ascii_digit()).count();
        // All texts before this one begin as the first does, up to a character that no integer has there.
        let end = texts.from.get(digits).map(|next| [&texts.from[..digits], &[next.saturating_add(1)]].concat());
        if texts.to.is_some() && texts.to <= end {
            return texts;
        }
        KeyRange { from: Vec::new(), to: texts.to.map(|to| to.max(vec![INTEGER + 1])) }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const TEXTS: &str = "[-+]?[0-9]{0,3}[./a]?[0-9]?|-?922337203685477580[789]|[\\x00-\\x02][a0]{0,8}";

    #[test]
    fn integers_come_first_and_only_as_ddb_prints_them() {
        let sorted = ["", "-9223372036854775808", "-10", "-2", "0", "7", "10", "+7", "-0", "007", "1.5", "s7"];
        assert!(sorted.map(NumericId::new).is_sorted_by(|left, right| left < right));
        assert_eq!(NumericId::new("10").key().0, [1, 128, 0, 0, 0, 0, 0, 0, 10]);
        assert_eq!(NumericId::new("9223372036854775808").key().0, b"9223372036854775808");
    }

    proptest! {
        #[test]
        fn keys_sort_as_their_texts(left in TEXTS, right in TEXTS) {
            let (left, right) = (NumericId::new(&left), NumericId::new(&right));
            prop_assert_eq!(left.key().cmp(&right.key()), left.cmp(&right));
        }

        #[test]
        fn a_range_of_texts_keeps_its_ids(id in "-?[0-9]{1,2}[./a]?[0-9]?", from in TEXTS, to in TEXTS) {
            let keys = NumericId::keys_of_texts(KeyRange { from: from.clone().into(), to: Some(to.clone().into()) });
            let key = NumericId::new(&id).key().0;
            prop_assert!(!(from..to).contains(&id) || key >= keys.from && Some(key) < keys.to);
        }
    }
}
