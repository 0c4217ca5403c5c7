//! Lookups and scans of the redb file, which read its pages directly. Moving to the next pair then takes a few
//! instructions, adjacent pages are read together, and a read may fail with `WouldBlock`, which redb would never forget.
//!
//! redb's `docs/design.md` describes the format. The pages of a commit do not change as long as a read transaction uses
//! them, so the root that the commit wrote leads only to valid pages. Their checksums are verified when they are read.

mod pages_in_use;
mod reverse;

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::{Bytes, BytesMut};
use redb::StorageBackend;

use super::page_cache::PageCache;
use super::write_token::WriteToken;
use crate::error::LocalLimit;

pub(crate) use pages_in_use::PageSet;

const PAGE: u64 = 4096;
/// The version of redb's format that is known here.
const VERSION: u8 = 3;
/// The types of pages.
const LEAF: u8 = 1;
const BRANCH: u8 = 2;
/// How many bytes of adjacent pages are read at a time, unless a single page is larger.
const READ_AHEAD: u64 = 64 << 10;
/// How many further leaves a scan takes from the cache before it counts as long, and reads ahead instead.
const CACHED_LEAVES: u32 = 2;

/// A B+ tree of byte strings in the file, at one commit.
#[derive(Clone)]
pub(crate) struct PageTree {
    file: WriteToken,
    /// The number of pages of a region, and how many of them precede its data.
    region: u64,
    header: u64,
    root: u64,
    pub(crate) cache: Arc<PageCache>,
    /// Set before its pages are given back to the disk.
    is_ended: Arc<AtomicBool>,
}

impl PageTree {
    /// Finds the table `name`, which has `length` pairs, at the last commit; `None` if the file has another layout.
    pub(crate) fn find(file: &WriteToken, name: &str, length: u64) -> io::Result<Option<PageTree>> {
        let head = read_head(file)?;
        let commit = last_commit(&head);
        let numbers = (number(&head, 12), number(&head, 16), number(&head, 20), wide(commit, 8));
        let (Some(page), Some(header), Some(data), Some(root)) = numbers else { return Ok(None) };
        if page as u64 != PAGE || commit[..2] != [VERSION, 1] {
            return Ok(None);
        }
        let (region, cache) = ((header + data) as u64, Arc::new(PageCache::new()));
        let tables =
            PageTree { file: file.clone(), region, header: header as u64, root, cache, is_ended: Arc::default() };
        let mut table = tables.cursor(name.as_bytes(), false, None)?;
        if !table.advance()? || table.key() != name.as_bytes() {
            return Ok(None);
        }
        let definition = table.value();
        let fits = wide(definition, 1) == Some(length) && definition.get(9) == Some(&1);
        Ok(wide(definition, 10).filter(|_| fits).map(|root| PageTree { root, ..tables }))
    }

    /// Whether no other database has written to the file since.
    pub(crate) fn is_current(&self) -> bool {
        self.file.check_readable().is_ok()
    }

    /// Makes all further reads of its pages fail.
    pub(crate) fn end(&self) {
        self.is_ended.store(true, Ordering::SeqCst);
    }

    pub(crate) fn is_ended(&self) -> bool {
        self.is_ended.load(Ordering::SeqCst)
    }

    /// The same tree, which ends together with `other`.
    pub(crate) fn ending_with(self, other: Option<&PageTree>) -> PageTree {
        PageTree { is_ended: other.map_or(self.is_ended, |other| other.is_ended.clone()), ..self }
    }

    /// A cursor before the first key from `from` on, or after it if `after` is set. It ends before `to`. The read
    /// transaction must exist as long as the cursor.
    pub(crate) fn cursor(&self, from: &[u8], after: bool, to: Option<&[u8]>) -> io::Result<PageCursor> {
        let mut cursor = PageCursor {
            tree: self.clone(),
            to: to.map(<[u8]>::to_vec),
            path: Vec::new(),
            block: Bytes::new(),
            leaves: 0,
            begin: 0,
            page: 0..0,
            next: 0,
            end: 0,
            key: 0..0,
            value: 0..0,
        };
        cursor.seek(from, after)?;
        Ok(cursor)
    }

    /// The value of `key`, if it exists.
    pub(crate) fn get(&self, key: &[u8]) -> io::Result<Option<Bytes>> {
        let mut page = self.page(self.root)?;
        while page.first() == Some(&BRANCH) {
            page = self.page(child(&page, child_with(&page, key)?).ok_or_else(invalid)?)?;
        }
        if page.first() != Some(&LEAF) {
            return Err(invalid());
        }
        let at = partition(count(&page), |at| Some(leaf_key(&page, at)? < key))?;
        if at == count(&page) || leaf_key(&page, at) != Some(key) {
            return Ok(None);
        }
        let range = value_begin(&page, at).zip(value_end(&page, at)).map(|(begin, end)| begin..end);
        range.filter(|range| page.get(range.clone()).is_some()).map(|range| Some(page.slice(range))).ok_or_else(invalid)
    }

    /// A page, through the cache.
    fn page(&self, number: u64) -> io::Result<Bytes> {
        self.cache.get_or_read(number, || self.read(self.extent(number), BytesMut::new()))
    }

    /// The bytes of a page in the file.
    fn extent(&self, page: u64) -> Range<u64> {
        let order = page >> 59;
        let (region, index) = ((page >> 20) & 0xf_ffff, page & (0xf_ffff >> order));
        let from = PAGE * (1 + region * self.region + self.header + (index << order));
        from..from + (PAGE << order)
    }

    fn read(&self, extent: Range<u64>, mut buffer: BytesMut) -> io::Result<Bytes> {
        buffer.resize((extent.end - extent.start) as usize, 0);
        let read = self.file.read(extent.start, &mut buffer).map_err(io::Error::from);
        // Only afterwards, as a page that has become a hole meanwhile looks damaged.
        if self.is_ended() { Err(io::Error::other(LocalLimit::OldView)) } else { read.map(|()| buffer.freeze()) }
    }
}

/// A branch above the current leaf.
struct Branch {
    page: u64,
    bytes: Bytes,
    /// The position of the child after the current one.
    next: usize,
}

/// A cursor over the pairs of a tree, in key order.
pub(crate) struct PageCursor {
    tree: PageTree,
    to: Option<Vec<u8>>,
    path: Vec<Branch>,
    /// The pages read last, and their position in the file.
    block: Bytes,
    begin: u64,
    /// How often it has moved on to the next leaf.
    leaves: u32,
    /// The position of the current page in `block`.
    page: Range<usize>,
    /// The number of the leaf's next pair, and of the first one beyond the range.
    next: usize,
    end: usize,
    /// The positions of the current key and value in the leaf.
    key: Range<usize>,
    value: Range<usize>,
}

impl PageCursor {
    /// Moves to the next pair and returns whether there is one. After an error there is none.
    #[inline]
    pub(crate) fn advance(&mut self) -> io::Result<bool> {
        while self.next >= self.end {
            if !self.next_leaf()? {
                return Ok(false);
            }
        }
        let leaf = &self.block[self.page.clone()];
        let ends = (key_end(leaf, self.next), value_end(leaf, self.next));
        let (Some(key), Some(value)) = ends else { return Err(invalid()) };
        if key < self.key.end || value < self.value.end || key.max(value) > leaf.len() {
            return Err(invalid());
        }
        self.key = self.key.end..key;
        self.value = self.value.end..value;
        self.next += 1;
        Ok(true)
    }

    /// The current key.
    #[inline]
    pub(crate) fn key(&self) -> &[u8] {
        &self.block[self.page.start + self.key.start..self.page.start + self.key.end]
    }

    /// The current value.
    #[inline]
    pub(crate) fn value(&self) -> &[u8] {
        &self.block[self.page.start + self.value.start..self.page.start + self.value.end]
    }

    /// At the beginning of a leaf: how many of its further pairs have keys before `key`, or any keys if that is `None`.
    pub(crate) fn following_before(&self, key: Option<&[u8]>) -> usize {
        if self.next != 1 {
            return 0;
        }
        let leaf = self.block.get(self.page.clone()).unwrap_or_default();
        let end = key.map_or(Ok(self.end), |key| partition(self.end, |at| Some(leaf_key(leaf, at)? < key)));
        end.map_or(0, |end| end.saturating_sub(self.next))
    }

    /// The value of `key`, if it exists. This is cheap if the key is in the same leaf as the previous one.
    pub(crate) fn look(&mut self, key: &[u8]) -> io::Result<Option<&[u8]>> {
        if self.is_within(key) {
            self.enter(key, false)?
        } else {
            self.seek(key, false)?
        }
        let found = self.next < self.end && self.advance()? && self.key() == key;
        Ok(found.then(|| self.value()))
    }

    /// Whether the current leaf has smaller and larger keys.
    fn is_within(&self, key: &[u8]) -> bool {
        let leaf = self.block.get(self.page.clone()).filter(|page| page.first() == Some(&LEAF)).unwrap_or_default();
        let last = count(leaf).checked_sub(1).and_then(|last| leaf_key(leaf, last));
        leaf_key(leaf, 0).is_some_and(|first| first <= key) && last.is_some_and(|last| key <= last)
    }

    /// Moves before the first key from `from` on, or after it if `after` is set.
    fn seek(&mut self, from: &[u8], after: bool) -> io::Result<()> {
        let mut page = self.tree.root;
        for depth in 0..self.path.len() {
            let branch = &mut self.path[depth];
            if branch.page != page {
                self.path.truncate(depth);
                break;
            }
            let place = child_with(&branch.bytes, from)?;
            page = child(&branch.bytes, place).ok_or_else(invalid)?;
            branch.next = place + 1;
        }
        self.descend(page, false, from, after)
    }

    /// Moves to the next leaf and returns whether there is one.
    fn next_leaf(&mut self) -> io::Result<bool> {
        // The siblings of a leaf are leaves.
        let mut leaves = true;
        while let Some(branch) = self.path.last_mut() {
            if let Some(page) = child(&branch.bytes, branch.next) {
                branch.next += 1;
                self.leaves = self.leaves.saturating_add(1);
                self.descend(page, leaves, &[], false).inspect_err(|_| self.path.clear())?;
                return Ok(true);
            }
            self.path.pop();
            leaves = false;
        }
        Ok(false)
    }

    /// Goes down from `page` to the leaf where `from` would be.
    fn descend(&mut self, mut page: u64, mut ahead: bool, from: &[u8], after: bool) -> io::Result<()> {
        (self.next, self.end) = (0, 0);
        loop {
            self.load(page, ahead)?;
            let bytes = &self.block[self.page.clone()];
            match bytes.first() {
                Some(&LEAF) => return self.enter(from, after),
                Some(&BRANCH) => {}
                _ => return Err(invalid()),
            }
            let place = child_with(bytes, from)?;
            let below = child(bytes, place).ok_or_else(invalid)?;
            self.path.push(Branch { page, bytes: self.block.slice(self.page.clone()), next: place + 1 });
            (page, ahead) = (below, false);
        }
    }

    /// Makes a page the current one. If it has to be read and `ahead` is set, this reads the next siblings as well, as
    /// far as they are adjacent in the file.
    fn load(&mut self, page: u64, ahead: bool) -> io::Result<()> {
        let (own, ahead) = (self.tree.extent(page), ahead && self.leaves > CACHED_LEAVES);
        if own.start < self.begin || own.end > self.begin + self.block.len() as u64 {
            let mut end = own.end;
            if let Some(branch) = self.path.last().filter(|_| ahead) {
                let siblings = (branch.next..).map_while(|next| child(&branch.bytes, next));
                for sibling in siblings.map(|page| self.tree.extent(page)) {
                    if sibling.start != end || sibling.end - own.start > READ_AHEAD {
                        break;
                    }
                    end = sibling.end;
                }
            }
            let previous = std::mem::take(&mut self.block);
            self.begin = own.start;
            self.block = if ahead {
                self.tree.read(own.start..end, previous.try_into_mut().unwrap_or_default())?
            } else {
                self.tree.page(page)?
            };
        }
        self.page = (own.start - self.begin) as usize..(own.end - self.begin) as usize;
        Ok(())
    }

    /// Begins with the pairs of the current leaf from `from` on.
    fn enter(&mut self, from: &[u8], after: bool) -> io::Result<()> {
        let leaf = &self.block[self.page.clone()];
        let pairs = count(leaf);
        // The next leaf is read from its start, and a search would fetch its keys from all over the page.
        let next = if from.is_empty() {
            0
        } else {
            partition(pairs, |at| {
                let key = leaf_key(leaf, at)?;
                Some(key < from || (after && key == from))
            })?
        };
        let end = match &self.to {
            Some(to) if pairs > 0 && leaf_key(leaf, pairs - 1).ok_or_else(invalid)? >= to.as_slice() => {
                self.path.clear();
                partition(pairs, |at| Some(leaf_key(leaf, at)? < to.as_slice()))?
            }
            _ => pairs,
        };
        let key = key_begin(leaf, next).ok_or_else(invalid)?;
        let value = value_begin(leaf, next).ok_or_else(invalid)?;
        (self.next, self.end, self.key, self.value) = (next, end, key..key, value..value);
        Ok(())
    }
}

/// The file's header, with its two commits.
fn read_head(file: &WriteToken) -> io::Result<[u8; 320]> {
    let mut head = [0; 320];
    file.read(0, &mut head)?;
    Ok(head)
}

fn last_commit(head: &[u8; 320]) -> &[u8] {
    // The first bit of this byte tells which it is.
    &head[64 + 128 * usize::from(head[9] & 1)..][..128]
}

fn invalid() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "a page in it is invalid")
}

/// How many of `count` ascending items are `before` a position.
fn partition(count: usize, before: impl Fn(usize) -> Option<bool>) -> io::Result<usize> {
    let (mut from, mut to) = (0, count);
    while from < to {
        let middle = usize::midpoint(from, to);
        if before(middle).ok_or_else(invalid)? { from = middle + 1 } else { to = middle }
    }
    Ok(from)
}

#[inline]
fn number(page: &[u8], at: usize) -> Option<usize> {
    let bytes = page.get(at..at + 4)?.try_into().ok()?;
    Some(u32::from_le_bytes(bytes) as usize)
}

fn wide(page: &[u8], at: usize) -> Option<u64> {
    let bytes = page.get(at..at + 8)?.try_into().ok()?;
    Some(u64::from_le_bytes(bytes))
}

/// The number of pairs in a leaf, or of keys in a branch.
#[inline]
fn count(page: &[u8]) -> usize {
    page.get(2..4).and_then(|bytes| bytes.try_into().ok()).map_or(0, |bytes| u16::from_le_bytes(bytes).into())
}

/// Where a leaf's key ends.
#[inline]
fn key_end(leaf: &[u8], at: usize) -> Option<usize> {
    number(leaf, 4 + 4 * at)
}

/// Where a leaf's value ends.
#[inline]
fn value_end(leaf: &[u8], at: usize) -> Option<usize> {
    number(leaf, 4 + 4 * (count(leaf) + at))
}

/// Where a leaf's key begins.
fn key_begin(leaf: &[u8], at: usize) -> Option<usize> {
    if at > 0 { key_end(leaf, at - 1) } else { Some(4 + 8 * count(leaf)) }
}

/// Where a leaf's value begins.
fn value_begin(leaf: &[u8], at: usize) -> Option<usize> {
    if at > 0 { value_end(leaf, at - 1) } else { key_begin(leaf, count(leaf)) }
}

fn leaf_key(leaf: &[u8], at: usize) -> Option<&[u8]> {
    leaf.get(key_begin(leaf, at)?..key_end(leaf, at)?)
}

/// The key between a branch's child and the next one.
fn routing_key(branch: &[u8], at: usize) -> Option<&[u8]> {
    let (keys, ends) = (count(branch), 8 + 24 * (count(branch) + 1));
    let begin = if at > 0 { number(branch, ends + 4 * (at - 1))? } else { ends + 4 * keys };
    branch.get(begin..number(branch, ends + 4 * at)?)
}

/// The position of the branch's child where `key` would be. The key between two children is not less than the keys of
/// the first one.
fn child_with(branch: &[u8], key: &[u8]) -> io::Result<usize> {
    partition(count(branch), |at| Some(routing_key(branch, at)? < key))
}

/// The page number of a branch's child; `None` after the last one.
fn child(branch: &[u8], at: usize) -> Option<u64> {
    let children = count(branch) + 1;
    if at < children { wide(branch, 8 + 16 * children + 8 * at) } else { None }
}
