//! Runs the command of `ddb lock`, and stops it before the lock can expire.

use std::process::ExitStatus;
use std::time::Duration;

use tokio::process::Command;
use tokio::time::{Instant, sleep_until};

use super::lease::{Lease, Lock};
use crate::arguments::duration;
use crate::context::Context;
use crate::error::{CliError, exit};
use crate::process::code_of;
use crate::supervisor::{Job, Signals};
use crate::terminal::IMPLICIT_CLUSTER_VARIABLE;
use ddb_model::{Failure, check_row_id};

/// How long before the lock can expire the command gets SIGTERM, and SIGKILL; less if the time to live is short.
const TERM_MARGIN: Duration = Duration::from_secs(5);
const KILL_MARGIN: Duration = Duration::from_secs(1);

/// The range of `--ttl`.
const MIN_TTL: Duration = Duration::from_secs(1);
const MAX_TTL: Duration = Duration::from_secs(24 * 3600);

const EXAMPLES: &str = "\
The lock is a row of the table ddb_locks. It is renewed while the command runs,
and released when it ends; the exit code is the command's. If the lock cannot be
renewed, or its row is deleted, the command and its children get SIGTERM and
then SIGKILL, and the exit code is 7. If ddb is killed, so are they.
ddb cannot stop the processes of other users, so write sudo before ddb lock.
Work on other machines or in containers goes on.

The command gets DDB_LOCK_REVISION, a number that rises with each holder, and
the cluster that -e, --local or --context names. --timeout applies to each
request.

Examples:
  ddb lock deploy -- ./deploy.sh
  ddb lock deploy --wait 10m --ttl 1m -- make deploy
  ddb lock nightly --wait 0s --conflict-exit-code 0 -- echo nobody else runs this now";

/// Run a command while holding a lock, so that only one runs at a time.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The name of the lock
    name: String,
    /// How long the lock outlives a holder that has died, from 1s to 24h
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = ttl)]
    ttl: Duration,
    /// Exit with 5 if the lock is not free within this time; 0s does not wait [default: no limit]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    wait: Option<Duration>,
    /// The exit code if the lock is not free within --wait, to tell that from a failure of the command
    #[arg(short = 'E', long, value_name = "N", default_value_t = exit::CONFLICT)]
    conflict_exit_code: u8,
    /// The command to run
    #[arg(value_name = "CMD", last = true, required = true)]
    command: Vec<String>,
}

fn ttl(text: &str) -> Result<Duration, String> {
    Some(duration(text)?).filter(|ttl| (MIN_TTL..=MAX_TTL).contains(ttl)).ok_or_else(|| "it is from 1s to 24h".into())
}

pub(crate) async fn run(args: &Args, context: &Context) -> Result<(), CliError> {
    check_row_id(&args.name).map_err(Failure::from)?;
    let mut signals = Signals::forwarded()?;
    let lock = Lock::new(&args.name, args.ttl, context)?;
    let ended = match signals.interrupt(lock.acquire(args.wait)).await {
        Ok(lease) => run_command(args, &lock, &lease, &mut signals, context).await,
        Err(CliError::Result { exit: exit::CONFLICT, message }) if args.conflict_exit_code == exit::DONE => {
            context.note(&format!("{message}; the command was not run"));
            return Ok(());
        }
        Err(held @ CliError::Result { exit: exit::CONFLICT, .. }) => {
            context.print_error(&held);
            Err(CliError::Said(args.conflict_exit_code))
        }
        Err(error) => Err(error),
    };
    tokio::select! {
        released = lock.release() => if let (Err(error), Ok(_)) = (released, &ended) {
            context.warn(&format!("lock \"{}\" could not be released, and expires by itself: {error}", args.name));
        },
        _ = signals.next() => {}
    }
    let status = ended?;
    if status.success() { Ok(()) } else { Err(CliError::Said(code_of(status))) }
}

/// Returns how the command ended.
async fn run_command(
    args: &Args,
    lock: &Lock<'_>,
    lease: &Lease,
    signals: &mut Signals,
    context: &Context,
) -> Result<ExitStatus, CliError> {
    let mut command = Command::new(&args.command[0]);
    command.args(&args.command[1..]).env("DDB_LOCK_REVISION", lease.revision.to_string());
    context.pass_insecure(&mut command);
    if context.has_cluster_option() || context.cluster.database()?.is_some() {
        context.pass_cluster(&mut command, &lock.endpoints());
        command.envs((!context.is_confirmed(true)).then_some((IMPLICIT_CLUSTER_VARIABLE, "1")));
    }
    let mut job = Job::spawn(&mut command).await?;
    let (term_margin, kill_margin) = (TERM_MARGIN.min(args.ttl / 4), KILL_MARGIN.min(args.ttl / 10));
    let mut renewed_at = lease.renewed_at;
    let mut renewal = Box::pin(lock.renew(renewed_at));
    let why: String = loop {
        tokio::select! {
            // After a pause of this process the lock may be lost, even if the command has ended since.
            biased;
            () = sleep_until(renewed_at + args.ttl - term_margin) => break "it could not be renewed in time".into(),
            status = job.wait(signals) => return status,
            renewed = &mut renewal => match renewed {
                Ok(sent) => (renewed_at, renewal) = (sent, Box::pin(lock.renew(sent))),
                Err(why) => break why,
            },
        }
    };
    let kill_at = (renewed_at + args.ttl - kill_margin).min(Instant::now() + term_margin);
    Err(lost_error(&args.name, &why, &job.stop(kill_at).await))
}

/// The error for a lost lock, with the processes that could not be killed.
fn lost_error(name: &str, why: &str, survivors: &[String]) -> CliError {
    let outcome = match survivors {
        [] => "the command was stopped".into(),
        _ => format!("these processes could not be stopped, and are still running: {}", survivors.join(", ")),
    };
    CliError::Result { exit: exit::UNKNOWN, message: format!("lock \"{name}\" was lost: {why}; {outcome}") }
}
