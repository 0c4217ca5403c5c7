//! Completion in real shells, each with a pseudo-terminal and a real cluster.

use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use crate::harness::{Cluster, eventually};
use crate::scripts::at_home;
use crate::terminal::Terminal;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::json;

const BREAKS: &str = " \t\n\"'@><=;|&(:";

fn project() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn is_there(shell: &str) -> bool {
    let found = Command::new(shell).arg("--version").stdout(Stdio::null()).stderr(Stdio::null()).status().is_ok();
    if !found {
        // Written directly, because the test's output is captured.
        writeln!(std::io::stderr(), "{shell} is not there: completion with it is not tested").expect("stderr");
    }
    found
}

async fn students(size: u64) -> Cluster {
    let cluster = Cluster::start(size).await;
    let table = json!({ "table_name": "students", "columns": ["id", "name", "grade", "active:bool"] });
    cluster.post(1, "/create_table", table).await.expect(201);
    cluster
}

/// The completions of a line in bash.
fn offered(cluster: &Cluster, line: &str) -> Vec<String> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ddb"));
    at_home(&mut command, cluster);
    let output = command.env("DDB_COMPLETE", "bash").args([BREAKS, line]).output().expect("ddb runs");
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    String::from_utf8(output.stdout).expect("UTF-8").lines().map(String::from).collect()
}

/// Types an insert with the help of TAB, and checks the inserted row.
async fn type_an_insert(shell: &str, args: &[&str], setup: &str) {
    if !is_there(shell) || !is_there("setsid") {
        return;
    }
    let cluster = students(1).await;
    let mut terminal = Terminal::start(shell, args, |command| at_home(command, &cluster));
    terminal.wait_for("ready> ");
    terminal.type_keys(&format!("{setup}\r"));
    terminal.wait_for("set-up");
    terminal.wait_for("ready> ");
    terminal.type_keys("ddb ins\tstu\t7 na\tAhmed gr\t'A b' act\tt\t--outp\tjsonl\r");
    terminal.wait_for("\"revision\":");
    // The variable is not exported, and no other cluster can be found from there.
    let assign = if shell == "fish" { "set STAGING " } else { "STAGING=" };
    terminal.type_keys(&format!("{assign}{}; cd /; echo mov'e'd\r", cluster.endpoints()));
    terminal.wait_for("moved");
    terminal.wait_for("ready> ");
    terminal.type_keys("ddb -e $STAGING update stu\t--where grade.pre\tA --limit 1 act\tf\t-o csv\r");
    terminal.wait_for("7,Ahmed,A b,false");
    terminal.wait_for("ready> ");
    terminal.type_keys("ddb --config ~/config.json update stu\t\tact\tt\t\r");
    terminal.wait_for("updated row 7");
    terminal.type_keys("exit\r");
    let row = cluster.get(1, "/v1/tables/students/rows/7").await.expect(200).json;
    assert_eq!(row["data"], json!({ "id": "7", "name": "Ahmed", "grade": "A b", "active": true }));
}

#[tokio::test]
async fn bash_completes_commands_tables_columns_and_options() {
    let script = project().join("completions/ddb.bash").display().to_string();
    // The text is split so that the echoed command line does not match.
    let setup = format!("source '{script}'; echo set'-'up");
    type_an_insert("bash", &["--norc", "--noprofile", "-i"], &setup).await;
}

#[tokio::test]
async fn zsh_completes_commands_tables_columns_and_options() {
    let scripts = project().join("completions").display().to_string();
    let setup = format!("fpath=('{scripts}' $fpath); autoload -Uz compinit; compinit -u -D; echo set'-'up");
    type_an_insert("zsh", &["-f", "-i"], &setup).await;
}

#[tokio::test]
async fn zsh_completes_after_the_script_was_sourced() {
    let setup = "source <(ddb completions zsh); echo set'-'up";
    type_an_insert("zsh", &["-f", "-i"], setup).await;
}

#[tokio::test]
async fn fish_completes_commands_tables_columns_and_options() {
    let script = project().join("completions/ddb.fish").display().to_string();
    let prompt = "function fish_prompt; echo -n 'ready> '; end; set -g fish_autosuggestion_enabled 0";
    let setup = format!("source '{script}'; echo set'-'up");
    type_an_insert("fish", &["--no-config", "-i", "-C", prompt], &setup).await;
}

#[tokio::test]
async fn names_come_from_the_cluster_that_the_command_would_ask() {
    let cluster = students(3).await;
    for (line, wanted) in [
        ("ddb get stu", &["students "][..]),
        ("ddb table drop s", &["students "]),
        ("ddb insert students 7 ", &["name=", "grade=", "active="]),
        ("ddb insert students 7 name=Ahmed ", &["grade=", "active="]),
        ("ddb insert students 7 na", &["name="]),
        ("ddb insert students 7 active=t", &["true "]),
        ("ddb insert students 7 name=", &[]),
        ("ddb insert nowhere 7 ", &[]),
        ("ddb search students i", &["id="]),
        ("ddb search students grade=A gr", &["grade="]),
        ("ddb search students --columns name,g", &["name,grade"]),
        ("ddb search students --columns=name,g", &["name,grade"]),
        ("ddb search -o json students n", &["name="]),
        ("ddb wait --for table=s", &["students "]),
        ("ddb serve --id ", &["1 ", "2 ", "3 "]),
        ("ddb 'table' show \"stu", &["students"]),
    ] {
        assert_eq!(offered(&cluster, line), wanted, "{line}");
    }
    let other = students(1).await;
    other.post(1, "/create_table", json!({ "table_name": "other", "columns": ["a"] })).await.expect(201);
    let url = &other.node(1).address;
    assert_eq!(offered(&cluster, &format!("ddb -e {url} get o")), ["other "]);
    assert_eq!(offered(&cluster, &format!("ddb get --endpoints={url} o")), ["other "]);
}

#[tokio::test]
async fn where_no_node_answers_there_is_silence_and_it_comes_soon() {
    let cluster = Cluster::prepare(3, json!({}));
    // A listener that never answers.
    let mute = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = mute.local_addr().expect("an address");
    for line in ["ddb get ", "ddb insert t 1 ", &format!("ddb get -e {address} ")] {
        let started = Instant::now();
        assert!(offered(&cluster, line).is_empty(), "{line}");
        // The timeout is 250 ms; the rest allows for a busy machine.
        assert!(started.elapsed() < Duration::from_secs(3), "{line} took {:?}", started.elapsed());
    }
    assert_eq!(offered(&cluster, "ddb get t 1 -o js"), ["json ", "jsonl "]);
    assert_eq!(offered(&cluster, "ddb sea"), ["search "]);
    assert!(offered(&cluster, "ddb serve --li").contains(&"--listen ".into()));
}

#[test]
fn the_scripts_are_those_that_the_command_prints() {
    for (shell, file) in [("bash", "ddb.bash"), ("zsh", "_ddb"), ("fish", "ddb.fish")] {
        let output = Command::new(env!("CARGO_BIN_EXE_ddb")).args(["completions", shell]).output().expect("ddb runs");
        let committed = std::fs::read(project().join("completions").join(file)).expect("a script");
        assert!(output.status.success() && output.stdout == committed, "{file}");
    }
}

/// An interactive bash in which `ddb` completes as usual, but only prints its arguments.
fn echoing_bash(cluster: &Cluster) -> Terminal {
    let mut bash = Terminal::start("bash", &["--norc", "--noprofile", "-i"], |command| at_home(command, cluster));
    bash.wait_for("ready> ");
    bash.type_keys("source <(ddb completions bash); show() { printf '<%s>' \"$@\"; echo; }; alias ddb=show\r");
    bash
}

/// Types a line, and checks its last argument.
#[track_caller]
fn assert_completes(bash: &mut Terminal, keys: &str, wanted: &str) {
    bash.wait_for("ready> ");
    bash.type_keys(&format!("ddb {keys}\r"));
    bash.wait_for(&format!("><{wanted}>\r\n"));
}

/// Completes generated file names under each kind of quote. Unlike row ids they cannot time out on a busy machine.
fn complete_generated_names(seeds: std::ops::Range<u64>) {
    let cluster = Cluster::prepare(1, json!({}));
    let mut bash = echoing_bash(&cluster);
    let parts: Vec<&str> =
        "$(touch ran)|`touch ran`|$HOME|'|'|\"|\"|\\|\\|!|!!| |~|@|=|:|;|&|*|#|{a,b}|>|(|^|é|a".split('|').collect();
    for seed in seeds {
        let mut random = SmallRng::seed_from_u64(seed);
        let end: String = (0..random.random_range(1..5)).filter_map(|_| parts.choose(&mut random).copied()).collect();
        let name = format!("{seed}_{end}");
        std::fs::write(cluster.path().join(&name), "").expect("a file");
        for typed in ["N_", "'N_", "\"N_", "N_'", "N_\"", "N'_'"] {
            assert_completes(&mut bash, &format!("import t {}\t", typed.replace('N', &seed.to_string())), &name);
        }
        let typed = ["x@=", "x@=\"", "'x@="][seed as usize % 3];
        assert_completes(&mut bash, &format!("insert t 1 {typed}{seed}_\t"), &format!("x@={name}"));
    }
    assert!(!cluster.path().join("ran").exists());
}

#[test]
fn a_word_that_bash_completes_means_exactly_the_candidate() {
    complete_generated_names(0..6);
}

#[test]
#[ignore = "slow"]
fn many_words_that_bash_completes_mean_exactly_the_candidates() {
    complete_generated_names(6..40);
}

#[test]
fn bash_keeps_the_at_sign_and_expands_only_a_typed_home() {
    let cluster = Cluster::prepare(1, json!({}));
    for name in ["note.txt", "~root", "me@host", "a$1", "a`2", "O'Brien", "O'Neil"] {
        std::fs::write(cluster.path().join(name), "").expect("a file");
    }
    let mut bash = echoing_bash(&cluster);
    for (keys, wanted) in [
        ("insert t 1 title@=no\t", "title@=note.txt"),
        ("import t me@\t", "me@host"),
        ("import t ~r\t", "~root"),
        ("import t ~/no\t", &format!("{}/note.txt", cluster.path().display())),
        ("import t \"a\t$\t", "a$1"),
        ("import t 'O\tB\t", "O'Brien"),
        ("get t; shopt -u hostcomplete", "t"),
        ("insert t 1 title@=no\t", "title@=note.txt"),
    ] {
        assert_completes(&mut bash, keys, wanted);
    }
}

#[tokio::test]
async fn row_ids_become_neither_commands_nor_options() {
    let cluster = students(1).await;
    for id in ["a $(touch 'ran')", "--all"] {
        cluster.ddb(&["insert", "students", "--", id]).assert().success();
    }
    for (quote, wanted) in [('"', r"a \$(touch 'ran')"), ('\'', r"a $(touch '\''ran'\'')")] {
        let found =
            async || Some(offered(&cluster, &format!("ddb delete students {quote}"))).filter(|all| !all.is_empty());
        assert_eq!(eventually("the node answers in time", found).await, [wanted]);
    }
}
