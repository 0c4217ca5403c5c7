//! Log entries with the budgets of edition 5.

use super::*;
use ddb_model::{PutMode, WriteBudget, WriteLimits};

type Payload = EntryPayload<Batch, openraft::Membership<u64, openraft::BasicNode>>;

const AMPLE: WriteBudget = WriteBudget { limits: WriteLimits::NONE, entry_memory: u64::MAX, disk_window: u64::MAX };

fn with_budget(budget: WriteBudget, items: &[Item]) -> Payload {
    let EntryPayload::Normal(plain) = batch(items) else { unreachable!() };
    let at_ms = items.iter().filter_map(Item::proposal).map(|proposal| proposal.at_ms).max().or(Some(0));
    EntryPayload::Normal(Batch { at_ms, budget: Some(budget), ..plain })
}

pub(super) fn with_ample_budget(items: &[Item]) -> Payload {
    with_budget(AMPLE, items)
}

/// Entries that reach each limit, on rows of 20 kB.
pub(super) fn entries() -> Vec<Payload> {
    let item = |key: &str, write| {
        Item::Write(Proposal { write, key: Some(IdempotencyKey { key: key.into(), digest: 1 }), at_ms: 1 })
    };
    let put = |key: &str, rows: usize| {
        let (mode, when) = (PutMode::Insert, Precondition::Always);
        let row = |n| Write::Put { table: "wide".into(), row_id: format!("{key}{n}"), cells: vec![], mode, when };
        item(key, Script::of_steps(0, (0..rows).map(row).collect()).into_write(vec![]))
    };
    let columns = vec![ColumnSpec::parse(&format!("body:text:default={}", "x".repeat(20_000))).unwrap()];
    let limited = |memory, disk| WriteBudget { limits: WriteLimits { memory, disk }, ..AMPLE };
    vec![
        with_budget(AMPLE, &[item("create", Write::CreateTable { name: "wide".into(), columns })]),
        with_budget(limited(32 << 20, u64::MAX), &[put("a", 560), put("b", 1)]),
        with_budget(limited(u64::MAX, 100_000), &[put("c", 2), put("d", 1)]),
        with_budget(WriteBudget { entry_memory: 50_000, ..AMPLE }, &[put("e", 1), put("f", 1), put("e", 1)]),
        with_budget(WriteBudget { disk_window: 400_000, ..AMPLE }, &[put("f", 1), put("g", 1)]),
        with_budget(AMPLE, &[put("c", 2), Item::Digest(0)]),
        with_budget(limited(0, 0), &[item("drop", Write::PurgeTable { name: "wide".into() })]),
    ]
}

pub(super) fn append_request() -> Request {
    let budget = WriteBudget { limits: WriteLimits { memory: 1, disk: 2 }, entry_memory: 3, disk_window: 4 };
    let entries = vec![Entry::new(LogId::new_term_index(7, 301), with_budget(budget, &[Item::Digest(5)]))];
    Request::Append(AppendEntriesRequest {
        vote: Vote::new_committed(7, 2),
        prev_log_id: None,
        entries,
        leader_commit: None,
    })
}

pub(super) fn postponed_response() -> Response {
    Response::Forward(Ok(Answers(vec![Err(ddb_model::Refusal::from(Reason::Postponed {}).into())]))).with_details()
}

#[tokio::test]
async fn write_beyond_its_budget_changes_nothing_and_can_be_repeated() {
    let store = Store::in_memory().unwrap();
    // Later editions also charge copied pages, for which the window of these entries is too small.
    store.apply(&[Proposal { write: Write::RaiseEdition { to: 7 }, key: None, at_ms: 0 }], Default::default()).unwrap();
    let mut applier = Applier::new(
        1,
        ddb_store::Stores::new(store.clone()),
        tokio::sync::watch::Sender::new(0),
        ReplicaHashes::default(),
    );
    let mut results = Vec::new();
    for (index, payload) in (0..).zip(entries()) {
        applier.answers = Some(Vec::new());
        applier.apply(stream::iter([Ok((Entry::new(LogId::new_term_index(1, index), payload), None))])).await.unwrap();
        let codes = applier
            .answers
            .take()
            .unwrap()
            .into_iter()
            .map(|answer| answer.map_or_else(|failure| failure.code.as_str(), |_| "ok"));
        results.push(format!("{}: {} rows", Vec::from_iter(codes).join(" "), store.view().digest().unwrap().rows));
    }
    let expected = [
        "ok: 0 rows",
        "too_large ok: 1 rows",
        "disk_full ok: 2 rows",
        "ok overloaded ok: 3 rows",
        "ok overloaded: 4 rows",
        "ok: 6 rows",
        "ok: 0 rows",
    ];
    assert_eq!(results, expected);
}

pub(super) fn gated_request() -> Request {
    Request::ForwardGated {
        item: vec![1, 2].into(),
        scope: crate::HoldScope::All,
        wait: std::time::Duration::from_millis(250),
    }
}

pub(super) fn prepare_request() -> Request {
    let steps = vec![ddb_model::Write::DropTable { name: "t".into() }];
    Request::Prepare(Box::new(crate::write::PrepareRequest { index: 300, actor: ddb_model::Actor::Trusted, steps }))
}
