//! Tests of the data directory.

use super::*;

fn open(data_dir: &Path, cluster: &str, id: u64) -> Result<Directory, DirectoryError> {
    Directory::open(&World::default(), data_dir, cluster, id)
}

#[test]
fn a_directory_is_locked_and_keeps_to_its_node_and_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let first = open(dir.path(), "demo", 1).unwrap();
    assert!(matches!(open(dir.path(), "demo", 1), Err(DirectoryError::Locked(_))));
    let inspected = |in_use| Some(Inspected { cluster: "demo".into(), id: 1, in_use, alone: true });
    assert_eq!(inspect(&dir.path().join("node-1")).unwrap(), inspected(true));
    assert_eq!(inspect(dir.path()).unwrap(), None);
    let instance = first.instance().to_string();
    drop(first);
    assert_eq!(inspect(&dir.path().join("node-1")).unwrap(), inspected(false));
    assert_eq!(open(dir.path(), "demo", 1).unwrap().instance(), instance);
    assert!(matches!(open(dir.path(), "other", 1), Err(DirectoryError::Foreign { .. })));
    fs::rename(dir.path().join("node-1"), dir.path().join("node-2")).unwrap();
    assert!(matches!(open(dir.path(), "demo", 2), Err(DirectoryError::Foreign { id: 1, .. })));
}

#[test]
fn a_directory_that_needs_a_newer_edition_is_refused_and_left_alone() {
    let dir = tempfile::tempdir().unwrap();
    let first = open(dir.path(), "demo", 1).unwrap();
    let stamp = || fs::read_to_string(dir.path().join("node-1/node.json")).unwrap();
    assert!(!stamp().contains("edition"), "release 0.1 can open it");
    first.raise_edition(2).unwrap();
    first.raise_edition(1).unwrap();
    drop(first);
    assert_eq!(open(dir.path(), "demo", 1).unwrap().edition(), 2);
    let written = stamp();
    let older = World { edition: Some(1), ..World::default() };
    let refused = Directory::open(&older, dir.path(), "demo", 1).map(|_| ()).unwrap_err();
    assert!(matches!(refused, DirectoryError::Newer { edition: 2, known: 1, .. }), "{refused}");
    // Any unknown field of a newer release.
    fs::write(dir.path().join("node-1/node.json"), written.replace("\"edition\": 2", "\"edition\": 99, \"new\": 1"))
        .unwrap();
    let refused = open(dir.path(), "demo", 1).map(|_| ()).unwrap_err().to_string();
    let release = concat!("ddb ", env!("CARGO_PKG_VERSION"));
    assert!(refused.ends_with(&format!("start {release} or a later release")), "{refused}");
    assert!(inspect(&dir.path().join("node-1")).is_err());
}

#[test]
fn a_directory_keeps_since_when_an_upgrade_is_under_way() {
    let dir = tempfile::tempdir().unwrap();
    assert_eq!(open(dir.path(), "demo", 1).unwrap().outdated_since(1, 500), 500);
    let again = open(dir.path(), "demo", 1).unwrap();
    assert_eq!([(1, 900), (2, 1_000), (2, 1_100)].map(|(of, now)| again.outdated_since(of, now)), [500, 1_000, 1_000]);
}

#[test]
fn every_directory_that_gets_a_new_name_is_synced() {
    let dir = tempfile::tempdir().unwrap();
    let (var, data) = (dir.path().join("var"), dir.path().join("var/data"));
    let node = data.join("node-1");
    assert_eq!(naming(&node), [data.as_path(), &var, dir.path()]);
    make(&node).unwrap();
    assert_eq!(naming(&node), [data.as_path()]);
}

#[test]
fn a_peer_that_cannot_be_written_down_is_met_later() {
    let disk = ddb_disk::SimDisk::new();
    let world = World { disk: Some(Arc::new(disk.clone())), ..World::default() };
    let directory = Directory::open(&world, Path::new("none"), "demo", 1).unwrap();
    disk.set_lacks_descriptors(true);
    assert!(directory.know_peer(2, "a").is_err());
    assert!(!directory.has_met());
    disk.set_lacks_descriptors(false);
    assert!(directory.know_peer(2, "a").unwrap());
    assert!(!directory.know_peer(2, "b").unwrap());
}

#[test]
fn a_peer_is_known_by_its_first_instance_also_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let first = open(dir.path(), "demo", 1).unwrap();
    assert!(first.know_peer(2, "a").unwrap());
    drop(first);
    let again = open(dir.path(), "demo", 1).unwrap();
    assert!(again.know_peer(2, "a").unwrap());
    assert!(!again.know_peer(2, "b").unwrap());
}
