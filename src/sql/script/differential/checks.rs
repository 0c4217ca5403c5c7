//! Random expressions: replicas evaluate them as SQLite does, and their printed form means the same.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{Rng as _, SeedableRng as _};

use super::harness::seeds;
use crate::script::tests::Tables;
use crate::tests::oracle;
use ddb_model::Code;

const TABLE: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, i INT, r REAL, t TEXT, n TEXT COLLATE NOCASE, a, b BLOB)";

const INTEGERS: [&str; 8] = ["NULL", "0", "1", "2", "-3", "12", "9223372036854775807", "-9223372036854775807"];
const REALS: [&str; 6] = ["NULL", "0.0", "1.0", "2.5", "-0.125", "1e18"];
const TEXTS: [&str; 13] =
    ["NULL", "''", "'a'", "'A'", "'ab '", "'12'", "' 2.5'", "'1e2'", "'3x'", "'é'", "'a%'", "'{\"a\":1}'", "'[1,'"];

/// Each `#` is an operand.
const FORMS: [&str; 40] = [
    "# = #",
    "# <> #",
    "# < #",
    "# <= #",
    "# > #",
    "# >= #",
    "# AND #",
    "# OR #",
    "NOT #",
    "# IS #",
    "# IS NOT #",
    "# IS NULL",
    "# NOTNULL",
    "# IS TRUE",
    "# IS NOT FALSE",
    "# IN (#, #)",
    "# NOT IN (#, #, #)",
    "# BETWEEN # AND #",
    "# NOT BETWEEN # AND #",
    "# LIKE #",
    "# NOT LIKE 'a_%'",
    "# LIKE 'a!%' ESCAPE '!'",
    "CASE WHEN # THEN # END",
    "CASE WHEN # THEN # ELSE # END",
    "CASE # WHEN # THEN # ELSE # END",
    "# + #",
    "# - #",
    "# * #",
    "# / #",
    "# % #",
    "# || #",
    "- #",
    "coalesce(#, #)",
    "ifnull(#, #)",
    "length(#)",
    "lower(#)",
    "upper(#)",
    "trim(#)",
    "abs(#)",
    "json_valid(#)",
];

fn pick(rng: &mut StdRng, all: &[&'static str]) -> &'static str {
    all.choose(rng).unwrap()
}

fn literal(rng: &mut StdRng) -> &'static str {
    pick(rng, &[&INTEGERS[..], &REALS, &TEXTS].concat())
}

fn expression(rng: &mut StdRng, depth: u32) -> String {
    if depth == 0 || rng.random_ratio(1, 6) {
        return if rng.random_bool(0.7) { pick(rng, &["id", "i", "r", "t", "n", "a"]) } else { literal(rng) }.into();
    }
    let mut parts = pick(rng, &FORMS).split('#');
    let first = parts.next().unwrap().to_string();
    parts.fold(first, |text, rest| format!("{text}({}){rest}", expression(rng, depth - 1)))
}

#[test]
fn random_expressions_have_the_values_that_sqlite_gives_them() {
    let (mut differences, mut compared) = (Vec::new(), 0);
    for seed in seeds(20) {
        let rng = &mut StdRng::seed_from_u64(seed);
        let row = [pick(rng, &INTEGERS), pick(rng, &REALS), pick(rng, &TEXTS), pick(rng, &TEXTS), literal(rng)];
        let schema = format!("{TABLE}; INSERT INTO t VALUES (2, {}, X'00')", row.join(", "));
        let (ours, sqlite) = (Tables::with(&schema), oracle());
        sqlite.execute_batch(&schema).unwrap();
        let value =
            |text: &str| sqlite.query_row(&format!("SELECT quote({text}) FROM t"), [], |row| row.get::<_, String>(0));
        for _ in 0..30 {
            let text = expression(rng, 3);
            // Such as an overflow in abs.
            let Ok(expected) = value(&text) else { continue };
            // An infinite number has no literal, and the last digits of a real in a text depend on SQLite's version.
            if expected.contains("e+999") || expected.starts_with('\'') && expected.contains('.') && expected.len() > 16
            {
                continue;
            }
            let check = format!("coalesce({text}, NULL) IS {expected}");
            match ours.write(&format!("ALTER TABLE t ADD CONSTRAINT c CHECK ({check})")) {
                Ok(_) => {
                    let table = ours.store.view().table("t").unwrap();
                    let printed = table.checks().next().unwrap().expression.to_sql(&table);
                    if value(&printed).ok().as_deref() != Some("1") {
                        differences.push(format!("SEED={seed}: {check} is printed as {printed}"));
                    }
                    let opposite = ours.run(&format!("ALTER TABLE t ADD CHECK (NOT ({printed}))"));
                    assert_eq!(opposite.err().map(|failure| failure.code), Some(Code::CheckViolation), "{printed}");
                    ours.write("ALTER TABLE t DROP CONSTRAINT c").unwrap();
                    compared += 1;
                }
                Err(failure) if failure.message.contains("no CASE x WHEN column") => {}
                Err(failure) => differences.push(format!("SEED={seed} {row:?}: {text} is {expected}: {failure}")),
            }
        }
    }
    assert!(differences.is_empty() && compared > 20, "{}", differences.join("\n"));
}
