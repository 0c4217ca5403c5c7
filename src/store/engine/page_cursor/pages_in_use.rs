//! Finds the pages that trees use, and so the free ones between them.

use std::io;
use std::ops::Range;

use bytes::BytesMut;

use super::{BRANCH, PAGE, PageTree, child, invalid, wide};

/// The type of a table that is a single tree.
const NORMAL_TABLE: u8 = 3;

/// A set of pages, with a bit for each.
#[derive(Clone, Default)]
pub(crate) struct PageSet(Vec<u64>);

impl PageSet {
    /// Adds the pages that these bytes touch.
    pub(crate) fn insert(&mut self, bytes: Range<u64>) {
        let pages = bytes.start / PAGE..bytes.end.div_ceil(PAGE);
        self.0.resize(self.0.len().max(pages.end.div_ceil(64) as usize), 0);
        pages.for_each(|page| self.0[(page / 64) as usize] |= 1 << (page % 64));
    }

    fn contains(&self, offset: u64) -> bool {
        let page = offset / PAGE;
        self.0.get((page / 64) as usize).is_some_and(|word| word & 1 << (page % 64) != 0)
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.0.iter().map(|word| u64::from(word.count_ones()) * PAGE).sum()
    }

    /// The bytes of each run of other pages, in a file of this length.
    pub(crate) fn gaps(&self, length: u64) -> impl Iterator<Item = Range<u64>> {
        let mut offsets = (0..length).step_by(PAGE as usize);
        std::iter::from_fn(move || {
            let start = offsets.find(|offset| !self.contains(*offset))?;
            Some(start..offsets.find(|offset| self.contains(*offset)).unwrap_or(length))
        })
    }
}

impl PageTree {
    /// Adds its pages, except below those that the set has. It reads only one leaf of each branch, as a page's number
    /// tells its size.
    pub(crate) fn add_pages_to(&self, pages: &mut PageSet) -> io::Result<()> {
        let mut pending = vec![vec![self.root]];
        while let Some(siblings) = pending.pop() {
            let mut are_leaves = false;
            for extent in siblings.into_iter().map(|number| self.extent(number)) {
                if !are_leaves && !pages.contains(extent.start) {
                    let page = self.read(extent.clone(), BytesMut::new())?;
                    are_leaves = page.first() != Some(&BRANCH);
                    if !are_leaves {
                        pending.push((0..).map_while(|place| child(&page, place)).collect());
                    }
                }
                pages.insert(extent);
            }
        }
        Ok(())
    }

    /// All pages that the last durable commit of its file needs: the headers, redb's two lists of tables, and those tables.
    pub(crate) fn pages_of_last_commit(&self) -> io::Result<PageSet> {
        let mut pages = PageSet::default();
        pages.insert(0..PAGE);
        for region in (PAGE..self.file_length()?).step_by((self.region * PAGE) as usize) {
            pages.insert(region..region + self.header * PAGE);
        }
        let head = super::read_head(&self.file)?;
        let commit = super::last_commit(&head);
        // The user's tables, and redb's own.
        for (flag, root) in [(1, 8), (2, 40)] {
            if commit[flag] != 0 {
                self.with_root(wide(commit, root))?.add_tables_to(&mut pages)?;
            }
        }
        Ok(pages)
    }

    /// Adds the pages of a list of tables, and theirs.
    fn add_tables_to(&self, pages: &mut PageSet) -> io::Result<()> {
        self.add_pages_to(pages)?;
        let mut tables = self.cursor(&[], false, None)?;
        while tables.advance()? {
            let definition = tables.value();
            match (definition.first(), definition.get(9)) {
                (Some(&NORMAL_TABLE), Some(0)) => {}
                (Some(&NORMAL_TABLE), Some(1)) => self.with_root(wide(definition, 10))?.add_pages_to(pages)?,
                _ => return Err(io::ErrorKind::Unsupported.into()),
            }
        }
        Ok(())
    }

    fn with_root(&self, root: Option<u64>) -> io::Result<PageTree> {
        // The number of a free page is used again, so no cache outlives its commit.
        Ok(PageTree { root: root.ok_or_else(invalid)?, cache: super::PageCache::new().into(), ..self.clone() })
    }

    fn file_length(&self) -> io::Result<u64> {
        Ok(redb::StorageBackend::len(&self.file)?)
    }
}
