//! Requests to each node separately, for commands about nodes and not about the cluster.

use std::time::Duration;

use futures::future::join_all;

use crate::context::Context;
use crate::error::CliError;
use ddb_client::{Client, ClientError, Endpoint};
use ddb_model::{Level, NodeStatus, ShardStatus};

/// The default timeout of a node.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(5);

/// A client for each node to ask: the given endpoints, else all members of the cluster, which may be more than the
/// configuration names.
///
/// # Errors
/// An endpoint or the configuration is invalid.
pub(super) async fn all(context: &Context) -> Result<Vec<(Endpoint, Client)>, CliError> {
    let endpoints = context.endpoints()?;
    if !context.names_endpoints() {
        let members = client(&endpoints, context)?.of_each_member().await;
        if !members.is_empty() {
            return Ok(members);
        }
    }
    endpoints.into_iter().map(|endpoint| one(endpoint, context)).collect()
}

/// In a cluster with shards, whose endpoints are usually those of one shard: a client for each node that is not among
/// `asked` and `answered`, and the shards that name no nodes because they are down. Both are empty if the user means
/// single nodes, with `--local`, or with `-e` for a part of a shard.
///
/// # Errors
/// An endpoint or the configuration is invalid.
pub(super) async fn remaining(
    asked: &[(Endpoint, Client)],
    answered: &[u64],
    context: &Context,
) -> Result<(Vec<(Endpoint, Client)>, Vec<ShardStatus>), CliError> {
    let client = client(&context.endpoints()?, context)?;
    let Some(status) = client.status().await.ok().filter(|status| status.shards.len() > 1 && !context.is_local())
    else {
        return Ok(Default::default());
    };
    let unasked = |node: &NodeStatus| {
        let is_new = |endpoint: &Endpoint| asked.iter().all(|(known, _)| known != endpoint);
        client.member(&node.address).filter(|endpoint| is_new(endpoint) && !answered.contains(&node.id))
    };
    if context.has_endpoint_option() && status.nodes.iter().any(|node| unasked(node).is_some()) {
        return Ok(Default::default());
    }
    let endpoints: Vec<Endpoint> = status.nodes.iter().chain(&status.other_nodes).filter_map(unasked).collect();
    let mut members = client.until(client.timeout()).of_each_member().await;
    members.retain(|(endpoint, _)| endpoints.contains(endpoint));
    let is_down = |shard: &ShardStatus| shard.revision.is_none() && !shard.nodes.iter().any(|id| answered.contains(id));
    Ok((members, status.shards.into_iter().filter(is_down).collect()))
}

/// A client for a single node.
fn one(endpoint: Endpoint, context: &Context) -> Result<(Endpoint, Client), CliError> {
    let client = client(std::slice::from_ref(&endpoint), context)?;
    Ok((endpoint, client))
}

fn client(endpoints: &[Endpoint], context: &Context) -> Result<Client, CliError> {
    context.reach(endpoints, context.timeout.unwrap_or(DEFAULT_TIMEOUT), Level::Stale)
}

/// The answers of these nodes; nodes that do not answer are reported.
///
/// # Errors
/// No node answers.
pub(super) async fn ask<T>(
    nodes: Vec<(Endpoint, Client)>,
    context: &Context,
    question: impl AsyncFn(Client) -> Result<T, ClientError>,
) -> Result<Vec<T>, CliError> {
    let time = context.timeout.unwrap_or(DEFAULT_TIMEOUT);
    let one = async |(_, client): &(Endpoint, Client)| question(client.until(time)).await.map_err(CliError::from);
    let answers = join_all(nodes.iter().map(one)).await;
    let silent = answers.iter().all(Result::is_err);
    let mut told = Vec::new();
    for ((endpoint, _), answer) in nodes.iter().zip(answers) {
        match answer {
            Ok(answer) => told.push(answer),
            Err(error) if silent => return Err(error),
            Err(error) => context.note(&format!("{endpoint}: {error}")),
        }
    }
    Ok(told)
}
