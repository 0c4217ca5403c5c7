//! The first start: a node without a configuration, how clients find it, the README and the tutorial. Each test has
//! its own network, `/etc` and processes, so that it does not see the nodes or files of this machine.

use super::doc_examples::{Examples, read_page};
use crate::harness;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// Runs a script in an empty directory with `ddb` in the PATH, isolated from the rest of the machine; all its processes
/// end with it. `None` if the system does not allow that.
fn apart(script: &str) -> Option<Output> {
    let unshare = |words: &[&str]| {
        let mut command = Command::new("unshare");
        command.args(["--net", "--mount", "--pid", "--fork", "--kill-child", "sh", "-euc"]).args(words);
        command
    };
    let prepare = "ip link set lo up; mount -t tmpfs none /etc; echo 'hosts: files' > /etc/nsswitch.conf";
    if !unshare(&[prepare]).output().is_ok_and(|output| output.status.success()) {
        harness::remark("no namespaces here: the first start is not tested");
        return None;
    }
    let dir = tempfile::tempdir().expect("a directory");
    let bin = Path::new(env!("CARGO_BIN_EXE_ddb")).parent().expect("a directory");
    let paths = std::env::var_os("PATH").unwrap_or_default();
    let paths: Vec<PathBuf> = std::iter::once(bin.into()).chain(std::env::split_paths(&paths)).collect();
    let mut command = unshare(&[&format!("{prepare}\n{script}")]);
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("DDB_")) {
        command.env_remove(name);
    }
    command.current_dir(dir.path()).env("PATH", std::env::join_paths(paths).expect("a path"));
    Some(command.output().expect("unshare"))
}

/// The stdout of a script, which must succeed.
pub(crate) fn said(script: &str) -> Option<String> {
    let output = apart(script)?;
    assert!(output.status.success(), "{script}\n{output:?}");
    Some(String::from_utf8(output.stdout).expect("UTF-8"))
}

#[test]
fn a_free_address_stays_free_while_other_tests_start_programs() {
    let done = std::sync::atomic::AtomicBool::new(false);
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                while !done.load(std::sync::atomic::Ordering::Relaxed) {
                    Command::new("true").status().expect("a program that ends at once");
                }
            });
        }
        let taken = (0..2000).flat_map(|_| harness::free_addresses("127.0.0.1", 3)).find(|address| {
            std::net::TcpListener::bind(address).is_err_and(|error| error.kind() == std::io::ErrorKind::AddrInUse)
        });
        done.store(true, std::sync::atomic::Ordering::Relaxed);
        assert_eq!(taken, None, "a copy of its socket listens there");
    });
}

#[test]
fn without_a_configuration_a_node_is_a_cluster_of_one_which_commands_find() {
    let script = "
        ddb serve > log 2>&1 &
        ddb wait --for leader --timeout 30s > wait
        ddb table create t id -q
        ddb insert t 7 -q
        ddb search t -o csv
        ddb doctor | grep -o 'PASS  quorum'
        ls data
        ddb init db1 db2 2>&1 || echo exit $?
        kill $!; wait $! || true
        ddb init 127.0.0.1:9000 -q
        ddb serve >> log 2>&1 &
        ddb wait --for leader --timeout 30s > wait
        ddb search t -o csv";
    let Some(said) = said(script) else { return };
    let refused = "error: data/node-1 holds a cluster of one already: go on with that and add the other nodes (ddb node \
                   add), or write the configuration into another directory with --config\nexit 5\n";
    assert_eq!(said, format!("id\n7\nPASS  quorum\nnode-1\n{refused}id\n7\n"));
}

#[test]
fn commands_look_at_the_file_of_the_machine_before_its_port() {
    let script = r#"
        ddb status 2>&1 || echo exit $?
        ddb config show 2>&1 | grep there
        ddb doctor | grep quorum
        mkdir /etc/ddb
        echo '{"nodes": [{"id": 1, "address": "http://127.0.0.1:9"}]}' > /etc/ddb/config.json
        ddb status 2>&1 | grep refused
        ddb config show -o csv | grep 'node 1'
        ddb init -q
        ddb status 2>&1 | grep refused"#;
    let Some(said) = said(script) else { return };
    let wanted = "\
error: no endpoint could be reached; nothing was sent
  http://127.0.0.1:8080: connection refused
hint: is a node running there? ddb serve starts one; others are named by -e http://host:port, DDB_ENDPOINTS, \
                  ./config.json, ddb context use NAME or /etc/ddb/config.json, in this order
exit 3
there is no ./config.json and no /etc/ddb/config.json: only the options are shown
SKIP  quorum          no node is given: use -e, DDB_ENDPOINTS or a configuration
  http://127.0.0.1:9: connection refused
node 1,http://127.0.0.1:9 master,/etc/ddb/config.json:1
  http://127.0.0.1:8080: connection refused
  http://127.0.0.1:8081: connection refused
  http://127.0.0.1:8082: connection refused
";
    assert_eq!(said, wanted);
}

#[test]
fn a_node_without_its_id_is_the_one_of_its_machine_and_says_where_nobody_reaches_it() {
    let script = "
        ddb init 10.0.0.1 10.0.0.2 10.0.0.3 -q
        ddb serve 2>&1 | grep -o 'there are 1, 2, 3'
        ip address add 10.0.0.2/32 dev lo
        mkfifo said
        ddb serve > said 2> log &
        head -n 1 said
        kill $!; wait $! || true
        rm config.json
        echo '127.0.1.1 db1' > /etc/hosts
        ddb init db1 10.0.0.1 10.0.0.3 -q
        ddb serve > log 2> said &
        grep -o -m 1 'no other machine reaches it; start it with --listen 0.0.0.0:8080' said";
    let Some(said) = said(script) else { return };
    let reached = "no other machine reaches it; start it with --listen 0.0.0.0:8080";
    assert_eq!(said, format!("there are 1, 2, 3\nddb node 2 listening on https://10.0.0.2:8080\n{reached}\n"));
}

#[test]
fn what_a_package_brings_runs_as_it_is() {
    let contrib = Path::new(env!("CARGO_MANIFEST_DIR")).join("contrib");
    let unit = std::fs::read_to_string(contrib.join("ddb@.service")).expect("a unit");
    let start = unit.lines().find_map(|line| line.strip_prefix("ExecStart=/usr/local/bin/")).expect("a command");
    let script = format!(
        "
        mkdir /etc/ddb
        cp '{}' /etc/ddb
        mount -t tmpfs none /var/lib
        {} > log 2>&1 &
        ddb wait --for leader --timeout 30s > wait
        ddb table create t id -q
        ddb doctor | grep -o 'data .*node 1, in use'
        ls",
        contrib.join("config.json").display(),
        start.replace("%i", "1")
    );
    let Some(said) = said(&script) else { return };
    assert_eq!(said, "data            /var/lib/ddb/node-1 belongs to node 1, in use\nlog\nwait\n");
}

#[test]
fn variables_replace_the_configuration_file() {
    let script = "
        export DDB_DATA_DIR=$PWD/alone
        DDB_NODES= DDB_NODE_ID= DDB_LISTEN= ddb serve > log 2>&1 &
        ddb --local wait --for ready
        export DDB_DATA_DIR=$PWD/pair DDB_NODES=https://127.0.0.1:8081,https://127.0.0.1:8082
        ddb cert create -q
        chmod 644 cluster.key
        ddb serve --id 1 2>&1 | grep -o DDB_ALLOW_READABLE_KEY=1
        export DDB_ALLOW_READABLE_KEY=1
        ddb serve --id 1 > log 2>&1 &
        ddb --local wait --for ready --timeout 500ms 2> log || echo $?
        DDB_NODE_ID=2 DDB_LISTEN=0.0.0.0:8082 ddb serve > second 2> log &
        ddb --local wait --for nodes=2 --for leader
        cat second
        ddb table list 2> log || echo $?
        ddb config show | grep -c DDB_NODES
        ddb config pull 2>&1 | grep -o 'from DDB_NODES'";
    let Some(said) = said(script) else { return };
    assert_eq!(
        said,
        "DDB_ALLOW_READABLE_KEY=1\n7\nddb node 2 listening on https://0.0.0.0:8082\n9\n2\nfrom DDB_NODES\n"
    );
}

#[test]
fn readme_starts_a_cluster_and_prints_what_it_shows() {
    let readme = read_page("README.md");
    let section = readme.split("\n## ").find(|section| section.starts_with("Run a cluster\n")).expect("a section");
    let commands: Vec<&str> = section.lines().filter_map(|line| line.strip_prefix("    ")).collect();
    let examples = Examples::of("README.md");
    // The session kills node 1 as the leader. Afterwards the drivers' examples use node 2.
    let script = format!(
        "
        cp '{}/config.json' .
        {{ {}; }} 2> log
        timeout 60 sh -c 'until ddb status | grep -q \"node 1 leads\"; do sleep 0.1; done'
        {}
        ddb get students 1 -e http://127.0.0.1:8081",
        env!("CARGO_MANIFEST_DIR"),
        commands.join("\n"),
        examples.script
    );
    let Some(output) = apart(&script) else { return };
    examples.assert_matches(&output);
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(stdout.contains("3 of 3 nodes up"), "{stdout}");
}

#[test]
fn tutorial_prints_what_it_shows() {
    let examples = Examples::of("docs/tutorial.md");
    let Some(output) = apart(&examples.script) else { return };
    examples.assert_matches(&output);
}

#[test]
fn a_node_listens_at_every_address_of_its_name_and_waits_until_that_is_known() {
    let script = r"
        echo 'multi on' > /etc/host.conf
        printf '::1 localhost\n127.0.0.1 localhost\n' > /etc/hosts
        ddb serve --listen localhost:8080 > log 2>&1 &
        ddb wait -e 'http://[::1]:8080' --for leader --timeout 30s > wait
        ddb wait -e http://127.0.0.1:8080 --for leader --timeout 30s > wait
        kill $!; wait $! || true
        mkfifo said
        ddb serve --listen n1:8080 > log 2> said &
        grep -o -m 1 'cannot listen on n1:8080 yet' said
        echo '127.0.0.1 n1' >> /etc/hosts
        ddb wait --for leader --timeout 30s > wait";
    let Some(said) = said(script) else { return };
    assert_eq!(said, "cannot listen on n1:8080 yet\n");
}

#[tokio::test]
async fn a_command_on_the_machine_waits_for_the_node_to_start() {
    let mut cluster = harness::Cluster::prepare(1, serde_json::json!({}));
    let told = cluster.type_in("--local wait --for leader --timeout 300ms", 7);
    assert!(told.contains("no node runs on this machine"), "{told}");
    let mut waiting = Command::new(harness::ddb())
        .args(["--local", "wait", "--for", "leader", "--timeout", "60s"])
        .current_dir(cluster.path())
        .spawn()
        .expect("ddb runs");
    cluster.spawn(1);
    assert!(waiting.wait().expect("ended").success());
}
