//! Tests that the disk cost of a write covers what its checkpoint takes, and is the same on all replicas.

use std::os::unix::fs::MetadataExt as _;

use crate::tests::{create, delete, plain, put};
use crate::{BatchMemory, RaftMetadata, Store};
use ddb_model::{Actor, Answer, Code, EIGHTH_EDITION, Script, Write, WriteBudget, WriteCost, WriteLimits};

const ROWS: usize = 6_000;
const MIB: u64 = 1 << 20;

/// Applies each write as an entry of one batch, with this much room on the disk.
pub(super) fn apply(store: &Store, disk: u64, writes: impl IntoIterator<Item = Write>) -> Vec<Answer> {
    let limits = WriteLimits { disk, ..WriteLimits::NONE };
    let budget = Some(WriteBudget { limits, entry_memory: u64::MAX, disk_window: u64::MAX });
    let proposals: Vec<_> = writes.into_iter().map(plain).collect();
    let entries = proposals.iter().map(|proposal| (budget, std::iter::once((&Actor::Trusted, proposal))));
    store.apply_entries(entries, RaftMetadata::default(), BatchMemory::default()).unwrap().0
}

pub(super) fn script(steps: impl Iterator<Item = Write>) -> Write {
    Write::Script(Box::new(Script { revision: 0, seen: vec![], steps: steps.collect(), choices: vec![], answer: None }))
}

fn puts(ids: impl Iterator<Item = usize>, bytes: usize) -> Write {
    script(ids.map(|id| put("t", id, &[("v", &"x".repeat(bytes))])))
}

/// Adds rows of 300 bytes with even ids.
fn fill(store: Store, edition: u32) -> Store {
    let rows = puts((0..2 * ROWS).step_by(2), 300);
    let answers = apply(&store, u64::MAX, [Write::RaiseEdition { to: edition }, create("t", &["id:int", "v"]), rows]);
    assert!(answers.iter().all(Result::is_ok), "{answers:?}");
    store.checkpoint().unwrap();
    store
}

#[test]
fn scattered_rows_cost_their_pages_from_edition_8_on() {
    for (edition, step, expected) in
        [(7, 32, None), (EIGHTH_EDITION, 2, None), (EIGHTH_EDITION, 32, Some(Code::DiskFull))]
    {
        let store = fill(Store::in_memory().unwrap(), edition);
        let revision = store.view().revision();
        let answer = apply(&store, MIB, [puts((0..).step_by(step).take(300), 300)]).remove(0);
        assert_eq!(answer.err().map(|failure| failure.code), expected, "edition {edition}, step {step}");
        assert_eq!(store.view().revision(), revision + u64::from(expected.is_none()));
    }
}

#[test]
#[ignore = "slow"]
fn no_checkpoint_takes_more_than_its_cost() {
    let all = || 0..2 * ROWS;
    for (name, writes) in [
        ("updates", vec![puts(all().step_by(32), 300)]),
        ("updates that split pages", vec![puts(all().step_by(24), 900)]),
        ("inserts that split pages", vec![puts(all().skip(1).step_by(24), 300)]),
        ("appended rows", vec![puts(2 * ROWS..3 * ROWS, 1_400)]),
        ("deletions", vec![script(all().step_by(32).map(|id| delete("t", id)))]),
        ("single rows", all().step_by(32).map(|id| put("t", id, &[("v", "y")])).collect()),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("store");
        let store = fill(Store::open(&path).unwrap(), EIGHTH_EDITION);
        let allocated = || path.metadata().unwrap().blocks() * 512;
        let before = allocated();
        assert!(apply(&store, 40 * MIB, writes).iter().all(Result::is_ok));
        let cost = store.disk_cost().1;
        store.checkpoint().unwrap();
        let taken = allocated() - before;
        assert!(MIB < taken && taken <= cost && cost < 4 * taken, "{name}: {taken} bytes for a cost of {cost}");
    }
}

#[test]
fn a_roomy_disk_charges_each_run_of_row_ids() {
    for (step, runs) in [(1, 1), (2, 100)] {
        let cost = |edition| {
            let store = fill(Store::in_memory().unwrap(), edition);
            apply(&store, 1 << 40, [puts((0..).step_by(step).take(100), 10)]);
            store.disk_cost().1
        };
        assert_eq!((cost(EIGHTH_EDITION) - cost(7)) / WriteCost::KEY_BYTES, runs);
    }
}

#[test]
fn the_cost_depends_neither_on_batches_nor_on_checkpoints_or_preparations() {
    let last = puts((0..900).step_by(5), 50);
    let writes = [
        script((0..600).step_by(6).map(|id| delete("t", id))),
        Write::TrimHistory { through: 3 },
        puts((1..900).step_by(14), 5_000),
        script((2..600).step_by(6).map(|id| delete("t", id))),
        script((4..600).step_by(12).map(|id| delete("t", id))),
        last.clone(),
    ];
    let [together, apart, prepared] = [(); 3].map(|()| fill(Store::in_memory().unwrap(), EIGHTH_EDITION));
    assert!(apply(&together, 16 * MIB, writes.clone()).iter().all(Result::is_ok));
    for write in writes.clone() {
        apply(&apart, 16 * MIB, [write]);
        apart.checkpoint().unwrap();
    }
    apply(&prepared, 16 * MIB, writes[..5].iter().cloned());
    assert!(prepared.prepare(&Actor::Trusted, &last.script().unwrap().steps, |_| true));
    prepared.set_applying_large(true);
    apply(&prepared, 16 * MIB, [last]);
    assert_eq!(prepared.published_preparations(), 1);
    let total = |store: &Store| store.snapshot().tip.disk_total;
    assert_eq!([total(&apart), total(&prepared)], [total(&together); 2]);
}
