//! Tests of reads: conditional requests, and answers larger than their clients read.

use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::Server;
use crate::Limits;

#[tokio::test]
async fn conditions_are_evaluated_as_the_standard_has_them() {
    let server = Server::with_students(0).await;
    let path = "/v1/tables/students/rows/7";
    let send = async |method: &str, name: &str, tags: &str| {
        let body = if matches!(method, "PUT" | "PATCH") { r#"{"data":{"name":"Eve"}}"# } else { "" };
        server.send(method, path, &[(name, tags)], body).await.summary()
    };
    assert_eq!(send("PUT", "if-match", "*").await, "412 condition_failed not_applied");
    assert_eq!(send("PATCH", "if-match", "*").await, "404 row_not_found not_applied");
    assert_eq!(send("PUT", "if-none-match", "\"1\"").await, "201");
    // The row is now at revision 2.
    for (method, name, tags, wanted) in [
        ("PUT", "if-match", "\"1\", \"9\"", "412 revision_mismatch not_applied"),
        ("PUT", "if-match", "W/\"2\"", "412 revision_mismatch not_applied"),
        ("PUT", "if-match", "\"x\"", "412 revision_mismatch not_applied"),
        ("PUT", "if-none-match", "\"1\", W/\"2\"", "412 revision_mismatch not_applied"),
        ("DELETE", "if-none-match", "\"2\"", "412 revision_mismatch not_applied"),
        ("DELETE", "if-none-match", "*", "400 bad_request not_applied"),
        ("GET", "if-match", "\"1\", W/\"2\"", "412 revision_mismatch"),
        ("GET", "if-match", "\"1\", \"2\"", "200"),
        ("GET", "if-match", "*", "200"),
        ("GET", "if-none-match", "\"1\", W/\"2\"", "304"),
        ("PUT", "if-match", "\"2\", \"9\"", "200"),
        ("PUT", "if-match", "*", "200"),
        ("PATCH", "if-match", "*", "200"),
        ("PATCH", "if-none-match", "\"2\"", "200"),
        ("DELETE", "if-match", "*", "200"),
    ] {
        assert_eq!(send(method, name, tags).await, wanted, "{method} {name}: {tags}");
    }
    server.stop().await;
}

#[tokio::test]
async fn a_reader_gets_a_row_anew_after_its_columns_have_changed() {
    let server = Server::with_students(1).await;
    let path = "/v1/tables/students/rows/1";
    let tag = server.get(path).await.headers["etag"].clone();
    let again = async || server.send("GET", path, &[("if-none-match", &tag)], "").await;
    assert_eq!(again().await.status, 304);
    let rename = r#"{"changes":[{"rename":{"from":"name","to":"first_name"}}]}"#;
    let altered = server.send("PATCH", "/v1/tables/students", &[], rename).await;
    assert_eq!(altered.status, 200, "{}", altered.body);
    let answer = again().await;
    assert_eq!((answer.status, &answer.json()["data"]["first_name"]), (200, &json!("Ahmed")));
    server.stop().await;
}

#[tokio::test]
async fn answers_that_nobody_takes_leave_room_for_small_ones_and_are_not_broken_off() {
    let server = Server::start(Limits { answers: 4 << 20, ..Limits::default() }).await;
    assert_eq!(server.send("POST", "/v1/tables", &[], r#"{"name":"t","columns":["id:int","x"]}"#).await.status, 201);
    for id in 0..12 {
        let row = json!({"data": {"x": "x".repeat(1_000_000)}}).to_string();
        assert_eq!(server.send("PUT", &format!("/v1/tables/t/rows/{id}"), &[], &row).await.status, 201);
    }
    for path in ["/v1/tables/t/rows", "/v1/tables/t/export", "/search?table=t"] {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.set_recv_buffer_size(4 << 10).unwrap();
        let mut slow = socket.connect(server.address).await.unwrap();
        let ask = format!("GET {path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n");
        slow.write_all(ask.as_bytes()).await.unwrap();
        let mut begin = [0; 12];
        slow.read_exact(&mut begin).await.unwrap();
        assert_eq!(&begin, b"HTTP/1.1 200");
        for other in ["/v1/tables/t/rows", "/v1/tables/t/export", "/v1/tables/t/rows/3"] {
            assert_eq!(server.get(other).await.summary(), "429 overloaded", "{other} beside {path}");
        }
        assert_eq!(server.get("/v1/tables/t/rows/99").await.status, 404);
        assert_eq!(server.send("PUT", "/v1/tables/t/rows/3", &[], r#"{"data":{"x":1}}"#).await.status, 200);
        let mut rest = Vec::new();
        slow.read_to_end(&mut rest).await.unwrap();
        assert!(rest.len() > 9_000_000 && rest.ends_with(b"\r\n0\r\n\r\n"), "{path}: {}", rest.len());
        assert_eq!(server.get("/v1/tables/t/rows/4").await.status, 200);
        let row = json!({"data": {"x": "x".repeat(1_000_000)}}).to_string();
        assert_eq!(server.send("PUT", "/v1/tables/t/rows/3", &[], &row).await.status, 200);
    }
    server.stop().await;
}
