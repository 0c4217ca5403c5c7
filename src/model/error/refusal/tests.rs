//! Tests that the texts of release 0.1 and the encoding of all reasons stay as recorded.

use std::fs;

use super::*;
use crate::{Cell, Edition, Failure, Part, Value};

/// A sample value of a fact; for a text, the name of the fact.
pub(super) trait Sample {
    fn of(fact: &str) -> Self;
}

impl Sample for String {
    fn of(fact: &str) -> String {
        fact.into()
    }
}

impl Sample for Box<str> {
    fn of(fact: &str) -> Box<str> {
        fact.into()
    }
}

impl Sample for Box<Failure> {
    fn of(fact: &str) -> Box<Failure> {
        Box::new(Failure::new(Code::BadSql, fact))
    }
}

impl Sample for u64 {
    fn of(fact: &str) -> u64 {
        fact.len() as u64
    }
}

impl Sample for Names {
    fn of(fact: &str) -> Names {
        [fact, "more"].into_iter().collect()
    }
}

impl Sample for RowName {
    fn of(fact: &str) -> RowName {
        Some(fact.to_string()).into()
    }
}

impl Sample for ColumnType {
    fn of(_: &str) -> ColumnType {
        ColumnType::Int
    }
}

impl Sample for Misfit {
    fn of(fact: &str) -> Misfit {
        Cell::Exact(Value::Text(fact.into())).fit(ColumnType::Int).unwrap_err()
    }
}

const FORMATS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/data/formats");

fn hex(refusal: &Refusal) -> String {
    postcard::to_vec(refusal).unwrap().iter().map(|byte| format!("{byte:02x}")).collect()
}

/// If this fails, add `was` to the reason: release 0.1 stores this text under idempotency keys.
#[test]
fn the_first_edition_has_the_words_of_release_0_1() {
    let known = fs::read_to_string(format!("{FORMATS}/0.1/refusals.txt")).unwrap();
    assert!(known.lines().count() > 60);
    for (reason, known) in Reason::samples().into_iter().zip(known.lines()) {
        let Failure { code, message, hint, .. } = Refusal::from(reason).worded(Edition::INITIAL);
        let hint = hint.map_or(String::new(), |hint| format!(" | {hint}"));
        assert_eq!(format!("{}: {message}{hint}", code.as_str()), known);
    }
}

/// If this fails, add a new reason instead of changing one: the facts are stored under idempotency keys.
/// `UPDATE_GOLDENFILES=1` records new reasons.
#[test]
fn the_facts_of_a_refusal_keep_their_bytes() {
    let path = format!("{FORMATS}/refusals.txt");
    let known = fs::read_to_string(&path).unwrap();
    let line = |reason| {
        let refusal = Refusal::from(reason);
        format!("{} {}\n", hex(&refusal), refusal.worded(Edition::NEWEST).code.as_str())
    };
    let all: String = Reason::samples().into_iter().map(line).collect();
    for (line, known) in all.lines().zip(known.lines()) {
        assert_eq!(line, known);
    }
    if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
        fs::write(&path, &all).unwrap();
    }
    assert_eq!(all.lines().count(), fs::read_to_string(&path).unwrap().lines().count());
    let parts = [Part::Line(300), Part::Condition(1), Part::Operation(2)];
    let said = parts.map(|part| hex(&Refusal::from(Reason::OutOfTableIds {}).of(part)));
    assert_eq!(said, ["0100ac0204", "01010104", "01020204"]);
}
