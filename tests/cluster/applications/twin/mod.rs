//! A strict table decides what commands must do on the exact tables of applications.
//!
//! All tables have the same data, and get the same filters, edits and files, each once valid and once mistyped. `law`
//! compares the outcomes. `SEED` is the first seed, `SEEDS` their number, and `CASES` the number of values for each.
//! A failure lists the differences by kind, with `EXAMPLES` of each.

mod cases;
mod law;
mod requests;
mod spelling;
mod tables;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use rand::SeedableRng as _;
use rand::rngs::SmallRng;

use self::cases::{Action, Case};
use self::law::Trial;
use self::requests::{Outcome, Request};
use self::tables::{APPLICATIONS, ROWS, Row, STRICT, Table, random_rows};
use crate::harness::Cluster;

/// Examples by kind of difference.
type Differences = BTreeMap<String, Vec<String>>;

fn setting(name: &str, default: usize) -> usize {
    std::env::var(name).map_or(default, |value| value.parse().expect("a number"))
}

struct Run {
    seed: usize,
    cluster: Cluster,
    rows: Vec<Row>,
    /// The strict table comes first.
    tables: Vec<Table>,
    /// The number of the current case.
    mark: usize,
}

impl Run {
    async fn start(seed: usize, rng: &mut SmallRng) -> Run {
        let cluster = Cluster::as_shipped(1).await;
        let rows = random_rows(rng, seed.is_multiple_of(3));
        let tables: Vec<Table> =
            std::iter::once(STRICT).chain(APPLICATIONS).filter(|table| table.holds(&rows)).collect();
        let numbers: Vec<usize> = (0..ROWS).collect();
        for (place, table) in tables.iter().enumerate() {
            cluster.commit(1, &table.create_sql((seed + place).is_multiple_of(2))).await;
            cluster.commit(1, &table.reset_sql(&rows, &numbers)).await;
        }
        Run { seed, cluster, rows, tables, mark: 0 }
    }

    /// The strict table and three others, in turn. Many cases on few tables find more than few cases on all.
    fn tables_for(&self, case: &Case) -> Vec<Table> {
        let with_column = self.tables[1..].iter().filter(|table| table.declaration(case.column).is_some());
        std::iter::once(STRICT).chain(with_column.copied().cycle().skip(self.mark).take(3)).collect()
    }

    async fn compare(&mut self, case: &Case, as_command: bool, differences: &mut Differences) {
        self.mark += 1;
        let start = Instant::now();
        let for_twin = case.for_twin();
        let mut outcomes: Vec<(Table, Outcome)> = Vec::new();
        for table in &self.tables_for(case) {
            let input = if table.is_strict() { for_twin.as_ref() } else { Some(case) };
            let outcome = match input {
                Some(input) => Request::new(input, table, &self.rows, self.mark).send(&self.cluster, as_command).await,
                None => Outcome { is_refused: true, ..Outcome::default() },
            };
            outcomes.push((*table, outcome));
        }
        let elapsed = start.elapsed().as_micros() as i128;
        if case.action != Action::Search {
            self.read_changes(case, &mut outcomes).await;
            self.revert(case, &outcomes).await;
        }
        let twin = &outcomes[0].1;
        for (table, exact) in &outcomes[1..] {
            let (declared, spelling) = table.declaration(case.column).expect("a column");
            let trial = Trial { case, rows: &self.rows, declared, spelling, twin, exact, elapsed };
            let Some(rule) = trial.violation() else { continue };
            let before: Vec<String> =
                self.rows.iter().map(|row| table.stored(row, case.column).unwrap_or_default()).collect();
            differences.entry(format!("{rule}: {}.{}", table.name, case.name())).or_default().push(format!(
                "  SEED={} {:?} {:?}, row {}, {}\n    twin:  {}\n    exact: {}\n    rows:  {before:?}\n",
                self.seed,
                case.action,
                case.argument(),
                case.row,
                if as_command { "command" } else { "HTTP" },
                describe(case, twin),
                describe(case, exact),
            ));
        }
    }

    /// Adds the rows that were written or deleted to the outcomes.
    async fn read_changes(&self, case: &Case, outcomes: &mut [(Table, Outcome)]) {
        let select = |name: &str| format!("SELECT '{name}', n, mark, quote({}) FROM {name}", case.name());
        let queries: Vec<String> = outcomes.iter().map(|(table, _)| select(table.name)).collect();
        let found = self.cluster.rows(1, &queries.join(" UNION ALL ")).await;
        let found: Vec<(String, usize, Option<usize>, String)> = serde_json::from_value(found).expect("rows");
        for (table, outcome) in outcomes {
            let mut selected: BTreeSet<usize> = (0..ROWS).collect();
            for (_, number, mark, literal) in found.iter().filter(|row| row.0 == table.name) {
                if *mark == Some(self.mark) {
                    selected.insert(*number);
                    outcome.written.insert(*number, (literal != "NULL").then(|| literal.trim_matches('\'').to_owned()));
                } else {
                    selected.remove(number);
                }
            }
            outcome.selected = selected;
        }
    }

    async fn revert(&self, case: &Case, outcomes: &[(Table, Outcome)]) {
        let only_marks = case.is_filter() && case.action != Action::DeleteWhere;
        let mut sql = String::new();
        for (table, outcome) in outcomes.iter().filter(|(_, outcome)| !outcome.selected.is_empty()) {
            let numbers: Vec<usize> = outcome.selected.iter().copied().collect();
            sql += &table.reset_sql(&self.rows, &numbers);
        }
        if !only_marks && !sql.is_empty() {
            self.cluster.commit(1, &sql).await;
        }
    }
}

fn describe(case: &Case, outcome: &Outcome) -> String {
    let verb = if outcome.is_refused { "refused" } else { "took" };
    let rows = if case.is_filter() { format!("{:?}", outcome.selected) } else { format!("{:?}", outcome.written) };
    format!("{verb} {rows} {}", outcome.message.replace('\n', " "))
}

async fn check(first_seed: usize, seeds: usize, cases: usize) {
    let mut differences = Differences::new();
    for seed in (setting("SEED", first_seed)..).take(setting("SEEDS", seeds)) {
        let mut rng = SmallRng::seed_from_u64(seed as u64);
        let mut run = Run::start(seed, &mut rng).await;
        for number in 1..=setting("CASES", cases) {
            let case = Case::random(&mut rng, &run.rows);
            // A process costs much more than a request. Imports need it most, since the command converts files itself.
            let as_command = number.is_multiple_of(if case.is_import() { 4 } else { 20 });
            run.compare(&case, as_command, &mut differences).await;
            run.compare(&case.mistyped(&mut rng), as_command, &mut differences).await;
        }
    }
    let mut report = String::new();
    for (kind, examples) in &differences {
        let shown = &examples[..examples.len().min(setting("EXAMPLES", 2))];
        report += &format!("{kind} ({} times)\n{}", examples.len(), shown.concat());
    }
    assert!(differences.is_empty(), "these rules are broken:\n{report}");
}

#[tokio::test]
async fn exact_tables_agree_with_a_strict_twin() {
    check(1, 1, 25).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn exact_tables_agree_with_a_strict_twin_on_more_seeds() {
    check(2, 3, 80).await;
}
