//! Runs a seed in a process of its own. Tokio numbers tasks for the whole process, and their numbers decide the order in which
//! those of a killed node end. So beside other seeds a run could differ from its replay.

use std::process::{Command, Stdio};

use crate::mixed::chosen_seeds;
use crate::run::{self, Counts, Length, Outcome};

/// Precedes the result in the output of the process.
const PREFIX: &str = "outcome: ";

/// As `run::run` with honest disks, but without the history.
pub(crate) fn run(seed: u64, length: Length) -> Outcome {
    let output = Command::new(std::env::current_exe().unwrap())
        .args(["--ignored", "--exact", "--nocapture", "subprocess::one_seed"])
        .envs(
            [("SEED", seed), ("SEEDS", 1), ("FAULTS", length.faults.as_secs())].map(|(name, n)| (name, n.to_string())),
        )
        .stderr(Stdio::inherit())
        .output()
        .unwrap();
    // The names of the counts borrow from it.
    let text: &'static str = String::from_utf8_lossy(&output.stdout).into_owned().leak();
    let (problems, counts) = match text.lines().find_map(|line| line.split_once(PREFIX)) {
        Some((_, json)) => serde_json::from_str(json).unwrap(),
        None => (vec![format!("no result: {}", output.status)], Counts::default()),
    };
    Outcome { seed, problems, history: Vec::new(), counts }
}

#[test]
#[ignore = "a batch of seeds runs it"]
#[expect(clippy::print_stdout, reason = "the batch reads it")]
fn one_seed() {
    let Outcome { problems, counts, .. } = run::run(chosen_seeds()[0], Length::default());
    println!("{PREFIX}{}", serde_json::json!([problems, counts]));
}
