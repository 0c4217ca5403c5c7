//! Disk statistics of a node: the latency of syncs, the size of its data, and the free space.

use std::collections::VecDeque;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::Duration;

use parking_lot::Mutex;

/// How many syncs are remembered.
const SAMPLES: usize = 1_000;

/// The latencies of a log's latest syncs.
#[derive(Default)]
pub(crate) struct FsyncLatency(Mutex<VecDeque<u64>>);

impl FsyncLatency {
    /// Records a sync.
    pub(crate) fn note(&self, took: Duration) {
        let mut last = self.0.lock();
        if last.len() == SAMPLES {
            last.pop_front();
        }
        last.push_back(took.as_micros() as u64);
    }

    /// The 99th percentile in microseconds; `None` before the first sync.
    pub(crate) fn p99_us(&self) -> Option<u64> {
        let last = self.0.lock();
        let mut times: Vec<u64> = last.iter().copied().collect();
        drop(last);
        let place = (times.len() * 99).div_ceil(100).checked_sub(1)?;
        Some(*times.select_nth_unstable(place).1)
    }
}

/// The size of a file without its holes.
pub(crate) fn allocated(file: &std::fs::Metadata) -> u64 {
    file.len().min(file.blocks() * 512)
}

/// The total size of the files in a directory, without their holes.
pub(crate) fn used(path: &Path) -> u64 {
    let Ok(entries) = std::fs::read_dir(path) else { return 0 };
    let size = |entry: std::fs::DirEntry| match entry.metadata() {
        Ok(about) if about.is_dir() => used(&entry.path()),
        Ok(about) => allocated(&about),
        // The file was removed in the meantime.
        Err(_) => 0,
    };
    entries.flatten().map(size).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pace_is_that_of_the_last_syncs() {
        let pace = FsyncLatency::default();
        assert_eq!(pace.p99_us(), None);
        pace.note(Duration::from_secs(9));
        assert_eq!(pace.p99_us(), Some(9_000_000));
        (1..=1_000).for_each(|ms| pace.note(Duration::from_millis(ms)));
        assert_eq!(pace.p99_us(), Some(990_000));
    }

    #[test]
    fn all_files_below_a_directory_count() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join("a")).unwrap();
        std::fs::write(dir.path().join("a/b"), "123").unwrap();
        std::fs::write(dir.path().join("c"), "4567").unwrap();
        std::fs::File::create(dir.path().join("sparse")).unwrap().set_len(1 << 30).unwrap();
        assert!((7..1 << 20).contains(&used(dir.path())));
    }
}
