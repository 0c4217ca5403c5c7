//! The writes in the log of a release that the store's scripts do not have.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ddb_model::{
    Alteration, Cell, Check, ColumnSpec, ComputedDefault, Constraint, DefineAction, Definition, Distribution, Effect,
    Filter, Guard, IdempotencyKey, IndexSpec, KeyMode, KeyRange, MAIN, MapChange, Metric, MoveKind, MoveStep,
    NEWEST_EDITION, OnConflict, Op, Operation, Piece, Precondition, Proposal, PutMode, PutRow, RangeRead, RestoreStep,
    RowKey, SchemaUpdate, SchemaVersion, Script, ScriptStep, ShardCatalog, ShardNodes, ShardStep, SqlParams, SqlQuery,
    SyncPoint, USER_VERSION, Undrop, UndropTable, Value, VectorIndex, Write,
};
use ddb_sql::{ExecutionContext, LargeLimits, NewIds, QueryCancellation, ScriptOutput, Statements, Transaction};
use ddb_store::{RaftMetadata, Store, View};

use super::triggers::Recorder;

/// Writes that leave marks in the history: an undo, a clock that goes back, and a later part of a command.
pub(super) fn history_writes() -> Vec<Vec<Proposal>> {
    let table = || "h".to_string();
    let put = Operation::Put { table: table(), row_id: "1".into(), cells: Vec::new(), mode: PutMode::Replace };
    let absent = Check { table: table(), row_id: "1".into(), exists: Some(false), revision: None, filters: Vec::new() };
    let outdated = SchemaVersion { table: table(), id: u32::MAX, revision: 1 };
    let revert = |schemas| Write::Revert { schemas, checks: vec![absent.clone()], operations: vec![put.clone()] };
    let nothing = Write::Transaction { checks: Vec::new(), operations: Vec::new() };
    let writes = [
        (9_000, Write::CreateTable { name: table(), columns: vec![ColumnSpec::parse("v").unwrap()] }),
        (9_000, revert(vec![outdated])),
        (0, revert(Vec::new())),
        (0, Write::Continue { command: 1, write: Box::new(nothing) }),
        (9_000, Write::TrimHistory { through: 3 }),
    ];
    writes.map(|(at_ms, write)| vec![Proposal { write, key: None, at_ms }]).into()
}

/// Writes that increment, append and merge, and scripts whose reads are compared with the changes since their revision.
pub(super) fn checked_writes() -> Vec<Vec<Proposal>> {
    let (table, cell) = (|| "c".to_string(), |n| Cell::Exact(Value::Int(n)));
    let row = |row_id: &str, n| PutRow { line: 1, row_id: row_id.into(), cells: vec![(0, cell(n))] };
    let (columns, on_conflict) = (|| vec!["n".to_string()], OnConflict::Update);
    let (cells, when) = (vec![("n".into(), Cell::Increment(Value::Int(2)))], Precondition::Always);
    let increment = Write::Put { table: table(), row_id: "1".into(), cells, mode: PutMode::Update, when };
    let index = IndexSpec { name: None, columns: columns(), unique: true };
    let checked = |revision, text: &str| {
        let filters = vec![Filter { column: "n".into(), op: Op::Ge, text: text.into() }];
        let read = RangeRead { table: table(), index: None, ranges: vec![KeyRange::default()], filters };
        let script =
            Script { revision, seen: Vec::new(), steps: vec![increment.clone()], choices: Vec::new(), answer: None };
        script.into_checked_write(Vec::new(), vec![read], Vec::new())
    };
    let guarded = |guard| {
        let script =
            Script { revision: 0, seen: Vec::new(), steps: vec![increment.clone()], choices: Vec::new(), answer: None };
        script.into_checked_write(Vec::new(), Vec::new(), vec![guard])
    };
    let writes = [
        Write::CreateTable {
            name: table(),
            columns: ["id:int", "n:int"].map(|word| ColumnSpec::parse(word).unwrap()).into(),
        },
        Write::AppendRows {
            table: table(),
            columns: columns(),
            rows: vec![row("", 20), row("1", 1)],
            on_conflict,
            text_ids: vec!["u".into()],
        },
        Write::PutRows { table: table(), columns: columns(), rows: vec![row("1", 3)], on_conflict },
        Write::alter_table(table(), vec![Alteration::Constrain(Constraint::AddIndex(index))]),
        increment.clone(),
        checked(0, "1"),
        checked(u64::MAX, "1"),
        guarded(Guard::UnusedId { table: table(), id: 1 }),
        guarded(Guard::UnusedId { table: table(), id: 1_000 }),
        guarded(Guard::Schemas(0)),
        guarded(Guard::Row { table: table(), key: RowKey(vec![0; 8]), digest: 0 }),
    ];
    writes.map(|write| vec![Proposal { write, key: None, at_ms: 9_000 }]).into()
}

/// A table is dropped, brought back, and purged in each way. They name ids and revisions, so they begin the log.
pub(super) fn undrop_writes() -> Vec<Vec<Proposal>> {
    let name = || "u".to_string();
    let create = || Write::CreateTable { name: name(), columns: vec![ColumnSpec::parse("v:int:unique").unwrap()] };
    let (drop, purge) = (|| Write::DropTable { name: name() }, || Write::PurgeTable { name: name() });
    let undrop = |dropped_at| {
        let tables = vec![UndropTable { name: name(), id: 0, replacement: None }];
        Write::Undrop(Undrop { dropped_at, planned_at: dropped_at, tables })
    };
    let insert = Write::InsertNew { table: name(), row_id: "1".into(), cells: Vec::new() };
    let writes = [
        vec![create(), insert, drop(), undrop(3), undrop(3), drop()],
        vec![Write::PurgeRetained { tables: vec![(5, 0)] }, undrop(5)],
        vec![create(), drop(), create(), purge(), purge(), purge(), create(), drop()],
    ];
    writes.concat().into_iter().map(|write| vec![Proposal { write, key: None, at_ms: 9_000 }]).collect()
}

/// Runs statements without applying their writes. Tables are ddb's own unless a PRAGMA says otherwise.
pub(super) fn execute(view: View, text: &str, large: Option<LargeLimits>) -> ScriptOutput {
    let mut statements =
        Statements::parse(&SqlQuery { text: text.into(), params: SqlParams::Listed(Vec::new()) }).unwrap();
    statements.context.table_kind = ddb_model::TableKind::Ddb;
    let cancellation = Arc::new(QueryCancellation::new(Duration::from_secs(60)));
    let count = AtomicU64::new(1);
    let ids = NewIds::new(move || format!("new{}", count.fetch_add(1, Ordering::Relaxed)));
    let context = ExecutionContext { cancellation: &cancellation, choices: 4 };
    let mut transaction = Transaction::begin(view, ids, 1_000_000_000_000).unwrap();
    large.into_iter().for_each(|limits| transaction.make_large(limits));
    transaction.execute_all(&statements.into(), context).unwrap().0
}

/// The writes of SQL scripts that are separated by empty lines.
fn script_writes(scripts: &str) -> Vec<Write> {
    let store = Store::in_memory().unwrap();
    let apply = |write| store.apply(&[Proposal { write, key: None, at_ms: 0 }], RaftMetadata::default()).unwrap();
    apply(Write::RaiseEdition { to: NEWEST_EDITION }).remove(0).unwrap();
    let sql = |text: &str| {
        let ScriptOutput { script, filters, reads, guards, .. } = execute(store.view(), text, None);
        apply(script.clone().into_checked_write(filters, reads, guards)).remove(0).unwrap();
        // The log has other tables and revisions, so the script claims to have read nothing.
        Script { seen: Vec::new(), revision: u64::MAX, ..script }.into_write(Vec::new())
    };
    scripts.split("\n\n").map(sql).collect()
}

/// Writes that define and use each constraint, type and operator; some are refused.
pub(super) fn constraint_writes() -> Vec<Vec<Proposal>> {
    let put = |table: &str, row_id: &str, words: &[(&str, &str)]| {
        let cells = words.iter().map(|(name, text)| (name.to_string(), Cell::Text(text.to_string()))).collect();
        Write::Put {
            table: table.into(),
            row_id: row_id.into(),
            cells,
            mode: PutMode::Replace,
            when: Precondition::Always,
        }
    };
    let mut writes = script_writes(include_str!("../../../tests/data/formats/constraints.sql"));
    for (at, (d, s)) in
        (10..).zip([("1.5", "ab"), ("-1", "AB"), ("9.99", " 7"), ("1.005", "x"), ("3", "[1]"), ("2", "é%")])
    {
        writes.push(put("c d", &at.to_string(), &[("p", &(at % 4).to_string()), ("d", d), ("s", s), ("b", "AP8=")]));
    }
    writes.extend(["1", "2", "9"].map(|row_id| Write::Delete {
        table: "parents".into(),
        row_id: row_id.into(),
        when: Precondition::Always,
    }));
    writes.push(Write::DropTable { name: "parents".into() });
    writes.into_iter().map(|write| vec![Proposal { write, key: None, at_ms: 9_000 }]).collect()
}

/// Drops a parent with and without permission, and writes beside its orphans. The second and the last write are refused.
pub(super) fn orphan_writes() -> Vec<Vec<Proposal>> {
    let mut writes = script_writes(
        "CREATE TABLE lost (id INT); CREATE TABLE orphans (id INT, p INT REFERENCES lost ON DELETE CASCADE);
        INSERT INTO lost VALUES (1), (2); INSERT INTO orphans VALUES (1, 1), (2, 2)",
    );
    let drop = || Write::DropTable { name: "lost".into() };
    let keys_off = Write::Step(ScriptStep::SetKeyMode(KeyMode { is_off: true, is_deferred: false }));
    let allow = Write::Step(ScriptStep::AllowMissingParents);
    for steps in [vec![keys_off.clone(), drop()], vec![keys_off, allow, drop()]] {
        writes.push(Script::of_steps(u64::MAX, steps).into_write(Vec::new()));
    }
    writes.extend(script_writes("CREATE TABLE lost (id INT); INSERT INTO lost VALUES (1); DELETE FROM lost"));
    let cells = vec![("p".into(), Cell::Exact(Value::Int(2)))];
    writes.push(Write::InsertNew { table: "orphans".into(), row_id: String::new(), cells });
    writes.into_iter().map(|write| vec![Proposal { write, key: None, at_ms: 9_000 }]).collect()
}

/// Writes for flags, sources, variants, computed defaults and `user_version`; some are refused.
pub(super) fn sqlite_writes() -> Vec<Vec<Proposal>> {
    // Computed defaults name the revision of their schema, and the log has other revisions before.
    const REVISION: u64 = 1 << 40;
    let mut writes = vec![Write::Restore(RestoreStep::Begin { least: REVISION - 1 })];
    writes.extend(script_writes(include_str!("../../../tests/data/formats/sqlite_types.sql")));
    let (table, columns) = (|| "tokens".to_string(), || vec!["id".to_string(), "secret".to_string()]);
    let default = |text: &str, schema_revision| {
        Cell::Default(Box::new(ComputedDefault { value: Value::Text(text.into()), schema_revision }))
    };
    for (id, revision, count) in [("a", REVISION, 2), ("stale", 1, 2), ("incomplete", REVISION, 1)] {
        let cells = columns().into_iter().take(count).map(|name| (name, default(id, revision))).collect();
        writes.push(Write::InsertNew { table: table(), row_id: "u".into(), cells });
    }
    for (name, on_conflict) in OnConflict::NAMES {
        let cells = vec![(0, default(name, REVISION)), (1, default(name, REVISION))];
        let rows = ["a", ""].map(|id| PutRow { line: 1, row_id: id.into(), cells: cells.clone() }).into();
        writes.push(Write::AppendRows {
            table: table(),
            columns: columns(),
            rows,
            on_conflict,
            text_ids: vec!["u".into()],
        });
    }
    for version in [6, 7] {
        let steps = vec![Write::Define(Definition::DropView { name: USER_VERSION.into() })];
        let script = Script { revision: 0, seen: Vec::new(), steps, choices: Vec::new(), answer: None };
        writes.push(script.into_checked_write(Vec::new(), Vec::new(), vec![Guard::UserVersion(version)]));
    }
    let unique = (0..33).map(|number| ColumnSpec::parse(&format!("c{number}:int:unique")).unwrap());
    writes.push(Write::CreateTable { name: "many_indexes".into(), columns: unique.collect() });
    writes.into_iter().map(|write| vec![Proposal { write, key: None, at_ms: 9_000 }]).collect()
}

#[test]
fn apply_refuses_stale_and_missing_defaults_without_storing_that() {
    let store = Store::in_memory().unwrap();
    let apply =
        |write, key| store.apply(&[Proposal { write, key, at_ms: 0 }], RaftMetadata::default()).unwrap().remove(0);
    apply(Write::RaiseEdition { to: NEWEST_EDITION }, None).unwrap();
    let mut refusals = Vec::new();
    for (digest, Proposal { write, .. }) in (0..).zip(sqlite_writes().concat()) {
        let answer = apply(write, Some(IdempotencyKey { key: digest.to_string(), digest }));
        refusals.extend(answer.err().map(|failure| (failure.code.as_str(), failure.settled)));
    }
    assert_eq!(refusals, [("conflict", false), ("conflict", false), ("row_exists", true), ("conflict", false)]);
    let (view, table) = (store.view(), store.view().table("tokens").unwrap());
    let secrets: Vec<_> = view.scan(&table, None).map(|row| row.unwrap().1.values.remove(1)).collect();
    assert_eq!(secrets, ["replace", "replace", "same", "skip", "update"].map(|text| Value::Text(text.into())));
}

/// Vector indexes are created, refuse values, and are dropped. One is refused for an existing row.
pub(super) fn vector_writes() -> Vec<Vec<Proposal>> {
    let mut recorder = Recorder::new();
    recorder.apply_sql(
        "CREATE TABLE points (id INTEGER PRIMARY KEY, v F32_BLOB(1)); CREATE INDEX by_point ON points (libsql_vector_idx(v));
         PRAGMA sqlite_types = EXACT; CREATE TABLE embeddings (id INTEGER PRIMARY KEY, v FLOAT32(2), w F32_BLOB(2));
         INSERT INTO embeddings VALUES (1, '[3, 4e0]', '[1,'), (2, vector32('[1,1]'), NULL), (3, NULL, NULL);
         CREATE INDEX by_embedding ON embeddings (libsql_vector_idx(v, 'metric=l2'))",
    );
    for (bytes, answer) in [(4, Ok(())), (8, Err("check_violation")), (5, Err("check_violation"))] {
        let cells = vec![("v".into(), Cell::Exact(Value::Bytes(vec![1; bytes])))];
        let mode = PutMode::Replace;
        let write = Write::Put { table: "points".into(), row_id: "1".into(), cells, mode, when: Precondition::Always };
        assert_eq!(recorder.apply(write), answer);
    }
    let definition = VectorIndex { column: 2, dimensions: 2, metric: Metric::Cosine };
    let add = Alteration::Constrain(Constraint::AddVectorIndex { name: "refused".into(), definition });
    assert_eq!(recorder.apply(Write::alter_table("embeddings".into(), vec![add])), Err("check_violation"));
    recorder.apply_sql("DROP INDEX by_point");
    recorder.assert_rows("SELECT id FROM vector_top_k('by_embedding', '[0,0]', 3)", &[2, 1]);
    recorder.batches
}

/// Each step of a cluster with shards, as main applies it: a table leaves, and comes back with another row.
pub(super) fn shard_writes() -> Vec<Vec<Proposal>> {
    let (store, mut all) = (Store::in_memory().unwrap(), Vec::new());
    let mut apply = |write| {
        all.push(vec![Proposal { write, key: None, at_ms: 9_000 }]);
        store.apply(all.last().unwrap(), RaftMetadata::default()).unwrap();
        store.view()
    };
    let change = |change| Write::Shard(ShardStep::Change(change));
    let nodes =
        |id: u64| ShardNodes { cluster: id.to_string(), addresses: [(id, format!("http://n{id}:8080"))].into() };
    let put = |row_id: &str| Write::Put {
        table: "s".into(),
        row_id: row_id.into(),
        cells: Vec::new(),
        mode: PutMode::Replace,
        when: Precondition::Always,
    };
    let advance = |job, attempt, step| change(MapChange::Advance { job, attempt, step });
    let begin = |target| {
        change(MapChange::Begin {
            kind: MoveKind::Tables,
            names: vec!["s".into()],
            first_ids: [("s".into(), 7)].into(),
            target: Distribution::whole(target),
        })
    };
    apply(Write::RaiseEdition { to: NEWEST_EDITION });
    // The log has other revisions before, and jobs are revisions.
    apply(Write::Shard(ShardStep::Raise { to: 1 << 60, if_at: None }));
    apply(Write::CreateTable { name: "s".into(), columns: vec![ColumnSpec::parse("v").unwrap()] });
    apply(change(MapChange::Add { id: 1, nodes: nodes(101), main: nodes(1) }));
    let [_, latest] = apply(change(MapChange::SetNodes(1, nodes(102)))).sync_points(1).unwrap();
    let point = SyncPoint { number: 1, id: 7, revision: 17, catalog_version: 2, ..latest };
    // The second is refused.
    for _ in 0..2 {
        assert_eq!(apply(Write::Shard(ShardStep::Sync { shard: 1, point })).sync_points(1).unwrap()[1], point);
    }
    let job = apply(begin(1)).revision();
    apply(change(MapChange::Cancel(job)));
    let job = apply(begin(1)).revision();
    for write in [advance(job, 0, MoveStep::Close), put("refused"), advance(job, 1, MoveStep::Reopen), put("1")] {
        apply(write);
    }
    let piece = apply(advance(job, 1, MoveStep::Close)).read_piece(job, 1, None).unwrap().unwrap();
    apply(advance(job, 2, MoveStep::Commit(1 << 61)));
    let job = apply(begin(0)).revision();
    apply(Write::Shard(ShardStep::Copy(Box::new(Piece { job, source: 1, ..piece }))));
    for write in [advance(job, 0, MoveStep::Close), advance(job, 1, MoveStep::Commit(0)), put("2")] {
        apply(write);
    }
    hashed_writes(&mut apply);
    let view = apply(change(MapChange::Remove { id: 1, is_lost: true }));
    assert_eq!(view.rows(&view.table("s").unwrap()).unwrap(), 2);
    apply(change(MapChange::Forget("s".into())));
    let update = Box::new(ShardCatalog::default().update_to(view.shard_catalog(), 1));
    apply(Write::Shard(ShardStep::Adopt(update.clone())));
    apply(Write::Shard(ShardStep::AdoptWithId(update, 7)));
    all
}

/// A hashed table is created, altered, renamed and dropped.
fn hashed_writes(apply: &mut impl FnMut(Write) -> View) {
    let change = |change| Write::Shard(ShardStep::Change(change));
    let create = Write::CreateTable { name: "a".into(), columns: vec![ColumnSpec::parse("v").unwrap()] };
    let alter = Write::alter_table("a".into(), vec![Alteration::Add(ColumnSpec::parse("w").unwrap())]);
    let rename = Write::Define(Definition::RenameTable { name: "a".into(), to: "b".into() });
    let mut epoch = 0;
    for (name, action, steps, tables) in [
        ("a", DefineAction::Create(Distribution::new(&[0, 1], None).unwrap()), vec![create], [true, false]),
        ("a", DefineAction::Alter, vec![alter], [true, false]),
        ("a", DefineAction::Rename("b".into()), vec![rename], [false, true]),
        ("b", DefineAction::Drop, Vec::new(), [false, false]),
    ] {
        let answer = Some((IdempotencyKey { key: format!("define-{epoch}"), digest: 1 }, Effect::Built));
        let update = postcard::to_vec(&SchemaUpdate { steps, answer, by: None }).unwrap().into();
        let job = apply(change(MapChange::Define { name: name.into(), action, epoch, update })).revision();
        let closed = apply(change(MapChange::Advance { job, attempt: 0, step: MoveStep::Close }));
        if closed.shard().unwrap().map.moves[&job].kind != MoveKind::Alter {
            apply(Write::Shard(ShardStep::Copy(Box::new(closed.read_piece(job, MAIN, None).unwrap().unwrap()))));
        }
        let view = apply(change(MapChange::Advance { job, attempt: 1, step: MoveStep::Commit(0) }));
        assert_eq!(["a", "b"].map(|name| view.named_ignoring_case(name).len() == 1), tables);
        epoch = view.revision();
    }
}
