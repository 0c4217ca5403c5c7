//! Runs the seeds.

use std::collections::{BTreeMap, BTreeSet};

use super::generator::{Generator, Schema, TableSpec};
use super::judge::{Judge, Verdict};
use super::state::{State, query};
use super::twin::{Snapshot, Twin, for_ddb};
use crate::migration::Migration;
use crate::transaction::Tables;
use crate::undo::UndoOptions;
use crate::undo::tests::{EXACT, script};
use ddb_model::{Code, Failure};

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    /// There was no migration, a second one could not be undone, SQLite has other rows than ddb, or rows look
    /// the same.
    NotJudged,
    Reverted {
        has_later_writes: bool,
    },
    Conflict,
    NewData,
    OtherRefusal,
}

/// A database and its twin, and the statements that have succeeded in it.
struct Run {
    tables: Tables,
    twin: Twin,
    generator: Generator,
    schema: Schema,
    log: String,
    /// Whether a later write has both deleted and inserted rows of a table.
    has_replaced_rows: bool,
}

impl Run {
    fn new(seed: u64) -> Run {
        let mut run = Run {
            tables: Tables::with("SELECT 1"),
            twin: Twin::new(),
            generator: Generator::new(seed),
            schema: Schema::default(),
            log: format!("seed {seed}\n"),
            has_replaced_rows: false,
        };
        run.write(&TableSpec::log().create("log"));
        (0..=run.generator.below(2)).for_each(|_| run.try_step(Generator::create_table));
        (0..run.generator.below(3)).for_each(|_| run.try_step(Generator::create_object));
        for _ in 0..14 {
            let table = run.generator.table(&run.schema);
            let insert = run.generator.insert(&table);
            run.write(&insert);
        }
        run
    }

    /// Returns the revision, if it has changed anything.
    fn write(&mut self, text: &str) -> Option<u64> {
        let before = self.tables.store.view().revision();
        self.tables.write(&format!("{EXACT}{}", for_ddb(text))).ok()?;
        self.twin.write(text);
        self.log += &format!("{};\n", for_ddb(text));
        let revision = self.tables.store.view().revision();
        self.tables.build_indexes();
        (revision > before).then_some(revision)
    }

    fn try_step(&mut self, step: fn(&mut Generator, &mut Schema) -> String) {
        let mut changed = self.schema.clone();
        let text = step(&mut self.generator, &mut changed);
        if self.write(&text).is_some() {
            self.schema = changed;
        }
    }

    fn migrate(&mut self) -> Option<u64> {
        let mut text = String::from("PRAGMA foreign_keys = OFF; SELECT 1");
        if self.generator.below(6) == 0
            && let Some(rebuild) = self.generator.renumber(&mut self.schema)
        {
            return self.write(&format!("{text}; {rebuild}"));
        }
        for _ in 0..=self.generator.below(4) {
            for _attempt in 0..3 {
                let mut changed = self.schema.clone();
                let longer = format!("{text};\n  {}", self.generator.migration_step(&mut changed));
                if self.tables.run(&format!("{EXACT}{}", for_ddb(&longer))).is_ok() {
                    (text, self.schema) = (longer, changed);
                    break;
                }
            }
        }
        self.write(&text).filter(|revision| self.is_migration(*revision))
    }

    fn is_migration(&self, revision: u64) -> bool {
        Migration::read(&self.tables.store.view(), revision, revision).unwrap().is_some()
    }

    /// The tables of the twin, if ddb has the same rows.
    fn snapshot(&self) -> Option<Snapshot> {
        self.twin.snapshot(&self.schema).filter(|snapshot| {
            snapshot.values().all(|table| {
                let mut rows: Vec<Vec<String>> =
                    table.rows.values().map(|row| row.values().cloned().collect()).collect();
                rows.sort();
                rows == query(&self.tables, &table.select())
            })
        })
    }

    fn write_later(&mut self, count: usize) -> Option<()> {
        for _ in 0..count {
            if self.generator.below(10) == 0 {
                self.delete_and_undo();
                continue;
            }
            let (before, text) = (self.twin.snapshot(&self.schema)?, self.generator.later_write(&self.schema));
            self.write(&text);
            let after = self.twin.snapshot(&self.schema)?;
            let has_more = |one: &Snapshot, other: &Snapshot, id: &u32| {
                one[id].rows.keys().any(|who| !other[id].rows.contains_key(who))
            };
            self.has_replaced_rows |=
                before.keys().any(|id| has_more(&before, &after, id) && has_more(&after, &before, id));
        }
        Some(())
    }

    /// The rows that come back are the same ones, so the twin does neither.
    fn delete_and_undo(&mut self) {
        let table = self.generator.table(&self.schema);
        let delete = self.generator.delete(&table);
        if let Some(revision) = self.write(&format!("‹{delete}›"))
            && self.tables.undo_rows(revision).is_ok()
        {
            self.log += "-- undone\n";
        }
    }

    /// Writes rows, some of them between a second migration and its undo.
    fn continue_after_migration(&mut self) -> Option<()> {
        self.log += "-- later\n";
        let count = 1 + self.generator.below(6);
        let second = self.generator.plain_rebuild(&self.schema).filter(|_| self.generator.below(3) == 0);
        let Some(second) = second else { return self.write_later(count) };
        self.write_later(count / 3)?;
        let revision = self.write(&second);
        self.write_later(count - count / 3)?;
        if let Some(revision) = revision {
            self.tables.write(&script(&self.tables, revision, UndoOptions::default()).ok()?).ok()?;
            self.tables.build_indexes();
            self.log += "-- the second migration is undone\n";
        }
        Some(())
    }

    fn check_rows(&self, verdict: &Verdict, before: &Snapshot, context: &str) {
        for (id, table) in before {
            let found = query(&self.tables, &table.select());
            let (name, expected) = (&table.name, verdict.describe(*id));
            assert!(verdict.allows(*id, found.clone()), "{name} has {found:?} instead of {expected}: {context}");
        }
    }

    fn check_redo(&self, undone_at: u64, now: &State, context: &str) {
        if self.is_migration(undone_at) {
            let redo = script(&self.tables, undone_at, UndoOptions::default())
                .unwrap_or_else(|failure| panic!("{failure}: {context}"));
            self.tables.write(&redo).unwrap_or_else(|failure| panic!("{failure}: {context}\n{redo}"));
            assert_eq!(State::of(&self.tables), *now, "{context}\n{redo}");
        }
    }

    /// A refusal must have a cause that the judge sees, unless the history cannot tell which rows are the same.
    fn check_refusal(&self, failure: &Failure, verdict: &Verdict, context: &str) -> Outcome {
        use Code::{ConditionFailed, ForeignKeyViolation, RowExists, UniqueViolation};
        let is_exit_5 = matches!(failure.code, ConditionFailed | ForeignKeyViolation | RowExists | UniqueViolation);
        let is_unclear = self.has_replaced_rows || self.schema.has_changed_key || !self.twin.saved_rows().is_empty();
        let (outcome, has_cause) = match failure.hint.as_deref().unwrap_or_default() {
            hint if hint.contains("--on-conflict skip") => (Outcome::Conflict, verdict.needs_skip),
            hint if hint.contains("--discard-new") => (Outcome::NewData, verdict.needs_discard),
            _ => (Outcome::OtherRefusal, true),
        };
        assert!(is_exit_5 && (has_cause || is_unclear), "{failure}: {context}");
        outcome
    }
}

/// Whether the migration has left one row exactly as another was, so that no history could tell them apart.
fn has_indistinguishable_rows(before: &Snapshot, after: &Snapshot) -> bool {
    let mut tables = before.iter().filter_map(|(id, old)| Some((old, after.get(id)?)));
    tables.any(|(old, new)| {
        let is_moved = |who: &i64, row| old.rows.get(who).is_some_and(|own| own != row);
        old.columns.values().any(|column| column.is_key)
            && new.rows.iter().any(|(who, row)| is_moved(who, row) && old.rows.values().any(|other| other == row))
    })
}

fn check(seed: u64) -> Option<Outcome> {
    let mut run = Run::new(seed);
    let (old_state, before) = (State::of(&run.tables), run.snapshot()?);
    let revision = run.migrate()?;
    let (new_state, after) = (State::of(&run.tables), run.snapshot()?);
    if has_indistinguishable_rows(&before, &after) {
        return None;
    }
    run.continue_after_migration()?;
    let (state, now) = (State::of(&run.tables), run.snapshot()?);
    let has_later_writes = state != new_state;

    let skips_conflicts = run.generator.below(3) == 0 && !run.schema.has_changed_key;
    let options = UndoOptions { skips_conflicts, discards_new: run.generator.below(3) == 0 };
    let may_be_new = if skips_conflicts { run.twin.saved_rows() } else { BTreeSet::new() };
    let verdict = Judge { twin: &run.twin, may_be_new, verdict: Verdict::default() }.judge(&before, &after, &now);
    let text = script(&run.tables, revision, options).unwrap_or_else(|failure| panic!("{failure}: {}", run.log));
    let context = format!("{}{options:?}\n{text}", run.log);
    if let Err(failure) = run.tables.write(&text) {
        assert!(has_later_writes || run.has_replaced_rows || !run.twin.saved_rows().is_empty(), "{failure}: {context}");
        assert_eq!(State::of(&run.tables), state, "{context}");
        return Some(run.check_refusal(&crate::explain_undo_failure(failure), &verdict, &context));
    }
    let undone_at = run.tables.store.view().revision();
    run.tables.build_indexes();
    assert!(skips_conflicts || !verdict.needs_skip, "a later write met the migration: {context}");
    assert!(options.discards_new || !verdict.needs_discard, "later data is lost: {context}");
    assert!(!verdict.changes_value, "a later value has changed: {context}");
    let found = State::of(&run.tables);
    assert_eq!((&found.catalog, &found.user_version), (&old_state.catalog, &old_state.user_version), "{context}");
    run.check_rows(&verdict, &before, &context);
    run.check_redo(undone_at, &state, &context);
    Some(Outcome::Reverted { has_later_writes })
}

fn run_seeds(default: u64) {
    let number = |name: &str, default: u64| std::env::var(name).map_or(default, |text| text.parse().unwrap());
    let (first, seeds) = (number("SEED", 1), number("SEEDS", default));
    let mut outcomes = BTreeMap::<Outcome, u64>::new();
    let mut failed = Vec::new();
    for seed in first..first + seeds {
        match std::panic::catch_unwind(|| check(seed)) {
            Ok(outcome) => *outcomes.entry(outcome.unwrap_or(Outcome::NotJudged)).or_default() += 1,
            Err(_) => failed.push(seed),
        }
    }
    #[expect(clippy::print_stdout, reason = "the shares are a result of the run")]
    {
        println!("{outcomes:?}");
    }
    assert!(failed.is_empty(), "these seeds failed: {failed:?}");
    let share = |outcome| 100 * outcomes.get(&outcome).unwrap_or(&0) / seeds;
    let is_varied = share(Outcome::Reverted { has_later_writes: true }) > 33 && share(Outcome::Conflict) >= 5;
    assert!(seeds < 1_000 || is_varied, "{outcomes:?}");
}

#[test]
fn each_row_keeps_its_own_values() {
    run_seeds(30);
}

#[test]
#[ignore = "make undo-law"]
fn seeds() {
    run_seeds(1_000);
}
