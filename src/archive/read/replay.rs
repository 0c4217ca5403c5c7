//! Rebuilds the store of one shard in a temporary directory, from a full copy and the log.

use std::path::Path;

use futures::{Stream, StreamExt as _, TryStreamExt as _, stream};
use tempfile::TempDir;

use super::catalog::Catalog;
use crate::error::{ArchiveError, Result};
use crate::storage::{Archive, CopyId, Object, Timeline};
use ddb_model::ShardPosition;
use ddb_replication::{LogReplayer, ReplayTarget};
use ddb_store::Store;

/// How many objects are fetched at once.
pub(super) const PARALLEL_READS: usize = 8;
/// The memory of the temporary store.
const STORE_BYTES: usize = 128 << 20;

/// Gets the name of a long step, and how many of its bytes are done.
pub type ReadProgress<'a> = &'a dyn Fn(&str, u64, u64);

/// What each replay of a command shares.
pub(super) struct Reader<'a> {
    pub(super) archive: &'a Archive,
    pub(super) catalog: &'a Catalog,
    pub(super) directory: &'a Path,
    pub(super) progress: ReadProgress<'a>,
}

pub(super) struct Replica {
    pub(super) store: Store,
    pub(super) replayer: LogReplayer,
    timeline: Timeline,
    _directory: TempDir,
}

impl Reader<'_> {
    fn fetch(&self, step: &'static str, objects: Vec<Object>) -> impl Stream<Item = Result<Vec<u8>>> + Unpin {
        let (mut done, total) = (0, objects.iter().map(|object| object.bytes).sum());
        let get = |object: Object| {
            let archive = self.archive.clone();
            tokio::spawn(async move { (archive.get(&object).await, object.bytes) })
        };
        stream::iter(objects).map(get).buffered(PARALLEL_READS).map(move |result| {
            let (data, bytes) = result?;
            (self.progress)(step, done, total);
            done += bytes;
            data
        })
    }

    pub(super) async fn load(&self, copy: CopyId) -> Result<Replica> {
        let directory = TempDir::new_in(self.directory)?;
        let store = Store::open(&directory.path().join("store"))?;
        store.set_memory(STORE_BYTES);
        let (mut receiver, mut parts) =
            (store.receive()?, self.fetch("loading the full copy", self.catalog.parts(copy)));
        while let Some(part) = parts.try_next().await? {
            receiver.write(&part)?;
        }
        store.install(receiver.finish()?)?;
        Ok(Replica {
            replayer: LogReplayer::new(store.clone())?,
            store,
            timeline: copy.timeline,
            _directory: directory,
        })
    }

    /// Applies the log up to an index, or to `stop` if that comes first.
    pub(super) async fn replay(&self, replica: &mut Replica, to: u64, stop: Option<ReplayTarget>) -> Result<()> {
        let mut log =
            self.fetch("replaying the changes", self.catalog.log(replica.timeline, replica.replayer.index, to));
        while let Some(entries) = log.try_next().await? {
            if replica.replayer.apply(&entries, to, stop).await? {
                return Ok(());
            }
        }
        match replica.replayer.index {
            index if index == to => Ok(()),
            index => Err(std::io::Error::other(format!("the archive's log ends at entry {index}, not {to}")).into()),
        }
    }

    /// Replays up to a point, and compares the result with what the `shards` of its manifest had then.
    pub(super) async fn reach(&self, replica: &mut Replica, point: &Object, shards: &[ShardPosition]) -> Result<()> {
        let timeline = replica.timeline;
        for shard in shards.iter().filter(|shard| shard.timeline == timeline) {
            self.replay(replica, shard.position.index, None).await?;
            if replica.store.view().checksum()? != shard.position.checksum {
                return Err(ArchiveError::Damaged(
                    point.name(),
                    "replaying up to it gives other data than the cluster had",
                ));
            }
        }
        Ok(())
    }
}
