//! Patterns of databases: in rights, in their list, and in the commands that run in many.

use std::fs;

use serde_json::{Value, json};

use super::{commit, create, drop_database, value};
use crate::harness::Cluster;
use crate::security::PASSWORD;

#[tokio::test]
async fn a_migration_goes_on_after_a_failure_and_finishes_when_it_is_run_again() {
    let cluster = Cluster::start(1).await;
    create(&cluster, &["c-1", "c-2", "c-3", "c-dropped", "other"]).await;
    drop_database(&cluster, "c-dropped").await.expect(200);
    commit(&cluster, "c-2", "CREATE TABLE t (taken)").await;
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("1_t.sql"), "CREATE TABLE t (v); INSERT INTO t VALUES (7);").unwrap();
    let migrate = |more: &[&str], exit| {
        cluster.run(&[&["migrate", directory.path().to_str().unwrap(), "--databases", "c-%"], more].concat(), exit)
    };
    let pending = migrate(&["--check", "-o", "table"], 5).0;
    assert_eq!(pending, "c-1: 1_t.sql\nc-2: 1_t.sql\nc-3: 1_t.sql\n3 pending, 0 current, 0 failed\n");
    let (stdout, stderr) = migrate(&["-o", "table"], 5);
    assert!(
        stdout.contains("c-3: applied 1_t.sql") && stdout.ends_with("2 migrated, 0 current, 1 failed\n"),
        "{stdout}"
    );
    assert!(stderr.starts_with("error: database \"c-2\": "), "{stderr}");
    commit(&cluster, "c-2", "DROP TABLE t").await;
    let rows: Vec<Value> = serde_json::from_str(&migrate(&["-o", "json"], 0).0).unwrap();
    assert_eq!(Vec::from_iter(rows.iter().map(|row| [&row["database"], &row["state"]])), [["c-2", "applied"]]);
    migrate(&["--check"], 0);
    migrate(&["--database", "other"], 2);
    let second = directory.path().join("2_u.sql");
    fs::write(&second, "CREATE TABLE u (v);").unwrap();
    migrate(&[], 0);
    fs::remove_file(second).unwrap();
    let warnings = migrate(&[], 0).1;
    assert!(
        warnings.contains("database \"c-1\": applied") && warnings.contains("2 other databases: applied"),
        "{warnings}"
    );
    assert_eq!(value(&cluster, 1, "other", "SELECT count(*) FROM sqlite_master").await, 0);
}

#[tokio::test]
async fn a_query_gives_one_result_and_names_the_databases_that_fail() {
    let cluster = Cluster::start(1).await;
    create(&cluster, &["c-b", "c-a", "c-c", "c-d"]).await;
    for (database, column) in [("c-a", "v"), ("c-b", "w"), ("c-d", "v")] {
        commit(&cluster, database, &format!("CREATE TABLE t ({column}); INSERT INTO t VALUES ('{database}')")).await;
    }
    let query = |pattern, more: &[&str], exit| {
        cluster.run(&[&["sql", "-o", "csv", "--databases", pattern], more].concat(), exit)
    };
    let (stdout, stderr) = query("c-%", &["SELECT * FROM t"], 5);
    assert_eq!(stdout, "database,v\nc-a,c-a\nc-d,c-d\n\n\"error: these rows are incomplete\n");
    assert!(stderr.contains("\"c-b\": its columns are w, and not v") && stderr.contains("\"c-c\": "), "{stderr}");
    query("d%", &["SELECT 1"], 4);
    query("c-%", &["--at", "1", "SELECT 1"], 2);
    query("c-%", &["SELECT 1 AS database"], 2);
    assert!(query("c-%", &["--write", "DELETE FROM t"], 2).1.contains("ddb migrate"));
    assert_eq!(cluster.ok(&["database", "list", "c-a%", "--keys-only"]), "c-a\n");
}

#[tokio::test]
async fn each_job_can_do_its_work_and_nothing_else() {
    let cluster = Cluster::start(1).await;
    create(&cluster, &["template", "secret"]).await;
    commit(&cluster, "template", "CREATE TABLE t (v); INSERT INTO t VALUES (7)").await;
    let root = json!({"rights": ["admin"], "password": PASSWORD});
    cluster.request(1, "PUT", "/v1/users/root", Some(root)).await.expect(201);
    let token = |user: &str, rights: &str| {
        cluster.type_in(&format!("user create {user} {rights} --no-password"), 0);
        cluster.ok(&["token", "create", "t", &format!("as:{user}"), "--user", user]).trim().to_string()
    };
    let signup = token("signup", "c-%/create template/backup");
    let (app, job) = (token("app", "c-%/write"), token("job", "pr-%/create pr-%/admin template/backup"));
    fs::write(cluster.path().join("password"), PASSWORD).unwrap();
    cluster.type_in("login root --password-file password", 0);
    cluster.type_in("auth on --yes", 0);
    for (token, command, exit) in [
        (&signup, "database create c-1 --from template", 0),
        (&signup, "database create c-1 --from template --if-not-exists", 0),
        (&signup, "database create c-2 --from secret", 9),
        (&signup, "database create c-2 --from missing", 9),
        (&signup, "database create c-2 --from c-1", 9),
        (&signup, "database create c-2 --from default", 9),
        (&signup, "database create other", 9),
        (&signup, "--database c-1 table list", 9),
        (&signup, "database drop c-1 --yes", 9),
        (&app, "--database c-1 get t 1", 0),
        (&app, "sql --databases c-% VALUES(1)", 0),
        (&app, "sql --databases c% VALUES(1)", 9),
        (&app, "--database template table list", 9),
        (&app, "database create c-3", 9),
        (&job, "database create pr-1 --from template --expires 2d", 0),
        (&job, "database drop c-1 --yes", 9),
        (&job, "database drop pr-1 --yes", 0),
        (&job, "database purge pr-1 --yes", 0),
        (&job, "database create pr-1", 0),
    ] {
        let output = cluster.ddb(&Vec::from_iter(command.split(' '))).env("DDB_TOKEN", token).output().unwrap();
        assert_eq!(output.status.code(), Some(exit), "{command}: {}", String::from_utf8_lossy(&output.stderr));
    }
}
