//! Holds back the writes that this node proposes to some tables, so that a transaction can run without conflicts.
//!
//! Writes and holds are served in the order of their arrival: a write waits for the earlier holds of its tables, and a
//! hold for the earlier writes and holds. A hold is a lease, which ends unless it is renewed. No guarantee depends on
//! it except progress, as conflicts are still detected.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

use ddb_model::{Code, Failure, Need, TableRight, Write};

/// How long a hold lasts after its last renewal.
const LEASE: Duration = Duration::from_secs(1);

/// The writes that are held back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HoldScope {
    /// Those to the tables with these names, in lower case.
    Tables(BTreeSet<String>),
    /// All.
    All,
}

impl HoldScope {
    /// The tables that a write changes.
    fn of(write: &Write) -> HoldScope {
        let mut tables = BTreeSet::new();
        if let Write::Expire { table, .. } | Write::BuildIndex { table, .. } | Write::FitRows { table, .. } = write {
            tables.insert(table.to_lowercase());
        }
        // It refuses nothing.
        let _ = write.each_need(&mut |need| {
            if let Need::Table(right, table) = need
                && right != TableRight::Read
                && !tables.contains(table)
            {
                tables.insert(table.to_lowercase());
            }
            Ok(())
        });
        HoldScope::Tables(tables)
    }

    fn overlaps(&self, other: &HoldScope) -> bool {
        match (self, other) {
            (HoldScope::Tables(own), HoldScope::Tables(other)) => !own.is_disjoint(other),
            _ => true,
        }
    }
}

/// The writes in flight and the holds of one node.
#[derive(Default)]
pub(crate) struct WriteGate {
    queue: Mutex<Queue>,
    /// Wake the waiting writes, and the waiting holds.
    for_writes: Notify,
    for_holds: Notify,
}

/// Writes and holds, by their positions in the order of arrival.
#[derive(Default)]
struct Queue {
    last: u64,
    writes: BTreeMap<u64, HoldScope>,
    holds: BTreeMap<u64, Hold>,
}

struct Hold {
    token: u64,
    scope: HoldScope,
    until: Instant,
}

impl Queue {
    /// When the first hold before `position` that overlaps `scope` may end; `None` if there is none.
    fn held_until(&self, position: u64, scope: &HoldScope) -> Option<Instant> {
        let mut earlier = self.holds.range(..position).map(|(_, hold)| hold);
        earlier.find(|hold| hold.scope.overlaps(scope) && hold.until > Instant::now()).map(|hold| hold.until)
    }

    fn renew(&mut self, token: u64) -> Option<u64> {
        self.holds.retain(|_, hold| hold.until > Instant::now());
        let (position, hold) = self.holds.iter_mut().find(|(_, hold)| hold.token == token)?;
        hold.until = Instant::now() + LEASE;
        Some(*position)
    }
}

/// A write that waits or is in flight, until this is dropped.
pub(super) struct WritePermit<'a> {
    gate: &'a WriteGate,
    position: u64,
}

impl Drop for WritePermit<'_> {
    fn drop(&mut self) {
        let mut queue = self.gate.queue();
        queue.writes.remove(&self.position);
        if queue.holds.range(self.position..).next().is_some() {
            self.gate.for_holds.notify_waiters();
        }
    }
}

impl WriteGate {
    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until no earlier hold concerns this write.
    ///
    /// # Errors
    /// `timeout`.
    pub(super) async fn admit(&self, write: &Write, deadline: Instant) -> Result<WritePermit<'_>, Failure> {
        let scope = HoldScope::of(write);
        let (position, is_held) = {
            let mut queue = self.queue();
            queue.last += 1;
            let position = queue.last;
            let is_held = queue.held_until(position, &scope).is_some();
            queue.writes.insert(position, scope);
            (position, is_held)
        };
        let permit = WritePermit { gate: self, position };
        let blocked = |queue: &Queue| queue.held_until(position, queue.writes.get(&position)?);
        // Boxed, because it would make the future of every write larger.
        if is_held && !Box::pin(self.wait(&self.for_writes, blocked, deadline)).await {
            let message = "a long transaction held back this write until the time was up; nothing was written";
            return Err(Failure::new(Code::Timeout, message).hint("send it again, or give it more time: --timeout 30s"));
        }
        Ok(permit)
    }

    /// Begins or renews the hold with this token, and returns whether all that came before it has ended by the deadline.
    pub(super) async fn acquire(&self, token: u64, scope: &HoldScope, deadline: Instant) -> bool {
        let position = {
            let mut queue = self.queue();
            queue.renew(token).unwrap_or_else(|| {
                queue.last += 1;
                let position = queue.last;
                queue.holds.insert(position, Hold { token, scope: scope.clone(), until: Instant::now() + LEASE });
                position
            })
        };
        let blocked = |queue: &Queue| {
            let has_write = queue.writes.range(..position).any(|(_, write)| write.overlaps(scope));
            queue.held_until(position, scope).or(has_write.then_some(deadline))
        };
        self.wait(&self.for_holds, blocked, deadline).await
    }

    pub(super) fn renew(&self, token: u64) {
        self.queue().renew(token);
    }

    pub(super) fn release(&self, token: u64) {
        self.queue().holds.retain(|_, hold| hold.token != token);
        self.for_writes.notify_waiters();
        self.for_holds.notify_waiters();
    }

    /// Waits while `blocked` gives a time at which to look again. False at the deadline.
    async fn wait(&self, wake: &Notify, blocked: impl Fn(&Queue) -> Option<Instant>, deadline: Instant) -> bool {
        loop {
            let woken = wake.notified();
            let Some(until) = blocked(&self.queue()) else { return true };
            if Instant::now() >= deadline {
                return false;
            }
            // Either way there is a reason to look again.
            let _ = timeout_at(until.min(deadline), woken).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::poll;

    use super::*;

    fn write(table: &str) -> Write {
        Write::DropTable { name: table.into() }
    }

    fn in_a_minute() -> Instant {
        Instant::now() + Duration::from_secs(60)
    }

    #[tokio::test(start_paused = true)]
    async fn writes_and_holds_of_a_table_take_turns() {
        let (gate, write_a) = (WriteGate::default(), write("A"));
        let scope = HoldScope::Tables(["a".to_string()].into());
        let in_flight = gate.admit(&write_a, in_a_minute()).await.unwrap();
        let mut first = Box::pin(gate.acquire(1, &scope, in_a_minute()));
        let mut later = Box::pin(gate.admit(&write_a, in_a_minute()));
        let mut second = Box::pin(gate.acquire(2, &scope, in_a_minute()));
        assert!(poll!(&mut first).is_pending() && poll!(&mut later).is_pending() && poll!(&mut second).is_pending());
        let _other_table = gate.admit(&write("b"), Instant::now()).await.unwrap();
        drop(in_flight);
        assert!(poll!(&mut first).is_ready() && poll!(&mut later).is_pending());
        gate.release(1);
        assert!(poll!(&mut second).is_pending(), "the write came first");
        assert!(poll!(&mut later).is_ready() && poll!(&mut second).is_ready());
    }

    #[tokio::test(start_paused = true)]
    async fn a_hold_ends_unless_it_is_renewed() {
        let (gate, began) = (WriteGate::default(), Instant::now());
        assert!(gate.acquire(1, &HoldScope::All, began).await);
        assert_eq!(
            gate.admit(&write("a"), began + LEASE / 2).await.err().map(|failure| failure.code),
            Some(Code::Timeout)
        );
        gate.renew(1);
        assert!(gate.admit(&write("a"), in_a_minute()).await.is_ok());
        assert_eq!(began.elapsed(), LEASE * 3 / 2);
        gate.renew(1);
        assert!(gate.admit(&write("a"), Instant::now()).await.is_ok(), "a late renewal begins no hold");
    }
}
