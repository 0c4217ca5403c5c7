//! Tests that this release reads what earlier releases wrote: their logs produce the same state.
//!
//! `tests/data/formats/RELEASE/log` is a log with every kind of write and refusal, and `states.txt` has the hash of the
//! tables after each part of it, as computed by that release. The meaning of an entry never changes: if a test here
//! fails, the change needs a new kind of entry, not another expected value. `protocol-N.txt` has the bytes of
//! the messages that protocol N added, `records.txt` the records in the log and in the store's metadata, and
//! `scripts.txt` the writes of SQL.
//!
//! A release adds its own directory: `make format RELEASE=0.2`.

mod attempts;
mod budgets;
mod commands;
mod databases;
mod declared_types;
mod grants;
mod triggers;
mod writes;

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use futures::stream;
use openraft::entry::RaftEntry as _;
use openraft::raft::{AppendEntriesRequest, TransferLeaderError, TransferLeaderRequest, VoteRequest, VoteResponse};
use openraft::storage::{RaftLogStorage as _, RaftLogStorageExt as _, RaftStateMachine as _};
use openraft::{EntryPayload, RaftLogReader as _};

use self::writes::{checked_writes, constraint_writes, history_writes};
use super::consistency::ReplicaHashes;
use super::locks::{HoldScope, HoldStep, LockOwner, LockRequest, LockState};
use super::log::LogStore;
use super::members::Invitation;
use super::peer::{FrameReader, ReadIndex, Refusal, Request, Response, encode};
use super::raft::encoding::Encoded;
use super::raft::{Answers, AppendResponse, Batch, Entry, Item, LogId, Membership, Vote};
use super::write::Applier;
use ddb_disk::{Disk as _, RealDisk};
use ddb_model::{
    Actor, Applied, Cell, Change, Choice, Code, ColumnSpec, ColumnType, Configured, Detail, Effect, Failure, Filter,
    IdempotencyKey, Ids, KeyRange, NEWEST_EDITION, NodeDigest, NodeStatus, Op, Part, Precondition, Proposal, ReadRow,
    Reason, Role, RowKey, Script, ScriptAnswer, Seen, SeenPart, SqlColumn, SqlResult, Value, Write,
};
use ddb_store::{Store, Stores};

/// Scripts with more writes test quantities, not kinds of writes.
const MOST_WRITES: usize = 10_000;

fn formats() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/data/formats")
}

fn open(dir: &Path) -> LogStore {
    LogStore::open(RealDisk::new(dir).directory("log").unwrap(), 0).unwrap()
}

fn batch(items: &[Item]) -> EntryPayload<Batch, openraft::Membership<u64, openraft::BasicNode>> {
    let items: Vec<_> = items.iter().map(|item| item.encode().unwrap()).collect();
    EntryPayload::Normal(items.concat().into())
}

/// The writes of a script, each with an idempotency key so that its answer becomes part of the state. Then its tables
/// are dropped.
fn part(name: &str, batches: Vec<Vec<Proposal>>, now_ms: &mut u64) -> Vec<Vec<Item>> {
    let store = Store::in_memory().unwrap();
    let began = *now_ms;
    let mut place = 0;
    let mut keyed = |mut proposal: Proposal| {
        place += 1;
        let key = proposal.key.take().unwrap_or_else(|| IdempotencyKey { key: place.to_string(), digest: place });
        *now_ms = began + proposal.at_ms;
        Proposal { key: Some(IdempotencyKey { key: format!("{name}/{}", key.key), ..key }), at_ms: *now_ms, ..proposal }
    };
    let mut parts = Vec::new();
    for batch in batches {
        let batch: Vec<Proposal> = batch.into_iter().map(&mut keyed).collect();
        store.apply(&batch, ddb_store::RaftMetadata::default()).unwrap();
        parts.push(batch.into_iter().map(Item::Write).collect());
    }
    parts.push(vec![Item::Digest(place as u64)]);
    let left = store.view().tables().unwrap().into_iter().map(|(table, _)| table.name.clone());
    let drop = |name| Item::Write(Proposal { write: Write::DropTable { name }, key: None, at_ms: began });
    parts.extend(left.map(|name| vec![drop(name)]));
    parts
}

/// The hash of the tables after each entry that requests one.
async fn replay(log: &mut LogStore) -> Vec<String> {
    let store = Store::in_memory().unwrap();
    let mut applier =
        Applier::new(1, Stores::new(store.clone()), tokio::sync::watch::Sender::new(0), ReplicaHashes::default());
    let mut states = Vec::new();
    for entry in log.try_get_log_entries(..).await.unwrap() {
        let asks = match &entry.payload {
            EntryPayload::Normal(batch) => batch.items().any(|item| matches!(item, Ok(Item::Digest(_)))),
            _ => false,
        };
        applier.apply(stream::iter([Ok((entry, None))])).await.unwrap();
        if asks {
            let digest = store.view().digest().unwrap();
            states.push(format!("{:032x} {} tables {} rows", digest.hash, digest.tables, digest.rows));
        }
    }
    states
}

#[tokio::test]
async fn the_logs_of_all_releases_replay_to_the_states_that_they_had() {
    let mut releases = 0;
    for release in fs::read_dir(formats()).unwrap().map(|entry| entry.unwrap().path()).filter(|path| path.is_dir()) {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("log")).unwrap();
        for segment in fs::read_dir(release.join("log")).unwrap().map(|entry| entry.unwrap().path()) {
            fs::copy(&segment, dir.path().join("log").join(segment.file_name().unwrap())).unwrap();
        }
        let expected = fs::read_to_string(release.join("states.txt")).unwrap();
        let states = replay(&mut open(dir.path())).await;
        let (names, expected): (Vec<_>, Vec<_>) = expected.lines().map(|line| line.split_once(": ").unwrap()).unzip();
        assert_eq!(states.len(), expected.len(), "{}", release.display());
        for (name, (state, expected)) in names.iter().zip(states.iter().zip(expected)) {
            assert_eq!(state, expected, "{} after {name}", release.display());
        }
        releases += 1;
    }
    assert!(releases >= 6);
}

#[tokio::test]
#[ignore = "make format writes the files of a release"]
async fn writes_the_log_of_this_release() {
    let release = std::env::var("RELEASE").unwrap();
    let dir = formats().join(release);
    fs::create_dir_all(dir.join("log")).unwrap();
    let mut log = open(&dir);
    log.save_vote(&Vote::new_committed(1, 1)).await.unwrap();
    let raise = Item::Write(Proposal { write: Write::RaiseEdition { to: NEWEST_EDITION }, key: None, at_ms: 0 });
    let mut payloads = vec![EntryPayload::Membership(members()), EntryPayload::Blank, batch(&[raise])];
    let (mut now_ms, mut names) = (1_764_547_200_000, vec!["budgets"]);
    payloads.extend(budgets::entries());
    let own = [
        ("history", history_writes()),
        ("counters and checks", checked_writes()),
        ("keys and expressions", constraint_writes()),
        ("SQLite's types", writes::sqlite_writes()),
        ("large transactions", triggers::large_writes()),
        ("triggers and generated columns", triggers::trigger_writes()),
        ("keys and times in commands", commands::keyed_writes()),
        ("exact tables", commands::exact_writes()),
        ("FTS5 tables", commands::full_text_writes()),
        ("decimals and letters", declared_types::edit_writes()),
        ("typed filters", declared_types::filter_writes()),
        ("filters as typed", declared_types::as_typed_filter_writes()),
        ("vector indexes", writes::vector_writes()),
        ("old orphans", writes::orphan_writes()),
        ("grants and whole restores", grants::grant_and_restore_writes()),
        ("shards", writes::shard_writes()),
    ];
    let scripts = fs::read(std::env::var("STORE_WRITES").unwrap()).unwrap();
    let scripts: Vec<(&str, Vec<Vec<Proposal>>)> = postcard::from_bytes(&scripts).unwrap();
    for (name, batches) in [("dropped tables", writes::undrop_writes())].into_iter().chain(scripts).chain(own) {
        if batches.iter().map(Vec::len).sum::<usize>() <= MOST_WRITES {
            names.push(name);
            payloads.extend(part(name, batches, &mut now_ms).iter().map(|items| budgets::with_ample_budget(items)));
        }
    }
    names.push("attempts");
    let attempts = part("attempts", attempts::attempt_writes(now_ms), &mut now_ms);
    payloads.extend(attempts.iter().map(|items| budgets::with_ample_budget(items)));
    let entries = (0..).zip(payloads).map(|(index, payload)| Entry::new(LogId::new_term_index(1, index), payload));
    let entries: Vec<Entry> = entries.collect();
    let last = entries.last().unwrap().log_id;
    for entry in entries {
        log.blocking_append([entry]).await.unwrap();
    }
    log.save_committed(Some(last)).await.unwrap();
    let states = replay(&mut log).await;
    let mut text = String::new();
    names.iter().zip(states).for_each(|(name, state)| writeln!(text, "{name}: {state}").unwrap());
    fs::write(dir.join("states.txt"), text).unwrap();
}

fn members() -> openraft::Membership<u64, openraft::BasicNode> {
    let nodes = (1..=3).map(|id| (id, openraft::BasicNode::new(format!("http://127.0.0.1:{}", 8079 + id))));
    openraft::Membership::new([(1..=3).collect()].into(), nodes.collect::<std::collections::BTreeMap<_, _>>()).unwrap()
}

/// One message of each kind; each optional part is absent once.
fn requests() -> Vec<Request> {
    let (vote, log_id) = (Vote::new_committed(7, 2), LogId::new_term_index(6, 300));
    let item = Item::Write(Proposal { write: Write::DropTable { name: "t".into() }, key: None, at_ms: 9 });
    let items = batch(&[item, Item::Digest(5)]);
    let EntryPayload::Normal(forwarded) = items.clone() else { unreachable!() };
    let entries = [EntryPayload::Blank, items, EntryPayload::Membership(members())];
    let entries = (301..).zip(entries).map(|(index, payload)| Entry::new(LogId::new_term_index(7, index), payload));
    let candidate = VoteRequest {
        leadership_transfer_from: Some(Vote::new(8, 3)),
        ..VoteRequest::new(Vote::new(8, 3), Some(log_id))
    };
    vec![
        Request::Append(AppendEntriesRequest {
            vote,
            prev_log_id: Some(log_id),
            entries: entries.collect(),
            leader_commit: Some(log_id),
        }),
        Request::Append(AppendEntriesRequest { vote, prev_log_id: None, entries: vec![], leader_commit: None }),
        Request::Vote(candidate),
        Request::PreVote(VoteRequest::new(Vote::new(8, 3), None)),
        Request::Transfer(TransferLeaderRequest::new(vote, 3, Some(log_id))),
        Request::Forward(2, forwarded),
        Request::ReadIndex,
        Request::Voted,
        Request::Status,
        Request::Digest(5),
        Request::SnapshotBegin(vote),
        Request::SnapshotChunk(vec![1, 2, 3].into()),
        Request::SnapshotEnd,
    ]
}

fn responses() -> Vec<Response> {
    let (vote, log_id) = (Vote::new_committed(7, 2), LogId::new_term_index(6, 300));
    let failure = Failure::new(Code::NoLeader, "no leader").hint("wait");
    let applied = Applied { revision: 12, effect: Effect::Inserted(Ids::Text) };
    let status = NodeStatus::silent(3, "http://c:1".into(), Configured::Slave, Some(40));
    let up = NodeStatus { up: true, role: Some(Role::Leader), disk_free: Some(1 << 40), ..status.clone() };
    let digest = NodeDigest { id: 3, hash: Some("0f".into()), tables: Some(1), rows: Some(2), error: None };
    vec![
        Response::Append(AppendResponse::Success),
        Response::Append(AppendResponse::PartialSuccess(Some(log_id.into()))),
        Response::Append(AppendResponse::Conflict),
        Response::Append(AppendResponse::HigherVote(vote)),
        Response::Vote(VoteResponse::new(vote, Some(log_id), true)),
        Response::Transfer(Ok(())),
        Response::Transfer(Err(TransferLeaderError::VoteChanged { expected: vote, actual: Vote::new(8, 3) })),
        Response::Transfer(Err(TransferLeaderError::LogNotFlushed { expected: Some(log_id), actual: None })),
        Response::Forward(Ok(Answers(vec![Ok(applied), Err(failure.clone().unknown())]))),
        Response::Forward(Err(Refusal::NotLeader(Some(2)))),
        Response::Forward(Err(Refusal::Refused(failure.clone()))),
        Response::Forward(Err(Refusal::Unknown("lost".into()))),
        Response::ReadIndex(Ok(ReadIndex { index: 300, unless_voted_beyond: Some(7) })),
        Response::ReadIndex(Err(failure)),
        Response::Voted(7),
        Response::Status(status),
        Response::Status(up),
        Response::Digest(None),
        Response::Digest(Some(digest)),
        Response::Received,
        Response::Installed(vote),
        Response::Fault("why".into()),
        Response::Closing,
    ]
}

/// The requests of `protocol-4.txt`.
fn later_requests() -> Vec<Request> {
    let vote = Vote::new_committed(7, 2);
    let EntryPayload::Normal(items) = batch(&[Item::Digest(5)]) else { unreachable!() };
    let timed = EntryPayload::Normal(Batch { at_ms: Some(300), ..items });
    let entries = vec![Entry::new(LogId::new_term_index(7, 301), timed)];
    vec![
        Request::Append(AppendEntriesRequest { vote, prev_log_id: None, entries, leader_commit: None }),
        Request::Describe,
        Request::Upgrade { without: vec![3] },
        Request::Ask("?".into()),
        Request::Join(Invitation { disk: 1 << 32 | 3, cluster: "x".into(), edition: 2 }),
        Request::Order("{}".into()),
    ]
}

fn later_responses() -> Vec<Response> {
    vec![
        Response::Described("{}".into()),
        Response::Upgraded(Ok(2)),
        Response::Upgraded(Err(Failure::new(Code::NoLeader, "no leader"))),
        Response::Joined(Ok(())),
        Response::Ordered(Ok("{}".into())),
    ]
}

fn refused_forward() -> Response {
    let reason = Reason::RowExists { table: "t".into(), row_id: "1".into() };
    let refused = ddb_model::Refusal::from(reason).of(Part::Operation(2));
    let stored = Failure { settled: true, ..refused.into() };
    Response::Forward(Ok(Answers(vec![Ok(Applied { revision: 12, effect: Effect::Dropped }), Err(stored)])))
}

#[test]
fn a_forwarded_write_gets_the_facts_of_its_refusal() {
    let bytes = postcard::to_vec(&refused_forward().with_details()).unwrap();
    let Ok(Response::ForwardDetailed(mut answers)) = postcard::from_bytes(&bytes) else { panic!("no details") };
    let failure = Failure::from(answers.remove(1).unwrap_err());
    assert!(matches!(failure.detail(), Some(Detail::Refusal(Reason::RowExists { .. }))));
    assert_eq!(failure.position().part, Some(Part::Operation(2)));
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |text, byte| text + &format!("{byte:02x}"))
}

fn line<T: std::fmt::Debug + serde::Serialize>(message: &T) -> String {
    let kind: String = format!("{message:?}").chars().take_while(char::is_ascii_alphanumeric).collect();
    format!("{kind} {}\n", hex(&encode(1, message).unwrap()))
}

/// Requires that the file `name` contains `text`.
fn compare(name: &str, text: &str) {
    let path = formats().join(name);
    if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
        fs::write(&path, text).unwrap();
    }
    assert_eq!(text, fs::read_to_string(&path).unwrap());
}

/// The nodes of a connection may run different releases, so each must send bytes that the other knows.
#[tokio::test]
async fn messages_between_nodes_have_the_bytes_that_the_protocol_gives_them() {
    for (name, requests, responses) in [
        ("protocol-3.txt", requests(), responses()),
        ("protocol-4.txt", later_requests(), later_responses()),
        (
            "protocol-5.txt",
            [
                HoldStep::Acquire(HoldScope::Tables(["t".to_string()].into())),
                HoldStep::Acquire(HoldScope::All),
                HoldStep::Renew,
                HoldStep::Release,
            ]
            .into_iter()
            .map(|step| Request::Hold(7, step))
            .chain([Request::Checksum(300)])
            .collect(),
            vec![
                Response::Checksum(None),
                Response::Checksum(Some((299, u64::MAX))),
                refused_forward().with_details(),
                Response::Held(true),
            ],
        ),
        (
            "protocol-6.txt",
            vec![
                Request::Delegate(vec![1, 2].into()),
                Request::Hold(7, HoldStep::Acquire(HoldScope::Snapshot)),
                Request::Lock(LockRequest {
                    token: 7,
                    owner: LockOwner { node: 2, user: Some("sara".into()) },
                    tables: ["t".to_string()].into(),
                    wait: std::time::Duration::from_millis(250),
                    replaces: Some(6),
                }),
            ],
            vec![
                Response::Delegated(Ok(vec![3].into())),
                Response::Delegated(Err(Refusal::NotLeader(Some(2)))),
                Response::Locked(LockState::Queued),
                Response::Locked(LockState::Draining),
                Response::Locked(LockState::Granted { has_waiters: true }),
            ],
        ),
        (
            "protocol-7.txt",
            vec![
                budgets::append_request(),
                Request::AwaitApplied(300),
                budgets::gated_request(),
                budgets::prepare_request(),
            ],
            vec![budgets::postponed_response(), Response::LockedAt(LockState::Draining, 300), Response::Applied(true)],
        ),
        ("protocol-9.txt", databases::requests(), Vec::new()),
    ] {
        let frames: String = requests.iter().map(line).chain(responses.iter().map(line)).collect();
        compare(name, &frames);
        for request in requests {
            let bytes = encode(1, &request).unwrap();
            let (_, read) = FrameReader::new(&bytes[..]).next::<Request>().await.unwrap().unwrap();
            assert_eq!(format!("{read:?}"), format!("{request:?}"));
        }
        for response in responses {
            let bytes = encode(1, &response).unwrap();
            let (_, read) = FrameReader::new(&bytes[..]).next::<Response>().await.unwrap().unwrap();
            assert_eq!(format!("{read:?}"), format!("{response:?}"));
        }
    }
}

#[test]
fn a_borrowed_write_has_the_bytes_of_its_item() {
    let (write, key) = (Write::DropTable { name: "t".into() }, IdempotencyKey { key: "k".into(), digest: 7 });
    let proposal = Proposal { write: write.clone(), key: Some(key.clone()), at_ms: 300 };
    for actor in [Actor::Anonymous, Actor::Trusted] {
        let borrowed = Item::encode_write(&actor, (&write, Some(&key), 300));
        assert_eq!(borrowed, Item::write(&actor, proposal.clone()).encode());
    }
}

/// Raft's records in the log and the store, without their checksums.
#[test]
fn what_raft_keeps_on_disk_has_the_bytes_that_it_always_had() {
    let log_id = LogId::new_term_index(6, 300);
    let mut text = String::new();
    let mut line = |name: &str, record: String| writeln!(text, "{name} {record}").unwrap();
    line("vote", hex(&postcard::to_vec(&Encoded(&Vote::new(7, 2))).unwrap()));
    line("vote-of-leader", hex(&postcard::to_vec(&Encoded(&Vote::new_committed(7, 2))).unwrap()));
    line("log-id", hex(&postcard::to_vec(&Encoded(&log_id)).unwrap()));
    let [Request::Append(appended), ..] = &requests()[..] else { unreachable!() };
    let [Request::Append(timed), ..] = &later_requests()[..] else { unreachable!() };
    for entry in appended.entries.iter().chain(&timed.entries) {
        let bytes = postcard::to_vec(&Encoded(entry)).unwrap();
        assert_eq!(postcard::from_bytes::<Encoded<Entry>>(&bytes).unwrap().0, *entry);
        line("entry", hex(&bytes));
    }
    for stored in [Membership::new(Some(log_id), members()), Membership::default()] {
        let json = serde_json::to_string(&Encoded(&stored)).unwrap();
        assert_eq!(serde_json::from_str::<Encoded<Membership>>(&json).unwrap().0, stored);
        line("members", json);
    }
    compare("records.txt", &text);
}

/// The writes of SQL and their answers, as they are stored in the log and under idempotency keys.
#[test]
fn sql_that_writes_has_the_bytes_that_it_always_had() {
    let (table, row) = ("t".to_string(), RowKey(vec![1]));
    let cells = vec![("a".to_string(), Cell::Exact(Value::Int(7)))];
    let delete = Write::Delete { table: table.clone(), row_id: "1".into(), when: Precondition::Always };
    let result = SqlResult {
        columns: vec![SqlColumn::new("a", ColumnType::Int)],
        rows: vec![vec![Value::Int(7)]],
        changed: Some(1),
    };
    let part = SeenPart { index: Some(3), range: KeyRange { from: vec![1], to: Some(vec![2]) }, rows: 4 };
    let (there, absent) = (vec![row.clone()], vec![RowKey(vec![2])]);
    let script = |answer: Option<ScriptAnswer>| Script {
        revision: 300,
        seen: vec![Seen {
            table: table.clone(),
            id: Some(2),
            there: there.clone(),
            absent: absent.clone(),
            parts: vec![part.clone()],
        }],
        steps: vec![delete.clone()],
        choices: vec![Choice {
            table: table.clone(),
            row: row.clone(),
            steps: vec![delete.clone()],
            answer: Some(vec![result.clone()]),
        }],
        answer,
    };
    let writes = [
        Write::Script(Box::new(script(None))),
        Write::Script(Box::new(script(Some(Ok(vec![result.clone()]))))),
        Write::CreateKeyless { name: table.clone(), columns: vec![ColumnSpec::plain("a", ColumnType::Int)] },
        Write::InsertNew { table: table.clone(), row_id: "u".into(), cells: cells.clone() },
        Write::TakeRows {
            table: table.clone(),
            row_ids: vec!["1".into()],
            filters: vec![],
            change: Change::Update(cells),
            most: 1,
        },
        Write::ReserveIds { table: table.clone(), count: 2 },
        Write::TakeNext {
            script: Box::new(script(None)),
            filters: vec![Filter { column: "a".into(), op: Op::Eq, text: "7".into() }],
        },
    ];
    let read = ReadRow { id: Value::Int(1), data: vec![("a".into(), Value::Int(7))], revision: 300 };
    let effects = [
        Effect::Scripted { answer: Some(Ok(vec![result])), choice: 1 },
        Effect::InsertedNew(Value::Int(7)),
        Effect::Taken(vec![read]),
        Effect::ReservedIds(7),
    ];
    let mut text = String::new();
    for write in writes {
        let bytes = postcard::to_vec(&write).unwrap();
        assert_eq!(postcard::from_bytes::<Write>(&bytes).unwrap(), write);
        writeln!(text, "{}", hex(&bytes)).unwrap();
    }
    for effect in effects {
        let bytes = postcard::to_vec(&effect).unwrap();
        assert_eq!(postcard::from_bytes::<Effect>(&bytes).unwrap(), effect);
        writeln!(text, "{}", hex(&bytes)).unwrap();
    }
    compare("scripts.txt", &text);
}
