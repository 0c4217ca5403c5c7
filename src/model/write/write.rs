//! Writes, the commands in the log.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

use crate::{
    AccessStep, Alteration, Cell, Change, Check, ColumnSpec, Definition, Filter, HistoryLimits, IndexSpec, Operation,
    RangeRead, RestoreStep, SchemaVersion, Script, ScriptStep, ShardStep, Undrop,
};

/// How a put treats an existing row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PutMode {
    /// The row must be absent (`row_exists`).
    Insert,
    /// The row is created, or replaced: columns left out get their default.
    Replace,
    /// The row must exist (`row_not_found`); columns left out keep their values.
    Update,
}

/// A condition on the current row (`revision_mismatch`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Precondition {
    /// None.
    Always,
    /// The row's last change has this revision.
    Revision(u64),
    /// The row is absent.
    Absent,
}

/// How an import treats existing rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum OnConflict {
    /// The row is refused (`row_exists`).
    #[default]
    Error,
    /// The existing row stays.
    Skip,
    /// It is replaced: columns left out get their default.
    Replace,
    /// It stays if it has the same values and is refused otherwise (`row_exists`): this resumes an interrupted import.
    Same,
    /// It gets the values that are given, and keeps the others. From edition 3 on.
    Update,
}

impl OnConflict {
    /// All of them with their names.
    pub const NAMES: [(&'static str, OnConflict); 5] = [
        ("error", OnConflict::Error),
        ("skip", OnConflict::Skip),
        ("replace", OnConflict::Replace),
        ("same", OnConflict::Same),
        ("update", OnConflict::Update),
    ];

    /// The valid names, for messages.
    pub const HINT: &'static str = "use error, skip, replace, update or same";

    /// Whether existing rows get new values.
    pub fn overwrites(self) -> bool {
        matches!(self, OnConflict::Replace | OnConflict::Update)
    }

    /// Its name.
    pub fn as_str(self) -> &'static str {
        Self::NAMES.iter().find(|(_, own)| *own == self).map_or("error", |(name, _)| name)
    }
}

/// One row of an import.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PutRow {
    /// The line in the import, for messages.
    pub line: u64,
    /// The row id as text.
    pub row_id: String,
    /// Values by the index of their column in `PutRows::columns`; each index at most once.
    pub cells: Vec<(u32, Cell)>,
}

/// One change to the tables, as it goes through the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Write {
    /// Creates a table.
    CreateTable {
        /// Its name.
        name: String,
        /// Its columns, in order.
        columns: Vec<ColumnSpec>,
    },
    /// Drops a table with all its rows. Since edition 4 it is retained for as long as the history has the drop.
    DropTable {
        /// Its name.
        name: String,
    },
    /// Inserts, replaces or updates a row.
    Put {
        /// The table's name.
        table: String,
        /// The row id as text.
        row_id: String,
        /// Values by column name; each name at most once.
        cells: Vec<(String, Cell)>,
        /// How an existing row is treated.
        mode: PutMode,
        /// A condition on the current row.
        when: Precondition,
    },
    /// Deletes a row.
    Delete {
        /// The table's name.
        table: String,
        /// The row id as text.
        row_id: String,
        /// A condition on the current row.
        when: Precondition,
    },
    /// Inserts or replaces rows, all or none, at one revision. Since edition 3, one that replaces large rows takes only
    /// the first ones; its counts say how many.
    PutRows {
        /// The table's name.
        table: String,
        /// The names of the columns that the rows' cells refer to.
        columns: Vec<String>,
        /// The rows, in order.
        rows: Vec<PutRow>,
        /// How existing rows are treated.
        on_conflict: OnConflict,
    },
    /// Runs several operations, all or none, at one revision.
    Transaction {
        /// The conditions; the first that fails refuses the whole transaction.
        checks: Vec<Check>,
        /// The operations, in order; each sees the effects of the earlier ones.
        operations: Vec<Operation>,
    },
    /// Applies the same change to several rows, at one revision; missing rows and rows that fail the filters are
    /// skipped.
    ChangeRows {
        /// The table's name.
        table: String,
        /// The row ids as text, in the order of their keys.
        row_ids: Vec<String>,
        /// The filters that a row must pass.
        filters: Vec<Filter>,
        /// The change.
        change: Change,
        /// Whether this is the last batch.
        last: bool,
    },
    /// Changes the columns of a table, all or none.
    AlterTable {
        /// The table's name.
        name: String,
        /// The changes, in order.
        changes: Vec<Alteration>,
    },
    /// Adds an index; `BuildIndex` adds the existing rows.
    CreateIndex {
        /// The table's name.
        table: String,
        /// The index.
        index: IndexSpec,
    },
    /// Drops an index.
    DropIndex {
        /// The table's name.
        table: String,
        /// The index's name.
        index: String,
    },
    /// Adds more rows to an index that is being built.
    BuildIndex {
        /// The table's name.
        table: String,
        /// The index's name.
        index: String,
        /// The most rows of this step.
        rows: u32,
    },
    /// Switches the cluster to a newer edition. It takes no revision.
    RaiseEdition {
        /// The edition.
        to: u32,
    },
    /// Checks whether more rows of a table fit its new column types, or its new constraints.
    FitRows {
        /// The table's name.
        table: String,
        /// The most rows of this step.
        rows: u32,
    },
    /// A step of a restore. Only the first and the last take a revision.
    Restore(RestoreStep),
    /// Replaces the stored members of the cluster. It takes no revision.
    SetMembers {
        /// The version to replace; 0 if none are stored.
        after: u64,
        /// The JSON of `Members`.
        members: String,
    },
    /// Drops the changes up to a revision from the history. It takes no revision.
    TrimHistory {
        /// The revision.
        through: u64,
    },
    /// Sets the limits of the history. It takes no revision.
    LimitHistory(HistoryLimits),
    /// A later write of a command that consists of several.
    Continue {
        /// The revision of the command's first write.
        command: u64,
        /// The write, which must not be one of these.
        #[serde(deserialize_with = "inner_write")]
        write: Box<Write>,
    },
    /// A change of users, tokens or login settings.
    Access(AccessStep),
    /// Creates a table whose rows expire at the time in one of its columns.
    CreateExpiring {
        /// Its name.
        name: String,
        /// Its columns, in order.
        columns: Vec<ColumnSpec>,
        /// The column with the expiry time.
        ttl: String,
    },
    /// Deletes those of these rows that have expired.
    Expire {
        /// The table's name.
        table: String,
        /// The row ids as text.
        row_ids: Vec<String>,
    },
    /// The writes of SQL statements, applied if everything that the statements read is unchanged (`conflict`).
    Script(Box<Script>),
    /// Creates a table without a column `id`, whose row ids are left out of `SELECT *`.
    CreateKeyless {
        /// Its name.
        name: String,
        /// Its columns, in order.
        columns: Vec<ColumnSpec>,
    },
    /// Inserts a row with a generated id.
    InsertNew {
        /// The table's name.
        table: String,
        /// The row id for a table with text ids. With integer ids, the next integer is used instead.
        row_id: String,
        /// Values by column name; each name at most once.
        cells: Vec<(String, Cell)>,
    },
    /// Changes the first of these rows that exist and pass the filters (`conflict` if there are none).
    TakeRows {
        /// The table's name.
        table: String,
        /// The row ids as text, in the order in which to take them.
        row_ids: Vec<String>,
        /// The filters that a row must pass; others are skipped.
        filters: Vec<Filter>,
        /// The change of each row.
        change: Change,
        /// The most rows to take.
        most: u32,
    },
    /// Reserves the next row ids of a table with integer ids, or else the next values of its numbered column.
    /// It takes no revision.
    ReserveIds {
        /// The table's name.
        table: String,
        /// The number of ids.
        count: u32,
    },
    /// A script that takes one row of a queue: the first of its choices that is still in the queue. It is a `conflict` if
    /// that row has changed.
    TakeNext {
        /// The script, which has choices and no steps.
        script: Box<Script>,
        /// The filters that each row in the queue passes. A row that has changed is skipped only if it fails them.
        filters: Vec<Filter>,
    },
    /// A transaction of an undo, which the history marks as one. It is a `conflict` if one of the schemas has changed.
    Revert {
        /// The schemas of its tables.
        schemas: Vec<SchemaVersion>,
        /// The conditions, one for each row.
        checks: Vec<Check>,
        /// The operations, in order.
        operations: Vec<Operation>,
    },
    /// As `PutRows`, but rows with an empty id get a generated one, as in `InsertNew`. An integer id must not be
    /// that of a row which has been written since the command began, as it may have been generated for another row.
    AppendRows {
        /// The table's name.
        table: String,
        /// The names of the columns that the rows' cells refer to.
        columns: Vec<String>,
        /// The rows, in order.
        rows: Vec<PutRow>,
        /// How existing rows are treated.
        on_conflict: OnConflict,
        /// The ids to use in a table with text ids, one for each row without an id.
        text_ids: Vec<String>,
    },
    /// As `Script`, or as `TakeNext` if it has choices. It is also a `conflict` if a later revision has changed a row
    /// that is covered by one of the reads, before or after that change.
    CheckedScript {
        /// The script.
        script: Box<Script>,
        /// For a queue, the filters that its rows pass.
        filters: Vec<Filter>,
        /// What it has read of tables with too many rows to list them.
        reads: Vec<RangeRead>,
        /// What else has to hold.
        guards: Vec<crate::Guard>,
    },
    /// Changes a schema by the rules of edition 3.
    Define(Definition),
    /// A step of a script.
    Step(ScriptStep),
    /// A step of a cluster with shards.
    Shard(ShardStep),
    /// Brings back dropped or replaced tables.
    Undrop(Undrop),
    /// Drops a table without retaining it. If there is none, it purges the retained tables of that name.
    PurgeTable {
        /// Its name.
        name: String,
    },
    /// Purges those of these dropped tables that are still retained. It takes no revision.
    PurgeRetained {
        /// The revision of each drop, and the table's id.
        tables: Vec<(u64, u32)>,
    },
    /// Stores a piece of a large script in a hidden table. It takes no revision.
    #[expect(missing_docs, reason = "the comment of the variant explains its fields")]
    StagePiece { transaction: u64, number: u32, bytes: bytes::Bytes },
    /// As `Transaction`, with primary keys in place of row ids. Each operation has a text id, in case it inserts a row.
    #[expect(missing_docs, reason = "the comment of the variant explains its fields")]
    KeyedTransaction { checks: Vec<Check>, operations: Vec<Operation>, text_ids: Vec<String> },
    /// Records how far a continuous archive is. It takes no revision.
    Archive(crate::ArchiveStep),
    /// Creates, drops or purges a named database.
    Database(crate::DatabaseStep),
    /// Keeps an attempt from committing, unless it has done so. It takes no revision.
    FenceAttempt(crate::AttemptKey),
    /// Removes all rows of a table at once. Not released yet.
    #[cfg(feature = "next-edition")]
    Truncate {
        /// The table's name.
        table: String,
    },
}

thread_local! {
    /// Whether a write inside another one is being deserialized.
    static IS_INNER: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
}

/// Deserializes the inner writes of `Write::Continue` and of scripts. These must not contain such a write again,
/// because each level would use more of the stack.
pub(super) fn inner_write<'de, T: Deserialize<'de>, D: Deserializer<'de>>(reader: D) -> Result<T, D::Error> {
    if IS_INNER.replace(true) {
        return Err(D::Error::custom("a write has parts that have parts"));
    }
    let write = T::deserialize(reader);
    IS_INNER.set(false);
    write
}

/// The client's unique key for a write, which makes it safe to send again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdempotencyKey {
    /// 1 to 200 bytes of visible ASCII.
    pub key: String,
    /// A hash of the write's body, which tells a retry from a reuse of the key.
    pub digest: u128,
}

impl IdempotencyKey {
    /// A key that a node makes for one commit. Keys that are made one after the other are stored next to each other.
    pub fn for_fence(now_ms: u64, secret: u128) -> IdempotencyKey {
        IdempotencyKey { key: format!("~{now_ms:x}{:x}", secret as u64), digest: u128::MAX }
    }

    /// Whether it is such a key, whose proposer has to learn of each attempt with an unknown outcome.
    pub fn is_for_fence(&self) -> bool {
        self.digest == u128::MAX
    }
}

/// A write with everything that its node adds to it, so that applying it needs no clock.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Proposal {
    /// The write.
    pub write: Write,
    /// Its idempotency key, if it has one.
    pub key: Option<IdempotencyKey>,
    /// When the node received it: milliseconds since 1970, UTC.
    pub at_ms: u64,
}

/// How fresh a read has to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
#[non_exhaustive]
pub enum Level {
    /// It sees every write that was acknowledged before it began, on any node.
    #[default]
    Linearizable,
    /// The same, except that the leader answers a query without asking a quorum while it has its lease.
    Leader,
    /// It sees the current state of this node, without waiting, even without a quorum.
    Stale,
}

impl Level {
    /// All, the strongest first.
    pub const ALL: [Level; 3] = [Level::Linearizable, Level::Leader, Level::Stale];

    /// Its name in requests.
    pub fn name(self) -> &'static str {
        match self {
            Level::Linearizable => "linearizable",
            Level::Leader => "leader",
            Level::Stale => "stale",
        }
    }
}
