//! `ddb txn -- COMMAND`: runs a command in an open transaction, and commits it if the command succeeds.

use tokio::process::Command;

use crate::context::Context;
use crate::error::{CliError, exit};
use crate::process::code_of;
use crate::supervisor::{Job, Signals};
use crate::terminal::IMPLICIT_CLUSTER_VARIABLE;
use crate::transaction::{ID_VARIABLE, InFlightDirectory, OwnedTransaction, lost};
use ddb_model::TransactionMode;

pub(crate) async fn run(words: &[String], context: &Context) -> Result<(), CliError> {
    let mut signals = Signals::forwarded()?;
    let directory = InFlightDirectory::create()?;
    let owner = signals.interrupt(OwnedTransaction::begin(TransactionMode::Immediate, context)).await?;
    let error = match run_command(words, &owner, directory, &mut signals, context).await {
        Err(error) => error,
        Ok(()) => match signals.interrupt(owner.commit()).await {
            Ok(revision) => {
                context.note(&format!("committed (revision {revision})"));
                return Ok(());
            }
            Err(CliError::Said(_)) => {
                let message = "interrupted; the transaction may have been committed".into();
                return Err(CliError::Result { exit: exit::UNKNOWN, message });
            }
            Err(error) => error,
        },
    };
    tokio::select! {
        () = owner.roll_back() => {}
        _ = signals.next() => {}
    }
    // With JSON, stderr has only the command's error.
    if matches!(error, CliError::Said(_)) && !context.format.is_json() {
        context.note("rolled back");
    }
    Err(error)
}

/// Runs the command. It succeeds if the transaction is to be committed.
async fn run_command(
    words: &[String],
    owner: &OwnedTransaction,
    directory: InFlightDirectory,
    signals: &mut Signals,
    context: &Context,
) -> Result<(), CliError> {
    let mut command = Command::new(&words[0]);
    command.args(&words[1..]).env(ID_VARIABLE, &owner.transaction.id);
    directory.pass_to(&mut command);
    let endpoints: Vec<String> = owner.client.endpoints().iter().map(ToString::to_string).collect();
    context.pass_cluster(&mut command, &endpoints.join(","));
    command.envs((!context.is_confirmed(true)).then_some((IMPLICIT_CLUSTER_VARIABLE, "1")));
    let code = tokio::select! {
        status = async { Job::spawn(&mut command).await?.wait(signals).await } => code_of(status?),
        never = owner.keep_alive() => match never {},
    };
    let all_answered = directory.close();
    // A signal may cut a statement short. The caller must not take that for a reason to try again.
    if Signals::caused(code) {
        return Err(CliError::Said(code));
    }
    match signals.interrupt(owner.check_open()).await {
        Err(error) if code == exit::DONE || error.exit() == exit::NO_QUORUM => Err(error),
        _ if !all_answered => Err(lost("one of its statements got no answer")),
        _ if code == exit::DONE => Ok(()),
        _ => Err(CliError::Said(code)),
    }
}
