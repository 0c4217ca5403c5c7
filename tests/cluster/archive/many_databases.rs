//! Points list only the databases that have changed, and one database is replayed without the others.

use std::path::PathBuf;

use serde_json::Value;

use crate::harness::{Cluster, eventually};
use crate::shards::three_shards;

/// The files of the restore points, the oldest first, with their JSON.
fn points(cluster: &Cluster) -> Vec<(PathBuf, Value)> {
    let files = std::fs::read_dir(cluster.path().join("archive/points")).into_iter().flatten();
    let read = |path: PathBuf| Some((path.clone(), serde_json::from_slice(&std::fs::read(path).ok()?).ok()?));
    let mut points: Vec<(PathBuf, Value)> = files.filter_map(|file| read(file.unwrap().path())).collect();
    points.sort_by(|one, other| one.0.cmp(&other.0));
    points
}

fn names(manifest: &Value) -> Vec<&str> {
    manifest["point"]["databases"].as_array().into_iter().flatten().map(|own| own["name"].as_str().unwrap()).collect()
}

/// Inserts a row into `a`, archives that, and returns its revision.
async fn write_and_archive(cluster: &Cluster, id: &str) -> u64 {
    let path = format!("/db/a/v1/tables/t/rows/{id}");
    let written = cluster.request(1, "PUT", &path, Some(serde_json::json!({"data": {}}))).await;
    cluster.type_in("archive run archive --once", 0);
    written.json["revision"].as_u64().unwrap()
}

fn rows_at(cluster: &Cluster, revision: u64) -> Value {
    let command = format!("--database a archive extract archive a.ddb --at {revision} -o json");
    let header: Value = serde_json::from_str(&cluster.ok(&Vec::from_iter(command.split(' ')))).unwrap();
    header["tables"][0]["rows"].clone()
}

#[tokio::test]
async fn a_point_lists_what_has_changed_and_a_missing_one_costs_no_other_moment() {
    let cluster = Cluster::start(1).await;
    for name in ["a", "b", "c"] {
        cluster.type_in(&format!("database create {name}"), 0);
        cluster.type_in(&format!("--database {name} table create t id:int"), 0);
    }
    cluster.type_in("archive run archive --once", 0);
    let mut revisions = Vec::new();
    for id in ["1", "2", "3"] {
        revisions.push(write_and_archive(&cluster, id).await);
    }
    cluster.type_in("database drop b --yes", 0);
    cluster.type_in("archive run archive --once", 0);
    let all = points(&cluster);
    let listed = Vec::from_iter(all.iter().map(|(_, manifest)| names(manifest).join(" ")));
    assert_eq!(listed, ["a b c", "a", "a", "a", "b"]);
    let list: Value = serde_json::from_str(&cluster.ok(&["archive", "list", "archive", "-o", "json"])).unwrap();
    assert_eq!(list["databases"].to_string().replace("\"default\",", ""), r#"["a","c"]"#);
    assert_eq!(Vec::from_iter(revisions.iter().map(|revision| rows_at(&cluster, *revision))), [1, 2, 3]);

    std::fs::remove_file(&all[2].0).unwrap();
    assert_eq!(Vec::from_iter(revisions.iter().map(|revision| rows_at(&cluster, *revision))), [1, 2, 3]);
    write_and_archive(&cluster, "4").await;
    assert_eq!(names(&points(&cluster).last().unwrap().1), ["a", "b", "c"]);
}

#[tokio::test]
async fn one_database_is_extracted_without_room_for_the_others() {
    let cluster = Cluster::start(1).await;
    let fill = "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT); \
        WITH RECURSIVE n (i) AS (SELECT 1 UNION SELECT i + 1 FROM n WHERE i < 80) \
        INSERT INTO t SELECT i, hex(randomblob(50000)) FROM n";
    for name in ["large", "a"] {
        cluster.type_in(&format!("database create {name}"), 0);
    }
    cluster.ok(&["--database", "large", "sql", "--write", fill]);
    cluster.type_in("--database a table create t id:int", 0);
    write_and_archive(&cluster, "1").await;
    // No file may grow beyond 4 MB, in blocks of 512 bytes.
    let extract = |name: &str| {
        let script = format!("ulimit -f 8000; exec \"$0\" --database {name} archive extract archive - >/dev/null");
        let mut shell = std::process::Command::new("sh");
        shell.args(["-c", &script]).arg(crate::harness::ddb()).current_dir(cluster.path());
        shell.output().unwrap().status.success()
    };
    assert_eq!((extract("a"), extract("large")), (true, false));
}

#[tokio::test]
#[ignore = "slow"]
async fn each_moment_of_a_move_has_the_database_once() {
    let shards = three_shards().await;
    let main = &shards[0];
    main.type_in("database create a", 0);
    main.type_in("--database a table create t id:int", 0);
    let mut archiver = tokio::process::Command::new(crate::harness::ddb());
    archiver.args(["-q", "-e", &main.endpoints(), "archive", "run", "archive", "--interval", "1s"]);
    let _archiver = archiver.current_dir(main.path()).kill_on_drop(true).spawn().unwrap();
    let mut moves = 0;
    let has_enough_points = async || {
        moves += 1;
        main.type_in(&format!("database move a --shard {}", moves % 3), 0);
        (points(main).len() >= 5).then_some(())
    };
    eventually("the archiver has written points during moves", has_enough_points).await;
    for (_, manifest) in points(main) {
        let is_complete = manifest["difference"].is_null();
        assert!(names(&manifest) == ["a"] || !is_complete && names(&manifest).is_empty(), "{manifest}");
        assert!(is_complete || manifest["difference"]["removed"] == serde_json::json!([]), "{manifest}");
    }
    main.type_in("--database a archive extract archive a.ddb", 0);
}
