//! The checks of the cluster: which nodes answer, their versions, clocks, latencies, and the leader.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use tokio::time::Instant;

use super::finding::Finding;
use crate::context::Context;
use ddb_client::{Client, ClientError, Credential, Endpoint, FailedAttempt};
use ddb_config::timings_for;
use ddb_model::{
    Alarm, ClusterStatus, Code, EXPIRY_OVERDUE, Level, Member, NodeStatus, NodeVersion, REPLICAS_DIFFER, ShardId,
    without_scheme,
};

/// The clock difference from which timestamps are misleading, and the one from which idempotency keys expire early.
const WARN_SKEW: Duration = Duration::from_secs(1);
const FAIL_SKEW: Duration = Duration::from_secs(60);

/// The answers of one node.
pub(super) struct Asked {
    endpoint: Endpoint,
    client: Option<Client>,
    version: Result<NodeVersion, ClientError>,
    status: Option<ClusterStatus>,
    /// When the request was sent, relative to the start of all requests, and how long the answer took.
    at: Duration,
    took: Duration,
}

/// Names the tables that have the SQLite types of release 0.4.
pub(super) async fn legacy_tables(asked: &[Asked]) -> Option<Finding> {
    let client = source(asked)?;
    let mut tables = client.until(client.timeout()).tables().await.ok()?.tables;
    tables.retain(|table| table.sqlite_types && !table.exact && table.name != ddb_model::MIGRATIONS_TABLE);
    let names: Vec<String> = tables.iter().map(|table| format!("\"{}\"", table.name)).collect();
    let facts =
        format!("these have the SQLite types of release 0.4, and do not behave as in SQLite: {}", names.join(", "));
    (!names.is_empty()).then(|| Finding::warn("tables", facts, "a rebuild in SQL makes a table exact"))
}

/// Asks every endpoint separately. If `source` has named them, they have to belong to its cluster.
pub(super) async fn ask(
    endpoints: Vec<Endpoint>,
    (login, trusted): (Option<Credential>, Option<Vec<u8>>),
    source: Option<&Client>,
    timeout: Duration,
    context: &Context,
) -> Vec<Asked> {
    let began = Instant::now();
    let one = async |endpoint: Endpoint| {
        let client = Client::trusting(trusted.as_deref(), std::slice::from_ref(&endpoint), timeout, Level::Stale);
        let client = match client {
            Ok(client) => client.with_login(login.clone()).insecure(context.is_insecure()),
            Err(error) => return Asked::silent(endpoint, error),
        };
        let client = match source {
            Some(source) => client.learned_from(source).await.until(timeout),
            None => client,
        };
        // The first request opens the connection, the second one measures.
        if let Err(error) = client.version().await {
            return Asked::silent(endpoint, error);
        }
        let at = began.elapsed();
        let version = client.version().await;
        let took = began.elapsed().saturating_sub(at);
        let status = client.status().await.ok();
        Asked { endpoint, client: Some(client), version, status, at, took }
    };
    join_all(endpoints.into_iter().map(one)).await
}

impl Asked {
    fn silent(endpoint: Endpoint, error: ClientError) -> Asked {
        Asked { endpoint, client: None, version: Err(error), status: None, at: Duration::ZERO, took: Duration::ZERO }
    }

    /// Whether a node answered.
    pub(super) fn answers(&self) -> bool {
        self.version.is_ok()
    }

    /// Whether this is about one of these endpoints.
    pub(super) fn is_at(&self, endpoints: &[Endpoint]) -> bool {
        endpoints.contains(&self.endpoint)
    }

    /// Whether a ddb node answered at this address.
    pub(super) fn answers_at(&self, address: &str) -> bool {
        self.has_port_of(address)
            && (self.needs_login() || self.version.as_ref().is_ok_and(|version| version.name == "ddb"))
    }

    /// Why the certificate at this address was refused, if it was.
    pub(super) fn certificate_error_at(&self, address: &str) -> Option<String> {
        let reason = why(self.version.as_ref().err()?);
        (self.has_port_of(address) && reason.starts_with("its certificate")).then_some(reason)
    }

    fn has_port_of(&self, address: &str) -> bool {
        without_scheme(self.endpoint.as_str()) == without_scheme(address)
    }

    fn needs_login(&self) -> bool {
        let failure = self.version.as_ref().err().and_then(ClientError::failure);
        failure.is_some_and(|failure| failure.code == Code::Unauthenticated)
    }

    /// The difference between the node's clock and the start of all requests, in ms.
    fn clock(&self) -> Option<f64> {
        let time = self.version.as_ref().ok()?.time_ms?;
        Some(time as f64 - (self.at + self.took / 2).as_secs_f64() * 1e3)
    }
}

/// The addresses of the members by id, as a node with a leader reports them; empty if none does.
pub(super) fn members(asked: &[Asked]) -> BTreeMap<u64, String> {
    let Some(status) = asked.iter().filter_map(|asked| asked.status.as_ref()).find(|status| status.quorum) else {
        return BTreeMap::new();
    };
    let is_member = |node: &&NodeStatus| matches!(node.member, Some(Member::Voter | Member::Replica));
    status.nodes.iter().filter(is_member).map(|node| (node.id, node.address.clone())).collect()
}

/// The client of the node whose report `members` returns.
pub(super) fn source(asked: &[Asked]) -> Option<Client> {
    asked.iter().find(|asked| asked.status.as_ref().is_some_and(|status| status.quorum))?.client.clone()
}

/// The shard whose nodes `members` returns.
pub(super) fn shard(asked: &[Asked]) -> Option<ShardId> {
    asked.iter().filter_map(|asked| asked.status.as_ref()).find(|status| status.quorum)?.shard
}

/// The alarms of the first node that has told its status.
pub(super) fn alarms(asked: &[Asked]) -> impl Iterator<Item = &Alarm> {
    asked.iter().find_map(|asked| asked.status.as_ref()).into_iter().flat_map(|status| &status.alarms)
}

/// Whether any node answered.
pub(super) fn anybody_answers(asked: &[Asked]) -> bool {
    asked.iter().any(|asked| asked.version.is_ok())
}

/// The findings about the cluster.
pub(super) fn findings(asked: &[Asked]) -> Vec<Finding> {
    if asked.is_empty() {
        let why = "no node is given: use -e, DDB_ENDPOINTS or a configuration";
        return ["nodes", "versions", "clocks", "distance", "quorum", "logins"]
            .map(|check| Finding::skip(check, why))
            .into();
    }
    let answered: Vec<&Asked> = asked.iter().filter(|asked| asked.version.is_ok()).collect();
    if answered.is_empty() && asked.iter().any(Asked::needs_login) {
        let why = "a login is needed";
        let skipped = ["versions", "clocks", "distance", "quorum", "logins"].map(|check| Finding::skip(check, why));
        return [Finding::fail("nodes", why, "ddb login NAME, or ddb --local doctor")]
            .into_iter()
            .chain(skipped)
            .collect();
    }
    if answered.is_empty() {
        let why = "no node answers";
        return vec![
            nodes(asked, &answered),
            Finding::skip("versions", why),
            Finding::skip("clocks", why),
            Finding::skip("distance", why),
            Finding::fail(
                "quorum",
                "no node answers, so nothing can be read or written",
                "start the nodes: ddb serve --id 1, and so on",
            ),
            Finding::skip("logins", why),
        ];
    }
    let mut found = vec![
        nodes(asked, &answered),
        versions(&answered),
        clocks(&answered),
        distance(&answered),
        quorum(&answered),
        logins(&answered),
    ];
    let late = alarms(asked).filter(|alarm| alarm.code == "backup_late");
    found.extend(late.map(|alarm| Finding::warn("archive", alarm.message.clone(), alarm.hint.clone())));
    let overdue = alarms(asked).filter(|alarm| alarm.code == EXPIRY_OVERDUE);
    found.extend(overdue.map(|alarm| Finding::warn("expiry", alarm.message.clone(), alarm.hint.clone())));
    found
}

/// Whether strangers can use the cluster.
fn logins(answered: &[&Asked]) -> Finding {
    let name = "logins";
    let mut told = answered.iter().filter_map(|asked| asked.status.as_ref()).peekable();
    if told.peek().is_none() {
        return Finding::skip(name, "no node tells how the cluster is");
    }
    match told.find(|status| status.open) {
        None => Finding::pass(
            name,
            "the nodes require logins and the cluster key, or only their own machine can reach them",
        ),
        Some(status) if status.open_to_peers => Finding::warn(
            name,
            format!("logins are required, but anyone who can reach node {} can pose as a peer", status.node),
            "give all nodes a cluster key (docs/security.md), and start them without --insecure",
        ),
        Some(status) => Finding::warn(
            name,
            format!("anyone who can reach node {} can do everything", status.node),
            "docs/security.md explains how to turn logins on",
        ),
    }
}

fn nodes(asked: &[Asked], answered: &[&Asked]) -> Finding {
    let (size, up) = (asked.len(), answered.len());
    if size == up {
        return Finding::pass("nodes", format!("{up} of {size} answer"));
    }
    let silent =
        asked.iter().filter_map(|asked| Some(format!("{}: {}", asked.endpoint, why(asked.version.as_ref().err()?))));
    let facts = format!("{up} of {size} answer; {}", silent.collect::<Vec<_>>().join("; "));
    let hint = "look at what the silent nodes log, and whether they run";
    if up == 0 { Finding::fail("nodes", facts, hint) } else { Finding::warn("nodes", facts, hint) }
}

fn why(error: &ClientError) -> String {
    error.tried().first().map_or_else(|| error.to_string(), |FailedAttempt { reason, .. }| reason.clone())
}

fn versions(answered: &[&Asked]) -> Finding {
    let own = env!("CARGO_PKG_VERSION");
    let told = answered.iter().filter_map(|asked| asked.version.as_ref().ok());
    let mut all: Vec<&str> = told.map(|told| told.version.as_str()).collect();
    all.sort_unstable();
    all.dedup();
    match all.as_slice() {
        [one] if *one == own => Finding::pass("versions", format!("the nodes and this program are {own}")),
        [one] => Finding::warn(
            "versions",
            format!("the nodes are {one}, this program is {own}"),
            "use the same version on both sides",
        ),
        many => Finding::warn(
            "versions",
            format!("the nodes differ: {}", many.join(", ")),
            "bring all nodes to one version, one after the other",
        ),
    }
}

fn clocks(answered: &[&Asked]) -> Finding {
    let name = "clocks";
    let told: Vec<f64> = answered.iter().filter_map(|asked| asked.clock()).collect();
    if told.len() < 2 {
        return Finding::skip(name, "there are no two nodes that tell their time");
    }
    let least = told.iter().copied().fold(f64::INFINITY, f64::min);
    let most = told.iter().copied().fold(f64::NEG_INFINITY, f64::max);
    let apart = Duration::from_secs_f64((most - least).max(0.0) / 1e3);
    let facts = format!("the nodes' clocks are {:.0} ms apart", (most - least).max(0.0));
    let hint = "keep the clocks together with NTP: chronyd, or systemd-timesyncd";
    match apart {
        _ if apart >= FAIL_SKEW => Finding::fail(name, facts, hint),
        _ if apart >= WARN_SKEW => Finding::warn(name, facts, hint),
        _ => Finding::pass(name, facts),
    }
}

/// The latency between this machine and the nodes, and between the nodes as they measure it.
fn distance(answered: &[&Asked]) -> Finding {
    let name = "distance";
    let ms = |trip: Duration| format!("{:.1} ms", trip.as_secs_f64() * 1e3);
    let here = answered.iter().map(|asked| asked.took).max().unwrap_or_default();
    let facts = format!("an answer takes {} at most", ms(here));
    let statuses = answered.iter().filter_map(|asked| asked.status.as_ref());
    let trips = statuses.flat_map(|status| {
        status.round_trips_us.iter().map(move |(peer, us)| (Duration::from_micros(*us), status, *peer))
    });
    let Some((trip, status, peer)) = trips.max_by_key(|(trip, ..)| *trip) else { return Finding::pass(name, facts) };
    let facts = format!("{facts}, and between nodes {} (node {} and {peer})", ms(trip), status.node);
    match status.election_timeout_ms.and_then(|timeout| timings_for(trip, timeout).map(|timings| (timeout, timings))) {
        None => Finding::pass(name, facts),
        Some((timeout, timings)) => Finding::warn(
            name,
            format!(
                "{facts}; that is long for election_timeout_ms, which is {timeout}: a lost leader may be replaced late"
            ),
            format!("write {timings} into the configuration of all nodes, and restart them one after the other"),
        ),
    }
}

fn quorum(answered: &[&Asked]) -> Finding {
    let name = "quorum";
    // Prefers the answer of a node that knows a leader.
    let told = answered.iter().filter_map(|asked| asked.status.as_ref());
    let Some(status) = told.max_by_key(|status| (status.quorum, status.term)) else {
        return Finding::fail(name, "no node tells how the cluster is", "look at what the nodes log");
    };
    if let Some(leader) = &status.leader
        && let Some(own) = answered.iter().filter_map(|asked| asked.status.as_ref()).find(|own| own.node == leader.id)
        && !own.quorum
    {
        let facts =
            format!("node {} leads for node {}, but says itself: {}", leader.id, status.node, own.problems.join("; "));
        return Finding::fail(name, facts, "look at the network between the nodes, and at what they log");
    }
    if let Some(alarm) = status.alarms.iter().find(|alarm| alarm.code == REPLICAS_DIFFER) {
        return Finding::fail(
            name,
            alarm.message.clone(),
            "ddb status says how to save the rows of each side, and repair",
        );
    }
    // Either side of two clusters, or the only node with data, may be the one that knows.
    let reports = || answered.iter().filter_map(|asked| asked.status.as_ref());
    let local = reports().flat_map(|status| &status.nodes).flat_map(|node| &node.alarms);
    let waiting = reports().flat_map(|status| &status.alarms).filter(|alarm| alarm.code == "node_waiting");
    let mut grave = local.filter(|alarm| alarm.code != "node_copied").chain(waiting.filter(|_| !status.quorum));
    if let Some(alarm) = grave.next() {
        return Finding::fail(name, alarm.message.clone(), alarm.hint.clone());
    }
    if status.shards.iter().any(|shard| !shard.quorum) {
        return Finding::fail(name, status.problems.join("; "), "start the nodes that do not run");
    }
    let size = status.nodes.len();
    let (up, spare) = status.up_and_spare();
    match &status.leader {
        Some(leader) => {
            let facts = format!("node {} leads, {up} of {size} nodes are up, {spare} more may fail", leader.id);
            match status.problems.as_slice() {
                [] => Finding::pass(name, facts),
                problems => Finding::warn(name, format!("{facts}; {}", problems.join("; ")), "see: ddb status"),
            }
        }
        None => Finding::fail(name, status.problems.join("; "), "start the nodes that do not run"),
    }
}
