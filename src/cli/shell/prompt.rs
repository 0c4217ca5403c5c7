//! The prompt: the context, the database, the cluster and its leader, if known in time.

use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use super::session::Session;
use crate::arguments::Global;
use crate::context::{Context, Pool};
use crate::print::escape;
use ddb_client::ClientError;
use ddb_model::ClusterStatus;

/// How long a prompt waits for an answer; a late one is used for the next prompt.
const PROMPT_WAIT: Duration = Duration::from_millis(150);

/// The timeout of the cluster.
const CLUSTER_TIMEOUT: Duration = Duration::from_secs(1);

/// A thread that asks the cluster, and its last answer.
pub(super) struct Prompt {
    ask: Sender<Global>,
    told: Receiver<String>,
    text: String,
}

impl Prompt {
    pub(super) fn start() -> Prompt {
        let (ask, asked) = channel();
        let (tell, told) = channel();
        std::thread::spawn(move || answer(&asked, &tell));
        Prompt { ask, told, text: "ddb> ".into() }
    }

    /// The prompt for the next statement, which has these options.
    pub(super) fn text(&mut self, global: &Global) -> String {
        // An answer that was too late for the previous prompt.
        self.text = self.told.try_iter().last().unwrap_or(std::mem::take(&mut self.text));
        // A late answer must not leave another context or database on the screen.
        let context = Context::new(global);
        let name = context.context_name().map_or(String::new(), |name| format!("[{name}] "));
        let database = context.cluster.named_database().map_or(String::new(), |name| format!("{name}@"));
        // Without the thread, the prompt does not change.
        let _ = self.ask.send(global.clone());
        if let Ok(text) = self.told.recv_timeout(PROMPT_WAIT) {
            self.text = text;
        }
        name + &database + &self.text
    }
}

/// The prompt with the state of the session's transaction, if it has one.
pub(super) fn with_transaction(prompt: String, session: &Session) -> String {
    let Some(transaction) = session.context().transaction else { return prompt };
    let state = if transaction.is_lost() { "transaction lost" } else { "transaction" };
    format!("{} {state}> ", prompt.trim_end_matches("> "))
}

fn answer(asked: &Receiver<Global>, tell: &Sender<String>) {
    let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() else { return };
    let pool = Pool::default();
    for global in asked {
        // Of the waiting questions, only the last matters.
        let global = asked.try_iter().last().unwrap_or(global);
        let mut context = Context::new(&global).sharing(pool.clone(), true);
        context.timeout = Some(CLUSTER_TIMEOUT);
        let status = runtime.block_on(async {
            let client = context.client().ok()?;
            Some(client.status().await)
        });
        if tell.send(text(status)).is_err() {
            return;
        }
    }
}

fn text(status: Option<Result<ClusterStatus, ClientError>>) -> String {
    match status {
        Some(Ok(ClusterStatus { cluster, leader, .. })) => match leader {
            Some(leader) => format!("{} (leader {})> ", escape(&cluster), leader.id),
            None => format!("{} (no leader)> ", escape(&cluster)),
        },
        Some(Err(_)) => "ddb (no node)> ".into(),
        None => "ddb> ".into(),
    }
}
