//! The memory for the store: the setting `memory_mb`, or a share of what the process may use.

use std::path::Path;

use super::Config;

const MIN_BYTES: u64 = 32 << 20;
const MAX_DEFAULT_BYTES: u64 = 1 << 30;

/// What a machine is assumed to have if it does not tell.
const ASSUMED_BYTES: u64 = 1 << 30;

impl Config {
    /// The memory for the store, in bytes.
    pub fn memory_bytes(&self) -> usize {
        let bytes = match self.memory_mb {
            0 => default_bytes(&|path| std::fs::read_to_string(path).ok()),
            mib => mib << 20,
        };
        usize::try_from(bytes.max(MIN_BYTES)).unwrap_or(usize::MAX)
    }
}

/// A quarter of the least of the machine's memory and the limits of the process's cgroups, in version 1 or 2.
fn default_bytes(read: &dyn Fn(&Path) -> Option<String>) -> u64 {
    let machine = read(Path::new("/proc/meminfo")).and_then(|text| {
        let kib = text.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
        kib.trim_end_matches("kB").trim().parse::<u64>().ok()?.checked_mul(1_024)
    });
    let mut least = machine.unwrap_or(ASSUMED_BYTES);
    for line in read(Path::new("/proc/self/cgroup")).unwrap_or_default().lines() {
        let (root, files, group): (&str, &[&str], &str) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            [_, "", group] => ("/sys/fs/cgroup", &["memory.max", "memory.high"], group),
            [_, "memory", group] => ("/sys/fs/cgroup/memory", &["memory.limit_in_bytes"], group),
            _ => continue,
        };
        for ancestor in Path::new(group.trim_start_matches('/')).ancestors() {
            let limits = files.iter().filter_map(|file| read(&Path::new(root).join(ancestor).join(file)));
            least = limits.filter_map(|limit| limit.trim().parse().ok()).fold(least, u64::min);
        }
    }
    (least / 4).min(MAX_DEFAULT_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn default_mib(files: &[(&str, &str)]) -> u64 {
        default_bytes(&|path| files.iter().find(|(name, _)| Path::new(name) == path).map(|(_, text)| text.to_string()))
            >> 20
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
}
