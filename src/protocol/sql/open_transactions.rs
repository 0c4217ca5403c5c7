//! The answer of `GET /v1/sql/transactions`.

use serde::{Deserialize, Serialize};

/// The open transactions of one node, or of all.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct TransactionList {
    /// Those with the write lock come first, then the waiting ones, each by age.
    pub transactions: Vec<TransactionInfo>,
    /// The nodes that have answered.
    pub nodes: Vec<TransactionNode>,
}

/// An open transaction.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TransactionInfo {
    /// The name by which an admin can end it. It gives no other access.
    pub id: String,
    /// The node that runs it.
    pub node: u64,
    /// `None` without logins.
    pub user: Option<String>,
    /// The address from which it was begun.
    pub client: String,
    /// Its part in the write lock.
    pub lock: LockStatus,
    /// The time since it began.
    pub age_ms: u64,
    /// The time since its last statement ended; 0 while one runs.
    pub idle_ms: u64,
    /// The first tables that it has used.
    pub tables: Vec<String>,
    /// The transactions and writes that wait for it.
    pub waiters: u64,
}

/// Whether a transaction has the write lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LockStatus {
    /// It has it.
    Held,
    /// It is in the queue.
    Waiting,
    /// It only reads, or has given the lock up.
    None,
}

/// What a node reports besides its transactions.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TransactionNode {
    /// Its id.
    pub node: u64,
    /// Its transactions and writes that wait for the write lock.
    pub waiting: u64,
    /// The user with the largest share of a pool that was full in the last minute.
    pub filled_by: Option<String>,
}
