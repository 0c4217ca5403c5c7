//! Law L12: every kind of write, on tables that make it costly, succeeds or is refused, and ends no node.

use std::collections::BTreeSet;
use std::time::Instant;

use ddb_model::{RestoreStep, ShardStep, Write};
use serde_json::json;

use super::repeat;
use super::resources::{Cgroup, mount_disk};
use crate::harness::{Cluster, eventually, remark};

/// A table `t` whose rows together cost more than one write may under a limit of 256 MiB.
struct Shape {
    name: &'static str,
    /// Further columns of `t`, and further statements.
    columns: String,
    statements: String,
    rows: usize,
    /// The length of column `s`.
    text_bytes: usize,
}

fn shapes() -> [Shape; 7] {
    let shape = |name, columns: &str, statements: &str, rows, text_bytes| Shape {
        name,
        columns: columns.into(),
        statements: statements.into(),
        rows,
        text_bytes,
    };
    let wide = format!("b TEXT DEFAULT '{}'", "x".repeat(150_000));
    let child = |key: &str| format!("CREATE TABLE child (id INTEGER PRIMARY KEY {key}, {wide});");
    let triggers = "CREATE TRIGGER i AFTER INSERT ON t BEGIN INSERT OR REPLACE INTO child (id) VALUES (new.id); END;
        CREATE TRIGGER d AFTER DELETE ON t BEGIN DELETE FROM child WHERE id = old.id; END;";
    [
        shape("generated columns", ", g TEXT AS (replace(replace(s, 'x', s), 'x', s))", "", 140, 100),
        shape("wide rows", "", "", 7_000, 20_000),
        shape("narrow rows", "", "", 400_000, 1),
        shape("defaults", &format!(", {wide}"), "", 1_000, 1),
        shape(
            "indexes",
            &repeat(", c# INT", 100, ""),
            &repeat("CREATE INDEX i# ON t (n, s, c#);", 100, ""),
            1_100,
            500,
        ),
        shape("cascades", "", &child("REFERENCES t ON DELETE CASCADE"), 1_000, 1),
        shape("triggers", "", &(child("") + triggers), 1_000, 1),
    ]
}

/// The kind of a write whose cost can exceed its size. `Run::all_kinds` has to send each.
fn costly_kind(write: &Write) -> Option<&'static str> {
    Some(match write {
        Write::Continue { write, .. } => return costly_kind(write),
        Write::Put { .. } => "put",
        Write::InsertNew { .. } => "insert",
        Write::Delete { .. } => "delete",
        Write::PutRows { .. } => "import",
        Write::AppendRows { .. } => "append",
        Write::Transaction { .. } => "transaction",
        Write::ChangeRows { .. } => "change",
        Write::TakeRows { .. } => "take",
        Write::Revert { .. } => "undo",
        Write::KeyedTransaction { .. } => "transaction by key",
        Write::Expire { .. } => "expire",
        Write::Script(_) | Write::CheckedScript { .. } | Write::TakeNext { .. } | Write::Step(_) => "script",
        Write::AlterTable { .. } | Write::Define(_) => "alter",
        Write::BuildIndex { .. } => "index",
        Write::FitRows { .. } => "retype",
        Write::Restore(RestoreStep::Rows { .. }) => "restore",
        Write::Shard(ShardStep::Copy(_)) => "move",
        // These store their input, or a schema.
        Write::CreateTable { .. }
        | Write::CreateExpiring { .. }
        | Write::CreateKeyless { .. }
        | Write::CreateIndex { .. }
        | Write::StagePiece { .. }
        | Write::ReserveIds { .. }
        | Write::RaiseEdition { .. }
        | Write::SetMembers { .. }
        | Write::LimitHistory(_)
        | Write::Archive(_)
        | Write::Database(_)
        | Write::FenceAttempt(_)
        | Write::Access(_)
        | Write::Restore(_)
        | Write::Shard(_)
        | Write::Undrop(_) => return None,
        // These leave their rows to garbage collection.
        Write::DropTable { .. }
        | Write::DropIndex { .. }
        | Write::PurgeTable { .. }
        | Write::PurgeRetained { .. }
        | Write::TrimHistory { .. } => return None,
        #[cfg(feature = "next-edition")]
        Write::Truncate { .. } => return None,
    })
}

const COSTLY_KINDS: usize = 17;

/// Two shards of one node each.
struct Run {
    shards: [Cluster; 2],
    _cgroups: Vec<Cgroup>,
    /// Whether the disks are too small for the rows and their history.
    is_disk_small: bool,
    /// Whether the last command that needed space was refused for a full disk.
    is_disk_full: bool,
}

impl Run {
    /// With the size of a disk, the nodes have such disks and 256 MiB.
    async fn start(disk_mib: Option<u64>) -> Option<Run> {
        let (mut shards, mut cgroups) = ([0, 1].map(|shard| Cluster::prepare(1, json!({"shard": shard}))), Vec::new());
        for (cluster, id) in shards.iter_mut().zip([1, 101]) {
            if let Some(mib) = disk_mib {
                cgroups.push(Cgroup::around(cluster)?);
                mount_disk(cluster, id, mib)?;
            }
            cluster.spawn(id);
            cluster.leader().await;
        }
        Some(Run {
            shards,
            _cgroups: cgroups,
            is_disk_small: disk_mib.is_some_and(|mib| mib < 1_024),
            is_disk_full: false,
        })
    }

    /// Runs a command whose arguments are separated by spaces, except for SQL. `None` if it is refused for its cost.
    fn try_run(&mut self, command: &str) -> Option<String> {
        let words = command
            .strip_prefix("sql ")
            .map_or(command.split(' ').collect(), |sql| vec!["sql", "--write", "--yes", sql]);
        let needs_space = !["delete", "sql DELETE", "txn -f deletes", "status", "history", "backup"]
            .iter()
            .any(|start| command.starts_with(start));
        // On a full disk, such a command would retry until its timeout.
        let timeout = match self.is_disk_small {
            true if self.is_disk_full && needs_space => "3s",
            true => "20s",
            false => "5m",
        };
        let output = self.shards[0].ddb(&words).args(["--timeout", timeout, "-o", "json"]).output().unwrap();
        assert_eq!([self.shards[0].ended(1), self.shards[1].ended(101)], [None; 2], "{command}");
        let error = String::from_utf8_lossy(&output.stderr);
        if needs_space {
            self.is_disk_full = error.contains("disk_full");
        }
        let is_refused = error.contains("too_large") || self.is_disk_small && !error.contains("internal");
        assert!(output.status.success() || is_refused, "{command}: {error}");
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into())
    }

    /// Runs a command that works in batches, and so needs only disk space.
    fn batches(&mut self, command: &str) {
        assert!(self.try_run(command).is_some() || self.is_disk_small, "{command} was refused");
    }

    /// Runs a command, and undoes it unless it is refused. The rows are then as before.
    fn with_undo(&mut self, command: &str) -> bool {
        let (before, output) = (self.totals(), self.try_run(command));
        let mut is_undone = true;
        if output.is_some() {
            let status: serde_json::Value = serde_json::from_str(&self.try_run("status").unwrap()).unwrap();
            is_undone = self.try_run(&format!("undo {} --yes", status["revision"])).is_some();
        }
        assert!(self.is_disk_small || is_undone && self.totals() == before, "{command}");
        output.is_some()
    }

    fn totals(&self) -> String {
        let mut query =
            self.shards[0].ddb(&["sql", "--timeout", "1m", "-o", "raw", "SELECT count(*) || ' ' || total(n) FROM t"]);
        String::from_utf8_lossy(&query.assert().success().get_output().stdout).trim().into()
    }

    fn save(&self, name: &str, text: &str) {
        std::fs::write(self.shards[0].path().join(name), text).unwrap();
    }

    async fn all_kinds(&mut self, Shape { name, columns, statements, rows, text_bytes }: &Shape) {
        let table = format!(
            "PRAGMA sqlite_types = OFF; CREATE TABLE t (id INTEGER PRIMARY KEY, n INT, due TIMESTAMP, s TEXT{columns}); {statements}"
        );
        super::sql(&self.shards[0], &table, json!([]), "19s").await.expect(200);
        let line = format!("1,2001-01-01T00:00:00Z,{}\n", "x".repeat(*text_bytes));
        self.save("rows.csv", &format!("n,due,s\n{}", line.repeat(*rows)));
        self.save("ids.csv", &format!("id\n{}", repeat("#\n", *rows, "")));
        self.save("deletes", &repeat(r#"{"delete":{"table":"t","row_id":#}}"#, 1_000.min(*rows), "\n"));
        self.batches("import t rows.csv --append");
        assert!(self.is_disk_small || self.totals() == format!("{rows} {rows}.0"));
        self.batches(&format!(
            "import {} ids.csv --on-conflict update",
            if *name == "cascades" { "child" } else { "t" }
        ));
        for atomic in [
            "insert t --generate-id s=x",
            "update t 1 n=2",
            "delete t 1",
            "txn -f deletes",
            "delete t --where n=1 --limit 1000",
            "sql DELETE FROM t WHERE n = 1",
            "sql UPDATE OR IGNORE t SET n = 2",
            "sql INSERT INTO t (n, s) SELECT n, s FROM t",
        ] {
            self.with_undo(atomic);
        }
        let updates: Vec<_> = (1..=1_000.min(*rows))
            .map(|key| json!({"update": {"table": "t", "row_id": key, "data": {"n": 1}}}))
            .collect();
        let by_key =
            self.shards[0].post(1, "/v1/transactions?key=true&timeout=19s", json!({"operations": updates})).await;
        assert!(matches!(by_key.status, 200 | 413) || self.is_disk_small && by_key.status != 500, "{}", by_key.text);
        assert!(self.with_undo("delete t --where n=1 --yes") || self.is_disk_small);
        let (before, cluster) = (self.totals(), &mut self.shards[0]);
        cluster.kill(1);
        cluster.spawn(1);
        cluster.leader().await;
        assert_eq!(self.totals(), before);
        self.batches("history t");
        let (other, tables) = (self.shards[1].endpoints(), if statements.contains("child") { "t child" } else { "t" });
        for command in [
            "table index t add s",
            "table alter t type n float",
            "backup all.ddb",
            "restore all.ddb --replace --yes",
            &format!("shard add 1 {other}"),
            &format!("table move {tables} --shards 1 --yes"),
        ] {
            self.batches(command);
        }
        assert_eq!(self.totals(), before);
        self.batches("table alter t ttl due --yes");
        let mut left = before;
        while !self.is_disk_small && left != "0 0.0" {
            left = eventually("more rows expire", async || Some(self.totals()).filter(|now| *now != left)).await;
        }
        for (cluster, id) in self.shards.iter().zip([1, 101]) {
            assert!(!cluster.log(id).contains("cannot checkpoint"), "{name}");
        }
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn cost_test_sends_every_costly_kind_of_write() {
    let (mut run, [_, plain, ..]) = (Run::start(None).await.unwrap(), shapes());
    run.all_kinds(&Shape { rows: 1_100, text_bytes: 1, ..plain }).await;
    let mut kinds = BTreeSet::new();
    for (cluster, id) in run.shards.iter_mut().zip([1, 101]) {
        cluster.kill(id);
        let log = ddb_replication::Replay::open(&ddb_disk::RealDisk::new(&cluster.data(id))).await.unwrap();
        kinds.extend(log.writes().iter().flatten().filter_map(costly_kind));
    }
    assert_eq!(kinds.len(), COSTLY_KINDS, "{kinds:?}");
}

#[tokio::main(flavor = "current_thread")]
async fn check(shape: &Shape, disk_mib: u64) {
    let began = Instant::now();
    let Some(mut run) = Run::start(Some(disk_mib)).await else { return };
    run.all_kinds(shape).await;
    remark(&format!("{} on a disk of {disk_mib} MiB: {:.0?}", shape.name, began.elapsed()));
}

#[test]
#[ignore = "make memory-limit"]
fn no_write_ends_a_node() {
    let (only, shapes) = (std::env::var("SHAPES").ok(), shapes());
    std::thread::scope(|scope| {
        for shape in shapes.iter().filter(|shape| only.as_ref().is_none_or(|only| only.contains(shape.name))) {
            // Commands on a full disk mostly wait for their timeouts.
            scope.spawn(|| check(shape, 400));
            check(shape, 8_192);
        }
    });
}
