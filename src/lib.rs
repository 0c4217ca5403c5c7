//! ddb: a replicated SQL database for the command line.
//!
//! A Rust program talks to a cluster through [`client`], with the types of [`model`] and [`protocol`]. The other
//! modules are the parts of the `ddb` program, which ARCHITECTURE.md describes.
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

// Items are re-exported by name, so that what the crates of the workspace share among themselves stays internal. Every
// path here was released, and must stay.

#[cfg(all(feature = "mutants", not(debug_assertions)))]
compile_error!("the feature `mutants` breaks promises on purpose: no release may have it");

/// The file format of backups.
pub mod backup {
    pub use ddb_backup::{About, Backup, BadBackup, Held, OpenError, Reader, open_backup};
}

/// The load generator of `ddb bench`.
pub mod bench {
    pub use ddb_bench::{
        Access, Checked, Latency, Nodes, Outcome, Plan, Process, Progress, Row, Session, Spread, Stop, Target, Via,
        Workload, fill, run,
    };
}

/// The command line.
pub mod cli {
    pub use ddb_cli::run;
}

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

/// The configuration of a node.
pub mod config {
    pub use ddb_config::{
        Config, ConfigError, Explained, LOCAL, NODES, NodeConfig, master, outdated_nodes, timings_for,
    };
}

/// Files in one directory, on the real disk or a simulated one.
pub mod disk {
    pub use ddb_disk::{
        Disk, File, RealDisk, RealFile, SimDisk, check_completed, check_may_block, fail_point, is_nonblocking,
        lacks_descriptor, try_nonblocking,
    };
}

/// Conversion of CSV, JSON and workbooks for imports.
pub mod ingest {
    pub use ddb_ingest::{
        Clean, DateForm, Encoding, Options, Packing, Reader, ShownRow, Survey, Surveyor, Target, decimal, delimiter,
        encoding, explain, first_rows, is_unquoted, kept_name, plain_name, plain_word, unpacked, worded,
    };
    #[cfg(feature = "workbooks")]
    pub use ddb_ingest::{Sheet, sheet};
}

/// Names, values, tables, filters, writes and failures.
pub mod model {
    pub use ddb_model::{
        AccessChange, AccessControl, AccessDone, AccessStep, Action, Actor, AddedNode, Affinity, Alarm, AlterContext,
        Alteration, Answer, Applied, AuthMode, AuthSwitch, Awaited, BackupHeader, CatalogUpdate, Cell, Change, Changed,
        Check, CheckConstraint, Choice, ClusterStatus, Code, Collation, Column, ColumnDefault, ColumnOptions,
        ColumnSpec, ColumnType, Comparison, Condition, ConfigChange, Configured, Constraint, Contact, CopiedAnswer,
        CopyPosition, Counts, Decimal, DefineAction, Definition, Detail, Distribution, Effect, EndedChange, Entry,
        ExactType, Expression, FILES_LOST, Failure, Filter, ForeignKey, Function, Guard, History, HistoryLimits,
        HistoryStatus, IdempotencyKey, Ids, Impairment, Index, IndexExpression, IndexPlan, IndexSpec, IndexState,
        IndexTerm, JoiningNode, KeyMode, KeyRange, Lacks, Leader, LeaderRequest, Level, Link, Lookup, MAIN,
        MAX_COLUMNS, MAX_FILTER_BYTES, MAX_FILTERS, MAX_INDEX_COLUMNS, MAX_INDEXED_BYTES, MAX_INDEXES, MAX_KEPT_ANSWER,
        MAX_OPERATIONS, MAX_ROW_ID, MAX_SCRIPT_ROWS, MAX_SEEN_ROWS, MAX_SHARD, MAX_TOKENS, MAX_TRANSACTION_BYTES,
        MAX_USERS, MapChange, Member, MemberChange, Members, MembersAnswer, MembersRequest, MigrationError, Misfit,
        Move, MoveKind, MoveStatus, MoveStep, NEWEST_EDITION, NODES_PER_SHARD, Names, Naming, Need, Node, NodeDigest,
        NodeStatus, NodeVersion, NotText, NowForm, OLDEST_EDITION, OTHER_CLUSTER, OnConflict, Op, Operation,
        OperationEffect, OperationResult, Operator, Order, PEERS_OPEN, Part, PasswordHash, Piece, Placement, Position,
        Precision, Precondition, Principal, Proposal, PutMode, PutRow, REPLICAS_DIFFER, RangeRead, ReadRow, Reason,
        RecoveredShard, Refusal, Reloaded, ReplacedNode, Requester, RestoreStep, Restored, RestoredFrom, Restoring,
        Retype, RevisionChanges, Right, Role, Row, RowChange, RowIdPlan, RowKey, RowMigration, RowName, Rule,
        SHARED_TABLE_IDS, SchemaChange, SchemaLogEntry, SchemaUpdate, SchemaVersion, Script, ScriptAnswer, ScriptStep,
        Seen, SeenPart, SetNode, Shard, ShardCatalog, ShardId, ShardList, ShardMap, ShardNodes, ShardState,
        ShardStatus, ShardStep, SortPosition, SqlAction, SqlColumn, SqlErrorKind, SqlParams, SqlQuery, SqlResult,
        Table, TableOption, TablePiece, TableRight, TableRows, Thresholds, TimeOp, Token, TokenDigest, Unchecked,
        Unfit, Upgrade, UpgradeNode, User, Value, ValueRef, VerifyReport, ViewDefinition, Voters, Walk, Write,
        WriteOutcome, brought_by, check_account, check_name, check_row_id, check_transaction, compare_numbers,
        decode_base64, editions_up_to, encode_base64, excerpt, file_text, hidden_name, hidden_parts, instant,
        io_message, is_date, is_hidden, move_job, move_restore, nearest, new_name, next_revision, normalize_name,
        not_for_hashed, parse_address, parse_site, placement_key, quote_if_needed, relative_time, replaced_table,
        replacement, span_ms, sql_literal, suggestion, utc, utc_ms, value_from_text, with_line_ends, without_scheme,
    };
}

/// Deliberately broken guarantees, for mutation testing.
pub mod mutants {
    #[cfg(feature = "mutants")]
    pub use ddb_mutants::chosen;
    pub use ddb_mutants::{Mutant, on};
}

/// The JSON bodies of requests and answers.
pub mod protocol {
    #[cfg(feature = "fuzzing")]
    pub use ddb_protocol::fuzz;
    pub use ddb_protocol::{
        APPEND_HINT, AuthBody, AuthInfo, BadLine, ChangeLine, Changed, Command, CommandList, CreatedTable,
        CreatedToken, DatabaseInfo, EXCEL_MARK, Explain, FeedLine, ForeignKeyInfo, HistoryInfo, Imported, IndexInfo,
        Led, LineFormat, LoggedIn, Login, Moment, MoveRequest, NamedSql, NewShard, Outcome, Page, PlainInfo,
        RecordEnds, RefusalInfo, Replaced, RevisionLine, RowObject, RowReader, RowShape, RowVersion, ShardsChanged,
        SlowRequest, SlowRequests, SqlLine, SqlResults, SqlShape, StatementResult, Step, TableInfo, TableList,
        TokenBody, TokenInfo, TokenList, ToldRow, Transacted, TypeChange, Undo, UndoProgress, Undone, UserBody,
        UserInfo, UserList, VersionList, Whoami, Why, Written, bookmark, check_object, check_password, close_changes,
        close_rows, decode, decode_cursor, decode_failure, decode_feed_line, decode_ordered_cursor, decode_segment,
        decode_sql_line, decode_sql_results, decode_versions, digest_text, encode_alter_table, encode_body,
        encode_create_index, encode_create_table, encode_create_table_in, encode_cursor, encode_failure,
        encode_finish_upgrade, encode_insert, encode_ordered_cursor, encode_rename_table, encode_request,
        encode_row_body, encode_segment, encode_sql, encode_sql_answer, encode_sql_results, encode_taken,
        encode_transaction, excel_text, feed_end, feed_failure, format_duration, idempotency_key, index_path, key_text,
        level_name, login_end, missing_row_id, mode_name, moment, open_changes, open_rows, parse_alter_table,
        parse_cells, parse_create_index, parse_create_table, parse_create_table_v0, parse_delete, parse_digest,
        parse_duration, parse_exported, parse_finish_upgrade, parse_history_limits, parse_insert, parse_leader_request,
        parse_level, parse_members_request, parse_mode, parse_move, parse_new_shard, parse_row_body, parse_secret,
        parse_shard_list, parse_sql, parse_sql_params, parse_table_shards, parse_transaction, parse_transaction_line,
        parse_update, replacement_path, row_path, span_text, sql_key, table_path, token_end, write_altered_table,
        write_changed_row, write_changed_table, write_csv_field, write_csv_head, write_csv_text, write_excel_head,
        write_excel_row, write_line, write_row, write_table_row, write_version,
    };
}

/// One Raft group.
pub mod replication {
    #[cfg(feature = "fuzzing")]
    pub use ddb_replication::fuzz;
    pub use ddb_replication::{
        ChangeOrder, Check, DirectoryError, Greeted, Group, HoldScope, Inspected, Led, ReadWant, Recovery, Replay,
        Responder, Scratch, StartError, inspect, least_free,
    };
}

/// Creation and hashing of passwords and tokens.
pub mod secrets {
    pub use ddb_secrets::{
        digest_of, dummy_hash, hash_password, hmac_key, is_mistyped, is_password, new_token, sha256, tag,
    };
}

/// The HTTP server of a node.
pub mod server {
    pub use ddb_server::{
        Ended, Inspected, LOCAL_SOCKET, Limits, RecentLog, Recovery, ServeError, StartError, inspect, install_metrics,
        least_free, most_open_files, run,
    };
}

/// Sessions and transactions, for front ends inside a node.
pub mod service {
    pub use ddb_service::{
        Access, AuditLevel, Committed, Credentials, FileOptions, Operation, Outcome, RequestOptions, Service, Session,
        Statements, Transaction,
    };
}

/// SQL over a view of the store.
pub mod sql {
    #[cfg(feature = "fuzzing")]
    pub use ddb_sql::fuzz;
    pub use ddb_sql::{
        Answered, Dump, ExecutionContext, Fetch, Groups, NewIds, QueryCancellation, RemoteRows, RemoteTables,
        Reservation, ReservedIds, Scan, ScriptOutput, Sink, SqlError, SqliteFile, SqliteTable, StagedDump, Statements,
        Syntax, TableReferences, Transaction, Unterminated, find_semicolon, late, run, run_remote, thread_cpu_time,
        unquoted_tokens,
    };
}

/// The tables of one node.
pub mod store {
    #[cfg(feature = "fuzzing")]
    pub use ddb_store::fuzz;
    pub use ddb_store::{
        AllSchemas, Build, Changes, Contents, Digest, Draft, Examined, Export, FilteredScan, FrameMerger, Held,
        IndexScan, LONGEST_FRAME, LocalShard, LogSize, Merged, PastScope, Pipeline, RaftMetadata, Received, Receiver,
        Reverts, RowCursor, RowReader, RowState, Scan, SelectedCommand, Store, StoreError, TableSize, Ticket,
        UndoError, UndoPlan, UndoScope, Version, VersionCursor, Versions, View, decode_schema, encode_schema,
        read_value, try_nonblocking, write_value,
    };
}

/// TLS between nodes and for clients.
pub mod tls {
    pub use ddb_tls::{
        Accepted, Acceptor, CertificateIssuer, ClientConfig, ClusterKeys, Connector, KeyError, KeyedNetwork,
        OwnCertificate, ResolvesServerCert, Shown, TrustError, client_config, explained, fingerprint, is_not_tls,
        new_cluster_key,
    };
}

/// The change feed inside a node.
pub mod watch {
    pub use ddb_watch::{Feed, Feeds, Selection, Start, Terms};
}

/// The network, clock, randomness and threads of a node.
pub mod world {
    pub use ddb_world::threads::{spawn_blocking, spawn_low_priority};
    pub use ddb_world::{
        Chance, Clock, Dialled, Listener, Network, Origin, Stream, Tcp, WallClock, World, is_throttled, random_bytes,
        random_u64, random_uuid, simulate, simulated, stop_throttling, throttle, time_uuid, time_uuids,
    };
}
