//! Scans a memtable without holding its lock.

use std::sync::Arc;

use super::{Change, ChangeList, ChangeRef, FIRST_PAGE, MemTable, PAGE, ScanRange};

/// An iterator over a memtable at one sequence number, which copies a page at a time.
pub(crate) struct MemTableScan {
    memtable: Arc<MemTable>,
    from: Vec<u8>,
    to: Vec<u8>,
    seq: u64,
    backwards: bool,
    page: ChangeList,
    /// The position of the current change in the page.
    position: usize,
    page_size: usize,
    done: bool,
}

impl MemTableScan {
    /// The changes from `from` (inclusive) to `to` (exclusive), in reverse key order if `backwards` is set.
    pub(crate) fn new(memtable: Arc<MemTable>, from: Vec<u8>, to: Vec<u8>, seq: u64, backwards: bool) -> MemTableScan {
        let done = from >= to;
        let page = ChangeList::default();
        MemTableScan { memtable, from, to, seq, backwards, page, position: 0, page_size: FIRST_PAGE, done }
    }

    /// The current change; `None` at the end.
    #[inline]
    pub(crate) fn peek(&mut self) -> Option<ChangeRef<'_>> {
        if self.position == self.page.len() && !self.done {
            self.turn_page();
        }
        self.peeked()
    }

    /// The change that `peek` has returned.
    #[inline]
    pub(crate) fn peeked(&self) -> Option<ChangeRef<'_>> {
        self.page.get(self.position)
    }

    /// Moves past that change.
    pub(crate) fn pass(&mut self) {
        debug_assert!(self.position < self.page.len());
        self.position += 1;
    }

    fn turn_page(&mut self) {
        let MemTableScan { memtable, from, to, seq, backwards, page, position, page_size, done } = self;
        let limit = std::mem::replace(page_size, PAGE.0.min(2 * *page_size));
        page.truncate(0);
        *position = 0;
        *done = memtable.fill(page, ScanRange { from, to, seq: *seq }, *backwards, limit);
        match page.last().filter(|_| !*done) {
            Some((first, _)) if *backwards => *to = first.into(),
            Some((last, _)) => *from = [last, &[0]].concat(),
            None => {}
        }
    }
}

impl Iterator for MemTableScan {
    type Item = Change;

    fn next(&mut self) -> Option<Change> {
        let change = self.peek().map(|(key, value)| (key.into(), value.map(Vec::from)))?;
        self.pass();
        Some(change)
    }
}
