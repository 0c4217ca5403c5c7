//! Tests of sorted changes, in runs and one by one, compared with a map.

use std::collections::BTreeMap;
use std::sync::Arc;

use proptest::prelude::*;
use redb::backends::InMemoryBackend;

use crate::engine::database::Database;
use crate::tables::keys;
use ddb_model::Thresholds;

fn disk() -> Database {
    Database::open("in memory", Arc::new(InMemoryBackend::new())).unwrap()
}

/// A range of keys: the first, how many, the distance between them, and whether they are deleted.
type Stretch = (u16, u16, u16, bool);

/// Transactions with several calls, each with ascending keys.
fn transactions() -> impl Strategy<Value = Vec<Vec<Vec<Stretch>>>> {
    let stretch = (0..3_000_u16, 1..400_u16, 1..8_u16, prop::bool::weighted(0.8));
    let call = prop::collection::vec(stretch, 1..5);
    prop::collection::vec(prop::collection::vec(call, 1..4), 1..5)
}

fn key(n: u16) -> Vec<u8> {
    [&[keys::ROW], n.to_be_bytes().as_slice()].concat()
}

/// The changes of a call; where two ranges overlap, the later one counts.
fn changes(call: &[Stretch], turn: usize) -> BTreeMap<Vec<u8>, Option<Vec<u8>>> {
    let each = |(first, count, apart, puts): &Stretch| {
        let value = puts.then(|| vec![turn as u8; turn * 37 % 300]);
        let keys: Vec<u16> = (0..*count).map(|n| first + n * apart).collect();
        keys.into_iter().map(move |n| (key(n), value.clone()))
    };
    call.iter().flat_map(each).collect()
}

fn all(disk: &Database) -> BTreeMap<Vec<u8>, Vec<u8>> {
    let pairs = disk.base().unwrap().scan(&[keys::ROW], &[keys::ROW + 1]).unwrap();
    pairs.map(Result::unwrap).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn changes_in_key_order_make_a_map(transactions in transactions(), has_small_cache: bool) {
        Thresholds { record_bytes: if has_small_cache { 200 } else { usize::MAX }, ..Thresholds::NONE }.install();
        let disk = disk();
        let empty_bytes = disk.base().unwrap().used();
        let mut map = BTreeMap::new();
        for (turn, calls) in transactions.iter().enumerate() {
            let mut transaction = disk.begin().unwrap();
            for call in calls {
                let changes = changes(call, turn);
                transaction.change(changes.iter().map(|(key, value)| (key.as_slice(), value.as_deref()))).unwrap();
                for (key, value) in changes {
                    match value {
                        Some(value) => map.insert(key, value),
                        None => map.remove(&key),
                    };
                }
            }
            transaction.commit().unwrap();
            prop_assert_eq!(&all(&disk), &map);
            let bytes: usize = map.iter().map(|(key, value)| key.len() + size_of::<u32>() + value.len()).sum();
            prop_assert_eq!(disk.base().unwrap().used(), empty_bytes + bytes as u64);
        }
    }
}

#[test]
fn a_run_of_new_keys_takes_little_more_than_half_of_the_room() {
    let (in_a_run, one_by_one) = (disk(), disk());
    let value = vec![7; 100];
    let keys: Vec<Vec<u8>> = (0..20_000).map(key).collect();
    for disk in [&in_a_run, &one_by_one] {
        // There is always another key after the rows.
        disk.write(|pairs| pairs.put(&[keys::COUNT], &[])).unwrap();
    }
    let mut transaction = in_a_run.begin().unwrap();
    transaction.change(keys.iter().map(|key| (key.as_slice(), Some(value.as_slice())))).unwrap();
    transaction.commit().unwrap();
    one_by_one.write(|pairs| keys.iter().try_for_each(|key| pairs.put(key, &value))).unwrap();
    assert_eq!(all(&in_a_run), all(&one_by_one));
    let pages = |disk: &Database| disk.base().unwrap().leaf_pages();
    let (few, many) = (pages(&in_a_run), pages(&one_by_one));
    assert!(few * 10 < many * 6, "{few} pages against {many}");
}
