//! Files for a table that has rows already: appended, merged, or replacing those of the file that created it.

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::{Config, TestRunner};
use serde_json::json;

use crate::harness::Cluster;
use crate::scripts::{stderr_of, stdout_of};

#[tokio::test]
async fn rows_without_ids_are_appended_as_one_command() {
    let cluster = Cluster::start(1).await;
    let months = r"for m in 1 2 3; do printf 'day,n\n2024-0%s-01,%s\n2024-0%s-02,\n' $m $m $m > $m.csv; done";
    stdout_of(&cluster, &format!("{months}; ddb import t 1.csv --create"));
    for (options, code) in
        [("", 8), ("--generate-ids", 5), ("--generate-ids=feb", 2), ("--create", 5), ("3.csv --generate-ids", 2)]
    {
        let said = stderr_of(&cluster, &format!("ddb import t 2.csv {options}"), code);
        assert!(said.contains("hint: --append") && !said.contains("--on-conflict"), "{options}: {said}");
    }
    let result: serde_json::Value =
        serde_json::from_str(&stdout_of(&cluster, "ddb import t 2.csv 3.csv --append -o json")).unwrap();
    assert_eq!(result["inserted"], 4);
    assert_eq!(
        stdout_of(&cluster, "ddb search t n.gt=0 -o raw"),
        "2\t2024-01-01\t1\n4\t2024-02-01\t2\n6\t2024-03-01\t3\n"
    );
    assert_eq!(
        stdout_of(
            &cluster,
            &format!(
                "ddb undo {} --yes -q; ddb import t 3.csv --append -q; ddb search t --keys-only",
                result["revision"]
            )
        ),
        "2\n3\n8\n9\n"
    );
    let script = r"printf 'n,day\n0.5,\n' > 4.csv; ddb -q import both 1.csv 4.csv --create
        ddb search both -o raw; ddb -q import both 2.csv 3.csv 4.csv --replace-table --yes; ddb search both --count";
    assert_eq!(stdout_of(&cluster, script), "1\t2024-01-01\t1.0\n2\t2024-01-02\t\n3\t\t0.5\n5\n");

    stdout_of(&cluster, "ddb table create texts id n");
    for _ in 0..2 {
        let request = cluster.http.post(cluster.url(1, "/v1/tables/texts/import?append=true"));
        let request = request.header("idempotency-key", "once").header("content-type", "text/csv");
        assert_eq!(request.body("id,n\n,a\n,b\nz,c\n").send().await.unwrap().status(), 200);
    }
    assert_eq!(stdout_of(&cluster, "ddb search texts --columns n -o raw"), "a\nb\nc\n");
}

#[tokio::test]
async fn a_generated_id_never_costs_a_row_that_has_the_same() {
    let cluster = Cluster::start(1).await;
    let files =
        r"printf 'id,s\n1,x\n,y\n2,z\n' > mixed.csv; printf 's\nnew\n' > new.csv; printf 'id,s\n4,old\n' > old.csv";
    stdout_of(&cluster, files);
    for way in ["error", "skip", "replace", "update"] {
        let import = |files: &str| format!("ddb -q import t_{way} {files} --append --on-conflict {way}");
        stdout_of(&cluster, &format!("ddb table create t_{way} id:int s; {}", import("mixed.csv")));
        let said = stderr_of(&cluster, &import("new.csv old.csv"), 5);
        assert!(said.contains("perhaps with a generated id") && said.contains("were imported (1 row)"), "{said}");
        assert_eq!(stdout_of(&cluster, &format!("ddb search t_{way} -o raw")), "1\tx\n2\tz\n3\ty\n4\tnew\n");
    }
}

#[tokio::test]
async fn a_merge_changes_only_the_columns_of_the_file() {
    let cluster = Cluster::start(1).await;
    let script = r"ddb -q table create p id name:text:default=new price:int note; ddb -q insert p 1 name=nut price=1 note=old
        printf 'id,price,note\n1,2,\n2,3,x\n' | ddb import p - --on-conflict update -o csv --no-header | cut -d, -f3,4
        ddb search p -o raw";
    assert_eq!(stdout_of(&cluster, script), "1,1\n1\tnut\t2\t\n2\tnew\t3\tx\n");
}

#[tokio::test]
async fn a_name_that_could_mean_a_numbered_column_gets_a_warning() {
    let cluster = Cluster::start(1).await;
    cluster.pipe("import t - --create", "id,Price $,Price %\n1,2,3\n").success();
    cluster.pipe("import t -", "id,Price %\n2,4\n").success().stderr(predicates::str::contains("--map"));
}

#[tokio::test]
async fn a_name_is_not_read_into_the_column_that_a_displaced_name_has_got() {
    let cluster = Cluster::start(1).await;
    let script = r#"echo '{"Price ($)":1,"Price":2,"Price_2":3}' >prices.jsonl; ddb -q import t prices.jsonl --create
        ddb -q import t prices.jsonl --replace-table --yes; ddb search t -o raw"#;
    assert_eq!(stdout_of(&cluster, script), "1\t1\t2\t3\n");
}

/// Names that collide, or lose letters, when they become those of columns.
const NAMES: [&str; 22] = [
    "id",
    "ID",
    "Row ID",
    "Price",
    "price",
    "Price ($)",
    "Price (€)",
    "Price_2",
    "Straße",
    "Strae",
    "2019",
    "c2019",
    "الاسم",
    "名前",
    "column",
    "%",
    "a b",
    "a_b",
    "a-b",
    "ab",
    "_a",
    "Año",
];

/// The values of a column for up to three rows.
const VALUES: [[&str; 3]; 7] = [
    ["1", "2", "3"],
    ["a", "", "b c"],
    ["1.5", "2", "NA"],
    ["yes", "no", ""],
    ["007", "8", "9"],
    ["2024-01-05", "2024-02-29", ""],
    ["2024-01-05 09:30", "1,5", "\"x\""],
];

/// A file of CSV with this separator, or of JSON without one.
fn file_of(columns: &[(&str, [&str; 3])], rows: usize, separator: Option<&str>) -> String {
    let Some(separator) = separator else {
        let entry = |name: &str, value: &str| {
            format!("{}:{}", json!(name), value.parse::<i64>().map_or(json!(value), |n| json!(n)))
        };
        let object =
            |row: usize| columns.iter().map(|(name, values)| entry(name, values[row])).collect::<Vec<_>>().join(",");
        return (0..rows).map(|row| format!("{{{}}}\n", object(row))).collect();
    };
    let field =
        |text: &str| if text.contains([',', '"']) { format!("\"{}\"", text.replace('"', "\"\"")) } else { text.into() };
    let line = |row: Option<usize>| {
        let fields = columns.iter().map(|(name, values)| field(row.map_or(name, |row| values[row])));
        fields.collect::<Vec<_>>().join(separator) + "\n"
    };
    std::iter::once(None).chain((0..rows).map(Some)).map(line).collect()
}

#[tokio::test]
#[ignore = "slow"]
async fn whatever_create_imports_replace_table_imports_to_the_same_rows() {
    let (cluster, count) = (Cluster::start(1).await, std::cell::Cell::new(0));
    let names = proptest::sample::subsequence(&NAMES[..], 1..8).prop_shuffle();
    let values = proptest::collection::vec(select(&VALUES[..]), 8);
    let files = (names, values, 1..=3_usize, select(&[Some(","), Some(";"), Some("\t"), None][..]), any::<bool>());
    let cases = std::env::var("PROPTEST_CASES").map_or(60, |cases| cases.parse().unwrap());
    let mut runner = TestRunner::new(Config { cases, failure_persistence: None, ..Config::default() });
    let result = runner.run(&files, |(names, values, rows, separator, has_id)| {
        let columns: Vec<_> = names.into_iter().zip(values).collect();
        let file = file_of(&columns, rows, separator);
        std::fs::write(cluster.path().join("file"), &file).unwrap();
        let table = format!("t{}", count.replace(count.get() + 1));
        let id: &[&str] = if has_id && count.get() % 2 == 0 { &["--id", columns[0].0] } else { &[] };
        let run = |words: &[&[&str]]| cluster.ddb(&words.concat()).output().unwrap();
        prop_assume!(run(&[&["import", &table, "file", "--create"], id]).status.success());
        let created = run(&[&["export", &table]]).stdout;
        let replaced = run(&[&["import", &table, "file", "--replace-table", "--yes"], id]);
        prop_assert!(replaced.status.success(), "{file}{id:?}: {}", String::from_utf8_lossy(&replaced.stderr));
        prop_assert_eq!(String::from_utf8(run(&[&["export", &table]]).stdout), String::from_utf8(created), "{}", file);
        Ok(())
    });
    result.unwrap();
}
