//! Runs the seeds.

use std::collections::BTreeMap;

use rusqlite::Connection;

use super::generator::{Generator, Schema};
use super::model::{Model, Refusal};
use super::state::{Row, State};
use crate::transaction::Tables;
use crate::undo::tests::{EXACT, script};
use crate::undo::{Migration, UndoOptions};
use ddb_model::Code;

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    NoMigration,
    Reverted { has_later_writes: bool },
    Refused(Refusal),
}

/// A database, and the statements that have succeeded in it.
struct Run {
    tables: Tables,
    log: String,
}

impl Run {
    fn write(&mut self, text: &str) -> bool {
        let is_done = self.tables.write(&format!("{EXACT}{text}")).is_ok();
        self.log.extend(is_done.then(|| format!("{text};\n")));
        is_done
    }

    fn try_step(&mut self, schema: &mut Schema, step: impl FnOnce(&mut Schema) -> String) {
        let mut changed = schema.clone();
        if self.write(&step(&mut changed)) {
            *schema = changed;
        }
        self.tables.build_indexes();
    }

    fn migrate(&mut self, generator: &mut Generator, schema: &mut Schema) {
        let mut text = String::from("PRAGMA foreign_keys = OFF; SELECT 1");
        for _ in 0..=generator.below(4) {
            for _attempt in 0..3 {
                let mut changed = schema.clone();
                let longer = format!("{text};\n  {}", generator.migration_step(&mut changed));
                if self.tables.run(&format!("{EXACT}{longer}")).is_ok() {
                    (text, *schema) = (longer, changed);
                    break;
                }
            }
        }
        assert!(self.write(&text), "{}{text}", self.log);
    }
}

fn assert_rows(found: &State, expected: BTreeMap<String, Vec<(Row, bool)>>, context: &str) {
    for (name, expected) in expected {
        let rows = &found.tables[&name].rows;
        let sorted = |rows: &mut dyn Iterator<Item = &Row>| {
            let mut values: Vec<_> = rows.map(|row| row.values.clone()).collect();
            values.sort();
            values
        };
        assert_eq!(sorted(&mut rows.iter()), sorted(&mut expected.iter().map(|(row, _)| row)), "{name}: {context}");
        assert!(
            expected.iter().all(|(row, is_certain)| !is_certain || rows.contains(row)),
            "rowids of {name}: {context}"
        );
    }
}

fn check(seed: u64) -> Outcome {
    let (mut generator, mut schema) = (Generator::new(seed), Schema::default());
    let mut run =
        Run { tables: Tables::with(&format!("{EXACT}CREATE TABLE log (what)")), log: format!("seed {seed}\n") };
    (0..=generator.below(2)).for_each(|_| run.try_step(&mut schema, |schema| generator.create_table(schema)));
    (0..generator.below(3)).for_each(|_| run.try_step(&mut schema, |schema| generator.create_object(schema)));
    (0..14).for_each(|_| _ = run.write(&generator.insert(&schema)));
    schema.created.clear();

    let (before, revision) = (State::of(&run.tables), run.tables.store.view().revision() + 1);
    run.migrate(&mut generator, &mut schema);
    if Migration::read(&run.tables.store.view(), revision, revision).unwrap().is_none() {
        return Outcome::NoMigration;
    }
    run.tables.build_indexes();
    let after = State::of(&run.tables);
    run.log += "-- later\n";
    (0..=generator.below(6)).for_each(|_| _ = run.write(&generator.later_write(&schema)));
    let now = State::of(&run.tables);

    let options = UndoOptions { skips_conflicts: generator.below(4) == 0, discards_new: generator.below(3) == 0 };
    let UndoOptions { skips_conflicts, discards_new } = options;
    let sqlite = Connection::open_in_memory().unwrap();
    let expected =
        Model { before: &before, after: &after, now: &now, schema: &schema, skips_conflicts, discards_new, sqlite }
            .undo();
    let text = script(&run.tables, revision, options).unwrap_or_else(|failure| panic!("{failure}: {}", run.log));
    let context = format!("{}{options:?}\n{text}", run.log);
    match (run.tables.write(&text), expected) {
        (Ok(_), Ok(rows)) => {
            let undone_at = run.tables.store.view().revision();
            run.tables.build_indexes();
            let found = State::of(&run.tables);
            assert_eq!((&found.catalog, &found.user_version), (&before.catalog, &before.user_version), "{context}");
            assert_rows(&found, rows, &context);
            if Migration::read(&run.tables.store.view(), undone_at, undone_at).unwrap().is_some() {
                let redo = script(&run.tables, undone_at, UndoOptions::default())
                    .unwrap_or_else(|failure| panic!("{failure}: {context}"));
                run.tables.write(&redo).unwrap_or_else(|failure| panic!("{failure}: {context}\n{redo}"));
                assert_eq!(State::of(&run.tables), now, "{context}\n{redo}");
            }
            Outcome::Reverted { has_later_writes: now != after }
        }
        (Err(failure), Err(refusal)) => {
            use Code::{ConditionFailed, ForeignKeyViolation, RowExists, UniqueViolation};
            let failure = crate::explain_undo_failure(failure);
            assert!(
                matches!(failure.code, ConditionFailed | ForeignKeyViolation | RowExists | UniqueViolation),
                "{failure}: {context}"
            );
            assert_eq!(State::of(&run.tables), now, "{context}");
            Outcome::Refused(refusal)
        }
        (found, expected) => panic!("{:?} instead of {:?}: {context}", found.map(drop), expected.map(drop)),
    }
}

fn run_seeds(default: u64) {
    let number = |name: &str, default: u64| std::env::var(name).map_or(default, |text| text.parse().unwrap());
    let (first, seeds) = (number("SEED", 1), number("SEEDS", default));
    let mut outcomes = BTreeMap::<Outcome, u64>::new();
    (first..first + seeds).for_each(|seed| *outcomes.entry(check(seed)).or_default() += 1);
    #[expect(clippy::print_stdout, reason = "the shares are a result of the run")]
    {
        println!("{outcomes:?}");
    }
    let share = |outcome| 100 * outcomes.get(&outcome).unwrap_or(&0) / seeds;
    let is_varied =
        share(Outcome::Reverted { has_later_writes: true }) >= 33 && share(Outcome::Refused(Refusal::Conflict)) >= 10;
    assert!(seeds < 1_000 || is_varied, "{outcomes:?}");
}

#[test]
fn undo_agrees_with_the_model() {
    run_seeds(30);
}

#[test]
#[ignore = "make undo-law"]
fn seeds() {
    run_seeds(1_000);
}
