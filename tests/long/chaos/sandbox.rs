//! The isolated environment of a chaos run: a network namespace per node with a bridge between them, disconnections, a
//! disk image per node, and simulated clocks.
//!
//! The whole run happens in its own namespaces (network, mounts, processes). So nothing is left behind, however it
//! ends: the kernel removes everything with the last process.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use crate::harness::{Cluster, free_addresses};

/// Set in the process inside the namespaces.
const INSIDE: &str = "DDB_CHAOS_INSIDE";
/// The size of a node's disk; a node refuses writes with less than an eighth of it left.
const DISK_MIB: u64 = 256;

/// The features that the machine supports.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sandbox {
    /// Namespaces with a bridge between the nodes.
    pub(crate) network: bool,
    /// Whether nodes can be disconnected in one or both directions, and packets dropped.
    pub(crate) cuts: bool,
    /// Whether the bandwidth of links can be limited.
    pub(crate) narrow: bool,
    /// An ext4 image for each node.
    pub(crate) disks: bool,
    /// The path of libfaketime, if it is installed.
    pub(crate) clock: Option<PathBuf>,
    /// How often each node's disk was mounted again after a power failure.
    generations: BTreeMap<u64, u64>,
}

/// Runs a program and returns its output, or its error.
pub(crate) fn run(words: &str) -> Result<String, String> {
    let mut parts = words.split_whitespace();
    let program = parts.next().ok_or("no program")?;
    let output = Command::new(program).args(parts).output().map_err(|e| format!("{program}: {e}"))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    Err(format!("{words}: {}", String::from_utf8_lossy(&output.stderr).trim()))
}

/// Runs the calling test again inside new namespaces if possible; `Some` says whether it succeeded. `None`: this process
/// has to do the work, inside or without namespaces.
pub(crate) fn enter() -> Option<bool> {
    if std::env::var_os(INSIDE).is_some() {
        return None;
    }
    let apart = "unshare --net --mount --pid --fork --kill-child --mount-proc";
    if let Err(why) = run(&format!("{apart} true")) {
        println!("no namespaces: only kills and freezes of processes on loopback are tried ({why})");
        return None;
    }
    let own = std::env::current_exe().expect("this program has a path");
    // libtest names each thread after its test. Any other name would select no test, and pass.
    let thread = std::thread::current();
    let test = thread.name().filter(|name| name.contains("::")).expect("the thread of a test");
    let mut words = apart.split_whitespace();
    let status = Command::new(words.next().expect("a word"))
        .args(words)
        .arg(own)
        .args(["--include-ignored", "--nocapture", "--exact", test])
        .env(INSIDE, "1")
        // The nodes listen on a bridge that nobody else can reach, and their clients have no logins.
        .env("DDB_INSECURE", "1")
        .status();
    Some(status.expect("runs again in namespaces").success())
}

impl Sandbox {
    /// Creates what the machine supports, and reports what it does not.
    pub(crate) fn build(size: u64) -> Sandbox {
        let mut sandbox = Sandbox::default();
        if std::env::var_os(INSIDE).is_none() {
            return sandbox;
        }
        let has = |what: &str, result: Result<(), String>| {
            if let Err(why) = &result {
                println!("{what} cannot be tried here: {why}");
            }
            result.is_ok()
        };
        sandbox.network = has("the network", network(size));
        sandbox.cuts = sandbox.network && has("cuts of the network", cuts());
        sandbox.narrow = sandbox.network && has("slow links", widen_all(size));
        sandbox.disks = has("power loss and full disks", probe_disk());
        let library = "/usr/lib/x86_64-linux-gnu/faketime/libfaketime.so.1";
        let found = Path::new(library).exists().then(|| library.into()).ok_or("libfaketime is not installed".into());
        sandbox.clock = found.clone().ok();
        has("steps of the clock", found.map(|_| ()));
        sandbox
    }

    /// The addresses of the nodes, by id; `None` for loopback.
    pub(crate) fn addresses(&self, size: u64) -> Option<Vec<String>> {
        self.network.then(|| (1..=size).map(|id| format!("10.77.0.{id}:8080")).collect())
    }

    /// An unused address on the machine that has this one.
    pub(crate) fn another_address(&self, address: &str) -> String {
        let (host, port) = address.trim_start_matches("http://").rsplit_once(':').expect("a port");
        // In a node's own namespace only the node uses ports.
        let next = || format!("{host}:{}", port.parse::<u16>().expect("a number") + 1);
        format!("http://{}", if self.network { next() } else { free_addresses(host, 1).remove(0) })
    }

    /// Makes the nodes of a cluster run in this environment.
    pub(crate) fn furnish(&self, cluster: &mut Cluster) {
        if self.network {
            cluster.before = ["nsenter", "--net=/run/netns/n{id}"].map(String::from).to_vec();
        }
        if let Some(library) = &self.clock {
            let clock = |id| cluster.path().join(format!("clock-{id}"));
            cluster.ids().into_iter().for_each(|id| fs::write(clock(id), "+0").expect("a clock"));
            cluster.before.extend(["env".into(), format!("LD_PRELOAD={}", library.display())]);
            cluster.before.push(format!("FAKETIME_TIMESTAMP_FILE={}/clock-{{id}}", cluster.path().display()));
            cluster.before.extend(["FAKETIME_CACHE_DURATION=1", "DONT_FAKE_MONOTONIC=1"].map(String::from));
        }
        for id in cluster.ids().into_iter().filter(|_| self.disks) {
            let image = self.image(cluster, id);
            format(&image).expect("a disk image");
            let data = cluster.data(id);
            mount(&image, &data).expect("a mounted image");
            cluster.mounts.push(data);
        }
    }

    fn image(&self, cluster: &Cluster, id: u64) -> PathBuf {
        let generation = self.generations.get(&id).copied().unwrap_or(0);
        cluster.path().join(format!("disk-{id}-{generation}.img"))
    }

    /// Cuts the power of these nodes at once: their processes end, and each disk keeps only synced data. The nodes stay
    /// stopped. An error says that no unsynced data was lost.
    pub(crate) fn cut_power(&mut self, cluster: &mut Cluster, ids: &[u64]) -> Result<(), String> {
        for id in ids {
            fs::write(cluster.data(*id).join("never-synced"), [7; 65_536]).map_err(|e| e.to_string())?;
        }
        for id in ids.iter().filter(|id| cluster.is_running(**id)).copied().collect::<Vec<_>>() {
            cluster.kill(id);
        }
        let old: Vec<PathBuf> = ids.iter().map(|id| self.image(cluster, *id)).collect();
        ids.iter().for_each(|id| *self.generations.entry(*id).or_default() += 1);
        for (id, old) in ids.iter().zip(&old) {
            let copy = self.image(cluster, *id);
            run(&format!("cp --sparse=always {} {}", old.display(), copy.display()))?;
        }
        let mut effect = Ok(());
        for (id, old) in ids.iter().zip(&old) {
            let data = cluster.data(*id);
            run(&format!("umount {}", data.display()))?;
            fs::remove_file(old).map_err(|e| e.to_string())?;
            mount(&self.image(cluster, *id), &data)?;
            let kept = fs::read(data.join("never-synced")).unwrap_or_default();
            if kept.len() == 65_536 && kept.iter().all(|byte| *byte == 7) {
                effect = Err(format!("the disk of node {id} kept what was never synced"));
            }
            // It may be left empty, and ext4 flushes a file that is overwritten.
            let _ = fs::remove_file(data.join("never-synced"));
        }
        effect
    }

    /// Fills a node's disk except for `left` bytes; `empty` undoes it. A further call takes what was freed since.
    pub(crate) fn fill(cluster: &Cluster, id: u64, left: u64) -> Result<(), String> {
        let data = cluster.data(id);
        let filler = data.join("filler");
        let offset = fs::metadata(&filler).map_or(0, |file| file.len());
        let attempt = || {
            run(&format!("truncate -s {offset} {}", filler.display()))?;
            let space = rustix::fs::statvfs(&data).map_err(|e| e.to_string())?;
            match (space.f_bavail * space.f_frsize).saturating_sub(left) {
                0 => Ok(()),
                size => run(&format!("fallocate -o {offset} -l {size} {}", filler.display())).map(|_| ()),
            }
        };
        // The node may take some of the space after it was measured.
        (0..4).fold(attempt(), |result, _| result.or_else(|_| attempt()))
    }

    /// Frees the space, and waits until it is available.
    pub(crate) fn empty(cluster: &Cluster, id: u64) -> Result<(), String> {
        let data = cluster.data(id);
        fs::remove_file(data.join("filler")).map_err(|e| e.to_string())?;
        run(&format!("sync -f {}", data.display())).map(|_| ())
    }

    /// Removes all of a node's files.
    pub(crate) fn wipe(cluster: &Cluster, id: u64) -> Result<(), String> {
        // The directory itself may be the root of a file system.
        run(&format!("find {} -mindepth 1 -delete", cluster.data(id).display())).map(|_| ())
    }

    /// The current number of small synced writes per second, one after the other.
    pub(crate) fn syncs_per_second(cluster: &Cluster) -> u64 {
        const ROUNDS: u32 = 40;
        let mut file = fs::File::create(cluster.data(1).join("syncs")).expect("a file");
        let began = Instant::now();
        for _ in 0..ROUNDS {
            file.write_all(&[7; 4_096]).and_then(|()| file.sync_all()).expect("a synced write");
        }
        (f64::from(ROUNDS) / began.elapsed().as_secs_f64()) as u64
    }

    /// The current latency of a small synced write in `data`.
    pub(crate) fn sync_time(data: &Path) -> Result<Duration, String> {
        let began = Instant::now();
        let file = fs::File::create(data.join("syncs"));
        let synced = file.and_then(|mut file| file.write_all(&[7; 4_096]).and_then(|()| file.sync_all()));
        synced.map(|()| began.elapsed()).map_err(|e| e.to_string())
    }

    /// Changes a node's clock by this many seconds.
    pub(crate) fn set_clock(cluster: &Cluster, id: u64, seconds: i64) {
        fs::write(cluster.path().join(format!("clock-{id}")), format!("{seconds:+}")).expect("a clock");
    }

    /// Drops all packets from node `from` to node `to`.
    pub(crate) fn cut(from: u64, to: u64) -> Result<(), String> {
        run(&format!("nft add rule bridge ddb cuts iifname v{from} oifname v{to} counter drop")).map(|_| ())
    }

    /// Drops a percentage of the packets from node `from` to node `to`.
    pub(crate) fn lose(from: u64, to: u64, percent: u64) -> Result<(), String> {
        let some = format!("numgen random mod 100 < {percent}");
        run(&format!("nft add rule bridge ddb cuts iifname v{from} oifname v{to} {some} counter drop")).map(|_| ())
    }

    /// Limits the bandwidth of a node's link in both directions, in kilobits per second. Packets queue for up to 300 ms
    /// and are dropped after that.
    pub(crate) fn narrow(id: u64, rate: u64) -> Result<(), String> {
        for (tc, device) in ends(id) {
            run(&format!("{tc} qdisc replace dev {device} root tbf rate {rate}kbit burst 3kb latency 300ms"))?;
        }
        Ok(())
    }

    /// Undoes `narrow`; returns how many packets had to wait.
    pub(crate) fn widen(id: u64) -> Result<u64, String> {
        let mut waited = 0;
        for (tc, device) in ends(id) {
            let told = run(&format!("{tc} -s qdisc show dev {device}"))?;
            let words: Vec<&str> = told.split_whitespace().collect();
            let counts =
                words.windows(2).filter(|pair| pair[0] == "overlimits").filter_map(|pair| pair[1].parse::<u64>().ok());
            waited += counts.sum::<u64>();
            run(&format!("{tc} qdisc del dev {device} root"))?;
        }
        Ok(waited)
    }

    /// Blocks all writes to a node's disk until `thaw`.
    pub(crate) fn freeze(cluster: &Cluster, id: u64) -> Result<(), String> {
        run(&format!("fsfreeze -f {}", cluster.data(id).display())).map(|_| ())
    }

    pub(crate) fn thaw(cluster: &Cluster, id: u64) -> Result<(), String> {
        run(&format!("fsfreeze -u {}", cluster.data(id).display())).map(|_| ())
    }

    /// Undoes all disconnections; returns how many packets they dropped.
    pub(crate) fn join() -> Result<u64, String> {
        let rules = run("nft list chain bridge ddb cuts")?;
        run("nft flush chain bridge ddb cuts")?;
        let words: Vec<&str> = rules.split_whitespace().collect();
        let packets =
            words.windows(2).filter(|pair| pair[0] == "packets").filter_map(|pair| pair[1].parse::<u64>().ok());
        Ok(packets.sum())
    }
}

/// Creates a bridge, and for each node a namespace with one end of a virtual cable.
fn network(size: u64) -> Result<(), String> {
    for command in [
        "mount -t tmpfs tmpfs /run",
        "ip link set lo up",
        "ip link add ddb0 type bridge",
        "ip address add 10.77.0.254/24 dev ddb0",
        "ip link set ddb0 up",
    ] {
        run(command)?;
    }
    for id in 1..=size {
        for command in [
            format!("ip netns add n{id}"),
            format!("ip link add v{id} type veth peer name eth0 netns n{id}"),
            format!("ip link set v{id} master ddb0"),
            format!("ip link set v{id} up"),
            format!("ip -n n{id} link set lo up"),
            format!("ip -n n{id} address add 10.77.0.{id}/24 dev eth0"),
            format!("ip -n n{id} link set eth0 up"),
        ] {
            run(&command)?;
        }
    }
    Ok(())
}

/// Both ends of a node's cable: the `tc` command for it, and the device.
fn ends(id: u64) -> [(String, String); 2] {
    [("tc".into(), format!("v{id}")), (format!("tc -n n{id}"), "eth0".into())]
}

/// Tests whether bandwidth can be limited.
fn widen_all(size: u64) -> Result<(), String> {
    (1..=size).try_for_each(|id| Sandbox::narrow(id, 1_000).and_then(|()| Sandbox::widen(id).map(|_| ())))
}

fn cuts() -> Result<(), String> {
    run("nft add table bridge ddb")?;
    run("nft add chain bridge ddb cuts { type filter hook forward priority 0 ; }").map(|_| ())
}

fn probe_disk() -> Result<(), String> {
    let dir = tempfile::tempdir().map_err(|e| e.to_string())?;
    let (image, at) = (dir.path().join("probe.img"), dir.path().join("probe"));
    format(&image)?;
    mount(&image, &at)?;
    run(&format!("umount {}", at.display())).map(|_| ())
}

fn format(image: &Path) -> Result<(), String> {
    run(&format!("truncate -s {DISK_MIB}M {}", image.display()))?;
    run(&format!("mkfs.ext4 -q -F -m 0 {}", image.display())).map(|_| ())
}

/// Mounts an image so that only syncs write to it.
fn mount(image: &Path, at: &Path) -> Result<(), String> {
    fs::create_dir_all(at).map_err(|e| e.to_string())?;
    run(&format!("mount -t ext4 -o loop,commit=600 {} {}", image.display(), at.display())).map(|_| ())
}
