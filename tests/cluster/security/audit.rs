//! Tests that each line of the audit log is JSON, and says who did what to which object.

use serde_json::{Value, json};

use super::logins::{PASSWORD, ask, closed, saved_token, say};
use crate::harness::{Cluster, eventually};

/// Waits for a line that has these fields.
async fn expect_line(cluster: &Cluster, fields: Value) {
    eventually(&format!("the audit log has {fields}"), async || {
        let log = cluster.log(1);
        let complete = log.split_inclusive('\n').filter(|line| line.ends_with('\n'));
        let mut lines = complete.filter_map(|line| line.split_once(" audit {")).map(|(_, rest)| {
            assert!(rest.len() < 1_000, "{}", &rest[..1_000]);
            serde_json::from_str::<Value>(&format!("{{{rest}")).unwrap()
        });
        lines.find(|line| fields.as_object().unwrap().iter().all(|(key, value)| line.get(key) == Some(value)))
    })
    .await;
}

#[tokio::test]
async fn a_line_names_the_user_even_if_the_credentials_are_wrong_or_end_with_the_request() {
    let cluster = closed(1).await;
    for name in ["x".repeat(1_000_000), "x\u{7f}".into()] {
        cluster.post(1, "/v1/login", json!({"user": name, "password": PASSWORD})).await.expect(401);
    }
    expect_line(&cluster, json!({"did": "POST /v1/login", "user": null, "status": 401})).await;
    say(&cluster, "logout", 0);
    expect_line(&cluster, json!({"did": "POST /v1/logout", "user": "sara", "via": "token"})).await;
    for (password, status) in [("wrong", 401), (PASSWORD, 200)] {
        let request = cluster.http.patch(cluster.url(1, "/v1/users/sara")).basic_auth("sara", Some(password));
        request.body(json!({"password": "another long password"}).to_string()).send().await.unwrap();
        let line = json!({"did": "PATCH /v1/users/sara", "user": "sara", "via": "password", "status": status});
        expect_line(&cluster, line).await;
    }
    assert!(!cluster.log(1).contains("another long password"));
}

#[tokio::test]
async fn a_line_names_the_objects_of_its_request() {
    let cluster = closed(1).await;
    let sara = saved_token(&cluster);
    let sql = json!({"query": "INSERT INTO a VALUES ('a value'); DROP TABLE b", "write": true});
    for (method, path, body, details) in [
        ("POST", "/v1/tables", json!({"name": "a", "columns": ["id"]}), json!(["table a"])),
        ("POST", "/create_table", json!({"table_name": "b", "columns": ["id"]}), json!(["table b"])),
        ("GET", "/v1/backup?table=a", Value::Null, json!(["table a"])),
        ("POST", "/v1/sql", sql, json!(["drop table b", "insert a"])),
        ("PUT", "/v1/users/shop", json!({"rights": ["read:a"]}), json!(["right read:a"])),
        (
            "POST",
            "/v1/tokens",
            json!({"name": "ci", "rights": ["read"]}),
            json!(["token ci", "user sara", "right read"]),
        ),
        ("DELETE", "/v1/tokens/ci", Value::Null, json!(["user sara"])),
        ("PUT", "/v1/auth", json!({"mode": "trial"}), json!(["logins trial"])),
    ] {
        let answer = ask(&cluster, 1, &sara, (method, path), Some(body).filter(|body| !body.is_null())).await;
        assert!(answer.status < 300, "{}", answer.text);
        let did = format!("{method} {}", path.split('?').next().unwrap());
        expect_line(&cluster, json!({"user": "sara", "did": did, "details": details})).await;
    }
    assert!(!cluster.log(1).contains("a value"));
}

#[tokio::test]
async fn replacing_a_table_is_logged_by_default() {
    let cluster = closed(1).await;
    std::fs::write(cluster.path().join("t.csv"), "id\n1\n").unwrap();
    say(&cluster, "table create t id", 0);
    say(&cluster, "import t t.csv --replace-table --yes", 0);
    let is_replacement = |line: &str| line.contains(r#""did":"POST /v1/tables/t/replacement"#);
    eventually("the audit log has the replacement", async || cluster.log(1).lines().any(is_replacement).then_some(()))
        .await;
}

#[tokio::test]
async fn a_line_has_no_row_id_and_does_not_depend_on_the_log_level() {
    let mut cluster = Cluster::prepare(1, json!({"audit": "all"}));
    cluster.launch(1, "DDB_LOG", "warn");
    eventually("the node answers", async || cluster.try_request(1, "GET", "/livez", None).await.ok()).await;
    for (prefix, suffix) in [("", ""), ("/db/default", "/history")] {
        cluster.get(1, &format!("{prefix}/v1/tables/sessions/rows/secret-key{suffix}")).await;
        expect_line(&cluster, json!({"did": format!("GET /v1/tables/sessions/rows/{{id}}{suffix}")})).await;
    }
    assert!(!cluster.log(1).contains("secret-key"));
}
