//! Keeps a copy of a data directory from starting.
//!
//! The only voter of a shard has no peer that would refuse it, and its catalog leads to the other shards of the original.
//! So before it serves at a new address, it asks at its stored one whether the original still runs.
//!
//! A node with peers finds them at a new address only through its configuration (`addresses`), so that has to name one.

use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::{EntryPayload, RaftLogReader as _};
use tokio::time::timeout;

use super::copies::{COPY_FILE, IS_COPY, still_runs};
use super::dial::Dialer;
use super::handshake::Hello;
use crate::directory::{DirectoryError, read_json};
use crate::log::LogStore;
use crate::members::node_of;
use crate::raft::{Item, Membership, read_marks};
use crate::start::StartError;
use ddb_config::Config;
use ddb_model::{Code, Failure, MAIN, Members, Write, without_scheme};
use ddb_mutants::{Mutant, on};
use ddb_store::View;

/// How long the original may take to answer. It is asked only once, and may be busy.
const STARTUP_PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// How many log entries are read at once.
const SCAN_ENTRIES: u64 = 64;

/// What a data directory says about its group.
struct StoredGroup {
    list: Membership,
    /// The JSON of its `Members`.
    members: String,
    is_sharded: bool,
}

impl StoredGroup {
    fn address(&self, disk: u64) -> Option<&str> {
        self.list.nodes().find(|(own, _)| **own == disk).map(|(_, node)| node.addr.as_str())
    }

    /// Adds what the log has from index `next` on.
    async fn scan_log(&mut self, log: &mut LogStore, mut next: u64) -> Result<(), StartError> {
        while let entries = log.try_get_log_entries(next..next + SCAN_ENTRIES).await?
            && let Some(last) = entries.last()
        {
            next = last.log_id.index + 1;
            for entry in entries {
                match entry.payload {
                    EntryPayload::Membership(list) => self.list = Membership::new(Some(entry.log_id), list),
                    EntryPayload::Normal(batch) => batch.items().flatten().for_each(|item| self.observe(&item)),
                    EntryPayload::Blank => {}
                }
            }
        }
        Ok(())
    }

    fn observe(&mut self, item: &Item) {
        match item.proposal().map(|proposal| &proposal.write) {
            Some(Write::Shard(_)) => self.is_sharded = true,
            Some(Write::SetMembers { members, .. }) => self.members.clone_from(members),
            _ => {}
        }
    }
}

impl Dialer {
    /// Refuses a directory that was found to be a copy, now or before, or that only a copy would start with this configuration.
    #[crate::boxed]
    pub(crate) async fn check_not_copy(
        &self,
        config: &Config,
        view: View,
        mut log: LogStore,
    ) -> Result<(), StartError> {
        let (applied, list) = read_marks(&view.marks())?;
        let is_sharded = config.shard != MAIN || view.shard().is_some();
        let mut stored = StoredGroup { list, members: view.members()?.1, is_sharded };
        if stored.address(self.id()) != self.own_address() {
            stored.scan_log(&mut log, applied.map_or(0, |applied| applied.index + 1)).await?;
        }
        self.is_sharded.store(stored.is_sharded, Ordering::Relaxed);
        let why = match read_json(self.directory.disk(), self.directory.path(), COPY_FILE)? {
            None => self.probe_original(&stored).await.inspect(|why| self.end_as_copy(why)),
            why => why,
        };
        let error = why.map(|why| self.copy_error(why)).or_else(|| self.moved_alone(config, &stored));
        error.map_or(Ok(()), |error| Err(error.into()))
    }

    /// The error if this node has a new address, and `config` names none of the other members.
    fn moved_alone(&self, config: &Config, stored: &StoredGroup) -> Option<DirectoryError> {
        let (node, old, new) = (node_of(self.id()), stored.address(self.id())?, self.own_address()?);
        let others = || stored.list.nodes().map(|(disk, _)| node_of(*disk)).filter(|other| *other != node);
        let names_member = config.join.is_some() || others().any(|other| config.node(other).is_some());
        if without_scheme(old) == without_scheme(new) || names_member || others().next().is_none() {
            return None;
        }
        let why = format!(
            "node {node} was at {old} and is now at {new}, and its configuration names no other member of its cluster"
        );
        let copy_hint = match stored.is_sharded {
            true => "To copy a cluster with shards, restore a backup into a new one".into(),
            false => format!("To use a copy by itself, run: ddb recover --id {node} --fork"),
        };
        Some(DirectoryError::MovedAlone { why, copy_hint })
    }

    /// Why this is a copy, if it is the only voter of a shard and the original answers.
    async fn probe_original(&self, stored: &StoredGroup) -> Option<String> {
        let (node, old, new) = (node_of(self.id()), stored.address(self.id())?, self.own_address()?);
        let is_only_voter = stored.list.membership().voter_ids().eq([self.id()]);
        if old == new || !stored.is_sharded || !is_only_voter || on(Mutant::ShardCopyServes) {
            return None;
        }
        let cluster_id = serde_json::from_str::<Members>(&stored.members).ok().map(|members| members.cluster);
        let hello = Hello { address: None, expects: Some(node), seen_at: Some(new.into()), cluster_id, ..self.hello() };
        let refusal = timeout(STARTUP_PROBE_TIMEOUT, self.knock_as(old, hello)).await.ok()?.err()?;
        (refusal.hint.as_deref() == Some(IS_COPY)).then(|| still_runs(node, old, new))
    }

    /// Refuses a node that asks for itself, with the hint `IS_COPY` if this is its original. A node that has only taken
    /// over its address raises no alarm.
    pub(super) fn answer_startup_probe(&self, hello: &Hello) -> Result<(), Failure> {
        let node = node_of(hello.id);
        let Some(new) = hello.seen_at.as_deref().filter(|_| hello.expects == Some(node)) else { return Ok(()) };
        if hello.instance != self.directory.instance() {
            return Err(Failure::new(Code::Forbidden, format!("node {node} does not run here any more")));
        }
        let why = still_runs(node, self.own_address().unwrap_or_default(), new);
        self.note_probe(hello);
        self.complain_of(hello.id, &why);
        Err(Failure::new(Code::Forbidden, why).hint(IS_COPY))
    }
}
