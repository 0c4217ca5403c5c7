//! `DDB_LEARNED_ENDPOINTS`, by which a command tells the programs that it runs which of their `DDB_ENDPOINTS` the user
//! did not give. It is the cluster id that they have to show, followed by the addresses, with commas between.

use ddb_client::{Client, Endpoint};

pub(crate) const VARIABLE: &str = "DDB_LEARNED_ENDPOINTS";

/// The value of the variable for a list of endpoints that `client` knows.
pub(crate) fn encode(client: &Client, endpoints: &str) -> Option<String> {
    let is_learned = |text: &&str| Endpoint::parse(text).is_ok_and(|endpoint| !client.is_given(&endpoint));
    Some(endpoints.split(',').filter(is_learned).fold(client.cluster_id()?, |list, text| format!("{list},{text}")))
}

/// The same client, which checks the endpoints that the variable names.
pub(crate) fn inherit(client: Client) -> Client {
    let value = std::env::var(VARIABLE).unwrap_or_default();
    let Some((id, addresses)) = value.split_once(',') else { return client };
    let learned: Vec<Endpoint> = addresses.split(',').filter_map(|text| Endpoint::parse(text).ok()).collect();
    client.pinned(id, &learned)
}
