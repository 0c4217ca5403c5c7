//! Monitoring and changes at run time: table sizes, alarms, slow requests, the configuration.

use crate::harness;
use std::collections::BTreeSet;
use std::path::Path;

use crate::harness::{Cluster, eventually};
use serde_json::{Value, json};

#[tokio::test]
async fn tables_tell_how_much_room_their_rows_and_indexes_take() {
    let cluster = Cluster::start(1).await;
    cluster.type_in("table create t id:int name:text note:text", 0);
    cluster.type_in("table index t add name", 0);
    let note = "n".repeat(1_000);
    for id in 0..10 {
        let row = json!({"data": {"name": format!("name {id}"), "note": note}});
        cluster.request(1, "PUT", &format!("/v1/tables/t/rows/{id}"), Some(row)).await.expect(201);
    }
    let list = cluster.get(1, "/v1/tables?sizes=true").await.expect(200).json;
    let bytes = |value: &Value| value["bytes"].as_u64().expect("a number of bytes");
    let table = &list["tables"][0];
    assert!((10_000..12_000).contains(&bytes(table)), "{list}");
    assert!((100..1_000).contains(&bytes(&table["indexes"][0])), "{list}");

    // A new table is included although sizes are cached for a while.
    cluster.type_in("table create empty a:text:unique", 0);
    let list: Value = serde_json::from_str(&cluster.type_in("table list --sizes -o json", 0)).expect("JSON");
    assert_eq!((&list[0]["name"], &list[0]["bytes"]), (&json!("empty"), &json!(0)));
    assert_eq!(list[0]["indexes"][0]["bytes"], 0, "{list}");
    assert_eq!((&list[1]["rows"], bytes(&list[1])), (&json!(10), bytes(table)));
    let shown = cluster.type_in("table list --sizes", 0);
    assert!(shown.contains(" KiB") && shown.contains("0.0 B"), "{shown}");

    let plain = cluster.get(1, "/v1/tables").await.expect(200).json;
    assert!(plain["tables"][1]["bytes"].is_null(), "{plain}");
    cluster.get(1, "/v1/tables?sizes=much").await.expect(400);
}

/// Waits until node 1 has exactly these alarms, as `code node`.
async fn alarms(cluster: &Cluster, wanted: &[&str]) {
    eventually(&format!("the alarms are {wanted:?}"), async || {
        let status = cluster.get(1, "/v1/status").await.expect(200).json;
        let alarms = status["alarms"].as_array().expect("a list").iter();
        // The disk of the test machine may be full.
        let alarms = alarms.filter(|alarm| alarm["code"] != "disk_low");
        let told: Vec<String> =
            alarms.map(|alarm| format!("{} {}", alarm["code"].as_str().unwrap_or_default(), alarm["node"])).collect();
        (told == wanted).then_some(())
    })
    .await;
}

#[tokio::test]
async fn alarms_come_and_go_with_their_causes_and_only_some_make_a_cluster_unwell() {
    let mut cluster = Cluster::start(3).await;
    cluster.led_by(1).await;
    alarms(&cluster, &[]).await;
    cluster.kill(3);
    alarms(&cluster, &["node_silent 3", "no_tolerance 3"]).await;
    let metrics = cluster.get(1, "/metrics").await.expect(200).text;
    assert!(metrics.contains("ddb_alarm{code=\"no_tolerance\",node=\"3\"} 1"), "{metrics}");
    let said = cluster.type_in("status --check", 6);
    assert!(said.contains("if one more fails, nothing can be written; bring node 3 back"), "{said}");

    let config = std::fs::read_to_string(cluster.config()).expect("a configuration");
    std::fs::write(cluster.config(), config.replacen('{', "{\"heartbeat_ms\": 90,", 1)).expect("written");
    cluster.spawn(3);
    alarms(&cluster, &["config_differs 3"]).await;
    let metrics = cluster.get(1, "/metrics").await.expect(200).text;
    assert!(metrics.contains("ddb_alarm{code=\"no_tolerance\",node=\"3\"} 0"), "{metrics}");
    cluster.led_by(1).await;
    eventually("all is well but for an alarm", async || {
        let output = cluster.ddb(&["status", "--check"]).output().expect("ddb runs");
        let said = String::from_utf8_lossy(&output.stdout).into_owned();
        (output.status.success() && said.contains("heartbeat_ms is 90, elsewhere 100")).then_some(())
    })
    .await;
    std::fs::write(cluster.config(), config).expect("written");
    cluster.terminate(3);
    cluster.spawn(3);
    alarms(&cluster, &[]).await;
}

#[tokio::test]
async fn a_configuration_that_is_out_of_date_is_named_and_commands_reach_all_members() {
    let mut cluster = Cluster::start(3).await;
    cluster.led_by(1).await;
    // Without the variable, commands begin with the nodes in the file.
    let run = |cluster: &Cluster, words: &str| {
        let words: Vec<&str> = words.split(' ').collect();
        let output = cluster.ddb(&words).env_remove("DDB_ENDPOINTS").output().expect("ddb runs");
        String::from_utf8_lossy(&output.stdout).into_owned()
    };
    let config = std::fs::read_to_string(cluster.config()).expect("a configuration");
    let mut alone: Value = serde_json::from_str(&config).expect("JSON");
    alone["nodes"].as_array_mut().expect("nodes").truncate(1);
    std::fs::write(cluster.path().join("alone.json"), alone.to_string()).expect("written");
    let looked = run(&cluster, "doctor --config alone.json");
    assert!(looked.contains("3 nodes; the file is out of date: node 2 is missing; node 3 is missing"), "{looked}");
    assert!(looked.contains("3 of 3 answer"), "{looked}");
    std::fs::write(cluster.config(), config.replacen('{', "{\"slow_ms\": 7,", 1)).expect("written");
    let reloaded = run(&cluster, "config reload --config alone.json -o csv");
    for id in cluster.ids() {
        assert!(reloaded.contains(&format!("{id},slow_ms,1000,7,at once")), "{reloaded}");
    }

    run(&cluster, "node remove 3 --yes");
    alarms(&cluster, &["config_differs 1", "config_differs 2"]).await;
    let said = run(&cluster, "status");
    assert!(said.contains("node 1 is out of date: node 3 is not a member; run ddb config pull"), "{said}");
    cluster.says(2, "the configuration is out of date: node 3 is not a member; ddb config pull corrects it").await;
    eventually("node 3 has ended", async || cluster.ended(3)).await;
    let looked = run(&cluster, "doctor");
    assert!(looked.contains("2 of 2 answer") && looked.contains("node 3 is not a member"), "{looked}");
    run(&cluster, "config pull");
    run(&cluster, "config reload");
    alarms(&cluster, &[]).await;
}

/// The words of a text that are names of metrics.
fn figures(text: &str) -> BTreeSet<&str> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    words.filter(|word| word.starts_with("ddb_") || word.starts_with("process_")).collect()
}

#[tokio::test]
async fn every_figure_is_explained_and_alerts_and_the_dashboard_ask_for_what_there_is() {
    let cluster = Cluster::start(1).await;
    cluster.type_in("table create t a", 0);
    let metrics = cluster.get(1, "/metrics").await.expect(200).text;
    let named = |comment: &str| -> BTreeSet<&str> {
        metrics.lines().filter_map(|line| line.strip_prefix(comment)?.split(' ').next()).collect()
    };
    assert_eq!(named("# TYPE "), named("# HELP "));
    for name in ["ddb_has_leader 1", "ddb_is_leader 1", "ddb_tables 1", "ddb_build_info{version="] {
        assert!(metrics.contains(&format!("\n{name}")), "{name}:\n{metrics}");
    }
    let known = figures(&metrics);
    let monitoring = Path::new(env!("CARGO_MANIFEST_DIR")).join("contrib/monitoring");
    let read = |name: &str| std::fs::read_to_string(monitoring.join(name)).expect("a file");
    let dashboard = read("ddb-grafana.json");
    serde_json::from_str::<Value>(&dashboard).expect("JSON");
    for text in [read("ddb.rules.yml"), dashboard] {
        // An alarm has a metric only once it was raised.
        let unknown: Vec<_> = figures(&text).into_iter().filter(|name| !known.contains(name)).collect();
        assert!(unknown.iter().all(|name| *name == "ddb_alarm"), "{unknown:?}");
    }
    let promtool = |words: &[&str], input: &str| {
        let mut command = assert_cmd::Command::new("promtool");
        command.current_dir(&monitoring).args(words).write_stdin(input).output()
    };
    match promtool(&["check", "metrics"], &metrics) {
        Err(_) => harness::remark("not run: promtool (it is not installed; Debian has it in prometheus)"),
        Ok(output) => {
            assert!(output.status.success(), "{output:?}");
            let output = promtool(&["test", "rules", "ddb.rules.test.yml"], "").expect("promtool runs");
            assert!(output.status.success(), "{output:?}");
        }
    }
}

#[tokio::test]
async fn slow_requests_are_told_without_values() {
    let cluster = Cluster::start_with(1, json!({"slow_ms": 1})).await;
    cluster.type_in("table create t id:int n:int secret:text", 0);
    let lines: String = (0..20_000).map(|n| format!("{{\"id\":{n},\"n\":{n},\"secret\":\"hidden{n}\"}}\n")).collect();
    std::fs::write(cluster.path().join("rows.jsonl"), lines).expect("a file of rows");
    cluster.type_in("import t rows.jsonl", 0);
    for path in ["rows?filter=secret=hidden7&filter=n.gt=3&limit=1", "export?filter=secret=hidden7"] {
        cluster.get(1, &format!("/v1/tables/t/{path}")).await.expect(200);
    }
    cluster.type_in("update t secret=hidden7 --set n=5", 2);
    let query = "SELECT secret FROM t WHERE n < 5000 AND secret = 'hidden7'";
    cluster.post(1, "/v1/sql", json!({"query": query})).await.expect(200);
    let join = "SELECT b.n FROM t a JOIN names b ON b.id = a.n WHERE a.secret = 'hidden7'";
    cluster.type_in("table create names id:int n:text", 0);
    cluster.type_in("insert names 7 n=hidden", 0);
    cluster.post(1, "/v1/sql", json!({"query": join})).await.expect(200);
    let slow = eventually("the search and the export are told", async || {
        let slow = cluster.get(1, "/v1/slow").await.expect(200);
        let find = |route: &str| {
            let mut requests = slow.json["requests"].as_array()?.iter();
            requests.find(|request| request["route"] == format!("/v1/tables/{{table}}/{route}")).cloned()
        };
        let sql = slow.json["requests"].as_array()?.iter().filter(|request| request["route"] == "/v1/sql");
        let [join, query] = sql.cloned().collect::<Vec<_>>().try_into().ok()?;
        Some((find("rows")?, find("export")?, find("import")?, [query, join], slow.text.clone()))
    })
    .await;
    let (search, export, import, [query, join], text) = slow;
    assert_eq!((&query["table"], &query["columns"]), (&json!("t"), &json!(["n", "secret"])), "{text}");
    assert_eq!((&query["access"], &query["rows_examined"]), (&json!("scan"), &json!(20_000)), "{text}");
    assert_eq!(query["rows_returned"], 1, "{text}");
    assert_eq!((&join["table"], &join["columns"]), (&json!("names, t"), &json!(["t.n", "t.secret"])), "{text}");
    assert_eq!((&join["access"], &join["rows_examined"]), (&json!("names: scan, t: scan"), &json!(20_001)), "{text}");
    assert_eq!((&search["table"], &search["columns"]), (&json!("t"), &json!(["secret", "n"])), "{text}");
    // Also those that only SQLite tests.
    let others = "SELECT count(*) FROM t WHERE secret LIKE '%hidden7'";
    cluster.post(1, "/v1/sql", json!({"query": others})).await.expect(200);
    eventually("the last query is told", async || {
        let slow = cluster.get(1, "/v1/slow").await.expect(200);
        let mut requests = slow.json["requests"].as_array()?.iter();
        requests.find(|one| one["route"] == "/v1/sql" && one["columns"] == json!(["secret"])).map(|_| ())
    })
    .await;
    assert_eq!((&search["access"], &search["rows_examined"]), (&json!("scan"), &json!(20_000)), "{text}");
    assert_eq!((&search["rows_returned"], &search["status"]), (&json!(1), &json!(200)), "{text}");
    assert_eq!((&export["rows_examined"], &export["rows_returned"]), (&json!(20_000), &json!(1)), "{text}");
    assert!(import["write_ms"].as_u64() > Some(0) && import["table"] == "t", "{text}");
    let shown = cluster.type_in("slow", 0);
    assert!(shown.contains("secret, n") && shown.contains("scan"), "{shown}");
    cluster.says(1, "slow request: GET /v1/tables/{table}/rows took ").await;
    let logged = cluster.log(1);
    let logged: String = logged.lines().filter(|line| line.contains("slow request")).collect();
    assert!(logged.contains("table t, filtered by secret, n, by scan, 20000 rows read, 1 shown"), "{logged}");
    assert!(![text, shown, logged].iter().any(|told| told.contains("hidden")), "a value is told");
}

#[tokio::test]
async fn a_node_takes_over_another_configuration_while_it_runs_and_none_with_an_error() {
    let mut cluster = Cluster::prepare(1, json!({"log": "warn"}));
    // An empty variable counts as not set: the file decides what is logged.
    cluster.launch(1, "DDB_LOG", "");
    let page = async |cluster: &Cluster| {
        let answer = cluster.send(1, "GET", "/version", &[("origin", "https://app.example")], None).await;
        answer.ok().map(|answer| answer.header("access-control-allow-origin").is_some())
    };
    assert!(!eventually("the node answers", async || page(&cluster).await).await);
    let config = std::fs::read_to_string(cluster.config()).expect("a configuration");
    let with =
        |more: &str| config.replacen('{', &format!("{{{more},"), 1).replace("\"log\":\"warn\"", "\"log\":\"info\"");
    let new = with("\"slow_ms\": 7, \"threads\": 3, \"origins\": \"https://app.example\", \"max_connections\": 50");
    std::fs::write(cluster.config(), &new).expect("written");
    let told = cluster.type_in("config reload -o csv", 0);
    for line in ["1,max_connections,4096,50,at once", "1,slow_ms,1000,7,at once", "1,log,warn,info,at once"] {
        assert!(told.contains(line), "{line}\n{told}");
    }
    assert!(told.contains("1,threads,0,3,after a restart"), "{told}");
    assert_eq!(page(&cluster).await, Some(true));
    assert_eq!(cluster.get(1, "/v1/slow").await.expect(200).json["slow_ms"], 7);
    cluster.says(1, "the configuration was read again: ").await;

    std::fs::write(cluster.config(), new.replace(": 7,", ": -7,")).expect("written");
    let refused = cluster.type_in("config reload 1", 2);
    assert!(refused.contains("config.json: line 1") && refused.contains("nothing was changed"), "{refused}");
    assert_eq!(cluster.get(1, "/v1/slow").await.expect(200).json["slow_ms"], 7);
    std::fs::write(cluster.config(), new.replace(": 7,", ": 8,")).expect("written");
    cluster.signal(1, rustix::process::Signal::HUP);
    eventually("a signal does the same", async || {
        (cluster.get(1, "/v1/slow").await.expect(200).json["slow_ms"] == 8).then_some(())
    })
    .await;
    assert!(cluster.type_in("config reload 4", 2).contains("the nodes are 1"));
}

#[tokio::test]
async fn whoever_starts_a_node_hears_when_it_serves_and_who_leads() {
    let mut cluster = Cluster::prepare(1, json!({}));
    let path = cluster.path().join("notify");
    let socket = tokio::net::UnixDatagram::bind(&path).expect("a socket");
    cluster.launch(1, "NOTIFY_SOCKET", &path.display().to_string());
    let hears = async |wanted: &str| {
        let wait = async {
            let mut text = [0; 256];
            loop {
                let size = socket.recv(&mut text).await.expect("a message");
                if text[..size].starts_with(wanted.as_bytes()) {
                    return;
                }
            }
        };
        tokio::time::timeout(harness::PATIENCE, wait).await.expect(wanted);
    };
    hears("READY=1").await;
    cluster.get(1, "/livez").await.expect(200);
    hears("STATUS=node 1 leads").await;
    assert_eq!(cluster.terminate(1), Some(143));
    hears("STOPPING=1").await;
}
