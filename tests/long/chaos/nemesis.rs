//! The faults: each is applied to the running cluster, held for a while, verified to have had an effect, and undone.

use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use ddb_config::Config;
use ddb_replication::Recovery;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rustix::process::Signal;
use serde_json::Value;

use super::clients::Load;
use super::sandbox::{Sandbox, run};
use crate::harness::{Cluster, eventually};

macro_rules! nemeses {
    ($($(#[$doc:meta])* $name:ident = $text:literal,)*) => {
        /// A kind of fault.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) enum Nemesis { $($(#[$doc])* $name,)* }

        impl Nemesis {
            pub(crate) const ALL: &[Nemesis] = &[$(Nemesis::$name,)*];

            pub(crate) fn name(self) -> &'static str {
                match self { $(Nemesis::$name => $text,)* }
            }
        }
    };
}

nemeses! {
    /// `kill -9` of the leader.
    KillLeader = "kill_leader",
    KillOne = "kill_one",
    KillMajority = "kill_majority",
    KillAll = "kill_all",
    /// SIGSTOP, later SIGCONT: the node continues after the others have moved on.
    Freeze = "freeze",
    /// The leader is disconnected from all other nodes, in both directions.
    IsolateLeader = "isolate_leader",
    /// A random node is disconnected from all others, in both directions.
    IsolateOne = "isolate_one",
    /// Messages from one node to the others are lost; it still receives theirs.
    OneWay = "one_way",
    /// Two nodes are disconnected from each other; the third one reaches both.
    Bridge = "bridge",
    /// The disk of one node is full.
    FullDisk = "full_disk",
    FullDisks = "full_disks",
    /// The clock of one node jumps by up to an hour.
    ClockStep = "clock_step",
    /// Packets to and from one node, or all nodes, are lost at random.
    Loss = "loss",
    /// The leader's link has little bandwidth, so that packets queue.
    SlowLink = "slow_link",
    /// The disk of one node stalls repeatedly.
    SlowDisk = "slow_disk",
    /// All nodes lose power at once.
    PowerLoss = "power_loss",
    /// One node loses power while the others go on.
    PowerLossOne = "power_loss_one",
    /// A follower is down until it needs a snapshot, and is killed while it receives it.
    Snapshot = "snapshot",
    /// The disk of one node is lost for good, and replaced by an empty one.
    LostDisk = "lost_disk",
    /// One node is removed from the cluster, and added again with an empty disk. The leader may be killed meanwhile.
    Members = "members",
    /// One node, or all at once, get another address. The leader may be killed, or a node disconnected, meanwhile.
    Move = "move",
    /// All nodes are killed, and all disks but one are lost for good; `ddb recover` continues with that one. It ends a run,
    /// because watchers of the former cluster cannot continue.
    Recover = "recover",
}

impl Nemesis {
    pub(crate) fn is_possible(self, sandbox: &Sandbox) -> bool {
        match self {
            Nemesis::IsolateLeader | Nemesis::IsolateOne | Nemesis::OneWay | Nemesis::Bridge | Nemesis::Loss => {
                sandbox.cuts
            }
            Nemesis::SlowLink => sandbox.narrow,
            Nemesis::FullDisk | Nemesis::FullDisks | Nemesis::SlowDisk => sandbox.disks,
            Nemesis::PowerLoss | Nemesis::PowerLossOne => sandbox.disks,
            Nemesis::ClockStep => sandbox.clock.is_some(),
            _ => true,
        }
    }
}

/// The cluster under test, and its faults.
pub(crate) struct Victim {
    pub(crate) cluster: Cluster,
    pub(crate) sandbox: Sandbox,
    pub(crate) load: Arc<Load>,
    pub(crate) random: StdRng,
}

impl Victim {
    /// Applies, holds and undoes a fault. An error says that it had no effect.
    pub(crate) async fn suffer(&mut self, nemesis: Nemesis) -> Result<(), String> {
        match nemesis {
            Nemesis::KillLeader => {
                let leader = self.leader().await;
                self.kill(&[leader]).await
            }
            Nemesis::KillOne => self.kill_some(1).await,
            Nemesis::KillMajority => self.kill_some(self.cluster.nodes.len() / 2 + 1).await,
            Nemesis::KillAll => self.kill_some(self.cluster.nodes.len()).await,
            Nemesis::Freeze => self.freeze().await,
            Nemesis::IsolateLeader | Nemesis::IsolateOne | Nemesis::OneWay | Nemesis::Bridge => self.cut(nemesis).await,
            Nemesis::FullDisk => {
                let one = self.any();
                self.fill(&[one]).await
            }
            Nemesis::FullDisks => self.fill(&self.cluster.ids()).await,
            Nemesis::ClockStep => self.step_clock().await,
            Nemesis::Loss => self.lose().await,
            Nemesis::SlowLink => self.narrow().await,
            Nemesis::SlowDisk => self.slow_disk().await,
            Nemesis::PowerLoss => self.cut_power(&self.cluster.ids()).await,
            Nemesis::PowerLossOne => {
                let one = if self.random.random() { self.leader().await } else { self.any() };
                self.cut_power(&[one]).await
            }
            Nemesis::Snapshot => self.snapshot().await,
            Nemesis::LostDisk => self.lose_disk().await,
            Nemesis::Members => self.change_members().await,
            Nemesis::Move => self.move_away().await,
            Nemesis::Recover => self.recover().await,
        }
    }

    fn any(&mut self) -> u64 {
        *self.cluster.ids().choose(&mut self.random).expect("a node")
    }

    async fn leader(&self) -> u64 {
        self.cluster.leader().await
    }

    /// Waits until 200 more writes are acknowledged.
    pub(crate) async fn see_writes(&self) {
        let acknowledged = || self.load.acknowledged.load(Ordering::Relaxed);
        let target = acknowledged() + 200;
        eventually("the clients write on", async || (acknowledged() >= target).then_some(())).await;
    }

    /// Waits for the duration of a fault.
    async fn hold(&mut self) {
        let time = self.random.random_range(500..3_000);
        tokio::time::sleep(Duration::from_millis(time)).await;
    }

    /// Starts every stopped node, in random order.
    pub(crate) fn restart(&mut self) -> Result<(), String> {
        let mut ids = self.cluster.ids();
        ids.shuffle(&mut self.random);
        ids.into_iter().for_each(|id| {
            if !self.cluster.is_running(id) {
                self.cluster.spawn(id);
            }
        });
        Ok(())
    }

    async fn kill_some(&mut self, count: usize) -> Result<(), String> {
        let mut ids = self.cluster.ids();
        ids.shuffle(&mut self.random);
        self.kill(&ids[..count]).await
    }

    async fn kill(&mut self, ids: &[u64]) -> Result<(), String> {
        ids.iter().for_each(|id| self.cluster.kill(*id));
        self.hold().await;
        self.restart()
    }

    async fn freeze(&mut self) -> Result<(), String> {
        let id = if self.random.random() { self.leader().await } else { self.any() };
        self.cluster.signal(id, Signal::STOP);
        self.hold().await;
        let state = std::fs::read_to_string(format!("/proc/{}/stat", self.cluster.pid(id))).unwrap_or_default();
        self.cluster.signal(id, Signal::CONT);
        if state.contains(") T ") { Ok(()) } else { Err(format!("node {id} was not frozen: {state}")) }
    }

    async fn cut(&mut self, nemesis: Nemesis) -> Result<(), String> {
        let one = if nemesis == Nemesis::IsolateLeader { self.leader().await } else { self.any() };
        let mut others = self.cluster.ids();
        others.retain(|id| *id != one);
        if nemesis == Nemesis::Bridge {
            others.truncate(1);
        }
        for other in others {
            Sandbox::cut(one, other)?;
            if nemesis != Nemesis::OneWay {
                Sandbox::cut(other, one)?;
            }
        }
        self.hold().await;
        let stopped = Sandbox::join()?;
        if stopped > 0 { Ok(()) } else { Err("the cut stopped no packet".into()) }
    }

    async fn fill(&mut self, ids: &[u64]) -> Result<(), String> {
        const SAYS: &str = "writes are refused";
        let said = |victim: &Victim, id: u64| victim.cluster.log(id).matches(SAYS).count();
        let before: Vec<usize> = ids.iter().map(|id| said(self, *id)).collect();
        let left = if self.random.random() { 1 << 20 } else { 8 << 20 };
        ids.iter().try_for_each(|id| Sandbox::fill(&self.cluster, *id, left))?;
        for (id, before) in ids.iter().zip(before) {
            let noticed = async || (said(self, *id) > before).then_some(());
            eventually(&format!("node {id} notices that its disk is full"), noticed).await;
        }
        self.hold().await;
        ids.iter().try_for_each(|id| Sandbox::empty(&self.cluster, *id))
    }

    async fn step_clock(&mut self) -> Result<(), String> {
        let id = self.any();
        let seconds = self.random.random_range(-3_600..=3_600);
        Sandbox::set_clock(&self.cluster, id, seconds);
        self.hold().await;
        let maps = std::fs::read_to_string(format!("/proc/{}/maps", self.cluster.pid(id))).unwrap_or_default();
        if maps.contains("libfaketime") { Ok(()) } else { Err(format!("node {id} has the machine's own clock")) }
    }

    async fn cut_power(&mut self, ids: &[u64]) -> Result<(), String> {
        let effect = self.sandbox.cut_power(&mut self.cluster, ids);
        if ids.len() < self.cluster.nodes.len() {
            self.hold().await;
        }
        effect.and(self.restart())
    }

    async fn lose(&mut self) -> Result<(), String> {
        let (ids, percent) = (self.cluster.ids(), self.random.random_range(5..40));
        let one = self.random.random_bool(0.5).then(|| self.any());
        for (from, to) in ids.iter().flat_map(|from| ids.iter().map(move |to| (*from, *to))) {
            if from != to && one.is_none_or(|one| from == one || to == one) {
                Sandbox::lose(from, to, percent)?;
            }
        }
        self.hold().await;
        let stopped = Sandbox::join()?;
        if stopped > 0 { Ok(()) } else { Err("no packet was lost".into()) }
    }

    async fn narrow(&mut self) -> Result<(), String> {
        let (one, rate) = (self.leader().await, self.random.random_range(24..200));
        Sandbox::narrow(one, rate)?;
        self.hold().await;
        let waited = Sandbox::widen(one)?;
        if waited > 0 { Ok(()) } else { Err("no packet had to wait".into()) }
    }

    async fn slow_disk(&mut self) -> Result<(), String> {
        const SLOW: Duration = Duration::from_millis(50);
        let one = self.any();
        let mut slowest = Duration::ZERO;
        for _ in 0..self.random.random_range(4..12) {
            Sandbox::freeze(&self.cluster, one)?;
            let data = self.cluster.data(one);
            // On a separate thread, like the node's own syncs.
            let synced = tokio::task::spawn_blocking(move || Sandbox::sync_time(&data));
            tokio::time::sleep(Duration::from_millis(self.random.random_range(60..400))).await;
            Sandbox::thaw(&self.cluster, one)?;
            slowest = slowest.max(synced.await.map_err(|e| e.to_string())??);
        }
        if slowest >= SLOW { Ok(()) } else { Err(format!("syncs took no longer than {slowest:?}")) }
    }

    /// The log is purged only after a checkpoint, which has low priority. So the follower stays away longer each time
    /// that it catches up without a snapshot.
    async fn snapshot(&mut self) -> Result<(), String> {
        for rounds in [1, 2, 4, 8, 16, 32] {
            let leader = self.leader().await;
            let mut followers = self.cluster.ids();
            followers.retain(|id| *id != leader);
            let away = *followers.choose(&mut self.random).expect("a follower");
            self.cluster.kill(away);
            for _ in 0..rounds {
                self.see_writes().await;
            }
            let sent = |victim: &Victim| {
                let line = format!("sending {} a snapshot", victim.cluster.node(away).address);
                victim.cluster.ids().into_iter().map(|id| victim.cluster.log(id).matches(&line).count()).sum::<usize>()
            };
            let (before, installed) = (sent(self), installs(&self.cluster, away));
            self.cluster.spawn(away);
            tokio::select! {
                () = eventually("a snapshot is sent", async || (sent(self) > before).then_some(())) => {}
                () = self.catches_up(away) => {}
            }
            self.cluster.kill(away);
            self.cluster.spawn(away);
            self.catches_up(away).await;
            if installs(&self.cluster, away) > installed {
                return Ok(());
            }
            println!("         node {away} has caught up without a snapshot");
        }
        Err("no follower needed a snapshot".into())
    }

    /// Waits until a node answers a linearizable read.
    async fn catches_up(&self, id: u64) {
        let read = async || {
            self.cluster.try_request(id, "GET", "/v1/tables/t", None).await.ok().filter(|answer| answer.status == 200)
        };
        eventually(&format!("node {id} catches up"), read).await;
    }

    async fn lose_disk(&mut self) -> Result<(), String> {
        let one = if self.random.random() { self.leader().await } else { self.any() };
        self.cluster.kill(one);
        Sandbox::wipe(&self.cluster, one)?;
        self.hold().await;
        self.cluster.spawn(one);
        self.succeeds(&["node", "replace", &one.to_string(), "--timeout", "20s"]).await;
        self.gets_vote(one).await;
        Ok(())
    }

    async fn change_members(&mut self) -> Result<(), String> {
        let one = self.any();
        let id = one.to_string();
        self.succeeds(&["node", "remove", &id, "--yes", "--timeout", "20s"]).await;
        self.cluster.kill(one);
        Sandbox::wipe(&self.cluster, one)?;
        self.hold().await;
        // A node that is no member knows no leader.
        let leader = self.leader().await;
        self.cluster.spawn(one);
        if self.random.random() {
            // Whatever its outcome, the next leader either continues with it or knows nothing of it.
            self.run(&["node", "add", &id, "--timeout", "1s"]).await;
            self.cluster.kill(leader);
            self.hold().await;
            self.restart()?;
        }
        self.succeeds(&["node", "add", &id, "--timeout", "20s"]).await;
        self.gets_vote(one).await;
        Ok(())
    }

    async fn move_away(&mut self) -> Result<(), String> {
        let (leader, mut moving) = (self.leader().await, self.cluster.ids());
        if self.random.random_ratio(3, 4) {
            moving = vec![self.any()];
        }
        for id in &moving {
            self.cluster.kill(*id);
            let new = self.sandbox.another_address(&self.cluster.node(*id).address);
            self.cluster.set_address(*id, new);
        }
        self.hold().await;
        moving.iter().for_each(|id| self.cluster.spawn(*id));
        match self.random.random_range(0..3) {
            0 => self.kill(&[leader]).await?,
            1 if self.sandbox.cuts => self.cut(Nemesis::IsolateOne).await?,
            _ => {}
        }
        for id in moving {
            let noted = async || {
                let listed = self.run(&["node", "list", "-o", "json"]).await.stdout;
                let nodes: Value = serde_json::from_slice(&listed).ok()?;
                let node = nodes.as_array()?.iter().find(|node| node["id"] == id)?;
                (node["address"] == self.cluster.node(id).address).then(|| self.cluster.node(id).address.clone())
            };
            let url = eventually(&format!("ddb node list names the new address of node {id}"), noted).await;
            self.load.urls.write().unwrap_or_else(PoisonError::into_inner)[id as usize - 1] = url;
        }
        Ok(())
    }

    async fn recover(&mut self) -> Result<(), String> {
        let ids = self.cluster.ids();
        ids.iter().for_each(|id| self.cluster.kill(*id));
        let config = Config::load(Some(&self.cluster.config()), &[]).map_err(|e| e.to_string())?;
        let mut logs = Vec::new();
        for id in &ids {
            let recovery = Recovery::prepare(&config, *id).await.map_err(|e| e.to_string())?;
            logs.push((recovery.last_log_entry, *id));
        }
        // This one has every acknowledged write.
        let (_, kept) = logs.into_iter().max().ok_or("no node")?;
        let lost: Vec<String> = ids.iter().filter(|id| **id != kept).map(u64::to_string).collect();
        // The node's directory can be the root of a file system, which cannot be replaced, so a copy is recovered.
        let (data, copy) = (self.cluster.data(kept), self.cluster.path().join("recovered"));
        let recovered = copy.join(format!("node-{kept}"));
        std::fs::create_dir(&copy).map_err(|e| e.to_string())?;
        run(&format!("cp -a {} {}", data.display(), recovered.display()))?;
        let (id, dir) = (kept.to_string(), copy.to_string_lossy());
        let output = self.run(&["recover", "--id", &id, "--lost", &lost.join(","), "--data-dir", &dir, "--yes"]).await;
        if !output.status.success() {
            return Err(String::from_utf8_lossy(&output.stderr).into_owned());
        }
        ids.iter().try_for_each(|id| Sandbox::wipe(&self.cluster, *id))?;
        run(&format!("cp -a {}/. {}", recovered.display(), data.display()))?;
        self.restart()?;
        let lost: Vec<&str> = lost.iter().map(String::as_str).collect();
        self.succeeds(&[&["node", "add"][..], &lost, &["--timeout", "20s"]].concat()).await;
        for id in ids {
            self.gets_vote(id).await;
        }
        Ok(())
    }

    async fn run(&self, args: &[&str]) -> std::process::Output {
        let mut command = self.cluster.ddb(args);
        tokio::task::spawn_blocking(move || command.output()).await.expect("waited").expect("ddb runs")
    }

    /// Repeats a command until it has had its effect: until the others have recovered from the previous fault, there may
    /// be no leader or no majority.
    async fn succeeds(&self, args: &[&str]) {
        let done = async || {
            let output = self.run(args).await;
            let said = String::from_utf8_lossy(&output.stderr);
            // An earlier attempt may have had the effect, although its answer was lost.
            let before = ["is a member already", "the cluster has no node"].iter().any(|words| said.contains(words));
            (output.status.success() || before).then_some(())
        };
        eventually(&format!("ddb {}", args.join(" ")), done).await;
    }

    async fn gets_vote(&self, one: u64) {
        let votes = async || {
            let nodes = self.cluster.try_request(one, "GET", "/v1/nodes", None).await.ok()?.json;
            let own = nodes.as_array()?.iter().find(|node| node["id"] == one)?;
            (own["member"] == "voter").then_some(())
        };
        eventually(&format!("node {one} knows that it has a vote"), votes).await;
    }
}

/// The number of snapshots that a node has installed.
pub(crate) fn installs(cluster: &Cluster, id: u64) -> usize {
    cluster.log(id).matches("installed a snapshot").count()
}
