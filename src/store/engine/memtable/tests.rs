//! Tests of the versions that scans of a memtable see.

use std::sync::Arc;

use super::*;

fn keys(memtable: &Arc<MemTable>, seq: u64) -> Vec<u8> {
    let walk = |backwards| MemTableScan::new(memtable.clone(), vec![0], vec![255], seq, backwards);
    let (scan, back) = (walk(false), walk(true).collect::<Vec<_>>());
    let there: Vec<_> = scan.collect();
    assert!(there.iter().eq(back.iter().rev()));
    there.into_iter().map(|(key, _)| key[0]).collect()
}

#[test]
fn a_scan_orders_what_was_there_at_its_time_and_no_more() {
    let memtable = Arc::new(MemTable::default());
    let insert = |seq, keys: &[u8]| {
        let value = [seq as u8];
        memtable.insert(seq, keys.chunks(1).map(|key| Hashed { hash: memtable.hash(key), key, value: Some(&value) }))
    };
    insert(1, &[9, 3, 7, 1, 30, 20]);
    assert_eq!(keys(&memtable, 1), [1, 3, 7, 9, 20, 30]);
    insert(2, &[8, 3]);
    assert_eq!(keys(&memtable, 1), [1, 3, 7, 9, 20, 30], "what came later is not seen");
    assert!(!memtable.read().is_ordered(ScanRange { from: &[0], to: &[255], seq: 2 }), "nor put in order for it");
    assert_eq!(keys(&memtable, 2), [1, 3, 7, 8, 9, 20, 30]);
    insert(3, &[2]);
    assert_eq!(keys(&memtable, 2), [1, 3, 7, 8, 9, 20, 30]);
    assert_eq!(keys(&memtable, 3), [1, 2, 3, 7, 8, 9, 20, 30]);
    let look = |key, seq| memtable.look(memtable.hash(&[key]), &[key], seq, |value| value.map(<[u8]>::to_vec));
    assert_eq!(look(3, 1), Some(Some(vec![1])));
    assert_eq!(look(8, 1), None);
}

#[test]
fn a_scan_sorts_only_new_keys_that_may_be_in_its_range() {
    let memtable = Arc::new(MemTable::default());
    let insert = |key: &[u8]| memtable.insert(0, [Hashed { hash: memtable.hash(key), key, value: None }]);
    let scan = |from: &[u8], to: &[u8]| -> Vec<u8> {
        MemTableScan::new(memtable.clone(), from.into(), to.into(), 0, false).map(|(key, _)| key[1]).collect()
    };
    let is_ordered = |from: &[u8], to: &[u8]| memtable.read().is_ordered(ScanRange { from, to, seq: 0 });
    insert(&[2, 4]);
    assert_eq!(scan(&[2], &[2, 9]), [4]);
    insert(&[5, 5]);
    insert(&[2, 1]);
    assert_eq!(scan(&[2, 3], &[2, 9]), [4]);
    assert!(!is_ordered(&[5], &[6]) && !is_ordered(&[2], &[2, 3]));
    assert_eq!(scan(&[2], &[9]), [1, 4, 5]);
}

#[test]
fn scans_between_inserts_and_rollbacks_agree_with_an_ordered_map() {
    use crate::tables::keys::{INDEX, META, ROW};
    use proptest::prelude::RngExt as _;
    use proptest::test_runner::{TestRng, TestRunner};

    let mut random = TestRunner::deterministic().new_rng();
    let random_key = |random: &mut TestRng| -> Vec<u8> {
        // Long keys differ only after their heads.
        let padding = [0, 3, 7, 30][random.random_range(0..4)];
        let mut key = vec![[META, ROW, INDEX][random.random_range(0..3)]];
        key.resize(1 + padding, 0);
        key.extend((0..random.random_range(0..6)).map(|_| [0, 1, 7, u8::MAX][random.random_range(0..4)]));
        key
    };
    let memtable = Arc::new(MemTable::default());
    let mut first_seqs = std::collections::BTreeMap::new();
    for seq in 1..300_u64 {
        let count = if seq % 50 == 0 { 600 } else { random.random_range(1..8) };
        for _ in 0..count {
            let key = random_key(&mut random);
            first_seqs.entry(key.clone()).or_insert(seq);
            memtable.insert(seq, [Hashed { hash: memtable.hash(&key), key: &key, value: None }]);
        }
        let (from, to) = (random_key(&mut random), random_key(&mut random));
        let (at, backwards) = (seq.saturating_sub(random.random_range(0..3)), random.random());
        let mut found: Vec<_> =
            MemTableScan::new(memtable.clone(), from.clone(), to.clone(), at, backwards).map(|(key, _)| key).collect();
        if backwards {
            found.reverse();
        }
        let expected = first_seqs.iter().filter(|(key, first)| (&from..&to).contains(key) && **first <= at);
        assert!(found.iter().eq(expected.map(|(key, _)| key)), "{from:?} to {to:?} at {at}");
        if seq % 7 == 0 {
            memtable.truncate(seq - 2);
            first_seqs.retain(|_, first| *first <= seq - 2);
        }
    }
    let mut all = Vec::new();
    let collect = |changes: &mut dyn Iterator<Item = ChangeRef<'_>>| -> Result<(), ()> {
        all.extend(changes.map(|(key, _)| key.to_vec()));
        Ok(())
    };
    memtable.for_newest(collect).unwrap();
    assert!(all.iter().eq(first_seqs.keys()));
}
