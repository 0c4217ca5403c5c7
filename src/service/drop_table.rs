//! Drops tables, and tells people how to get one back.

use super::blocking::read_error;
use super::output::Revisioned;
use super::request_options::RequestOptions;
use super::session::Session;
use ddb_model::{Code, FOURTH_EDITION, Failure, Write};
use ddb_store::View;

impl Session {
    /// Whether dropped and replaced tables are retained, unless they are hashed.
    #[doc(hidden)]
    pub fn retains_tables(&self) -> bool {
        self.group().local().edition() >= FOURTH_EDITION
    }

    /// Drops a table; returns whether an undo can bring it back.
    #[doc(hidden)]
    pub async fn drop_table(
        &self,
        name: &str,
        purge: bool,
        options: &RequestOptions<'_>,
    ) -> Result<Revisioned<bool>, Failure> {
        let plain = || Write::DropTable { name: name.into() };
        let mut write = if purge { Write::PurgeTable { name: name.into() } } else { plain() };
        let (key, retains) = (options.key_for(&write)?, self.retains_tables());
        // In earlier editions every drop purges.
        if purge && !retains && self.read_latest(options.deadline).await?.edition() < FOURTH_EDITION {
            write = plain();
        }
        let revision = self.propose(write, key, options.deadline).await?.revision;
        // This node's map may be from before the drop, or from after it.
        let was_hashed = self.service.shards.local().is_some_and(|local| {
            let placement = local.map.placement(name);
            placement.distribution.is_hashed() || placement.dropped == revision
        });
        Ok(Revisioned { value: retains && !purge && !was_hashed, revision })
    }

    /// Adds to `table_not_found` the last drop after revision `after` that can be undone.
    pub(super) fn suggest_undo(&self, view: &View, name: &str, after: u64, failure: Failure) -> Failure {
        match view.retained_drops(name).map(|mut drops| drops.pop()) {
            Ok(Some(revision)) if revision > after && failure.code == Code::TableNotFound => {
                failure.hint(format!("revision {revision} dropped or replaced it; ddb undo {revision} brings it back"))
            }
            Ok(_) => failure,
            Err(error) => read_error(self.group())(error),
        }
    }
}
