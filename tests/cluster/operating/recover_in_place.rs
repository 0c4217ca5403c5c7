//! Tests of `ddb recover` without room for a copy, on a mount point, and when it fails or is killed.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use super::members::{ROW, with_a_table, write_row};
use super::recover::{give, owners};
use crate::harness::{Cluster, eventually, free_addresses};
use crate::start::said;

const RECOVER: &str = "recover --id 1 --lost 2,3 --yes";

/// The contents of all files below a directory.
fn contents(path: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    if path.is_dir() {
        return fs::read_dir(path).unwrap().flat_map(|entry| contents(&entry.unwrap().path())).collect();
    }
    path.is_file().then(|| (path.into(), fs::read(path).unwrap())).into_iter().collect()
}

async fn killed_cluster() -> Cluster {
    let mut cluster = Cluster::start(3).await;
    with_a_table(&cluster).await;
    cluster.get(1, ROW).await.expect(200);
    cluster.ids().into_iter().for_each(|id| cluster.kill(id));
    cluster
}

/// Runs a command with a fail point, and returns its exit code; `None` if it was killed.
fn run_with_fault(cluster: &Cluster, words: &str, fault: &str) -> Option<i32> {
    let args: Vec<&str> = words.split(' ').collect();
    cluster.ddb(&args).env("FAILPOINTS", fault).output().unwrap().status.code()
}

#[tokio::test]
async fn dry_run_and_failed_copy_change_no_file() {
    let cluster = killed_cluster().await;
    let data = cluster.path().join("data");
    let before = contents(&data);
    assert_eq!(run_with_fault(&cluster, &format!("{RECOVER} --dry-run"), "recover-copy=return(abort)"), Some(0));
    for point in ["recover-copy=1*off->", "checkpoint-commit=", "stamp-rename=", "recover-rename="] {
        assert_eq!(run_with_fault(&cluster, RECOVER, &format!("{point}return(ENOSPC)")), Some(1), "{point}");
        assert!(contents(&data) == before, "{point}");
        assert_eq!(fs::read_dir(&data).unwrap().count(), 3, "{point}");
    }
}

#[tokio::test]
async fn linked_directory_is_recovered_at_its_target() {
    let mut cluster = killed_cluster().await;
    let target = cluster.path().join("disk");
    fs::rename(cluster.data(1), &target).unwrap();
    std::os::unix::fs::symlink(&target, cluster.data(1)).unwrap();
    assert!(cluster.type_in(RECOVER, 0).contains("disk.before-recovery-1"));
    assert_eq!(fs::read_link(cluster.data(1)).unwrap(), target);
    cluster.spawn(1);
    cluster.type_in("wait --for table=t --timeout 1m", 0);
}

#[tokio::test]
async fn full_disk_and_mount_point_need_in_place() {
    let cluster = killed_cluster().await;
    let script = format!(
        "
        source='{}'
        cp $source/config.json .
        # Stands for more data, so that the rest of the disk has room for a checkpoint.
        truncate -s 16M $source/data/node-1/padding
        size=$(du -sk --apparent-size $source/data/node-1 | cut -f1)
        for mount in small mounted/node-1; do
            export DDB_DATA_DIR=${{mount%/*}}
            mkdir -p $mount
            mount -t tmpfs -o size=$((size * 19 / 10))k none $mount
            cp -r --sparse=never $source/data/node-1 $DDB_DATA_DIR
            ddb {RECOVER} --dry-run > log 2>&1
            grep -c 'warning: .*--in-place' log
            ddb {RECOVER} 2> log || echo $?
            grep -o -e 'MiB are free' -e 'mount point' -e --in-place log
            ddb {RECOVER} --in-place -q
            ls $DDB_DATA_DIR
            mount -o remount,size=1g $mount
            ddb serve --id 1 > log 2>&1 &
            ddb wait --for table=t
            kill $!; wait $! || true
        done",
        cluster.path().display()
    );
    let Some(said) = said(&script) else { return };
    assert_eq!(said, "1\n5\nMiB are free\n--in-place\nnode-1\n1\n5\nmount point\n--in-place\nnode-1\n");
}

#[tokio::test]
async fn half_recovered_node_does_not_start() {
    let mut cluster = killed_cluster().await;
    let recover = format!("{RECOVER} --in-place");
    // Until the checkpoint, the node is still a member of its cluster.
    assert_eq!(run_with_fault(&cluster, &recover, "checkpoint-commit=return(ENOSPC)"), Some(1));
    cluster.spawn(1);
    cluster.kill(1);
    if rustix::process::geteuid().is_root() {
        give(&cluster.data(1), 65_534);
    }
    assert_eq!(run_with_fault(&cluster, &recover, "stamp-renamed=return(abort)"), None);
    assert!(cluster.type_in("serve --id 1", 1).contains("ddb recover --in-place was interrupted"));
    cluster.type_in(&recover, 0);
    assert!(owners(&cluster.data(1)).windows(2).all(|pair| pair[0] == pair[1]));
    cluster.spawn(1);
}

/// Kills `command` at each occurrence of each fail point, always from the same files, and runs it again.
async fn kill_at_each(cluster: &mut Cluster, command: &str, points: &[&str]) {
    let original = contents(&cluster.data(1));
    for point in points {
        for skipped in 0.. {
            fs::remove_dir_all(cluster.data(1)).unwrap();
            fs::create_dir_all(cluster.data(1).join("log")).unwrap();
            original.iter().for_each(|(path, bytes)| fs::write(path, bytes).unwrap());
            if let Some(code) = run_with_fault(cluster, command, &format!("{point}={skipped}*off->return(abort)")) {
                assert!(code == 0 && skipped > 0, "{point} after {skipped}: exit {code}");
                break;
            }
            cluster.type_in(command, 0);
            cluster.spawn(1);
            eventually(point, async || (cluster.get(1, ROW).await.status == 200).then_some(())).await;
            write_row(cluster, 1).await;
            cluster.kill(1);
        }
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn recovery_in_place_survives_a_kill_at_each_step() {
    let points = [
        "store-sync",
        "checkpoint-commit",
        "checkpointed",
        "log-write",
        "log-sync",
        "stamp-write",
        "stamp-rename",
        "stamp-renamed",
        "recover-unmark",
    ];
    kill_at_each(&mut killed_cluster().await, &format!("{RECOVER} --in-place"), &points).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn fork_in_place_survives_a_kill() {
    let mut cluster = killed_cluster().await;
    for (id, address) in (1..).zip(free_addresses("127.0.0.1", 3)) {
        cluster.set_address(id, format!("http://{address}"));
    }
    kill_at_each(&mut cluster, "recover --id 1 --fork --in-place --yes", &["checkpointed", "stamp-renamed"]).await;
}
