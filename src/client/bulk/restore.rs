//! Sending a backup to a cluster: a file of any size, sent once.

use std::fs;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::{Stream, stream};
use reqwest::{Body, Method};
use tokio::fs::File;
use tokio::io::{AsyncRead, AsyncReadExt as _, stdin};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::error::{ClientError, FailedAttempt};
use crate::methods::read;
use crate::transport::{AttemptResult, Request, attempt, send};
use crate::{Client, Endpoint};
use ddb_model::{Code, Failure, Restored, WriteOutcome};

/// How much of the file is read at a time.
const READ_BYTES: usize = 256 << 10;
/// How often a node that has received the whole file is checked for signs of life.
const LIVENESS_INTERVAL: Duration = Duration::from_secs(2);

/// The options of a restore.
#[derive(Clone, Debug, Default)]
pub struct Restore {
    /// Restore only this table.
    pub table: Option<String>,
    /// Its new name.
    pub name: Option<String>,
    /// Whether existing tables may be replaced.
    pub replace: bool,
    /// Whether, with `replace`, the tables and views that a whole backup lacks are dropped. Otherwise they refuse it.
    pub drop_others: bool,
    /// Whether to only check the backup.
    pub dry_run: bool,
    /// Whether the restored tables have no expiry.
    pub no_ttl: bool,
    /// Whether the backup's users and tokens are added to those that the cluster has.
    pub users: bool,
    /// Whether the cluster may have other tables.
    pub beside: bool,
    /// The shards for all tables, instead of those that they were in.
    pub shards: Vec<u64>,
}

impl Client {
    /// Sends the backup in `file`, or on stdin if that is `-`, to a node that has a leader; `sent` receives the number of
    /// bytes sent. The client's timeout limits how long the node may accept no data, or not respond.
    ///
    /// # Errors
    /// The file cannot be read, or as every call. In any case either all tables are restored or none is.
    pub async fn restore(
        &self,
        restore: &Restore,
        file: &str,
        sent: &Arc<AtomicU64>,
    ) -> io::Result<Result<Restored, ClientError>> {
        let mut request =
            Request::read(Method::POST, "/v1/restore").header("content-type", "application/octet-stream".into());
        // It is sent only once and needs no key.
        request.write = true;
        for (name, value) in [
            ("table", &restore.table),
            ("as", &restore.name),
            ("shards", &restore.shards.iter().map(u64::to_string).reduce(|all, id| format!("{all},{id}"))),
        ] {
            if let Some(value) = value {
                request = request.param(name, value);
            }
        }
        if restore.replace {
            request = request.param("replace", "true").param("yes", "true");
        }
        let Restore { drop_others, no_ttl, users, beside, .. } = *restore;
        let flags = [("drop_others", drop_others), ("no_ttl", no_ttl), ("users", users), ("beside", beside)];
        for (name, _) in flags.iter().filter(|(_, is_set)| *is_set) {
            request = request.param(name, "true");
        }
        if let Some(Err(error)) = (!restore.dry_run).then(|| self.check_allowed(&request)) {
            return Ok(Err(error));
        }
        // Without a file, the request finds a node that can do it, and is refused for the same reasons: a refusal may be
        // lost while a file is being sent. If there are none, the node misses the file.
        let mut empty = request.clone().param("dry_run", "true");
        empty.write = false;
        if let Err(error) = self.call(&empty).await
            && error.failure().is_none_or(|failure| failure.code != Code::BadBackup)
        {
            return Ok(Err(error));
        }
        if restore.dry_run {
            request = request.param("dry_run", "true");
        }
        let can_repeat = fs::metadata(file).is_ok_and(|about| about.is_file());
        let (endpoints, first) = (self.endpoints.all(), self.first.load(Ordering::Relaxed));
        let (mut tried, mut refused) = (Vec::new(), None);
        for endpoint in endpoints.iter().cycle().skip(first).take(endpoints.len()) {
            let source: Source = if file == "-" { Box::pin(stdin()) } else { Box::pin(File::open(file).await?) };
            let failure = match self.send_all(&request, endpoint, source, sent.clone()).await {
                AttemptResult::Done(answer) => {
                    self.report_warnings(&answer.body);
                    return Ok(read(&request, &answer));
                }
                AttemptResult::Refused(failure)
                    if can_repeat && failure.retryable && failure.fate == WriteOutcome::NotApplied =>
                {
                    tried.push(FailedAttempt { endpoint: endpoint.clone(), reason: failure.message.clone() });
                    refused = Some(failure);
                    continue;
                }
                AttemptResult::Refused(failure) => failure,
                AttemptResult::NotSent(reason) => {
                    tried.push(FailedAttempt { endpoint: endpoint.clone(), reason });
                    continue;
                }
                AttemptResult::Lost(reason) => {
                    let message = format!("node {endpoint} stopped answering: {reason}");
                    let hint = "all tables are restored, now or soon, or none is: check with ddb table list";
                    Failure::new(Code::Timeout, message).unknown().hint(hint)
                }
            };
            return Ok(Err(ClientError::Failed { failure, write: true, tried }));
        }
        Ok(Err(match refused {
            Some(failure) => ClientError::Failed { failure, write: true, tried },
            None => ClientError::Unreachable(tried),
        }))
    }

    async fn send_all(
        &self,
        request: &Request,
        endpoint: &Endpoint,
        source: Source,
        sent: Arc<AtomicU64>,
    ) -> AttemptResult<crate::transport::Answer> {
        sent.store(0, Ordering::Relaxed);
        let (sender, taken) = watch::channel(());
        let body = Body::wrap_stream(pieces(source, sender, sent));
        let answer = async {
            match send(&self.http, request, endpoint, self.timeout, body).await {
                AttemptResult::Done(response) => crate::transport::whole(response).await,
                AttemptResult::Refused(failure) => AttemptResult::Refused(failure),
                AttemptResult::NotSent(reason) => AttemptResult::NotSent(reason),
                AttemptResult::Lost(reason) => AttemptResult::Lost(reason),
            }
        };
        tokio::select! {
            biased;
            answer = answer => answer,
            silence = self.silence(endpoint, taken) => AttemptResult::Lost(silence),
        }
    }

    /// Completes when the node has accepted no data for too long, or has the whole file and does not respond.
    async fn silence(&self, endpoint: &Endpoint, mut taken: watch::Receiver<()>) -> String {
        let time = self.timeout.as_secs_f64();
        loop {
            match timeout(self.timeout, taken.changed()).await {
                Ok(Ok(())) => {}
                // The end of the file.
                Ok(Err(_)) => break,
                Err(_) => return format!("it accepted no more data for {time} s"),
            }
        }
        let request = Request::read(Method::GET, "/livez");
        loop {
            sleep(LIVENESS_INTERVAL).await;
            match timeout(self.timeout, attempt(&self.http, &request, endpoint, self.timeout)).await {
                Ok(AttemptResult::Done(_) | AttemptResult::Refused(_)) => {}
                _ => return format!("it did not respond for {time} s"),
            }
        }
    }
}

/// The source of a backup.
type Source = Pin<Box<dyn AsyncRead + Send>>;

/// The file in pieces; `taken` is notified of each, and `sent` receives the bytes so far.
fn pieces(
    source: Source,
    taken: watch::Sender<()>,
    sent: Arc<AtomicU64>,
) -> impl Stream<Item = io::Result<Bytes>> + Send + 'static {
    stream::try_unfold((source, taken, sent), |(mut source, taken, sent)| async move {
        let mut piece = BytesMut::with_capacity(READ_BYTES);
        let length = source.read_buf(&mut piece).await?;
        sent.fetch_add(length as u64, Ordering::Relaxed);
        taken.send_replace(());
        Ok((length > 0).then(|| (piece.freeze(), (source, taken, sent))))
    })
}
