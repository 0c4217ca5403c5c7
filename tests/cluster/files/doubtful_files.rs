//! Files that can be misread: each gives the right rows, a warning that survives `--quiet`, or a refusal.

use crate::harness::Cluster;
use crate::scripts::{Script, stdout_of};

/// Imports a file into a new table with these columns, or one that it creates. Returns stderr and the rows.
fn import(cluster: &Cluster, file: &str, columns: &str, options: &str, code: i32) -> (String, String) {
    std::fs::write(cluster.path().join("file"), file).unwrap();
    let table = format!("t{:x}", crc32fast::hash([file, columns, options].concat().as_bytes()));
    let create = if columns.is_empty() {
        "--create".into()
    } else {
        stdout_of(cluster, &format!("ddb -q table create {table} {columns}"))
    };
    let script = format!(
        "ddb -q import {table} file {create} {options} || code=$?; ddb search {table} -o raw 2> /dev/null || :; exit ${{code-0}}"
    );
    let (rows, said) = Script::start(cluster, &script).finish(code);
    (said, rows.replace('\t', "|").replace('\n', " ").trim_end().into())
}

#[tokio::test]
async fn all_pages_and_all_rows_are_imported_without_a_warning() {
    let cluster = Cluster::start(1).await;
    for (file, columns, options, rows) in [
        (
            "{\"items\":[{\"id\":1}],\"next\":\"}\"}\n{\"n\":[],\"items\":[]}{\"items\":[{\"id\":2}]}",
            "",
            "--from items",
            "1 2",
        ),
        (
            "{\"data\":{\"items\":[{\"id\":1}],\"x\":{}}}\n{\"data\":{\"items\":[{\"id\":2}]}}",
            "",
            "--from data.items",
            "1 2",
        ),
        ("{\"data\":{\"items\":[{\"id\":1}]},\"data.items\":[{\"id\":2}]}", "", "--from data.items", "2"),
        ("[{\"id\":1}]\n[]\n[{\"id\":2}]\n", "", "", "1 2"),
        ("item,code\nnut,1\n,2\nbolt,3\n", "id:int item", "--ignore-extra --append", "1|nut 2| 3|bolt"),
        ("id\tt\n1\t\"Night\n2\t12\"\n", "", "--quote none", "1|\"Night 2|12\""),
        (
            "id,a,b,phone\n1,yes,TRUE,+1.5551234560\n2,No,true,+4930123456\n",
            "",
            "",
            "1|true|true|+1.5551234560 2|false|true|+4930123456",
        ),
        ("id\tn\n1\t1.000\n2\t2.5\n", "", "", "1|1.0 2|2.5"),
        ("id,land,python\n1,NO,3.1\n2,NO,3.10\n", "", "", "1|NO|3.1 2|NO|3.10"),
        ("id;stock\n1;1.250\n", "", "--decimal ,", "1|1250"),
        ("word\na\n\nb\n\n", "", "--null ''", "2|a 3| 4|b"),
        ("word\na\nword\n", "", "--skip-lines 1 --columns word", "2|a 3|word"),
        ("[Date],[Amount]\nx,5\n", "", "--format csv", "2|x|5"),
        ("id,2019,2020\n1,5,6\n", "", "", "1|5|6"),
        ("id,2024-01-31,2024-02-29\n1,5,6\n", "", "", "1|5|6"),
        ("id,n\n1,1e23\n", "id n:float", "", "1|1e+23"),
    ] {
        assert_eq!(import(&cluster, file, columns, options, 0), (String::new(), rows.into()), "{file}");
    }
}

#[tokio::test]
async fn what_may_be_misread_gets_a_warning() {
    let cluster = Cluster::start(1).await;
    for (file, columns, warning, rows) in [
        ("id\tt\n1\t\"a\n2\tb\"\n3\tc\n", "", "the quote in line 2", "1|a 2|b 3|c"),
        ("rent,\"1,200.00\"\npay,\"2,500.00\"\n", "", "line 1 was read as the header", "2|pay|2,500.00"),
        ("id;amount\n1;+50,75\n2;-3,20\n", "", "--type amount:float", "1|+50,75 2|-3,20"),
        ("Who,,Sum\nid,name,net\n", "", "--skip-lines", "2|id|name|net"),
        ("id,fee\n1,$1.50\n", "", "column fee has amounts", "1|$1.50"),
        ("id,Price (€),Price ($)\n1,2,3\n", "id Price Price_2", "only the order", "1|2|3"),
    ] {
        let (said, found) = import(&cluster, file, columns, "", 0);
        // An amount with a comma also stays text.
        let count = 1 + usize::from(rows.contains("2,500.00"));
        assert!(
            said.starts_with("warning: ") && said.contains(warning) && said.lines().count() == count,
            "{file}: {said}"
        );
        assert_eq!(found, rows);
    }
}

#[tokio::test]
async fn what_would_be_misread_is_refused() {
    let cluster = Cluster::start(1).await;
    let replace = "--ignore-extra --replace-table --yes";
    for (file, columns, options, cause) in [
        ("{\"items\":[{\"id\":1}]", "", "--from items", "cut off"),
        ("{\"items\":[{\"id\":1}]}\n{\"ite", "id", "--from items --replace-table", "cut off"),
        ("{\"items\":[{\"id\":1}]}\n{\"message\":\"slow down\"}", "", "--from items", "this page has no array"),
        ("[{\"id\":1}]\n[{\"id\":2}", "", "", "cut off"),
        ("id,n\n1,9007199254740993.0\n", "id n:float", "", "a float would keep it as 9007199254740992"),
        ("3/4/24,3/4/24,rent\n3/5/24,3/6/24,pay\n", "", "", "line 1 looks like a row"),
        ("id,from,to\n1,Leeds,York\nid,to,from\n2,Hull,Bath\n", "", "", "line 3: it repeats the header"),
        ("{\"message\":\"rate limit exceeded\"}", "item", replace, "no column of the file matches"),
        ("message\nrate limit exceeded\n", "item", replace, "no column of the file matches"),
        ("id\tstock\n1\t12.000\n2\t950\n", "id stock:int", "", "--decimal , reads it as 12000"),
        ("id;price;stock\n1;2,50;1.200\n", "", "", "\"1.200\" in column \"stock\" is ambiguous"),
        ("id;stock\n1;1,200\n", "", "", "--decimal . reads it as 1200"),
        ("word\na\n\nb\n", "", "", "hint: --null ''"),
        ("word\na\nword\n", "", "", "hint: --skip-lines 1 --columns word"),
        ("[Date],[Amount]\nx,5\n", "", "", "--format csv"),
        ("id,n\n1,NA\n", "id n:int", replace, "hint: --null NA"),
    ] {
        let (said, rows) = import(&cluster, file, columns, options, 8);
        assert!(said.contains(cause) && rows.is_empty(), "{file}: {said}{rows}");
    }
}

#[tokio::test]
async fn an_exponent_is_a_number_beside_fractions_and_else_a_code() {
    let cluster = Cluster::start(1).await;
    cluster.ddb(&["import", "t", "-", "--create"]).write_stdin("id,a,b\n1,1e3,1e3\n2,999.5,7\n").assert().success();
    assert_eq!(
        cluster.get(1, "/v1/tables/t/rows/1").await.json["data"],
        serde_json::json!({"id": 1, "a": 1000.0, "b": "1e3"})
    );
}
