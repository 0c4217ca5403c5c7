//! What operators see of a node's open transactions, and how these end when they say so or the node stops.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::open_transactions::Entry;
use crate::state::Service;
use ddb_model::{Actor, DEFAULT_DATABASE_ID, Principal};
use ddb_protocol::{LockStatus, TransactionInfo, TransactionList, TransactionNode};
use ddb_replication::{AlarmCode, AlarmReport};
use ddb_shards::NodeId;

const BLOCKING_ALARM_TIME: Duration = Duration::from_secs(30);
/// How long a stopping node waits for its transactions, and how often it looks.
const MAX_FINISH_TIME: Duration = Duration::from_secs(10);
const FINISH_INTERVAL: Duration = Duration::from_millis(20);
/// A stopping node also waits for the streams that were used this recently.
const ACTIVE_STREAM_TIME: Duration = Duration::from_secs(3);

impl Service {
    pub(crate) fn user_of(&self, actor: &Actor) -> Option<String> {
        self.group.access().principal(actor).as_ref().and_then(Principal::user).map(String::from)
    }

    fn pool_filler(&self) -> Option<Option<String>> {
        self.transactions.evictions().recent().or_else(|| self.node.streams.evictions.recent())
    }

    /// The transactions that run on this node.
    pub fn list_transactions(&self) -> TransactionList {
        let node = self.group.id();
        let transactions: Vec<_> = self.transactions.all().values().filter_map(|entry| describe(entry, node)).collect();
        let queued = transactions.iter().filter(|transaction| transaction.lock == LockStatus::Waiting).count();
        let waiting = (queued + self.group.blocked_writes()) as u64;
        TransactionList {
            transactions,
            nodes: vec![TransactionNode { node, waiting, filled_by: self.pool_filler().flatten() }],
        }
    }

    /// Rolls back the transaction with this id in the list. False if it is not open here, or its commit has begun.
    /// Only an admin of the cluster may do that in `default`, and finds those of all databases there.
    pub fn abort_transaction(&self, id: &str) -> bool {
        let found = self
            .transactions
            .of_node()
            .into_iter()
            .filter(|((database, _), _)| self.name.is_none() || *database == self.group.database_id())
            .find(|(_, entry)| entry.name == id && entry.activity.lock().relay.is_none());
        found.is_some_and(|(key, _)| self.transactions.terminate_any(key, "an admin has ended it"))
    }

    /// Updates the alarms and the metric of open transactions.
    pub(crate) fn report_transactions(&self) {
        let (node, entries) = (self.group.id(), self.transactions.of_node());
        metrics::gauge!("ddb_open_transactions").set(entries.len() as f64);
        let blocking = entries.iter().find_map(|((database, _), entry)| {
            let activity = entry.activity.lock();
            // Every user can read alarms, also one who may not know of that database.
            let place = if *database == DEFAULT_DATABASE_ID { "" } else { " in its named database" };
            (activity.lock == LockStatus::Held && activity.blocking_time >= BLOCKING_ALARM_TIME).then(|| AlarmReport {
                node,
                message: format!(
                    "a transaction on node {node} has kept others waiting for {} s",
                    activity.blocking_time.as_secs()
                ),
                hint: format!("see it with ddb txn list{place}, and end it with: ddb txn abort {}", entry.name),
            })
        });
        self.group.report_alarms(AlarmCode::TransactionBlocking, blocking.as_slice());
        let full = self.pool_filler().map(|_| AlarmReport {
            node,
            message: format!("node {node} has run out of room for open transactions or streams"),
            hint: "find the client that leaves them open with: ddb txn list".into(),
        });
        self.group.report_alarms(AlarmCode::PoolFull, full.as_slice());
    }

    /// The node that gets new transactions and streams in place of this one, which is about to stop.
    pub(crate) async fn successor(&self) -> Option<NodeId> {
        if !self.group.is_ending() {
            return None;
        }
        self.group.successor().await.map(|node| NodeId { node, ..self.shards.node_id() })
    }

    fn has_active_clients(&self) -> bool {
        let is_active = |entry: &Entry| entry.idle().is_none_or(|idle| idle < self.idle_lock_timeout());
        self.transactions.of_node().values().any(|entry| is_active(entry))
            || self.node.streams.was_used_within(ACTIVE_STREAM_TIME)
    }

    /// Serves for `time` before the node stops, and longer for active transactions. Returns whether another node leads.
    #[crate::boxed]
    pub async fn drain(&self, time: Duration) -> bool {
        let deadline = Instant::now() + MAX_FINISH_TIME;
        let another_leads = !time.is_zero() && self.group.drain(time).await;
        if !self.has_active_clients() {
            return another_leads;
        }
        tracing::info!("waiting for open transactions, unless a second signal comes");
        let finished = async {
            while self.has_active_clients() {
                sleep(FINISH_INTERVAL).await;
            }
        };
        tokio::select! {
            biased;
            another_leads = self.group.drain(deadline.saturating_duration_since(Instant::now())) => another_leads,
            () = finished => self.group.drain(Duration::ZERO).await,
        }
    }
}

/// `None` if this node only relays its requests.
fn describe(entry: &Entry, node: u64) -> Option<TransactionInfo> {
    let (is_idle, activity) = (entry.idle().is_some(), entry.activity.lock());
    activity.relay.is_none().then(|| TransactionInfo {
        id: entry.name.clone(),
        node,
        user: entry.user.clone(),
        client: entry.origin.to_string(),
        lock: activity.lock,
        age_ms: entry.began.elapsed().as_millis() as u64,
        idle_ms: if is_idle { activity.last_statement.elapsed().as_millis() as u64 } else { 0 },
        tables: activity.tables.clone(),
        waiters: 0,
    })
}
