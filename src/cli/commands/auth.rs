//! `ddb auth`: shows and sets whether logins are required.

use std::collections::BTreeMap;

use super::each_node;
use crate::context::Context;
use crate::error::CliError;
use crate::print::{Layout, View, number, text};
use ddb_model::Value;
use ddb_protocol::{AuthBody, AuthInfo, PlainInfo, RefusalInfo};

const EXAMPLES: &str = "\
To close a running cluster without interruption, create an admin and log in. Run
ddb auth trial until ddb auth status lists no legitimate requests, and then
ddb auth on. ddb auth off opens the cluster again. A node that other machines
can reach always requires logins, unless it was started with --insecure.

Examples:
  ddb auth status
  ddb auth trial
  ddb auth on --yes
  ddb --local auth off --yes";

/// Show or change whether logins are required
#[derive(Debug, clap::Subcommand)]
#[command(after_help = EXAMPLES)]
pub(crate) enum Command {
    /// Show whether logins are required, and which requests were or would be refused
    #[command(after_help = "Examples:\n  ddb auth status")]
    Status,
    /// Refuse no requests, but record those that would be refused
    #[command(after_help = "Examples:\n  ddb auth trial")]
    Trial {
        /// Do not ask for confirmation, which is needed if logins are required now
        #[arg(long)]
        yes: bool,
    },
    /// Require logins on all nodes, from one revision on
    #[command(after_help = "Examples:\n  ddb auth on\n  ddb auth on --yes")]
    On {
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Allow everything without a login
    #[command(after_help = "Examples:\n  ddb auth off --yes")]
    Off {
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
}

pub(crate) async fn run(command: Command, context: &Context) -> Result<(), CliError> {
    let set = async |mode: &str, said: &str| {
        let state = context.client()?.set_auth(&AuthBody { mode: mode.into() }).await?;
        let row = vec![text(&state.mode), text(&state.peers)];
        context.done(&View::single(&["mode", "peers"], row).layout(Layout::Sentence(said.into())).json(&state))
    };
    match command {
        Command::Status => status(context).await,
        Command::Trial { yes } => {
            if context.client()?.auth().await?.mode == "on" {
                context.confirm("allow everything to everyone who can reach a node during the trial", yes)?;
            }
            set("trial", "no request is refused; ddb auth status lists those that would be").await
        }
        Command::On { yes } => {
            let client = context.client()?;
            let (state, tokens) = (client.auth().await?, client.tokens(true).await?);
            let tokens: Vec<&str> =
                tokens.tokens.iter().filter(|token| !token.login).map(|token| token.name.as_str()).collect();
            let list = |all: &[&str]| if all.is_empty() { "none".into() } else { all.join(", ") };
            let admins: Vec<&str> = state.admins.iter().map(String::as_str).collect();
            context.note(&format!("admins: {}; tokens: {}", list(&admins), list(&tokens)));
            context.confirm("require logins", yes)?;
            set("on", "logins are required").await
        }
        Command::Off { yes } => {
            context.confirm("allow everything to everyone who can reach a node", yes)?;
            set("off", "logins are not required: everything is allowed").await
        }
    }
}

/// Shows the mode, and the refused requests and those without TLS of all nodes.
async fn status(context: &Context) -> Result<(), CliError> {
    let nodes = each_node::ask(each_node::all(context).await?, context, async |client| client.auth().await).await?;
    let (mut refusals, mut plain) = (BTreeMap::new(), BTreeMap::new());
    for node in &nodes {
        for refusal in &node.refusals {
            let key = (refusal.user.clone(), refusal.from.clone(), refusal.lacks.clone());
            add(refusals.entry(key).or_default(), refusal.count, &refusal.last);
        }
        node.plain
            .iter()
            .for_each(|plains| add(plain.entry(plains.from.clone()).or_default(), plains.count, &plains.last));
    }
    let refusal = |((user, from, lacks), (count, last))| RefusalInfo { user, from, lacks, count, last };
    let refusals: Vec<RefusalInfo> = refusals.into_iter().map(refusal).collect();
    let plain: Vec<PlainInfo> =
        plain.into_iter().map(|(from, (count, last))| PlainInfo { from, count, last }).collect();
    let Some(first) = nodes.into_iter().next() else { return Ok(()) };
    let state = AuthInfo { refusals, plain, ..first };
    let said = match state.mode.as_str() {
        "on" => "logins are required",
        "trial" => "no request is refused yet; these would be",
        _ => "logins are not required: everything is allowed",
    };
    let admins = if state.admins.is_empty() { "none".into() } else { state.admins.join(", ") };
    let mut title = format!("{said}\nadmins: {admins}");
    if state.peers == "on" {
        title += "\nonly nodes with the cluster key are accepted";
    }
    if !state.plain.is_empty() {
        title += "\nrequests that lack https came without TLS";
    }
    let row = |refusal: &RefusalInfo| {
        let user = refusal.user.as_ref().map_or(Value::Null, text);
        vec![user, text(&refusal.from), text(&refusal.lacks), number(refusal.count), text(&refusal.last)]
    };
    let without_tls =
        |plain: &PlainInfo| vec![Value::Null, text(&plain.from), text("https"), number(plain.count), text(&plain.last)];
    let rows = state.refusals.iter().map(row).chain(state.plain.iter().map(without_tls)).collect();
    let view = View::list(&["user", "from", "lacks", "count", "last"], rows);
    context.show(&view.layout(Layout::Titled(title)).json(&state))
}

/// Adds a node's count to the sum; `last` is a timestamp.
fn add(sum: &mut (u64, String), count: u64, last: &str) {
    sum.0 += count;
    if sum.1.as_str() < last {
        sum.1 = last.into();
    }
}
