//! Real limits for nodes: a cgroup with 256 MiB, and small disks.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::harness::{Cluster, remark};

const LIMIT_BYTES: usize = 256 << 20;

/// A new cgroup below the one of this process.
pub(crate) struct Cgroup(PathBuf);

impl Cgroup {
    /// Makes the nodes that start from now on run in a new cgroup.
    pub(crate) fn around(cluster: &mut Cluster) -> Option<Cgroup> {
        let Some(cgroup) = Cgroup::create() else {
            remark("\nnot tried: no cgroup with a memory limit can be made here");
            return None;
        };
        let enter = format!("echo $$ > '{}/cgroup.procs' && exec \"$0\" \"$@\"", cgroup.0.display());
        (cluster.before, cluster.log_level) = (vec!["sh".into(), "-c".into(), enter], "info");
        Some(cgroup)
    }

    pub(crate) fn set_limit(&self, mib: usize) {
        let files = ["memory.limit_in_bytes", "memory.max"].map(|file| self.0.join(file));
        let file = files.iter().find(|file| file.exists()).expect("a limit");
        fs::write(file, (mib << 20).to_string()).expect("a new limit");
    }

    fn create() -> Option<Cgroup> {
        let groups = fs::read_to_string("/proc/self/cgroup").ok()?;
        let own = |marker| groups.lines().find_map(|line| Some(line.split_once(marker)?.1));
        let (root, own, [memory, swap]) = match own(":memory:/") {
            Some(own) => ("/sys/fs/cgroup/memory", own, ["memory.limit_in_bytes", "memory.swappiness"]),
            None => ("/sys/fs/cgroup", own("0::/")?, ["memory.max", "memory.swap.max"]),
        };
        let cgroup = Cgroup(Path::new(root).join(own).join(format!("ddb-test-{}", rand::random::<u32>())));
        fs::create_dir(&cgroup.0).ok()?;
        let set = |file, value: usize| {
            fs::File::options().write(true).open(cgroup.0.join(file))?.write_all(value.to_string().as_bytes())
        };
        // A kernel without swap has no such file.
        let _ = set(swap, 0);
        set(memory, LIMIT_BYTES).is_ok().then_some(cgroup)
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        let _ = fs::remove_dir(&self.0);
    }
}

/// Gives a node a disk of its own. A `tmpfs` would count as its memory.
pub(crate) fn mount_disk(cluster: &mut Cluster, id: u64, mib: u64) -> Option<()> {
    mount(
        cluster,
        id,
        &format!("truncate -s {mib}M {id}.img && mkfs.ext4 -q -F -m 0 -b 4096 {id}.img && mount -o loop {id}.img"),
    )
}

pub(crate) fn mount_btrfs(cluster: &mut Cluster, id: u64, mib: u64) -> Option<()> {
    mount(cluster, id, &format!("truncate -s {mib}M {id}.img && mkfs.btrfs -q {id}.img && mount -o loop {id}.img"))
}

pub(crate) fn mount_tmpfs(cluster: &mut Cluster, id: u64, mib: u64) -> Option<()> {
    mount(cluster, id, &format!("mount -t tmpfs -o size={mib}M tmpfs"))
}

/// Runs commands, the last of which takes the node's directory.
fn mount(cluster: &mut Cluster, id: u64, commands: &str) -> Option<()> {
    let script = format!("mkdir -p \"$0\" && {commands} \"$0\"");
    let output = Command::new("sh").args(["-c", &script]).arg(cluster.data(id)).current_dir(cluster.path()).output();
    if !output.is_ok_and(|output| output.status.success()) {
        remark("\nnot tried: small disks need root, loop mounts and the tools of their file system");
        return None;
    }
    cluster.mounts.push(cluster.data(id));
    Some(())
}

/// Fills the disk of a node with another file, until this much is free.
pub(crate) fn leave_free(cluster: &Cluster, id: u64, mib: u64) {
    let filler = fs::File::create(cluster.data(id).join("filler")).expect("a file");
    filler.sync_all().expect("a sync");
    let space = rustix::fs::fstatvfs(&filler).expect("the free space");
    let bytes = (space.f_bavail * space.f_frsize).saturating_sub(mib << 20).max(1);
    rustix::fs::fallocate(&filler, rustix::fs::FallocateFlags::empty(), 0, bytes).expect("space");
}
