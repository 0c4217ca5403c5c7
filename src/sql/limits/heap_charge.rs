//! Counts the memory of ddb's own SQL functions as part of SQLite's heap.

use rusqlite::{Result, ffi};

use super::{memory, watchdog};
use crate::errors::stopped;

/// Bytes that count until this is dropped.
pub(crate) struct HeapCharge(isize);

impl HeapCharge {
    /// Fails like an allocation of SQLite, if the statement is out of memory or time.
    pub(crate) fn new(bytes: usize) -> Result<HeapCharge> {
        if !watchdog::may_allocate(bytes, bytes) {
            return Err(stopped(ffi::SQLITE_NOMEM));
        }
        memory::resize_heap(bytes as isize);
        Ok(HeapCharge(bytes as isize))
    }
}

impl Drop for HeapCharge {
    fn drop(&mut self) {
        memory::resize_heap(-self.0);
    }
}
