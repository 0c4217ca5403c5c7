//! Tests of the log: restarts, power failures at every point, every changed byte, a full disk, a failing disk.

use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use futures::TryStreamExt as _;
use openraft::RaftLogReader;
use openraft::entry::RaftEntry;
use openraft::storage::{IOFlushed, RaftLogStorage, RaftLogStorageExt as _};
use openraft::type_config::TypeConfigExt;

use super::append_and_sync::Sizes;
use super::state::Shared;
use super::store::LogStore;
use super::{format, recover};
use crate::raft::{Entry, LogId, TypeConfig, Vote};
use ddb_disk::{Disk, RealDisk, SimDisk};

/// Small enough for several segments, and for batches longer than a segment.
const SMALL: Sizes = Sizes { segment: 4096, chunk: 1024 };

fn log_id(term: u64, index: u64) -> LogId {
    LogId::new_term_index(term, index)
}

/// Entries of different lengths; some are full of zeros, like unwritten space.
fn entry(term: u64, index: u64) -> Entry {
    let payload = match index % 4 {
        0 => vec![0; 1500],
        1 => vec![index as u8; 100],
        2 => vec![term as u8; 700],
        _ => Vec::new(),
    };
    Entry::new(log_id(term, index), openraft::EntryPayload::Normal(payload.into()))
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Vote(u64),
    Append(u64, u64, u64),
    Truncate(u64, u64),
    Purge(u64, u64),
}

/// The expected contents.
#[derive(Clone, Debug, Default, PartialEq)]
struct Contents {
    vote: Option<Vote>,
    purged: Option<LogId>,
    entries: Vec<Entry>,
}

impl Contents {
    fn after(&self, step: Step) -> Contents {
        let mut next = self.clone();
        match step {
            Step::Vote(term) => next.vote = Some(Vote::new(term, 1)),
            Step::Append(term, from, to) => next.entries.extend((from..to).map(|index| entry(term, index))),
            Step::Truncate(_, last) => next.entries.retain(|entry| entry.index() <= last),
            Step::Purge(term, upto) => {
                next.entries.retain(|entry| entry.index() > upto);
                next.purged = Some(log_id(term, upto));
            }
        }
        next
    }
}

/// Votes, truncations and replaced entries, purges of segments, a purge beyond the end.
const SCRIPT: [Step; 14] = [
    Step::Vote(1),
    Step::Append(1, 0, 4),
    Step::Append(1, 4, 5),
    Step::Append(1, 5, 9),
    Step::Truncate(1, 5),
    Step::Vote(2),
    Step::Append(2, 6, 12),
    Step::Append(2, 12, 13),
    Step::Purge(2, 7),
    Step::Append(2, 13, 16),
    Step::Truncate(2, 9),
    Step::Append(3, 10, 14),
    Step::Purge(3, 20),
    Step::Append(3, 21, 24),
];

fn states() -> Vec<Contents> {
    let mut states = vec![Contents::default()];
    for step in SCRIPT {
        let next = states.last().unwrap().after(step);
        states.push(next);
    }
    states
}

async fn take(log: &mut LogStore, step: Step) -> io::Result<()> {
    match step {
        Step::Vote(term) => log.save_vote(&Vote::new(term, 1)).await,
        Step::Append(term, from, to) => {
            let (done, flushed) = TypeConfig::oneshot();
            log.append((from..to).map(|index| entry(term, index)), IOFlushed::signal(done)).await?;
            flushed.await.map_err(io::Error::other)?
        }
        Step::Truncate(term, last) => log.truncate_after(Some(log_id(term, last))).await,
        Step::Purge(term, upto) => log.purge(log_id(term, upto)).await,
    }
}

fn open(disk: &SimDisk) -> io::Result<LogStore> {
    LogStore::open_sized(disk.directory("log").unwrap(), 0, SMALL)
}

/// The contents of a log that is opened, without a writer.
fn recovered(disk: &SimDisk) -> io::Result<Contents> {
    let found = recover::open(disk.directory("log")?, 0, SMALL)?;
    let (vote, purged, last) = (found.state.vote, found.state.purged, found.state.last);
    let entries = Shared::new(0, found.state, found.places).read(0, u64::MAX, usize::MAX)?;
    assert_eq!(last, entries.last().map(RaftEntry::log_id).or(purged));
    Ok(Contents { vote, purged, entries })
}

async fn contents(log: &mut LogStore) -> Contents {
    let (state, vote) = (log.get_log_state().await.unwrap(), log.read_vote().await.unwrap());
    let entries = log.try_get_log_entries(0..u64::MAX).await.unwrap();
    assert_eq!(state.last_log_id, entries.last().map(RaftEntry::log_id).or(state.last_purged_log_id));
    Contents { vote, purged: state.last_purged_log_id, entries }
}

/// Waits until the log's writer has ended.
async fn close(log: LogStore) {
    until(log.close()).await;
}

async fn until(is: impl Fn() -> bool) {
    let poll = async {
        while !is() {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(20), poll).await.unwrap();
}

/// After this many steps of the script there are several segments.
const SEVERAL: usize = 12;

/// A durable log of several segments.
async fn written() -> SimDisk {
    let disk = SimDisk::new();
    let mut log = open(&disk).unwrap();
    for step in &SCRIPT[..SEVERAL] {
        take(&mut log, *step).await.unwrap();
    }
    close(log).await;
    disk.after_power_loss(0)
}

/// The committed mark that would survive a power failure now.
fn durable_mark(disk: &SimDisk) -> Option<LogId> {
    recover::open(disk.after_power_loss(0).directory("log").unwrap(), 0, SMALL).unwrap().state.committed
}

#[tokio::test]
async fn a_committed_mark_is_stored_soon_though_nothing_follows_but_not_before_its_entries() {
    let disk = SimDisk::new();
    let mut log = open(&disk).unwrap();
    take(&mut log, Step::Append(1, 0, 6)).await.unwrap();
    for index in [2, 3] {
        log.save_committed(Some(log_id(1, index))).await.unwrap();
        until(|| durable_mark(&disk) == Some(log_id(1, index))).await;
    }
    log.save_committed(Some(log_id(1, 7))).await.unwrap();
    take(&mut log, Step::Vote(1)).await.unwrap();
    assert_eq!(durable_mark(&disk), Some(log_id(1, 3)), "a node that starts anew looks for all that is committed");
    take(&mut log, Step::Append(1, 6, 8)).await.unwrap();
    assert_eq!(durable_mark(&disk), Some(log_id(1, 7)));
    close(log).await;
}

#[tokio::test]
async fn a_reopened_log_is_what_it_was_and_reads_from_memory_what_it_reads_from_disk() {
    let directory = tempfile::tempdir().unwrap();
    let disk: Arc<dyn Disk> = Arc::new(RealDisk::new(directory.path()));
    let mut expected = Contents::default();
    for (step, reopens) in SCRIPT.into_iter().zip([false, false, true].into_iter().cycle()) {
        let mut log = LogStore::open_sized(disk.clone(), 0, SMALL).unwrap();
        assert_eq!(contents(&mut log).await, expected);
        take(&mut log, step).await.unwrap();
        expected = expected.after(step);
        assert_eq!(contents(&mut log).await, expected);
        if reopens {
            log.save_committed(expected.purged).await.unwrap();
        }
        close(log).await;
    }
    let mut log = LogStore::open_sized(disk.clone(), 0, SMALL).unwrap();
    assert_eq!(log.read_committed().await.unwrap(), Some(log_id(2, 7)), "it outlives its segment");
    assert!(disk.list().unwrap().len() < 4, "purged segments are removed: {:?}", disk.list());
    let limited = log.limited_get_log_entries(22, 24).await.unwrap();
    assert_eq!(limited, [entry(3, 22), entry(3, 23)]);
    assert!(log.try_get_log_entries(30..).await.unwrap().is_empty());
}

#[tokio::test]
async fn a_loss_of_power_at_any_point_leaves_all_that_was_acknowledged_and_a_log_that_goes_on() {
    let states = states();
    let mut in_flight_kept = 0;
    for operations in 0.. {
        let disk = SimDisk::new();
        disk.fail_after(operations, ErrorKind::Other);
        let mut acknowledged = 0;
        if let Ok(mut log) = open(&disk) {
            while acknowledged < SCRIPT.len() && take(&mut log, SCRIPT[acknowledged]).await.is_ok() {
                acknowledged += 1;
            }
            close(log).await;
        }
        for seed in 0..6 {
            let found = disk.after_power_loss(seed);
            let mut log = open(&found).unwrap_or_else(|e| panic!("after {operations}, seed {seed}: {e}"));
            let there = contents(&mut log).await;
            let whole = [acknowledged, acknowledged + 1].into_iter().find(|n| states.get(*n) == Some(&there));
            let whole = whole.unwrap_or_else(|| panic!("after {operations}, seed {seed}: {there:?}"));
            in_flight_kept += usize::from(whole > acknowledged);
            // The next step may be interrupted in the same way.
            if let Some(step) = SCRIPT.get(whole) {
                take(&mut log, *step).await.unwrap();
            }
            close(log).await;
            let next = &states[(whole + 1).min(SCRIPT.len())];
            assert_eq!(&recovered(&found.after_power_loss(seed)).unwrap(), next, "after {operations}, seed {seed}");
        }
        if acknowledged == SCRIPT.len() {
            assert!(operations > 60 && in_flight_kept > 10, "{operations} {in_flight_kept}");
            return;
        }
    }
}

#[tokio::test]
async fn two_losses_of_power_one_after_the_other_lose_nothing_either() {
    let states = states();
    for first in (0..90).step_by(7) {
        let disk = SimDisk::new();
        disk.fail_after(first, ErrorKind::Other);
        let mut acknowledged = 0;
        if let Ok(mut log) = open(&disk) {
            while acknowledged < SCRIPT.len() && take(&mut log, SCRIPT[acknowledged]).await.is_ok() {
                acknowledged += 1;
            }
            close(log).await;
        }
        for (second, seed) in (0..8).flat_map(|second| (0..6).map(move |seed| (second, seed))) {
            let found = disk.after_power_loss(seed);
            found.fail_after(second, ErrorKind::Other);
            // Opening prepares the end for appending, which may be interrupted as well.
            let least = match recovered(&found) {
                Ok(there) => states.iter().rposition(|state| *state == there).unwrap(),
                Err(_) => acknowledged,
            };
            let there = recovered(&found.after_power_loss(seed + 1)).unwrap();
            let which = states.iter().rposition(|state| *state == there);
            assert!(which >= Some(least.max(acknowledged)), "after {first}, {second}, seed {seed}: {which:?}");
        }
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn a_changed_bit_is_refused_or_changes_nothing() {
    let disk = written().await;
    let expected = recovered(&disk).unwrap();
    assert_eq!(expected, states()[SEVERAL]);
    let (mut refused, mut harmless) = (0, 0);
    for file in disk.directory("log").unwrap().list().unwrap() {
        let name = format!("log/{file}");
        let length = disk.open(&name).unwrap().len().unwrap() as usize;
        for bit in (0..length).flat_map(|byte| [byte * 8 + byte % 8, byte * 8 + (byte + 3) % 8]) {
            let changed = disk.after_power_loss(0);
            changed.tamper(&name, |bytes| bytes[bit / 8] ^= 1 << (bit % 8)).unwrap();
            match recovered(&changed) {
                Ok(there) => {
                    assert_eq!(there, expected, "bit {bit} of {name}");
                    harmless += 1;
                }
                Err(e) => {
                    assert!(e.to_string().starts_with("the log is damaged: "), "{e}");
                    refused += 1;
                }
            }
        }
    }
    assert!(refused > 5_000 && harmless > 10, "{refused} {harmless}");
}

#[tokio::test]
#[ignore = "slow"]
async fn a_file_that_was_cut_or_is_gone_is_refused_or_had_nothing_there() {
    let disk = written().await;
    let expected = recovered(&disk).unwrap();
    let files = disk.directory("log").unwrap().list().unwrap();
    assert!(files.len() > 1);
    for file in &files {
        let name = format!("log/{file}");
        let length = disk.open(&name).unwrap().len().unwrap() as usize;
        for kept in 0..length {
            let cut = disk.after_power_loss(0);
            cut.tamper(&name, |bytes| bytes.truncate(kept)).unwrap();
            match recovered(&cut) {
                Ok(there) => assert_eq!(there, expected, "{name} cut to {kept}"),
                Err(e) => assert!(e.to_string().starts_with("the log is damaged: "), "{e}"),
            }
        }
    }
    let gone = disk.after_power_loss(0);
    gone.remove(&format!("log/{}", files[0])).unwrap();
    assert!(recovered(&gone).is_err(), "the oldest segment that is needed is gone");
}

/// Notified when an entry is durable.
type Flushed = openraft::type_config::alias::OneshotReceiverOf<TypeConfig, io::Result<()>>;

/// Appends the entries from `first` to 99 one by one, and waits until the disk is full.
async fn append_until_full(log: &mut LogStore, first: u64) -> Vec<Flushed> {
    let mut waiting = Vec::new();
    for index in first..100 {
        let (done, flushed) = TypeConfig::oneshot();
        log.append([entry(1, index)], IOFlushed::signal(done)).await.unwrap();
        waiting.push(flushed);
    }
    until(|| log.is_full()).await;
    waiting
}

/// Requires that all waiting entries become durable, and that the entries 0 to 99 survive a power failure.
async fn all_are_kept(log: LogStore, waiting: Vec<Flushed>, disk: &SimDisk) {
    for flushed in waiting {
        flushed.await.unwrap().unwrap();
    }
    assert!(!log.is_full());
    close(log).await;
    let there = recovered(&disk.after_power_loss(0)).unwrap().entries;
    assert_eq!(there, (0..100).map(|index| entry(1, index)).collect::<Vec<_>>());
}

#[tokio::test]
async fn a_full_disk_holds_writes_until_there_is_room_and_loses_none() {
    for blocks in 1..8 {
        let disk = SimDisk::new();
        let mut log = open(&disk).unwrap();
        disk.set_capacity(Some(blocks * 4096));
        let waiting = append_until_full(&mut log, 0).await;
        let acknowledged = recovered(&disk.after_power_loss(0)).unwrap().entries.len();
        assert!(acknowledged < 100);
        assert_eq!(log.try_get_log_entries(0..100).await.unwrap().len(), 100, "all can be read meanwhile");
        disk.set_capacity(None);
        all_are_kept(log, waiting, &disk).await;
    }
}

#[tokio::test]
async fn without_a_descriptor_for_the_next_segment_writes_wait_for_one() {
    let disk = SimDisk::new();
    let mut log = open(&disk).unwrap();
    // More than the first segment takes, so the next batch, whatever its size, begins another one.
    take(&mut log, Step::Append(1, 0, 8)).await.unwrap();
    disk.set_lacks_descriptors(true);
    let waiting = append_until_full(&mut log, 8).await;
    disk.set_lacks_descriptors(false);
    all_are_kept(log, waiting, &disk).await;
}

#[tokio::test]
async fn after_a_failed_sync_nothing_is_acknowledged_any_more() {
    let disk = SimDisk::new();
    let mut log = open(&disk).unwrap();
    take(&mut log, Step::Vote(1)).await.unwrap();
    // The write succeeds, its sync fails, and then the disk works again.
    disk.fail_some(1, 1, ErrorKind::Other);
    assert!(take(&mut log, Step::Append(1, 3, 4)).await.is_err());
    assert!(take(&mut log, Step::Append(1, 4, 5)).await.is_err());
    assert!(take(&mut log, Step::Vote(2)).await.is_err());
    close(log).await;
    let there = recovered(&disk.after_power_loss(0)).unwrap();
    assert_eq!(there, Contents::default().after(Step::Vote(1)));
    // If only the process died, unsynced data is found, and it is durable after it was read.
    let found = recovered(&disk).unwrap();
    assert_eq!(found.entries.len(), 1);
    assert_eq!(recovered(&disk.after_power_loss(0)).unwrap(), found);
}

#[test]
fn what_does_not_belong_to_the_log_is_refused() {
    let disk = SimDisk::new();
    drop(recovered(&disk).unwrap());
    let log = disk.directory("log").unwrap();
    log.create("notes.txt").unwrap();
    assert!(recovered(&disk).unwrap_err().to_string().contains("notes.txt does not belong to it"));
    let other = recover::open(SimDisk::new().directory("log").unwrap(), 7, SMALL);
    assert!(other.is_ok());
}

/// A log of one segment whose second record has this kind and body.
fn log_with(kind: u8, body: &[u8]) -> SimDisk {
    let mut batch = format::Batch::new();
    let head = format::Head { chunk: SMALL.chunk, before: (0, 0) };
    batch.push(0, format::Kind::Head, &[&format::encode_with_crc(&head).unwrap()]);
    let at = batch.push(0, format::Kind::Vote, &[body]);
    batch.seal(1, 0, 0);
    let mut bytes = batch.bytes().to_vec();
    // The kind precedes the group, and both precede the body.
    bytes[at - 9] = kind ^ batch.mask();
    for (checked, sum) in [(format::HEADER..bytes.len(), 24), (0..28, 28)] {
        let crc = crc32fast::hash(&bytes[checked]).to_le_bytes();
        bytes[sum..sum + 4].copy_from_slice(&crc);
    }
    bytes.resize(bytes.len().next_multiple_of(SMALL.chunk as usize), 0);
    let disk = SimDisk::new();
    disk.open_or_create("log/00000001.seg").unwrap().write_at(0, &bytes).unwrap();
    disk
}

#[test]
fn what_a_newer_release_wrote_is_told_from_damage_and_stays_as_it_is() {
    let entry = |body: &[u8]| {
        let sealed = [&crc32fast::hash(body).to_le_bytes(), body].concat();
        [&7u64.to_le_bytes()[..], &sealed].concat()
    };
    let newer = "a newer release of ddb wrote the log, start that one";
    let kinds = [
        (9, b"any".to_vec(), format!("{newer}: 00000001.seg at byte 0: a record is of the unknown kind 9")),
        (1, entry(&[1, 7, 9]), format!("{newer}: 00000001.seg at byte 0: entry 7 is of an unknown kind")),
        (1, entry(&[1, 7, 1, 6, 2, 0, 0, 0, 0, 99]), format!("{newer}: entry 7 has a write of an unknown kind")),
        (1, entry(&[1, 7]), "the log is damaged: ".into()),
    ];
    for (kind, body, expected) in kinds {
        let disk = log_with(kind, &body);
        let bytes = |disk: &SimDisk| {
            let file = disk.open("log/00000001.seg").unwrap();
            let mut bytes = vec![0; file.len().unwrap() as usize];
            file.read_at(0, &mut bytes).unwrap();
            bytes
        };
        let before = bytes(&disk);
        let refused = recovered(&disk).unwrap_err().to_string();
        assert!(refused.starts_with(&expected), "{refused}");
        assert_eq!(bytes(&disk), before);
    }
    assert_eq!(recovered(&log_with(1, &entry(&[1, 7, 0]))).unwrap().entries.len(), 1, "it is known");
}

#[tokio::test]
async fn an_unknown_write_matters_for_as_long_as_it_is_in_the_log() {
    let disk = SimDisk::new();
    let mut log = open(&disk).unwrap();
    take(&mut log, Step::Append(1, 0, 1)).await.unwrap();
    let unknown = openraft::EntryPayload::Normal(vec![2, 0, 0, 0, 0, 99].into());
    log.blocking_append([Entry::new(log_id(1, 1), unknown)]).await.unwrap();
    assert!(recovered(&disk.after_power_loss(0)).unwrap_err().to_string().contains("a newer release"));
    take(&mut log, Step::Truncate(1, 0)).await.unwrap();
    assert_eq!(recovered(&disk.after_power_loss(0)).unwrap().entries, [entry(1, 0)]);
    close(log).await;
}

#[tokio::test]
async fn entries_that_wait_to_be_applied_hold_no_items() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = LogStore::open(RealDisk::new(dir.path()).directory("log").unwrap(), 0).unwrap();
    // More than the cache holds.
    let entries: Vec<Entry> = (0..5_000).map(|index| entry(1, index)).collect();
    log.blocking_append(entries.clone()).await.unwrap();
    let waiting: Vec<Entry> = log.entries_stream(..).await.try_collect().await.unwrap();
    assert!(waiting.iter().all(|entry| crate::raft::entry_size(entry) < 100));
    let first = waiting[0].clone();
    assert!(waiting.into_iter().map(|entry| log.restore_items(entry).unwrap()).eq(entries));
    log.purge(first.log_id).await.unwrap();
    log.restore_items(first).unwrap_err();
}
