//! Kills a command and its descendants if `ddb` is killed. Unlike a `Job`, the command stays in the process group of
//! `ddb`, and shares its terminal.

use std::process::Stdio;

use tokio::io::AsyncWriteExt as _;
use tokio::process::{Child, Command};
use uuid::Uuid;

use crate::error::CliError;
use crate::process::not_run;

/// A function for `sh`, which kills the processes whose files in `/proc` it gets, and their descendants.
pub(super) const KILL_TREES: &str = "kill_trees() {
    for file; do
        pid=${file#/proc/}; pid=${pid%/*}
        [ $pid = $$ ] || kill_trees $(grep -lsx \"PPid:.$pid\" /proc/[0-9]*/status; kill -s KILL $pid)
    done
}
";

/// It reads the command's process id. Its stdin closes when `ddb` ends, and then it kills that process and all that have
/// the variable `$1`.
const SCRIPT: &str = "trap '' INT TERM HUP QUIT
read -r command && read -r line
kill_trees ${command:+/proc/$command/status}
for round in 1 2 3; do
    kill_trees $(grep -alsF \"$1=\" /proc/[0-9]*/environ)
done";

/// Dropping it leaves the command alone.
pub(crate) struct Watchdog(Option<Child>);

impl Watchdog {
    /// Starts a command under a new watchdog. An image without a shell gets none; there, all processes end with the first.
    pub(crate) async fn spawn(command: &mut Command) -> Result<(Child, Watchdog), CliError> {
        let (mut shell, marker) = (Command::new("/bin/sh"), format!("DDB_PARENT_{}", Uuid::new_v4().simple()));
        shell.args(["-c", &[KILL_TREES, SCRIPT].concat(), "ddb-watchdog", &marker]).env_clear().process_group(0);
        let mut watchdog =
            Watchdog(shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().ok());
        let child = command.env(&marker, "1").spawn();
        let child = child.map_err(|error| not_run(&command.as_std().get_program().to_string_lossy(), &error))?;
        if let Some((stdin, id)) = watchdog.0.as_mut().and_then(|shell| shell.stdin.as_mut()).zip(child.id()) {
            // Somebody may have killed the watchdog.
            let _ = stdin.write_all(format!("{id}\n").as_bytes()).await;
        }
        Ok((child, watchdog))
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        // This comes before its stdin closes.
        let _ = self.0.as_mut().map(Child::start_kill);
    }
}
