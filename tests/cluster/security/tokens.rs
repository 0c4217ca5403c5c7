//! Tests of what tokens may create, and of how long that lasts.

use serde_json::{Value, json};

use super::logins::{PASSWORD, ask, closed, saved_token, say};
use crate::harness::{Answer, Cluster};

async fn create(cluster: &Cluster, by: &str, name: &str, mut more: Value) -> Answer {
    (more["name"], more["user"], more["rights"]) = (json!(name), json!("job"), json!(["as:job"]));
    ask(cluster, 1, by, ("POST", "/v1/tokens"), Some(more)).await
}

fn secret(made: &Answer) -> &str {
    made.json["token"].as_str().unwrap_or_else(|| panic!("{}", made.text))
}

#[tokio::test]
async fn only_a_login_a_password_or_an_admin_sets_a_password() {
    let cluster = closed(1).await;
    say(&cluster, "user create job read --no-password", 0);
    let job = create(&cluster, &saved_token(&cluster), "job", json!({})).await;
    let body = json!({"password": PASSWORD});
    let set = async |token: &str| ask(&cluster, 1, token, ("PATCH", "/v1/users/job"), Some(body.clone())).await;
    assert!(set(secret(&job)).await.expect(403).text.contains("only a login or an admin can set a password"));
    set(say(&cluster, "token create boss admin -q", 0).trim()).await.expect(200);
    set(secret(&cluster.post(1, "/v1/login", json!({"user": "job", "password": PASSWORD})).await)).await.expect(200);
    let request = cluster.http.patch(cluster.url(1, "/v1/users/job")).basic_auth("job", Some(PASSWORD));
    assert_eq!(request.body(body.to_string()).send().await.unwrap().status(), 200);
}

#[tokio::test]
async fn a_token_ends_with_the_token_that_created_it_also_after_a_restore() {
    let source = closed(1).await;
    say(&source, "user create job read --no-password", 0);
    let boss = say(&source, "token create boss admin --expires 1h -q", 0);
    let maker = create(&source, boss.trim(), "maker", json!({"expires": "2h"})).await.expect(201);
    assert_eq!(maker.json["warnings"], Value::Null, "an admin's token is not limited");
    let long = create(&source, secret(&maker), "long", json!({"expires": "never"})).await.expect(201);
    assert_eq!(long.json["expires"], maker.json["expires"]);
    assert!(long.json["warnings"][0].as_str().unwrap().contains("with token \"maker\""), "{}", long.text);
    let short = create(&source, secret(&long), "short", json!({"expires": "1h"})).await.expect(201);
    assert_eq!(short.json["warnings"], Value::Null);
    assert!(!say(&source, "token list --all", 0).contains('#'));
    let file = source.path().join("all.ddb");
    say(&source, &format!("backup {}", file.display()), 0);
    let copy = Cluster::start(1).await;
    say(&copy, &format!("restore {}", file.display()), 0);
    for cluster in [&source, &copy] {
        let status = async |token: &Answer| ask(cluster, 1, secret(token), ("GET", "/v1/tables"), None).await.status;
        // A rotation: the new token revokes the old one.
        ask(cluster, 1, secret(&short), ("DELETE", "/v1/tokens/long"), None).await.expect(200);
        assert_eq!([status(&maker).await, status(&long).await, status(&short).await], [200, 401, 200]);
        ask(cluster, 1, boss.trim(), ("DELETE", "/v1/tokens/maker?user=job"), None).await.expect(200);
        assert_eq!(status(&short).await, 401);
    }
}

async fn refuses_a_used_secret_and_a_long_chain(cluster: &Cluster, by: &str) {
    let sha256 = ddb_protocol::digest_text(&ddb_secrets::digest_of(by));
    assert_eq!(create(cluster, by, "again", json!({"sha256": sha256})).await.expect(409).code(), "token_exists");
    for n in 1..=17 {
        let (path, role) = (format!("/v1/users/r{n}"), if n == 1 { "as:job".into() } else { format!("as:r{}", n - 1) });
        let put = ask(cluster, 1, by, ("PUT", &path), Some(json!({"rights": [role]}))).await;
        put.expect(if n <= 16 { 201 } else { 422 });
    }
}

#[tokio::test]
async fn the_secret_of_another_token_and_too_long_a_chain_of_roles_are_refused() {
    let cluster = closed(1).await;
    say(&cluster, "user create job read --no-password", 0);
    refuses_a_used_secret_and_a_long_chain(&cluster, &saved_token(&cluster)).await;
    let last = say(&cluster, "token create last as:r16 --user r16 -q", 0);
    ask(&cluster, 1, last.trim(), ("GET", "/v1/tables/missing"), None).await.expect(404);
}

#[tokio::test]
async fn admin_token_manages_its_own_user() {
    let cluster = closed(1).await;
    say(&cluster, "user create root admin --no-password", 0);
    for (name, right) in [("boss", "admin"), ("reader", "read")] {
        let token = say(&cluster, &format!("token create {name} {right} --user root -q"), 0);
        std::fs::write(cluster.path().join(name), token).unwrap();
    }
    for command in ["token create x read", "token revoke x --user root", "user show root"] {
        let refused = say(&cluster, &format!("{command} --token-file reader"), 9);
        assert!(refused.contains("token \"reader\" lacks as:root"), "{refused}");
        say(&cluster, &format!("{command} --token-file boss"), 0);
    }
    say(&cluster, "user password root --password-file password --token-file reader", 9);
    say(&cluster, "user password root --password-file password --token-file boss", 0);
    // A token has no more rights than its user.
    say(&cluster, "user revoke root admin", 0);
    say(&cluster, "token create y as:root --token-file boss", 9);
}
