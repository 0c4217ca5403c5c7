//! A list of changes in one buffer, so that adding one allocates nothing.

use super::pairs::ChangeRef;

/// Keys with their values, or without for a deletion, in the order in which they were added.
#[derive(Default)]
pub(crate) struct ChangeList {
    bytes: Vec<u8>,
    spans: Vec<Span>,
}

/// The position of a change. Its value follows its key.
#[derive(Clone, Copy)]
struct Span {
    start: usize,
    key_end: usize,
    value_end: Option<usize>,
}

impl ChangeList {
    pub(crate) fn push(&mut self, key: &[u8], value: Option<&[u8]>) {
        self.push_joined([key, &[]], value.map(|value| [value, &[]]));
    }

    /// Adds a change whose key and value have two parts each.
    #[inline]
    pub(crate) fn push_joined(&mut self, key: [&[u8]; 2], value: Option<[&[u8]; 2]>) {
        let start = self.bytes.len();
        let mut append = |[first, second]: [&[u8]; 2]| {
            self.bytes.extend_from_slice(first);
            self.bytes.extend_from_slice(second);
            self.bytes.len()
        };
        let key_end = append(key);
        let value_end = value.map(append);
        self.spans.push(Span { start, key_end, value_end });
    }

    pub(crate) fn len(&self) -> usize {
        self.spans.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.spans.is_empty()
    }

    /// The size of all keys and values.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.len()
    }

    #[inline]
    pub(crate) fn get(&self, position: usize) -> Option<ChangeRef<'_>> {
        self.spans.get(position).map(|span| self.change(*span))
    }

    pub(crate) fn last(&self) -> Option<ChangeRef<'_>> {
        self.spans.last().map(|span| self.change(*span))
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = ChangeRef<'_>> {
        self.spans.iter().map(|span| self.change(*span))
    }

    /// The keys that have a value, with that.
    pub(crate) fn pairs(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        self.iter().filter_map(|(key, value)| Some((key, value?)))
    }

    /// Keeps so many first changes, and all of its memory.
    pub(crate) fn truncate(&mut self, length: usize) {
        if let Some(first_removed) = self.spans.get(length) {
            self.bytes.truncate(first_removed.start);
            self.spans.truncate(length);
        }
    }

    #[inline]
    fn change(&self, Span { start, key_end, value_end }: Span) -> ChangeRef<'_> {
        (&self.bytes[start..key_end], value_end.map(|end| &self.bytes[key_end..end]))
    }
}
