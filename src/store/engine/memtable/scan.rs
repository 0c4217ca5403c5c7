//! Scans a memtable without holding its lock.

use std::collections::VecDeque;
use std::sync::Arc;

use super::{Change, FIRST_PAGE, MemTable, PAGE, ScanRange};

/// An iterator over a memtable at one sequence number, which copies a page at a time.
pub(crate) struct MemTableScan {
    memtable: Arc<MemTable>,
    from: Vec<u8>,
    to: Vec<u8>,
    seq: u64,
    backwards: bool,
    page: VecDeque<Change>,
    page_size: usize,
    done: bool,
}

impl MemTableScan {
    /// The changes from `from` (inclusive) to `to` (exclusive), in reverse key order if `backwards` is set.
    pub(crate) fn new(memtable: Arc<MemTable>, from: Vec<u8>, to: Vec<u8>, seq: u64, backwards: bool) -> MemTableScan {
        let done = from >= to;
        MemTableScan { memtable, from, to, seq, backwards, page: VecDeque::new(), page_size: FIRST_PAGE, done }
    }

    fn turn_page(&mut self) {
        let MemTableScan { memtable, from, to, seq, backwards, page, page_size, done } = self;
        let limit = std::mem::replace(page_size, PAGE.0.min(2 * *page_size));
        (*page, *done) = memtable.page(ScanRange { from, to, seq: *seq }, *backwards, limit);
        match page.back() {
            Some((first, _)) if *backwards => to.clone_from(first),
            Some((last, _)) => {
                from.clone_from(last);
                from.push(0);
            }
            None => {}
        }
    }
}

impl Iterator for MemTableScan {
    type Item = Change;

    fn next(&mut self) -> Option<Change> {
        if self.page.is_empty() && !self.done {
            self.turn_page();
        }
        self.page.pop_front()
    }
}
