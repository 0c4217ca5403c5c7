//! Open clusters that other machines can reach, with a network namespace for each node. They are upgraded and secured,
//! in either order, while a client writes.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;

use serde_json::json;

use super::mixture::{before, release, start, stop};
use crate::chaos::sandbox::{self, Sandbox};
use crate::harness::{Cluster, ddb, eventually, remark};
use crate::workload::Release;

/// A program, and the variables with which it reaches the cluster.
#[derive(Clone)]
struct Client {
    program: PathBuf,
    directory: PathBuf,
    endpoints: String,
    token: String,
}

impl Client {
    /// The output of a command, which must end with `code`.
    #[track_caller]
    fn run(&self, words: &str, code: i32) -> String {
        let mut command = Command::new(&self.program);
        command.args(words.split(' ')).current_dir(&self.directory).env_remove("DDB_INSECURE");
        command.env("DDB_ENDPOINTS", &self.endpoints).env("DDB_TOKEN", &self.token).env("DDB_TIMEOUT", "30s");
        let output = command.output().expect("ddb starts");
        assert_eq!(output.status.code(), Some(code), "ddb {words}: {output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }
}

/// The cluster, and a writer whose every insert has to succeed.
struct Scene {
    cluster: Cluster,
    client: Arc<Mutex<Client>>,
    acknowledged: Arc<AtomicU64>,
    is_over: Arc<AtomicBool>,
    writer: JoinHandle<()>,
}

impl Scene {
    fn begin(sandbox: &Sandbox) -> Scene {
        let mut cluster = Cluster::at(sandbox.addresses(3).expect("a network"), json!({}));
        cluster.log_level = "info";
        set_insecure(&mut cluster, false);
        cluster.ids().into_iter().for_each(|id| start(&mut cluster, id, &before()));
        let (directory, endpoints) = (cluster.path().into(), cluster.endpoints());
        let client = Client { program: before(), directory, endpoints, token: String::new() };
        client.run("wait --for leader --for nodes=all", 0);
        client.run("table create t id:int", 0);
        let client = Arc::new(Mutex::new(client));
        let (acknowledged, is_over) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicBool::new(false)));
        let writer = std::thread::spawn({
            let (client, acknowledged, is_over) = (client.clone(), acknowledged.clone(), is_over.clone());
            move || {
                for id in (1..).take_while(|_| !is_over.load(Ordering::Relaxed)) {
                    let client = client.lock().expect("a lock").clone();
                    client.run(&format!("insert t {id}"), 0);
                    acknowledged.store(id, Ordering::Relaxed);
                }
            }
        });
        Scene { cluster, client, acknowledged, is_over, writer }
    }

    fn client(&self) -> Client {
        self.client.lock().expect("a lock").clone()
    }

    async fn await_writes(&self) {
        let wanted = self.acknowledged.load(Ordering::Relaxed) + 5;
        eventually("the writer goes on", async || {
            assert!(!self.writer.is_finished(), "an insert has failed");
            (self.acknowledged.load(Ordering::Relaxed) >= wanted).then_some(())
        })
        .await;
    }

    async fn change_client(&self, change: impl FnOnce(&mut Client)) {
        change(&mut self.client.lock().expect("a lock"));
        self.await_writes().await;
    }

    async fn restart_all(&mut self, program: &Path) {
        for id in [3, 1, 2] {
            stop(&mut self.cluster, id);
            self.await_writes().await;
            start(&mut self.cluster, id, program);
            self.client().run("wait --for leader --for nodes=all", 0);
            self.await_writes().await;
        }
    }

    /// Adds the key, TLS and logins, as docs/security.md says.
    async fn secure(&mut self, program: &Path) {
        self.client().run("cert create", 0);
        self.restart_all(program).await;
        self.change_client(|client| client.endpoints = client.endpoints.replace("http://", "https://")).await;
        std::fs::write(self.cluster.path().join("password"), "correct horse battery").expect("a file");
        self.client().run("user create sara admin --password-file password", 0);
        let token = self.client().run("token create own admin --user sara -q", 0);
        self.change_client(|client| client.token = token.trim().into()).await;
        self.client().run("auth on --yes", 0);
    }

    async fn finish_upgrade(&self) {
        self.change_client(|client| client.program = ddb()).await;
        self.client().run("upgrade finish --yes", 0);
    }

    /// Requires all acknowledged rows on equal replicas, and that nobody gets in without a login.
    fn judge(self) {
        let client = self.client();
        self.is_over.store(true, Ordering::Relaxed);
        self.writer.join().expect("every insert succeeds");
        assert_eq!(client.run("search t --count", 0).trim(), self.acknowledged.load(Ordering::Relaxed).to_string());
        client.run("verify", 0);
        let status = client.run("status -o json", 0);
        assert!(!status.contains("insecure") && !status.contains("\"open\""), "{status}");
        for node in &self.cluster.nodes {
            Client { endpoints: node.address.clone(), token: String::new(), ..client.clone() }.run("search t", 9);
        }
    }
}

/// Sets `DDB_INSECURE` for the nodes that start from now on.
fn set_insecure(cluster: &mut Cluster, insecure: bool) {
    let variable = format!("DDB_INSECURE={}", u8::from(insecure));
    cluster.before = ["nsenter", "--net=/run/netns/n{id}", "env", &variable].map(String::from).to_vec();
}

fn in_namespaces(test: impl AsyncFnOnce(Scene)) {
    if release(&before()) != Release::V0_7 {
        return remark("not run: the upgrade of an open cluster beyond loopback (it begins with release 0.7)");
    }
    if let Some(has_passed) = sandbox::enter() {
        return assert!(has_passed, "see above");
    }
    let sandbox = Sandbox::build(3);
    if !sandbox.network {
        return remark("not run: the upgrade of an open cluster beyond loopback (it needs network namespaces)");
    }
    tokio::runtime::Runtime::new().expect("a runtime").block_on(test(Scene::begin(&sandbox)));
}

#[test]
#[ignore = "needs the program of an earlier release: make upgrade"]
fn an_open_cluster_is_secured_and_then_upgraded() {
    in_namespaces(async |mut scene| {
        scene.secure(&before()).await;
        scene.restart_all(&ddb()).await;
        scene.finish_upgrade().await;
        scene.judge();
    });
}

#[test]
#[ignore = "needs the program of an earlier release: make upgrade"]
fn an_open_cluster_is_upgraded_as_insecure_and_then_secured() {
    in_namespaces(async |mut scene| {
        set_insecure(&mut scene.cluster, true);
        scene.restart_all(&ddb()).await;
        scene.finish_upgrade().await;
        assert!(scene.client().run("status", 0).contains("started with --insecure: node 1, 2, 3"));
        scene.secure(&ddb()).await;
        set_insecure(&mut scene.cluster, false);
        scene.restart_all(&ddb()).await;
        scene.judge();
    });
}
