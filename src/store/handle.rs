//! The handle of the store for the rest of the node, and the store's files.

use std::fs::{self, OpenOptions, TryLockError};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use redb::StorageBackend;
use redb::backends::InMemoryBackend;

use ddb_disk::{File, RealFile, check_completed, fail_point};
use ddb_model::{
    AccessControl, Actor, Answer, AuthMode, Proposal, Reason, Refusal, StagedSteps, Write, WriteBudget, WriteCost,
    WriteLimits,
};

use super::StoreError;
use super::engine::{Backend, ChecksummedFile, Database, Engine, lock};
use super::read::View;
use super::tables::{Batch, Catalog, ExistingKeyCache, RaftMetadata, apply, garbage_collection, keys};
use super::transfer::{Received, Receiver, Temporary, directory};

/// The suffix of a file that is being created.
const NEW: &str = ".new";
/// The suffix, before a number, of a file that receives a copy.
const RECEIVED: &str = ".received-";

/// The tables of one group on this node. Clones are cheap and share the store.
#[derive(Clone)]
pub struct Store {
    inner: Arc<Inner>,
}

/// How this node handles the memory of a batch. No result depends on it.
#[derive(Clone, Copy, Default)]
pub struct BatchMemory {
    /// A batch that costs more fails with `StoreError::is_out_of_memory`, and changes nothing.
    pub max: Option<u64>,
    /// The address space to reserve for its change records.
    pub expected: u64,
}

struct Inner {
    engine: Engine,
    /// The writer's state; `None` before the first batch and after an error. Its lock serializes writers and is taken
    /// before the engine's.
    writer: Mutex<Option<(Catalog, ExistingKeyCache)>>,
    receivers: AtomicU64,
    /// From this revision on, all writes are refused.
    last_revision: AtomicU64,
}

impl Store {
    /// Opens the store in the file `path`, or creates it. The directory must exist.
    ///
    /// # Errors
    /// The file is damaged, in use, or cannot be read or written.
    pub fn open(path: &Path) -> Result<Store, StoreError> {
        let file = path.display().to_string();
        let io = |error| StoreError::io(&file, error);
        let there = path.try_exists().map_err(io)?;
        // Locks the file first: another process may be using what looks like leftovers.
        let opened = if there { Some(open_file(path)?) } else { None };
        remove_leftovers(path).map_err(io)?;
        let disk = match opened {
            Some(disk) => disk,
            None => create_file(path)?,
        };
        Store::start(disk, Some(path.to_path_buf()))
    }

    /// An empty store without a file.
    ///
    /// # Errors
    /// None are known.
    pub fn in_memory() -> Result<Store, StoreError> {
        Store::with_backend(InMemoryBackend::new())
    }

    /// A store in the caller's file, which must not be used otherwise; an empty file becomes an empty store.
    ///
    /// # Errors
    /// The file is not a store, or the disk fails.
    pub fn in_file(file: Box<dyn File>) -> Result<Store, StoreError> {
        Store::with_backend(pages(file))
    }

    /// A store in an empty file that nothing else uses.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn temporary(file: std::fs::File) -> Result<Store, StoreError> {
        Store::in_file(Box::new(ddb_disk::RealFile(file)))
    }

    fn with_backend(backend: impl StorageBackend) -> Result<Store, StoreError> {
        Store::start(Database::open("the store in memory", Arc::new(backend))?, None)
    }

    fn start(disk: Database, path: Option<PathBuf>) -> Result<Store, StoreError> {
        let engine = Engine::new(disk, path, garbage_collection::collect_garbage)?;
        let inner = Inner {
            engine,
            writer: Mutex::new(None),
            receivers: AtomicU64::new(0),
            last_revision: AtomicU64::new(u64::MAX),
        };
        Ok(Store { inner: Arc::new(inner) })
    }

    /// Refuses all writes once the store has this revision, so that a replay can end within a log entry.
    #[doc(hidden)]
    pub fn stop_at(&self, revision: u64) {
        self.inner.last_revision.store(revision, Ordering::Relaxed);
    }

    /// Applies writes of the cluster itself, as `apply_for` does.
    ///
    /// # Errors
    /// As `apply_for`.
    pub fn apply(&self, proposals: &[Proposal], marks: RaftMetadata) -> Result<Vec<Answer>, StoreError> {
        self.apply_for(proposals.iter().map(|proposal| (&Actor::Trusted, proposal)), marks)
    }

    /// Applies writes in order, each on behalf of its actor, as one batch that becomes visible at once together with
    /// `marks`; a mark that is `None` keeps its value. Returns an answer per proposal, which is the same on every
    /// replica.
    ///
    /// # Errors
    /// This node cannot read its own data. Nothing of the batch was applied. The node must stop, because other replicas
    /// did apply it.
    pub fn apply_for<'p>(
        &self,
        proposals: impl Iterator<Item = (&'p Actor, &'p Proposal)> + Clone,
        marks: RaftMetadata,
    ) -> Result<Vec<Answer>, StoreError> {
        self.apply_entries([(None, proposals)].into_iter(), marks, BatchMemory::default()).map(|(answers, _)| answers)
    }

    /// As `apply_for`, for log entries with their budgets; also returns the running checksum before the first proposal
    /// and after each.
    #[doc(hidden)]
    pub fn apply_entries<'p>(
        &self,
        entries: impl Iterator<Item = (Option<WriteBudget>, impl Iterator<Item = (&'p Actor, &'p Proposal)>)> + Clone,
        marks: RaftMetadata,
        memory: BatchMemory,
    ) -> Result<(Vec<Answer>, Vec<Option<u64>>), StoreError> {
        let mut writer = lock(&self.inner.writer);
        let snapshot = self.inner.engine.snapshot();
        let (mut catalog, mut known) = match writer.take() {
            Some(knowledge) => knowledge,
            None => (Catalog::load(&snapshot)?, ExistingKeyCache::default()),
        };
        let rows = |proposal: &Proposal| match &proposal.write {
            Write::PutRows { rows, .. } | Write::AppendRows { rows, .. } => rows.len(),
            _ => 1,
        };
        let proposals = || entries.clone().flat_map(|(_, proposals)| proposals);
        let mut batch = Batch::new(&snapshot, &mut known, proposals().map(|(_, proposal)| rows(proposal)).sum());
        let count = proposals().count();
        let (mut answers, mut checksums) = (Vec::with_capacity(count), Vec::with_capacity(count + 1));
        checksums.push(catalog.checksum);
        catalog.meter.begin_batch(memory.max);
        catalog.log.reserve(memory.expected);
        for (budget, proposals) in entries {
            catalog.meter.begin_entry(budget);
            for (actor, proposal) in proposals {
                catalog.meter.check_batch(WriteCost::default())?;
                answers.push(match catalog.counters.revision < self.inner.last_revision.load(Ordering::Relaxed) {
                    true => apply(&mut catalog, &mut batch, actor, proposal)?,
                    false => Err(Refusal::from(Reason::Postponed {}).into()),
                });
                catalog.meter.end_write();
                checksums.push(catalog.checksum);
            }
        }
        let finished = catalog.finish(&mut batch, marks)?;
        check_completed().map_err(|error| StoreError::io(batch.file(), error))?;
        let changes = batch.into_changes();
        // If this was the last reference, the current snapshot can be changed without a copy.
        drop(snapshot);
        self.inner.engine.commit(changes, catalog.log.take(), finished, catalog.access.clone());

        *writer = Some((catalog, known));
        Ok((answers, checksums))
    }

    /// A view of the current tables; it never changes.
    pub fn view(&self) -> View {
        View::new(self.inner.engine.snapshot())
    }

    /// Users, tokens and their rights.
    pub fn access(&self) -> Arc<AccessControl> {
        self.inner.engine.snapshot().access.clone()
    }

    /// Whether logins are required; `None` if that was never set. This is very cheap.
    pub fn auth_mode(&self) -> Option<AuthMode> {
        self.inner.engine.auth_mode()
    }

    /// The Raft metadata of the newest batch.
    pub fn marks(&self) -> RaftMetadata {
        self.inner.engine.snapshot().tip.marks.clone()
    }

    /// The Raft metadata of the newest batch on disk.
    pub fn durable_marks(&self) -> RaftMetadata {
        self.inner.engine.snapshot().base.tip().marks.clone()
    }

    /// The approximate memory of changes that wait for a checkpoint.
    pub fn pending_bytes(&self) -> usize {
        self.inner.engine.snapshot().pending_bytes()
    }

    /// The part of `pending_bytes` that is rows and index entries, and not the change log.
    #[deprecated(since = "0.3.0", note = "use `checkpoint_pressure`")]
    pub fn pending_rows(&self) -> usize {
        self.inner.engine.snapshot().pending_rows()
    }

    /// Whether writes are faster than the current checkpoint, so that callers should wait before they apply more.
    #[deprecated(since = "0.3.0", note = "use `write_delay`")]
    pub fn is_behind(&self) -> bool {
        !self.write_delay(self.pending_bytes()).is_zero()
    }

    /// Sets the memory for changes that wait for a checkpoint, and for caches.
    pub fn set_memory(&self, bytes: usize) {
        self.inner.engine.set_memory(bytes);
    }

    /// How near the next checkpoint is; it is due at 1.
    pub fn checkpoint_pressure(&self) -> f64 {
        let snapshot = self.inner.engine.snapshot();
        self.inner.engine.budget().checkpoint_pressure(snapshot.pending_rows(), snapshot.pending_bytes())
    }

    /// How long a caller should pause after it has added `written` pending bytes, so that the current checkpoint keeps up
    /// and the changes do not fill the memory.
    pub fn write_delay(&self, written: usize) -> Duration {
        self.inner.engine.write_delay(written)
    }

    /// Whether so many changes wait for the disk that new writes should be refused.
    pub fn is_overloaded(&self) -> bool {
        let engine = &self.inner.engine;
        !self.is_applying_large() && engine.backlog() > engine.budget().max_pending()
    }

    /// `pending_bytes`, without those of one large transaction.
    #[doc(hidden)]
    pub fn backlog(&self) -> usize {
        self.inner.engine.backlog()
    }

    /// Sets whether the batches from now on commit a large transaction.
    #[doc(hidden)]
    pub fn set_applying_large(&self, is_large: bool) {
        self.inner.engine.is_batch_large.store(is_large, Ordering::Release);
    }

    #[doc(hidden)]
    pub fn is_applying_large(&self) -> bool {
        self.inner.engine.is_batch_large.load(Ordering::Acquire)
    }

    /// Whether a large transaction takes so much memory that a checkpoint is due for it alone.
    #[doc(hidden)]
    pub fn has_large_backlog(&self) -> bool {
        let engine = &self.inner.engine;
        engine.budget().checkpoint_pressure(0, engine.snapshot().large_bytes()) >= 1.0
    }

    /// Whether a checkpoint has something to do without new writes: garbage to collect, or space to return.
    pub fn is_untidy(&self) -> bool {
        self.inner.engine.is_untidy()
    }

    /// The approximate memory of each flushed memtable that is kept as a cache.
    #[cfg(test)]
    pub(super) fn kept_bytes(&self) -> Vec<usize> {
        self.inner.engine.snapshot().written.iter().map(|written| written.bytes()).collect()
    }

    /// A checkpoint that keeps at most this many bytes of flushed memtables.
    #[cfg(test)]
    pub(super) fn checkpoint_and_keep(&self, bytes: usize) -> Result<(), StoreError> {
        self.inner.engine.checkpoint_and_keep(bytes)
    }

    /// Makes everything applied before the call durable, and returns its Raft metadata. Batches and views continue in
    /// the meantime.
    ///
    /// # Errors
    /// A full or failing disk. Nothing is lost: all data stays readable, and the next call tries again.
    pub fn checkpoint(&self) -> Result<RaftMetadata, StoreError> {
        self.reopen_after_full_disk()?;
        self.inner.engine.checkpoint()?;
        Ok(self.durable_marks())
    }

    /// Opens the file again if a write to it has found no space, and there may be some now; returns whether it did.
    /// Earlier views stay readable until the next checkpoint.
    #[doc(hidden)]
    pub fn reopen_after_full_disk(&self) -> Result<bool, StoreError> {
        if !self.inner.engine.is_closed() {
            return Ok(false);
        }
        // A batch must not outlive its view.
        let _writer = lock(&self.inner.writer);
        self.inner.engine.reopen().map(|()| true)
    }

    /// Sets the limits of drafts and trials on later views.
    #[doc(hidden)]
    pub fn set_write_limits(&self, limits: WriteLimits) {
        self.inner.engine.set_write_limits(limits);
    }

    /// The disk cost of all writes up to the last checkpoint, and of those since.
    #[doc(hidden)]
    pub fn disk_cost(&self) -> (u64, u64) {
        let snapshot = self.inner.engine.snapshot();
        let durable = snapshot.base.tip().disk_total;
        (durable, snapshot.tip.disk_total.saturating_sub(durable))
    }

    /// A low estimate of the free space within the file.
    #[doc(hidden)]
    pub fn reusable_bytes(&self) -> u64 {
        self.inner.engine.reusable_bytes()
    }

    /// Starts receiving a copy of another store.
    ///
    /// # Errors
    /// A full or failing disk.
    pub fn receive(&self) -> Result<Receiver, StoreError> {
        let Some(path) = self.inner.engine.path() else {
            let disk = Database::open("the snapshot in memory", Arc::new(InMemoryBackend::new()))?;
            return Receiver::new(disk, None);
        };
        let number = self.inner.receivers.fetch_add(1, Ordering::Relaxed);
        let (disk, temporary) = new_beside(path, &format!("{RECEIVED}{number}"))?;
        Receiver::new(disk, Some(temporary))
    }

    /// Replaces everything by a copy, which is durable on return. Older views do not change.
    ///
    /// # Errors
    /// A failing disk. Then the disk has either the old store or the new one, completely. In memory the old one stays
    /// readable but accepts no more checkpoints: the node must stop.
    pub fn install(&self, received: Received) -> Result<(), StoreError> {
        let mut writer = lock(&self.inner.writer);
        self.inner.engine.install(|disk| match self.inner.engine.path() {
            Some(path) => rename_over(disk, received, path),
            None => copy_over(disk, &received.disk),
        })?;
        *writer = None;
        Ok(())
    }

    /// The pairs below the tables, for tests.
    #[cfg(test)]
    pub(super) fn snapshot(&self) -> Arc<super::engine::Snapshot> {
        self.inner.engine.snapshot()
    }

    /// The length of the store's file.
    pub fn disk_bytes(&self) -> u64 {
        self.inner.engine.snapshot().base.bytes()
    }
}

#[doc(hidden)]
impl View {
    /// The memory that it keeps of a large transaction which was not in the file yet.
    pub fn large_bytes(&self) -> usize {
        self.snapshot().large_bytes()
    }

    /// Whether it has pieces of a large transaction.
    pub fn has_pieces(&self) -> bool {
        self.snapshot().schemas.keys().any(|name| StagedSteps::is_table(name))
    }
}

/// The file of that name with `suffix` after it, in the same directory.
fn beside(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.file_name().unwrap_or_default().to_os_string();
    name.push(suffix);
    path.with_file_name(name)
}

/// Removes files that a crash left during creation or an install.
fn remove_leftovers(path: &Path) -> std::io::Result<()> {
    let own = path.file_name().unwrap_or_default().to_string_lossy();
    for entry in std::fs::read_dir(directory(path))? {
        let entry = entry?;
        let name = entry.file_name();
        let suffix = name.to_str().and_then(|name| name.strip_prefix(&*own));
        if suffix.is_some_and(|suffix| suffix == NEW || suffix.starts_with(RECEIVED)) {
            std::fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

fn sync_directory(path: &Path) -> std::io::Result<()> {
    fs::File::open(directory(path))?.sync_all()
}

fn open_file(path: &Path) -> Result<Database, StoreError> {
    let file = path.display().to_string();
    let open = OpenOptions::new().read(true).write(true).open(path).map_err(|error| StoreError::io(&file, error))?;
    if open.metadata().map_err(|error| StoreError::io(&file, error))?.len() == 0 {
        // A new store gets its name only when it is complete, so this one has lost its contents.
        return Err(StoreError::damaged(&file, "it is empty"));
    }
    open_disk(&file, open)
}

fn new_file(path: &Path) -> Result<Database, StoreError> {
    let file = path.display().to_string();
    let created = OpenOptions::new().read(true).write(true).create_new(true).open(path);
    open_disk(&file, created.map_err(|error| StoreError::io(&file, error))?)
}

/// An empty store in a new file that will replace the store's.
pub(super) fn new_file_for(path: &Path) -> Result<(Database, Temporary), StoreError> {
    new_beside(path, NEW)
}

/// An empty store in a new file beside the store's.
fn new_beside(path: &Path, suffix: &str) -> Result<(Database, Temporary), StoreError> {
    let failed = |error| StoreError::io(&path.display().to_string(), error);
    let temporary = Temporary::new(beside(path, suffix)).map_err(failed)?;
    Ok((new_file(temporary.path())?, temporary))
}

/// A file as redb sees it, whichever disk it is on.
pub(super) fn pages(file: Box<dyn File>) -> ChecksummedFile<Backend> {
    ChecksummedFile::new(Backend::new(file))
}

fn open_disk(file: &str, open: fs::File) -> Result<Database, StoreError> {
    match open.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => return Err(StoreError::InUse { file: file.into() }),
        Err(TryLockError::Error(error)) => return Err(StoreError::io(file, error)),
    }
    Database::open(file, Arc::new(pages(Box::new(RealFile(open)))))
}

/// redb cannot open a file if a crash interrupted its creation, so it gets its name only when it is complete.
fn create_file(path: &Path) -> Result<Database, StoreError> {
    let file = path.display().to_string();
    let temporary = beside(path, NEW);
    let mut disk = new_file(&temporary)?;
    let rename = || {
        fail_point("store-create")?;
        std::fs::rename(&temporary, path)?;
        fail_point("store-created")?;
        sync_directory(path)
    };
    let renamed = rename();
    renamed.map_err(|error| StoreError::io(&file, error))?;
    disk.set_file(&file);
    Ok(disk)
}

fn rename_over(disk: &mut Database, received: Received, path: &Path) -> Result<(), StoreError> {
    let Received { disk: mut new, temporary, .. } = received;
    let file = path.display().to_string();
    temporary.map_or(Ok(()), |temporary| temporary.rename(path)).map_err(|error| StoreError::io(&file, error))?;
    new.set_file(&file);
    *disk = new;
    Ok(())
}

/// Without a file to rename, one transaction replaces all pairs.
fn copy_over(disk: &Database, received: &Database) -> Result<(), StoreError> {
    let base = received.base()?;
    let (first, last) = ([keys::META], vec![keys::END]);
    disk.write(|pairs| {
        for key in pairs.first_keys(&first, &last, usize::MAX)? {
            pairs.delete(&key)?;
        }
        for pair in base.scan(&first, &last)? {
            let (key, value) = pair?;
            pairs.put(&key, &value)?;
        }
        Ok(())
    })
}
