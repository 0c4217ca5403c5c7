//! What users with rights in one database see of the others. The server's own test tries every route.

use serde_json::{Value, json};

use super::{commit, create};
use crate::harness::{Answer, Cluster};

struct Logins {
    cluster: Cluster,
    admin: String,
}

impl Logins {
    /// Starts a node with the databases `blog` and `shop`, each with a table `t`.
    async fn start() -> Logins {
        let cluster = Cluster::start_with(1, json!({"slow_ms": 1})).await;
        create(&cluster, &["blog", "shop"]).await;
        for database in ["default", "blog", "shop"] {
            commit(&cluster, database, "CREATE TABLE t (id INTEGER PRIMARY KEY); INSERT INTO t VALUES (1)").await;
        }
        let root = json!({"rights": ["admin"], "password": crate::security::PASSWORD});
        cluster.request(1, "PUT", "/v1/users/root", Some(root)).await.expect(201);
        let login = cluster.post(1, "/v1/login", json!({"user": "root", "password": crate::security::PASSWORD})).await;
        let logins = Logins { cluster, admin: login.json["token"].as_str().unwrap().into() };
        logins.send(&logins.admin, "PUT /v1/auth", json!({"mode": "on"})).await.expect(200);
        logins
    }

    async fn send(&self, token: &str, request: &str, body: Value) -> Answer {
        let (method, path) = request.split_once(' ').unwrap();
        let body = Some(body).filter(|body| !body.is_null());
        self.cluster.send(1, method, path, &[("authorization", &format!("Bearer {token}"))], body).await.unwrap()
    }

    async fn get(&self, token: &str, path: &str) -> Answer {
        self.send(token, &format!("GET {path}"), Value::Null).await
    }

    /// A token with these rights, of a new user with those.
    async fn token(&self, user: &str, of_user: &[&str], of_token: &[&str]) -> String {
        self.send(&self.admin, &format!("PUT /v1/users/{user}"), json!({"rights": of_user})).await.expect(201);
        let made =
            self.send(&self.admin, "POST /v1/tokens", json!({"name": "n", "user": user, "rights": of_token})).await;
        made.expect(201).json["token"].as_str().unwrap().into()
    }

    async fn listed(&self, token: &str) -> Vec<Value> {
        let list = self.get(token, "/db/none/v1/databases").await.expect(200).json;
        list["databases"].as_array().unwrap().iter().map(|database| database["name"].clone()).collect()
    }
}

#[tokio::test]
async fn refusal_is_the_same_whether_or_not_a_database_exists() {
    let logins = Logins::start().await;
    let app = logins.token("app", &["shop/write:t", "soon/admin"], &["as:app"]).await;
    logins.get(&app, "/db/shop/v1/tables/t/rows/1").await.expect(200);
    assert!(logins.get(&app, "/v1/tables/t/rows/1").await.expect(403).text.contains(" read:t"));
    let refused = logins.send(&app, "DELETE /db/shop/v1/tables/t", Value::Null).await.expect(403);
    assert!(refused.text.contains("shop/schema:t"), "{}", refused.text);
    for (path, right) in [("tables/t/rows/1", "read:t"), ("tables", "read"), ("backup", "backup")] {
        let existing = logins.get(&app, &format!("/db/blog/v1/{path}")).await.expect(403).text;
        let missing = logins.get(&app, &format!("/db/none/v1/{path}")).await.expect(403).text;
        assert!(existing.contains(&format!("blog/{right}")), "{existing}");
        assert_eq!(existing.replace("blog", "none"), missing);
    }
    logins.get(&app, "/db/soon/v1/backup").await.expect(404);
    logins.get("", "/db/none/v1/tables").await.expect(401);

    assert_eq!(logins.listed(&app).await, ["default", "shop"]);
    assert_eq!(logins.get(&app, "/db/blog/v1/status").await.json["revision"], 0);
    assert_eq!(logins.get(&app, "/db/shop/v1/status").await.json["revision"], 1);
    let monitor = logins.token("monitor", &["monitor"], &["monitor"]).await;
    assert_eq!(logins.listed(&monitor).await, ["blog", "default", "shop"]);
    logins.get(&monitor, "/db/shop/v1/tables").await.expect(403);

    let narrow = logins.token("wide", &["admin"], &["blog/read"]).await;
    logins.get(&narrow, "/db/blog/v1/tables/t/rows/1").await.expect(200);
    logins.get(&narrow, "/db/shop/v1/tables").await.expect(403);
    assert_eq!(logins.listed(&narrow).await, ["blog", "default"]);
}

#[tokio::test]
async fn audit_log_and_slow_log_name_the_database() {
    let logins = Logins::start().await;
    let query = "WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 100000) SELECT sum(x) FROM c";
    logins.send(&logins.admin, "POST /db/shop/v1/sql", json!({"query": query})).await.expect(200);
    logins.send(&logins.admin, "DELETE /db/blog/v1/tables/t", Value::Null).await.expect(200);
    logins.cluster.says(1, r#""database":"blog","did":"DELETE /v1/tables/t""#).await;
    logins.send(&logins.admin, "POST /v1/databases", json!({"name": "brief"})).await.expect(201);
    logins.send(&logins.admin, "DELETE /v1/databases/brief", Value::Null).await.expect(200);
    logins.send(&logins.admin, "DELETE /v1/databases/brief?purge=true", Value::Null).await.expect(200);
    logins.cluster.says(1, r#""details":["database brief"]"#).await;
    logins.cluster.says(1, r#""details":["purge true"]"#).await;
    let slow = logins.get(&logins.admin, "/v1/slow").await.json;
    let databases = |route: &str| {
        let requests = slow["requests"].as_array().unwrap().iter().filter(|request| request["route"] == route);
        requests.map(|request| request["database"].clone()).collect::<Vec<_>>()
    };
    assert!(databases("/v1/sql").contains(&json!("shop")), "{slow}");
    assert_eq!(databases("/v1/login"), [Value::Null]);
}
