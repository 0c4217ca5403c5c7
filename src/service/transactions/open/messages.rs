//! The id of an open transaction, and the requests to the node that has it. They are a part of the protocol.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::request::Claim;
use ddb_model::{
    Actor, Code, Detail, Failure, IdempotencyKey, ShardId, SqlContext, SqlErrorKind, SqlQuery, SqlResult,
    TransactionMode, TypedResults, Value,
};
use ddb_replication::DetailedFailure;
use ddb_shards::{NodeId, Trailing, calls};
use ddb_sql::{CommandResult, DriverCounts};

/// The most time for a statement, besides its wait for the lock.
pub(crate) const STATEMENT_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) const ROLLBACK_TIMEOUT: Duration = Duration::from_secs(5);

/// Names an open transaction. It cannot be guessed.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct TransactionId {
    pub(crate) host: NodeId,
    pub(crate) began_ms: u64,
    pub(crate) secret: u128,
}

impl TransactionId {
    pub(crate) fn commit_key(&self) -> IdempotencyKey {
        IdempotencyKey::for_fence(self.began_ms, self.secret)
    }
}

impl fmt::Display for TransactionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}-{:032x}", self.host.shard, self.host.node, self.began_ms, self.secret)
    }
}

impl FromStr for TransactionId {
    type Err = Failure;

    fn from_str(text: &str) -> Result<TransactionId, Failure> {
        let mut parts = text.splitn(4, '-');
        let mut parse = || {
            let host = NodeId { shard: parts.next()?.parse().ok()?, node: parts.next()?.parse().ok()? };
            Some(TransactionId {
                host,
                began_ms: parts.next()?.parse().ok()?,
                secret: u128::from_str_radix(parts.next()?, 16).ok()?,
            })
        };
        parse().ok_or_else(|| Failure::new(Code::BadRequest, "invalid transaction id"))
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Request {
    Begin {
        mode: TransactionMode,
        savepoints: Vec<String>,
        began_with_savepoint: bool,
    },
    Execute(Arc<SqlQuery>),
    Describe(Arc<SqlQuery>),
    Savepoint(String),
    Release(String),
    RollbackTo(String),
    Set(ddb_sql::Setting, u32),
    /// The client is not idle.
    KeepAlive,
    Commit,
    Rollback,
    /// Operations on rows.
    Command(Arc<ddb_model::Write>),
    /// Follows the `Begin` of a transaction that restarts.
    Replay(Arc<Restart>),
    /// A write with a list of arguments for each step. It is never sent to another node, and so has to stay the last.
    #[serde(skip)]
    Repeat(Arc<SqlQuery>, Arc<[Vec<Value>]>),
}

/// What it takes to begin a transaction again in another shard.
#[derive(Serialize, Deserialize)]
pub(crate) struct Restart {
    pub(super) shard: ShardId,
    /// The tables of the statement that needs this shard.
    pub(super) tables: Vec<String>,
    pub(super) mode: TransactionMode,
    /// The savepoints before the first step.
    pub(super) savepoints: Vec<String>,
    pub(super) began_with_savepoint: bool,
    pub(super) steps: Vec<Step>,
}

/// The digest of a statement's results, or the code of its error.
pub(super) type Outcome = Result<u128, Code>;

/// A request that a transaction has served. Only a statement has a time and an outcome.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Step {
    pub(super) request: Request,
    pub(super) context: SqlContext,
    pub(super) now_ms: Option<u64>,
    pub(super) outcome: Option<Outcome>,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Reply {
    Begun(NodeId),
    Done(Executed),
    /// The savepoint has begun the transaction, so its release has to be a commit.
    NeedsCommit,
    Committed(CommitReport),
    /// The node knows nothing about the transaction, or does not answer.
    Missing,
    /// Asks the host to restart the transaction, and to send the request again.
    Restart(Arc<Restart>),
}

impl Reply {
    pub(crate) fn into_executed(self) -> Executed {
        if let Reply::Done(executed) = self { executed } else { Executed::default() }
    }
}

/// The result of work.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Executed {
    /// That of the snapshot.
    pub(crate) revision: u64,
    pub(crate) results: TypedResults,
    pub(crate) warnings: Vec<String>,
    pub(crate) rows_read: u64,
    /// For repeated steps, which never leave their node, the counts that belong to each result.
    #[serde(skip)]
    pub(crate) counts: Vec<DriverCounts>,
    /// Between nodes it takes the place of the `results`, by `encode_command`.
    #[serde(skip)]
    pub(crate) command: Option<Box<CommandResult>>,
}

/// A command's result as nodes send and compare it: one row, with the encoded effect and then the remarks.
pub(super) fn encode_command(command: &CommandResult) -> Result<TypedResults, Failure> {
    let effect = postcard::to_vec(&command.effect).map_err(|error| Failure::internal(error.to_string()))?;
    let mut row = vec![Value::Bytes(effect)];
    row.extend(command.remarks.iter().cloned().map(Value::Text));
    Ok(TypedResults(vec![SqlResult { rows: vec![row], ..SqlResult::default() }]))
}

pub(super) fn decode_command(TypedResults(results): TypedResults) -> Result<CommandResult, Failure> {
    let mut values = results.into_iter().flat_map(|result| result.rows).flatten();
    let Some(Value::Bytes(effect)) = values.next() else { return Err(no_command_result()) };
    let effect = postcard::from_bytes(&effect).map_err(|_| no_command_result())?;
    let remarks = values.filter_map(|value| if let Value::Text(remark) = value { Some(remark) } else { None });
    Ok(CommandResult { effect, remarks: remarks.collect() })
}

pub(super) fn no_command_result() -> Failure {
    Failure::internal("a command has no result")
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct CommitReport {
    pub(crate) revision: u64,
    pub(crate) warnings: Vec<String>,
    /// What it has written, for the audit log.
    pub(crate) details: Vec<String>,
    pub(crate) changes_schema: bool,
}

calls! {
    /// A request to a transaction, which must not be repeated. The inner error is that of the request.
    pub(crate) CallTransaction = "transaction" {
        actor: Actor, id: TransactionId, request: Request, context: SqlContext, timeout: Duration, catalog_version: u64,
        large_timeout: Option<Duration>,
        #[serde(skip_serializing_if = "Trailing::is_absent")] claim: Trailing<Arc<Claim>>
    } -> Result<Reply, DetailedFailure>;
}

/// The error of a statement that does not suit the state of its transaction.
pub(crate) fn wrong_state(message: impl Into<String>) -> Failure {
    Failure::new(Code::BadSql, message).with_detail(Detail::Sql(SqlErrorKind::TransactionState))
}

/// The error of a request that may repeat one that has committed.
pub(crate) fn outcome_unknown(reason: &str) -> Failure {
    Failure { retryable: false, ..Failure::new(Code::Timeout, reason).unknown() }
}

/// The error of a statement after the commit.
pub(crate) fn already_committed() -> Failure {
    outcome_unknown("the transaction was already committed, by an earlier request")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_result_keeps_its_form_between_nodes() {
        let effect = ddb_model::Effect::Scripted { answer: None, choice: 3 };
        let row = vec![Value::Bytes(postcard::to_vec(&effect).unwrap()), Value::Text("remark".into())];
        let encoded =
            encode_command(&CommandResult { effect: effect.clone(), remarks: vec!["remark".into()] }).unwrap();
        assert_eq!(encoded.0, [SqlResult { rows: vec![row], ..SqlResult::default() }]);
        let decoded = decode_command(encoded).unwrap();
        assert_eq!(decoded.effect, effect);
        assert_eq!(decoded.remarks, ["remark"]);
    }

    #[test]
    fn restart_keeps_its_bytes() {
        let context = SqlContext::default();
        let restart = Arc::new(Restart {
            shard: 2,
            tables: vec!["t".into()],
            mode: TransactionMode::Deferred,
            savepoints: vec!["s".into()],
            began_with_savepoint: true,
            steps: vec![Step { request: Request::Release("s".into()), context, now_ms: Some(9), outcome: Some(Ok(7)) }],
        });
        let context = postcard::to_vec(&context).unwrap();
        let body = [&[2, 1, 1, b't', 0, 1, 1, b's', 1, 1, 4, 1, b's'][..], &context, &[1, 9, 1, 0, 7]].concat();
        assert_eq!(postcard::to_vec(&Request::Replay(restart.clone())).unwrap(), [&[11][..], &body].concat());
        assert_eq!(postcard::to_vec(&Reply::Restart(restart)).unwrap(), [&[5][..], &body].concat());
    }
}
