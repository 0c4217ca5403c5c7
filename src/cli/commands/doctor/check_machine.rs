//! The checks of this machine: configuration, data directories, disk, and ports.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::net::TcpListener;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::finding::Finding;
use crate::print::bytes;
use ddb_config::{Config, ConfigError, NODES, NodeConfig, outdated_nodes};
use ddb_model::without_scheme;
use ddb_server::{Limits, find_damaged_store, inspect, least_free, most_open_files};

/// Less free space than this gives a warning.
const WARN_FREE_BYTES: u64 = 1 << 30;

/// The number of syncs to measure.
const SYNCS: usize = 16;

/// The sync latency that slows down writes, and the one that disturbs elections.
const WARN_SYNC_LATENCY: Duration = Duration::from_millis(20);
const FAIL_SYNC_LATENCY: Duration = Duration::from_millis(200);

/// The configuration of this machine; the finding says why there is none.
pub(super) fn config(explicit: Option<&Path>) -> Result<Config, Finding> {
    let name = "config";
    match Config::load_found(explicit) {
        Ok(Some(config)) => Ok(config),
        Ok(None) => Err(Finding::skip(name, "there is no ./config.json, and no other: this machine is a client")),
        Err(error @ ConfigError::Unreadable { .. }) => {
            Err(Finding::fail(name, error.to_string(), "name the file with --config or DDB_CONFIG"))
        }
        Err(error) => Err(Finding::fail(name, error.to_string(), "see: ddb help config")),
    }
}

/// Checks the nodes of the configuration; `members` are those of the cluster, by address, if it answers.
pub(super) fn nodes(config: &Config, members: &BTreeMap<u64, String>) -> Finding {
    let name = "config";
    let listed = config.shared().remove(NODES).unwrap_or_default();
    let outdated = if members.is_empty() { Vec::new() } else { outdated_nodes(&listed, members) };
    let size = if members.is_empty() { config.nodes.len() } else { members.len() };
    let nodes = if size == 1 { "1 node".into() } else { format!("{size} nodes") };
    let facts = format!("cluster {}, {nodes}", config.cluster);
    let hint = match size {
        _ if !outdated.is_empty() => {
            let facts = format!("{facts}; the file is out of date: {}", outdated.join("; "));
            return Finding::warn(name, facts, "ddb config pull writes the current members into it");
        }
        1 => "a single node has no copy: if its disk is lost, so is the data".into(),
        2 => "2 nodes stop when either fails: use 1 or 3".into(),
        _ if size.is_multiple_of(2) => {
            format!("{size} nodes survive the loss of {}, as {} nodes do: use an odd number", size / 2 - 1, size - 1)
        }
        _ => return Finding::pass(name, facts),
    };
    Finding::warn(name, facts, hint)
}

/// Checks the disk and the limit of open files; `here` says whether a node of the configuration runs, or may run, on
/// this machine.
pub(super) fn disk(config: Option<&Config>, here: bool) -> Vec<Finding> {
    let skipped =
        |why: &str| ["data", "free space", "fsync", "open files"].map(|check| Finding::skip(check, why)).into();
    let Some(config) = config else { return skipped("there is no configuration") };
    let own: Vec<&NodeConfig> = config.nodes.iter().filter(|node| directory(config, node).is_dir()).collect();
    if own.is_empty() && !here {
        return skipped("no node of the configuration runs on this machine");
    }
    let mut found: Vec<Finding> = own.iter().map(|node| data(config, node)).collect();
    let Some(place) = config.data_dir.ancestors().find(|path| path.is_dir()) else {
        return skipped("the data directory stands on no disk");
    };
    if own.is_empty() {
        found.push(Finding::pass("data", format!("{} will be made at the first start", config.data_dir.display())));
    }
    // Each node's directory may be on its own disk.
    let places: Vec<PathBuf> =
        if own.is_empty() { vec![place.into()] } else { own.iter().map(|node| directory(config, node)).collect() };
    found.extend(places.iter().map(|place| free_space(place)));
    found.extend(places.iter().map(|place| fsync(place)));
    found.extend(places.iter().filter_map(|place| blocking_reads(place)));
    found.dedup();
    found.push(open_files(config.max_connections, most_open_files()));
    found
}

/// Checks whether the limit of open files is sufficient for a node's connections.
fn open_files(connections: usize, files: u64) -> Finding {
    let name = "open files";
    let room = Limits { connections, ..Limits::default() }.within(files).connections;
    let facts = format!("a node started from here may have {files} open: room for {room} client connections");
    if room < connections {
        let hint =
            format!("max_connections is {connections}: raise the limit with LimitNOFILE in a systemd unit, or ulimit");
        return Finding::warn(name, facts, hint);
    }
    Finding::pass(name, facts)
}

pub(super) fn directory(config: &Config, node: &NodeConfig) -> PathBuf {
    config.data_dir.join(format!("node-{}", node.id))
}

fn data(config: &Config, node: &NodeConfig) -> Finding {
    let name = "data";
    let path = directory(config, node);
    let shown = path.display();
    match inspect(&path) {
        Ok(None) => Finding::pass(name, format!("{shown} is empty as yet")),
        Ok(Some(stamp)) if stamp.id != node.id || stamp.cluster != config.cluster => Finding::fail(
            name,
            format!(
                "{shown} belongs to node {} of cluster {}, and not to node {} of {}",
                stamp.id, stamp.cluster, node.id, config.cluster
            ),
            "check cluster and data_dir in the configuration: a node takes no data of another",
        ),
        Ok(Some(stamp))
            if !stamp.in_use
                && let Some(damage) = find_damaged_store(&path) =>
        {
            let hint = format!(
                "if other nodes have the data, move the directory away, start the node, and run: ddb node replace {}",
                node.id
            );
            Finding::fail(name, damage.to_string(), hint)
        }
        Ok(Some(stamp)) => {
            let used = if stamp.in_use { "in use by a running node" } else { "not in use" };
            Finding::pass(name, format!("{shown} belongs to node {}, {used}", node.id))
        }
        Err(error) => Finding::fail(
            name,
            error.to_string(),
            "run it as the user that runs the node, and check the owner of the directory",
        ),
    }
}

/// The disk space of all databases in a node's directory, whose files are sparse.
fn data_bytes(directory: &Path) -> u64 {
    let files = fs::read_dir(directory).into_iter().flatten().flatten();
    let stores = files.filter(|file| file.path().extension().is_some_and(|extension| extension == "redb"));
    stores.filter_map(|file| file.metadata().ok()).map(|file| file.blocks() * 512).sum()
}

fn free_space(place: &Path) -> Finding {
    let name = "free space";
    let shown = place.display();
    let Ok(space) = rustix::fs::statvfs(place) else {
        return Finding::fail(
            name,
            format!("cannot ask how much is free in {shown}"),
            "check that the directory can be read",
        );
    };
    let (free, all) = (space.f_bavail.saturating_mul(space.f_frsize), space.f_blocks.saturating_mul(space.f_frsize));
    let facts = format!("{} of {} free in {shown}", bytes(free), bytes(all));
    let least = least_free(all);
    let data = data_bytes(place);
    if free < least {
        let hint = format!("free some space: below {} writes are refused", bytes(least));
        Finding::fail(name, facts, hint)
    } else if free < data + least {
        let hint = format!(
            "a disk needs twice the data, here {}, to receive a snapshot or a restore: add {}",
            bytes(data),
            bytes(data + least - free)
        );
        Finding::warn(name, facts, hint)
    } else if free < WARN_FREE_BYTES {
        Finding::warn(
            name,
            facts,
            format!("free some space before it is less than {}: writes are refused then", bytes(least)),
        )
    } else {
        Finding::pass(name, facts)
    }
}

fn fsync(place: &Path) -> Finding {
    let name = "fsync";
    let shown = place.display();
    let times = match timed_syncs(place) {
        Ok(times) => times,
        Err(error) => {
            return Finding::fail(
                name,
                format!("cannot write in {shown}: {error}"),
                "run it as the user that runs the node, and check the owner of the directory",
            );
        }
    };
    let (median, worst) = (times[times.len() / 2], times[times.len() - 1]);
    let ms = |time: Duration| time.as_secs_f64() * 1e3;
    let facts = format!("median {:.2} ms, worst {:.2} ms of {SYNCS} in {shown}", ms(median), ms(worst));
    if is_memory(place) {
        let hint = "this is in memory, not on a disk: nothing there survives a loss of power; set data_dir";
        return Finding::warn(name, facts, hint);
    }
    match median {
        _ if median >= FAIL_SYNC_LATENCY => {
            Finding::fail(name, facts, "every write waits for it: use another disk, or find what else writes to it")
        }
        _ if median >= WARN_SYNC_LATENCY => {
            Finding::warn(name, facts, "every write waits for it: a faster disk makes writes faster")
        }
        _ => Finding::pass(name, facts),
    }
}

/// A warning if the system cannot tell which reads would wait. `fsync` reports a directory that cannot be written.
fn blocking_reads(place: &Path) -> Option<Finding> {
    let path = place.join(format!(".ddb-doctor-{}", std::process::id()));
    let file = File::create_new(&path).ok()?;
    fs::remove_file(&path).ok()?;
    let facts = format!("no nonblocking reads (RWF_NOWAIT) in {}", place.display());
    let hint = "reads that miss the node's cache are slower: raise memory_mb, or use ext4 or XFS on Linux";
    (!ddb_store::supports_nonblocking_reads(&file)).then(|| Finding::warn("reads", facts, hint))
}

/// The latencies of synced writes of 4 KiB, ascending.
fn timed_syncs(place: &Path) -> io::Result<Vec<Duration>> {
    let path = place.join(format!(".ddb-doctor-{}", std::process::id()));
    let mut file = File::options().write(true).create_new(true).open(&path)?;
    let timed = (0..SYNCS).map(|_| {
        let began = Instant::now();
        file.write_all(&[0; 4096])?;
        file.sync_data()?;
        Ok(began.elapsed())
    });
    let times: io::Result<Vec<Duration>> = timed.collect();
    fs::remove_file(&path)?;
    let mut times = times?;
    times.sort_unstable();
    Ok(times)
}

/// Whether a directory is in a memory file system.
fn is_memory(place: &Path) -> bool {
    const TMPFS: u64 = 0x0102_1994;
    #[cfg(target_os = "linux")]
    let found = rustix::fs::statfs(place).is_ok_and(|about| about.f_type as u64 == TMPFS);
    #[cfg(not(target_os = "linux"))]
    let found = (place, TMPFS).1 == 0;
    found
}

/// The state of a node's address on this machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Port {
    /// It belongs to this machine, and the port is free.
    Free,
    /// It belongs to this machine, and the port is in use.
    Taken,
    /// It belongs to this machine, but this user may not listen on it.
    Forbidden,
    /// It belongs to another machine, or is unknown.
    Elsewhere,
}

/// Checks whether a node could listen on an address.
pub(super) fn port(address: &str) -> Port {
    match TcpListener::bind(without_scheme(address)) {
        Ok(_) => Port::Free,
        Err(error) if error.kind() == ErrorKind::AddrInUse => Port::Taken,
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Port::Forbidden,
        Err(_) => Port::Elsewhere,
    }
}

/// The finding for a node's port; `answers` says whether a node of the cluster answers there.
pub(super) fn port_finding(node: &NodeConfig, port: Port, answers: bool) -> Finding {
    let name = "ports";
    let NodeConfig { id, address, .. } = node;
    match (port, answers) {
        (_, true) => Finding::pass(name, format!("node {id} answers at {address}")),
        (Port::Free, _) => Finding::pass(name, format!("{address} is free for node {id}, which does not run")),
        (Port::Taken, _) => Finding::fail(
            name,
            format!("another program listens at {address}"),
            format!("end it, or give node {id} another address"),
        ),
        (Port::Forbidden, _) => {
            Finding::fail(name, format!("this user may not listen at {address}"), "use a port from 1024 on")
        }
        (Port::Elsewhere, _) => Finding::warn(
            name,
            format!("node {id} does not answer at {address}"),
            "if it should run: check the machine, its firewall and the network between",
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::super::finding::Verdict;
    use super::*;

    #[test]
    fn a_port_is_free_taken_or_elsewhere() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        assert_eq!(port(&address), Port::Taken);
        drop(listener);
        assert_eq!(port(&address), Port::Free);
        assert_eq!(port("http://192.0.2.1:80"), Port::Elsewhere);
    }

    #[test]
    fn the_limit_of_open_files_is_told_where_connections_do_not_fit() {
        let found = open_files(4_096, 1_024);
        assert_eq!(found.verdict, Verdict::Warn);
        assert_eq!(found.facts, "a node started from here may have 1024 open: room for 896 client connections");
        assert_eq!(open_files(4_096, 65_536).verdict, Verdict::Pass);
    }

    #[test]
    fn the_data_is_that_of_all_databases() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["store.redb", "database-1-0.redb", "database-2-70.redb", "store.redb.new"] {
            fs::write(dir.path().join(name), vec![1; 1 << 20]).unwrap();
        }
        assert_eq!(data_bytes(dir.path()) >> 20, 3);
    }

    #[test]
    fn the_disk_is_timed_and_nothing_stays_behind() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(timed_syncs(dir.path()).unwrap().len(), SYNCS);
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
        assert_eq!(fsync(&dir.path().join("nowhere")).verdict, Verdict::Fail);
    }
}
