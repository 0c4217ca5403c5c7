//! Table sizes: counted on demand in the background, and cached for a while.
//!
//! Concurrent requests wait for the same count. It continues even if nobody waits any more, so that the next request
//! finds the result.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::{BoxFuture, Shared};
use parking_lot::Mutex;
use tokio::time::{Instant, timeout_at};

use crate::request::read_error;
use ddb_model::{Code, Failure, Table};
use ddb_protocol::TableList;
use ddb_replication::Group;
use ddb_store::{TableSize, View};

/// The longest time that sizes are cached.
const MAX_CACHE_TIME: Duration = Duration::from_secs(60);
/// Sizes are cached for this many times as long as counting them took.
const CACHE_TIME_FACTOR: u32 = 100;

/// The latest count, which may be in progress.
#[derive(Default)]
pub(crate) struct SizeCache(Mutex<Option<Counting>>);

type Counting = Shared<BoxFuture<'static, Result<Arc<Counted>, Failure>>>;

struct Counted {
    /// By table id.
    tables: BTreeMap<u32, TableSize>,
    until: Instant,
}

impl Counted {
    /// Whether it is still valid for these tables with their indexes.
    fn is_valid(&self, tables: &[(Arc<Table>, u64)]) -> bool {
        let has = |table: &Table| {
            let size = self.tables.get(&table.id);
            size.is_some_and(|size| table.indexes.iter().all(|index| size.indexes.contains_key(&index.id)))
        };
        Instant::now() < self.until && tables.iter().all(|(table, _)| has(table))
    }
}

impl SizeCache {
    /// The count that is in progress or still valid, else a new one.
    fn current(&self, group: &Group, view: &View, tables: &[(Arc<Table>, u64)]) -> Counting {
        let mut last = self.0.lock();
        let is_valid = |counting: &&Counting| match counting.peek() {
            None => true,
            Some(counted) => counted.as_ref().is_ok_and(|counted| counted.is_valid(tables)),
        };
        if let Some(counting) = last.as_ref().filter(is_valid) {
            return counting.clone();
        }
        let counting = count(group.clone(), view.clone(), tables.iter().map(|(table, _)| table.clone()).collect());
        last.insert(counting).clone()
    }

    /// Adds the size of each of `tables` to `list`.
    ///
    /// # Errors
    /// `timeout` if the count takes longer than the request may; it continues.
    pub(super) async fn fill_in(
        &self,
        group: &Group,
        view: &View,
        tables: &[(Arc<Table>, u64)],
        list: &mut TableList,
        deadline: Instant,
    ) -> Result<(), Failure> {
        loop {
            let counting = self.current(group, view, tables);
            let counted = timeout_at(deadline, counting).await.map_err(|_| late())??;
            // A count that began earlier may lack a newer table.
            let sized = tables.iter().zip(&mut list.tables).all(|((table, _), entry)| {
                counted.tables.get(&table.id).is_some_and(|size| entry.sized(table, size.rows, &size.indexes))
            });
            if sized {
                return Ok(());
            }
        }
    }
}

/// Counts in the background, whether or not anybody waits.
fn count(group: Group, view: View, tables: Vec<Arc<Table>>) -> Counting {
    let began = Instant::now();
    let work = ddb_world::spawn_low_priority(move || {
        let size = |table: &Arc<Table>| Ok((table.id, view.size(table).map_err(read_error(&group))?));
        tables.iter().map(size).collect::<Result<_, Failure>>()
    });
    let counted = async move {
        let tables = work.await.map_err(|error| Failure::internal(format!("the count broke off: {error}")))??;
        let now = Instant::now();
        Ok(Arc::new(Counted { tables, until: now + MAX_CACHE_TIME.min((now - began) * CACHE_TIME_FACTOR) }))
    };
    counted.boxed().shared()
}

fn late() -> Failure {
    Failure::new(Code::Timeout, "the sizes of the tables are still being counted")
        .hint("the node goes on with it: ask it again in a while")
}
