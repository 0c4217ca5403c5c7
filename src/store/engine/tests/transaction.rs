//! Tests of transactions that exceed redb's cache: what they write, and that they stay atomic.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use redb::backends::InMemoryBackend;
use redb::{BackendError, StorageBackend};

use super::shrink_cache;
use crate::StoreError;
use crate::engine::{Database, Transaction};
use crate::tables::keys;

/// A file in memory that counts its writes, and can fail one of them.
#[derive(Debug, Default)]
struct Counting {
    file: InMemoryBackend,
    written_bytes: AtomicU64,
    writes: AtomicU64,
    /// The number of the write that fails, from 1.
    failing_write: AtomicU64,
}

impl StorageBackend for Counting {
    fn len(&self) -> Result<u64, BackendError> {
        self.file.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.file.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.file.set_len(len)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        if self.writes.fetch_add(1, Relaxed) + 1 == self.failing_write.load(Relaxed) {
            return Err(io::Error::from(io::ErrorKind::StorageFull).into());
        }
        self.written_bytes.fetch_add(data.len() as u64, Relaxed);
        self.file.write(offset, data)
    }
}

fn open() -> (Database, Arc<Counting>) {
    let backend = Arc::new(Counting::default());
    (Database::open("counting", backend.clone()).unwrap(), backend)
}

/// Begins a transaction that gives these rows a value.
fn fill(disk: &Database, rows: impl Iterator<Item = u32>, value: &[u8]) -> Result<Transaction, StoreError> {
    let keys: Vec<Vec<u8>> = rows.map(|n| [&[keys::ROW], n.to_be_bytes().as_slice()].concat()).collect();
    let mut transaction = disk.begin()?;
    transaction.change(keys.iter().map(|key| (key.as_slice(), Some(value))))?;
    Ok(transaction)
}

fn values(disk: &Database) -> Vec<Vec<u8>> {
    disk.base().unwrap().scan(&[keys::ROW], &[keys::ROW + 1]).unwrap().map(|pair| pair.unwrap().1).collect()
}

#[test]
fn a_large_transaction_writes_each_page_about_once() {
    let (disk, backend) = open();
    // New keys, a dense run of replaced ones, and one key in each leaf.
    for step in [1, 1, 4] {
        let _reader = disk.base().unwrap();
        let before = backend.written_bytes.load(Relaxed);
        fill(&disk, (0..16_000).step_by(step), &[7; 990]).unwrap().commit().unwrap();
        let written = backend.written_bytes.load(Relaxed) - before;
        let mut pages = crate::engine::page_cursor::PageSet::default();
        disk.base().unwrap().current_tree().unwrap().add_pages_to(&mut pages).unwrap();
        let pages = pages.bytes();
        assert!(written * 10 < pages * 12, "{written} bytes written for {pages}");
    }
}

#[test]
fn the_parts_of_an_abandoned_transaction_are_never_seen() {
    shrink_cache();
    let (mut disk, _) = open();
    fill(&disk, 0..10, b"old").unwrap().commit().unwrap();
    drop(fill(&disk, 0..3_000, &[7; 200]).unwrap());
    assert!(disk.base().is_err() && disk.begin().is_err());
    disk.reopen().unwrap();
    disk.write(|_| Ok(())).unwrap();
    assert_eq!(values(&disk), [b"old"; 10]);
}

#[test]
#[ignore = "slow"]
fn no_failed_write_goes_unnoticed() {
    shrink_cache();
    for write in 1.. {
        let (disk, backend) = open();
        fill(&disk, 0..120, &[1; 990]).unwrap().commit().unwrap();
        let failing_write = backend.writes.load(Relaxed) + write;
        backend.failing_write.store(failing_write, Relaxed);
        let result = fill(&disk, (0..120).step_by(2), &[2; 990]).and_then(Transaction::commit);
        if backend.writes.load(Relaxed) < failing_write {
            assert!(result.is_ok() && write > 30, "{result:?} after {write} writes");
            return;
        }
        assert!(matches!(result, Err(StoreError::NoSpace { .. })), "write {write}: {result:?}");
    }
}
