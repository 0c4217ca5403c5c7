//! The law of archives, for seeded runs with changing options, kills, lost and damaged objects, and passing days.
//!
//! The moment that an archiver reports when it ends can be restored, unless an object's bytes were damaged, which `check`
//! finds. No run deletes what a moment within the recorded retention needs.
//!
//! A seed repeats the steps, but not how far a killed archiver has come.

use std::fs;
use std::path::PathBuf;
use std::process::{Output, Stdio};

use ddb_backup::Reader;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Command;

use super::clock::{set_day, start_with_clock};
use super::keys::is_installed;
use crate::harness::{Cluster, ddb, eventually};

const DEFAULT_DAYS: u64 = 14;
const KEEP_DAYS: [u64; 4] = [2, 30, 90, u64::MAX];

/// A moment that an archiver has reported. The table then had one row for each revision after the first.
#[derive(Clone, Copy, Debug)]
struct Moment {
    day: u64,
    revision: u64,
}

struct Scenario {
    cluster: Cluster,
    /// The one that is written and restored.
    database: &'static str,
    clock: Vec<String>,
    random: SmallRng,
    now: Moment,
    /// The least retention that the archive may record.
    recorded_days: u64,
    /// The moments that must stay restorable.
    promised: Vec<Moment>,
    damaged: Vec<PathBuf>,
    recipient: Option<String>,
}

impl Scenario {
    fn command(&self, words: &str) -> Command {
        let mut command = Command::new(ddb());
        command.args(words.split(' ')).current_dir(self.cluster.path()).env("DDB_ENDPOINTS", self.cluster.endpoints());
        command.envs(self.clock.iter().filter_map(|variable| variable.split_once('=')));
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
        command
    }

    async fn output(&self, words: &str) -> Output {
        self.command(words).output().await.unwrap()
    }

    async fn sql(&mut self, query: &str) {
        let path = format!("/db/{}/v1/sql?timeout=19s", self.database);
        self.cluster.post(1, &path, json!({"query": query, "write": true})).await.expect(200);
        self.now.revision += 1;
    }

    async fn insert(&mut self) {
        self.sql(&format!("INSERT INTO t VALUES ({})", self.now.revision)).await;
    }

    async fn is_restorable(&self, moment: Moment, identity: &str) -> bool {
        let options = format!("--database {} --at {} --identity {identity}", self.database, moment.revision);
        let output = self.output(&format!("archive extract archive - {options}")).await;
        if output.status.code() == Some(8) {
            return false;
        }
        assert!(output.status.success(), "{output:?}");
        let mut reader = Reader::default();
        reader.take(&output.stdout).unwrap();
        let header = reader.finish().unwrap();
        assert_eq!((header.revision, header.rows()), (moment.revision, moment.revision - 1));
        true
    }

    async fn change_key(&mut self) {
        let key = String::from_utf8(Command::new("age-keygen").output().await.unwrap().stdout).unwrap();
        self.recipient = key.split_whitespace().find(|word| word.starts_with("age1")).map(String::from);
        let all = self.cluster.path().join("all-keys");
        fs::write(&all, fs::read_to_string(&all).unwrap_or_default() + &key).unwrap();
        fs::write(self.cluster.path().join("newest-key"), key).unwrap();
    }

    /// Chooses the options of a run, and gives up the moments that it may delete.
    fn next_run(&mut self, is_killed: bool) -> String {
        let mut words = String::from("archive run archive -o json --interval 20ms");
        let keep = KEEP_DAYS.choose(&mut self.random).copied().filter(|_| self.random.random_bool(0.3));
        let kept_days = keep.unwrap_or(self.recorded_days.max(DEFAULT_DAYS));
        self.promised.retain(|moment| self.now.day - moment.day < kept_days);
        if let Some(days) = keep {
            words += &if days == u64::MAX { " --keep forever".into() } else { format!(" --keep {days}d") };
            self.recorded_days = if is_killed { days.min(self.recorded_days) } else { days };
        }
        words += ["", " --full-every 1ms", " --full-every 30d"].choose(&mut self.random).unwrap();
        if let Some(recipient) = &self.recipient {
            words += &format!(" --encrypt-to {recipient}");
        }
        words
    }

    fn objects(&self, folder: &str) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.cluster.path().join("archive").join(folder)).into_iter().flatten();
        // The name of an unfinished upload has a `#`.
        let mut paths: Vec<_> =
            entries.flatten().map(|entry| entry.path()).filter(|path| !path.to_string_lossy().contains('#')).collect();
        paths.sort();
        paths
    }

    /// Loses or damages one of the newest objects. The last point stays, since it may be the only record of `--keep`.
    fn break_object(&mut self) {
        let folder = *["full", "log", "points"].choose(&mut self.random).unwrap();
        let age = self.random.random_range(0..3) + usize::from(folder == "points");
        let is_lost = self.random.random_bool(0.5);
        let Some(path) = self.objects(folder).into_iter().rev().nth(age) else { return };
        // A running archiver may have deleted it.
        if is_lost {
            let _ = fs::remove_file(path);
        } else if let Ok(file) = fs::File::options().write(true).open(&path) {
            file.set_len(1).unwrap();
            self.damaged.push(path);
        }
    }

    async fn forget_broken_moments(&mut self) {
        for moment in std::mem::take(&mut self.promised) {
            if self.is_restorable(moment, "all-keys").await {
                self.promised.push(moment);
            }
        }
    }

    /// Checks the moment that a run has reported, and repairs damage as the manual says.
    async fn check_report(&mut self, output: Output, identity: &str) {
        assert!(output.status.success(), "{output:?}");
        let default_revision = if self.database == "default" { self.now.revision } else { 0 };
        assert_eq!(serde_json::from_slice::<Value>(&output.stdout).unwrap()["revision"], default_revision);
        if !self.is_restorable(self.now, identity).await {
            let check = String::from_utf8(self.output("archive check archive").await.stderr).unwrap();
            let is_named =
                |path: &PathBuf| check.contains(&format!("{} is damaged", path.file_name().unwrap().display()));
            assert!(self.damaged.iter().any(is_named), "{:?} cannot be restored: {output:?} {check}", self.now);
            self.promised.retain(|moment| self.now.day - moment.day < self.recorded_days.max(DEFAULT_DAYS));
            let key = self.recipient.as_ref().map(|key| format!(" --encrypt-to {key}")).unwrap_or_default();
            let repair = self.output(&format!("archive run archive --once --full-every 1ms{key}")).await;
            assert!(self.is_restorable(self.now, identity).await, "not repaired: {repair:?}");
        }
        self.promised.retain(|moment| moment.revision != self.now.revision);
        self.promised.push(self.now);
    }

    async fn run_once(&mut self) {
        let words = self.next_run(false) + " --once";
        let output = self.output(&words).await;
        self.check_report(output, "newest-key").await;
    }

    async fn run_until(&mut self, signal: Signal) {
        let is_killed = signal == Signal::KILL;
        let words = self.next_run(is_killed);
        let mut child = self.command(&words).spawn().unwrap();
        let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
        // After its first line, it handles signals.
        lines.next_line().await.unwrap();
        for _ in 0..self.random.random_range(0..3) {
            self.insert().await;
            let field = format!("\"revision\":{},", self.now.revision);
            let has_revision = |path: &PathBuf| fs::read_to_string(path).is_ok_and(|point| point.contains(&field));
            eventually("an upload", async || self.objects("points").iter().any(has_revision).then_some(())).await;
        }
        let is_broken = self.random.random_bool(0.4);
        if is_broken {
            self.break_object();
        }
        kill_process(Pid::from_raw(child.id().unwrap() as i32).unwrap(), signal).unwrap();
        let mut output = child.wait_with_output().await.unwrap();
        while let Some(line) = lines.next_line().await.unwrap() {
            output.stderr.extend(line.bytes().chain(*b"\n"));
        }
        if is_broken {
            self.forget_broken_moments().await;
        }
        if !is_killed {
            self.check_report(output, "all-keys").await;
        }
    }

    async fn step(&mut self) {
        self.now.day += [0, 1, 9, 20].choose(&mut self.random).unwrap();
        set_day(&self.cluster, self.now.day);
        if self.random.random_bool(0.7) {
            self.insert().await;
        }
        if self.random.random_bool(0.2) && self.recipient.is_some() {
            self.change_key().await;
        }
        if self.random.random_bool(0.25) {
            self.break_object();
            self.forget_broken_moments().await;
        }
        match self.random.random_range(0..4) {
            0 => self.run_until(Signal::KILL).await,
            1 => self.run_until(Signal::TERM).await,
            _ => self.run_once().await,
        }
        for moment in &self.promised {
            assert!(self.is_restorable(*moment, "all-keys").await, "{moment:?} is gone at {:?}", self.now);
        }
    }
}

#[expect(clippy::print_stderr, reason = "a failed test shows its seed")]
async fn run(seed: u64, database: &'static str, steps: usize) {
    let Some((cluster, clock)) = start_with_clock().await else { return };
    eprintln!("SEED={seed} in {database}");
    if database != "default" {
        cluster.post(1, "/v1/databases", json!({"name": database})).await.expect(201);
    }
    let mut scenario = Scenario {
        cluster,
        database,
        clock,
        random: SmallRng::seed_from_u64(seed),
        now: Moment { day: 0, revision: 0 },
        recorded_days: DEFAULT_DAYS,
        promised: Vec::new(),
        damaged: Vec::new(),
        recipient: None,
    };
    scenario.sql("CREATE TABLE t (id INTEGER PRIMARY KEY)").await;
    if seed.is_multiple_of(2) && is_installed("age") {
        scenario.change_key().await;
    }
    scenario.run_once().await;
    for _ in 0..steps {
        scenario.step().await;
    }
}

#[tokio::test]
async fn reported_moments_stay_restorable() {
    run(1, "default", 4).await;
}

/// `SEED` is the first seed, and `SEEDS` their number.
#[tokio::test]
#[ignore = "slow"]
async fn reported_moments_stay_restorable_in_long_runs() {
    let number = |name, default: u64| std::env::var(name).ok().and_then(|text| text.parse().ok()).unwrap_or(default);
    let first = number("SEED", 2);
    for seed in first..first + number("SEEDS", 1) {
        run(seed, "default", 16).await;
        run(seed, "shop", 16).await;
    }
}
