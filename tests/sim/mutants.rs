//! Mutation tests: each deliberately broken guarantee must be noticed; reports how, and after how many seeds.

use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Instant;

use ddb_mutants::{Mutant, chosen};

use crate::extra::Extra;
use crate::left_out::a_node_that_was_left_out_is_refused_until_it_has_the_new_release;
use crate::members;
use crate::releases::are_mixed;
use crate::run::{Length, run};
use crate::short;

/// The most seeds to try for a mutant.
const MAX_SEEDS: u64 = 200;
/// The exit code of a search that found an error; a test that did not run exits with 0.
const FOUND: i32 = 42;

#[test]
#[ignore = "make mutants runs it"]
fn every_broken_promise_is_found_out() {
    let only = std::env::var("MUTANT").ok();
    // They take long and have their own run.
    let [upgrades, shards] =
        ["upgrades", "shards"].map(|group| std::env::var("MUTANTS").is_ok_and(|which| which == group));
    let wanted = |(name, mutant): &&(&str, Mutant)| match &only {
        Some(only) => only.split(',').any(|one| one == *name),
        None if moves_databases() => is_of_database_moves(*mutant),
        None => (is_of_upgrades(*mutant), is_of_shards(*mutant)) == (upgrades, shards),
    };
    let names: Vec<&str> = Mutant::ALL.iter().filter(wanted).map(|(name, _)| *name).collect();
    assert!(only.as_ref().is_none_or(|only| only.split(',').count() == names.len()), "an unknown mutant in {only:?}");
    // A seed with several releases, including the next one: without a mutant it must not fail.
    assert_eq!(run(6, short()).problems, Vec::<String>::new(), "nothing is broken yet");
    let hidden: Vec<&str> = names.into_iter().filter(|name| !found_out(name)).collect();
    assert_eq!(hidden, Vec::<&str>::new());
}

/// Whether it breaks a guarantee of clusters with several releases: the later mutants do.
fn is_of_upgrades(mutant: Mutant) -> bool {
    (Mutant::MigratedAlone as usize..=Mutant::LetThrough as usize).contains(&(mutant as usize))
}

/// Whether it breaks a guarantee of changes of the members. Scenarios reveal these mutants.
fn is_of_members(mutant: Mutant) -> bool {
    (Mutant::VoteBeforeData as usize..=Mutant::MoveUnnoticed as usize).contains(&(mutant as usize))
}

/// Whether it breaks a guarantee of clusters with shards.
fn is_of_shards(mutant: Mutant) -> bool {
    (Mutant::WriteWhileClosed as usize..=Mutant::MergeDoesNotWait as usize).contains(&(mutant as usize))
}

/// Whether it hides a shard that was copied, emptied or rolled back.
fn is_of_rollbacks(mutant: Mutant) -> bool {
    (Mutant::CatalogIdIgnored as usize..=Mutant::StrayCallIgnored as usize).contains(&(mutant as usize))
}

/// Whether it breaks a guarantee of backups.
fn is_of_backups(mutant: Mutant) -> bool {
    (Mutant::BackupUnasked as usize..=Mutant::KeysKept as usize).contains(&(mutant as usize))
}

/// Whether it breaks a guarantee of open transactions.
fn is_of_transactions(mutant: Mutant) -> bool {
    (Mutant::LostStatementRunsAlone as usize..=Mutant::CommitNotFenced as usize).contains(&(mutant as usize))
}

/// Whether it leaves a read out of the read set, or out of the write lock.
fn is_of_read_paths(mutant: Mutant) -> bool {
    (Mutant::CountNotRecorded as usize..=Mutant::SearchNotLocked as usize).contains(&(mutant as usize))
}

/// Whether it breaks the order in which the files of several databases reach the disk.
fn is_of_databases(mutant: Mutant) -> bool {
    (Mutant::DefaultFlushedFirst as usize..=Mutant::SnapshotInPlace as usize).contains(&(mutant as usize))
}

/// Whether `MUTANTS` wants the mutants of moves to show in those of databases, and not of tables.
fn moves_databases() -> bool {
    std::env::var("MUTANTS").is_ok_and(|which| which == "database-moves")
}

fn is_of_database_moves(mutant: Mutant) -> bool {
    (Mutant::BatchNotSpooled as usize..=Mutant::LostServedEmpty as usize).contains(&(mutant as usize))
        || moves_databases()
            && matches!(mutant, Mutant::WriteWhileClosed | Mutant::CommitBeforeFinal | Mutant::EarlierFinalCounts)
}

/// The scenarios that reveal it, if it breaks a guarantee on which a proxy relies.
fn scenarios_of_proxy(mutant: Mutant) -> Option<&'static [fn()]> {
    use crate::transactions::{attempt_shards, attempts, dead_holders};
    match mutant {
        Mutant::OneShardFenced | Mutant::AttemptsStay | Mutant::HashedSchemaUnclaimed => Some(&attempt_shards::ALL),
        Mutant::DeadNodeKeepsLock | Mutant::LockFreedBeforeCommits => Some(&dead_holders::ALL),
        _ => (Mutant::FenceIgnored as usize..=Mutant::ForgottenAttemptAccepted as usize)
            .contains(&(mutant as usize))
            .then_some(&attempts::ALL),
    }
}

/// Whether this seed can reveal it.
fn may_show(mutant: Mutant, seed: u64) -> bool {
    if is_of_upgrades(mutant) {
        return are_mixed(seed);
    }
    !(is_of_backups(mutant)
        || matches!(
            mutant,
            Mutant::ReadNotChecked | Mutant::RangeNotChecked | Mutant::ChildrenNotChecked | Mutant::GuardNotChecked
        ))
        || matches!(Extra::of(seed), Extra::Money(_))
}

/// Searches in a separate process, which ends when an error is found.
fn found_out(name: &str) -> bool {
    let mut hunt = Command::new(std::env::current_exe().unwrap());
    hunt.args(["--ignored", "--exact", "--nocapture", "mutants::hunt"]).env("DDB_MUTANT", name);
    let (began, status) = (Instant::now(), hunt.status().unwrap());
    eprintln!("{name}: the search took {:.0} s", began.elapsed().as_secs_f64());
    status.code() == Some(FOUND)
}

/// Runs the scenarios that may reveal a mutant. Some mutants have to show in them.
fn run_scenarios(name: &str, mutant: Mutant) {
    if is_of_upgrades(mutant) {
        // Some only affect the answers of a single node, which is rare in random runs.
        a_node_that_was_left_out_is_refused_until_it_has_the_new_release();
    }
    if is_of_members(mutant) {
        members::a_mistaken_change_of_the_members_is_refused();
        members::a_replaced_disk_is_refused_for_ever();
        members::a_node_that_moves_is_found_at_its_new_address();
        members::one_node_becomes_three_and_takes_writes_meanwhile();
        panic!("{name}: no scenario reveals it");
    }
    if matches!(mutant, Mutant::LostServedEmpty) {
        crate::database_recovery::a_recovered_shard_gives_up_what_has_left_and_reports_what_it_lacks();
        panic!("{name}: no scenario reveals it");
    }
    if is_of_database_moves(mutant) {
        crate::database_races::ALL.iter().for_each(|scenario| scenario());
    }
    if is_of_shards(mutant) && !is_of_rollbacks(mutant) && !moves_databases() {
        crate::shard_races::ALL.iter().for_each(|scenario| scenario());
        crate::shards::a_revocation_waits_for_all_shards();
        crate::shard_recovery::a_recovered_main_goes_on_with_the_newest_catalog();
    }
    if matches!(mutant, Mutant::PreparationTrusted) {
        crate::transactions::preparations::prepared_commit_equals_ordinary_apply_beside_new_tables();
        panic!("{name}: no scenario reveals it");
    }
    if is_of_read_paths(mutant) {
        crate::transactions::read_paths::each_read_path_is_serializable();
        crate::transactions::vector_searches::a_search_depends_on_the_whole_table();
        crate::transactions::vector_searches::a_writer_that_has_searched_keeps_others_from_the_table();
        panic!("{name}: no scenario reveals it");
    }
    if matches!(mutant, Mutant::EndlessLeaderLease) {
        crate::transactions::leader_level::a_leader_that_is_cut_off_answers_only_during_its_lease();
        panic!("{name}: no scenario reveals it");
    }
    if matches!(mutant, Mutant::RoundAnswersLaterReads) {
        crate::transactions::round_trips::a_read_does_not_use_the_round_in_flight();
        panic!("{name}: no scenario reveals it");
    }
    if matches!(mutant, Mutant::LinksSurviveNewSchema | Mutant::ReferencedColumnIgnored) {
        crate::transactions::foreign_keys::actions_follow_each_change_of_the_schemas();
        panic!("{name}: no scenario reveals it");
    }
    if matches!(mutant, Mutant::DeletedParentCached) {
        crate::transactions::foreign_keys::parent_that_had_a_child_is_gone_after_its_deletion();
        panic!("{name}: no scenario reveals it");
    }
    if (Mutant::PlanSurvivesNewTrigger as usize..=Mutant::PlanSurvivesRenamedColumn as usize)
        .contains(&(mutant as usize))
    {
        crate::transactions::plans::ALL.iter().for_each(|scenario| scenario());
        panic!("{name}: no scenario reveals it");
    }
    if matches!(mutant, Mutant::FencedNodeAnswers) {
        crate::divergence::a_quarantined_node_does_not_count_for_a_quorum();
        panic!("{name}: no scenario reveals it");
    }
    if matches!(mutant, Mutant::UnsyncedEntryApplied) {
        crate::databases::no_file_gets_ahead_of_a_slow_leaders_log();
        panic!("{name}: no scenario reveals it");
    }
    if (Mutant::RowInFlightAnswers as usize..=Mutant::GrantNotAwaited as usize).contains(&(mutant as usize)) {
        crate::transactions::hand_on::ALL.iter().for_each(|scenario| scenario());
        panic!("{name}: no scenario reveals it");
    }
    if matches!(mutant, Mutant::CancelIgnoresCommit) {
        crate::transactions::cancellation::a_write_is_either_cancelled_or_committed();
        panic!("{name}: no scenario reveals it");
    }
    if let Some(scenarios) = scenarios_of_proxy(mutant) {
        scenarios.iter().for_each(|scenario| scenario());
        panic!("{name}: no scenario reveals it");
    }
    if matches!(mutant, Mutant::LeaseNotAwaited) {
        crate::transactions::revocations::acknowledged_revocation_holds_behind_a_partition();
    }
    if is_of_transactions(mutant) || matches!(mutant, Mutant::RangeNotChecked) {
        crate::transactions::failures::ALL.iter().for_each(|scenario| scenario());
    }
}

#[test]
#[ignore = "every_broken_promise_is_found_out runs it"]
fn hunt() {
    let Some((name, mutant)) = chosen() else { panic!("DDB_MUTANT names no mutant") };
    let length = if is_of_upgrades(mutant) { short() } else { Length::default() };
    run_scenarios(name, mutant);
    SEEDS.store(true, Ordering::Relaxed);
    if matches!(mutant, Mutant::ScriptSharesBatch | Mutant::DefaultNotBackfilled) {
        (1..=3).for_each(|seed| drop(crate::mixed::run(seed)));
        panic!("{name}: the short run of the mixed workload does not reveal it");
    }
    let next = AtomicU64::new(1);
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..cores {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed > MAX_SEEDS {
                        return;
                    }
                    if !may_show(mutant, seed) {
                        continue;
                    }
                    if is_of_rollbacks(mutant) {
                        crate::shard_rollbacks::run(seed);
                    } else if is_of_database_moves(mutant) {
                        crate::database_moves::run(seed);
                    } else if is_of_databases(mutant) {
                        crate::databases::run(seed);
                    } else if is_of_transactions(mutant) {
                        crate::transactions::random::run(seed);
                    } else if matches!(mutant, Mutant::TriggerSkipped) {
                        crate::transactions::triggers::run(seed);
                    } else if is_of_shards(mutant) {
                        crate::shards::run(seed);
                    } else if let Some(problem) = run(seed, length).problems.first() {
                        found(seed, problem);
                    }
                }
            });
        }
    });
    panic!("{name}: not found out by {MAX_SEEDS} seeds");
}

/// Whether random seeds are running, and not a scenario.
static SEEDS: AtomicBool = AtomicBool::new(false);

/// Ends a search that found an error; does nothing otherwise.
pub(crate) fn found(seed: u64, problem: &str) {
    /// Held until the process ends, so that only one error is reported.
    static FIRST: Mutex<()> = Mutex::new(());
    let Some((name, _)) = chosen() else { return };
    let _first = FIRST.lock();
    let problem: String = problem.lines().next().unwrap_or_default().chars().take(200).collect();
    let by = if SEEDS.load(Ordering::Relaxed) { format!("seed {seed}") } else { "a scenario".into() };
    eprintln!("{name}: found out by {by}: {problem}");
    std::process::exit(FOUND);
}
