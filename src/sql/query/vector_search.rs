//! Adds `vector_top_k` to the connection of a statement that calls it.

use super::connection::SqlConnection;
use super::session::Session;
use crate::errors::SqlError;
use crate::text::Tokens;
use crate::text::tree::TableName;
use crate::vector::{TOP_K, check_search, search_arguments, top_k};
use ddb_model::{Code, Failure};

impl Session {
    /// Checks the calls in a statement and registers the function, unless a table or view has its name. Returns whether
    /// there are any.
    pub(super) fn register_top_k(&self, tokens: &Tokens<'_>, called: &[&TableName<'_>]) -> Result<bool, SqlError> {
        let searches: Vec<_> = called.iter().filter_map(|table| search_arguments(tokens, table)).collect();
        if searches.is_empty() || !self.view().readable_ignoring_case(TOP_K).is_empty() {
            return Ok(false);
        }
        searches.iter().try_for_each(|arguments| check_search(tokens, arguments))?;
        if self.env.remote.is_some() {
            // Fetching the rows would send all vectors over the network. A driver's query is then sent to their shard.
            let message = "all tables of a statement that calls vector_top_k must be in one shard";
            return Err(Failure::new(Code::CrossShard, message).into());
        }
        let SqlConnection { sqlite, shared, has_top_k, .. } = &self.connection;
        if !has_top_k.replace(true) {
            top_k::add(sqlite, Some(shared.clone())).map_err(|error| self.map_error(&error))?;
        }
        Ok(true)
    }
}
