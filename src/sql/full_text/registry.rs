//! The indexes of one store: their directory, their disk space, and the work that keeps them current.

use std::collections::BTreeMap;
use std::fs::{DirBuilder, Permissions};
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use rusqlite::ErrorCode;

use super::index::{Index, IndexError, IndexLock};
use super::layout::Layout;
use crate::SqlError;
use crate::limits::{unsupervised, with_background_limit};
use crate::query::close_idle;
use ddb_model::{Code, Failure, Table};
use ddb_store::View;

/// An index for `--match` is dropped after this long without a search.
const MAX_IDLE: Duration = Duration::from_secs(24 * 3_600);

/// An index that was searched this recently keeps its writer open.
const RECENT: Duration = Duration::from_secs(5);

/// After this long a search tries again to build an index that did not fit, as its table may have shrunk.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);

/// The indexes of FTS5 tables may take this much together of the space that is reserved for writes, which gain little from it.
const ALLOWANCE_BYTES: u64 = 8 << 20;
/// The most of the free space that the allowance may be, as a divisor.
const ALLOWANCE_DIVISOR: u64 = 8;

/// Numbers the files of indexes. The databases of a node share their directory.
static FILES: AtomicU64 = AtomicU64::new(0);

/// Measures the free bytes of a disk, and how many of them indexes have to leave.
type DiskGauge = Box<dyn Fn() -> (u64, u64) + Send + Sync>;

/// The full-text indexes of a store.
#[derive(Default)]
pub struct SearchIndexes {
    /// Those of a node. Any other store, such as a backup, gets a temporary directory and no background work.
    node: Option<(PathBuf, DiskGauge)>,
    temporary: OnceLock<tempfile::TempDir>,
    /// Where the temporary directory is created, if not in `TMPDIR`.
    temporary_parent: OnceLock<PathBuf>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// By table id, each with the time of its last search.
    indexes: BTreeMap<u32, (Arc<Index>, Option<Instant>)>,
    /// For the indexes that did not fit: when, and why.
    unfit: BTreeMap<u32, (Instant, Shortage)>,
}

#[derive(Clone, Copy)]
enum Shortage {
    /// The size that the index had reached, and the free bytes that it would have needed at least.
    Disk {
        bytes: u64,
        needed: u64,
    },
    Memory,
}

pub(super) fn building(table: &Table) -> Failure {
    Failure::new(
        Code::IndexBuilding,
        format!("this node is still building the full-text index of table \"{}\"", table.name),
    )
    .hint("the build goes on; try again, or give the search more time with --timeout; one attempt gets at most 60 s")
}

fn no_room(table: &Table) -> Failure {
    Failure::new(
        Code::DiskFull,
        format!("this node's disk has no room for the full-text index of table \"{}\"", table.name),
    )
    .hint("free some space, or ask another node")
}

fn no_memory(table: &Table) -> Failure {
    Failure::new(Code::TooLarge, format!("this node lacks the memory to index a document of table \"{}\"", table.name))
        .hint("split its longest documents, or declare fewer prefixes; the node tries again after a minute")
}

impl SearchIndexes {
    /// Gives the indexes of a node's store a directory, which is emptied.
    pub fn start(
        view: &View,
        directory: PathBuf,
        gauge: impl Fn() -> (u64, u64) + Send + Sync + 'static,
    ) -> Arc<SearchIndexes> {
        let create = || {
            // A search reports a directory that cannot be used.
            drop(std::fs::remove_dir_all(&directory).or_else(|_| std::fs::remove_file(&directory)));
            SearchIndexes { node: Some((directory, Box::new(gauge))), ..SearchIndexes::default() }
        };
        view.attachment(create).unwrap_or_default()
    }

    /// As `start`, for another database of the node, in the same directory.
    pub fn start_beside(
        &self,
        view: &View,
        gauge: impl Fn() -> (u64, u64) + Send + Sync + 'static,
    ) -> Arc<SearchIndexes> {
        let node = self.node.as_ref().map(|(directory, _)| (directory.clone(), Box::new(gauge) as DiskGauge));
        view.attachment(|| SearchIndexes { node, ..SearchIndexes::default() }).unwrap_or_default()
    }

    /// Frees the space of all indexes. It blocks.
    pub fn discard_all(&self) {
        let all: Vec<_> = self.state().indexes.values().cloned().collect();
        all.iter().for_each(|(index, _)| self.discard(index));
    }

    /// Puts the temporary indexes of a store below this directory. Call it before the first search.
    pub fn set_temporary_parent(view: &View, directory: PathBuf) {
        SearchIndexes::of(view).temporary_parent.get_or_init(|| directory);
    }

    pub(super) fn of(view: &View) -> Arc<SearchIndexes> {
        view.attachment(SearchIndexes::default).unwrap_or_default()
    }

    /// Whether builds go on without a search.
    pub(super) fn is_maintained(&self) -> bool {
        self.node.is_some()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    fn disk(&self) -> (u64, u64) {
        self.node.as_ref().map_or((u64::MAX, 0), |(_, gauge)| gauge())
    }

    /// Whether this index, and all others, are too small to give way to writes.
    fn is_within_allowance(&self, table: &Table, bytes: u64, free: u64) -> bool {
        let others: u64 = self
            .state()
            .indexes
            .iter()
            .filter(|(id, _)| **id != table.id)
            .map(|(_, (index, _))| index.bytes.load(Relaxed))
            .sum();
        table.full_text().is_some() && bytes + others < ALLOWANCE_BYTES.min(free / ALLOWANCE_DIVISOR)
    }

    fn directory(&self) -> std::io::Result<PathBuf> {
        if let Some((directory, _)) = &self.node {
            return DirBuilder::new().recursive(true).mode(0o700).create(directory).map(|()| directory.clone());
        }
        let created = tempfile::Builder::new()
            .prefix("ddb-search-")
            .permissions(Permissions::from_mode(0o700))
            .tempdir_in(self.temporary_parent.get_or_init(std::env::temp_dir))?;
        Ok(self.temporary.get_or_init(|| created).path().into())
    }

    /// A new, empty index, which only the caller has.
    pub(super) fn create(&self, view: &View, table: &Arc<Table>) -> Result<Arc<Index>, Failure> {
        let failed = |why: String| {
            Failure::internal(format!("cannot create the full-text index of table \"{}\": {why}", table.name))
        };
        let (layout, (free, reserved)) = (Layout::of(table)?, self.disk());
        if free < reserved && !self.is_within_allowance(table, 0, free) {
            return Err(no_room(table));
        }
        let name = format!("{}-{}.db", table.id, FILES.fetch_add(1, Relaxed));
        let path = self.directory().map_err(|error| failed(error.to_string()))?.join(name);
        unsupervised(|| Index::create(&path, view, table, layout)).map_err(|error| failed(error.to_string()))
    }

    /// The index that all searches of a table in the `latest` view share; `searched` is the time of a search.
    pub(super) fn shared(
        &self,
        latest: &View,
        table: &Arc<Table>,
        searched: Option<Instant>,
    ) -> Result<Arc<Index>, Failure> {
        let mut created = None;
        loop {
            let mut state = self.state();
            if let Some((index, last_search)) =
                state.indexes.get_mut(&table.id).filter(|(index, _)| index.suits(latest))
            {
                *last_search = searched.or(*last_search);
                return Ok(index.clone());
            } else if let Some(index) = created {
                state.unfit.remove(&table.id);
                let replaced = state.indexes.insert(table.id, (Arc::clone(&index), searched));
                drop(state);
                replaced.iter().for_each(|(index, _)| self.discard(index));
                return Ok(index);
            }
            let unfit = state.unfit.get(&table.id).copied().filter(|(since, shortage)| {
                searched.is_none() && matches!(shortage, Shortage::Disk { .. }) || since.elapsed() < RETRY_INTERVAL
            });
            drop(state);
            match unfit {
                Some((_, Shortage::Disk { bytes, needed }))
                    if let (free, _) = self.disk()
                        && free < needed
                        && !self.is_within_allowance(table, bytes, free.saturating_sub(bytes)) =>
                {
                    return Err(no_room(table));
                }
                Some((_, Shortage::Memory)) => return Err(no_memory(table)),
                _ => created = Some(self.create(latest, table)?),
            }
        }
    }

    pub(super) fn discard(&self, index: &Index) {
        index.discard();
        self.state().indexes.retain(|_, (index, _)| !index.is_discarded());
        unsupervised(|| close_idle(|connection| connection.attachments.has_discarded()));
    }

    /// Discards an index that has failed, so that it is built anew, and returns the error for its search.
    pub(super) fn fail(&self, index: &Index, error: IndexError) -> SqlError {
        self.discard(index);
        match error {
            IndexError::Store(error) => error.into(),
            IndexError::File(error) if error.sqlite_error_code() == Some(ErrorCode::DiskFull) => {
                no_room(&index.table).into()
            }
            IndexError::File(error) if error.sqlite_error_code() == Some(ErrorCode::OutOfMemory) => {
                self.state().unfit.insert(index.table.id, (Instant::now(), Shortage::Memory));
                no_memory(&index.table).into()
            }
            error => building(&index.table).hint(format!("the previous one was discarded ({error}); try again")).into(),
        }
    }

    /// As `IndexLock::step`, within the space of the disk.
    pub(super) fn step(&self, lock: &mut IndexLock, view: &View) -> Result<bool, SqlError> {
        let bytes = lock.index.bytes.load(Relaxed);
        let has_arrived = with_background_limit(|| lock.step(view)).map_err(|error| self.fail(&lock.index, error))?;
        let fits = lock.index.bytes.load(Relaxed) <= bytes || self.make_room(Some(&lock.index));
        if fits { Ok(has_arrived) } else { Err(no_room(&lock.index.table).into()) }
    }

    /// Drops indexes until writes have their space, and those for `--match` take at most a quarter of the free disk. Those go
    /// first, the least recently used before the others. Returns whether the one that is `growing` can stay.
    fn make_room(&self, growing: Option<&Arc<Index>>) -> bool {
        let (mut free, reserved) = self.disk();
        let mut all: Vec<_> = self.state().indexes.values().cloned().collect();
        let is_growing = |index: &Arc<Index>| growing.is_some_and(|growing| Arc::ptr_eq(growing, index));
        all.extend(
            growing.filter(|_| !all.iter().any(|(index, _)| is_growing(index))).map(|private| (private.clone(), None)),
        );
        let is_declared = |index: &Index| index.table.full_text().is_some();
        all.sort_by_key(|(index, last_search)| {
            (is_declared(index), is_declared(index) && !is_growing(index), *last_search)
        });
        let mut optional: u64 =
            all.iter().filter(|(index, _)| !is_declared(index)).map(|(index, _)| index.bytes.load(Relaxed)).sum();
        for (index, _) in &all {
            if free >= reserved && (is_declared(index) || optional <= free / 4) {
                break;
            }
            let bytes = index.bytes.load(Relaxed);
            if self.is_within_allowance(&index.table, bytes, free) {
                continue;
            }
            (free, optional) = (free.saturating_add(bytes), optional.saturating_sub(bytes));
            let needed = (reserved + bytes + bytes / 4).max(if is_declared(index) { 0 } else { 5 * bytes });
            self.state().unfit.insert(index.table.id, (Instant::now(), Shortage::Disk { bytes, needed }));
            self.discard(index);
        }
        growing.is_none_or(|index| !index.is_discarded())
    }

    /// Whether it has no index.
    pub fn is_empty(&self) -> bool {
        self.state().indexes.is_empty()
    }

    /// Drops the indexes that are not needed or do not fit. With `advances`, it takes a step in all others, and in those of all
    /// FTS5 tables; it then returns whether any is still behind. It blocks.
    pub fn maintain(&self, latest: impl Fn() -> View, advances: bool) -> bool {
        let all = || -> Vec<_> { self.state().indexes.values().cloned().collect() };
        for (index, last_search) in all() {
            let is_idle = index.table.full_text().is_none() && last_search.is_none_or(|time| time.elapsed() > MAX_IDLE);
            if is_idle || !index.suits(&latest()) {
                self.discard(&index);
            }
        }
        self.make_room(None);
        if !advances {
            return false;
        }
        // The next search reports any error.
        let view = latest();
        view.shown()
            .filter(|table| table.full_text().is_some())
            .for_each(|table| drop(self.shared(&view, table, None)));
        drop(view);
        let is_behind = |(index, last_search): &(Arc<Index>, Option<Instant>)| {
            let Some(mut lock) = index.lock(Duration::from_millis(100)) else { return !index.is_built.load(Relaxed) };
            let view = latest();
            let is_behind = index.suits(&view) && matches!(self.step(&mut lock, &view), Ok(false));
            if last_search.is_none_or(|time| time.elapsed() > RECENT) {
                lock.close();
            }
            is_behind
        };
        all().into_iter().filter(is_behind).count() > 0
    }
}
