//! The start of the proxy, the command that it runs, and its end.

use rustix::process::{Pid, Signal, test_kill_process};

use super::mock::{Mocks, send};
use crate::harness::{Cluster, ddb, eventually, free_addresses};
use crate::running_proxy::Proxy;
use crate::scripts::{Script, lines_of, stderr_of, stdout_of, wait_for_lines};
use crate::security::closed;

#[tokio::test]
async fn its_address_names_the_selected_database_and_it_serves_all() {
    let cluster = Cluster::start(1).await;
    cluster.type_in("database create shop", 0);
    let proxy = Proxy::start_with(&cluster.endpoints(), &[("DDB_DATABASE", "shop")]).await;
    let origin = proxy.address.strip_suffix("/db/shop/").unwrap();
    assert!(origin.strip_prefix("http://127.0.0.1:").unwrap().parse::<u16>().is_ok(), "{origin}");
    proxy.result("CREATE TABLE in_shop (id INTEGER PRIMARY KEY)").await;
    assert!(cluster.type_in("--database shop table list", 0).contains("in_shop"));
    assert!(!send(proxy.http.get(format!("{origin}/v1/tables"))).await.expect(200).text.contains("in_shop"));
}

#[tokio::test]
async fn it_does_not_start_without_a_node_a_login_or_its_port() {
    let cluster = closed(1).await;
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let (port, nobody) = (taken.local_addr().unwrap().port(), free_addresses("127.0.0.1", 1).remove(0));
    let socket = cluster.data(1).join("ddb.sock");
    for (script, code, said) in [
        (format!("ddb proxy -e {nobody}"), 3, "no endpoint could be reached"),
        ("ddb proxy".into(), 9, "requires a login"),
        (format!("ddb proxy --port {port}"), 2, "address already in use"),
        ("ddb --local proxy".into(), 2, "cannot use a node's socket"),
        ("DDB_LOCAL=1 ddb proxy".into(), 2, "cannot use a node's socket"),
        (format!("ddb proxy -e unix:{}", socket.display()), 2, "cannot use a node's socket"),
        (
            format!("ddb context add ro -e {} --read-only; ddb --context ro proxy", cluster.endpoints()),
            2,
            "is read-only",
        ),
    ] {
        let stderr = stderr_of(&cluster, &format!("{script} -- touch started"), code);
        assert!(stderr.contains(said), "{script}: {stderr}");
    }
    assert!(!cluster.path().join("started").exists());
}

#[tokio::test]
async fn it_needs_edition_8() {
    let mocks = Mocks::start();
    for edition in [None, Some(7)] {
        mocks.state().edition = edition;
        let mut command = tokio::process::Command::new(ddb());
        let output = command.args(["proxy", "-e", &mocks.addresses[0], "--", "true"]).output().await.unwrap();
        assert_eq!(output.status.code(), Some(5));
        assert!(String::from_utf8_lossy(&output.stderr).contains("upgrade finish"));
    }
}

#[tokio::test]
async fn a_command_gets_the_address_and_gives_the_exit_code() {
    let cluster = Cluster::start(1).await;
    cluster.type_in("database create shop", 0);
    let port = free_addresses("127.0.0.1", 1).remove(0).replace("127.0.0.1:", "");
    let inner = "echo $A $B $DDB_ENDPOINTS $DDB_DATABASE; ddb sql 'SELECT 7' -o raw; exit 42";
    std::fs::write(cluster.path().join("inner"), inner).unwrap();
    let script = format!("ddb --database shop proxy --port {port} --env A --env B -- sh inner");
    let address = format!("http://127.0.0.1:{port}/db/shop/");
    let printed = Script::start(&cluster, &script).finish(42);
    assert_eq!(printed, (format!("{address} {address} {address} shop\n7\n"), String::new()));

    assert_eq!(stdout_of(&cluster, "echo in | ddb proxy -- cat"), "in\n");
    assert!(stderr_of(&cluster, "ddb proxy -- ./missing", 127).contains("cannot run ./missing"));
    let warning = stderr_of(&cluster, "DATABASE_URL=https://db1:8080 ddb proxy -- true", 0);
    assert!(warning.contains("add --env DATABASE_URL"), "{warning}");
}

#[tokio::test]
async fn a_command_gets_sigterm_and_keeps_the_proxy_until_it_ends() {
    let cluster = Cluster::start(1).await;
    let inner = "trap 'kill $!; ddb sql \"SELECT 7\" -o raw; exit' TERM; sleep 600 & echo > started; wait";
    std::fs::write(cluster.path().join("inner"), inner).unwrap();
    let script = Script::start(&cluster, "exec ddb proxy -- sh inner");
    wait_for_lines(&cluster, "started", 1).await;
    script.signal(Signal::TERM);
    assert_eq!(script.finish(143).0, "7\n");
}

#[tokio::test]
async fn a_command_and_its_children_do_not_outlive_a_killed_proxy() {
    let cluster = Cluster::start(1).await;
    let inner = "trap '' TERM HUP; (sleep 600 & echo $! >> pids); echo $$ >> pids; exec env -i sleep 600";
    std::fs::write(cluster.path().join("inner"), inner).unwrap();
    let script = Script::start(&cluster, "exec ddb proxy -- sh inner");
    wait_for_lines(&cluster, "pids", 2).await;
    script.signal(Signal::KILL);
    for pid in lines_of(&cluster, "pids") {
        let is_zombie = || std::fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|stat| stat.contains(") Z "));
        let has_ended = || test_kill_process(Pid::from_raw(pid.parse().unwrap()).unwrap()).is_err() || is_zombie();
        eventually("the process ends", async || has_ended().then_some(())).await;
    }
}

#[tokio::test]
async fn sigterm_lets_running_requests_finish_but_ends_feeds() {
    let (mut mocks, mut proxy) = Mocks::with_proxy().await;
    let reader = tokio::spawn(proxy.get("/v1/tables/t/changes").send());
    let feed = mocks.next().await.begin("a line\n").await;
    let _feed_reader = reader.await.unwrap().unwrap();
    let client = send(proxy.execute("SELECT 1"));
    let first = mocks.next().await;
    let _idle = crate::raw::connect(&proxy.address).await;
    proxy.signal(Signal::TERM);
    feed.await_hang_up().await;
    assert!(proxy.get("/livez").send().await.unwrap_err().is_connect());
    drop(first);
    mocks.next().await.answer(200, "finished");
    assert_eq!(client.await.text, "finished");
    assert_eq!(proxy.exit_code().await, Some(0));
}

#[tokio::test]
async fn a_second_signal_does_not_wait() {
    let (mut mocks, mut proxy) = Mocks::with_proxy().await;
    let _client = tokio::spawn(proxy.execute("SELECT 1").send());
    let _call = mocks.next().await;
    proxy.signal(Signal::TERM);
    eventually("the port closes", async || proxy.get("/livez").send().await.is_err().then_some(())).await;
    proxy.signal(Signal::TERM);
    assert_eq!(proxy.exit_code().await, Some(143));
}
