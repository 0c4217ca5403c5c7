//! Keeps a cursor in the file for each table and index that a batch looks into.
//!
//! The rows of a bulk write alternate between a few key spaces. Within each, the next key is mostly in the same leaf as the
//! previous one, or at least below the same branches, so a search from the root would repeat most of its work.

use super::database::{ReadTransaction, check};
use super::key_space::KeySpace;
use super::page_cursor::PageCursor;
use crate::error::StoreError;

/// Further spaces get no cursor, since each holds some pages in memory.
const MAX_SPACES: usize = 8;

/// Cursors in one commit of the file, which must outlive them.
#[derive(Default)]
pub(crate) struct FileCursors {
    /// A space gets its cursor with its second lookup, so that a write of one row needs none.
    spaces: Vec<(KeySpace, Option<PageCursor>)>,
}

impl FileCursors {
    /// As `ReadTransaction::look`. All calls must have the same `base`.
    pub(crate) fn look<T>(
        &mut self,
        base: &ReadTransaction,
        key: &[u8],
        look: impl FnOnce(&[u8]) -> Result<T, StoreError>,
    ) -> Result<Option<T>, StoreError> {
        let space = KeySpace::of(key);
        let Some((_, slot)) = self.spaces.iter_mut().find(|(own, _)| *own == space) else {
            if self.spaces.len() < MAX_SPACES {
                self.spaces.push((space, None));
            }
            return base.look(key, look);
        };
        let Some(tree) = base.current_tree() else { return base.look(key, look) };
        let failed = |error| StoreError::io(base.file(), error);
        let cursor = match slot {
            Some(cursor) => cursor,
            None => slot.insert(tree.cursor(key, false, None).map_err(failed)?),
        };
        let found = cursor.look(key).map_err(failed);
        let found =
            found.and_then(|stored| stored.map(|stored| check(base.file(), key, stored).and_then(look)).transpose());
        // It may have stopped between two pages.
        found.inspect_err(|_| *slot = None)
    }
}
