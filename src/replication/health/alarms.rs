//! Alarms: conditions that need attention although the cluster may serve requests.
//!
//! They are computed from the last reports of the peers, so a request for them waits for no peer. Each clears when its
//! cause is gone. `report` says which of them affect whether the cluster is `healthy`.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;

use super::external_alarms::ExternalAlarms;
use super::progress::{mark_stalled, stall_alarm};
use super::report::tolerates;
use crate::group_state::GroupState;
use crate::peer::NonMember;
use ddb_config::{NODES, master, outdated_nodes};
use ddb_model::{Alarm, Contact, EXPIRY_OVERDUE, FILES_LOST, NodeStatus, OTHER_CLUSTER, utc};

/// How long an upgrade may stay unfinished before there is an alarm, in milliseconds: seven days.
const UPGRADE_TIME: u64 = 7 * 24 * 3_600_000;

pub(crate) const NODE_COPIED: &str = "node_copied";
pub(crate) const DISK_FULL: &str = "disk_full";
pub(crate) const KEY_UNUSABLE: &str = "key_unusable";

/// The codes of the alarms that come with a node's status.
const REPORTED: [&str; 6] = [DISK_FULL, FILES_LOST, OTHER_CLUSTER, NODE_COPIED, KEY_UNUSABLE, EXPIRY_OVERDUE];

/// The cause of an alarm.
pub(crate) struct Cause {
    /// The kind of alarm, for programs.
    pub(crate) code: &'static str,
    /// The node that it concerns.
    pub(crate) node: u64,
    /// When it began, in milliseconds since 1970, if that is known better than from when it was first noticed.
    pub(crate) since_ms: Option<u64>,
    /// The facts, in one sentence.
    pub(crate) message: String,
    /// What to do.
    pub(crate) hint: String,
}

impl Cause {
    pub(crate) fn new(code: &'static str, node: u64, message: String, hint: impl Into<String>) -> Cause {
        Cause { code, node, since_ms: None, message, hint: hint.into() }
    }

    fn reported(alarm: &Alarm) -> Option<Cause> {
        let code = REPORTED.into_iter().find(|code| *code == alarm.code)?;
        Some(Cause::new(code, alarm.node, alarm.message.clone(), &alarm.hint))
    }

    fn into_alarm(self, since_ms: u64) -> Alarm {
        let since = utc(i128::from(since_ms) * 1_000_000).unwrap_or_default();
        Alarm { code: self.code.into(), node: self.node, since, message: self.message, hint: self.hint }
    }
}

/// The data for alarms, and the current ones.
pub(crate) struct Alarms {
    /// The last status of each other node; `None` if it did not answer.
    peers: Mutex<BTreeMap<u64, Option<NodeStatus>>>,
    /// When each alarm began, by code and node; `None` if it has cleared.
    raised: Mutex<BTreeMap<(&'static str, u64), Option<u64>>>,
    /// Since when this node's release knows a newer edition than its data.
    upgrading_ms: Option<u64>,
    pub(crate) external: ExternalAlarms,
}

impl Alarms {
    pub(crate) fn new(upgrading_ms: Option<u64>) -> Alarms {
        Alarms { peers: Mutex::default(), raised: Mutex::default(), upgrading_ms, external: ExternalAlarms::default() }
    }

    /// Records the status of another node.
    pub(crate) fn heard(&self, node: u64, status: Option<NodeStatus>) {
        self.peers.lock().insert(node, status);
    }

    /// Forgets a node that is no longer a member.
    pub(crate) fn forget(&self, node: u64) {
        self.peers.lock().remove(&node);
    }

    /// Whether a peer answered the last time that it was asked.
    pub(crate) fn answers(&self, node: u64) -> bool {
        self.peers.lock().get(&node).is_some_and(Option::is_some)
    }

    /// Whether a leader of this term or a later one has reported that it cannot replicate to a node.
    pub(crate) fn is_stalled(&self, node: u64, term: u64) -> bool {
        let peers = self.peers.lock();
        peers.values().flatten().any(|peer| peer.term >= Some(term) && peer.stalled.contains(&node))
    }

    /// The alarms for the current causes; also remembers when they began and updates the metrics.
    fn raise(&self, causes: Vec<Cause>, now_ms: u64) -> Vec<Alarm> {
        let mut raised = self.raised.lock();
        let current: BTreeSet<_> = causes.iter().map(|cause| (cause.code, cause.node)).collect();
        for (key, since) in raised.iter_mut().filter(|(key, since)| since.is_some() && !current.contains(key)) {
            *since = None;
            gauge(*key, 0);
        }
        let alarm = |cause: Cause| {
            let since = raised.entry((cause.code, cause.node)).or_default();
            let since_ms = cause.since_ms.or(*since).unwrap_or(now_ms);
            *since = Some(since_ms);
            gauge((cause.code, cause.node), 1);
            cause.into_alarm(since_ms)
        };
        causes.into_iter().map(alarm).collect()
    }
}

/// Adds a cause, unless there is one with its code and node.
fn push_new(causes: &mut Vec<Cause>, cause: Cause) {
    if causes.iter().all(|known| (known.code, known.node) != (cause.code, cause.node)) {
        causes.push(cause);
    }
}

fn gauge((code, node): (&'static str, u64), value: u8) {
    metrics::gauge!("ddb_alarm", "code" => code, "node" => node.to_string()).set(f64::from(value));
}

impl GroupState {
    /// The current alarms.
    pub(crate) fn alarms(&self) -> Vec<Alarm> {
        let peers = self.alarms.peers.lock().clone();
        let silent: BTreeSet<u64> = peers.iter().filter(|(_, said)| said.is_none()).map(|(id, _)| *id).collect();
        let said: BTreeMap<u64, &NodeStatus> =
            peers.iter().filter_map(|(id, said)| Some((*id, said.as_ref()?))).collect();
        let mut causes: Vec<Cause> = silent.iter().map(|id| self.silence(*id)).collect();
        causes.extend(self.replica_alarms(&said));
        causes.extend(self.health_alarms(&said, &silent));
        causes.extend(self.clock_skew());
        let mut settings: BTreeMap<u64, BTreeMap<String, String>> =
            said.iter().filter_map(|(id, status)| Some((*id, status.settings.clone()?))).collect();
        settings.insert(self.id, self.shared_settings());
        causes.extend(self.outdated_configs(&mut settings));
        causes.extend(differing(&settings));
        for cause in self.non_members().into_iter().chain(self.external_causes(said.keys().copied())) {
            push_new(&mut causes, cause);
        }
        let now_ms = self.world.clock.now_ms();
        causes.extend(self.unfinished(now_ms));
        self.alarms.raise(causes, now_ms)
    }

    /// The alarms for this node's status.
    pub(crate) fn reported_alarms(&self) -> Vec<Alarm> {
        let (causes, now_ms) = (self.local_alarms(), self.world.clock.now_ms());
        let raised = self.alarms.raised.lock();
        let alarm = |cause: Cause| {
            let since_ms = raised.get(&(cause.code, cause.node)).copied().flatten();
            cause.into_alarm(since_ms.unwrap_or(now_ms))
        };
        causes.into_iter().map(alarm).collect()
    }

    /// The alarms that the nodes report, and those about nodes that do not count.
    fn health_alarms(&self, said: &BTreeMap<u64, &NodeStatus>, silent: &BTreeSet<u64>) -> Vec<Cause> {
        let mut nodes = vec![self.own_status()];
        nodes.extend(said.values().map(|status| (*status).clone()));
        mark_stalled(&mut nodes);
        let mut causes: Vec<Cause> =
            nodes.iter().filter_map(|node| stall_alarm(node, self.has_full_disk(node))).collect();
        let reported = nodes.iter().flat_map(|node| &node.alarms).filter_map(Cause::reported);
        for cause in reported.chain(nodes.iter().filter_map(|node| self.free_space_alarm(node.id, node.disk_free?))) {
            push_new(&mut causes, cause);
        }
        let impaired: BTreeSet<u64> =
            nodes.iter().filter(|node| !self.can_store_writes(node)).map(|node| node.id).collect();
        // A node without data does not know the voters, and those that refuse it are not down.
        let intolerant = no_tolerance(&(silent | &impaired), &self.voting_nodes()).filter(|_| self.has_data());
        causes.extend(intolerant.map(|cause| match cause.node {
            node if impaired.contains(&node) => {
                let hint = format!("repair node {node}, as its own alarm says");
                Cause { message: cause.message.replacen(" answer:", " count:", 1), hint, ..cause }
            }
            _ => cause,
        }));
        causes
    }

    /// The alarms about configurations whose nodes are not the current members. What is left of their nodes in
    /// `settings` is the master, as long as it has an effect.
    fn outdated_configs(&self, settings: &mut BTreeMap<u64, BTreeMap<String, String>>) -> Vec<Cause> {
        let Some(members) = self.member_addresses() else { return Vec::new() };
        let prefers = self.stored_members.borrow().members.preferred.is_some();
        let mut causes = Vec::new();
        for (id, own) in settings {
            let Some(nodes) = own.remove(NODES) else { continue };
            let outdated = outdated_nodes(&nodes, &members);
            if !outdated.is_empty() {
                let message = format!("the configuration of node {id} is out of date: {}", outdated.join("; "));
                let hint = "run ddb config pull on its machine, then ddb config reload";
                causes.push(Cause::new("config_differs", *id, message, hint));
            } else if let Some(master) = master(&nodes).filter(|_| !prefers) {
                own.insert("master".into(), master.into());
            }
        }
        causes
    }

    fn silence(&self, id: u64) -> Cause {
        let disk = self.network.book().disk(id);
        let address = self.configured(disk).0;
        let since = match self.silent_for(disk) {
            Some(silence) => format!("has not answered for {} s", silence.as_secs()),
            None => format!("has not answered since node {} started", self.id),
        };
        let hint = format!("start it if it is down, and look at its log and at the network between the two: {address}");
        Cause::new("node_silent", id, format!("node {id} {since}"), hint)
    }

    /// The nodes that wait to join, with their addresses, as this node and the others know them: a node without data may
    /// know only one member.
    pub(crate) fn waiting(&self) -> BTreeMap<u64, String> {
        let book = self.network.book();
        let peers = self.alarms.peers.lock();
        let told = peers.values().flatten().flat_map(|status| status.waiting.iter().cloned());
        let all = told.chain(book.non_members(NonMember::Waiting)).filter(|node| book.still_waits(node));
        all.map(|node| (node.id, node.address)).collect()
    }

    /// The alarms about nodes that make contact without being members.
    fn non_members(&self) -> Vec<Cause> {
        let book = self.network.book();
        let recovery = self.recovery_command().map(|command| {
            format!("if the empty disks are lost, stop node {}, which has data, and run there: {command}", self.id)
        });
        let waiting = self.waiting().into_iter().map(|(node, address)| {
            let command = if book.has_member(node) { "replace" } else { "add" };
            let mut message = format!("node {node} at {address} has no data and waits to join");
            if self.alarms.answers(node) {
                let other = self.configured(book.disk(node)).0;
                message += &format!(
                    ", but node {node} at {other} answers: start the new one with another id, or give up that one's data"
                );
            }
            Cause::new("node_waiting", node, message, recovery.clone().unwrap_or_else(|| format!("ddb node {command} {node}")))
        });
        let other = book.non_members(NonMember::OfOtherCluster).into_iter().map(|Contact { id, address, .. }| {
            let message = format!("node {id} at {address} has the data of another cluster, and is refused");
            let hint = "start it with its own data directory, and with the configuration of its own cluster";
            Cause::new(OTHER_CLUSTER, id, message, hint)
        });
        waiting.chain(other).collect()
    }

    /// The alarm that an upgrade was not finished for a long time.
    fn unfinished(&self, now_ms: u64) -> Option<Cause> {
        let (works_by, knows) = (self.cluster_view().edition(), self.network.knows().edition);
        let since_ms = self.alarms.upgrading_ms.filter(|since| works_by < knows && now_ms >= since + UPGRADE_TIME)?;
        let days = (now_ms - since_ms) / (UPGRADE_TIME / 7);
        let message = format!(
            "node {} has run a newer release for {days} days, and the cluster still uses edition {works_by}",
            self.id
        );
        let cause = Cause::new("upgrade_unfinished", self.id, message, "ddb upgrade says what is left to do");
        Some(Cause { since_ms: Some(since_ms), ..cause })
    }
}

/// The alarm that one more failure would stop the cluster, or has stopped it, although it could tolerate one with all
/// nodes up.
fn no_tolerance(silent: &BTreeSet<u64>, voters: &[BTreeSet<u64>]) -> Option<Cause> {
    let all: BTreeSet<u64> = voters.iter().flatten().copied().collect();
    let up = &all - silent;
    let missing = *all.intersection(silent).next()?;
    if tolerates(&all, voters) == 0 || tolerates(&up, voters) > 0 {
        return None;
    }
    let stops = if voters.iter().all(|voters| voters.intersection(&up).count() > voters.len() / 2) {
        "if one more fails, nothing can be written"
    } else {
        "nothing can be written"
    };
    let message = format!("{} of {} nodes with a vote answer: {stops}", up.len(), all.len());
    Some(Cause::new("no_tolerance", missing, message, format!("bring node {missing} back")))
}

/// The nodes whose shared settings differ from most others'; if two values are equally frequent, that of the lowest id
/// counts.
fn differing(settings: &BTreeMap<u64, BTreeMap<String, String>>) -> Vec<Cause> {
    let keys: BTreeSet<&String> = settings.values().flat_map(BTreeMap::keys).collect();
    let mut differing: BTreeMap<u64, Vec<String>> = BTreeMap::new();
    for key in keys {
        let values: Vec<(u64, &String)> = settings.iter().filter_map(|(id, own)| Some((*id, own.get(key)?))).collect();
        let frequent = |value: &String| values.iter().filter(|(_, other)| *other == value).count();
        let Some((_, usual)) = values.iter().rev().max_by_key(|(_, value)| frequent(value)) else { continue };
        for (id, value) in values.iter().filter(|(_, value)| value != usual) {
            differing.entry(*id).or_default().push(format!("{key} is {value}, elsewhere {usual}"));
        }
    }
    let hint = "give all nodes the same config.json, and restart those that had another";
    let cause = |(id, what): (u64, Vec<String>)| {
        Cause::new("config_differs", id, format!("node {id} has another configuration: {}", what.join("; ")), hint)
    };
    differing.into_iter().map(cause).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn said(cause: Option<Cause>) -> Option<(&'static str, u64, String)> {
        cause.map(|cause| (cause.code, cause.node, cause.message))
    }

    #[test]
    fn a_cluster_that_could_lose_a_node_and_no_longer_can_is_told_of() {
        for (silent, voters, wanted) in [
            (vec![], vec![1, 2, 3], None),
            (vec![3], vec![1, 2, 3], Some((3, "2 of 3 nodes with a vote answer: if one more fails,"))),
            (vec![2, 3], vec![1, 2, 3], Some((2, "1 of 3 nodes with a vote answer: nothing can"))),
            (vec![3], vec![1, 2, 3, 4, 5], None),
            // It never could tolerate one.
            (vec![2], vec![1, 2], None),
            // The node has no vote.
            (vec![4], vec![1, 2, 3], None),
        ] {
            let found = said(no_tolerance(&BTreeSet::from_iter(silent.clone()), &[BTreeSet::from_iter(voters)]));
            let fits = match (&found, wanted) {
                (None, None) => true,
                (Some((_, node, said)), Some((id, start))) => *node == id && said.starts_with(start),
                _ => false,
            };
            assert!(fits, "{silent:?}: {found:?}");
        }
    }

    #[test]
    fn the_node_is_named_whose_configuration_differs_from_most() {
        let settings = |values: &[(u64, &str)]| {
            let own = |value: &str| BTreeMap::from([("heartbeat_ms".to_string(), value.to_string())]);
            differing(&values.iter().map(|(id, value)| (*id, own(value))).collect())
        };
        assert!(settings(&[(1, "100"), (2, "100")]).is_empty());
        for (values, node) in [(&[(1, "50"), (2, "100"), (3, "100")][..], 1), (&[(1, "100"), (2, "50")], 2)] {
            let found = settings(values);
            assert_eq!((found.len(), found[0].node), (1, node));
            assert!(found[0].message.ends_with("heartbeat_ms is 50, elsewhere 100"), "{}", found[0].message);
        }
    }

    #[test]
    fn an_alarm_keeps_its_time_until_its_cause_has_gone() {
        let alarms = Alarms::new(None);
        let at = |now_ms, there: bool| {
            let cause = there.then(|| Cause::new("disk_low", 2, String::new(), ""));
            alarms.raise(cause.into_iter().collect(), now_ms).into_iter().map(|alarm| alarm.since).next()
        };
        let first = at(1_000, true);
        assert_eq!(first.as_deref(), Some("1970-01-01T00:00:01Z"));
        assert_eq!(at(5_000, true), first);
        assert_eq!(at(6_000, false), None);
        assert_eq!(at(7_000, true).as_deref(), Some("1970-01-01T00:00:07Z"));
    }
}
