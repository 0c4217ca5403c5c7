//! The limit of the cgroup, and the memory for the store: the setting `memory_mb`, or a share of what the process may use.

use std::path::{Path, PathBuf};

use super::Config;

const MIN_BYTES: u64 = 32 << 20;
const MAX_DEFAULT_BYTES: u64 = 1 << 30;

/// A change record or a memtable holds at most 4 GiB.
const MAX_WRITE_BYTES: u64 = 3 << 30;
/// About the memory of a node without requests.
const IDLE_BYTES: u64 = 48 << 20;
/// What a machine is assumed to have if it does not tell.
const ASSUMED_BYTES: u64 = 1 << 30;

impl Config {
    /// The memory for the store, in bytes.
    pub fn memory_bytes(&self) -> usize {
        let bytes = match self.memory_mb {
            0 => default_bytes(&read_file),
            mib => mib << 20,
        };
        usize::try_from(bytes.max(MIN_BYTES)).unwrap_or(usize::MAX)
    }

    /// The memory for a large transaction, in bytes.
    pub fn transaction_bytes(&self) -> u64 {
        match self.transaction_mb {
            0 => default_bytes(&read_file),
            mib => mib << 20,
        }
    }

    /// The memory for applying one write of any kind, in bytes.
    pub fn write_bytes(&self) -> u64 {
        write_bytes(self.transaction_mb, &read_file)
    }

    /// The lowest memory limit of this process's cgroups in bytes, and the directory of the cgroup that has it.
    pub fn cgroup_limit() -> Option<(u64, PathBuf)> {
        cgroup_limit(&read_file)
    }
}

fn read_file(path: &Path) -> Option<String> {
    std::fs::read_to_string(path).ok()
}

/// A quarter of the memory that the process may use.
fn default_bytes(read: &dyn Fn(&Path) -> Option<String>) -> u64 {
    let available = cgroup_limit(read).map_or_else(|| machine_bytes(read), |(bytes, _)| bytes);
    (available.min(resource_limit(read).unwrap_or(u64::MAX)) / 4).min(MAX_DEFAULT_BYTES)
}

/// Under a cgroup's limit the node makes room for a costly write, which can therefore have more than a quarter.
fn write_bytes(transaction_mb: u64, read: &dyn Fn(&Path) -> Option<String>) -> u64 {
    let in_cgroup = cgroup_limit(read).map(|(bytes, _)| bytes.saturating_sub(IDLE_BYTES) / 2);
    let wanted = match transaction_mb {
        0 => in_cgroup.unwrap_or_else(|| machine_bytes(read) / 4).min(resource_limit(read).unwrap_or(u64::MAX) / 4),
        mib => mib << 20,
    };
    wanted.min(in_cgroup.unwrap_or(u64::MAX)).min(MAX_WRITE_BYTES)
}

/// The lower of `ulimit -d` and `ulimit -v`, in bytes. An allocation beyond it ends the process.
fn resource_limit(read: &dyn Fn(&Path) -> Option<String>) -> Option<u64> {
    let soft_limit = |line: &str| {
        let values = line.strip_prefix("Max data size").or_else(|| line.strip_prefix("Max address space"))?;
        values.split_whitespace().next()?.parse().ok()
    };
    read(Path::new("/proc/self/limits"))?.lines().filter_map(soft_limit).min()
}

fn machine_bytes(read: &dyn Fn(&Path) -> Option<String>) -> u64 {
    let machine = read(Path::new("/proc/meminfo")).and_then(|text| {
        let kib = text.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
        kib.trim_end_matches("kB").trim().parse::<u64>().ok()?.checked_mul(1_024)
    });
    machine.unwrap_or(ASSUMED_BYTES)
}

/// Reads version 1 or 2. A limit above the machine's memory is none; of equal limits the outer one counts.
fn cgroup_limit(read: &dyn Fn(&Path) -> Option<String>) -> Option<(u64, PathBuf)> {
    let mut limits = Vec::new();
    for line in read(Path::new("/proc/self/cgroup")).unwrap_or_default().lines() {
        let (root, files, group): (&str, &[&str], &str) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            [_, "", group] => ("/sys/fs/cgroup", &["memory.max", "memory.high"], group),
            [_, "memory", group] => ("/sys/fs/cgroup/memory", &["memory.limit_in_bytes"], group),
            _ => continue,
        };
        for ancestor in Path::new(group.trim_start_matches('/')).ancestors() {
            let directory = Path::new(root).join(ancestor);
            let found = files.iter().filter_map(|file| read(&directory.join(file))?.trim().parse::<u64>().ok());
            limits.extend(found.map(|bytes| (bytes, directory.clone())));
        }
    }
    limits.into_iter().min().filter(|(bytes, _)| *bytes <= machine_bytes(read))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn default_mib(files: &[(&str, &str)]) -> u64 {
        default_bytes(&|path| files.iter().find(|(name, _)| Path::new(name) == path).map(|(_, text)| text.to_string()))
            >> 20
    }

    #[test]
    fn only_a_limit_below_the_machines_memory_counts() {
        for (limit, expected) in [("268435456", Some(256 << 20)), ("max", None), ("9223372036854771712", None)] {
            let read = |path: &Path| match path.to_str()? {
                "/proc/meminfo" => Some("MemTotal: 2097152 kB".into()),
                "/proc/self/cgroup" => Some("0::/a/b".into()),
                "/sys/fs/cgroup/a/memory.max" => Some(limit.into()),
                _ => None,
            };
            assert_eq!(cgroup_limit(&read), expected.map(|bytes| (bytes, "/sys/fs/cgroup/a".into())));
        }
    }

    #[test]
    fn default_respects_the_machine_and_every_enclosing_cgroup() {
        let machine = ("/proc/meminfo", "MemTotal:        2097152 kB\nMemFree: 1 kB\n");
        assert_eq!(default_mib(&[]), 256);
        assert_eq!(default_mib(&[machine]), 512);
        assert_eq!(default_mib(&[("/proc/meminfo", "MemTotal: 99999999 kB")]), 1_024);
        let nested = [("/sys/fs/cgroup/a/b/memory.max", "max\n"), ("/sys/fs/cgroup/a/memory.high", "536870912\n")];
        assert_eq!(default_mib(&[machine, ("/proc/self/cgroup", "0::/a/b\n"), nested[0], nested[1]]), 128);
        let container = ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "268435456\n");
        assert_eq!(default_mib(&[machine, ("/proc/self/cgroup", "5:cpu:/x\n4:memory:/docker/1\n"), container]), 64);
    }

    #[test]
    fn write_memory_follows_the_cgroup_and_the_setting() {
        for (limit, transaction_mb, expected) in
            [("268435456", 0, 104), ("268435456", 16, 16), ("268435456", 900, 104), ("max", 0, 512), ("max", 900, 900)]
        {
            let read = |path: &Path| match path.to_str()? {
                "/proc/meminfo" => Some("MemTotal: 2097152 kB".into()),
                "/proc/self/cgroup" => Some("0::/".into()),
                path => path.ends_with("memory.max").then(|| limit.into()),
            };
            assert_eq!(write_bytes(transaction_mb, &read) >> 20, expected);
        }
    }

    #[test]
    fn default_respects_ulimit() {
        for (data, address_space, expected) in
            [("unlimited", "unlimited", 1_024), ("1073741824", "unlimited", 256), ("1073741824", "536870912", 128)]
        {
            let limits = format!(
                "Max data size  {data}  unlimited  bytes\nMax stack size  8388608  unlimited  bytes\n\
                 Max address space  {address_space}  unlimited  bytes\n"
            );
            let machine = ("/proc/meminfo", "MemTotal: 99999999 kB");
            assert_eq!(default_mib(&[machine, ("/proc/self/limits", &limits)]), expected);
        }
    }
}
