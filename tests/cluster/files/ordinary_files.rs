//! Files as other programs write them give the same rows as a clean file.

use super::files::{ANN, BOB, Case, rows};
use crate::harness::Cluster;
use crate::start::check;

const TAKEN: [Case; 26] = [
    ("id name", b"id;name\n1;Ann\n", "", &[ANN]),
    ("id name", b"id\tname\n1\tAnn\n", "", &[ANN]),
    ("id name", b"sep=,\nid,name\n1,Ann\n", "", &[ANN]),
    ("id name", b"\xef\xbb\xbf{\"id\":\"1\",\"name\":\"Ann\"}\n", "", &[ANN]),
    ("id name", b"[\n  {\"id\":\"1\",\"name\":\"Ann\"},\n  {\"id\":\"2\",\"name\":\"Bob\"}\n]\n", "", &[ANN, BOB]),
    ("id name", b"{\n  \"id\": \"1\",\n  \"name\": \"Ann\"\n}\n", "", &[ANN]),
    ("id name", b"id,name\r1,Ann\r2,Bob\r", "", &[ANN, BOB]),
    ("id name", b"id,name\n1, \"Ann\"\n2, \"Bob\"\n", "", &[ANN, BOB]),
    ("id name", b"id, name\n1, Ann\n2, \"Bob\"\n", "", &[ANN, BOB]),
    ("id name", b"id,name\r\r\n1,Ann\r\r\n2,Bob\r\r\n", "", &[ANN, BOB]),
    ("id name", b"\xef\xbb\xbfid,name\n1,Ann\n\xef\xbb\xbfid,name\n2,Bob\n", "", &[ANN, BOB]),
    ("id name", b"id,name\n1,Ann\nid,name\n2,Bob\n\x1a", "", &[ANN, BOB]),
    ("id name", b"id,name\r\n1,Ann\r\n2,Bob\x1a", "", &[ANN, BOB]),
    ("id name", b"id,name\n1,Ann\nid,name \n", "", &[ANN, r#"{"id":"id","name":"name "}"#]),
    ("id name", b",id,name\n0,1,Ann\n1,2,Bob\n", "", &[ANN, BOB]),
    ("id name", b"1,Ann\n2,Bob\n", " --columns id,name", &[ANN, BOB]),
    ("id name", b"Sales\n\nID,Name,Remarks\n1,Ann,x\n", " --skip-lines 1 --ignore-extra", &[ANN]),
    ("id name", b"id,Vorname\n1,Ann\n", " --map Vorname=name", &[ANN]),
    ("id name", b"id,name\n1,Jos\xe9\n", " --encoding windows-1252", &[r#"{"id":"1","name":"José"}"#]),
    ("id name", b"id,name\n1,\"5\\\" pipe\"\n", " --escape \\", &[r#"{"id":"1","name":"5\" pipe"}"#]),
    ("id a b", b"id,a,b\n1,\\N,NULL\n", " --null NULL", &[r#"{"id":"1","a":null,"b":null}"#]),
    ("id:int n:float", b"id;n\n007;12,50\n8;\"\"\n", "", &[r#"{"id":7,"n":12.5}"#, r#"{"id":8,"n":null}"#]),
    (
        "id ok:bool n:int",
        b"id,ok,n\n1,TRUE,3.0\n2,no,\n",
        "",
        &[r#"{"id":"1","ok":true,"n":3}"#, r#"{"id":"2","ok":false,"n":null}"#],
    ),
    (
        "id at:timestamp",
        b"id,at\n1,2024-03-05 09:30:00\n2,2001-02-03\n",
        "",
        &[r#"{"id":"1","at":"2024-03-05T09:30:00Z"}"#, r#"{"id":"2","at":"2001-02-03T00:00:00Z"}"#],
    ),
    (
        "id at:timestamp",
        b"id,at\n1,05/03/2024 09:30\n",
        " --dates %d/%m/%Y",
        &[r#"{"id":"1","at":"2024-03-05T09:30:00Z"}"#],
    ),
    (
        "id born:date",
        b"id,born\n1,2001-02-03\n2,2001-02-04 00:00:00\n3,5.2.2001\n",
        " --dates %d.%m.%Y",
        &[
            r#"{"id":"1","born":"2001-02-03"}"#,
            r#"{"id":"2","born":"2001-02-04"}"#,
            r#"{"id":"3","born":"2001-02-05"}"#,
        ],
    ),
];

async fn import_each(cases: impl IntoIterator<Item = Case>) {
    let cluster = Cluster::start(1).await;
    for (columns, file, options, wanted) in cases {
        cluster.pipe(&format!("table create t {columns}"), "").success();
        let done = cluster.pipe(&format!("import t -{options}"), file).success();
        assert_eq!(rows(&cluster, "t"), wanted, "{:?}{options}\n{done}", String::from_utf8_lossy(file));
        cluster.pipe("table drop t --yes", "").success();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn an_ordinary_file_gives_the_rows_of_a_clean_one() {
    import_each(TAKEN).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sample_of_ordinary_files_is_imported() {
    import_each(TAKEN.into_iter().step_by(5)).await;
}

#[tokio::test]
async fn a_date_format_also_applies_to_texts_that_look_like_iso_dates() {
    let cluster = Cluster::start(1).await;
    let transcript = "lines id,day,at 1,2026-03-02,2026-03-02 2,2026-13-02,2026-13-02T10:00:00Z > days.csv
        ddb table create own id:int day:date at:timestamp
        sql 'PRAGMA sqlite_types = EXACT; CREATE TABLE app (id INTEGER PRIMARY KEY, day DATE, at DATETIME)'
        ddb import own days.csv --dates %Y-%d-%m
        ddb insert app 9 day=2020-01-01 at='2020-01-01 09:00:00'
        ddb import app days.csv --dates %Y-%d-%m; ddb delete app 9
        rows 'SELECT day, date(at) FROM own' => 2026-02-03,2026-02-03 2026-02-13,2026-02-13
        rows 'SELECT day, date(at) FROM app' => 2026-02-03,2026-02-03 2026-02-13,2026-02-13";
    check(&cluster, "", transcript);
}
