//! The row of a lock. Each attempt to take it has a random holder id, on which renewal and release are conditional.

use std::cell::RefCell;
use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until, timeout_at};
use uuid::Uuid;

use super::backoff::Backoff;
use crate::commands::own_tables::create_if_missing;
use crate::commands::watch::wait_for_change;
use crate::context::Context;
use crate::error::{CliError, exit};
use crate::print::value_text;
use ddb_client::{Client, ClientError, Search};
use ddb_model::{Alteration, Cell, Check, Code, Filter, Op, Operation, Precondition, PutMode};

const TABLE: &str = ddb_model::LOCKS_TABLE;
const COLUMNS: [&str; 5] = ["id:text", "holder:text", "owner:text", "since:timestamp", "until:timestamp"];

/// The pause after a request that reached no leader.
const PAUSE: Duration = Duration::from_millis(50);

/// A lock, from the view of one process that wants it.
pub(super) struct Lock<'a> {
    client: Client,
    name: &'a str,
    ttl: Duration,
    context: &'a Context,
    /// The holder id of an attempt that has, or may have, succeeded.
    holder: RefCell<Option<String>>,
}

/// A lock that is held.
pub(super) struct Lease {
    /// The revision at which it was taken.
    pub(super) revision: u64,
    /// When the last successful request for it was sent. It cannot expire before `ttl` after that.
    pub(super) renewed_at: Instant,
}

impl<'a> Lock<'a> {
    pub(super) fn new(name: &'a str, ttl: Duration, context: &'a Context) -> Result<Lock<'a>, CliError> {
        let client = context.lasting_client()?.linearizable();
        Ok(Lock { client, name, ttl, context, holder: RefCell::new(None) })
    }

    /// The addresses of the nodes, as known now.
    pub(super) fn endpoints(&self) -> String {
        self.client.endpoints().iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
    }

    /// A client for one request.
    fn client(&self) -> Client {
        self.client.until(self.client.timeout())
    }

    fn until(&self) -> (String, Cell) {
        ("until".into(), Cell::Text(format!("+{}ms", self.ttl.as_millis())))
    }

    /// Takes the lock, and waits up to `wait` for its holders.
    ///
    /// # Errors
    /// Exit code 5 if it is still held then.
    pub(super) async fn acquire(&self, wait: Option<Duration>) -> Result<Lease, CliError> {
        let deadline = wait.map(|wait| Instant::now() + wait);
        let is_late = || deadline.is_some_and(|deadline| Instant::now() >= deadline);
        let filters = vec![Filter::new("id", Op::Eq, self.name)?];
        let (mut has_waited, mut has_answered) = (false, false);
        let (mut backoff, mut reads_first) = (Backoff::default(), false);
        loop {
            let (began, inserts) = (Instant::now(), !std::mem::take(&mut reads_first));
            let attempt = if inserts { self.try_acquire().await } else { Ok(None) };
            if inserts && has_waited && matches!(attempt, Ok(None)) {
                backoff.record_loss(began.elapsed());
            }
            let held = match attempt {
                Ok(Some(lease)) => {
                    self.warn_if_not_renewable().await;
                    return Ok(lease);
                }
                Ok(None) => self.naming_right(self.current_holder(&filters).await).await,
                Err(error) => Err(error),
            };
            has_answered |= !held.as_ref().is_err_and(|error| error.exit() == exit::UNREACHABLE);
            let retries = (has_waited || has_answered && wait.is_some()) && !is_late();
            let (holder, revision) = match held {
                Ok(Some(held)) => held,
                Ok(None) => continue,
                Err(error) if !inserts && error.has_code(Code::TableNotFound) => continue,
                Err(error) if retries && (error.is_outage() || error.exit() == exit::UNKNOWN) => {
                    sleep(PAUSE).await;
                    continue;
                }
                Err(error) => return Err(error),
            };
            if !has_waited {
                self.restore_expiry().await;
            }
            let message = format!("lock \"{}\" is held by {holder}", self.name);
            if is_late() {
                return Err(CliError::Result { exit: exit::CONFLICT, message });
            }
            if !std::mem::replace(&mut has_waited, true) && !self.context.format.is_json() {
                self.context.note(&format!("{message}; waiting"));
            }
            let freed =
                wait_for_change(&self.client, TABLE, &filters, revision, |change| change.after.is_none(), self.context);
            match deadline {
                Some(deadline) => timeout_at(deadline, freed)
                    .await
                    .map_err(|_| CliError::Result { exit: exit::CONFLICT, message })??,
                None => freed.await?,
            }
            let resume = Instant::now() + backoff.delay();
            sleep_until(deadline.map_or(resume, |deadline| deadline.min(resume))).await;
            reads_first = true;
        }
    }

    /// Makes locks expire if their table has come from a dump, which has no such setting.
    async fn restore_expiry(&self) {
        if self.client().schema(TABLE).await.is_ok_and(|table| table.ttl.is_none())
            && self
                .client()
                .warning(|_| ())
                .alter_table(TABLE, &[Alteration::Ttl { column: Some("until".into()) }])
                .await
                .is_err()
            && !self.context.format.is_json()
        {
            self.context.warn(&format!("locks never expire here; an admin can run: ddb table alter {TABLE} ttl until"));
        }
    }

    /// Inserts the row; `None` if that has to be tried again.
    async fn try_acquire(&self) -> Result<Option<Lease>, CliError> {
        let (holder, renewed_at) = (Uuid::new_v4().simple().to_string(), Instant::now());
        let texts = [("holder", holder.clone()), ("owner", owner()), ("since", "now".into())];
        let cells: Vec<_> =
            texts.map(|(name, text)| (name.into(), Cell::Text(text))).into_iter().chain([self.until()]).collect();
        self.holder.replace(Some(holder));
        let result = match self.client().put(TABLE, self.name, &cells, PutMode::Insert, Precondition::Always).await {
            // Too little of its time would be left to start the command.
            Ok(_) if renewed_at.elapsed() > self.ttl / 2 => Ok(None),
            Ok(put) => return Ok(Some(Lease { revision: put.written.revision, renewed_at })),
            Err(error) => Err(CliError::from(error)),
        };
        if result.as_ref().is_err_and(|error| error.exit() != exit::UNKNOWN) {
            self.holder.take();
        }
        // If this fails as well, the row expires.
        let _ = self.release().await;
        match result {
            Err(error) if error.has_code(Code::RowExists) => Ok(None),
            Err(error) if error.has_code(Code::TableNotFound) => {
                create_if_missing(&self.client(), TABLE, &COLUMNS, Some("until")).await.map(|()| None)
            }
            result => self.naming_right(result).await,
        }
    }

    fn renewal(&self) -> Operation {
        Operation::Put {
            table: TABLE.into(),
            row_id: self.name.into(),
            cells: vec![self.until()],
            mode: PutMode::Update,
        }
    }

    /// The refusal that a renewal would get for lack of `write:ddb_locks`. It is asked for only briefly, as the lock
    /// may be held already.
    async fn missing_right(&self) -> Option<ClientError> {
        let client = self.client.until(self.client.timeout().min(self.ttl / 8));
        client.transact(&[], &[self.renewal()], true).await.err().filter(|error| error.has_code(Code::Forbidden))
    }

    /// Replaces a refusal that names the right for one request, such as `insert`, by one that names the right for all.
    async fn naming_right<T>(&self, result: Result<T, CliError>) -> Result<T, CliError> {
        match result {
            Err(error) if error.has_code(Code::Forbidden) => {
                Err(self.missing_right().await.map_or(error, CliError::from))
            }
            result => result,
        }
    }

    async fn warn_if_not_renewable(&self) {
        let login = self.context.endpoints().and_then(|endpoints| self.context.login(&endpoints));
        // With JSON the later error must be alone on stderr.
        if matches!(login, Ok(Some(_)))
            && !self.context.format.is_json()
            && let Some(refusal) = self.missing_right().await
        {
            let (name, time) = (self.name, self.ttl / 4);
            self.context.warn(&format!(
                "{refusal}, so lock \"{name}\" cannot be renewed; the command will be stopped after {time:?}"
            ));
        }
    }

    /// Who has the lock since when, and the revision at which that was so; `None` if it is free.
    async fn current_holder(&self, filters: &[Filter]) -> Result<Option<(String, u64)>, CliError> {
        let search = Search { table: TABLE.into(), filters: filters.to_vec(), ..Search::default() };
        let Some(page) = self.client().search(&search).next().await? else { return Ok(None) };
        Ok(page.rows.first().map(|row| {
            let text =
                |column: &str| row.data.iter().find(|(name, _)| name == column).map(|(_, value)| value_text(value));
            (
                format!("{} since {}", text("owner").unwrap_or_default(), text("since").unwrap_or_default()),
                page.revision,
            )
        }))
    }

    /// Renews the lock a quarter of its time after the last renewal, and tries until that succeeds.
    ///
    /// # Errors
    /// Why it never will.
    pub(super) async fn renew(&self, renewed_at: Instant) -> Result<Instant, String> {
        sleep_until(renewed_at + self.ttl / 4).await;
        loop {
            let sent = Instant::now();
            match self.if_holder(self.renewal()).await {
                Ok(()) => return Ok(sent),
                Err(error) if is_gone(&error) => return Err("its row was deleted".into()),
                Err(error) if error.has_code(Code::Forbidden) => return Err(error.to_string()),
                Err(_) => sleep(PAUSE).await,
            }
        }
    }

    /// Deletes the row if it is this process's.
    ///
    /// # Errors
    /// The cluster did not answer.
    pub(super) async fn release(&self) -> Result<(), ClientError> {
        if self.holder.borrow().is_none() {
            return Ok(());
        }
        let deleted =
            self.if_holder(Operation::Delete { table: TABLE.into(), row_id: self.name.into(), if_exists: false }).await;
        self.holder.take();
        deleted.or_else(|error| if is_gone(&error) { Ok(()) } else { Err(error) })
    }

    async fn if_holder(&self, operation: Operation) -> Result<(), ClientError> {
        let holder = self.holder.borrow().clone().unwrap_or_default();
        let filters = vec![Filter::new("holder", Op::Eq, &holder)?];
        let check = Check { table: TABLE.into(), row_id: self.name.into(), exists: None, revision: None, filters };
        match self.client().transact(&[check], &[operation], false).await {
            Err(error) if error.has_code(Code::Forbidden) => Err(self.missing_right().await.unwrap_or(error)),
            result => result.map(drop),
        }
    }
}

/// Whether the row does not exist, or is somebody else's.
fn is_gone(error: &ClientError) -> bool {
    error.has_code(Code::ConditionFailed) || error.has_code(Code::TableNotFound)
}

/// This process, for people.
fn owner() -> String {
    let user = std::env::var("USER").map_or(String::new(), |user| format!("{user}@"));
    format!("{user}{} (pid {})", rustix::system::uname().nodename().to_string_lossy(), std::process::id())
}
