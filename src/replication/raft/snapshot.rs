//! Raft's snapshots: builds one as a checkpoint of the store, and installs one that the leader has sent.

use std::io;
use std::sync::Arc;

use openraft::storage::RaftSnapshotBuilder;
use tokio::sync::Notify;

use super::encoding::Encoded;
use super::types::{LogId, Membership, SnapshotMeta, TypeConfig};
use crate::log::io_error;
use ddb_store::{RaftMetadata, ReceivedStores, StoreError, StoreViews, Stores};

/// openraft's snapshot: a view to be sent, or a snapshot that was received.
pub(crate) enum SnapshotData {
    /// Consistent views of this node's stores.
    Views(StoreViews),
    /// A complete snapshot from the leader, not yet installed.
    Received(Box<ReceivedStores>),
}

pub(crate) type Snapshot = openraft::type_config::alias::SnapshotOf<TypeConfig, SnapshotData>;

/// The log id and membership in a store's Raft metadata.
pub(crate) fn read_marks(marks: &RaftMetadata) -> io::Result<(Option<LogId>, Membership)> {
    let applied = marks.applied.as_deref().map(postcard::from_bytes::<Encoded<LogId>>).transpose();
    let membership = marks.membership.as_deref().map(serde_json::from_slice::<Encoded<Membership>>).transpose();
    let (applied, membership) = (applied.map_err(io_error)?, membership.map_err(io_error)?);
    Ok((applied.map(|Encoded(id)| id), membership.map(|Encoded(members)| members).unwrap_or_default()))
}

/// The index of the last applied entry in them; 0 if there is none.
pub(crate) fn applied_index(marks: &RaftMetadata) -> io::Result<u64> {
    Ok(read_marks(marks)?.0.map_or(0, |applied| applied.index))
}

fn snapshot_meta(marks: &RaftMetadata) -> io::Result<SnapshotMeta> {
    let (last_log_id, last_membership) = read_marks(marks)?;
    Ok(SnapshotMeta { last_log_id, last_membership })
}

pub(crate) fn snapshot_of(views: StoreViews) -> io::Result<Snapshot> {
    Ok(Snapshot { meta: snapshot_meta(&views.default.marks())?, snapshot: SnapshotData::Views(views) })
}

/// Converts a received snapshot for openraft.
pub(crate) fn received_snapshot(received: ReceivedStores) -> io::Result<Snapshot> {
    Ok(Snapshot { meta: snapshot_meta(received.marks())?, snapshot: SnapshotData::Received(Box::new(received)) })
}

pub(crate) fn install(stores: &Stores, snapshot: SnapshotData, index: u64) -> Result<(), StoreError> {
    let received = match snapshot {
        SnapshotData::Received(received) => *received,
        SnapshotData::Views(views) => {
            let mut receiver = stores.receive()?;
            for chunk in views.export() {
                receiver.write(&chunk?)?;
            }
            receiver.finish()?
        }
    };
    stores.install(received, index)
}

/// openraft's snapshot builder: makes the store durable, so that the log can be purged up to that point.
pub(crate) struct Checkpointer(pub(crate) Stores, pub(crate) Arc<Notify>);

impl RaftSnapshotBuilder<TypeConfig> for Checkpointer {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let stores = self.0.clone();
        let marks = match ddb_world::spawn_low_priority(move || stores.checkpoint()).await.map_err(io_error)? {
            Ok(marks) => marks,
            // A full disk is not fatal: the log cannot be purged until there is space.
            Err(full @ StoreError::NoSpace { .. }) => {
                tracing::debug!("the log is not purged: {full}");
                self.0.default_store().durable_marks()
            }
            Err(e) => return Err(io_error(e)),
        };
        let meta = snapshot_meta(&marks)?;
        tracing::debug!("the store is on disk up to log index {}", meta.last_log_id.map_or(0, |id| id.index));
        self.1.notify_one();
        let stores = self.0.clone();
        let views = ddb_world::spawn_blocking(move || stores.views()).await.map_err(io_error)?;
        // The views may be newer than the metadata, which only says how far the log may be purged;
        // `get_current_snapshot` makes the snapshots for peers.
        Ok(Snapshot { meta, snapshot: SnapshotData::Views(views) })
    }
}
