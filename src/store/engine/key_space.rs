//! Divides keys into spaces: one for each table's rows, for its tombstones, for each index, and for each other kind of key.

use crate::tables::keys;

/// The prefix that all keys of a space share. Spaces are in the order of their keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct KeySpace {
    /// Padded with zeros.
    bytes: [u8; keys::INDEX_HEAD],
    length: u8,
}

impl KeySpace {
    /// The space of a key. One that is shorter than the prefixes of its kind has a space of its own.
    pub(crate) fn of(key: &[u8]) -> KeySpace {
        let length = key.len().min(match key.first() {
            Some(&keys::INDEX) => keys::INDEX_HEAD,
            Some(&(keys::ROW | keys::TOMBSTONE)) => 1 + size_of::<u32>(),
            _ => 1,
        });
        let mut bytes = [0; keys::INDEX_HEAD];
        bytes.iter_mut().zip(&key[..length]).for_each(|(own, byte)| *own = *byte);
        KeySpace { bytes, length: length as u8 }
    }

    pub(crate) fn prefix(&self) -> &[u8] {
        &self.bytes[..self.length.into()]
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::select;

    use super::*;

    fn key() -> impl Strategy<Value = Vec<u8>> {
        vec(select(vec![0, keys::ROW, keys::INDEX, u8::MAX]), 0..12)
    }

    proptest! {
        #[test]
        fn spaces_are_in_the_order_of_their_keys(one in key(), other in key()) {
            let order = KeySpace::of(&one).cmp(&KeySpace::of(&other));
            prop_assert!(order.is_eq() || order == one.cmp(&other));
        }
    }
}
