//! Tests that a checkpoint takes no more than the cost of its writes, and what was set aside for the rest.

use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;

use tempfile::TempDir;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::copied_pages::{apply, script};
use crate::tables::keys;
use crate::tests::{create, delete, drop_table, put};
use crate::{Store, Stores};
use ddb_model::{EIGHTH_EDITION, Write};

const MIB: u64 = 1 << 20;

/// A store whose node has so little space that garbage collection gets 256 KiB.
struct Node {
    stores: Stores,
    path: PathBuf,
    _directory: TempDir,
}

impl Node {
    fn new() -> Node {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("store");
        let node = Node { stores: Stores::new(Store::open(&path).unwrap()), path, _directory: directory };
        node.write(u64::MAX, [Write::RaiseEdition { to: EIGHTH_EDITION }]);
        node.write(u64::MAX, [create("ints", &["id:int", "v"]), create("texts", &["v"])]);
        node.checkpoint("the start");
        node
    }

    fn store(&self) -> &Store {
        self.stores.default_store()
    }

    fn write(&self, limit: u64, writes: impl IntoIterator<Item = Write>) {
        let answers = apply(self.store(), limit, writes);
        assert!(answers.iter().all(Result::is_ok), "{answers:?}");
    }

    fn trim(&self, through: u64) {
        self.write(u64::MAX, [Write::TrimHistory { through }]);
    }

    /// Checks the bound in a file without free pages.
    fn checkpoint(&self, what: &str) {
        self.stores.release_free_pages(None).unwrap();
        let allocated = || self.path.metadata().unwrap().blocks() * 512;
        let (before, bound) = (allocated(), self.stores.disk_cost().1 + self.stores.set_aside(4 * MIB));
        self.stores.checkpoint().unwrap();
        let taken = allocated().saturating_sub(before);
        assert!(taken <= bound, "{what}: {taken} bytes for a bound of {bound}");
    }

    fn tombstones(&self) -> usize {
        self.store().snapshot().base.scan(&[keys::TOMBSTONE], &[keys::TOMBSTONE + 1]).unwrap().count()
    }
}

fn row_id(table: &str, number: u64) -> String {
    if table == "ints" { number.to_string() } else { format!("{number:0400}") }
}

fn row(table: &str, number: u64, bytes: u64) -> Write {
    put(table, row_id(table, number), &[("v", &"x".repeat(bytes as usize))])
}

#[test]
fn scattered_tombstones_go_in_several_checkpoints() {
    let node = Node::new();
    node.write(u64::MAX, [script((0..4_000).map(|number| row("texts", number, 1)))]);
    let deletion = |rest| script((rest..4_000).step_by(8).map(|number| delete("texts", row_id("texts", number))));
    node.write(u64::MAX, [deletion(0)]);
    let through = node.store().view().revision();
    node.write(u64::MAX, (1..8).map(deletion));
    node.checkpoint("the deletions");
    // The history keeps the chunk in which it begins.
    node.trim(through + 1);
    node.checkpoint("the first step");
    assert!((3_501..4_000).contains(&node.tombstones()));
    while node.store().is_untidy() {
        node.checkpoint("a later step");
    }
    assert!((3_000..3_500).contains(&node.tombstones()));
}

#[test]
fn a_small_row_does_not_copy_the_large_one_after_it() {
    let node = Node::new();
    node.write(u64::MAX, [script((0..1_000).map(|number| row("ints", number, 200)))]);
    node.checkpoint("the small rows");
    node.write(u64::MAX, (5..1_000).step_by(100).map(|number| row("ints", number, 400_000)));
    node.checkpoint("the large rows");
    node.write(u64::MAX, (4..1_000).step_by(100).map(|number| row("ints", number, 200)));
    node.checkpoint("their neighbours");
}

#[test]
fn adjacent_new_rows_cost_little_more_than_their_size() {
    let node = Node::new();
    node.write(16 * MIB, [script((0..8_000).map(|number| row("ints", number, 200)))]);
    // Once in the table and twice in the history, with some overhead.
    assert!(node.stores.disk_cost().1 < 8_000 * 850);
    node.checkpoint("the rows");
}

#[test]
fn long_row_ids_are_charged_in_the_history_and_in_tombstones() {
    let node = Node::new();
    node.write(16 * MIB, [script((0..3_000).map(|number| row("texts", number, 1)))]);
    node.checkpoint("the rows");
    node.write(16 * MIB, [script((0..3_000).map(|number| delete("texts", row_id("texts", number))))]);
    node.checkpoint("their deletion");
}

fn random_work(seed: u64) {
    let (node, mut draws) = (Node::new(), 0_u64..);
    let mut below = |limit: u64| xxh3_64_with_seed(&draws.next().unwrap().to_le_bytes(), seed) % limit;
    for round in 0..60 {
        let (table, limit) = (["ints", "texts"][below(2) as usize], [32 * MIB, 1 << 40][below(2) as usize]);
        let bytes = [1, 100, 700, 1_500, 3_000, 9_000, 300_000][below(7) as usize];
        let count = 1 + below((2 * MIB / bytes).min(800)) as usize;
        let numbers = (below(4_000)..).step_by([1, 1, 3, 40][below(4) as usize]).take(count);
        let deletion = |number| delete(table, row_id(table, number));
        match below(10) {
            0..=3 => node.write(limit, [script(numbers.map(|number| row(table, number, bytes)))]),
            4 | 5 => node.write(limit, numbers.map(|number| row(table, number, bytes))),
            6 | 7 => drop(apply(node.store(), limit, numbers.map(deletion))),
            8 => node.trim(node.store().view().revision().saturating_sub(below(300))),
            _ if below(3) == 0 => node.write(limit, [drop_table("texts"), create("texts", &["v"])]),
            _ => {}
        }
        if below(3) > 0 {
            node.checkpoint(&format!("seed {seed}, round {round}"));
        }
    }
}

#[test]
#[ignore = "slow"]
fn no_checkpoint_of_random_work_exceeds_the_bound() {
    let seeds = std::env::var("SEEDS").map_or(3, |seeds| seeds.parse().unwrap());
    (0..seeds).for_each(random_work);
}
