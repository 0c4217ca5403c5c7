//! Watchers of a chaos run: each follows the changes of the table from the beginning, loses its connection every now and
//! then, and continues at another node. In the end each must have every change, once and in order.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::clients::Load;
use crate::check::Outcome;
use crate::harness::Cluster;

/// How many watchers there are; the first one is slow.
pub(crate) const WATCHERS: u64 = 6;
/// How long a node may take to begin its answer.
const ANSWER: Duration = Duration::from_secs(2);
/// How long the slow watcher rests after each line while the clients write. Its backlog grows with the speed of the
/// machine, so it reads that without resting.
const SLOW: Duration = Duration::from_millis(5);

pub(crate) struct Watcher {
    load: Arc<Load>,
    id: u64,
    random: StdRng,
    /// All changes up to this revision were read.
    position: u64,
    /// The lines with changes.
    told: Vec<String>,
    /// How often it continued after a lost connection.
    resumed: u64,
    wrong: Option<String>,
    /// If the table moves: the revisions that it has skipped after a 410.
    gaps: Option<Vec<RangeInclusive<u64>>>,
}

impl Watcher {
    pub(crate) fn new(load: &Arc<Load>, id: u64, seed: u64) -> Watcher {
        let random = StdRng::seed_from_u64(seed.wrapping_mul(1_000).wrapping_add(500 + id));
        Watcher { load: load.clone(), id, random, position: 0, told: Vec::new(), resumed: 0, wrong: None, gaps: None }
    }

    /// One that goes on where the history begins if it has missed a move.
    pub(crate) fn of_moves(load: &Arc<Load>, id: u64, seed: u64) -> Watcher {
        Watcher { gaps: Some(Vec::new()), ..Watcher::new(load, id, seed) }
    }

    /// Runs until it is told to stop.
    pub(crate) async fn run(mut self) -> Watcher {
        while !self.load.stop.load(Ordering::Relaxed) && self.wrong.is_none() {
            let until = Instant::now() + Duration::from_millis(self.random.random_range(500..5_000));
            if self.follow("", until).await.is_none() {
                sleep(Duration::from_millis(20)).await;
            }
        }
        self
    }

    /// Reads from any node until the time is over or the connection is lost; `None` if the node did not answer.
    async fn follow(&mut self, more: &str, until: Instant) -> Option<()> {
        let node = self.random.random_range(1..=self.load.nodes());
        let url = format!("{}/v1/tables/t/changes?since={}{more}", self.load.url(node), self.position);
        let mut response = timeout(ANSWER, self.load.http.get(url).send()).await.ok()?.ok()?;
        match response.status().as_u16() {
            200 => {}
            // Also from a node whose full disk has kept it behind.
            429 | 503 | 504 | 507 => return None,
            410 if let Some(gaps) = &mut self.gaps => {
                let oldest = serde_json::from_slice::<Value>(&response.bytes().await.ok()?).ok()?["oldest"].as_u64()?;
                gaps.push(self.position + 1..=oldest);
                self.position = oldest;
                return Some(());
            }
            status => {
                let body = response.text().await.unwrap_or_default();
                self.wrong = Some(format!("after revision {} node {node} says {status}: {body}", self.position));
                return None;
            }
        }
        self.resumed += u64::from(!self.told.is_empty());
        let mut read: Vec<u8> = Vec::new();
        while let Ok(Ok(Some(piece))) = timeout_at(until, response.chunk()).await {
            read.extend_from_slice(&piece);
            while let Some(end) = read.iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = read.drain(..=end).collect();
                if !self.take(String::from_utf8_lossy(&line).trim_end().into()) || Instant::now() >= until {
                    return Some(());
                }
                if self.id == 1 && !self.load.stop.load(Ordering::Relaxed) {
                    sleep(SLOW).await;
                }
            }
        }
        Some(())
    }

    /// Takes a line; false for the last one of a stream that cannot go on.
    fn take(&mut self, line: String) -> bool {
        let record: Value = serde_json::from_str(&line).unwrap_or_default();
        let Some(revision) = record["revision"].as_u64() else { return false };
        let is_bookmark = record["changes"] == json!([]);
        if revision < self.position || (!is_bookmark && revision == self.position) {
            self.wrong = Some(format!("after revision {} it got {line}", self.position));
            return false;
        }
        self.position = revision;
        if !is_bookmark {
            self.told.push(line);
        }
        true
    }
}

/// Lets all watchers read to the end, and compares what they were told with each other and with the acknowledged
/// writes.
pub(crate) async fn judge(cluster: &Cluster, load: &Load, watchers: Vec<Watcher>) -> Result<(), String> {
    let leader = cluster.leader().await;
    let read = async |since| cluster.get(leader, &format!("/v1/tables/t/changes?since={since}&follow=false")).await;
    // While a disk is short of space, the leader drops old changes.
    let first = read(0).await;
    let oldest = if first.status == 410 { first.json["oldest"].as_u64().expect("a revision") } else { 0 };
    let whole = if oldest > 0 { read(oldest).await } else { first }.expect(200).text;
    let whole: Vec<&str> = whole.lines().filter(|line| !line.ends_with("\"changes\":[]}")).collect();
    let mut resumed = 0;
    for mut watcher in watchers {
        watcher.told.retain(|line| revision(line) > Some(oldest));
        let until = Instant::now() + Duration::from_secs(30);
        while watcher.told.len() < whole.len() && watcher.wrong.is_none() && Instant::now() < until {
            watcher.follow("&follow=false", until).await;
        }
        let name = format!("watcher {}", watcher.id);
        if let Some(wrong) = watcher.wrong {
            return Err(format!("{name}: {wrong}"));
        }
        if let Some(at) = (0..whole.len()).find(|at| watcher.told.get(*at).map(String::as_str) != Some(whole[*at])) {
            let told = watcher.told.get(at).map_or("nothing", String::as_str);
            return Err(format!("{name} was told {told}, and not {}", whole[at]));
        }
        resumed += watcher.resumed;
    }
    let revisions: BTreeSet<u64> = whole.iter().filter_map(|line| revision(line)).collect();
    let history = load.history.lock().unwrap_or_else(PoisonError::into_inner);
    let missing = history.iter().find_map(|entry| match entry.outcome {
        Outcome::Wrote { revision } if revision > oldest && !revisions.contains(&revision) => Some(revision),
        _ => None,
    });
    println!("{WATCHERS} watchers were told all of {} changes, and resumed {resumed} times", whole.len());
    match missing {
        Some(revision) => Err(format!("the feed lacks the acknowledged revision {revision}")),
        None if resumed == 0 => Err("no watcher ever resumed".into()),
        None => Ok(()),
    }
}

/// Lets watchers of a table that has moved read to the end. Each must have every acknowledged write, except in gaps that end
/// at a move. `moves` has for each a revision that is not below its commit.
pub(crate) async fn judge_moved(load: &Load, watchers: Vec<Watcher>, moves: &[u64]) -> Result<(), String> {
    let written: Vec<u64> = (load.history.lock().unwrap_or_else(PoisonError::into_inner).iter())
        .filter_map(|entry| if let Outcome::Wrote { revision } = entry.outcome { Some(revision) } else { None })
        .collect();
    for mut watcher in watchers {
        let until = Instant::now() + Duration::from_secs(30);
        while written.iter().any(|own| *own > watcher.position) && watcher.wrong.is_none() && Instant::now() < until {
            watcher.follow("&follow=false", until).await;
        }
        let (name, gaps) = (format!("watcher {}", watcher.id), watcher.gaps.unwrap_or_default());
        let told: BTreeSet<u64> = watcher.told.iter().filter_map(|line| revision(line)).collect();
        let missing = written.iter().find(|own| !told.contains(own) && !gaps.iter().any(|gap| gap.contains(own)));
        // Only main commits a move, and the clients write to no other table.
        let is_move =
            |end: &u64| end.is_multiple_of(16) && !written.contains(end) && moves.iter().any(|own| own >= end);
        println!("{name} was told {} changes, and got 410 {} times", told.len(), gaps.len());
        match (watcher.wrong, missing, gaps.iter().find(|gap| gap.is_empty() || !is_move(gap.end()))) {
            (Some(wrong), ..) => return Err(format!("{name}: {wrong}")),
            (_, Some(revision), _) => return Err(format!("{name} lacks the acknowledged revision {revision}")),
            (.., Some(gap)) => return Err(format!("{name} had to skip {gap:?} without a move")),
            _ if told.is_empty() => return Err(format!("{name} was told nothing")),
            _ => {}
        }
    }
    Ok(())
}

fn revision(line: &str) -> Option<u64> {
    serde_json::from_str::<Value>(line).ok()?["revision"].as_u64()
}
