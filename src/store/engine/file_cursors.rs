//! Keeps a cursor in the file for each table and index that a batch looks into.
//!
//! The rows of a bulk write alternate between a few key spaces. Within each, the next key is mostly in the same leaf as the
//! previous one, or at least below the same branches, so a search from the root would repeat most of its work. New rows
//! mostly follow all keys that their space has in the file, and need no search at all.

use std::sync::Arc;

use super::database::{ReadTransaction, check};
use super::key_space::KeySpace;
use super::page_cursor::PageCursor;
use crate::error::StoreError;
use crate::tables::keys;

/// Further spaces get no cursor, since each holds some pages in memory.
const MAX_SPACES: usize = 8;

/// After so many lookups in a space, it pays to find its last key.
const LOOKUPS_BEFORE_END: usize = if cfg!(test) { 2 } else { 16 };

/// Cursors in one commit of the file, which must outlive them.
#[derive(Default)]
pub(crate) struct FileCursors {
    spaces: Vec<SpaceCursor>,
}

struct SpaceCursor {
    space: KeySpace,
    lookups: usize,
    /// It is made for the second lookup, so that a write of one row needs none.
    pages: Option<PageCursor>,
    /// Once it is known, a key that no key of the space exceeds.
    last_key: Option<Vec<u8>>,
}

impl FileCursors {
    /// As `ReadTransaction::look`. All calls must have the same `base`.
    pub(crate) fn look<T>(
        &mut self,
        base: &Arc<ReadTransaction>,
        key: &[u8],
        look: impl FnOnce(&[u8]) -> Result<T, StoreError>,
    ) -> Result<Option<T>, StoreError> {
        let space = KeySpace::of(key);
        let Some(cursor) = self.spaces.iter_mut().find(|cursor| cursor.space == space) else {
            if self.spaces.len() < MAX_SPACES {
                self.spaces.push(SpaceCursor { space, lookups: 1, pages: None, last_key: None });
            }
            return base.look(key, look);
        };
        cursor.lookups += 1;
        if cursor.last_key.is_none() && cursor.lookups >= LOOKUPS_BEFORE_END {
            cursor.last_key = Some(last_key(base, space)?);
        }
        if cursor.last_key.as_deref().is_some_and(|last| key > last) {
            return Ok(None);
        }
        let Some(tree) = base.current_tree() else { return base.look(key, look) };
        let failed = |error| StoreError::io(base.file(), error);
        let pages = match &mut cursor.pages {
            Some(pages) => pages,
            None => cursor.pages.insert(tree.cursor(key, false, None).map_err(failed)?),
        };
        let found = pages.look(key).map_err(failed);
        let found =
            found.and_then(|stored| stored.map(|stored| check(base.file(), key, stored).and_then(look)).transpose());
        // It may have stopped between two pages.
        found.inspect_err(|_| cursor.pages = None)
    }
}

/// The last key of a space; empty if it has none.
fn last_key(base: &Arc<ReadTransaction>, space: KeySpace) -> Result<Vec<u8>, StoreError> {
    let mut scan = base.walk(space.prefix(), &keys::end(space.prefix()), true)?;
    Ok(if scan.advance()? { scan.key().to_vec() } else { Vec::new() })
}
