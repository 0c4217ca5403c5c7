//! Secret keys that come from a pipe, have a passphrase, or change.

use std::process::Command;

use super::SCRIPTS;
use crate::applications::run_scripts;
use crate::harness::{Cluster, remark};
use crate::scripts::at_home;
use crate::terminal::Terminal;

pub(super) fn is_installed(program: &str) -> bool {
    let is_found = Command::new(program).arg("--help").output().is_ok();
    if !is_found {
        remark(&format!("not tried: {program} is not installed"));
    }
    is_found
}

#[tokio::test]
async fn interrupted_change_of_key_is_finished() {
    if is_installed("age") {
        run_scripts(&Cluster::start(1).await, SCRIPTS, "interrupted_change_of_key_is_finished");
    }
}

#[tokio::test]
async fn passphrase_of_an_ssh_key_is_asked_for_once() {
    if !is_installed("age") || !is_installed("ssh-keygen") {
        return;
    }
    let cluster = Cluster::start(1).await;
    let script = r#"ssh-keygen -q -t ed25519 -a 1 -N sesame -f key
        three_uploads --encrypt-to "$(cat key.pub)"
        exits 8 'identity /dev/stdin' setsid --wait ddb archive extract archive x.ddb --identity key"#;
    run_scripts(&cluster, SCRIPTS, script);
    for (passphrase, code) in [("wrong", 8), ("sesame", 0)] {
        let args = ["archive", "extract", "archive", "x.ddb", "--identity", "key"];
        let mut terminal = Terminal::start("ddb", &args, |command| at_home(command, &cluster));
        terminal.wait_for("passphrase");
        terminal.type_keys(&format!("{passphrase}\n"));
        assert_eq!(terminal.wait_for_end(), Some(code), "{}", terminal.output());
        assert!(!terminal.output().contains(passphrase));
    }
}
