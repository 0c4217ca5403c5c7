//! Tests that logins hold for streams and for commands that act on behalf of a user, and that refusals tell nothing.

use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use super::logins::{PASSWORD, ask, closed, saved_token, say, token};
use crate::harness::{ddb, eventually};
use crate::raw;

/// The last line of a feed, which must end.
async fn last_line(feed: reqwest::Response) -> Value {
    let text = tokio::time::timeout(crate::harness::PATIENCE, feed.text()).await.expect("the feed ends").unwrap();
    assert!(!text.contains("secret"), "{text}");
    serde_json::from_str(text.lines().last().unwrap()).unwrap()
}

async fn wait_for_text(feed: &mut reqwest::Response, text: &str) {
    while !String::from_utf8_lossy(&feed.chunk().await.unwrap().expect("the feed goes on")).contains(text) {}
}

#[tokio::test]
async fn a_feed_from_before_auth_on_lasts_as_long_as_its_request_is_allowed() {
    let cluster = closed(1).await;
    say(&cluster, "table create t id text", 0);
    for mode in ["off", "trial"] {
        say(&cluster, &format!("auth {mode} --yes"), 0);
        let [reader, stranger] =
            ["read", "read:u"].map(|right| token(&cluster, &format!("{mode}{}", right.len()), right));
        let request = || cluster.http.get(cluster.url(1, "/v1/changes"));
        let open = async |request: reqwest::RequestBuilder| request.send().await.unwrap().error_for_status().unwrap();
        let anonymous = open(request()).await;
        let refused = [request().bearer_auth(stranger), request().basic_auth("sara", Some("wrong"))];
        let refused = futures::future::join_all(refused.map(&open)).await;
        let mut by_token = open(request().bearer_auth(reader)).await;
        let mut by_password = open(request().basic_auth("sara", Some(PASSWORD))).await;
        say(&cluster, "auth on --yes", 0);
        say(&cluster, &format!("insert t {mode} text=secret"), 0);
        assert_eq!(last_line(anonymous).await["error"]["code"], "unauthenticated", "{mode}");
        for feed in refused {
            let code = last_line(feed).await["error"]["code"].take();
            assert!(code == "forbidden" || code == "unauthenticated", "{mode}: {code}");
        }
        wait_for_text(&mut by_password, "secret").await;
        wait_for_text(&mut by_token, "secret").await;
        say(&cluster, &format!("user drop {mode}4 --yes"), 0);
        assert_eq!(last_line(by_token).await["error"]["code"], "forbidden", "{mode}");
    }
}

#[tokio::test]
async fn a_trial_lists_a_feed_that_began_before_it() {
    let cluster = closed(1).await;
    say(&cluster, "auth off --yes", 0);
    let _feed = cluster.http.get(cluster.url(1, "/v1/changes")).send().await.unwrap();
    say(&cluster, "auth trial", 0);
    let is_listed = async || say(&cluster, "auth status -o json", 0).contains(r#""lacks":"login""#).then_some(());
    eventually("the feed is listed", is_listed).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn a_feed_ends_when_its_token_expires() {
    let cluster = closed(1).await;
    let body = json!({"name": "short", "rights": ["read"], "expires": "3s"});
    let made = ask(&cluster, 1, &saved_token(&cluster), ("POST", "/v1/tokens"), Some(body)).await.expect(201).json;
    let request = cluster.http.get(cluster.url(1, "/v1/changes")).bearer_auth(made["token"].as_str().unwrap());
    let end = last_line(request.send().await.unwrap()).await;
    assert!(end["error"]["message"].as_str().unwrap().starts_with("token \"short\" expired on"), "{end}");
}

#[tokio::test]
async fn the_progress_of_an_undo_needs_only_the_right_to_its_table() {
    let cluster = closed(1).await;
    say(&cluster, "table create t id:int", 0);
    let writer = token(&cluster, "writer", "write:t");
    let post = |path: &str, body: String| cluster.http.post(cluster.url(1, path)).bearer_auth(&writer).body(body);
    let rows = (0..20_000).map(|id| format!("{{\"id\":{id}}}\n")).collect();
    let imported = post("/v1/tables/t/import", rows).send().await.unwrap();
    let body = format!("{{\"revision\":{}}}", imported.headers()["ddb-revision"].to_str().unwrap());
    let undo = post("/v1/undo", body).header("accept", "application/x-ndjson").send().await.unwrap();
    assert_eq!(last_line(undo).await["rows"], 20_000);
}

/// A process that ends with the test.
struct Running(std::process::Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

#[tokio::test]
async fn without_its_key_the_dashboard_only_serves_its_files() {
    let cluster = closed(1).await;
    say(&cluster, "table create pay id", 0);
    let opener = cluster.path().join("xdg-open");
    std::fs::write(&opener, "#!/bin/sh\necho \"$1\" > \"$HOME/opened\"\n").unwrap();
    std::fs::set_permissions(&opener, std::fs::Permissions::from_mode(0o755)).unwrap();
    let mut command = Command::new(ddb());
    command.arg("dashboard").env("DDB_ENDPOINTS", cluster.endpoints()).env("DDB_TOKEN", saved_token(&cluster));
    command.env("HOME", cluster.path()).env("PATH", cluster.path()).env("DISPLAY", ":0");
    let mut relay = Running(command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap());
    let mut link = String::new();
    BufReader::new(relay.0.stdout.take().unwrap()).read_line(&mut link).unwrap();
    let (address, _) = link.split_once("/#key=").unwrap();
    let status = async |method: &str, path: &str| {
        let head = format!("{method} {path} HTTP/1.1\r\nhost: {}\r\n\r\n", address.trim_start_matches("http://"));
        raw::exchange(address, head.as_bytes()).await.status
    };
    for up in ["../", "%2e%2e/", ".%2E/", "..\\", "app.js/../../", "./../"] {
        for method in ["GET", "DELETE"] {
            assert_eq!(status(method, &format!("/dashboard/{up}v1/tables/pay")).await, 401, "{method} {up}");
        }
    }
    assert_eq!((status("GET", "/dashboard/app.js").await, status("POST", "/dashboard/app.js").await), (200, 401));
    // A browser in a snap can read the home directory, but not the temporary one.
    let read = async || std::fs::read_to_string(cluster.path().join("opened")).ok().filter(|text| !text.is_empty());
    let opened = eventually("the browser is started", read).await;
    assert_eq!(std::path::Path::new(opened.trim()).parent(), Some(cluster.path()));
}

#[tokio::test]
async fn the_command_of_a_watch_gets_the_token_and_the_certificate() {
    let cluster = closed(1).await;
    say(&cluster, "table create t id", 0);
    say(&cluster, "insert t 1", 0);
    std::fs::write(cluster.path().join("reader"), token(&cluster, "reader", "read:t")).unwrap();
    std::fs::write(cluster.path().join("ca.pem"), "").unwrap();
    let command = format!("cd / && test -f \"$DDB_CA\" && '{}' whoami", ddb().display());
    let words = "watch t --initial --no-follow --attempts 1 --token-file reader --ca ca.pem --exec";
    let output = cluster.ddb(&words.split(' ').chain([command.as_str()]).collect::<Vec<_>>()).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stdout).contains("user \"reader\""), "{output:?}");
}

#[tokio::test]
async fn users_have_separate_idempotency_keys() {
    let cluster = closed(1).await;
    say(&cluster, "table create t id:int n:int", 0);
    let [one, other] = ["one", "other"].map(|name| format!("Bearer {}", token(&cluster, name, "write:t")));
    let insert = async |bearer: &str, key: &str, n: u64| {
        let headers = [("authorization", bearer), ("idempotency-key", key)];
        cluster.send(1, "POST", "/v1/tables/t/rows", &headers, Some(json!({"data": {"n": n}}))).await.unwrap()
    };
    for (key, n) in [("same write", 1), ("another write", 2)].map(|(key, n)| (key.replace(' ', "-"), n)) {
        let (first, second) = (insert(&one, &key, 1).await.expect(201), insert(&other, &key, n).await.expect(201));
        assert_ne!(first.text, second.text);
        assert_eq!((insert(&one, &key, 1).await.text, insert(&other, &key, n).await.text), (first.text, second.text));
        assert_eq!(insert(&other, &key, 3).await.code(), "idempotency_key_reused");
    }
    // A write that is retried after logins were turned off or on takes effect once.
    for (mode, before) in [("off", "on"), ("on", "off")] {
        let first = insert(&one, before, 1).await.expect(201).text;
        say(&cluster, &format!("auth {mode} --yes"), 0);
        assert_eq!(insert(&one, before, 1).await.text, first);
    }
}

#[tokio::test]
async fn a_prepared_statement_serves_only_those_who_have_its_rights() {
    let cluster = closed(1).await;
    say(&cluster, "table create secret id", 0);
    say(&cluster, "table create open id", 0);
    let [admin, other] = [saved_token(&cluster), token(&cluster, "other", "write:open")];
    for (query, write) in
        [("SELECT id FROM secret", false), ("DELETE FROM open WHERE id IN (SELECT id FROM secret)", true)]
    {
        for (login, status) in [(&admin, 200), (&other, 403), (&admin, 200), (&admin, 200), (&other, 403)] {
            let body = json!({"query": query, "write": write});
            ask(&cluster, 1, login, ("POST", "/v1/sql"), Some(body)).await.expect(status);
        }
    }
}

#[tokio::test]
async fn a_user_who_only_inserts_learns_no_other_rows_or_columns() {
    let cluster = closed(1).await;
    say(&cluster, "table create log id mail:text:unique hiddencolumn", 0);
    say(&cluster, "insert log hiddenrow mail=a", 0);
    let collector = format!("Bearer {}", token(&cluster, "collector", "insert:log"));
    let admin = format!("Bearer {}", saved_token(&cluster));
    let sql = |text: &str| ("/v1/sql", json!({"query": text, "write": true}).to_string());
    let mut requests = vec![
        sql("INSERT INTO log (id, mail) VALUES ('1', 'a')"),
        sql("INSERT INTO log (id, mail) SELECT '1', 'a'; SELECT 1"),
        sql("INSERT INTO log (id, nope) VALUES ('1', 'b')"),
        ("/v1/tables/log/import?format=csv", "id,nope\n1,b\n".into()),
        ("/v1/tables/log/import?format=auto", "id,nope\n1,b\n".into()),
        ("/v1/tables/log/import?format=auto", "1,b\n2,c\n".into()),
        ("/v1/tables/log/import?format=csv&max_errors=5", "id,mail\n1,a\n".into()),
    ];
    for data in [json!({"id": "1", "mail": "a"}), json!({"id": "1", "nope": 1}), json!({"id": "1", "hidencolumn": 1})] {
        let transaction = json!({"operations": [{"insert": {"table": "log", "row_id": "1", "data": data}}]});
        requests.push(("/v1/tables/log/rows", json!({"data": data}).to_string()));
        requests.push(("/v1/tables/log/import", data.to_string()));
        requests.push(("/v1/transactions?dry_run=true", transaction.to_string()));
    }
    for (number, (path, body)) in requests.into_iter().enumerate() {
        let send = async |bearer: &str, key: Option<usize>| {
            let request = cluster.http.post(cluster.url(1, path)).header("authorization", bearer).body(body.clone());
            let request = key.into_iter().fold(request, |request, key| request.header("idempotency-key", key));
            request.send().await.unwrap().text().await.unwrap()
        };
        let whole = send(&admin, None).await;
        assert!(whole.contains("hidden") || body.starts_with('1'), "{path} {body}: {whole}");
        // The second answer under the key is the stored one.
        for key in [None, Some(number), Some(number)] {
            let told = send(&collector, key).await;
            let tells = told.contains("hidden") || told.contains("id,mail") || told.contains("forbidden");
            assert!(told.contains("\"message\"") && !tells, "{path} {body}: {told}");
        }
    }
}

#[tokio::test]
async fn sql_asks_for_the_right_that_a_statement_needs() {
    let cluster = closed(1).await;
    say(&cluster, "table create log id text", 0);
    let collector = token(&cluster, "collector", "insert:log");
    let sql = async |text: &str| {
        ask(&cluster, 1, &collector, ("POST", "/v1/sql"), Some(json!({"query": text, "write": true}))).await
    };
    sql("INSERT INTO LOG VALUES ('1', 'a')").await.expect(200);
    let statements = "CREATE TABLE _ (id); CREATE TABLE IF NOT EXISTS _ (id); DROP TABLE _; DROP TABLE IF EXISTS _; \
                      ALTER TABLE _ ADD COLUMN y; CREATE INDEX i ON _ (text)";
    for (statement, table) in statements.split("; ").flat_map(|statement| [(statement, "z"), (statement, "log")]) {
        let refused = sql(&statement.replace('_', table)).await.expect(403).json;
        assert_eq!(refused["error"]["message"], format!("user \"collector\" lacks schema:{table}"), "{statement}");
    }
}
