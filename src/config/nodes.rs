//! The list of nodes in the configuration, with at most one master and unique ids and addresses.

use std::path::Path;

use serde_json::value::RawValue;

use super::file::File;
use super::settings::environment;
use super::{Config, ConfigError};
use ddb_model::{Configured, MAX_SHARD, NODES_PER_SHARD, ShardId, parse_address, without_scheme};

/// The variable that lists the nodes if no file does.
pub(super) const VARIABLE: &str = "DDB_NODES";

/// A node of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeConfig {
    /// Its id: a small positive integer.
    pub id: u64,
    /// Its address: `http://host:port`, without a trailing slash.
    pub address: String,
    /// Whether it is the preferred leader.
    pub role: Configured,
}

impl Config {
    /// Whether `DDB_NODES` is set, and a file has overridden it with other nodes.
    pub fn overrides_nodes_variable(&self) -> bool {
        environment(VARIABLE).is_some_and(|list| !parse_variable(&list).is_ok_and(|nodes| nodes == self.nodes))
    }

    /// The text of the configuration file `path` with these nodes instead of its own; `None` if it already has them.
    ///
    /// # Errors
    /// File, line and reason.
    pub fn with_nodes(path: &Path, nodes: &[NodeConfig]) -> Result<Option<String>, ConfigError> {
        let file = File::read(path)?;
        let entries = file.entries()?;
        let Some(entry) = entries.iter().find(|entry| entry.key == "nodes") else {
            return Err(file.malformed(&file.text, "there is no \"nodes\""));
        };
        if parse(&file, entry.value)? == nodes {
            return Ok(None);
        }
        let line = |node: &NodeConfig| {
            let role = if node.role == Configured::Master { "master" } else { "slave" };
            // Checked addresses contain nothing that JSON escapes.
            format!(r#"    {{ "id": {}, "address": "{}", "role": "{role}" }}"#, node.id, node.address)
        };
        let lines: Vec<String> = nodes.iter().map(line).collect();
        Ok(Some(file.with(entry.value.get(), &format!("[\n{}\n  ]", lines.join(",\n")))))
    }
}

/// The nodes in the array `part`, by id; if none is marked as master, the one with the lowest id is.
pub(super) fn parse(file: &File, part: &RawValue) -> Result<Vec<NodeConfig>, ConfigError> {
    let items: Vec<&RawValue> = file.parse(part.get())?;
    if items.is_empty() {
        return Err(file.malformed(part.get(), "\"nodes\" is empty; a cluster has at least one node"));
    }
    let mut nodes: Vec<NodeConfig> = Vec::with_capacity(items.len());
    for item in items {
        nodes.push(node(file, item, &nodes)?);
    }
    nodes.sort_by_key(|node| node.id);
    if nodes.iter().all(|node| node.role != Configured::Master) {
        nodes[0].role = Configured::Master;
    }
    Ok(nodes)
}

/// The nodes in `DDB_NODES`. A node's id is its position, so an empty item skips the id of a node that was removed.
pub(super) fn parse_variable(list: &str) -> Result<Vec<NodeConfig>, ConfigError> {
    let invalid = |reason| ConfigError::Setting { origin: VARIABLE.into(), reason };
    let mut nodes = Vec::new();
    for (id, item) in (1..).zip(list.split(',').map(str::trim)).filter(|(_, item)| !item.is_empty()) {
        let role = if nodes.is_empty() { Configured::Master } else { Configured::Slave };
        nodes.push(NodeConfig { id, address: check_address(item, &nodes).map_err(invalid)?, role });
    }
    if nodes.is_empty() {
        return Err(invalid("a cluster has at least one node".into()));
    }
    Ok(nodes)
}

/// The number of the shard, which must suit the ids of its nodes.
pub(super) fn shard(file: &File, part: &RawValue, nodes: &[NodeConfig]) -> Result<ShardId, ConfigError> {
    let shard: u64 = file.parse(part.get())?;
    if shard > MAX_SHARD.into() {
        return Err(file.malformed(part.get(), format!("shard is {shard}; it must be 0 to {MAX_SHARD}")));
    }
    let (first, last) = (shard * NODES_PER_SHARD + 1, (shard + 1) * NODES_PER_SHARD - 1);
    match nodes.iter().find(|node| shard > 0 && !(first..=last).contains(&node.id)) {
        Some(node) => {
            Err(file
                .malformed(part.get(), format!("shard {shard} has the node ids {first} to {last}, not {}", node.id)))
        }
        None => Ok(shard as ShardId),
    }
}

/// A node, checked against the previous ones.
fn node(file: &File, item: &RawValue, others: &[NodeConfig]) -> Result<NodeConfig, ConfigError> {
    let (mut id, mut address, mut role) = (None, None, Configured::Slave);
    for entry in file.object(item.get())? {
        let text = entry.value.get();
        match entry.key.as_str() {
            "id" => id = Some(node_id(file, text, others)?),
            "address" => address = Some(node_address(file, text, others)?),
            "role" => role = node_role(file, text, others)?,
            other => {
                let reason = format!("unknown key \"{other}\" in a node; a node has id, address and role");
                return Err(file.malformed(entry.key_text, reason));
            }
        }
    }
    let missing = |what: &str| file.malformed(item.get(), format!("this node has no \"{what}\""));
    Ok(NodeConfig { id: id.ok_or_else(|| missing("id"))?, address: address.ok_or_else(|| missing("address"))?, role })
}

fn node_id(file: &File, text: &str, others: &[NodeConfig]) -> Result<u64, ConfigError> {
    let id: u64 = file.parse(text)?;
    if id == 0 {
        return Err(file.malformed(text, "a node id is a positive integer, not 0"));
    }
    if others.iter().any(|other| other.id == id) {
        return Err(file.malformed(text, format!("node id {id} is given twice")));
    }
    Ok(id)
}

fn node_address(file: &File, text: &str, others: &[NodeConfig]) -> Result<String, ConfigError> {
    let given: String = file.parse(text)?;
    check_address(&given, others).map_err(|reason| file.malformed(text, reason))
}

fn check_address(given: &str, others: &[NodeConfig]) -> Result<String, String> {
    let address =
        parse_address(given).map_err(|why| format!("\"{}\" is not an address: {why}", given.escape_debug()))?;
    let is_same = |other: &&NodeConfig| without_scheme(&other.address).eq_ignore_ascii_case(without_scheme(&address));
    match others.iter().find(is_same) {
        Some(other) => Err(format!("address {address} is already used by node {}", other.id)),
        None => Ok(address),
    }
}

fn node_role(file: &File, text: &str, others: &[NodeConfig]) -> Result<Configured, ConfigError> {
    let role: String = file.parse(text)?;
    match role.as_str() {
        "slave" => Ok(Configured::Slave),
        "master" => match others.iter().find(|other| other.role == Configured::Master) {
            Some(other) => {
                Err(file.malformed(text, format!("only one node can be master, and node {} already is", other.id)))
            }
            None => Ok(Configured::Master),
        },
        other => Err(file.malformed(text, format!("unknown role \"{}\"; it is master or slave", other.escape_debug()))),
    }
}
