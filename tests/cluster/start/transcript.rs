//! Checks a transcript: shell commands with their results, one per line.
//!
//! - `COMMAND` succeeds.
//! - `COMMAND => WORDS` succeeds, and prints exactly these words.
//! - `COMMAND ~> CODE TEXT` has this exit code, and prints the text on stdout or stderr.
//! - `@ COMMAND` runs before each later line, in place of the previous such command.

use std::process::Command;

use crate::harness::Cluster;
use crate::scripts::at_home;

/// `rows` prints the rows of a query, `lines` its arguments, and `mark` notes the revision of a command for `undo`.
const PRELUDE: &str = r#"export DDB_TIMEOUT=60s
    sql() { ddb sql --write --yes "$@"; }
    rows() { ddb sql -o csv --no-header "$@"; }
    lines() { printf '%s\n' "$@"; }
    mark() { "$@" -o json > answer; sed -n 's/.*"revision": *\([0-9]*\).*/\1/p' answer | tail -1 > revision; }
    undo() { ddb undo --yes "$(cat revision)" "$@"; }"#;

/// Runs all lines after `prelude`, and reports each that has another result.
#[track_caller]
pub(crate) fn check(cluster: &Cluster, prelude: &str, transcript: &str) {
    let (mut mismatches, mut setup) = (Vec::new(), "");
    for line in transcript.lines().map(str::trim).filter(|line| !line.is_empty()) {
        if let Some(command) = line.strip_prefix("@ ") {
            setup = command;
            continue;
        }
        let (command, words) = line.split_once(" =>").map_or((line, None), |(command, words)| (command, Some(words)));
        let (command, ending) = command.split_once(" ~> ").unwrap_or((command, "0"));
        let (code, text) = ending.split_once(' ').unwrap_or((ending, ""));
        let mut shell = Command::new("sh");
        at_home(shell.args(["-euc", &[PRELUDE, prelude, setup, command].join("\n")]), cluster);
        let output = shell.output().expect("sh runs");
        let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        if output.status.code() != code.parse().ok()
            || !stdout.contains(text) && !stderr.contains(text)
            || words.is_some_and(|words| words.split_whitespace().ne(stdout.split_whitespace()))
        {
            mismatches.push(format!("$ {line}\n{stdout}{stderr}{}", output.status));
        }
    }
    assert!(mismatches.is_empty(), "\n{}", mismatches.join("\n"));
}
