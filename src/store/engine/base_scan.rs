//! Iteration over the pairs of the file.

use std::sync::Arc;

use redb::OwnedRange;

use super::database::{ReadTransaction, check, unchecked};
use super::page_cursor::PageCursor;
use crate::error::StoreError;

/// A pair, or why it cannot be read.
pub(crate) type Pair = Result<(Vec<u8>, Vec<u8>), StoreError>;

/// An iterator over the pairs of one commit. The checksum of a pair's page was verified when it was read; the pair's
/// own checksum is verified by `pair`.
pub(crate) struct BaseScan {
    base: Arc<ReadTransaction>,
    from: Vec<u8>,
    to: Vec<u8>,
    backwards: bool,
    /// The cursor, from the first pair on.
    pages: Option<PageCursor>,
    /// In its place, if only redb can read the pairs.
    range: Option<OwnedRange<&'static [u8], &'static [u8]>>,
    /// A copy of the pair that redb has read last; the value is preceded by its checksum.
    key: Vec<u8>,
    stored: Vec<u8>,
}

impl BaseScan {
    /// The pairs from `from` (inclusive) to `to` (exclusive). Nothing is read yet.
    pub(super) fn new(base: Arc<ReadTransaction>, from: &[u8], to: &[u8], backwards: bool) -> BaseScan {
        // redb panics if a range ends before it begins.
        let (from, to) = (from.to_vec(), to.max(from).to_vec());
        BaseScan { base, from, to, backwards, pages: None, range: None, key: Vec::new(), stored: Vec::new() }
    }

    /// Moves to the next pair and returns whether there is one.
    #[inline]
    pub(crate) fn advance(&mut self) -> Result<bool, StoreError> {
        match &mut self.pages {
            Some(pages) => {
                let moved = if self.backwards { pages.retreat(&self.from, &self.to) } else { pages.advance() };
                moved.map_err(|error| StoreError::io(self.base.file(), error))
            }
            None => self.advance_without_cursor(),
        }
    }

    fn advance_without_cursor(&mut self) -> Result<bool, StoreError> {
        if self.range.is_none() {
            let (start, end) = if self.backwards { (&self.to, None) } else { (&self.from, Some(&self.to[..])) };
            self.pages = self.base.pages(start, false, end)?;
            if self.pages.is_some() {
                return self.advance();
            }
        }
        let BaseScan { range, base, from, to, backwards, key, stored, .. } = self;
        base.with_redb(|table| {
            let failed = |error| StoreError::redb(base.file(), error);
            let range = match range {
                Some(range) => range,
                None => range.insert(table.range_owned(&from[..]..&to[..]).map_err(failed)?),
            };
            let next = if *backwards { range.next_back() } else { range.next() };
            let Some((found, value)) = next.transpose().map_err(failed)? else { return Ok(false) };
            key.clear();
            key.extend_from_slice(found.value());
            stored.clear();
            stored.extend_from_slice(value.value());
            Ok(true)
        })
    }

    /// The current key.
    #[inline]
    pub(crate) fn key(&self) -> &[u8] {
        self.pages.as_ref().map_or(&self.key, |pages| pages.key())
    }

    #[inline]
    fn stored(&self) -> &[u8] {
        self.pages.as_ref().map_or(&self.stored, |pages| pages.value())
    }

    /// The current value.
    #[inline]
    pub(crate) fn value(&self) -> &[u8] {
        unchecked(self.stored())
    }

    /// How many of the next pairs are known to have keys before `key`, or any keys if that is `None`.
    pub(crate) fn following_before(&self, key: Option<&[u8]>) -> usize {
        self.pages.as_ref().filter(|_| !self.backwards).map_or(0, |pages| pages.following_before(key))
    }

    /// The current value, verified.
    pub(crate) fn verified_value(&self) -> Result<&[u8], StoreError> {
        check(self.base.file(), self.key(), self.stored())
    }

    /// The current pair, verified.
    pub(crate) fn pair(&self) -> Pair {
        Ok((self.key().to_vec(), self.verified_value()?.to_vec()))
    }
}

impl Iterator for BaseScan {
    type Item = Pair;

    fn next(&mut self) -> Option<Pair> {
        self.advance().and_then(|there| there.then(|| self.pair()).transpose()).transpose()
    }
}
