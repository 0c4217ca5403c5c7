//! Tests that the rows of a query do not depend on indexes, transactions, parameters or pages.
//!
//! The expected rows are those without indexes. The query then runs in each mode: with all indexes, with only the one
//! that it was built for, and with a random choice. One of these runs is repeated in pages.
//!
//! Every difference is printed. A run of one seed also prints the statements that make its tables.

#![expect(clippy::print_stdout, reason = "a long run reports differences as it finds them")]

use std::ops::RangeInclusive;

use rand::seq::SliceRandom as _;
use rusqlite::Connection;

use super::database::{Database, MODES, Mode, Outcome, difference, sqlite_rows, without_parameters};
use super::dataset::Dataset;
use super::harness::seeds;
use super::queries::{Query, with_parameters};
use crate::query::oracle;
use ddb_model::{TableKind, Value, untyped_number};

/// The Makefile divides its number of queries by this.
const QUERIES_PER_SEED: usize = 500;

/// The columns whose values only exact tables compare as SQLite does.
const CONVERTED_COLUMNS: [&str; 7] = ["u", "ok", "at", "day", "price", "doc", "raw"];

/// In ddb's own tables, a driver's query fails as soon as it compares the time or date of a row with a number.
const TIME_MISMATCH: &str = "is compared with a number";

#[derive(Debug, Default)]
struct Counts {
    queries: usize,
    queries_with_rows: usize,
    /// Those that ddb has run, without the ones that make the tables.
    statements: usize,
    differences: usize,
}

/// One way to run a query.
#[derive(Clone, Copy)]
struct Variant {
    database: usize,
    mode: Mode,
    has_parameters: bool,
}

const REFERENCE: Variant = Variant { database: 0, mode: Mode::Autocommit, has_parameters: false };

struct Checker<'a> {
    seed: u64,
    dataset: Dataset,
    /// Printed before the first difference.
    schema: Option<String>,
    /// The declarations of the indexes in each database: none, all, and then each alone.
    indexes: Vec<String>,
    databases: Vec<Database>,
    /// Only drivers get values in the form that SQLite gives them.
    sqlite: Option<Connection>,
    counts: &'a mut Counts,
}

impl<'a> Checker<'a> {
    fn new(seed: u64, shows_rows: bool, counts: &'a mut Counts) -> Checker<'a> {
        let mut dataset = Dataset::new(seed);
        let tables = dataset.create_tables();
        let setup = tables.clone() + &dataset.populate();
        let writes = dataset.writes();
        let script = format!("{setup}{writes}");
        let is_driver = !seed.is_multiple_of(7);
        let single: Vec<String> = (0..dataset.indexes.len()).map(|number| dataset.create_index(number)).collect();
        let indexes = [vec![String::new(), single.concat()], single].concat();
        let databases =
            indexes.iter().map(|index| Database::new(&format!("{setup}{index}"), &writes, is_driver)).collect();
        let sqlite = is_driver.then(oracle);
        if let Some(sqlite) = &sqlite {
            sqlite.execute_batch(&format!("PRAGMA automatic_index = OFF; {script}")).unwrap();
        }
        let schema = Some(if shows_rows { script } else { tables });
        Checker { seed, dataset, schema, indexes, databases, sqlite, counts }
    }

    fn run(&mut self, variant: Variant, text: &str) -> Outcome {
        let query = if variant.has_parameters {
            with_parameters(text, self.dataset.kind)
        } else {
            without_parameters(&text.replace('`', ""))
        };
        self.counts.statements += 1;
        self.databases[variant.database].run(variant.mode, &query)
    }

    /// Reads a first page of `size` rows, and then the rest.
    fn run_in_pages(&mut self, variant: Variant, text: &str, size: usize, total: usize) -> Outcome {
        let mut rows = self.run(variant, &format!("{text} LIMIT `{size}`"))?;
        rows.extend(self.run(variant, &format!("{text} LIMIT `{total}` OFFSET `{size}`"))?);
        Ok(rows)
    }

    /// Reports a difference, if there is one, and then returns `None`.
    fn expect_none(&mut self, difference: Option<String>, query: &Query, variant: Variant, check: &str) -> Option<()> {
        let Some(difference) = difference else { return Some(()) };
        if self.dataset.kind != TableKind::Exact && difference.contains(TIME_MISMATCH) {
            return None;
        }
        let values = if variant.has_parameters { "parameters" } else { "literals" };
        self.counts.differences += 1;
        print!("{}", self.schema.take().unwrap_or_default());
        println!("SEED={} {:?}, {check}, {:?}, {values}", self.seed, self.dataset.kind, variant.mode);
        println!("  {}\n  indexes:  {}\n{difference}", query.text.replace('`', ""), self.indexes[variant.database]);
        None
    }

    /// SQLite's outcome, if ddb's has to be the same.
    fn run_on_sqlite(&self, text: &str) -> Option<Outcome> {
        let mut words = text.split(|letter: char| !letter.is_ascii_alphabetic());
        // ddb's own text columns spell such a float otherwise.
        let has_large_float = text.contains("1e20") || text.contains("992.0");
        let converts =
            has_large_float || text.contains("SELECT *") || words.any(|word| CONVERTED_COLUMNS.contains(&word));
        let sqlite = self.sqlite.as_ref().filter(|_| self.dataset.kind == TableKind::Exact || !converts)?;
        Some(sqlite_rows(sqlite, &text.replace('`', "")))
    }

    /// Checks a new query, up to its first difference.
    fn check_query(&mut self) -> Option<()> {
        let index = self.dataset.random.below(self.dataset.indexes.len());
        let query = Query::new(&mut self.dataset, index);
        let has_mixed_values = query.text.split(|letter: char| !letter.is_ascii_alphabetic()).any(|word| word == "u");
        // There 7 and '7' are equals, and a parameter compares as in a filter, unlike a quoted literal.
        let is_untyped = self.dataset.kind != TableKind::Exact && has_mixed_values;
        // In exact tables too, a command's parameter is a number beside a number.
        let converts_parameters = is_untyped || has_mixed_values && self.sqlite.is_none();
        let normalize = |query: &Query, outcome| normalize(query, is_untyped, outcome);
        let expected = normalize(&query, self.run(REFERENCE, &query.text));
        let total = expected.as_ref().map_or(0, Vec::len);
        self.counts.queries += 1;
        self.counts.queries_with_rows += usize::from(total > 0);
        // After `doc = 'x'`, SQLite may pass that constant to a JSON function in place of the column.
        if expected.as_ref().is_err_and(|error| error.contains("malformed JSON")) {
            return None;
        }
        self.expect_none(expected.as_ref().err().cloned(), &query, REFERENCE, "refused")?;
        if let Some(rows) = self.run_on_sqlite(&query.text) {
            self.expect_none(difference(&expected, &normalize(&query, rows)), &query, REFERENCE, "against SQLite")?;
        }
        let random = &mut self.dataset.random;
        let databases = [1, 2 + index, random.below(self.databases.len())];
        let mut modes = MODES;
        modes.shuffle(&mut random.random);
        let parity = random.below(2);
        let variants = [0, 1, 2].map(|at: usize| Variant {
            database: databases[at],
            mode: modes[at],
            has_parameters: at % 2 == parity && !converts_parameters,
        });
        for variant in variants {
            let actual = normalize(&query, self.run(variant, &query.text));
            self.expect_none(difference(&actual, &expected), &query, variant, "whole")?;
        }
        if query.has_pages && total > 1 {
            let variant = self.dataset.random.pick(&variants);
            let size = self.dataset.random.pick(&[1, total.div_ceil(8), total / 2]);
            let actual = normalize(&query, self.run_in_pages(variant, &query.text, size, total));
            self.expect_none(difference(&actual, &expected), &query, variant, &format!("first page of {size}"))?;
        }
        Some(())
    }
}

/// Removes from an outcome what SQL leaves open.
fn normalize(query: &Query, is_untyped: bool, outcome: Outcome) -> Outcome {
    let mut rows = outcome?;
    for value in rows.iter_mut().flatten().filter(|_| query.picks_among_equals || is_untyped) {
        if let Value::Text(text) = value
            && let Some(number) = untyped_number(text).filter(|_| is_untyped)
        {
            *value = number;
        }
        match value {
            Value::Text(text) => *text = text.replace(".000Z", "Z").to_ascii_lowercase(),
            Value::Float(number) if *number as i64 as f64 == *number => *value = Value::Int(*number as i64),
            _ => {}
        }
    }
    if !query.is_ordered {
        rows.sort_by_cached_key(|row| postcard::to_vec(row).unwrap());
    }
    Ok(rows)
}

fn check_seeds(seeds: RangeInclusive<u64>, queries: usize) {
    let shows_rows = seeds.start() == seeds.end();
    let mut counts = Counts::default();
    for seed in seeds {
        let mut checker = Checker::new(seed, shows_rows, &mut counts);
        for _ in 0..queries {
            checker.check_query();
        }
    }
    println!("{} queries, {} statements, {} differences", counts.queries, counts.statements, counts.differences);
    assert!(counts.differences == 0 && counts.queries_with_rows > counts.queries / 3, "{counts:?}");
}

#[test]
fn a_few_queries_give_the_same_rows_by_every_plan() {
    check_seeds(1..=3, 30);
}

#[test]
#[ignore = "slow"]
fn random_queries_give_the_same_rows_by_every_plan() {
    check_seeds(seeds(3), QUERIES_PER_SEED);
}
