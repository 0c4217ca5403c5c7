//! Editions: the versions of the rules that a cluster uses.
//!
//! A write never changes its meaning. A new rule is a new variant of `Write`, or of a type inside it, and
//! `Write::needs` names the edition that allows it. Only a rule that affects all writes checks the edition when it is
//! applied. A cluster uses one edition, which `Write::RaiseEdition` raises; docs/developing.md describes how to add a
//! rule.

use crate::{
    Alteration, Cell, Change, Check, ColumnSpec, Definition, Filter, Guard, OnConflict, Op, Operation, RestoreStep,
    ScriptStep, ShardStep, Write,
};

/// The edition of release 0.1.
pub const FIRST_EDITION: u32 = 1;

/// Since this edition the leader's clock stamps each log entry, and refusals are stored as facts.
pub const SECOND_EDITION: u32 = 2;

/// Since this edition the store keeps a running checksum of its writes.
pub const THIRD_EDITION: u32 = 3;

/// The edition of release 0.4.
pub const FOURTH_EDITION: u32 = 4;

/// Since this edition each log entry has a budget of memory and disk space.
pub const FIFTH_EDITION: u32 = 5;

/// The edition of release 0.6.
pub const SIXTH_EDITION: u32 = 6;

/// The edition of release 0.7.
pub const SEVENTH_EDITION: u32 = 7;

/// The edition of release 0.8.
pub const EIGHTH_EDITION: u32 = 8;

/// The edition of the last release. Peers must know it, and a leader raises older data to it, so only apply meets the
/// editions before it.
pub const OLDEST_EDITION: u32 = 7;

/// The newest edition that this release knows.
pub const NEWEST_EDITION: u32 = if cfg!(feature = "next-edition") { 9 } else { 8 };

/// What an edition brings, for people.
pub fn brought_by(edition: u32) -> &'static [&'static str] {
    match edition {
        2 => &[
            "the leader's clock alone tells the time of a write, so one wrong clock no longer stops keys from being \
                 forgotten",
            "columns may have the type date, and change their types",
            "backups can be restored: ddb restore",
            "nodes can be added, replaced and removed: ddb node",
            "every change is kept for a week: ddb watch, ddb history, ddb undo",
            "users can have passwords, rights and tokens: ddb user, ddb auth",
            "SQL that writes: ddb sql --write",
            "rows can expire: ddb table create --ttl",
            "times can be relative to now: ddb insert jobs 1 due=+30m",
            "the next rows of a queue can be taken: ddb update --where state=queued --limit 1",
            "an import can replace all rows of a table: ddb import --replace-table",
        ],
        3 => &[
            "nodes compare a checksum of their writes every second",
            "a token is revoked with the token that created it, and each user has separate idempotency keys",
            "a node whose data differs from that of a majority is quarantined",
            "one command can change both the type of a column and the expiry of rows",
            "--at shows the right columns before a transaction that altered a table several times",
            "the history keeps writes of more than 12 MiB, and finds times after quiet periods and wrong clocks",
            "users who get a right after a table was dropped cannot read its changes",
            "counters: ddb update counters builds n+=1",
            "imports that add and merge rows: ddb import --append, --on-conflict update",
            "SQL transactions are serializable however many rows they read",
            "CREATE INDEX can stand among other statements",
            "foreign keys, CHECK, views, and the types bytes and decimal",
            "numbered columns, the time as a default, NOCASE, and names in any script",
            "indexes with expressions, WHERE, id and long values",
            "tables can be renamed, and dumps imported: ddb table rename, ddb import --all dump.sql",
        ],
        4 => &[
            "a dropped or replaced table can be brought back: ddb undo",
            "shards notice when one of them was started from an older copy",
            "open transactions, and tables with SQLite's types for drivers and ORMs",
            "computed defaults, PRAGMA user_version, and 256 indexes for a table",
            "large transactions, triggers, generated columns and temporary tables",
        ],
        5 => &[
            "every write is checked against the memory and disk space of the nodes as it is applied",
            "updates and deletes compare an application's times as instants: ddb delete --where at.lt=-30d",
            "ddb insert --key, ddb table alter reset-ids, and commands within ddb txn",
            "exact tables, which behave as SQLite's: --sqlite-types=exact",
            "continuous backups: ddb archive",
        ],
        6 => &[
            "updates and deletes find an application's times in integers, its times of day, booleans and UUIDs",
            "booleans are stored as t and f in columns that have those",
            "increments of an application's decimals are exact: ddb update accounts 1 balance+=0.2",
            "exact tables with an INTEGER PRIMARY KEY can be hashed: ddb table move events --shards 0,1",
            "foreign keys can be turned off: ddb table alter orders no-enforce",
            "an exact table can have a column row_id, and a name that begins with a digit",
        ],
        7 => &[
            "updates and deletes find times of day from 24:00:00 on, and times that a huge number puts off forever",
            "in their filters, = and != also take a value as it was typed, such as the text true in a BOOLEAN",
            "vector indexes: CREATE INDEX docs_idx ON docs (libsql_vector_idx(embedding))",
            "several databases: ddb database create shop",
        ],
        8 => &[
            "a user sees the past of a table only from the moment of the grant",
            "a purge ends the rights in its database",
            "a restore can drop what the backup lacks: ddb restore --replace --drop-others",
            "a write is refused unless a majority has the disk space for the pages that it changes",
        ],
        _ => &[],
    }
}

impl Write {
    /// The first edition that can apply it.
    pub fn needs(&self) -> u32 {
        match self {
            Write::RaiseEdition { to } => SECOND_EDITION.max(*to),
            Write::CreateTable { columns, .. } => of_columns(columns),
            Write::CreateExpiring { columns, .. } | Write::CreateKeyless { columns, .. } => {
                of_columns(columns).max(SECOND_EDITION)
            }
            Write::AlterTable { changes, .. } => newest(changes.iter().map(Alteration::needs)),
            Write::Script(script) | Write::TakeNext { script, .. } => {
                newest(script.writes().map(Write::needs)).max(SECOND_EDITION)
            }
            Write::CheckedScript { script, guards, .. } => {
                newest(script.writes().map(Write::needs).chain(guards.iter().map(Guard::needs))).max(THIRD_EDITION)
            }
            Write::Continue { write, .. } => write.needs().max(SECOND_EDITION),
            Write::Restore(step) => step.needs(),
            Write::Access(step) => step.needs(),
            Write::Archive(_) => FIFTH_EDITION,
            Write::Database(_) => SEVENTH_EDITION,
            Write::KeyedTransaction { checks, .. } => of_checks(checks).max(FIFTH_EDITION),
            Write::Put { cells, .. } => of_cells(cells),
            Write::InsertNew { cells, .. } => of_cells(cells).max(SECOND_EDITION),
            Write::Transaction { checks, operations } => {
                let operations = operations.iter().map(|operation| match operation {
                    Operation::Put { cells, .. } => of_cells(cells),
                    Operation::Delete { .. } | Operation::Get { .. } => FIRST_EDITION,
                });
                newest(operations).max(of_checks(checks))
            }
            Write::ChangeRows { change, filters, .. } => of_change(change).max(of_filters(filters)),
            Write::TakeRows { change, filters, .. } => of_change(change).max(of_filters(filters)).max(SECOND_EDITION),
            Write::PutRows { rows, .. } | Write::AppendRows { rows, .. }
                if rows.iter().flat_map(|row| &row.cells).any(|(_, cell)| cell.is_default()) =>
            {
                FOURTH_EDITION
            }
            Write::PutRows { on_conflict, .. } => match on_conflict {
                OnConflict::Error | OnConflict::Skip | OnConflict::Replace | OnConflict::Same => FIRST_EDITION,
                OnConflict::Update => THIRD_EDITION,
            },
            Write::DropTable { .. }
            | Write::Delete { .. }
            | Write::CreateIndex { .. }
            | Write::DropIndex { .. }
            | Write::BuildIndex { .. } => FIRST_EDITION,
            Write::FitRows { .. }
            | Write::SetMembers { .. }
            | Write::TrimHistory { .. }
            | Write::LimitHistory(_)
            | Write::Expire { .. }
            | Write::ReserveIds { .. } => SECOND_EDITION,
            Write::Shard(ShardStep::Change(crate::MapChange::CommitRestore { .. })) => EIGHTH_EDITION,
            Write::Shard(ShardStep::AdoptWithId(..) | ShardStep::Sync { .. }) => FOURTH_EDITION,
            Write::Define(definition) => definition.needs().max(THIRD_EDITION),
            Write::Revert { .. } | Write::AppendRows { .. } | Write::Shard(_) => THIRD_EDITION,
            Write::Step(ScriptStep::MoveRow { .. } | ScriptStep::ClaimNumber { .. } | ScriptStep::SetKeyMode(_)) => {
                THIRD_EDITION
            }
            Write::Step(ScriptStep::NoteUndo { .. }) => SEVENTH_EDITION,
            Write::Step(_) | Write::StagePiece { .. } => FOURTH_EDITION,
            Write::Undrop(_) | Write::PurgeTable { .. } | Write::PurgeRetained { .. } => FOURTH_EDITION,
            #[cfg(feature = "next-edition")]
            Write::Truncate { .. } => NEWEST_EDITION,
        }
    }
}

impl Guard {
    fn needs(&self) -> u32 {
        match self {
            Guard::Schemas(_) | Guard::UnusedId { .. } | Guard::Row { .. } => THIRD_EDITION,
            Guard::UserVersion(_) => FOURTH_EDITION,
        }
    }
}

impl Definition {
    fn needs(&self) -> u32 {
        match self {
            Definition::CreateTable { columns, changes, .. } => {
                newest(changes.iter().map(Alteration::needs)).max(of_columns(columns))
            }
            Definition::AlterTable { changes, .. } => newest(changes.iter().map(Alteration::needs)),
            Definition::SetSource { .. }
            | Definition::SetTriggers { .. }
            | Definition::CreateTemporaryView { .. }
            | Definition::RenameTableOnly { .. } => FOURTH_EDITION,
            Definition::CreateView { name, .. } if name == crate::EXACT_BY_DEFAULT => FIFTH_EDITION,
            Definition::CreateView { name, .. } if name == crate::USER_VERSION => FOURTH_EDITION,
            Definition::RenameTable { .. } | Definition::CreateView { .. } | Definition::DropView { .. } => {
                THIRD_EDITION
            }
        }
    }
}

impl RestoreStep {
    /// The first edition that can apply it.
    fn needs(&self) -> u32 {
        match self {
            RestoreStep::Table(table) => table.needs(),
            RestoreStep::TableWithOptions(table, options) => {
                table.clone().with_options(options.clone()).needs().max(THIRD_EDITION)
            }
            RestoreStep::ShowAll { access, .. } if access.edition_of_rights() > FIRST_EDITION => {
                access.edition_of_rights()
            }
            RestoreStep::LastNumber { .. } => THIRD_EDITION,
            RestoreStep::ShowAlone { .. } => EIGHTH_EDITION,
            RestoreStep::Begin { .. }
            | RestoreStep::Rows { .. }
            | RestoreStep::Show { .. }
            | RestoreStep::Copy { .. }
            | RestoreStep::Replace { .. }
            | RestoreStep::Abandon { .. }
            | RestoreStep::ShowAll { .. }
            | RestoreStep::Finish { .. }
            | RestoreStep::CopyWhole { .. } => SECOND_EDITION,
        }
    }
}

fn of_filters(filters: &[Filter]) -> u32 {
    newest(filters.iter().map(|filter| match filter.op {
        Op::Typed(filter_type, _) => filter_type.edition(),
        Op::Time(_) => FIFTH_EDITION,
        _ => FIRST_EDITION,
    }))
}

fn of_checks(checks: &[Check]) -> u32 {
    newest(checks.iter().map(|check| of_filters(&check.filters)))
}

fn of_columns(columns: &[ColumnSpec]) -> u32 {
    newest(columns.iter().map(|column| column.kind.edition()))
}

fn of_cells(cells: &[(String, Cell)]) -> u32 {
    newest(cells.iter().map(|(_, cell)| match cell {
        Cell::Exact(_) | Cell::Text(_) => FIRST_EDITION,
        Cell::Increment(_) => THIRD_EDITION,
        Cell::Default(_) => FOURTH_EDITION,
    }))
}

fn of_change(change: &Change) -> u32 {
    match change {
        Change::Update(cells) => of_cells(cells),
        Change::Delete => FIRST_EDITION,
    }
}

fn newest(editions: impl Iterator<Item = u32>) -> u32 {
    editions.max().unwrap_or(FIRST_EDITION)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Choice, RowKey, Script};

    #[test]
    fn nested_writes_raise_the_required_edition() {
        let newer = Write::RaiseEdition { to: 9 };
        let script = |steps, choices| Script { revision: 1, seen: vec![], steps, choices, answer: None };
        let choice = Choice { table: "t".into(), row: RowKey(vec![1]), steps: vec![newer.clone()], answer: None };
        assert_eq!(script(vec![newer.clone()], vec![]).into_write(vec![]).needs(), 9);
        assert_eq!(script(vec![], vec![choice]).into_write(vec![]).needs(), 9);
        assert_eq!(Write::Continue { command: 1, write: Box::new(newer) }.needs(), 9);
    }

    #[test]
    fn increments_need_the_third_edition_in_every_write() {
        let cells = vec![("n".to_string(), Cell::Increment(crate::Value::Int(1)))];
        let (table, row_id, mode) = (String::new, String::new, crate::PutMode::Update);
        let change = || Change::Update(cells.clone());
        let operations = vec![Operation::Put { table: table(), row_id: row_id(), cells: cells.clone(), mode }];
        let when = crate::Precondition::Always;
        for write in [
            Write::Put { table: table(), row_id: row_id(), cells: cells.clone(), mode, when },
            Write::Transaction { checks: vec![], operations },
            Write::ChangeRows { table: table(), row_ids: vec![], filters: vec![], change: change(), last: true },
            Write::TakeRows { table: table(), row_ids: vec![], filters: vec![], change: change(), most: 1 },
        ] {
            assert_eq!(write.needs(), THIRD_EDITION, "{write:?}");
        }
    }

    #[test]
    fn only_what_is_new_needs_the_second_edition() {
        let spec = |word: &str| ColumnSpec::parse(word).unwrap();
        let create = |columns: &[&str]| Write::CreateTable {
            name: "t".into(),
            columns: columns.iter().map(|word| spec(word)).collect(),
        };
        let add = |word| Write::AlterTable { name: "t".into(), changes: vec![Alteration::Add(spec(word))] };
        assert_eq!([create(&["id", "a:timestamp"]).needs(), add("a:int").needs()], [FIRST_EDITION; 2]);
        assert_eq!([create(&["id", "a:date"]).needs(), add("a:date").needs()], [SECOND_EDITION; 2]);
    }
}
