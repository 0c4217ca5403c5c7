//! The tour: the main features, shown with the commands that a user would type.

use std::time::{Duration, Instant};

use tokio::sync::oneshot;
use tokio::time::{interval, timeout};

use super::cluster::Cluster;
use crate::connect::environment::command_for;
use crate::context::Context;
use crate::error::{CliError, exit};
use crate::terminal::output;
use ddb_client::Client;
use ddb_model::{ClusterStatus, shell_word};

/// The timeout of each step.
const STEP_TIMEOUT: Duration = Duration::from_secs(60);

/// The timeout of a status request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

/// A tour of one cluster.
pub(super) struct Tour<'a> {
    pub(super) context: &'a Context,
    pub(super) client: &'a Client,
    pub(super) cluster: &'a mut Cluster,
    /// Whether there is a user who presses Enter to continue.
    pub(super) somebody_reads: bool,
}

impl Tour<'_> {
    /// Shows tables, rows, searches and an undo, then the loss of the master and its return.
    pub(super) async fn run(mut self) -> Result<(), CliError> {
        let size = self.cluster.ids().len();
        self.say(&format!("A cluster of {size}, and node 1 leads it."))?;
        self.ddb("status").await?;
        self.pause().await?;
        self.say("A table, some rows, a search; any node takes any of them.")?;
        self.ddb("table create students id:int name grade").await?;
        self.ddb("insert students 1 name=Ahmed grade=A").await?;
        self.ddb("insert students 2 name=Sara grade=B").await?;
        self.ddb("update students 2 grade=A").await?;
        self.ddb("search students grade=A").await?;
        self.pause().await?;
        self.say("A delete by mistake, and its undo.")?;
        self.ddb("delete students --where grade=A --yes").await?;
        let revision = self.client.until(STEP_TIMEOUT).tables().await?.revision;
        self.ddb(&format!("undo {revision} --yes")).await?;
        self.pause().await?;
        if size > 2 {
            self.lose_the_master().await?;
            self.pause().await?;
            self.bring_it_back().await?;
        }
        self.say("Every node holds the same rows.")?;
        self.ddb("search students").await?;
        self.ddb("verify").await?;
        self.pause().await
    }

    async fn lose_the_master(&mut self) -> Result<(), CliError> {
        let pid = self.cluster.pid(1).unwrap_or_default();
        self.say("Now the master dies.")?;
        output::result(&format!("$ kill -9 {pid}\n"))?;
        let began = Instant::now();
        self.cluster.kill(1).map_err(failed)?;
        let status =
            self.until("another node leads", |s| s.leader.as_ref().is_some_and(|leader| leader.id != 1)).await?;
        let leader = status.leader.map_or(0, |leader| leader.id);
        self.say(&format!("Node {leader} leads after {:.2} s, and writes go on.", began.elapsed().as_secs_f64()))?;
        self.ddb("insert students 3 name=Lina grade=A").await?;
        self.ddb("status").await
    }

    async fn bring_it_back(&mut self) -> Result<(), CliError> {
        self.say("The master is started again, catches up, and takes leadership back.")?;
        output::result(&format!(
            "$ ddb serve --id 1 --config {} &\n",
            shell_word(&self.cluster.config().to_string_lossy())
        ))?;
        let began = Instant::now();
        self.cluster.restart(1).await.map_err(failed)?;
        self.until("all is well again", |status| status.healthy).await?;
        self.say(&format!("Node 1 leads again after {:.1} s.", began.elapsed().as_secs_f64()))
    }

    /// Waits for Enter before it continues.
    async fn pause(&self) -> Result<(), CliError> {
        if !self.somebody_reads {
            return Ok(());
        }
        output::result("\nPress Enter to go on. ")?;
        let (pressed, enter) = oneshot::channel();
        // On a thread that is not joined: a signal may end the demo in the meantime.
        std::thread::spawn(move || pressed.send(std::io::stdin().read_line(&mut String::new())));
        // The end of stdin counts as Enter.
        let _ = enter.await;
        Ok(())
    }

    fn say(&self, text: &str) -> Result<(), CliError> {
        let (bold, plain) = if self.context.style.color { ("\u{1b}[1m", "\u{1b}[0m") } else { ("", "") };
        output::result(&format!("\n{bold}{text}{plain}\n"))
    }

    /// Runs `ddb` with these arguments and shows the command line.
    async fn ddb(&self, words: &str) -> Result<(), CliError> {
        output::result(&format!("$ ddb {words}\n"))?;
        let mut command = command_for(std::env::current_exe().map_err(failed)?, &self.cluster.target());
        command.args(words.split(' '));
        command.env_remove("DDB_OUTPUT").env("DDB_COLOR", if self.context.style.color { "always" } else { "never" });
        let ended = command.status().await.map_err(failed)?;
        if ended.success() {
            return Ok(());
        }
        Err(CliError::Result { exit: exit::ERROR, message: format!("ddb {words}: {ended}") })
    }

    async fn until(&self, what: &str, holds: impl Fn(&ClusterStatus) -> bool) -> Result<ClusterStatus, CliError> {
        until(self.client, what, holds).await
    }
}

/// Repeats a status request until the cluster is as wanted.
pub(super) async fn until(
    client: &Client,
    what: &str,
    holds: impl Fn(&ClusterStatus) -> bool,
) -> Result<ClusterStatus, CliError> {
    let look = async {
        let mut ticks = interval(Duration::from_millis(20));
        loop {
            ticks.tick().await;
            match client.until(REQUEST_TIMEOUT).status().await {
                Ok(status) if holds(&status) => return status,
                _ => {}
            }
        }
    };
    let late = |_| CliError::Result { exit: exit::UNKNOWN, message: format!("not so in time: {what}") };
    timeout(STEP_TIMEOUT, look).await.map_err(late)
}

/// An error of the system that prevents the demo.
pub(super) fn failed(error: impl Into<anyhow::Error>) -> CliError {
    CliError::Result { exit: exit::ERROR, message: format!("the demo cannot go on: {:#}", error.into()) }
}
