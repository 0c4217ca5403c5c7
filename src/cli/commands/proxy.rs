//! `ddb proxy`: gives applications one address on this machine, which outlives any node.

use std::io::ErrorKind;
use std::net::Ipv4Addr;

use tokio::net::TcpListener;
use tokio::sync::oneshot;

use crate::connect::environment::{self, Target};
use crate::context::Context;
use crate::error::{CliError, exit, usage};
use crate::print::{View, escape, text};
use crate::process::signals::Signals;
use crate::process::wait_passing_signals;
use crate::supervisor::Watchdog;
use crate::terminal::output;
use ddb_client::Proxy;
use ddb_model::{DATABASE_PREFIX, DEFAULT_DATABASE, io_message};

const EXAMPLES: &str = "\
The proxy serves plain HTTP on 127.0.0.1, and sends each request to the leader.
If that node is lost, it repeats a driver's request at another one, and the
nodes let it take effect once. Single writes and batches then see no error.

It lends no login: each application sends its own token. The proxy's login needs
no right, and only fetches the list of nodes.

Without a command it prints its address, and runs until SIGTERM, after which
running requests finish. A command never outlives the proxy.

Examples:
  ddb --database shop proxy --env DATABASE_URL -- node server.js
  ddb proxy --port 8000 -e https://db1:8080";

/// Give applications one local address that survives the loss of any node.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The port on 127.0.0.1 [default: a free one]
    #[arg(long, value_name = "N")]
    port: Option<u16>,
    /// Set this variable to the proxy's address, for the command; may be repeated
    #[arg(long, value_name = "NAME", value_parser = environment::variable_name, requires = "command")]
    env: Vec<String>,
    /// The command to run, with DDB_ENDPOINTS set; its exit code is returned
    #[arg(value_name = "CMD", last = true)]
    command: Vec<String>,
}

pub(crate) async fn run(args: &Args, context: &Context) -> Result<(), CliError> {
    let mut signals = Signals::listen().map_err(CliError::Runtime)?;
    let (proxy, listener, target) = tokio::select! {
        started = start(args, context) => started?,
        code = signals.next() => return Err(CliError::Said(code)),
    };
    let [program, words @ ..] = args.command.as_slice() else {
        ddb_server::raise_open_files();
        show(&target, context)?;
        return serve_until_signal(proxy, listener, &mut signals).await;
    };
    if std::env::var(environment::DATABASE_URL).is_ok_and(|url| !url.starts_with(&target.endpoints)) {
        environment::warn_of_other_database(&args.env, context);
    }
    let mut command = environment::application(program, words, &args.env, &target);
    let (child, _watchdog) = Watchdog::spawn(&mut command).await?;
    // The command has inherited the usual limit, on which some programs depend.
    ddb_server::raise_open_files();
    tokio::select! {
        ended = wait_passing_signals(child, &mut signals) => ended,
        () = proxy.serve(listener, std::future::pending()) => Ok(()),
    }
}

async fn start(args: &Args, context: &Context) -> Result<(Proxy, TcpListener, Target), CliError> {
    check_no_rights_are_lent(context)?;
    let listener = listen(args.port.unwrap_or(0)).await?;
    let report: fn(&str) = match args.command.is_empty() && !context.quiet {
        true => |line| output::remark(&format!("{}\n", escape(line))),
        false => |_| {},
    };
    let proxy = Proxy::connect(context.client()?, report).await?;
    let database = context.cluster.database()?;
    let named = database.as_ref().filter(|name| *name != DEFAULT_DATABASE);
    let path = named.map_or(String::new(), |name| format!("{DATABASE_PREFIX}{name}/"));
    let endpoints = format!("http://{}{path}", listener.local_addr().map_err(CliError::Runtime)?);
    Ok((proxy, listener, Target { endpoints, database }))
}

fn check_no_rights_are_lent(context: &Context) -> Result<(), CliError> {
    if context.is_local() || context.endpoints()?.iter().any(|endpoint| endpoint.socket().is_some()) {
        let message = "the proxy cannot use a node's socket, where every client would have all rights";
        return Err(usage(message, "name a node with -e, without --local or DDB_LOCAL"));
    }
    match context.cluster.context()?.filter(|own| own.read_only) {
        Some(own) => Err(usage(
            format!("context \"{}\" is read-only, and the proxy cannot tell reads from writes", own.name),
            "use another context, and give the application a token that can only read",
        )),
        None => Ok(()),
    }
}

async fn listen(port: u16) -> Result<TcpListener, CliError> {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await.map_err(|error| {
        let message = format!("cannot listen on 127.0.0.1:{port}: {}", io_message(&error.to_string()).to_lowercase());
        match error.kind() {
            ErrorKind::AddrInUse | ErrorKind::PermissionDenied => {
                usage(message, "choose another --port, or leave it out")
            }
            _ => CliError::Result { exit: exit::ERROR, message },
        }
    })
}

fn show(target: &Target, context: &Context) -> Result<(), CliError> {
    match context.wants_plain_values() {
        true => output::result(&format!("{}\n", target.endpoints)),
        false => context.show(&View::single(&["address"], vec![text(&target.endpoints)])),
    }
}

/// SIGTERM lets running requests finish. Ctrl-C, or a second signal, does not.
async fn serve_until_signal(proxy: Proxy, listener: TcpListener, signals: &mut Signals) -> Result<(), CliError> {
    let (stop, stopped) = oneshot::channel::<()>();
    let abort = async {
        let code = signals.next().await;
        drop(stop);
        if code == exit::TERMINATED { signals.next().await } else { code }
    };
    tokio::select! {
        biased;
        code = abort => Err(CliError::Said(code)),
        () = proxy.serve(listener, async { drop(stopped.await) }) => Ok(()),
    }
}
