//! Page checksums for the redb file: redb trusts what it reads, so the data is verified first.
//!
//! A changed key or pointer in a page of redb could hide a row, or lead to an old page with valid records. So each page
//! has a checksum over its bytes and its position. Each group of 512 pages is preceded by a page with their checksums:
//!
//! ```text
//! file     checksums, page 0 … page 511, checksums, page 512 … page 1023, …
//! ```
//!
//! redb never changes a page that its last commit needs, and a sector has either its new bytes or its old ones. So
//! after a power failure only free pages can disagree with their checksums. The exception is page 0, redb's header,
//! which has its own checksums. A page that was never written consists of zeros and has checksum zero.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

use parking_lot::{Mutex, MutexGuard};
use redb::{BackendError, StorageBackend};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use ddb_disk::fail_point;

const PAGE: u64 = 4096;
/// The size of the pages covered by one page of checksums.
const GROUP: u64 = PAGE / 8 * PAGE;

/// A file as redb sees it, without the checksums.
#[derive(Debug)]
pub(crate) struct ChecksummedFile<B> {
    inner: B,
    /// The pages of checksums read so far, by group. The file is not used while this lock is held.
    sums: Mutex<BTreeMap<u64, Sums>>,
}

#[derive(Clone, Debug)]
struct Sums {
    bytes: Vec<u8>,
    dirty: bool,
}

/// The position in the file of redb's offset.
fn place(offset: u64) -> u64 {
    offset + (offset / GROUP + 1) * PAGE
}

/// The parts of the file that have these bytes of redb.
pub(super) fn places(bytes: Range<u64>) -> impl Iterator<Item = Range<u64>> {
    (bytes.start / GROUP..bytes.end.div_ceil(GROUP)).map(move |group| {
        let (start, end) = (bytes.start.max(group * GROUP), bytes.end.min((group + 1) * GROUP));
        place(start)..place(start) + (end - start)
    })
}

/// Splits `length` bytes at redb's `offset` at page boundaries, into offsets and lengths.
fn parts(offset: u64, length: usize) -> impl Iterator<Item = (u64, usize)> {
    let end = offset + length as u64;
    let mut at = offset;
    std::iter::from_fn(move || {
        let until = ((at / PAGE + 1) * PAGE).min(end);
        let part = (at < end).then(|| (at, (until - at) as usize));
        at = until;
        part
    })
}

fn sum(number: u64, page: &[u8]) -> [u8; 8] {
    xxh3_64_with_seed(page, number).max(1).to_le_bytes()
}

impl<B: StorageBackend> ChecksummedFile<B> {
    pub(crate) fn new(inner: B) -> ChecksummedFile<B> {
        ChecksummedFile { inner, sums: Mutex::default() }
    }

    fn sums(&self) -> MutexGuard<'_, BTreeMap<u64, Sums>> {
        self.sums.lock()
    }

    /// Reads up to `out.len()` bytes of the file, and fills the rest with zeros.
    fn read_some(&self, at: u64, out: &mut [u8]) -> io::Result<()> {
        let there = self.inner.len()?.saturating_sub(at).min(out.len() as u64) as usize;
        out[there..].fill(0);
        if there == 0 { Ok(()) } else { Ok(self.inner.read(at, &mut out[..there])?) }
    }

    /// Lets `with` read or change the checksum of a page.
    fn with_sum<T>(&self, number: u64, with: impl FnOnce(&mut [u8], &mut bool) -> T) -> io::Result<T> {
        let group = number * PAGE / GROUP;
        let at = (number % (GROUP / PAGE) * 8) as usize;
        if let Some(Sums { bytes, dirty }) = self.sums().get_mut(&group) {
            return Ok(with(&mut bytes[at..at + 8], dirty));
        }
        let mut bytes = vec![0; PAGE as usize];
        self.read_some(group * (GROUP + PAGE), &mut bytes)?;
        let mut sums = self.sums();
        let Sums { bytes, dirty } = sums.entry(group).or_insert(Sums { bytes, dirty: false });
        Ok(with(&mut bytes[at..at + 8], dirty))
    }

    fn check(&self, number: u64, page: &[u8]) -> io::Result<()> {
        if number == 0 {
            return Ok(());
        }
        let fits = self.with_sum(number, |known, _| {
            *known == sum(number, page) || (known.iter().chain(page).all(|byte| *byte == 0))
        })?;
        let why = || format!("the checksum of its page {number} does not match");
        if fits { Ok(()) } else { Err(io::Error::new(io::ErrorKind::InvalidData, why())) }
    }

    fn page(&self, number: u64) -> io::Result<Vec<u8>> {
        let mut page = vec![0; PAGE as usize];
        self.read_some(place(number * PAGE), &mut page)?;
        Ok(page)
    }
}

impl<B: StorageBackend> StorageBackend for ChecksummedFile<B> {
    fn len(&self) -> Result<u64, BackendError> {
        let length = self.inner.len()?;
        if (1..=PAGE).contains(&length) {
            // An empty file would be initialized.
            return Err(io::Error::new(io::ErrorKind::InvalidData, "it is truncated").into());
        }
        Ok(length / (GROUP + PAGE) * GROUP + (length % (GROUP + PAGE)).saturating_sub(PAGE))
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let mut done = 0;
        while done < out.len() {
            let at = offset + done as u64;
            let length = (out.len() - done).min((GROUP - at % GROUP) as usize);
            self.inner.read(place(at), &mut out[done..done + length])?;
            done += length;
        }
        for (at, length) in parts(offset, out.len()) {
            let (number, from) = (at / PAGE, (at - offset) as usize);
            if length as u64 == PAGE {
                self.check(number, &out[from..from + length])?;
            } else {
                self.check(number, &self.page(number)?)?;
            }
        }
        Ok(())
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        self.inner.set_len(length.checked_sub(1).map_or(0, |last| place(last) + 1))?;
        self.sums().retain(|group, _| group * GROUP < length);
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let dirty: Vec<(u64, Sums)> =
            self.sums().iter().filter(|(_, sums)| sums.dirty).map(|(group, sums)| (*group, sums.clone())).collect();
        for (group, sums) in &dirty {
            self.inner.write(group * (GROUP + PAGE), &sums.bytes)?;
        }
        // Whatever the reason, including a lack of space: it is unknown what is on disk.
        fail_point("store-sync")
            .and_then(|()| Ok(self.inner.sync_data()?))
            .map_err(|e| io::Error::other(format!("a sync failed: {e}")))?;
        let mut sums = self.sums();
        for (group, written) in dirty {
            if let Some(sums) = sums.get_mut(&group) {
                sums.dirty = sums.bytes != written.bytes;
            }
        }
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        fail_point("store-write")?;
        for (at, length) in parts(offset, data.len()) {
            let (number, from) = (at / PAGE, (at - offset) as usize);
            if number == 0 {
                continue;
            }
            let part = &data[from..from + length];
            let new = if length as u64 == PAGE {
                sum(number, part)
            } else {
                let mut page = self.page(number)?;
                let within = (at % PAGE) as usize;
                page[within..within + length].copy_from_slice(part);
                sum(number, &page)
            };
            self.with_sum(number, |known, dirty| {
                *dirty |= *known != new;
                known.copy_from_slice(&new);
            })?;
        }
        let mut done = 0;
        while done < data.len() {
            let at = offset + done as u64;
            let length = (data.len() - done).min((GROUP - at % GROUP) as usize);
            self.inner.write(place(at), &data[done..done + length])?;
            done += length;
        }
        Ok(())
    }
}
