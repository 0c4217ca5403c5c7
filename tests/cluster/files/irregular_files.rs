//! Imports of short lines, repeated and missing names, unfit ids, new columns, and pipes that stay open.

use std::io::Write as _;
use std::process::{Command, Stdio};

use crate::harness::{Cluster, eventually};
use crate::scripts::at_home;

/// Imports a text with these arguments, and returns the output.
#[track_caller]
fn import(cluster: &Cluster, text: &str, arguments: &str, code: i32) -> String {
    std::fs::write(cluster.path().join("file"), text).expect("a file");
    cluster.type_in(&format!("import {arguments} file"), code)
}

#[tokio::test]
async fn short_lines_are_padded_on_request() {
    let cluster = Cluster::start(1).await;
    let text = "id,b,c\n1,2,3\n\n4,5\r\n6";
    assert!(import(&cluster, text, "t --create", 8).contains("--pad"));
    import(&cluster, text, "t --create --pad", 0);
    import(&cluster, "7,8,9,10\n", "t --pad --columns id,b,c", 8);
    import(&cluster, "7,8\n", "t --pad --columns id,b,c", 0);
    let request = cluster.http.post(cluster.url(1, "/v1/tables/t/import?format=auto&pad=true"));
    assert_eq!(request.header("content-type", "text/csv").body("id,b\n9\n").send().await.unwrap().status(), 200);
    assert_eq!(cluster.csv("t"), "id,b,c\n1,2,3\n4,5,\n6,,\n7,8,\n9,,\n");
    import(&cluster, "id, b, c\n1, 2\n", "u --create --pad", 0);
    assert_eq!(cluster.csv("u"), "id,b,c\n1,2,\n");
}

#[tokio::test]
async fn repeated_and_missing_names_are_numbered() {
    let cluster = Cluster::start(1).await;
    let cases = [
        ("id,a,a,a\n1,2,3,4\n", "", "id,a,a_2,a_3\n1,2,3,4\n"),
        ("id,x,x,x_2\n1,2,3,4\n", "", "id,x,x_3,x_2\n1,2,3,4\n"),
        ("id,A b,A b\n1,2,3\n", " --map ab=x --map ab=y", "id,x,y\n1,2,3\n"),
        (",id,,b,,\n0,1,x,2,z,\n", "", "id,column_3,b,column_5\n1,x,2,z\n"),
        ("id,,b,\n1,x,2,z\n", " --map =p --map column_4=q", "id,p,b,q\n1,x,2,z\n"),
        ("id,,column_2\n1,x,2\n", "", "id,column_2_2,column_2\n1,x,2\n"),
        ("id,,b\n1,x,2\n", " --ignore-extra", "id,b\n1,2\n"),
    ];
    for (index, (text, options, wanted)) in cases.into_iter().enumerate() {
        // The file also fits the table that was created from it.
        for _ in 0..2 {
            import(&cluster, text, &format!("t{index} --create --on-conflict replace{options}"), 0);
            assert_eq!(cluster.csv(&format!("t{index}")), wanted);
        }
    }
    import(&cluster, ",Report,,\nid,a,b,c\n1,2,3,4\n", "title --create", 8);
}

#[tokio::test]
async fn an_unfit_document_id_is_an_ordinary_column() {
    let cluster = Cluster::start(1).await;
    let text = r#"{"_id":{"$oid":"a1"},"n":5}"#;
    assert!(import(&cluster, text, "t --create -q", 0).contains("becomes column id_"));
    import(&cluster, text, "t --append", 0);
    assert_eq!(cluster.type_in("get t 2 -o jsonl", 0), "{\"id\":2,\"id_\":{\"$oid\":\"a1\"},\"n\":5}\n");
    for (text, arguments, wanted) in [
        (r#"{"_id":[1],"id":7}"#, "a", "id_,id\n[1],7\n"),
        ("_id,n\nx,1\nx,2\n", "b", "id,id_,n\n2,x,1\n3,x,2\n"),
        ("_id,n\nx,1\nx,2\n", "c --on-conflict skip", "id,n\nx,1\n"),
        ("_id,n\nx,1\n", "d", "id,n\nx,1\n"),
    ] {
        import(&cluster, text, &format!("{arguments} --create"), 0);
        assert_eq!(cluster.csv(&arguments[..1]), wanted);
    }
}

#[tokio::test]
async fn missing_columns_are_added_on_request() {
    let cluster = Cluster::start(1).await;
    import(&cluster, "id,first_name\n1,Ann\n", "t --create --add-columns", 0);
    let text = "ID,First Name,Unit Price,zip\n2,Bob,1.5,123\n";
    assert!(import(&cluster, text, "t", 8).contains("--add-columns"));
    assert!(import(&cluster, text, "t --add-columns --dry-run", 0).contains("Unit_Price:float zip:int"));
    assert!(import(&cluster, &format!("Title,,,\n{text}"), "t --add-columns", 8).contains("--skip-lines 1"));
    import(&cluster, "id,other\nx,1\n", "t --add-columns", 8);
    import(&cluster, r#"{"error":"denied"}"#, "t --add-columns --append", 8);
    assert_eq!(cluster.csv("t"), "id,first_name\n1,Ann\n");
    assert!(import(&cluster, text, "t --add-columns --type zip:text", 0).contains("Unit_Price:float zip:text"));
    import(&cluster, "{\"id\":3}\n{\"id\":4,\"x\":true}\n", "t --add-columns --map x=ok", 0);
    assert_eq!(cluster.csv("t"), "id,first_name,Unit_Price,zip,ok\n1,Ann,,,\n2,Bob,1.5,123,\n3,,,,\n4,,,,true\n");
    import(&cluster, "id,zip,zip\n5,a,b\n", "t --add-columns --replace-table --yes", 0);
    assert_eq!(cluster.csv("t"), "id,first_name,Unit_Price,zip,ok,zip_2\n5,,,a,,b\n");
}

#[tokio::test]
async fn numbers_that_stay_text_get_a_warning() {
    let cluster = Cluster::start(1).await;
    let said = import(&cluster, "id,n\n1,\"1,200\"\n2,7\n", "t --create -q", 0);
    assert!(said.starts_with("warning: column n has numbers with commas"), "{said}");
    assert!(import(&cluster, "id,n\n1,\"1,200\"\n", "u --create -q -o json", 0).contains("warning: column n"));
}

#[tokio::test]
#[ignore = "slow"]
async fn follow_sends_whole_records_while_the_pipe_is_open() {
    let cluster = Cluster::start(1).await;
    cluster.type_in("import t - --follow --replace-table", 2);
    for (id, first, rest) in [(1, "id,a\n1,x\n2,\"y\n", "z\"\n"), (3, "{\"id\":3}\n{\"id", "\":4}\n")] {
        let mut command = Command::new("ddb");
        at_home(command.args(["import", "t", "-", "--follow", "--create", "-q"]), &cluster);
        let mut child = command.stdin(Stdio::piped()).spawn().unwrap();
        for (id, part) in [(id, first), (id + 1, rest)] {
            child.stdin.as_mut().unwrap().write_all(part.as_bytes()).unwrap();
            let path = format!("/v1/tables/t/rows/{id}");
            eventually("the row arrives", async || (cluster.get(1, &path).await.status == 200).then_some(())).await;
        }
        assert!(child.wait().unwrap().success());
    }
    assert_eq!(cluster.csv("t"), "id,a\n1,x\n2,\"y\nz\"\n3,\n4,\n");
}

#[tokio::test]
async fn lines_without_ids_are_merged_by_number_only_on_request() {
    let cluster = Cluster::start(1).await;
    import(&cluster, "name\njan\n", "t --create --on-conflict update", 0);
    for options in ["--on-conflict update", "--on-conflict skip", "--on-conflict replace file"] {
        let said = import(&cluster, "name\nfeb\n", &format!("t --create {options}"), 8);
        assert!(said.contains("it has no row id") && said.contains("--generate-ids"), "{said}");
    }
    import(&cluster, "name\njan\nfeb\n", "t --create --resume", 0);
    assert_eq!(cluster.csv("t"), "id,name\n2,jan\n3,feb\n");
    import(&cluster, "name\nmar\n", "t --create --on-conflict update --generate-ids", 0);
    assert_eq!(cluster.csv("t"), "id,name\n2,mar\n3,feb\n");
}
