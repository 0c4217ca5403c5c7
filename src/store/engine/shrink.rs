//! Shrinking the file: when it is worth it, and copying the pairs in use.
//!
//! redb reuses free pages but rarely returns them.

use std::sync::Arc;

use super::database::{Database, ReadTransaction};
use crate::error::StoreError;
use crate::tables::keys;

/// Files up to this size are not shrunk.
const SMALL: u64 = 16 << 20;

/// The approximate size of the pieces that are copied.
const COPY_BYTES: usize = 1 << 20;

/// Whether a file of `length` bytes is too large for `used` bytes of pairs. Even a new file may be four times as large:
/// redb doubles it to grow, and large values may fill only half of their pages.
pub(crate) fn is_sparse(length: u64, used: u64) -> bool {
    length > SMALL && used < length / 4
}

/// The number of used bytes to assume for a file of `length` bytes that a copy would not shrink. Another copy is tried
/// only after more data was removed.
pub(crate) fn least_used(length: u64) -> u64 {
    length / 8 * 3
}

/// The result of a copy.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Copied {
    /// It is complete and durable.
    Whole,
    /// It would hardly be smaller.
    Dense,
    /// It was told to stop.
    Stopped,
}

/// Copies all pairs of a commit to `new`, as long as `goes_on` returns true.
pub(crate) fn copy(
    base: &Arc<ReadTransaction>,
    new: &Database,
    goes_on: impl Fn() -> bool,
) -> Result<Copied, StoreError> {
    let mut all = base.scan(&[keys::META], &[keys::END])?;
    let mut transaction = new.begin()?;
    let mut copied = 0;
    loop {
        let (mut piece, mut bytes) = (Vec::new(), 0);
        while bytes < COPY_BYTES
            && let Some(pair) = all.next()
        {
            let (key, value) = pair?;
            bytes += key.len() + value.len();
            piece.push((key, value));
        }
        copied += bytes as u64;
        if piece.is_empty() {
            transaction.commit()?;
            return Ok(Copied::Whole);
        } else if !is_sparse(base.bytes(), copied) {
            return Ok(Copied::Dense);
        } else if !goes_on() {
            return Ok(Copied::Stopped);
        }
        transaction.change(piece.iter().map(|(key, value)| (&key[..], Some(&value[..]))))?;
    }
}
