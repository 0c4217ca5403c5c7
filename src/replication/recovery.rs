//! Recovery after the permanent loss of a majority: the data of one remaining node becomes a cluster of one.
//!
//! It works on a copy of the data directory, which replaces the original at the very end. The whole log of the copy is
//! applied, including entries that no majority confirmed. The disk and the cluster get new ids, so that former members
//! are refused afterwards. A fork of a copied directory also forgets the old ids.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt as _, chown};
use std::path::{Path, PathBuf};

use futures::stream;
use openraft::storage::{RaftLogStorage as _, RaftStateMachine as _};
use openraft::{BasicNode, EntryPayload, RaftLogReader as _};

use super::applier::Applier;
use super::consistency::hashes::ReplicaHashes;
use super::directory::{Directory, DirectoryError, sync_directory};
use super::encoding::Encoded;
use super::members::disk_ids::{disk_of, node_of};
use super::peer::copies::COPY_FILE;
use super::snapshot::read_marks;
use super::start::{StartError, open_files};
use super::types::{LogId, Membership};
use ddb_config::Config;
use ddb_model::{Members, NEWEST_EDITION, Proposal, RestoreStep, ShardStep, Write};
use ddb_store::{RaftMetadata, Store};
use ddb_world::{World, random_uuid};

/// The suffix of the copy until it replaces the original directory.
const COPY: &str = "recovering";
/// The suffix of the original directory afterwards.
const BEFORE: &str = "before-recovery";

/// The revisions of a shard have gaps and can outrun the clock, so a recovery skips this many.
const SHARD_REVISION_LEAD: u64 = 1 << 40;

/// A prepared cluster of one that is not in place yet. Dropping it removes the copy.
pub struct Recovery {
    /// The revision of the data.
    pub revision: u64,
    /// The time of the last write, if the log has it: milliseconds since 1970, UTC.
    pub time_ms: Option<u64>,
    /// The term and the index of the last entry of the log. Of two logs, the one where this is greater has every write
    /// that was acknowledged and is in either.
    pub last_log_entry: (u64, u64),
    /// The ids of the voters; two sets if their change was not complete.
    pub voters: Vec<BTreeSet<u64>>,
    /// The addresses of all members by id, as the cluster stored them.
    pub members: BTreeMap<u64, String>,
    /// The path of the data directory.
    path: PathBuf,
    copy: PathBuf,
    /// The lock on the directory, so that no node uses it.
    _lock: Directory,
}

impl Recovery {
    /// Prepares a cluster of one from a copy of the data of node `id`, which must not be running.
    ///
    /// # Errors
    /// The data cannot be read or copied.
    pub async fn prepare(config: &Config, id: u64) -> Result<Recovery, StartError> {
        Recovery::prepare_as(config, id, None).await
    }

    /// As `prepare`; with `fork`, the result is an unrelated cluster of that name.
    #[doc(hidden)]
    pub async fn prepare_as(config: &Config, id: u64, fork: Option<&str>) -> Result<Recovery, StartError> {
        let world = World::default();
        let name = format!("node-{id}");
        let path = config.data_dir.join(&name);
        if !path.exists() {
            let gone = io::Error::new(io::ErrorKind::NotFound, "there is no such directory");
            return Err(DirectoryError::Io(path, gone).into());
        }
        let lock = Directory::open(&world, &config.data_dir, &config.cluster, id)?;
        let copy = config.data_dir.join(format!("{name}.{COPY}"));
        let failed = |e: io::Error| StartError::Directory(DirectoryError::Io(copy.clone(), e));
        if copy.exists() {
            fs::remove_dir_all(&copy).map_err(failed)?;
        }
        copy_all(&path, &copy.join(&name)).map_err(failed)?;
        let (revision, last_log_entry) = (0, (0, 0));
        let (voters, members, time_ms) = Default::default();
        let mut recovery = Recovery {
            revision,
            time_ms,
            last_log_entry,
            voters,
            members,
            path: path.clone(),
            copy: copy.clone(),
            _lock: lock,
        };
        let directory = Directory::open(&world, &copy, &config.cluster, id)?;
        Survivor {
            revision: recovery.revision,
            time_ms: recovery.time_ms,
            last_log_entry: recovery.last_log_entry,
            voters: recovery.voters,
            members: recovery.members,
        } = convert(&world, &directory, config, id, fork.is_some()).await?;
        fork.map_or(Ok(()), move |cluster| directory.renew(cluster)).map_err(failed)?;
        // The command may be run by root, and the node by a user of its own.
        give_to_owner(&copy.join(&name), &fs::metadata(&path).map_err(failed)?).map_err(failed)?;
        Ok(recovery)
    }

    /// Makes node `id` a cluster of one in place and without any check, for a world with a disk of its own.
    ///
    /// # Errors
    /// The data cannot be read or written.
    pub async fn in_place(world: &World, config: &Config, id: u64) -> Result<(), StartError> {
        let directory = Directory::open(world, &config.data_dir, &config.cluster, id)?;
        convert(world, &directory, config, id, false).await.map(drop)
    }

    /// Replaces the data directory by the prepared one; returns the new path of the old data.
    ///
    /// # Errors
    /// A directory cannot be renamed.
    pub fn finish(self) -> io::Result<PathBuf> {
        let kept = free_name(&self.path);
        let name = self.path.file_name().unwrap_or_default();
        fs::rename(&self.path, &kept)?;
        fs::rename(self.copy.join(name), &self.path)?;
        self.path.parent().map_or(Ok(()), sync_directory)?;
        Ok(kept)
    }
}

impl Drop for Recovery {
    fn drop(&mut self) {
        // If this fails, the next recovery removes it.
        let _ = fs::remove_dir_all(&self.copy);
    }
}

/// What the remaining node had; `Recovery` explains the fields.
struct Survivor {
    revision: u64,
    time_ms: Option<u64>,
    last_log_entry: (u64, u64),
    voters: Vec<BTreeSet<u64>>,
    members: BTreeMap<u64, String>,
}

#[crate::boxed]
async fn convert(
    world: &World,
    directory: &Directory,
    config: &Config,
    id: u64,
    is_fork: bool,
) -> Result<Survivor, StartError> {
    let (store, mut log) = open_files(directory)?;
    let (applied, _) = read_marks(&store.marks())?;
    let entries = log.try_get_log_entries(applied.map_or(0, |applied| applied.index + 1)..).await?;
    let time = |entry: &super::types::Entry| match &entry.payload {
        EntryPayload::Normal(batch) => batch.at_ms,
        _ => None,
    };
    let time_ms = log.try_get_log_entries(..).await?.iter().rev().find_map(time);
    let mut applier = Applier::new(id, store.clone(), tokio::sync::watch::Sender::new(0), ReplicaHashes::default());
    applier.apply(stream::iter(entries.into_iter().map(|entry| Ok((entry, None))))).await?;
    if is_fork && store.view().shard().is_some() {
        return Err(StartError::Sharded("a cluster with shards cannot be forked; restore a backup into a new cluster"));
    }
    let (applied, list) = read_marks(&store.marks())?;
    let empty = || io::Error::new(io::ErrorKind::InvalidData, "the node has no data");
    let last = applied.ok_or_else(empty)?;
    let (revision, last_log_entry) = (store.view().revision(), (last.committed_leader_id().term, last.index));
    let nodes = |disks: &BTreeSet<u64>| disks.iter().copied().map(node_of).collect();
    let voters = list.membership().get_joint_config().iter().map(nodes).collect();
    let members: BTreeMap<u64, String> = list.nodes().map(|(disk, node)| (node_of(*disk), node.addr.clone())).collect();
    // A node that joined with `--join` need not be in any configuration.
    let address = config.node(id).map(|node| node.address.clone()).or_else(|| members.get(&id).cloned());
    let address = address.unwrap_or_default();
    let (disk, cluster) = found_anew(&store, &list, last, id, &address, is_fork, world.clock.now_ms())?;
    store.checkpoint()?;
    log.purge(last).await?;
    directory.join(disk, &cluster, NEWEST_EDITION)?;
    Ok(Survivor { revision, time_ms, last_log_entry, voters, members })
}

/// Makes node `id` the only member of a new cluster, with writes that only take effect here. Returns the ids of its
/// disk and of the cluster.
fn found_anew(
    store: &Store,
    list: &Membership,
    last: LogId,
    id: u64,
    address: &str,
    is_fork: bool,
    at_ms: u64,
) -> Result<(u64, String), StartError> {
    let odd = |e: serde_json::Error| io::Error::new(io::ErrorKind::InvalidData, e);
    let (version, json) = store.view().members()?;
    let mut members: Members =
        if version == 0 { Members::default() } else { serde_json::from_str(&json).map_err(odd)? };
    members.removed.extend(list.nodes().map(|(disk, _)| *disk));
    let count = members.disks.entry(id).or_default();
    *count += 1;
    let disk = disk_of(id, *count);
    members.former.insert(std::mem::take(&mut members.cluster));
    (members.cluster, members.change, members.preferred, members.held_until_ms) = (random_uuid(), None, None, None);
    if is_fork {
        members = Members { cluster: members.cluster, disks: members.disks, ..Members::default() };
    }
    let is_sharded = store.view().shard().is_some();
    let lead = if is_sharded { store.view().revision() + SHARD_REVISION_LEAD } else { 0 };
    let writes = [
        Write::RaiseEdition { to: NEWEST_EDITION },
        // Clients of the former cluster must not mistake new revisions for old ones.
        Write::Restore(RestoreStep::Begin { least: lead.max(at_ms * 1_000) }),
        // Its watchers may have changes that are lost, so they must not continue.
        Write::TrimHistory { through: u64::MAX },
        Write::SetMembers { after: version, members: serde_json::to_string(&members).map_err(odd)? },
    ];
    let nodes: BTreeMap<u64, BasicNode> = [(disk, BasicNode::new(address))].into();
    let alone = openraft::Membership::new(vec![[disk].into()], nodes).map_err(|e| StartError::Raft(e.to_string()))?;
    let alone = Membership::new(Some(last), alone);
    let marks = RaftMetadata { applied: None, membership: Some(serde_json::to_vec(&Encoded(&alone)).map_err(odd)?) };
    let mark = is_sharded.then(|| Write::Shard(ShardStep::Recover(members.cluster.clone())));
    for write in writes.into_iter().chain(mark) {
        let proposal = Proposal { write, key: None, at_ms };
        if let Some(Err(refusal)) = store.apply(&[proposal], marks.clone())?.pop() {
            return Err(StartError::Raft(refusal.to_string()));
        }
    }
    Ok((disk, members.cluster))
}

/// Gives everything in a directory the owner and group of the original.
fn give_to_owner(path: &Path, original: &fs::Metadata) -> io::Result<()> {
    let own = fs::symlink_metadata(path)?;
    if own.is_dir() {
        fs::read_dir(path)?.try_for_each(|entry| give_to_owner(&entry?.path(), original))?;
    }
    if (own.uid(), own.gid()) == (original.uid(), original.gid()) {
        return Ok(());
    }
    chown(path, Some(original.uid()), Some(original.gid()))
}

/// Copies a directory recursively, except for its lock and its mark as a copy, and syncs the copy to disk.
fn copy_all(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    fs::set_permissions(to, fs::metadata(from)?.permissions())?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let copy = to.join(entry.file_name());
        let kind = entry.file_type()?;
        if kind.is_dir() {
            copy_all(&entry.path(), &copy)?;
        // The node creates a new lock and a new local socket.
        } else if kind.is_file() && entry.file_name() != "lock" && entry.file_name() != COPY_FILE {
            fs::copy(entry.path(), &copy)?;
            fs::File::open(&copy)?.sync_all()?;
        }
    }
    sync_directory(to)
}

/// An unused path next to `path`.
fn free_name(path: &Path) -> PathBuf {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let numbered = |number| path.with_file_name(format!("{name}.{BEFORE}-{number}"));
    (1..).map(numbered).find(|path| !path.exists()).unwrap_or_else(|| numbered(0))
}
