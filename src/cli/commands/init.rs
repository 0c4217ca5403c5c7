//! `ddb init`: writes the configuration of a new cluster, and never overwrites one.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs::File;
use std::io::{ErrorKind, Write as _};
use std::net::Ipv6Addr;
use std::path::{Path, PathBuf};

use super::cert;
use crate::arguments::Global;
use crate::context::Context;
use crate::error::{CliError, exit, usage};
use crate::print::{View, number, text};
use ddb_config::Config;
use ddb_model::{MAX_SHARD, NODES_PER_SHARD, ShardId, is_loopback, parse_address, shell_option, without_scheme};
use ddb_server::inspect;

const EXAMPLES: &str = "\
A node listens on port 8080 unless its HOST includes a port. The file is
./config.json, or the one given by --config. For several machines, the command
also creates a cluster key: their nodes accept TLS, and require logins.

Examples:
  ddb init                      three nodes on this machine, for a test
  ddb init db1 db2 db3          one node on each of these machines
  ddb init 10.0.0.1:9000 --config one.json
  ddb init --shard 1 db4 db5 db6 --config shard1.json";

/// Write the configuration of a new cluster.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The machines, with one node each: a name or address that all of them can reach, optionally with a port
    #[arg(value_name = "HOST")]
    hosts: Vec<String>,
    /// Configure the nodes of this new shard of an existing cluster, whose key they need
    #[arg(long, value_name = "N", requires = "hosts", value_parser = clap::value_parser!(u8).range(1..=i64::from(MAX_SHARD)))]
    shard: Option<ShardId>,
}

pub(crate) fn run(args: &Args, global: &Global, context: &Context) -> Result<(), CliError> {
    let path = global.config.clone().unwrap_or_else(|| PathBuf::from("config.json"));
    let addresses = if args.hosts.is_empty() {
        (8080..8083).map(|port| format!("http://127.0.0.1:{port}")).collect()
    } else {
        addresses(&args.hosts)?
    };
    if addresses.len() > 1 && !path.exists() && args.shard.is_none() {
        check_data(&path)?;
    }
    // A cluster that only this machine can reach needs neither logins nor TLS.
    let keyed = !addresses.iter().all(|address| is_loopback(address));
    let addresses: Vec<String> = match keyed {
        true => addresses.iter().map(|address| address.replacen("http://", "https://", 1)).collect(),
        false => addresses,
    };
    write(&path, &document(&addresses, args.shard))?;
    let key = Config::key_beside(&path);
    let has_key = key.exists();
    if keyed && args.shard.is_none() {
        // An existing key is kept: a cluster may use it.
        cert::create(&key)?;
    }
    let row = |(id, address): (u64, &String)| vec![number(id), text(address)];
    context.done(&View::list(&["id", "address"], (first_id(args.shard)..).zip(&addresses).map(row).collect()))?;
    if let Some(shard) = args.shard {
        let key = if keyed { " and the cluster's cluster.key" } else { "" };
        context.note(&format!(
            "wrote {}; add \"cluster\" to it if yours has a name. Start each node with it{key}: ddb serve --id {}, and so on. Then: ddb shard add {shard} {}",
            path.display(), first_id(args.shard), addresses[0]
        ));
        return Ok(());
    }
    context.note(&next_step(&path, &addresses, keyed));
    if keyed && has_key {
        context.note("cluster.key was there already and is kept; a cluster of its own needs its own key");
    }
    context.note("hint: once they run, give each application a database of its own: ddb database create NAME");
    Ok(())
}

/// What was written, and the command that starts the nodes.
fn next_step(path: &Path, addresses: &[String], keyed: bool) -> String {
    let file = path.display();
    let serve = if path == Path::new("config.json") {
        "ddb serve".into()
    } else {
        format!("ddb serve {}", shell_option("config", &path.to_string_lossy()))
    };
    let hosts: BTreeSet<&str> = addresses.iter().map(|address| host(address)).collect();
    if keyed {
        // Where a machine has several nodes, the address does not tell which one to run.
        let id = if hosts.len() < addresses.len() { " --id N" } else { "" };
        format!(
            "wrote {file}, cluster.key and cluster.crt; copy them to each machine and run there: {serve}{id}. \
             Then, on one of them: ddb --local user create YOUR-NAME admin"
        )
    } else if addresses.len() > 1 {
        format!("wrote {file}; start each node in its own terminal: {serve} --id 1, and so on")
    } else {
        format!("wrote {file}; start the node: {serve}")
    }
}

fn host(address: &str) -> &str {
    without_scheme(address).rsplit_once(':').map_or(address, |(host, _)| host)
}

/// The addresses of the nodes on these machines.
fn addresses(hosts: &[String]) -> Result<Vec<String>, CliError> {
    let mut addresses: Vec<String> = Vec::with_capacity(hosts.len());
    for host in hosts {
        let bare = host.strip_prefix("http://").unwrap_or(host);
        let full = match bare.parse::<Ipv6Addr>() {
            Ok(address) => format!("http://[{address}]:8080"),
            Err(_) if host.contains("://") && bare == host => host.clone(),
            Err(_) if bare.ends_with(']') || !bare.contains(':') => format!("http://{bare}:8080"),
            Err(_) => format!("http://{bare}"),
        };
        let address = parse_address(&full).map_err(|why| {
            usage(
                format!("\"{host}\" is not a machine: {why}"),
                "write a name or an address, and a port if it is not 8080",
            )
        })?;
        if addresses.contains(&address) {
            return Err(usage(format!("{address} is given twice"), "nodes on one machine need ports of their own"));
        }
        addresses.push(address);
    }
    Ok(addresses)
}

/// Refuses to add nodes to a cluster of one: it would continue alone, and they would wait forever.
fn check_data(config: &Path) -> Result<(), CliError> {
    let node = config.with_file_name("data").join("node-1");
    // If it cannot be read, the node will report that.
    if !inspect(&node).ok().flatten().is_some_and(|found| found.alone) {
        return Ok(());
    }
    let message = format!(
        "{} holds a cluster of one already: go on with that and add the other nodes (ddb node add), or write the \
         configuration into another directory with --config",
        node.display()
    );
    Err(CliError::Result { exit: exit::CONFLICT, message })
}

fn write(path: &Path, document: &str) -> Result<(), CliError> {
    let cannot = |error: std::io::Error| match error.kind() {
        ErrorKind::AlreadyExists => CliError::Result {
            exit: exit::CONFLICT,
            message: format!("{} already exists; nothing was written", path.display()),
        },
        _ => CliError::Result { exit: exit::ERROR, message: format!("cannot write {}: {error}", path.display()) },
    };
    let mut file = File::create_new(path).map_err(cannot)?;
    file.write_all(document.as_bytes()).and_then(|()| file.sync_all()).map_err(cannot)
}

fn first_id(shard: Option<ShardId>) -> u64 {
    u64::from(shard.unwrap_or(0)) * NODES_PER_SHARD + 1
}

/// The configuration, with a line per node; the first is the preferred leader.
fn document(addresses: &[String], shard: Option<ShardId>) -> String {
    let mut nodes = String::new();
    for (id, address) in (1..).zip(addresses) {
        let (role, comma) = (if id == 1 { "master" } else { "slave" }, if id == addresses.len() { "" } else { "," });
        let id = first_id(shard) - 1 + id as u64;
        // Checked addresses never need escaping.
        let _ = writeln!(nodes, "    {{ \"id\": {id}, \"address\": \"{address}\", \"role\": \"{role}\" }}{comma}");
    }
    let shard = shard.map(|shard| format!("  \"shard\": {shard},\n")).unwrap_or_default();
    format!("{{\n{shard}  \"nodes\": [\n{nodes}  ]\n}}\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_that_is_named_starts_the_nodes() {
        for (hosts, file, said) in [
            (&["127.0.0.1:1"][..], "config.json", "start the node: ddb serve"),
            (&["localhost:1", "127.0.0.1:2"], "config.json", "in its own terminal: ddb serve --id 1, and so on"),
            (&["[::1]:1"], "one.json", "start the node: ddb serve --config one.json"),
            (&["db1", "db2"], "config.json", "run there: ddb serve. Then"),
            (&["db1:1", "db1:2", "db2"], "config.json", "run there: ddb serve --id N. Then"),
        ] {
            let hosts: Vec<String> = hosts.iter().map(ToString::to_string).collect();
            let addresses = addresses(&hosts).unwrap();
            let keyed = !addresses.iter().all(|address| is_loopback(address));
            let step = next_step(Path::new(file), &addresses, keyed);
            assert!(step.contains(said) && (keyed || step.ends_with(said)), "{hosts:?}: {step}");
        }
    }

    #[test]
    fn what_is_written_is_a_configuration_of_these_machines() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("c.json");
        let hosts = ["db1", "db2:9000", "http://db3:1/", "10.0.0.1", "::1", "[::2]", "[::3]:7"].map(String::from);
        write(&path, &document(&addresses(&hosts).unwrap(), None)).unwrap();
        let nodes = Config::load_with(Some(&path), &|_| None, &[]).unwrap().nodes;
        let seen: Vec<_> = nodes.iter().map(|node| node.address.trim_start_matches("http://")).collect();
        assert_eq!(seen, ["db1:8080", "db2:9000", "db3:1", "10.0.0.1:8080", "[::1]:8080", "[::2]:8080", "[::3]:7"]);
        assert_eq!(write(&path, "").unwrap_err().exit(), exit::CONFLICT);
        for bad in [&["db1", "db1:8080"][..], &["https://db1"], &["a b"], &[""], &["db1:x"], &["user@db1"]] {
            let bad: Vec<String> = bad.iter().map(ToString::to_string).collect();
            assert_eq!(addresses(&bad).unwrap_err().exit(), exit::USAGE, "{bad:?}");
        }
    }
}
