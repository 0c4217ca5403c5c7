//! `ddb migrate` with the directories of other tools, with tables that exist already, and with histories of release
//! 0.3.

use super::migrate::write;
use super::scripts::{stderr_of, stdout_of};
use crate::harness::Cluster;

/// For each tool: its files, and the names that are recorded. `{1}` and `{2}` are forward steps, `{drop}` reverts them.
type Layout = (&'static [(&'static str, &'static str)], &'static str);

const FLYWAY: Layout = (
    &[
        ("V9__first.sql", "{1}"),
        ("U9__first.sql", "{drop}"),
        ("V10__empty.sql", ""),
        ("V10__empty.sql.conf", "executeInTransaction=false"),
        ("R__second.sql", "{2}"),
        ("beforeClean.sql", "{drop}"),
        ("afterMigrateError.sql", "{drop}"),
    ],
    "R__second.sql V10__empty.sql V9__first.sql",
);
const GOOSE: Layout = (
    &[
        (
            "00001_a.sql",
            "-- +goose Up\n-- +goose StatementBegin\n{1}\n-- +goose StatementEnd\n\n-- +goose Down\n{drop}\n",
        ),
        ("00002_b.sql", "-- +goose NO TRANSACTION\r\n-- +goose Up\r\n{2}\r\n-- +goose Down\r\n{drop}"),
        ("embed.go", "package migrations"),
    ],
    "00001_a.sql 00002_b.sql",
);
const DBMATE: Layout = (
    &[
        ("20240101090000_a.sql", "-- migrate:up\n{1}\n\n-- migrate:down\n\n"),
        ("20240102090000_b.sql", "-- migrate:up transaction:false\n{2}\n-- migrate:down transaction:false\n{drop}"),
    ],
    "20240101090000_a.sql 20240102090000_b.sql",
);
const DIESEL: Layout = (
    &[
        (".keep", ""),
        ("2024-01-01-090000_a/up.sql", "{1}"),
        ("2024-01-01-090000_a/down.sql", "{drop}"),
        ("2024-01-02-090000-0000_b/up.sql", "{2}"),
        ("2024-01-02-090000-0000_b/metadata.toml", "run_in_transaction = false"),
    ],
    "2024-01-01-090000_a/up.sql 2024-01-02-090000-0000_b/up.sql",
);
const PRISMA: Layout = (
    &[
        ("migration_lock.toml", "provider = \"sqlite\""),
        ("0_init/migration.sql", "-- CreateTable\n{1}"),
        (
            "20240102090000_b/migration.sql",
            "/*\n  Warnings:\n*/\nPRAGMA defer_foreign_keys=ON;\nPRAGMA foreign_keys=OFF;\n{2}\nPRAGMA foreign_keys=ON;\n",
        ),
    ],
    "0_init/migration.sql 20240102090000_b/migration.sql",
);
const DRIZZLE: Layout = (
    &[
        ("0000_calm_owl.sql", "{1}\n--> statement-breakpoint\n"),
        ("0001_upside_down.sql", "PRAGMA foreign_keys=OFF;--> statement-breakpoint\n{2}"),
        ("meta/_journal.json", "{}"),
        ("meta/0000_snapshot.json", "{}"),
    ],
    "0000_calm_owl.sql 0001_upside_down.sql",
);
const SQLX: Layout = (
    &[("0001_a.sql", "-- no-transaction\n{1}"), ("0002_b.up.sql", "{2}"), ("0002_b.down.sql", "{drop}")],
    "0001_a.sql 0002_b.up.sql",
);
const GOLANG_MIGRATE: Layout = (
    &[("000001_a.up.sql", "BEGIN;\n{1}\n{2}\nCOMMIT;"), ("000001_a.down.sql", "{drop}"), ("000002_b.up.sql", "")],
    "000001_a.up.sql 000002_b.up.sql",
);
const BY_HAND: Layout = (
    &[("1.9_a_up.sql", "{1}"), ("1.9_a_down.sql", "{drop}"), ("1.10_b.sql", "-- Up\n{2}\n-- Down\n{drop}")],
    "1.10_b.sql 1.9_a_up.sql",
);

const CREATE: &str = "CREATE TABLE IF NOT EXISTS steps (id INTEGER PRIMARY KEY, n INT);";
const STEPS: &str = "ddb sql 'SELECT n FROM steps ORDER BY id' -o raw";

fn step(number: u32) -> String {
    format!("{CREATE} INSERT INTO steps (n) VALUES ({number});")
}

fn write_layout(cluster: &Cluster, (files, _): Layout) {
    for (name, text) in files {
        write(
            cluster,
            name,
            &text.replace("{1}", &step(1)).replace("{2}", &step(2)).replace("{drop}", "DROP TABLE steps;"),
        );
    }
}

async fn migrate_each(layouts: &[Layout]) {
    let cluster = Cluster::start(1).await;
    for &layout in layouts {
        write_layout(&cluster, layout);
        let script = format!(
            "ddb -q sql --write '{}'; ddb -q migrate m; ddb -q migrate m --check 2>&1; {STEPS}
            ddb search ddb_migrations --keys-only --order id
            ddb -q sql --write --yes 'DROP TABLE steps; DROP TABLE ddb_migrations'; rm -r m",
            step(0)
        );
        assert_eq!(stdout_of(&cluster, &script).replace('\n', " "), format!("0 1 2 {} ", layout.1));
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn directories_of_other_tools_run_forward_only() {
    migrate_each(&[FLYWAY, GOOSE, DBMATE, DIESEL, PRISMA, DRIZZLE, SQLX, GOLANG_MIGRATE, BY_HAND]).await;
}

#[tokio::test]
async fn down_sections_and_down_files_are_skipped() {
    migrate_each(&[GOOSE, SQLX]).await;
}

#[tokio::test]
async fn a_demo_loads_a_directory_for_each_migration() {
    let cluster = Cluster::prepare(1, serde_json::json!({}));
    write_layout(&cluster, PRISMA);
    let script = format!(
        "mkdir seeds; echo '{}' > seeds/a.sql; ddb demo --nodes 1 --load m --load seeds -- {STEPS} 2>&1",
        step(3)
    );
    assert_eq!(stdout_of(&cluster, &script), "1\n2\n3\n");
}

#[tokio::test]
async fn history_of_release_0_3_goes_on_in_the_order_of_versions() {
    let cluster = Cluster::start(1).await;
    write(&cluster, "V1__a.sql", "-- Up\nSELECT 1;\n-- Down\nSELECT 2;\n");
    write(&cluster, "U1__a.sql", "SELECT 3;\n");
    // The table and the rows, as release 0.3 wrote them.
    let begin = "ddb table create ddb_migrations id:text sha256:text applied_at:timestamp state:text:not-null:default=done
        for name in $(ls m); do ddb insert ddb_migrations $name applied_at=now sha256=$(sha256sum < m/$name | cut -c-64); done
        ddb migrate m --check";
    assert_eq!(stderr_of(&cluster, begin, 0), "skipped rollback files: U1__a.sql\n");
    write(&cluster, "V2__b.sql", &step(2));
    stdout_of(&cluster, "ddb migrate m");
    write(&cluster, "V9__c.sql", &step(9));
    write(&cluster, "V10__d.sql", &step(10));
    assert_eq!(stdout_of(&cluster, &format!("ddb -q migrate m; {STEPS}")), "2\n9\n10\n");
}

#[tokio::test]
async fn a_baseline_records_files_without_running_them() {
    let cluster = Cluster::start(1).await;
    write(&cluster, "1/up.sql", "CREATE TABLE steps (id INTEGER PRIMARY KEY, n INT)");
    write(&cluster, "2/up.sql", &step(2));
    write(&cluster, "10/up.sql", &step(10));
    for before in ["ddb sql --write -f m/1/up.sql", "ddb insert ddb_migrations 1/up.sql"] {
        assert!(stderr_of(&cluster, &format!("{before}; ddb migrate m"), 5).contains("--baseline 1/up.sql"));
    }
    stderr_of(&cluster, "ddb migrate m --baseline 3", 2);
    for last in ["2", "2/up.sql", "./m/2/"] {
        assert_eq!(stdout_of(&cluster, &format!("ddb migrate m --baseline {last} --dry-run")), "1/up.sql\n2/up.sql\n");
    }
    let script = format!(
        "for _ in 1 2; do ddb -q migrate m --baseline 2; done; ddb migrate m --dry-run; ddb -q migrate m; {STEPS}"
    );
    assert_eq!(stdout_of(&cluster, &script), "10/up.sql\n10\n");
    assert!(stderr_of(&cluster, "echo >> m/1/up.sql; ddb migrate m --baseline 2", 5).contains("has changed"));
}

#[tokio::test]
async fn an_empty_directory_and_missing_files_get_warnings() {
    let cluster = Cluster::start(1).await;
    let check = "ddb -q migrate m --check";
    assert_eq!(stderr_of(&cluster, &format!("mkdir m; {check}"), 0), "warning: no migrations found in \"m\"\n");
    let said = stderr_of(&cluster, &format!("touch m/1.sql m/2.sql; ddb migrate m; rm m/1.sql; {check}"), 0);
    assert_eq!(said, "warning: applied migrations are missing from \"m\": 1.sql\n");
    let said = stderr_of(&cluster, &format!("touch m/3.sql; {check} -o json"), 5);
    assert!(said.lines().count() == 1 && said.contains("1 migration pending"), "{said}");
}
