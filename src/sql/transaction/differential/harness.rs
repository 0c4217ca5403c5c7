//! Runs the statements on both databases. `SEED=n` repeats one seed, and `SEEDS=n` runs more of them.

use std::collections::BTreeMap;

use rusqlite::{Connection, ErrorCode};
use sqlite3_parser::dialect::TokenType::{TK_GE, TK_GT, TK_LE, TK_LT, TK_VARIABLE};

use super::expressions::Generator;
use super::schema::{SCHEMA, TABLES, for_sqlite};
use crate::limits::Budget;
use crate::query::{ask, columns, oracle};
use crate::text::Tokens;
use crate::transaction::open_transaction::ScriptOutput;
use crate::transaction::tests::Tables;
use crate::values::{NOT_CONVERTED, parse_number, value};
use ddb_model::{Code, Failure, SqlParams, SqlResult, Value};

const STATEMENTS_PER_SEED: usize = 500;

/// How a statement ended, if that is as it should be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    Changed,
    Unchanged,
    Violation,
    Invalid,
    /// A difference that the manual lists.
    Listed,
    /// It is still valid after it was damaged, but its result may be open.
    NotCompared,
}

/// The names of the columns, the sorted rows, and the number of changed rows.
type Answer = (Vec<String>, Vec<String>, Option<u64>);

fn comparable(result: &SqlResult) -> Answer {
    let mut rows: Vec<String> = result.rows.iter().map(|row| format!("{row:?}")).collect();
    rows.sort_unstable();
    (result.columns.iter().map(|column| column.name.clone()).collect(), rows, result.changed)
}

pub(super) fn run_on_sqlite(
    sqlite: &Connection,
    text: &str,
    parameters: &[(String, Value)],
) -> rusqlite::Result<SqlResult> {
    let mut statement = sqlite.prepare(text)?;
    for at in 1..=statement.parameter_count() {
        let name = &statement.parameter_name(at).unwrap()[1..];
        let (_, given) = parameters.iter().find(|(known, _)| known == name).unwrap();
        statement.raw_bind_parameter(at, value::given(given))?;
    }
    let columns = columns(&statement);
    let convert = |row: &rusqlite::Row<'_>| {
        (0..columns.len()).map(|at| Ok(value::told(columns[at].kind, row.get_ref(at)?))).collect()
    };
    let rows = statement.raw_query().mapped(convert).collect::<Result<_, _>>()?;
    Ok(SqlResult { columns, rows, changed: Some(sqlite.changes()) })
}

fn is_violation(failure: &Failure) -> bool {
    matches!(failure.code, Code::RowExists | Code::UniqueViolation | Code::NotNullViolation)
}

/// Whether the manual says that ddb runs a statement that SQLite refuses with this message.
fn is_listed(text: &str, message: &str, done: &ScriptOutput) -> bool {
    let aggregates_one_deleted_row =
        message.contains("misuse of aggregate") && text.contains("DELETE") && done.results[0].changed <= Some(1);
    let null_is_not_inserted = message.starts_with("NOT NULL") && text.contains("CONFLICT");
    aggregates_one_deleted_row || null_is_not_inserted
}

/// Whether the manual says that ddb refuses such a write: it takes a row only because a text is compared with a number or
/// a blob, or a parameter that is no number is the bound of one.
fn is_listed_refusal(text: &str, failure: &Failure, parameters: &[(String, Value)]) -> bool {
    let message = failure.message.as_str();
    let orders_unlike_values = message
        .strip_prefix("a row matches only because of how SQLite orders ")
        .and_then(|values| values.split_once(" and "))
        .is_some_and(|(left, right)| left.starts_with('\'') != right.starts_with('\''));
    let has_numbers_as_text = message.starts_with("a row matches only because the numbers in ");
    let has_word_as_bound = parameters.iter().any(|(name, value)| {
        let Value::Text(word) = value else { return false };
        parse_number(word).is_none()
            && is_bound(text, name)
            && message.starts_with(&format!("a number is compared with the parameter {word:?},"))
    });
    failure.code == Code::TypeMismatch && (orders_unlike_values || has_numbers_as_text || has_word_as_bound)
}

/// Whether the parameter with this name stands beside `<` or its like.
fn is_bound(text: &str, name: &str) -> bool {
    let tokens = Tokens::new(text, &Budget::default()).unwrap();
    let is_order = |kind| matches!(kind, TK_LT | TK_LE | TK_GT | TK_GE);
    let mut uses = tokens.indexes().filter(|at| tokens.kind(*at) == TK_VARIABLE && tokens.text(*at)[1..] == *name);
    uses.any(|at| is_order(tokens.previous(at)) || is_order(tokens.kind(at + 1)))
}

/// Runs the next statement on both; the error describes a difference.
fn compare(generator: &mut Generator, ours: &Tables, sqlite: &Connection) -> Result<Outcome, String> {
    let (text, is_damaged) = (generator.statement(), generator.percent(8));
    let text = if is_damaged { generator.damage(&text) } else { text };
    generator.parameters.retain(|(name, _)| text.contains(name));
    let parameters = &generator.parameters;
    let differ = |what: String| Err(format!("{text}\n{parameters:?}\n{what}"));
    let run = || ours.run_with(&text, SqlParams::Named(parameters.clone()));
    // Half of the statements have a plan from earlier runs. The pool may only keep that of a repeated text.
    if text.len().is_multiple_of(2) {
        drop([run(), run()]);
    }
    let actual = run();
    if is_damaged && sqlite.prepare(&text).is_ok() {
        return match actual {
            Err(failure) if failure.message.contains("syntax") => differ(failure.message),
            _ => Ok(Outcome::NotCompared),
        };
    }
    if actual.as_ref().is_err_and(|failure| is_listed_refusal(&text, failure, parameters)) {
        return Ok(Outcome::Listed);
    }
    match (actual, run_on_sqlite(sqlite, &text, parameters)) {
        (Ok(done), _) if done.warnings.iter().any(|warning| warning == NOT_CONVERTED) => differ(NOT_CONVERTED.into()),
        (Ok(done), Ok(expected)) => {
            let (actual, expected) = (comparable(&done.results[0]), comparable(&expected));
            if actual != expected {
                return differ(format!("ddb:    {actual:?}\nSQLite: {expected:?}"));
            }
            ours.apply(done.script.into_write(done.filters), None).unwrap();
            if actual.2 == Some(0) {
                return Ok(Outcome::Unchanged);
            }
            compare_tables(ours, sqlite).map_or(Ok(Outcome::Changed), differ)
        }
        (Err(failure), Err(error)) => {
            match (is_violation(&failure), error.sqlite_error_code() == Some(ErrorCode::ConstraintViolation)) {
                (true, true) => Ok(Outcome::Violation),
                (false, false) => Ok(Outcome::Invalid),
                // A mistake in DO UPDATE only counts once a row reaches it.
                (true, false) if text.contains("CONFLICT") => Ok(Outcome::Listed),
                _ => differ(format!("ddb: {failure}\nSQLite: {error}")),
            }
        }
        (Ok(done), Err(error)) if is_listed(&text, &error.to_string(), &done) => Ok(Outcome::Listed),
        (actual, expected) => {
            let expected = expected.map_err(|error| crate::errors::said(&error));
            differ(format!("ddb:    {:?}\nSQLite: {expected:?}", actual.map(|done| done.results)))
        }
    }
}

/// The rows that only one of the databases has, if there are any.
fn compare_tables(ours: &Tables, sqlite: &Connection) -> Option<String> {
    TABLES.iter().find_map(|table| {
        let query = format!("SELECT * FROM \"{}\" ORDER BY 1, 2", table.name);
        let (actual, expected) =
            (ask(&ours.store.view(), &query).unwrap().rows, run_on_sqlite(sqlite, &query, &[]).unwrap().rows);
        let only = |rows: &[Vec<Value>], others: &[Vec<Value>]| {
            format!("{:?}", rows.iter().filter(|row| !others.contains(row)).collect::<Vec<_>>())
        };
        (actual != expected).then(|| {
            format!("only in ddb:    {}\nonly in SQLite: {}", only(&actual, &expected), only(&expected, &actual))
        })
    })
}

/// The seeds to run: `usual` of them, unless the environment says otherwise.
pub(super) fn seeds(usual: u64) -> std::ops::RangeInclusive<u64> {
    let number = |name: &str| std::env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let first = number("SEED").unwrap_or(1);
    let count = number("SEEDS").unwrap_or(if number("SEED").is_some() { 1 } else { usual });
    first..=first + count - 1
}

#[test]
fn one_seed_of_random_writes_matches_sqlite() {
    compare_seeds(1..=1);
}

#[test]
#[ignore = "slow"]
fn random_writes_do_what_sqlite_does() {
    compare_seeds(seeds(8));
}

fn compare_seeds(seeds: std::ops::RangeInclusive<u64>) {
    let (mut counts, mut differences) = (BTreeMap::<Outcome, usize>::new(), Vec::new());
    for seed in seeds {
        let (mut generator, ours, sqlite) = (Generator::new(seed), Tables::new(), oracle());
        ours.write(SCHEMA).unwrap();
        sqlite.execute_batch(&for_sqlite()).unwrap();
        let compared = (0..STATEMENTS_PER_SEED).try_for_each(|_| {
            compare(&mut generator, &ours, &sqlite).map(|outcome| *counts.entry(outcome).or_default() += 1)
        });
        differences.extend(compared.err().map(|difference| format!("SEED={seed}: {difference}")));
    }
    assert!(differences.is_empty(), "{}", differences.join("\n\n"));
    let total: usize = counts.values().sum();
    let percent = |outcome| 100 * counts.get(&outcome).unwrap_or(&0) / total;
    assert!(
        percent(Outcome::Changed) > 25 && percent(Outcome::Violation) > 2 && percent(Outcome::Listed) < 4,
        "{counts:?}"
    );
    dbg!(counts);
}
