//! Which cluster a command talks to, and as whom.

mod choose_cluster;
pub(crate) mod choose_database;
pub(crate) mod environment;
pub(crate) mod learned_endpoints;
pub(crate) mod local_socket;
pub(crate) mod logins;
mod saved_contexts;
mod suggestions;

pub(crate) use choose_cluster::{ClusterChoice, FAILED_DEMO, parse_endpoints};
pub(crate) use saved_contexts::{SavedContext, SavedContexts};
pub(crate) use suggestions::{hints_name_a_database, set_database as name_database_in_hints, with_options};
