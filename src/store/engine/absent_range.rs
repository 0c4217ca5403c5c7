//! Caches a gap between the keys of the file, so that inserts of mostly new keys need no lookups.

use std::sync::Arc;

use super::database::ReadTransaction;
use crate::error::StoreError;

/// How many keys a gap must have covered to be worth the cost of finding it.
const WORTH: u32 = 8;
/// The most lookups before another gap is searched for.
const LONGEST_PAUSE: u32 = 1024;

/// The last gap found in the file, and when to search for another.
#[derive(Default)]
pub(crate) struct AbsentRange {
    /// There is no key from the first (inclusive) to the second (exclusive), or after the first if the second is
    /// `None`.
    ends: Option<(Vec<u8>, Option<Vec<u8>>)>,
    /// How many keys it covered.
    held: u32,
    /// The number of lookups before the next search, and between two searches.
    rest: u32,
    pause: u32,
}

impl AbsentRange {
    /// Whether `key` is known to be absent from the file.
    pub(crate) fn holds(&mut self, key: &[u8]) -> bool {
        let Some((from, to)) = &self.ends else { return false };
        let holds = from.as_slice() <= key && to.as_ref().is_none_or(|to| key < to.as_slice());
        self.held += u32::from(holds);
        holds
    }

    /// Records that the file does not have `key`: the next keys may be in the same gap. It must always be the same
    /// file.
    pub(crate) fn missed(&mut self, base: &Arc<ReadTransaction>, key: &[u8]) -> Result<(), StoreError> {
        if self.rest > 0 {
            self.rest -= 1;
            return Ok(());
        }
        if self.ends.is_some() {
            self.pause = if self.held < WORTH { (self.pause * 2).clamp(1, LONGEST_PAUSE) } else { 0 };
        }
        (self.held, self.rest) = (0, self.pause);
        self.ends = Some((key.to_vec(), base.key_after(key)?));
        Ok(())
    }
}
