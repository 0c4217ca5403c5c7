//! Running all checks, and the overall result.

use std::time::Duration;

use super::check_machine::{self, Port};
use super::finding::{Finding, failed, view};
use super::{check_certificates, check_cluster};
use crate::arguments::Global;
use crate::context::Context;
use crate::error::{CliError, exit};
use crate::process::signals;
use ddb_client::Endpoint;

/// The default timeout of a node.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(2);

const EXAMPLES: &str = "\
Each result is PASS, WARN, FAIL, or SKIP if a check does not apply; any FAIL
makes the exit code 1. If a node has its data on this machine, the disk is
measured with a small temporary file.

Examples:
  ddb doctor
  ddb doctor --config /etc/ddb/config.json
  ddb doctor -e http://127.0.0.1:8080 -o json";

/// Find problems, on this machine and in the cluster.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {}

pub(crate) fn run(_: &Args, global: &Global, context: &Context) -> Result<(), CliError> {
    signals::end_on_signal();
    if let Ok(endpoints) = context.endpoints()
        && let Ok(login) = context.login(&endpoints)
    {
        context.check_private(login.as_ref(), &endpoints)?;
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(CliError::Runtime)?;
    let findings = runtime.block_on(run_checks(global, context));
    runtime.shutdown_background();
    let mut pages = context.pages();
    pages.write(&view(&findings, context.style).render(context.format, context.style))?;
    pages.end()?;
    match failed(&findings).as_slice() {
        [] => Ok(()),
        names => Err(CliError::Result { exit: exit::ERROR, message: format!("not well: {}", names.join(", ")) }),
    }
}

async fn run_checks(global: &Global, context: &Context) -> Vec<Finding> {
    let (config, found) = match check_machine::config(global.config.as_deref()) {
        Ok(config) => (Some(config), None),
        Err(found) => (None, Some(found)),
    };
    let mut findings: Vec<Finding> = found.into_iter().collect();
    let nodes = config.as_ref().map_or(&[][..], |config| &config.nodes);
    let ports: Vec<Port> = nodes.iter().map(|node| check_machine::port(&node.address)).collect();
    findings.extend(check_machine::disk(config.as_ref(), ports.iter().any(|port| *port != Port::Elsewhere)));
    let named = context.endpoints();
    if let Err(error) = &named
        && !global.endpoints.is_empty()
    {
        findings.push(Finding::fail("nodes", error.to_string(), "write -e http://host:port"));
    }
    // The nodes in the configuration, and the endpoints that commands would use.
    let mut endpoints = named.unwrap_or_default();
    let given = if context.names_endpoints() { endpoints.clone() } else { Vec::new() };
    let client = context.client();
    let member = |address: &str| match &client {
        Ok(client) => client.member(address),
        Err(_) => Endpoint::parse(address).ok(),
    };
    for endpoint in nodes.iter().filter_map(|node| member(&node.address)) {
        if !endpoints.contains(&endpoint) {
            endpoints.push(endpoint);
        }
    }
    let known = (context.login(&endpoints).ok().flatten(), context.trusted(&endpoints).ok().flatten());
    let timeout = context.timeout.unwrap_or(DEFAULT_TIMEOUT);
    let mut asked = check_cluster::ask(endpoints.clone(), known.clone(), None, timeout, context).await;
    let members = check_cluster::members(&asked);
    if !members.is_empty() {
        // The configuration may be out of date: it may lack members, and have nodes that are none.
        let members: Vec<_> = members.values().filter_map(|address| member(address)).collect();
        let missing = members.iter().filter(|member| !endpoints.contains(member)).cloned().collect();
        asked.retain(|asked| asked.answers() || asked.is_at(&members) || asked.is_at(&given));
        let source = check_cluster::source(&asked);
        asked.extend(check_cluster::ask(missing, known, source.as_ref(), timeout, context).await);
    }
    if let Some(config) = &config {
        let is_own = check_cluster::shard(&asked).is_none_or(|shard| shard == config.shard);
        findings.insert(0, check_machine::nodes(config, &if is_own { members } else { Default::default() }));
    }
    if global.endpoints.is_empty() && config.is_none() && !check_cluster::anybody_answers(&asked) {
        // No endpoint was given, so there need not be a node.
        asked.clear();
    }
    let port = |(node, port): (&ddb_config::NodeConfig, Port)| {
        if let Some(why) = asked.iter().find_map(|asked| asked.certificate_error_at(&node.address)) {
            let report = if port == Port::Elsewhere { Finding::warn } else { Finding::fail };
            let hint = "renew the certificate, or name its authority with --ca";
            return report("ports", format!("{} answers, but {why}", node.address), hint);
        }
        let answers = asked.iter().any(|asked| asked.answers_at(&node.address));
        check_machine::port_finding(node, port, answers)
    };
    match nodes {
        [] => findings.push(Finding::skip("ports", "there is no configuration")),
        nodes => findings.extend(nodes.iter().zip(ports).map(port)),
    }
    findings.extend(check_certificates::findings(config.as_ref(), check_cluster::alarms(&asked)));
    findings.extend(check_cluster::findings(&asked));
    findings.extend(check_cluster::legacy_tables(&asked).await);
    findings
}
