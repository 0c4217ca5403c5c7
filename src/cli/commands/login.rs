//! `ddb login`, `ddb logout` and `ddb whoami`.

use crate::connect::logins::{self, SavedLogin};
use crate::context::Context;
use crate::error::{CliError, unencrypted, usage};
use crate::print::{Layout, View, text};
use crate::terminal::{confirm_locally, password};
use ddb_client::{Credential, Endpoint};
use ddb_model::Value;
use ddb_protocol::Login;

const EXAMPLES: &str = "\
The login is kept in ~/.config/ddb/credentials for 30 days, and sent only to the
nodes of this cluster. Programs take a token instead: ddb token create.

Examples:
  ddb login sara
  ddb login sara -e https://db1:8080 --ca cluster.crt
  ddb login ci --password-file ci.password";

/// Log in to a cluster
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The user's name [default: that of the last login here, else your name on this machine]
    user: Option<String>,
    /// Read the password from the first line of a file; - is stdin
    #[arg(long, value_name = "FILE")]
    password_file: Option<String>,
    /// With --insecure, send the password over the network unencrypted without asking
    #[arg(long)]
    yes: bool,
}

/// End the login of ddb login
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  ddb logout")]
pub(crate) struct LogoutArgs {}

/// Show who you are to the cluster, and your rights
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  ddb whoami\n  ddb whoami -o json")]
pub(crate) struct WhoamiArgs {}

pub(crate) async fn login(args: Args, context: &Context) -> Result<(), CliError> {
    let endpoints = context.endpoints()?;
    if let Some(open) = endpoints.iter().find(|endpoint| !endpoint.is_private()) {
        if !context.is_insecure() {
            return Err(unencrypted("password", open));
        }
        let of_context = context.context_name().map_or(String::new(), |name| format!(" of context {name}"));
        confirm_locally(&format!("send the password to {open}{of_context} unencrypted"), args.yes)?;
    }
    let known = logins::find(&endpoints).map(|login| login.user);
    let user = args.user.or(known).or_else(|| std::env::var("USER").ok()).filter(|user| !user.is_empty());
    let user = user.ok_or_else(|| usage("a user name is required", "ddb login NAME"))?;
    let password = password::read(args.password_file.as_deref(), &user, false)?;
    let client = context.client()?.with_login(None);
    let made = client.login(&Login { user, password, expires: None }).await?;
    // The node that accepted the password names the other nodes of the cluster.
    let mut known: Vec<String> = endpoints.iter().map(|endpoint| endpoint.as_str().into()).collect();
    let own = Credential::new(&made.token, Some(&endpoints));
    let client = client.with_login(own);
    if let Ok(status) = client.status().await {
        let nodes = status.nodes.into_iter().chain(status.other_nodes);
        let members: Vec<Endpoint> = nodes.filter_map(|node| client.member(&node.address)).collect();
        let login = Credential::new(&made.token, Some(&members));
        let checked = context.reach_members(&client, &members).await?.with_login(login).verify_endpoints().await;
        known.extend(checked.iter().filter(|(_, result)| result.is_ok()).map(|(member, _)| member.to_string()));
    }
    known.sort_unstable();
    known.dedup();
    let (user, expires) = (made.user.clone(), made.expires.clone());
    let ca = context.trusted(&endpoints)?.map(|pem| String::from_utf8_lossy(&pem).into_owned());
    let saved = SavedLogin { user: made.user, token: made.token, expires: made.expires, endpoints: known.clone(), ca };
    let path = logins::save(&known, Some(saved))?;
    let until = expires.as_ref().map_or(String::new(), |end| format!(" until {end}"));
    let sentence = format!("logged in as \"{user}\"{until}");
    let row = vec![text(&user), expires.as_ref().map_or(Value::Null, text)];
    context.done(&View::single(&["user", "expires"], row).layout(Layout::Sentence(sentence)))?;
    if context.verbose {
        context.note(&format!("stored in {}", path.display()));
    }
    Ok(())
}

pub(crate) async fn logout(context: &Context) -> Result<(), CliError> {
    let endpoints = context.endpoints()?;
    let Some(login) = logins::find(&endpoints) else {
        return Err(usage("there is no login for this cluster", "ddb whoami shows how you are identified"));
    };
    let own = Credential::new(&login.token, Some(&endpoints));
    let ended = context.client()?.with_login(own).logout().await;
    // The login is removed here in any case; a node that cannot be reached keeps it until it expires.
    logins::save(&login.endpoints, None)?;
    if let Err(error) = ended {
        context.warn(&format!("the cluster may keep the login until it expires: {error}"));
    }
    let sentence = format!("\"{}\" is logged out", login.user);
    context.done(&View::single(&["user"], vec![text(&login.user)]).layout(Layout::Sentence(sentence)))
}

pub(crate) async fn whoami(context: &Context) -> Result<(), CliError> {
    let who = context.client()?.whoami().await?;
    let rights = if who.rights.is_empty() { "no rights".into() } else { who.rights.join(" ") };
    let until = who.expires.as_ref().map_or(String::new(), |end| format!(", until {end}"));
    let sentence = match (&who.user, who.via.as_str()) {
        (Some(user), via) => format!("user \"{user}\", by {via}{until}: {rights}"),
        (None, "local") => "the local socket of a node: everything is allowed".into(),
        (None, _) => "this cluster requires no login: everything is allowed".into(),
    };
    let optional = |word: &Option<String>| word.as_ref().map_or(Value::Null, text);
    let row = vec![optional(&who.user), text(&who.via), text(who.rights.join(" ")), optional(&who.expires)];
    let view = View::single(&["user", "via", "rights", "expires"], row);
    context.show(&view.layout(Layout::Sentence(sentence)).json(&who))
}
