//! The cases. Nine consecutive seeds send each fixed migration in each mode through each shard.

use ddb_sql::each_statement;
use ddb_testing::schema_changes::{
    CHANGES, INVALID_CHANGES, RENAMES_UNDER_VIEWS, SCHEMA, TRIGGER_CHANGES, TRIGGER_SCHEMA,
};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::database::Mode;
use super::generator;
use super::pair::Pair;
use crate::harness::remark;

const MODES: [Mode; 3] = [Mode::Request, Mode::Transaction, Mode::Batch];
const RANDOM_STEPS: usize = 40;

/// Prints the counts, and the whole log if the case has failed. Returns whether it has passed.
async fn finish(mut pair: Pair, case: &str, seed: usize, min_applied: usize, max_refused: usize) -> bool {
    pair.compare_catalog(seed % 3).await;
    let counts = &pair.counts;
    let refused = counts.of_views + counts.across_shards;
    let has_passed = counts.different == 0 && counts.applied >= min_applied && refused <= max_refused;
    if !has_passed {
        remark(&pair.log);
    }
    remark(&format!("{case}, seed {seed}: {counts:?}"));
    has_passed
}

/// Runs the first script in shard 0, and the others on moved tables. With an odd seed, the tables keep moving.
async fn run_in_order(seed: usize, kind: &'static str, scripts: &[&str]) -> Pair {
    let mut pair = Pair::start(kind, scripts[0]).await;
    for (step, sql) in scripts[1..].iter().enumerate() {
        let shard = 1 + step / 4 * seed % 2;
        pair.move_all(shard as u64).await;
        let via = [0, shard, 3 - shard][(seed / 3 + seed + step) % 3];
        pair.compare(MODES[seed % 3], via, sql).await;
    }
    pair
}

fn statements(schema: &'static str, changes: &[&'static str]) -> Vec<&'static str> {
    [schema].into_iter().chain(changes.iter().copied().flat_map(each_statement)).collect()
}

async fn check_schema_changes(seed: usize) -> bool {
    let mut has_passed = true;
    for (case, kind, scripts, min_applied, max_refused) in [
        ("catalog", "EXACT", statements(SCHEMA, CHANGES), 20, 0),
        ("triggers", "EXACT", statements(TRIGGER_SCHEMA, TRIGGER_CHANGES), 13, 0),
        ("views", "EXACT", RENAMES_UNDER_VIEWS.lines().collect(), 5, 3),
        ("invalid", "EXACT", INVALID_CHANGES.lines().collect(), 3, 0),
    ] {
        let pair = run_in_order(seed, kind, &scripts).await;
        has_passed &= finish(pair, case, seed, min_applied, max_refused).await;
    }
    has_passed
}

/// Runs up to `limit` migrations of ORMs, which must all succeed.
async fn check_orms(seed: usize, limit: usize) -> bool {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/shards/differential/orms.sql");
    let text = std::fs::read_to_string(path).unwrap();
    let scripts: Vec<&str> = text.split("\n\n").map(|script| script.split_once('\n').unwrap().1.trim()).collect();
    let count = limit.min(scripts.len() - 1);
    finish(run_in_order(seed, "EXACT", &scripts[..=count]).await, "ORMs", seed, count, 0).await
}

async fn check_random(seed: usize) -> bool {
    let mut rng = StdRng::seed_from_u64(seed as u64);
    let mut pair = Pair::start(if seed % 4 == 3 { "OFF" } else { "EXACT" }, generator::SCHEMA).await;
    let mut shard = 1;
    for _ in 0..RANDOM_STEPS {
        if rng.random_ratio(1, 8) {
            shard = 3 - shard;
        }
        // Otherwise a new table that has no link to the others stays in shard 0.
        if rng.random_ratio(3, 4) {
            pair.move_all(shard).await;
        }
        let sql = generator::migration(&mut rng, &pair.expected);
        pair.compare(MODES[rng.random_range(0..3)], rng.random_range(0..3), &sql).await;
    }
    finish(pair, "random", seed, RANDOM_STEPS / 4, RANDOM_STEPS / 4).await
}

#[tokio::test]
async fn moved_tables_get_a_child_and_a_rebuild() {
    assert!(check_orms(1, 2).await);
}

#[tokio::test]
#[ignore = "slow"]
async fn migrations_of_orms_work_as_without_shards() {
    for seed in 0..3 {
        assert!(check_orms(seed, usize::MAX).await);
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn schema_changes_work_as_without_shards() {
    assert!(check_schema_changes(1).await);
}

#[tokio::test]
#[ignore = "slow"]
async fn random_migrations_work_as_without_shards() {
    assert!(check_random(0).await);
}

#[tokio::test]
#[ignore = "make shards runs it"]
async fn seeds() {
    let number = |name: &str| std::env::var(name).map_or(1, |text| text.parse::<usize>().unwrap());
    let mut has_passed = true;
    for seed in (number("SEED")..).take(number("SEEDS")) {
        // Later seeds would repeat the fixed cases.
        if seed < 18 {
            has_passed &= check_orms(seed, usize::MAX).await;
            has_passed &= check_schema_changes(seed).await;
        }
        has_passed &= check_random(seed).await;
    }
    assert!(has_passed);
}
