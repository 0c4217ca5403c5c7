//! The domain types of ddb: names, values, tables, rows, filters, writes and their answers.
//!
//! This module depends on no other. It has the rules that every node and client must agree on: what a valid name is,
//! which value fits which column, what an error is called. It uses no disk, clock or socket.
//!
//! The layout on disk is in `store`, the JSON layout in `protocol`.

mod access_change;
mod access_control;
mod access_format;
mod access_step;
mod address;
mod backup;
mod base64;
mod check_rights;
mod cluster;
mod compare;
mod computed_default;
mod condition;
mod decimal;
mod definition;
mod did_you_mean;
mod distribution;
mod edition;
mod expression;
mod failure;
mod file_text;
mod filter;
mod hashed_writes;
mod history;
mod increment;
mod json;
mod member;
mod name;
mod numeric_ids;
mod order;
mod part;
mod refusal;
mod relative_bound;
mod reload;
mod required_rights;
mod restore;
mod right;
mod row_id;
mod row_id_plan;
mod row_migration;
mod schema;
mod script;
mod script_header;
mod search_index_plan;
mod shard_map;
mod shard_map_changes;
mod shard_status;
mod shard_step;
pub mod spelling;
mod sql;
mod thresholds;
mod time;
mod transaction;
mod undrop;
mod upgrade;
mod user_version;
mod value;
pub mod value_from_text;
mod variant;
mod write;
mod write_cost;
mod write_properties;
mod write_result;

pub use access_change::{AccessChange, MAX_TOKENS, MAX_USERS};
pub use access_control::{
    AccessControl, Actor, AuthMode, AuthSwitch, Lacks, PEERS_OPEN, PasswordHash, Principal, Requester, Token,
    TokenDigest, User,
};
pub use access_step::{AccessDone, AccessStep};
pub use address::{parse_address, parse_site, without_scheme};
pub use backup::{BackupHeader, Restored, RestoredFrom, TableRows};
pub use base64::{decode_base64, encode_base64};
pub use cluster::{
    Alarm, ClusterStatus, Configured, Contact, EXPIRY_OVERDUE, FILES_LOST, HistoryStatus, Impairment, Leader,
    LockHolder, NodeDigest, NodeStatus, NodeVersion, OTHER_CLUSTER, REPLICAS_DIFFER, Role, VerifyReport,
};
pub use compare::compare_numbers;
pub use computed_default::ComputedDefault;
pub use condition::Condition;
pub use decimal::{Decimal, Precision};
pub use definition::Definition;
pub use did_you_mean::{nearest, suggestion};
pub use distribution::Distribution;
pub use edition::{
    FIFTH_EDITION, FIRST_EDITION, FOURTH_EDITION, NEWEST_EDITION, SECOND_EDITION, THIRD_EDITION, brought_by,
};
pub use expression::{
    Affinity, Collation, Comparison, Expression, Function, Node, Operator, Rule, quote_if_needed, sql_literal,
};
pub use failure::StoredFailure;
pub use failure::{Code, Detail, Failure, Position, SqlErrorKind, WriteOutcome};
pub use file_text::{NotText, file_text, with_line_ends};
pub use filter::{Filter, MAX_FILTER_BYTES, MAX_FILTERS, Op};
pub use hashed_writes::{SchemaUpdate, not_for_hashed};
pub use history::{Changed, History, HistoryLimits, RevisionChanges, RowChange, SchemaChange};
pub use member::{
    AddedNode, EndedChange, JoiningNode, LeaderRequest, Member, MemberChange, Members, MembersAnswer, MembersRequest,
    ReplacedNode, SetNode, Voters,
};
pub use name::{Naming, check_name, excerpt, io_message, new_name, normalize_name};
pub use numeric_ids::{NumericIdBound, is_integer_id};
pub use order::{Order, SortPosition, Walk};
pub use part::Part;
pub use refusal::{Names, Reason, Refusal, RowName};
pub use relative_bound::TimeBounds;
pub use reload::{ConfigChange, Reloaded};
pub use restore::{RestoreStep, Restoring, hidden_name, hidden_parts, is_hidden, replaced_table, replacement};
pub use right::{Need, Right, TableRight, check_account};
pub use row_id::{Ids, MAX_ROW_ID, Row, RowKey, check_row_id};
pub use row_id_plan::{KeyRange, RowIdPlan};
pub use row_migration::{MigrationError, RowMigration};
pub use schema::{
    Action, AlterContext, Alteration, Awaited, CheckConstraint, Column, ColumnDefault, ColumnOptions, ColumnSpec,
    ColumnType, Constraint, Entry, ForeignKey, GeneratedColumn, Index, IndexExpression, IndexSource, IndexSpec,
    IndexState, IndexTerm, Link, Lookup, MAX_COLUMNS, MAX_INDEX_COLUMNS, MAX_INDEXED_BYTES, MAX_INDEXES, NowForm,
    Resolution, Retype, Table, TableFlags, TableOption, TableSource, Trigger, TriggerEvent, Unchecked, Unfit,
    ViewDefinition, covered_columns, decode_indexed,
};
pub use script::{
    Choice, Guard, KeyMode, LARGE_TIMEOUT, MAX_KEPT_ANSWER, MAX_SCRIPT_ROWS, MAX_SEEN_ROWS, RangeRead, Script,
    ScriptAnswer, ScriptStep, Seen, SeenPart, SqlAction, SqlResult,
};
pub use script_header::{RightSet, ScriptHeader, StagedSteps};
pub use search_index_plan::{IndexPlan, equality_range};
pub use shard_map::{
    MAIN, MAX_SHARD, Move, MoveKind, NODES_PER_SHARD, Placement, SHARED_TABLE_IDS, SchemaLogEntry, Shard, ShardId,
    ShardMap, ShardNodes, ShardState, move_job, move_restore, next_revision, placement_key,
};
pub use shard_status::{MoveStatus, ShardList, ShardStatus};
pub use shard_step::{
    CatalogUpdate, CopiedAnswer, CopyPosition, DefineAction, MapChange, MoveStep, Piece, RecoveredShard, ShardCatalog,
    ShardStep, SyncPoint, TablePiece,
};
pub use sql::{SqlColumn, SqlContext, SqlParams, SqlQuery, StatementDescription, TransactionMode, TypedResults};
pub use thresholds::Thresholds;
pub use time::{instant, is_date, relative_time, span_ms, utc, utc_ms};
pub use transaction::{
    Change, Check, MAX_OPERATIONS, MAX_TRANSACTION_BYTES, Operation, OperationEffect, OperationResult, ReadRow,
    SchemaVersion, check_transaction,
};
pub use undrop::{Undrop, UndropTable};
pub use upgrade::{Upgrade, UpgradeNode, editions_up_to};
pub use user_version::USER_VERSION;
pub use value::{Cell, Misfit, Value, ValueRef};
pub use write::{IdempotencyKey, Level, OnConflict, Precondition, Proposal, PutMode, PutRow, Write};
pub use write_cost::{WriteBudget, WriteCost, WriteLimits};
pub use write_result::{Answer, Applied, Counts, Effect};
