//! The order in which writes, holds and locks pass the gate.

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
    let in_flight = gate.admit(HoldScope::of(&write_a), in_a_minute()).await.unwrap();
    let mut first = Box::pin(gate.acquire(1, 1, &scope, in_a_minute()));
    let mut later = Box::pin(gate.admit(HoldScope::of(&write_a), in_a_minute()));
    let mut second = Box::pin(gate.acquire(2, 1, &scope, in_a_minute()));
    assert!(poll!(&mut first).is_pending() && poll!(&mut later).is_pending() && poll!(&mut second).is_pending());
    let _other_table = gate.admit(HoldScope::of(&write("b")), Instant::now()).await.unwrap();
    drop(in_flight);
    assert!(poll!(&mut first).is_ready() && poll!(&mut later).is_pending());
    gate.release(1);
    assert!(poll!(&mut second).is_pending(), "the write came first");
    assert!(poll!(&mut later).is_ready() && poll!(&mut second).is_ready());
}

#[tokio::test(start_paused = true)]
async fn a_hold_ends_unless_it_is_renewed() {
    let (gate, began) = (WriteGate::default(), Instant::now());
    assert!(gate.acquire(1, 1, &HoldScope::All, began).await);
    assert_eq!(
        gate.admit(HoldScope::of(&write("a")), began + LEASE / 2).await.err().map(|failure| failure.code),
        Some(Code::Timeout)
    );
    gate.renew(1);
    assert!(gate.admit(HoldScope::of(&write("a")), in_a_minute()).await.is_ok());
    assert_eq!(began.elapsed(), LEASE * 3 / 2);
    gate.renew(1);
    assert!(gate.admit(HoldScope::of(&write("a")), Instant::now()).await.is_ok(), "a late renewal begins no hold");
}

async fn lock(gate: &WriteGate, token: u64, tables: &[&str]) -> LockState {
    let (owner, tables) = (LockOwner { node: 1, user: None }, tables.iter().map(ToString::to_string).collect());
    gate.lock(LockRequest { token, owner, tables, wait: Duration::ZERO, replaces: None }).await
}

#[tokio::test(start_paused = true)]
async fn blocked_writes_pass_between_two_lock_holders() {
    let (gate, write_a) = (WriteGate::default(), write("a"));
    assert_eq!(lock(&gate, 1, &["a"]).await, LockState::Granted { has_waiters: false });
    assert_eq!(lock(&gate, 2, &["a"]).await, LockState::Queued);
    let mut blocked = Box::pin(gate.admit(HoldScope::of(&write_a), in_a_minute()));
    assert!(poll!(&mut blocked).is_pending());
    assert_eq!(lock(&gate, 1, &["a", "b"]).await, LockState::Granted { has_waiters: true });
    gate.release(1);
    assert_eq!(lock(&gate, 2, &["a"]).await, LockState::Draining);
    drop(blocked.await.unwrap());
    assert_eq!(lock(&gate, 2, &["a"]).await, LockState::Granted { has_waiters: false });
}

#[tokio::test(start_paused = true)]
async fn hold_behind_the_lock_blocks_neither_writes_nor_snapshots() {
    let (gate, now) = (WriteGate::default(), Instant::now());
    lock(&gate, 1, &["a"]).await;
    assert!(!gate.acquire(2, 1, &HoldScope::All, now).await);
    assert!(gate.acquire(3, 1, &HoldScope::Snapshot, now).await);
    assert!(WRITER.scope(Writer::LockHolder, gate.admit(HoldScope::of(&write("a")), now)).await.is_err());
    gate.release(3);
    let in_flight = gate.admit(HoldScope::of(&write("b")), now).await.unwrap();
    gate.release(1);
    assert!(!gate.acquire(2, 1, &HoldScope::All, now).await);
    drop(in_flight);
    assert!(gate.acquire(2, 1, &HoldScope::All, now).await);
}

#[tokio::test(start_paused = true)]
async fn expired_lock_loses_its_place() {
    let gate = WriteGate::default();
    lock(&gate, 1, &["a"]).await;
    drop(gate.admit(HoldScope::of(&write("a")), in_a_minute()).await.unwrap());
    assert_eq!(lock(&gate, 2, &[]).await, LockState::Granted { has_waiters: false });
    assert_eq!(lock(&gate, 1, &["a"]).await, LockState::Queued);
}

#[tokio::test(start_paused = true)]
async fn replacing_a_lease_keeps_its_place_and_frees_unused_tables() {
    let (gate, write_a, write_b) = (WriteGate::default(), write("a"), write("b"));
    lock(&gate, 1, &["a", "b"]).await;
    lock(&gate, 3, &[]).await;
    let mut used = Box::pin(gate.admit(HoldScope::of(&write_a), in_a_minute()));
    let mut unused = Box::pin(gate.admit(HoldScope::of(&write_b), in_a_minute()));
    assert!(poll!(&mut used).is_pending() && poll!(&mut unused).is_pending());
    let (owner, tables) = (LockOwner { node: 1, user: None }, ["a".to_string()].into());
    let request = LockRequest { token: 2, owner, tables, wait: Duration::ZERO, replaces: Some(1) };
    assert_eq!(gate.lock(request).await, LockState::Granted { has_waiters: true });
    gate.release(1);
    assert!(poll!(&mut used).is_pending() && poll!(&mut unused).is_ready());
    assert!(!gate.release(2), "a write was waiting");
    assert!(poll!(&mut used).is_ready() && gate.release(3));
}
