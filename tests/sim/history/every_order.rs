//! Compares the checker with an exhaustive search over every order, every subset of unknown writes and every possible
//! revision, on generated histories of a few operations.

use proptest::prelude::*;

use super::{absent, did, judge, saw, wrote};
use crate::check::{Entry, Found, Op, Outcome, Verdict};

/// The state of the row: value and revision, and the newest revision of all.
#[derive(Clone, Copy, Debug)]
struct Now {
    row: Option<(i64, u64)>,
    revision: u64,
}

/// The possible states after an operation; `newest` limits the revisions that are tried.
fn turns(now: Now, entry: &Entry, newest: u64) -> Vec<Now> {
    let fits = match &entry.op {
        Op::Insert { .. } => now.row.is_none(),
        Op::Update { .. } | Op::Delete => now.row.is_some(),
        Op::Swap { expects, .. } | Op::Increment { expects, .. } => {
            now.row.is_some_and(|(_, revision)| revision == *expects)
        }
        _ => true,
    };
    let write = |revision| Now { row: entry.op.value().map(|value| (value, revision)), revision };
    match &entry.outcome {
        Outcome::Wrote { revision } if fits && *revision > now.revision => vec![write(*revision)],
        Outcome::Unknown if fits => (now.revision + 1..=newest).map(write).collect(),
        Outcome::Refused { .. } if !fits => vec![now],
        Outcome::Saw { found, at: Some(at) } => {
            let same = now.row == found.first().map(|found| (found.value, found.revision));
            if same && *at >= now.revision { vec![Now { revision: *at, ..now }] } else { Vec::new() }
        }
        _ => Vec::new(),
    }
}

/// Whether any order explains the operations.
fn explains(history: &[Entry], done: u32, now: Now, newest: u64) -> bool {
    let left = |i: &usize| done & 1 << i == 0;
    let completed = |i: &usize| history[*i].outcome != Outcome::Unknown;
    let open = (0..history.len()).filter(left);
    let Some(first_end) = open.clone().filter(completed).map(|i| history[i].end).min() else { return true };
    open.filter(|i| history[*i].call <= first_end)
        .any(|i| turns(now, &history[i], newest).into_iter().any(|now| explains(history, done | 1 << i, now, newest)))
}

/// A random operation: its kind, its length, and whether its answer is falsified.
type Draw = (u8, u8, u8);

/// A plausible history of one row, with some falsified answers.
fn history(draws: &[Draw]) -> Vec<Entry> {
    let mut now = Now { row: None, revision: 0 };
    let mut history = Vec::new();
    for (n, (kind, length, spoil)) in (1..).zip(draws) {
        let value = n as i64;
        let expects = now.row.map_or(1, |(_, revision)| revision).saturating_sub(u64::from(*spoil == 1)).max(1);
        let op = match kind % 8 {
            0 | 1 => Op::Put { value },
            2 => Op::Insert { value },
            3 => Op::Update { value },
            4 => Op::Swap { value, expects },
            5 => Op::Delete,
            _ => Op::Read,
        };
        let outcome = if op == Op::Read {
            now.row.map_or(absent(now.revision), |(value, revision)| saw(value, revision))
        } else {
            let entry = did(n, (0, 0), op.clone(), wrote(now.revision + 1));
            match turns(now, &entry, 0).first() {
                Some(next) => {
                    now = *next;
                    wrote(now.revision)
                }
                None => Outcome::Refused { code: "refused".into() },
            }
        };
        let at = n * 10;
        history.push(did(
            n,
            (at.saturating_sub(u64::from(*length)), at + u64::from(*length)),
            op,
            spoilt(outcome, *spoil),
        ));
    }
    history
}

fn spoilt(outcome: Outcome, spoil: u8) -> Outcome {
    match (outcome, spoil) {
        (Outcome::Wrote { .. }, 2 | 3) => Outcome::Unknown,
        (Outcome::Wrote { .. }, 4) => Outcome::Refused { code: "refused".into() },
        (Outcome::Wrote { revision }, 5) => wrote(revision + 1),
        (Outcome::Saw { .. }, 4) => absent(1),
        (Outcome::Saw { mut found, at }, 5) => {
            for found in &mut found {
                *found = Found { value: found.value - 1, revision: found.revision.max(2) - 1, row: found.row.clone() };
            }
            Outcome::Saw { found, at }
        }
        (outcome, _) => outcome,
    }
}

#[test]
fn unknown_insert_and_delete_may_precede_a_read_of_no_row() {
    let history = history(&[(16, 0, 2), (186, 0, 0), (109, 0, 2), (22, 20, 0), (6, 0, 5)]);
    assert_eq!(crate::check::linear_verdict(&history), Verdict::Holds);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 3_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn agrees_with_a_search_that_tries_everything(
        draws in prop::collection::vec((any::<u8>(), 0_u8..40, 0_u8..12), 1..7),
    ) {
        let history = history(&draws);
        let newest = 9;
        let holds = explains(&history, 0, Now { row: None, revision: 0 }, newest);
        let linear = crate::check::linear_verdict(&history);
        // If an unknown revision may have met a condition, the checker assumes that it did.
        let doubt = history.iter().any(|entry| matches!((&entry.op, &entry.outcome), (Op::Swap { .. }, Outcome::Refused { .. })))
            && history.iter().any(|entry| entry.outcome == Outcome::Unknown);
        if holds || !doubt {
            prop_assert_eq!(linear == Verdict::Holds, holds, "{:#?}", history);
        }
        // The other rules only reject histories that no order explains.
        if holds {
            let report = judge(&history);
            prop_assert!(report.passed(), "{report:?} {history:#?}");
        }
    }
}
