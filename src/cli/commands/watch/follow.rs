//! A feed that survives the loss of nodes: if one is lost, the next continues after the last revision that was read.

use std::time::Duration;

use tokio::time::sleep;

use crate::context::Context;
use crate::error::CliError;
use ddb_client::{Client, ClientError, Feed, Watch};
use ddb_model::{Code, Failure};
use ddb_protocol::{FeedLine, decode_feed_line};

/// The pause before another node is tried, and the time in which a node must answer.
const PAUSE: Duration = Duration::from_millis(200);
const ANSWER: Duration = Duration::from_secs(30);

/// The lines of a feed.
pub(crate) struct Follower<'c> {
    context: &'c Context,
    watch: Watch,
    /// Once it was used.
    client: Option<Client>,
    feed: Option<Feed>,
    /// Whether a line has arrived.
    began: bool,
    /// The lost node, until another continues the feed.
    lost: Option<String>,
    /// A revision that was read, and the identity of its history, which the next node must have too.
    pub(super) known: Option<(u64, String)>,
    /// The only shard whose changes are read.
    pub(super) shard: Option<u64>,
    /// When its named database was created. A feed that may start over must not do so in a later one of that name.
    created: Option<String>,
}

impl<'c> Follower<'c> {
    pub(crate) fn new(context: &'c Context, watch: Watch) -> Follower<'c> {
        Follower {
            context,
            watch,
            client: None,
            feed: None,
            began: false,
            lost: None,
            known: None,
            shard: None,
            created: None,
        }
    }

    /// A follower that uses a client which has reached the cluster, and so tries on if no node answers.
    pub(super) fn resuming(context: &'c Context, watch: Watch, client: &Client) -> Follower<'c> {
        Follower { client: Some(client.clone()), began: true, ..Follower::new(context, watch) }
    }

    /// The addresses of the nodes, as known now.
    pub(crate) fn endpoints(&self) -> Vec<String> {
        let known = self.client.iter().flat_map(|client| client.endpoints().to_vec());
        known.map(|endpoint| endpoint.to_string()).collect()
    }

    /// The next line, as text and decoded; `None` at the end.
    ///
    /// # Errors
    /// Permanent errors; before the first line, also that no node answers in time.
    pub(crate) async fn next(&mut self) -> Result<Option<(Vec<u8>, FeedLine)>, CliError> {
        loop {
            let Some(feed) = &mut self.feed else {
                self.connect().await?;
                continue;
            };
            let raw = match feed.next().await {
                Ok(Some(raw)) => raw,
                Ok(None) => return Ok(None),
                Err(error) => {
                    self.lose(error.to_string());
                    continue;
                }
            };
            match decode_feed_line(&raw)? {
                FeedLine::Failure(failure, _)
                    if failure.retryable || failure.code == Code::TableNotFound && self.awaits_successor() =>
                {
                    self.lose(failure.message);
                    sleep(PAUSE).await;
                }
                FeedLine::Failure(mut failure, _) => {
                    name_options(&mut failure);
                    return Err(refused(failure));
                }
                line => {
                    self.began = true;
                    if let FeedLine::Changes(record) = &line {
                        self.watch.since = Some(record.revision.to_string());
                        self.known = record.time.clone().map(|time| (record.revision, time)).or(self.known.take());
                    }
                    return Ok(Some((raw, line)));
                }
            }
        }
    }

    /// The identity of the history up to a revision; `None` if no node can tell.
    pub(super) async fn identity(&self, revision: u64) -> Option<String> {
        let client = self.client.as_ref()?;
        client.until(client.timeout()).history(Some(&revision.to_string())).await.ok()?.identity
    }

    async fn connect(&mut self) -> Result<(), CliError> {
        let client = match &self.client {
            Some(client) if self.began => client.until(ANSWER),
            _ if self.watch.ends => self.context.client()?,
            _ => self.context.lasting_client()?,
        };
        let client = client.in_shard(self.shard);
        self.client = Some(client.clone());
        if let Some((revision, identity)) = self.known.clone()
            && self.identity(revision).await.is_some_and(|found| found != identity)
        {
            if !self.watch.initial {
                return Err(other_history(revision));
            }
            (self.watch.since, self.known) = (None, None);
        }
        match client.until(client.timeout()).watch(&self.watch).await {
            Ok(feed) => {
                if self.watch.initial {
                    self.check_same_database(&client).await?;
                }
                if let Some(lost) = self.lost.take() {
                    self.context.note(&format!("{lost}; continuing at {}", feed.endpoint()));
                }
                self.feed = Some(feed);
                Ok(())
            }
            Err(error)
                if self.began && passes(&error) || error.has_code(Code::TableNotFound) && self.awaits_successor() =>
            {
                sleep(PAUSE).await;
                Ok(())
            }
            Err(error) => {
                // A revision that was read once, and does not exist now.
                if let Some((revision, _)) = self.known.as_ref().filter(|_| error.has_code(Code::BadRequest))
                    && client
                        .history(Some(&revision.to_string()))
                        .await
                        .is_err_and(|own| own.has_code(Code::BadRequest))
                {
                    return Err(other_history(*revision));
                }
                Err(CliError::from(error).map_failure(name_options))
            }
        }
    }

    /// Fails if the database was purged and created again since the first feed.
    async fn check_same_database(&mut self, client: &Client) -> Result<(), CliError> {
        let Some(name) = self.context.cluster.database()? else { return Ok(()) };
        // The feed will tell if the node is lost.
        let databases = client.until(client.timeout()).databases().await.unwrap_or_default();
        let created = databases.into_iter().find(|database| database.name == name).and_then(|own| own.created);
        if created.is_some_and(|created| *self.created.get_or_insert_with(|| created.clone()) != created) {
            let message = format!("database \"{name}\" was dropped, and another one now has its name");
            return Err(refused(Failure::new(Code::DatabaseNotFound, message)));
        }
        Ok(())
    }

    /// Whether the feed has begun, and goes on while no table has its name.
    fn awaits_successor(&self) -> bool {
        self.began && self.watch.reports_replaced && !self.watch.ends
    }

    fn lose(&mut self, why: String) {
        self.feed = None;
        self.lost.get_or_insert(why);
    }
}

fn other_history(revision: u64) -> CliError {
    let message = format!("revision {revision} is from another history: the cluster was rebuilt or rolled back");
    refused(Failure::new(Code::Compacted, message).hint("--initial begins with the current rows"))
}

fn refused(failure: Failure) -> CliError {
    ClientError::from(failure).into()
}

/// Whether the error may be temporary.
fn passes(error: &ClientError) -> bool {
    error.failure().is_none_or(|failure| failure.retryable || failure.code == Code::Internal)
}

/// Makes the hint name options in place of the parameters of HTTP.
fn name_options(failure: &mut Failure) {
    if let Some(hint) = &mut failure.hint {
        *hint = hint.replace("initial=true", "--initial").replace("report_replaced=true", "--report-replaced");
    }
}
