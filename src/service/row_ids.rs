//! Row ids for SQL that inserts rows without one.
//!
//! Normally each attempt uses the next free integers. If concurrent transactions do the same, the integers are reserved
//! first, so that the statements do not have to run again and again.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use ddb_model::{Answer, Applied, Effect, Write};
use ddb_sql::ReservedIds;

/// How long a table counts as contested after two transactions have used the same integers.
const CONTESTED_TIME: Duration = Duration::from_secs(1);

/// The row ids of a request, over all its attempts.
#[derive(Default)]
pub(super) struct RowIds {
    /// The integers that are reserved for this request.
    pub(super) reserved: ReservedIds,
    /// The number of integers that the last attempt needed, by table.
    pub(super) needed: BTreeMap<String, u32>,
    /// How often integers were reserved.
    reservations: u32,
}

impl RowIds {
    /// Whether other transactions have probably used the same integers.
    pub(super) fn are_contested(&self, contested: &ContestedTables) -> bool {
        self.are_unreserved() && contested.contains_any(self.needed.keys())
    }

    pub(super) fn are_unreserved(&self) -> bool {
        self.reservations == 0
    }

    /// Reserves as many integers as the last attempt needed. Returns whether another conflict would probably have another
    /// reason, so that the request should lock the tables. This is so if it needs no integers, had reserved some
    /// before, or could not reserve any.
    pub(super) async fn reserve<F: Future<Output = Answer>>(&mut self, propose: impl Fn(Write) -> F) -> bool {
        self.reserved.clear();
        self.reservations += 1;
        for (table, &count) in &self.needed {
            // The statements themselves may create the table.
            if let Ok(Applied { effect: Effect::ReservedIds(first), .. }) =
                propose(Write::ReserveIds { table: table.clone(), count }).await
            {
                self.reserved.insert(table.clone(), first..first.saturating_add(i64::from(count)));
            }
        }
        self.reservations > 1 || self.reserved.is_empty()
    }
}

/// The tables into which several requests have inserted rows at the same time.
#[derive(Default)]
pub(super) struct ContestedTables {
    until: Mutex<BTreeMap<String, Instant>>,
}

impl ContestedTables {
    pub(super) fn insert<'n>(&self, names: impl Iterator<Item = &'n String>) {
        let now = Instant::now();
        let mut until = self.until.lock().unwrap_or_else(PoisonError::into_inner);
        until.retain(|_, end| *end > now);
        until.extend(names.map(|name| (name.clone(), now + CONTESTED_TIME)));
    }

    fn contains_any<'n>(&self, mut names: impl Iterator<Item = &'n String>) -> bool {
        let until = self.until.lock().unwrap_or_else(PoisonError::into_inner);
        names.any(|name| until.get(name).is_some_and(|end| *end > Instant::now()))
    }
}
