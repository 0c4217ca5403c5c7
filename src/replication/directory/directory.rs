//! A node's data directory: its lock, its stamp, and the peers that the node has met.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::checksummed_json::{Checksummed, read_checksummed, write_json};
use ddb_disk::{Disk, RealDisk};
use ddb_model::{Edition, NEWEST_EDITION};
use ddb_mutants::{Mutant, on};
use ddb_world::{World, random_uuid};

/// The file that identifies the owner of the directory.
pub(crate) const STAMP: &str = "node.json";
/// The file with the peers' instance ids.
pub(crate) const PEERS: &str = "peers.json";
/// The file with the time of the node's last backup.
const BACKUP: &str = "backup.json";
/// The file that records since when a release runs that knows a newer edition than the data.
const OUTDATED: &str = "outdated.json";

/// The contents of `node.json`. A release that does not know the edition ignores the rest.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Stamp {
    cluster: String,
    id: u64,
    /// A random id from the creation of the directory, which distinguishes it from one that was deleted and created
    /// again.
    instance: String,
    /// The newest edition that the log or the store may need; omitted for edition 1, whose releases do not know the
    /// field.
    #[serde(default = "first", skip_serializing_if = "is_first")]
    edition: u32,
    /// The release that recorded the edition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    release: Option<String>,
    /// The id of its disk and the random id of its cluster, if the node joined an existing cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    joined: Option<(u64, String)>,
    /// Whether the node had a cluster key when it last started without data.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    keyed: bool,
}

impl Stamp {
    /// The same stamp, for data that may need `edition`.
    fn with_edition(self, edition: u32) -> Stamp {
        let release = Some(concat!("ddb ", env!("CARGO_PKG_VERSION")).to_string());
        Stamp { edition, release, ..self }
    }
}

fn first() -> u32 {
    Edition::INITIAL.0
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde requires this signature")]
fn is_first(edition: &u32) -> bool {
    *edition == Edition::INITIAL.0
}

/// Why a data directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum DirectoryError {
    /// An error of the file system.
    #[error("data directory {0}: {1}")]
    Io(PathBuf, io::Error),
    /// Another process uses it.
    #[error("data directory {0} is in use by another process")]
    Locked(PathBuf),
    /// It belongs to another node or cluster.
    #[error("data directory {path} belongs to node {id} of cluster \"{cluster}\"")]
    Foreign {
        /// The directory.
        path: PathBuf,
        /// The node it belongs to.
        id: u64,
        /// The cluster it belongs to.
        cluster: String,
    },
    /// A newer release has written data by rules that this one does not know.
    #[error(
        "data directory {path} needs edition {edition}, which {release} wrote, and this is ddb {own}, which knows editions \
         up to {known}; nothing was changed: start {release} or a later release",
        own = env!("CARGO_PKG_VERSION")
    )]
    Newer {
        /// The directory.
        path: PathBuf,
        /// The edition that it needs.
        edition: u32,
        /// The release that wrote it.
        release: String,
        /// The newest edition that this node knows.
        known: u32,
    },
    /// Its stamp, or the record of its peers, is damaged.
    #[error("{0} is damaged: {1}; put back a copy of it")]
    Damaged(PathBuf, String),
    /// A node has used it, but its stamp is missing.
    #[error("{0} is gone, though the node has run before; put it back, or a copy of it")]
    Lost(PathBuf),
    /// It was refused as a copy of a node that runs elsewhere.
    #[error(
        "{why}; if the node has really moved, delete {file}. To use the copy by itself, run: ddb recover --id {node} --fork"
    )]
    Copy {
        /// What the peer said.
        why: String,
        /// The node.
        node: u64,
        /// The file that records this.
        file: PathBuf,
    },
    /// The same for a node of a shard, which cannot be forked: the reason, and the file that records it.
    #[error(
        "{0}; if the node has really moved, delete {1}. To copy a cluster with shards, restore a backup into a new one"
    )]
    ShardCopy(String, PathBuf),
    /// Its node has a new address, and a configuration without the other members.
    #[error("{why}; if the node has really moved, list them there, or add --join. {copy_hint}")]
    MovedAlone {
        /// Both addresses.
        why: String,
        /// What to do if it is a copy.
        copy_hint: String,
    },
}

/// An open, locked data directory.
pub(crate) struct Directory {
    path: PathBuf,
    disk: Arc<dyn Disk>,
    instance: String,
    stamp: Mutex<Stamp>,
    edition: AtomicU32,
    keyed: AtomicBool,
    /// When the last backup began, in milliseconds since 1970; 0 if there is none.
    backup: AtomicU64,
    peers: Mutex<BTreeMap<u64, String>>,
    /// `None` for a disk of a simulation, which no other process can use.
    lock: Option<fs::File>,
}

impl Directory {
    /// Opens `data_dir/node-ID`, creates it if it does not exist, and locks it.
    ///
    /// # Errors
    /// It is in use, belongs to another node or cluster, or cannot be read or written.
    pub(crate) fn open(world: &World, data_dir: &Path, cluster: &str, id: u64) -> Result<Directory, DirectoryError> {
        let path = data_dir.join(format!("node-{id}"));
        let io = |e| DirectoryError::Io(path.clone(), e);
        let (disk, lock) = match &world.disk {
            Some(disk) => (disk.clone(), None),
            None => (Arc::new(RealDisk::new(&path)) as Arc<dyn Disk>, Some(make(&path)?)),
        };
        check_edition(&disk, &path, world.edition.unwrap_or(NEWEST_EDITION))?;
        let stamp = match read_json::<Stamp>(&disk, &path, STAMP)? {
            Some(stamp) if stamp.cluster == cluster && stamp.id == id => stamp,
            Some(Stamp { cluster, id, .. }) => return Err(DirectoryError::Foreign { path, id, cluster }),
            // The stamp is written before anything else, so it must exist.
            None if ["log", "peers.json", "store.redb"].iter().any(|name| path.join(name).exists()) => {
                return Err(DirectoryError::Lost(path.join(STAMP)));
            }
            None => {
                let (cluster, instance) = (cluster.to_string(), random_uuid());
                let edition = Edition::INITIAL.0;
                let stamp = Stamp { cluster, id, instance, edition, release: None, joined: None, keyed: false };
                write_json(&disk, STAMP, &stamp).map_err(io)?;
                stamp
            }
        };
        let peers = read_json(&disk, &path, PEERS)?.unwrap_or_default();
        let (instance, edition) = (stamp.instance.clone(), AtomicU32::new(stamp.edition));
        let keyed = AtomicBool::new(stamp.keyed);
        // Nothing depends on it, so an unreadable value counts as unknown.
        let backup = AtomicU64::new(read_json(&disk, &path, BACKUP).ok().flatten().unwrap_or_default());
        let (stamp, peers) = (Mutex::new(stamp), Mutex::new(peers));
        Ok(Directory { path, disk, instance, stamp, edition, keyed, backup, peers, lock })
    }

    /// The edition that the log or the store may need. The store's own edition is the same or follows (`upgrade`).
    pub(crate) fn edition(&self) -> u32 {
        self.edition.load(Ordering::Relaxed)
    }

    /// Records durably that the log or the store is about to need `edition`, so that no release that does not know it
    /// opens them.
    pub(crate) fn raise_edition(&self, edition: u32) -> io::Result<()> {
        let mut stamp = self.stamp.lock();
        if edition > stamp.edition {
            let new = stamp.clone().with_edition(edition);
            write_json(&self.disk, STAMP, &new)?;
            *stamp = new;
            self.edition.store(edition, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Whether the node had a cluster key when its data began.
    pub(crate) fn is_keyed(&self) -> bool {
        self.keyed.load(Ordering::Relaxed)
    }

    /// Records whether a node without data has a cluster key.
    pub(crate) fn note_key(&self, keyed: bool) -> Result<(), DirectoryError> {
        let mut stamp = self.stamp.lock();
        if keyed != stamp.keyed {
            let new = Stamp { keyed, ..stamp.clone() };
            write_json(&self.disk, STAMP, &new).map_err(|e| DirectoryError::Io(self.path.clone(), e))?;
            *stamp = new;
            self.keyed.store(keyed, Ordering::Relaxed);
        }
        Ok(())
    }

    /// The id of its disk and the random id of its cluster, if the node joined an existing cluster.
    pub(crate) fn joined(&self) -> Option<(u64, String)> {
        self.stamp.lock().joined.clone()
    }

    /// Records that a cluster that uses `edition` adds this node with its empty disk, and forgets the peers that it met
    /// before.
    pub(crate) fn join(&self, disk: u64, cluster: &str, edition: u32) -> io::Result<()> {
        let mut peers = self.peers.lock();
        write_json(&self.disk, PEERS, &BTreeMap::<u64, String>::new())?;
        peers.clear();
        drop(peers);
        let mut stamp = self.stamp.lock();
        let new = Stamp { joined: Some((disk, cluster.into())), ..stamp.clone() }.with_edition(edition);
        write_json(&self.disk, STAMP, &new)?;
        *stamp = new;
        self.edition.store(edition, Ordering::Relaxed);
        Ok(())
    }

    /// Whether a `join` that failed may have replaced the stamp on the disk.
    pub(crate) fn may_have_joined(&self) -> bool {
        !matches!(read_json(&self.disk, &self.path, STAMP), Ok(Some(Stamp { joined: None, .. })))
    }

    /// Gives the directory a new instance id and this cluster name, from its next opening on.
    pub(crate) fn renew(&self, cluster: &str) -> io::Result<()> {
        let stamp = self.stamp.lock().clone();
        write_json(&self.disk, STAMP, &Stamp { cluster: cluster.into(), instance: random_uuid(), ..stamp })
    }

    /// When this node's last backup began, in milliseconds since 1970.
    pub(crate) fn last_backup(&self) -> Option<u64> {
        Some(self.backup.load(Ordering::Relaxed)).filter(|at_ms| *at_ms > 0)
    }

    /// Records when a backup by this node began.
    pub(crate) fn note_backup(&self, at_ms: u64) -> io::Result<()> {
        // One at a time.
        let _stamp = self.stamp.lock();
        if at_ms > self.backup.fetch_max(at_ms, Ordering::Relaxed) {
            write_json(&self.disk, BACKUP, &at_ms)?;
        }
        Ok(())
    }

    /// Since when releases with a newer edition have opened this data of `edition`, in milliseconds since 1970: now, if
    /// this is the first time.
    pub(crate) fn outdated_since(&self, edition: u32, now_ms: u64) -> u64 {
        // Nothing depends on it, so an unreadable value counts as unknown.
        let noted: Option<(u32, u64)> = read_json(&self.disk, &self.path, OUTDATED).ok().flatten();
        if let Some((_, since_ms)) = noted.filter(|(of, _)| *of == edition) {
            return since_ms;
        }
        if let Err(error) = write_json(&self.disk, OUTDATED, &(edition, now_ms)) {
            tracing::warn!("cannot note since when an upgrade is under way: {error}");
        }
        now_ms
    }

    /// The directory's path.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// The open lock file; `None` if the directory is not in the file system.
    pub(crate) fn lock(&self) -> Option<&fs::File> {
        self.lock.as_ref()
    }

    /// The files in it.
    pub(crate) fn disk(&self) -> &Arc<dyn Disk> {
        &self.disk
    }

    /// Whether the node has met a peer, which may rely on its promises.
    pub(crate) fn has_met(&self) -> bool {
        !self.peers.lock().is_empty()
    }

    /// The random id of the directory.
    pub(crate) fn instance(&self) -> &str {
        &self.instance
    }

    /// Whether `instance` is the one known for the disk `id`; `None` if none is known.
    pub(crate) fn is_peer(&self, id: u64, instance: &str) -> Option<bool> {
        let peers = self.peers.lock();
        peers.get(&id).map(|known| known == instance)
    }

    /// Whether `instance` is the one known for the disk `id`; the first one seen is remembered on disk.
    pub(crate) fn know_peer(&self, id: u64, instance: &str) -> io::Result<bool> {
        let mut peers = self.peers.lock();
        if let Some(known) = peers.get(&id) {
            return Ok(known == instance || on(Mutant::IdTwice));
        }
        peers.insert(id, instance.into());
        let written = write_json(&self.disk, PEERS, &*peers);
        if written.is_err() {
            peers.remove(&id);
        }
        written.map(|()| true)
    }
}

/// Refuses a directory with an unknown edition. Other parts of its stamp may be unknown as well.
fn check_edition(disk: &Arc<dyn Disk>, path: &Path, known: u32) -> Result<(), DirectoryError> {
    let Ok(bytes) = read(disk, STAMP) else { return Ok(()) };
    let Ok(Checksummed { value, .. }) = serde_json::from_slice::<Checksummed<serde_json::Value>>(&bytes) else {
        return Ok(());
    };
    let edition =
        value["edition"].as_u64().and_then(|edition| u32::try_from(edition).ok()).unwrap_or(Edition::INITIAL.0);
    if edition <= known {
        return Ok(());
    }
    let release = value["release"].as_str().unwrap_or("a newer release").to_string();
    Err(DirectoryError::Newer { path: path.into(), edition, release, known })
}

/// The owner and state of a data directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Inspected {
    /// The cluster that it belongs to.
    pub cluster: String,
    /// The node that it belongs to.
    pub id: u64,
    /// Whether a process uses it.
    pub in_use: bool,
    /// Whether the node has never met a peer: if it has data, it is a cluster of one.
    pub alone: bool,
}

/// Reads the state of a node's data directory without changing it; `None` if no node has used it.
///
/// # Errors
/// It cannot be read.
pub fn inspect(path: &Path) -> Result<Option<Inspected>, DirectoryError> {
    let disk: Arc<dyn Disk> = Arc::new(RealDisk::new(path));
    check_edition(&disk, path, NEWEST_EDITION)?;
    let Some(Stamp { cluster, id, .. }) = read_json(&disk, path, STAMP)? else { return Ok(None) };
    let lock = fs::File::open(path.join("lock")).map_err(|e| DirectoryError::Io(path.into(), e))?;
    let in_use = rustix::fs::flock(&lock, rustix::fs::FlockOperation::NonBlockingLockShared).is_err();
    let alone = !path.join(PEERS).exists();
    Ok(Some(Inspected { cluster, id, in_use, alone }))
}

/// The parent directories whose entries have to be synced to create `path`.
fn naming(path: &Path) -> Vec<&Path> {
    let mut naming = Vec::new();
    for above in path.ancestors().skip(1) {
        naming.push(above);
        if above.exists() {
            break;
        }
    }
    naming
}

/// Creates the directory durably if it does not exist, and locks it.
fn make(path: &Path) -> Result<fs::File, DirectoryError> {
    let io = |e| DirectoryError::Io(path.to_path_buf(), e);
    let naming = naming(path);
    fs::create_dir_all(path).map_err(io)?;
    if !path.join(STAMP).exists() {
        // Only btrfs needs it, and has it.
        drop(ddb_disk::disable_copy_on_write(path));
    }
    naming.into_iter().try_for_each(sync_directory).map_err(io)?;
    let lock = fs::File::options().create(true).truncate(false).write(true).open(path.join("lock")).map_err(io)?;
    if rustix::fs::flock(&lock, rustix::fs::FlockOperation::NonBlockingLockExclusive).is_err() {
        return Err(DirectoryError::Locked(path.to_path_buf()));
    }
    Ok(lock)
}

fn read(disk: &Arc<dyn Disk>, name: &str) -> io::Result<Vec<u8>> {
    let file = disk.open(name)?;
    let mut bytes = vec![0; file.len()? as usize];
    file.read_at(0, &mut bytes)?;
    Ok(bytes)
}

pub(crate) fn read_json<T: Serialize + serde::de::DeserializeOwned>(
    disk: &Arc<dyn Disk>,
    path: &Path,
    name: &str,
) -> Result<Option<T>, DirectoryError> {
    match read(disk, name) {
        Ok(bytes) => read_checksummed(&bytes).map(Some).map_err(|why| DirectoryError::Damaged(path.join(name), why)),
        Err(e) if io::Error::kind(&e) == io::ErrorKind::NotFound => Ok(None),
        Err(e) => Err(DirectoryError::Io(path.join(name), e)),
    }
}

/// Makes renames and new files in a directory durable.
pub(crate) fn sync_directory(path: &Path) -> io::Result<()> {
    fs::File::open(path)?.sync_all()
}

#[cfg(test)]
mod tests;
