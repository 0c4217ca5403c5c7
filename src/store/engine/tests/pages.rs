//! Tests of reading the file's pages directly, compared with a map and with what redb reads.

use std::collections::BTreeMap;
use std::sync::Arc;

use redb::backends::InMemoryBackend;

use crate::engine::database::Database;
use crate::tables::keys;

fn key(n: usize) -> Vec<u8> {
    [&[keys::ROW], format!("{n:05}").as_bytes()].concat()
}

#[test]
#[ignore = "slow"]
fn a_page_cursor_finds_the_pairs_of_its_commit() {
    let disk = Database::open("in memory", Arc::new(InMemoryBackend::new())).unwrap();
    let mut map = BTreeMap::new();
    let mut commits = Vec::new();
    // Pages on three levels, some larger than others, of which each commit replaces a part.
    for round in 0..4 {
        let changes = (round..20_000).step_by(2 * round + 1).map(|n| {
            let length = if n % 1_000 == 7 { 30_000 } else { n * (round + 1) % 90 };
            (key(n), (n % 11 != round).then(|| vec![round as u8; length]))
        });
        let changes: Vec<_> = changes.collect();
        let mut transaction = disk.begin().unwrap();
        transaction.change(changes.iter().map(|(key, value)| (key.as_slice(), value.as_deref()))).unwrap();
        transaction.commit().unwrap();
        for (key, value) in changes {
            match value {
                Some(value) => map.insert(key, value),
                None => map.remove(&key),
            };
        }
        commits.push((disk.base().unwrap(), map.clone()));
    }
    for (base, map) in commits {
        assert!(base.pages(&[], false, None).unwrap().is_some(), "redb's format has changed");
        let read = |from: usize, to: usize| base.scan(&key(from), &key(to)).unwrap().map(Result::unwrap);
        for (from, to) in [(0, 20_000), (0, 5), (77, 78), (500, 19_000), (19_990, 30_000), (9, 9)]
            .into_iter()
            .chain((0..300).map(|n| (n, n + 3)))
        {
            assert!(
                read(from, to).eq(map.range(key(from)..key(to)).map(|(k, v)| (k.clone(), v.clone()))),
                "{from} {to}"
            );
            let backwards = base.walk(&key(from), &key(to), true).unwrap().map(Result::unwrap);
            assert!(
                backwards.eq(map.range(key(from)..key(to)).rev().map(|(k, v)| (k.clone(), v.clone()))),
                "{from} {to}"
            );
        }

        let mut pages = base.pages(&key(3), false, None).unwrap().unwrap();
        for n in (0..40_000).map(|n| n * 7_919 % 20_100).chain(0..300).chain((0..300).rev()) {
            // The value follows its checksum.
            let found = pages.look(&key(n)).unwrap().map(|stored| stored[4..].to_vec());
            assert_eq!(found.as_ref(), map.get(&key(n)), "{n}");
        }
    }
}
