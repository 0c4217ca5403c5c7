//! `ddb dashboard`: opens the dashboard of a cluster in a browser of this machine.

use std::fs::OpenOptions;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use crate::context::Context;
use crate::error::CliError;
use crate::process::signals::Unfinished;
use crate::terminal::output;
use ddb_client::DashboardProxy;

const EXAMPLES: &str = "\
This command serves the page on this machine and forwards its requests to the
cluster. Until it ends, anyone with the link has your rights. On the machine of
a node, http://localhost:8080 shows the same page.

Examples:
  ddb dashboard
  ddb dashboard -e https://db1:8080 --no-open";

/// Open the dashboard of the cluster in a browser.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// Only print the link
    #[arg(long)]
    no_open: bool,
}

pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let client = context.lasting_client()?;
    // A missing cluster is better reported here than in the browser.
    client.version().await?;
    let relay = DashboardProxy::new(client, &context.endpoints()?).await.map_err(CliError::Runtime)?;
    let link = relay.link();
    output::result(&format!("{link}\n"))?;
    let opened = if args.no_open { None } else { open(&link) };
    context.note(match opened {
        Some(_) => "opened in your browser; Ctrl-C ends it",
        None => "open this link in a browser; Ctrl-C ends it",
    });
    relay.serve().await;
    Ok(())
}

/// Opens a link in the user's browser, if this session has a screen. Other users can see the arguments of processes, so
/// the browser gets the link in a file that only this user can read. Dropping the returned guard removes the file.
fn open(link: &str) -> Option<Unfinished> {
    let has = |name: &str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    let program = match () {
        () if cfg!(target_os = "macos") => "open",
        () if has("DISPLAY") || has("WAYLAND_DISPLAY") => "xdg-open",
        () => return None,
    };
    let create = |directory: PathBuf| {
        let path = directory.join(format!("ddb-dashboard-{}.html", std::process::id()));
        Some((OpenOptions::new().write(true).create_new(true).mode(0o600).open(&path).ok()?, path))
    };
    // A browser in a snap, as on Ubuntu, sees neither the temporary directory nor hidden files.
    let home = std::env::home_dir().filter(|_| program == "xdg-open");
    let (mut file, path) = home.into_iter().chain([std::env::temp_dir()]).find_map(create)?;
    let file_goes = Unfinished::new(&path);
    write!(file, "<!doctype html><meta http-equiv=\"refresh\" content=\"0;url={link}\"><title>ddb</title>").ok()?;
    let quiet = Stdio::null;
    Command::new(program).arg(&path).stdin(quiet()).stdout(quiet()).stderr(quiet()).spawn().ok()?;
    Some(file_goes)
}
