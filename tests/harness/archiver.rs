//! An archiver beside a test, and backups of random databases and moments, with which its archive is compared at the end.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use ddb_backup::{Held, Reader};
use rand::seq::IndexedRandom as _;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use crate::harness::{Cluster, ddb, eventually, remark};

pub(crate) struct Archiver {
    directory: PathBuf,
    child: Child,
    stop: oneshot::Sender<()>,
    /// Each with its database.
    backups: JoinHandle<Vec<(String, Vec<u8>)>>,
}

fn command(directory: &Path, words: &str) -> Command {
    let mut command = Command::new(ddb());
    command.args(words.split(' ')).current_dir(directory).env_remove("DDB_ENDPOINTS").kill_on_drop(true);
    command
}

async fn stdout(directory: &Path, words: &str) -> Result<Vec<u8>, String> {
    let output = command(directory, words).output().await.expect("ddb runs");
    if output.status.success() { Ok(output.stdout) } else { Err(String::from_utf8_lossy(&output.stderr).into()) }
}

/// Runs an archiver until it has begun to follow the cluster; `None` if it ends before that.
async fn spawn(directory: &Path) -> Option<Child> {
    let mut child = command(directory, "archive run archive --interval 1s --full-every 10s")
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .expect("ddb runs");
    let mut lines = BufReader::new(child.stderr.take().expect("a pipe")).lines();
    let (started, has_started) = oneshot::channel();
    tokio::spawn(async move {
        let mut started = Some(started);
        while let Ok(Some(line)) = lines.next_line().await {
            if let Some(started) = started.take_if(|_| line.contains("follows the cluster")) {
                let _ = started.send(());
            } else if !line.contains("full copy") || line.starts_with("warning") {
                remark(&format!("archiver: {line}"));
            }
        }
    });
    has_started.await.ok().map(|()| child)
}

async fn databases(directory: &Path) -> Result<Vec<String>, String> {
    let names = stdout(directory, "database list --keys-only --timeout 3s").await?;
    Ok(String::from_utf8_lossy(&names).lines().map(String::from).collect())
}

async fn random_backup(directory: &Path) -> Result<(String, Vec<u8>), String> {
    let database = databases(directory).await?.choose(&mut rand::rng()).expect("default").clone();
    let backup = stdout(directory, &format!("--database {database} backup - --timeout 3s")).await?;
    Ok((database, backup))
}

/// The revision and the contents of a backup. Reserving ids takes no revision, so the highest ones are left out.
fn contents(backup: &[u8]) -> (u64, Vec<String>) {
    let mut reader = Reader::default();
    let lines = |part| match part {
        Held::Table(table) => vec![format!("{table:?}")],
        Held::Rows(table, rows) => rows.iter().map(|row| format!("{} {row:?}", table.name)).collect(),
        Held::Users(access) => vec![
            serde_json::json!([
                access.switch,
                access.users.iter().collect::<Vec<_>>(),
                access.tokens.iter().collect::<Vec<_>>()
            ])
            .to_string(),
        ],
        Held::End(..) | Held::LastNumber(..) => Vec::new(),
    };
    let lines = reader.take(backup).expect("a valid backup").into_iter().flat_map(lines).collect();
    (reader.finish().expect("a complete backup").revision, lines)
}

impl Archiver {
    pub(crate) async fn start(cluster: &Cluster) -> Archiver {
        let directory = cluster.path().to_path_buf();
        let child = spawn(&directory).await.expect("the archiver starts");
        eventually("the first full copy", async || stdout(&directory, "archive list archive").await.ok()).await;
        let ((stop, mut stopped), own) = (oneshot::channel(), directory.clone());
        let backups = tokio::spawn(async move {
            let mut backups = Vec::new();
            while tokio::time::timeout(Duration::from_millis(rand::random_range(0..1_000)), &mut stopped).await.is_err()
            {
                backups.extend(random_backup(&own).await);
            }
            backups
        });
        Archiver { directory, child, stop, backups }
    }

    /// Kills it, and starts one that reads the addresses of the nodes again.
    #[allow(dead_code, reason = "only the program `long` moves nodes")]
    pub(crate) async fn restart(&mut self) {
        self.child.kill().await.expect("a kill");
        self.child = eventually("the archiver starts again", async || spawn(&self.directory).await).await;
    }

    /// Stops it, and compares the last backup of each database and up to `count` others. Returns the number of periods.
    pub(crate) async fn finish(self, count: usize) -> usize {
        let Archiver { directory, mut child, stop, backups } = self;
        let run = async |words: &str| stdout(&directory, words).await.expect(words);
        drop(stop);
        let (mut backups, mut last) = (backups.await.expect("the backups"), Vec::new());
        for database in eventually("the databases", async || databases(&directory).await.ok()).await {
            last.push((database.clone(), run(&format!("--database {database} backup -")).await));
        }
        let pid = child.id().and_then(|pid| Pid::from_raw(pid as i32)).expect("a process");
        kill_process(pid, Signal::TERM).expect("a signal");
        assert!(child.wait().await.expect("an exit").success());
        let list: Value = serde_json::from_slice(&run("archive list archive -o json").await).expect("JSON");
        let periods = list["periods"].as_array().expect("periods");
        backups.retain(|(database, backup)| {
            if database != "default" {
                // The periods do not say which of its revisions a gap has.
                return periods.len() == 1;
            }
            let revision = Some(contents(backup).0);
            periods
                .iter()
                .any(|period| (period["from_revision"].as_u64()..=period["to_revision"].as_u64()).contains(&revision))
        });
        let chosen: Vec<_> = backups.sample(&mut rand::rng(), count).chain(&last).collect();
        remark(&format!("comparing {} moments of {} periods with their backups", chosen.len(), periods.len()));
        for (database, backup) in chosen {
            let (revision, expected) = contents(backup);
            let extracted = run(&format!("--database {database} archive extract archive - --at {revision}")).await;
            let (reached, found) = contents(&extracted);
            assert_eq!(found.iter().zip(&expected).find(|(a, b)| a != b), None, "{database} at revision {revision}");
            assert_eq!((reached, found.len()), (revision, expected.len()));
        }
        run("archive check archive --full").await;
        periods.len()
    }
}
