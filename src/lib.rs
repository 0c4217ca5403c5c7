//! ddb: a replicated SQL database for the command line.
//!
//! A Rust program talks to a cluster through [`client`], which is all that this crate offers. The other modules have
//! the types in its signatures. A release may add fields to them, so end a pattern with `..`, and a literal with
//! `..Default::default()` where the type has that.
//!
//! This example needs a running node, for instance from `ddb serve`:
//!
//! ```no_run
//! use std::time::Duration;
//!
//! use ddb::client::{Client, Endpoint, Search};
//! use ddb::model::{Cell, ColumnSpec, Filter, Level, Precondition, PutMode};
//!
//! #[tokio::main]
//! async fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     // All calls of a client share one deadline; `Client::until` gives a clone with a new one.
//!     let endpoints = [Endpoint::parse("http://127.0.0.1:8080")?];
//!     let client = Client::new(&endpoints, Duration::from_secs(10), Level::Linearizable)?;
//!
//!     client.create_table("students", &[ColumnSpec::parse("id:int")?, ColumnSpec::parse("name:text")?]).await?;
//!     let cells = [("name".to_string(), Cell::Text("Ahmed".into()))];
//!     client.put("students", "1", &cells, PutMode::Insert, Precondition::Always).await?;
//!
//!     let filters = vec![Filter::parse("name=Ahmed")?];
//!     let search = Search { table: "students".into(), filters, ..Search::default() };
//!     let mut pages = client.search(&search);
//!     while let Some(page) = pages.next().await? {
//!         for row in page.rows {
//!             println!("{:?}", row.data);
//!         }
//!     }
//!     Ok(())
//! }
//! ```

// Items are re-exported by name, so that what the crates of the workspace share among themselves stays internal.

/// A typed client of a cluster. Start with [`Client`](client::Client), or with [the example](crate).
///
/// A call tries all endpoints until its deadline. All attempts at a write have the same idempotency key, so it takes
/// effect once. A [`ClientError`](client::ClientError) says whether a failed write may have been applied.
pub mod client {
    pub use ddb_client::{
        BadEndpoint, ChangeRows, Client, ClientError, Credential, DashboardProxy, Endpoint, Export, FailedAttempt,
        Feed, Import, MembersChange, Pages, Piece, PieceError, Pieces, Put, Restore, Search, SqlAnswer, Watch,
    };
}

/// The reader with which [`Pieces`](client::Pieces) converts a file for an import.
pub mod ingest {
    pub use ddb_ingest::{Clean, DateForm, Encoding, Options, Reader, Target};
}

/// Values, schemas, filters, failures and the state of a cluster.
pub mod model {
    pub use ddb_model::{
        Action, AddedNode, Affinity, Alarm, Alteration, Cell, Change, Check, CheckConstraint, ClusterStatus, Code,
        Collation, Column, ColumnDefault, ColumnOptions, ColumnSpec, ColumnType, Comparison, ConfigChange, Configured,
        Constraint, Contact, Decimal, Detail, ExactType, Expression, Failure, Filter, ForeignKey, Function,
        HistoryStatus, Impairment, IndexExpression, IndexSpec, IndexTerm, Leader, LeaderRequest, Level, LockHolder,
        Member, MembersAnswer, MembersRequest, MoveStatus, Node, NodeDigest, NodeStatus, NodeVersion, NowForm,
        OnConflict, Op, Operation, Operator, Part, Position, Precision, Precondition, PutMode, Reason, Reloaded,
        ReplacedNode, Restored, RestoredFrom, Role, Rule, SetNode, ShardId, ShardList, ShardStatus, SqlErrorKind,
        SqlParams, SqlQuery, TableRows, Upgrade, UpgradeNode, Value, VerifyReport, Voters, WriteOutcome,
    };
}

/// The JSON bodies of requests and answers.
pub mod protocol {
    pub use ddb_protocol::{
        AuthBody, AuthInfo, BadLine, Changed, Command, CommandList, CreatedTable, CreatedToken, DatabaseInfo, Explain,
        ForeignKeyInfo, HistoryInfo, Imported, IndexInfo, Led, LineFormat, LoggedIn, Login, MoveRequest, NamedSql,
        NewShard, Outcome, Page, PlainInfo, ProfileInfo, RefusalInfo, Replaced, RevertedTable, RowObject, RowVersion,
        ShardsChanged, SlowRequest, SlowRequests, SqlResults, StatementResult, TableInfo, TableList, TokenBody,
        TokenInfo, TokenList, Transacted, TypeChange, Undo, UndoPreview, UndoProgress, Undone, UserBody, UserInfo,
        UserList, VersionList, Whoami, Written,
    };
}
