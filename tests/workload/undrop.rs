//! Law L6 for whole tables: the undo of a drop or a replacement brings the table back as it was, or changes nothing.

use rand::seq::IteratorRandom as _;
use serde_json::json;

use super::generator::sql;
use super::table::TableState;
use super::{Checked, Options, Request, Transport, Workload};

/// A way to lose all rows of a table.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Removal {
    Drop,
    SqlDrop,
    Replace,
    Purge,
}

impl Removal {
    pub(super) const ALL: [Removal; 4] = [Removal::Drop, Removal::SqlDrop, Removal::Replace, Removal::Purge];

    pub(super) fn name(self) -> &'static str {
        ["undo of a drop", "undo of DROP TABLE", "undo of a replacement", "purge"][self as usize]
    }

    pub(super) fn suits(self, options: Options) -> bool {
        !options.is_hashed || self != Removal::Replace
    }

    fn requests(self, table: &str, step: u64) -> Vec<Request> {
        let path = format!("/v1/tables/{table}");
        match self {
            Removal::Drop => vec![Request::new("DELETE", path)],
            Removal::SqlDrop => sql(format!("DROP TABLE {table}")).requests,
            Removal::Replace => vec![
                Request::new("PUT", format!("{path}/replacements/empty{step}")),
                Request::new("POST", format!("{path}/replacements/empty{step}?yes=true")),
            ],
            Removal::Purge => vec![Request::new("DELETE", format!("{path}?purge=true"))],
        }
    }
}

impl<T: Transport> Workload<T> {
    pub(super) async fn remove_and_undo(&mut self, before: &TableState) -> Checked {
        let ways = Removal::ALL.into_iter().filter(|way| way.suits(self.options));
        let missing = ways.clone().filter(|way| !self.counts.contains_key(way.name())).choose(&mut self.rng);
        let (way, mut revision) = (missing.or(ways.choose(&mut self.rng)).unwrap(), 0);
        for request in way.requests(&before.name, self.steps) {
            let Some(response) = self.send(request).await? else { return Ok(()) };
            if !response.is_ok() {
                return TableState::require_same("L3", Some(before), self.observe(0).await?.as_ref());
            }
            revision = response.revision();
        }
        self.forget_table();
        self.slot().commands.clear();
        let removed = self.observe(revision).await?;
        let undo = Request::new("POST", "/v1/undo").json(json!({"revision": revision}));
        let Some(response) = self.send(undo).await? else { return Ok(()) };
        let is_retained = way != Removal::Purge && !self.options.is_hashed;
        // Full disks purge it.
        let is_excused = response.code() == "compacted" && !self.options.is_exclusive;
        if response.is_ok() != is_retained && !is_excused {
            return Err(format!("L6, {}: {response}", way.name()));
        }
        self.count(way.name());
        self.forget_table();
        let after = self.observe(response.revision()).await?;
        let expected = if response.is_ok() { Some(before) } else { removed.as_ref() };
        TableState::require_same(&format!("L6, {}", way.name()), expected, after.as_ref())
    }
}
