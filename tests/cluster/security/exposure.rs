//! Nodes that other machines can reach, and tokens on their way to other machines. Each script has its own network, in
//! which 10.0.0.1 stands for an address beyond loopback.

use crate::start::said;

/// `code` prints the exit code of a command, and `stop` ends the last node that was started.
const PRELUDE: &str = r#"
    ip address add 10.0.0.1/32 dev lo
    export DDB_TIMEOUT=30s XDG_CONFIG_HOME=$PWD
    code() { "$@" > out 2>&1 && echo 0 || echo $?; }
    stop() { kill $!; wait $! || true; }
    eventually() { for _ in $(seq 600); do "$@" && return; sleep 0.1; done; false; }
    ready() { ddb --local wait --for leader > out; }
"#;

#[track_caller]
fn check(script: &str, expected: &[&str]) {
    if let Some(said) = said(&format!("{PRELUDE}{script}")) {
        assert_eq!(said.lines().collect::<Vec<_>>(), expected);
    }
}

#[test]
fn a_node_beyond_loopback_needs_a_key_unless_it_is_insecure() {
    let script = "
        code ddb serve --listen 0.0.0.0:8080
        grep -o 'ddb cert create.*--insecure' out | wc -l
        DDB_INSECURE=0 DDB_NODES=http://10.0.0.1:8080 code ddb serve
        ls
        ddb serve --listen 0.0.0.0:8080 --insecure > log 2>&1 &
        ready
        code ddb -e 10.0.0.1:8080 table create t id
        ddb status | grep -e insecure -e anyone | cut -d';' -f1";
    let status = ["started with --insecure: node 1", "anyone who can reach these nodes can do everything"];
    check(script, &[&["2", "1", "2", "out", "0"], &status[..]].concat());
}

#[test]
fn logins_without_a_cluster_key_are_warned_about() {
    let script = "
        DDB_INSECURE=1 ddb serve --listen 0.0.0.0:8080 > log 2>&1 &
        ready
        echo 'correct horse battery' | ddb user create sara admin --password-file - > out 2>&1
        export DDB_TOKEN=$(ddb token create own admin --user sara -q)
        ddb auth on --yes 2>&1 | grep -c 'can pose as a peer'
        ddb status | grep -c 'can pose as a peer'
        ddb doctor | grep -c 'WARN.*can pose as a peer'";
    check(script, &["1", "1", "1"]);
}

#[test]
fn a_node_beyond_loopback_requires_logins_and_rights_whatever_is_stored() {
    let script = "
        export DDB_NODES=http://127.0.0.1:8080
        ddb serve > log 2>&1 &
        ready
        ddb table create t id -q; ddb table create secret id -q
        ddb user create reader read:t --no-password > out 2>&1
        ddb token create own read:t --user reader -q > token
        stop
        ddb cert create -q
        ddb serve --listen 0.0.0.0:8080 > log 2>&1 &
        ready
        code ddb search t
        code ddb --local auth off --yes
        code ddb --local auth trial --yes
        ddb --local auth status -o json | cut -d, -f1,2
        stop

        echo 'a start by mistake has changed nothing'
        ddb serve --listen 0.0.0.0:8080 --insecure > log 2>&1 &
        ready
        code ddb search t
        stop

        echo 'the first login turns them on'
        ddb serve --listen 0.0.0.0:8080 > log 2>&1 &
        ready
        ddb --token-file token table list -o csv --no-header | cut -d, -f1
        code ddb --token-file token insert t 1
        code ddb --token-file token sql 'SELECT * FROM secret'
        stop
        ddb serve > log 2>&1 &
        ready
        code ddb search t";
    let refused = ["9", "5", "5", r#"{"mode":"on","peers":"on""#];
    let mistake = ["a start by mistake has changed nothing", "0"];
    check(script, &[&refused[..], &mistake, &["the first login turns them on", "t", "9", "9", "9"]].concat());
}

#[test]
fn a_node_beyond_loopback_takes_only_peers_with_the_key() {
    let script = "
        export DDB_NODES=http://10.0.0.1:8081,http://10.0.0.1:8082
        ddb serve --id 1 --insecure > log 2>&1 &
        ddb serve --id 2 --insecure > log 2>&1 &
        ddb wait --for nodes=all --for leader > out
        stop
        ddb cert create -q --config keys/config.json
        DDB_CLUSTER_KEY=keys/cluster.key ddb serve --id 2 > log 2>&1 &
        refusal() { ddb -e 10.0.0.1:8081 status 2>&1 | grep -o -m 1 'takes only nodes that have its cluster key'; }
        eventually refusal";
    check(script, &["takes only nodes that have its cluster key"]);
}

#[test]
#[ignore = "slow"]
fn the_first_login_at_a_secured_node_of_any_shard_turns_logins_on_in_all() {
    let script = r#"
        echo '{"nodes": [{"id": 1, "address": "http://127.0.0.1:8080"}]}' > config.json
        echo '{"shard": 1, "nodes": [{"id": 101, "address": "http://127.0.0.1:8081"}]}' > shard.json
        ddb cert create -q
        ddb serve > log 2>&1 &
        ready
        ddb --local auth off --yes -q
        ddb serve --config shard.json --listen 0.0.0.0:8081 > shard.log 2>&1 &
        eventually ddb shard add 1 http://127.0.0.1:8081 > out 2>&1
        ddb table create t id -q; ddb table create secret id -q
        ddb user create reader read:t --no-password > out 2>&1
        ddb token create own read:t --user reader -q > token
        code ddb -e 127.0.0.1:8081 search secret
        code ddb search secret
        code ddb -e 127.0.0.1:8081 --token-file token search t
        code ddb -e 127.0.0.1:8081 --token-file token search secret
        code ddb search secret"#;
    check(script, &["9", "0", "0", "9", "9"]);
}

#[test]
fn a_token_or_a_password_leaves_the_machine_only_over_tls() {
    let script = "
        ddb cert create -q
        DDB_NODES=http://10.0.0.1:8080 ddb serve > log 2>&1 &
        export DDB_NODES=http://10.0.0.1:8080 DDB_CA=cluster.crt
        ready
        echo 'correct horse battery' > password
        ddb --local user create sara admin --password-file password -q
        export DDB_TOKEN=$(ddb --local token create own admin --user sara -q)
        code ddb table list
        cat out
        code ddb wait
        code ddb -e https://10.0.0.1:8080,10.0.0.1:8080 table list
        DDB_TOKEN= code ddb login sara --password-file password --yes
        ddb --local auth status -o json | grep -o '\"plain\":[^]]*]'
        code ddb -e https://10.0.0.1:8080 table list
        code ddb --insecure lock a -- ddb table list
        echo 'table list' | code ddb shell --insecure
        DDB_TOKEN= DDB_INSECURE=1 code ddb login sara --password-file password --yes
        DDB_TOKEN= code ddb whoami
        DDB_TOKEN= code ddb logout --insecure
        DDB_TOKEN= code ddb whoami
        code ddb doctor
        DDB_INSECURE=disabled code ddb table list
        ddb context add plain -e 10.0.0.1:8080 --insecure -q
        code ddb --context plain table list";
    let error = "error: the token would travel to http://10.0.0.1:8080 unencrypted; nothing was sent";
    let hint = "hint: write https://10.0.0.1:8080; if the network is protected otherwise, add --insecure";
    check(
        script,
        &["2", error, hint, "2", "2", "2", r#""plain":[]"#, "0", "0", "0", "0", "2", "0", "9", "2", "2", "0"],
    );
}

#[test]
fn only_a_new_cluster_whose_nodes_all_see_the_directory_creates_its_key() {
    let script = "
        export DDB_LISTEN=0.0.0.0:8080 DDB_DATA_DIR=open DDB_KEY_DIR=open
        ddb serve --insecure > log 2>&1 &
        ready
        stop
        code ddb serve
        ddb cert create -q
        code ddb cert show

        export DDB_DATA_DIR=alone DDB_KEY_DIR=alone
        for start in first second; do
            ddb serve > log 2>&1 &
            ready
            code ddb -e https://10.0.0.1:8080 --ca alone/cluster.crt table list
            stop
        done

        export DDB_LISTEN= DDB_NODES=http://10.0.0.1:8081,http://10.0.0.1:8082
        DDB_DATA_DIR=own DDB_KEY_DIR=own code ddb serve --id 1
        for id in 1 2; do DDB_DATA_DIR=$id DDB_KEY_DIR=shared ddb serve --id $id > log 2>&1 & done
        DDB_DATA_DIR=1 code ddb --local wait --for nodes=all --for leader
        ls */cluster.key";
    check(script, &["2", "0", "9", "9", "2", "0", "alone/cluster.key", "open/cluster.key", "shared/cluster.key"]);
}

#[test]
#[ignore = "slow"]
fn a_command_with_tls_reaches_members_whose_addresses_lack_it() {
    let script = "
        export DDB_NODES=http://10.0.0.1:8081,http://10.0.0.1:8082,http://10.0.0.1:8083
        ddb cert create -q
        for id in 1 2 3; do ddb serve --id $id > log 2>&1 & done
        ddb --local wait --for leader --for nodes=all > out
        ddb --local user create sara admin --no-password -q
        export DDB_TOKEN=$(ddb --local token create own admin --user sara -q) DDB_ENDPOINTS=https://10.0.0.1:8083
        ddb doctor | grep -E 'answer$|FAIL' | tr -s ' '
        code ddb config reload 1";
    check(script, &["PASS nodes 3 of 3 answer", "0"]);
}
