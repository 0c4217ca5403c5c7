//! Tells a node that has moved from a copy of its data directory: two processes must never act as one disk.
//!
//! A process announces one address for as long as it runs. So if a disk appears with a new address while it still
//! announces another one at its old place, the newcomer is a copy. Peers remember nothing of that; the copy does.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::join_all;
use http::HeaderMap;
use tokio::time::timeout;

use super::addresses::NonMember;
use super::dial::Dialer;
use super::handshake::Hello;
use crate::directory::{DirectoryError, write_json};
use crate::health::{Cause, NODE_COPIED};
use crate::members::node_of;
use ddb_model::{Code, Contact, Failure};

/// The hint by which a copy recognizes its refusal.
pub(super) const IS_COPY: &str = "two processes have the same data directory";

/// The file in the directory of a refused copy, with the reason.
pub(crate) const COPY_FILE: &str = "copy.json";

/// How long the old address may take to answer. A real move waits for this if its old machine is gone.
pub(crate) const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

impl Dialer {
    /// Refuses a peer at a new address while another process answers as its disk at the old one.
    #[crate::boxed]
    pub(crate) async fn check_address(&self, headers: &HeaderMap) -> Result<(), Failure> {
        let Some(hello) = Hello::read(headers).filter(|hello| !hello.waits) else { return Ok(()) };
        let is_same_disk = self.directory.is_peer(hello.id, &hello.instance) != Some(false);
        let Some(address) = hello.address.as_ref().filter(|_| is_same_disk) else { return Ok(()) };
        let (disk, instance) = (hello.id, &hello.instance);
        let probes = self.book.former_addresses(disk, address).into_iter().map(|old| async move {
            // Without an address, the other side has nothing to probe in turn.
            let (expects, seen_at) = (Some(node_of(disk)), Some(address.clone()));
            let probe = self.knock_as(&old, Hello { address: None, expects, seen_at, ..self.hello() });
            let other = Hello::read(timeout(PROBE_TIMEOUT, probe).await.ok()?.ok()?.headers())?;
            (other.id == disk && other.instance == *instance && other.address.as_ref() != Some(address)).then_some(old)
        });
        let Some(old) = join_all(probes).await.into_iter().flatten().next() else { return Ok(()) };
        let node = node_of(disk);
        let why = still_runs(node, &old, address);
        self.book.record_contact(NonMember::Copy, node, address);
        self.complain_of(disk, &why);
        Err(Failure::new(Code::Forbidden, why).hint(IS_COPY))
    }

    /// Learns of its own copy from a probe. Copies of a whole cluster refuse each other, so nobody else may meet them.
    pub(super) fn note_probe(&self, hello: &Hello) {
        let node = node_of(self.id());
        let other = hello.seen_at.as_deref().filter(|address| Some(*address) != self.own_address());
        if let Some(address) = other.filter(|_| hello.expects == Some(node) && !self.waits()) {
            self.book.record_contact(NonMember::Copy, node, address);
        }
    }

    /// Ends this node for good, unless it is at its own stored address: the peer's list of members may be outdated.
    pub(super) fn end_as_copy(&self, why: &str) {
        if self.book.stored_address(self.id()).as_deref() == self.own_address() {
            return;
        }
        self.removed.send_if_modified(|removed| {
            let is_first = removed.is_none();
            if is_first {
                if let Err(error) = write_json(self.directory.disk(), COPY_FILE, &why) {
                    tracing::error!("cannot write {COPY_FILE}: {error}");
                }
                *removed = Some(self.copy_error(why.into()).to_string());
            }
            is_first
        });
    }

    /// The alarms about the copies that were refused lately.
    pub(crate) fn copy_alarms(&self, is_sharded: bool) -> impl Iterator<Item = Cause> {
        let copies = self.book.non_members(NonMember::Copy).into_iter();
        // One that has moved in since is no copy any more.
        copies.filter(|copy| copy.address != self.address(self.book.disk(copy.id))).map(move |Contact { id, address, .. }| {
            let admitted = self.address(self.book.disk(id));
            let message = format!("two processes have the data of node {id}: {admitted} takes part, {address} was refused");
            let instead = if is_sharded {
                "To copy a cluster with shards, restore a backup into a new one".into()
            } else {
                format!(
                    "To make that a cluster of its own, give it a config.json with only new addresses, and run there: \
                     ddb recover --id {id} --fork"
                )
            };
            Cause::new(NODE_COPIED, id, message, format!("stop whichever is the copy. {instead}"))
        })
    }

    pub(super) fn copy_error(&self, why: String) -> DirectoryError {
        let file = self.directory.path().join(COPY_FILE);
        match self.is_sharded.load(Ordering::Relaxed) {
            true => DirectoryError::ShardCopy(why, file),
            false => DirectoryError::Copy { why, node: node_of(self.id()), file },
        }
    }
}

pub(super) fn still_runs(node: u64, old: &str, new: &str) -> String {
    format!("node {node} still runs at {old}, so the data directory at {new} is a copy")
}
