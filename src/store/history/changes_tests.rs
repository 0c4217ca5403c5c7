//! Tests of the change log: the changes of each revision, in memory and on disk, are the same on all replicas.

use proptest::prelude::*;

use crate::tests::{applied, apply, create, delete, drop_table, on, plain, put};
use crate::{PastScope, RaftMetadata, Store, UndoScope};
use ddb_disk::SimDisk;
use ddb_model::{Alteration, Cell, Changed, Code, Failure, Operation, Proposal, PutMode, RowKey, Thresholds, Write};

fn begin() -> Write {
    Write::RaiseEdition { to: 2 }
}

/// A store with a change log from the beginning.
fn store() -> Store {
    let store = Store::in_memory().unwrap();
    apply(&store, [begin()]);
    store
}

/// The changes in the log after a revision, as short texts: `7 update t.a 1>2`.
fn told(store: &Store, after: u64) -> Vec<String> {
    let mut told = Vec::new();
    for revision in store.view().changes(after, |_| true).unwrap() {
        let revision = revision.unwrap();
        for change in &revision.changes {
            let change = match change {
                Changed::Row(row) => {
                    let image = |row: &Option<ddb_model::Row>| {
                        row.as_ref().map_or("-".into(), |row| format!("{:?}", row.values.last().unwrap()))
                    };
                    format!("{}.{:?} {}>{}", row.table.name, row.id, image(&row.before), image(&row.after))
                }
                Changed::Schema(table, change) => {
                    let names: Vec<&str> = table.columns.iter().map(|column| column.name.as_str()).collect();
                    format!("{change:?} {} {}", table.name, names.join(","))
                }
            };
            told.push(format!("{} {}", revision.revision, change.replace("Text(\"", "").replace("\")", "")));
        }
    }
    told
}

#[test]
fn every_change_is_told_once_with_the_columns_of_its_time() {
    let store = store();
    apply(&store, [create("t", &["v"]), put("t", "a", &[("v", "1")]), put("t", "a", &[("v", "2")]), delete("t", "b")]);
    store.checkpoint().unwrap();
    let rename = Alteration::Rename { from: "v".into(), to: "w".into() };
    apply(&store, [Write::AlterTable { name: "t".into(), changes: vec![rename] }, put("t", "b", &[("w", "3")])]);
    apply(&store, [delete("t", "a"), drop_table("t")]);
    let all = ["1 Created t v", "2 t.a ->1", "3 t.a 1>2", "4 Altered t w", "5 t.b ->3", "6 t.a 2>-", "7 Dropped t w"];
    assert_eq!(told(&store, 0), all);
    store.checkpoint().unwrap();
    for after in 0..8 {
        assert_eq!(told(&store, after), all[after as usize..], "{after}");
    }
    let names = |after| {
        let first = store.view().changes(after, |_| true).unwrap().next().unwrap().unwrap().changes.remove(0);
        let Changed::Row(row) = first else { panic!("no row") };
        row.table.columns[0].name.clone()
    };
    assert_eq!((names(2).as_str(), names(4).as_str()), ("v", "w"));
}

#[test]
fn a_transaction_is_one_revision_and_a_refused_one_is_none() {
    let store = store();
    let operation = |row_id: &str, v: &str| Operation::Put {
        table: "t".into(),
        row_id: row_id.into(),
        cells: vec![("v".into(), ddb_model::Cell::Text(v.into()))],
        mode: PutMode::Insert,
    };
    let transaction = |operations| Write::Transaction { checks: Vec::new(), operations };
    apply(&store, [create("t", &["v"])]);
    let answers = apply(
        &store,
        [
            transaction(vec![operation("a", "1"), operation("a", "2")]),
            transaction(vec![operation("a", "1"), operation("b", "2")]),
        ],
    );
    assert!(answers[0].is_err() && answers[1].is_ok());
    assert_eq!(told(&store, 1), ["2 t.a ->1", "2 t.b ->2"]);
}

#[test]
fn before_the_second_edition_there_is_no_log_and_then_it_begins() {
    let store = Store::in_memory().unwrap();
    apply(&store, [create("t", &["v"]), put("t", "a", &[("v", "1")])]);
    assert!(store.view().history().is_none() && told(&store, 0).is_empty());
    apply(&store, [begin(), put("t", "a", &[("v", "2")])]);
    assert_eq!(store.view().history().unwrap().oldest, 2);
    assert_eq!(told(&store, 2), ["3 t.a 1>2"]);
}

#[test]
fn what_is_trimmed_is_gone_from_views_digests_copies_and_at_last_from_the_file() {
    let (one, other) = (store(), store());
    for store in [&one, &other] {
        apply(store, [create("t", &["v"])]);
        for n in 0..3_000 {
            apply(store, [put("t", n % 10, &[("v", &"x".repeat(100))]), delete("t", n % 10)]);
            if std::ptr::eq(store, &one) && n % 500 == 0 {
                store.checkpoint().unwrap();
            }
        }
    }
    let same = || assert_eq!(one.view().digest().unwrap(), other.view().digest().unwrap());
    same();
    let size = one.view().history_size().unwrap();
    assert_eq!(size, other.view().history_size().unwrap());
    let half = one.view().revision_before_last(size.bytes / 2).unwrap().unwrap();
    assert!((2_900..3_100).contains(&half), "{half}");
    for store in [&one, &other] {
        store.apply(&[plain(Write::TrimHistory { through: half })], RaftMetadata::default()).unwrap();
    }
    same();
    assert_eq!(told(&one, half).len() as u64, one.view().revision() - half);
    let disk = |store: &Store| {
        let base = &store.snapshot().base;
        base.scan(&[crate::tables::keys::CHANGE], &[crate::tables::keys::END]).unwrap().count()
    };
    one.checkpoint().unwrap();
    let before = disk(&one);
    one.checkpoint().unwrap();
    assert!(disk(&one) <= before);
    same();
    let copy = Store::in_memory().unwrap();
    let mut receiver = copy.receive().unwrap();
    one.view().export().for_each(|chunk| receiver.write(&chunk.unwrap()).unwrap());
    copy.install(receiver.finish().unwrap()).unwrap();
    assert_eq!(copy.view().digest().unwrap(), one.view().digest().unwrap());
    assert_eq!(told(&copy, half), told(&one, half));
    // Everything is dropped, including tombstones.
    let last = one.view().revision();
    one.apply(&[plain(Write::TrimHistory { through: last })], RaftMetadata::default()).unwrap();
    apply(&one, [put("t", 1, &[])]);
    one.checkpoint().unwrap();
    one.checkpoint().unwrap();
    assert_eq!(disk(&one), 1);
}

#[test]
fn a_time_names_the_last_revision_written_by_then() {
    let store = store();
    let at = |at_ms, write| Proposal { write, key: None, at_ms };
    store
        .apply(&[at(100, create("t", &["v"])), at(200, put("t", 1, &[])), at(200, put("t", 2, &[]))], applied(1))
        .unwrap();
    store.apply(&[at(300, put("t", 1, &[]))], applied(2)).unwrap();
    let view = store.view();
    let revision = |at_ms| view.revision_at(at_ms, 1_000).unwrap();
    assert_eq!([50, 100, 150, 200, 299, 300, 999].map(revision), [0, 1, 1, 3, 3, 4, 4].map(Some));
    store.apply(&[at(400, Write::TrimHistory { through: 2 })], applied(3)).unwrap();
    let view = store.view();
    assert_eq!((view.revision_at(199, 1_000).unwrap(), view.revision_at(200, 1_000).unwrap()), (None, Some(3)));
}

#[test]
fn a_deletion_does_not_tell_whether_one_from_before_the_history_is_still_in_the_file() {
    let (kept, swept) = (store(), store());
    for store in [&kept, &swept] {
        apply(store, [create("t", &["v"]), put("t", 2, &[]), delete("t", 2), put("t", 2, &[])]);
        store.apply(&[plain(Write::TrimHistory { through: 3 })], RaftMetadata::default()).unwrap();
    }
    for row in 0..3 {
        // Each checkpoint closes a chunk of the log, and removes those from before the history.
        apply(&swept, [put("t", row + 5, &[])]);
        apply(&kept, [put("t", row + 5, &[])]);
        swept.checkpoint().unwrap();
    }
    for store in [&kept, &swept] {
        apply(store, [delete("t", 2)]);
    }
    assert_eq!(kept.view().digest().unwrap(), swept.view().digest().unwrap());
}

fn writes() -> impl Strategy<Value = Vec<Write>> {
    let one = prop_oneof![
        8 => (0..9_u8, 0..5_u8).prop_map(|(row, v)| put("t", row, &[("v", &v.to_string())])),
        4 => (0..9_u8).prop_map(|row| delete("t", row)),
        1 => Just(drop_table("t")),
        2 => Just(create("t", &["v"])),
        1 => (0..60_u64).prop_map(|through| Write::TrimHistory { through }),
    ];
    prop::collection::vec(one, 1..80)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn replicas_have_one_log_however_writes_are_cut_and_kept(writes in writes(), seed in 1..9_usize) {
        let mut writes: Vec<Proposal> = writes.into_iter().map(plain).collect();
        writes.insert(0, plain(begin()));
        let mut disk = SimDisk::new();
        let (one, mut other) = (Store::in_memory().unwrap(), on(&disk));
        one.apply(&writes, applied(1)).unwrap();
        for (n, part) in writes.chunks(seed).enumerate() {
            other.apply(part, applied(n as u64)).unwrap();
            if n % 3 == 0 {
                other.checkpoint().unwrap();
            }
            if n % 9 == 0 {
                disk = disk.after_power_loss(0);
                other = on(&disk);
            }
        }
        prop_assert_eq!(one.view().digest().unwrap(), other.view().digest().unwrap());
        let oldest = one.view().history().unwrap().oldest;
        prop_assert_eq!(told(&one, oldest), told(&other, oldest));
    }
}

#[test]
fn a_snapshot_carries_a_batch_whose_records_exceed_a_frame() {
    let (store, copy, long) = (store(), Store::in_memory().unwrap(), "x".repeat(1_000_000));
    apply(&store, [create("t", &["long", "n"])]);
    let count = crate::LONGEST_FRAME / long.len() / 2 + 2;
    apply(&store, (0..count).map(|n| put("t", "a", &[("long", &long), ("n", &n.to_string())])));
    let mut receiver = copy.receive().unwrap();
    store.view().export().for_each(|frame| receiver.write(&frame.unwrap()).unwrap());
    copy.install(receiver.finish().unwrap()).unwrap();
    assert_eq!(copy.view().digest().unwrap(), store.view().digest().unwrap());
    assert_eq!((told(&copy, 4).len(), told(&copy, 4)), (count - 3, told(&store, 4)));
    assert_eq!(copy.view().history_size().unwrap().bytes, store.view().history_size().unwrap().bytes);
}

const DAY_MS: u64 = 86_400_000;

/// A store of the newest edition with a table, and one row written at each of these times.
fn written_at(times: &[u64]) -> Store {
    let store = Store::in_memory().unwrap();
    let first = [Write::RaiseEdition { to: 3 }, create("t", &["v"])].map(|write| (times[0], write));
    for (at_ms, write) in first.into_iter().chain(times[1..].iter().map(|at_ms| (*at_ms, put("t", 1, &[])))) {
        store.apply(&[Proposal { write, key: None, at_ms }], applied(1)).unwrap();
    }
    store
}

#[test]
fn wrong_times_do_not_affect_other_times_or_trimming() {
    let day = |day: u64| day * DAY_MS;
    for wrong in [day(70), day(500)] {
        let times = [day(100), day(101), wrong, wrong + 1, wrong + 2, wrong + 3, day(102), day(103)];
        let (view, now_ms) = (written_at(&times).view(), day(104));
        let revision = |at_ms| view.revision_at(at_ms, now_ms).unwrap();
        assert_eq!([day(97), day(100), day(102), now_ms].map(revision), [0, 1, 7, 8].map(Some), "{wrong}");
        let aged = |until_ms| view.revision_aged_by(until_ms, now_ms).unwrap();
        assert_eq!([day(97), day(100), day(102)].map(aged), [None, Some(1), Some(7)], "{wrong}");
    }
    // No write has had the right time since.
    assert_eq!(written_at(&[day(100), day(101), day(70)]).view().revision_at(day(102), day(102)).unwrap(), Some(3));
}

#[test]
fn every_time_since_the_beginning_of_the_history_has_a_revision() {
    let store = written_at(&[DAY_MS, 2 * DAY_MS]);
    for (at_ms, write) in [(9 * DAY_MS, Write::TrimHistory { through: 2 }), (20 * DAY_MS, put("t", 2, &[]))] {
        store.apply(&[Proposal { write, key: None, at_ms }], applied(2)).unwrap();
    }
    let revision = |days| store.view().revision_at(days * DAY_MS, 21 * DAY_MS).unwrap();
    assert_eq!([1, 2, 19, 20].map(revision), [None, Some(2), Some(2), Some(3)]);
}

#[test]
fn a_record_in_parts_stays_whole_when_the_one_before_it_is_dropped() {
    Thresholds { record_bytes: 30_000, ..Thresholds::NONE }.install();
    let store = written_at(&[0]);
    let cells = vec![("v".to_string(), Cell::Text("x".repeat(20_000)))];
    let put = |id: u64| Operation::Put {
        table: "t".into(),
        row_id: id.to_string(),
        cells: cells.clone(),
        mode: PutMode::Replace,
    };
    let large = || Write::Transaction { checks: Vec::new(), operations: (0..20).map(put).collect() };
    for write in [large(), large(), Write::TrimHistory { through: 2 }] {
        apply(&store, [write]);
        store.checkpoint().unwrap();
    }
    store.checkpoint().unwrap();
    let records: Vec<_> = store.view().changes(2, |_| true).unwrap().map(|it| it.unwrap().changes.len()).collect();
    assert_eq!(records, [20]);
}

#[test]
fn a_view_of_the_past_holds_only_what_is_read_and_accounts_for_it() {
    let store = written_at(&[0]);
    apply(&store, [create("small", &["v"])]);
    apply(&store, (0..100).map(|id| put("t", id, &[])));
    let (view, one_row) = (store.view(), RowKey(b"7".to_vec()));
    let reserve = |bytes| if bytes > 1_000 { Err(Failure::new(Code::Overloaded, "")) } else { Ok(()) };
    let named = |word: &str| PastScope::Named([word.to_string()].into());
    let scopes = [named("small"), PastScope::Row("t".into(), one_row), named("t"), PastScope::Table("t".into())];
    assert_eq!(scopes.map(|scope| view.at(2, &scope, reserve).unwrap().is_ok()), [true, true, false, false]);
}

#[test]
fn an_undo_writes_nothing_into_a_table_that_changed_after_its_plan() {
    let scope = UndoScope { from: 3, to: None, table: None, by: None, skips_conflicts: false, part: None };
    let store = written_at(&[0, 0]);
    apply(&store, [delete("t", 1)]);
    let (write, _) = store.view().plan_undo(&scope, 0).unwrap().reverts.next_write().unwrap().unwrap();
    apply(&store, [drop_table("t"), create("t", &["v"])]);
    let answer = store.apply(&[Proposal { write, key: None, at_ms: 0 }], applied(9)).unwrap().remove(0);
    assert_eq!(answer.unwrap_err().code, Code::Conflict);
}

#[test]
fn undo_plan_is_charged_for_rewritten_rows_only() {
    let store = written_at(&[0]);
    let from = store.view().revision() + 1;
    let refuse = |_, _| Err(Failure::new(Code::Overloaded, ""));
    let plan = || {
        apply(&store, (10..2_000).map(|id| put("t", id, &[])));
        let scope = UndoScope { from, to: Some(u64::MAX), table: None, by: None, skips_conflicts: false, part: None };
        store.view().plan_undo_within(&scope, false, 0, &mut crate::PlanMemory::new(&refuse)).map(|plan| plan.rows)
    };
    assert_eq!(plan().unwrap(), 1_990);
    assert!(matches!(plan(), Err(crate::UndoError::Refused(failure)) if failure.code == Code::Overloaded));
}

#[test]
fn search_of_a_quiet_table_ends_at_its_last_change() {
    let store = written_at(&[0, 0]);
    let last_change = store.view().revision();
    apply(&store, [create("busy", &["v"]), put("busy", 1, &[])]);
    let view = store.view();
    assert_eq!(view.active_revisions(&view.table("t").unwrap()).unwrap().end, last_change);
}
