//! Tests: a backup has everything that its header lists, and an incomplete one is refused.

use super::{About, Backup, BadBackup, Held, Reader};
use ddb_model::{Alteration, BackupHeader, Cell, ColumnSpec, Precondition, Proposal, PutMode, Script, Value, Write};
use ddb_store::{RaftMetadata, Store};

const FORMATS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/data/formats");

fn store() -> Store {
    let store = Store::in_memory().unwrap();
    let table = |name: &str, columns: &[&str]| Write::CreateTable {
        name: name.into(),
        columns: columns.iter().map(|column| ColumnSpec::parse(column).unwrap()).collect(),
    };
    let put = |table: &str, id: u64, cells: &[(&str, String)]| Write::Put {
        table: table.into(),
        row_id: id.to_string(),
        cells: cells.iter().map(|(name, text)| (name.to_string(), Cell::Text(text.clone()))).collect(),
        mode: PutMode::Insert,
        when: Precondition::Always,
    };
    let mut writes =
        vec![table("gone", &["v"]), table("students", &["id:int", "name:text:unique"]), table("b", &["v"])];
    writes.extend((1..=20).map(|n| put("students", n, &[("name", format!("student {n}"))])));
    writes.extend([put("b", 7, &[("v", "x".repeat(300))]), Write::DropTable { name: "gone".into() }]);
    let proposals: Vec<Proposal> = writes.into_iter().map(|write| Proposal { write, key: None, at_ms: 1 }).collect();
    assert!(store.apply(&proposals, RaftMetadata::default()).unwrap().iter().all(Result::is_ok));
    store
}

fn backup(store: &Store) -> Vec<u8> {
    let (view, about) =
        (store.view(), About { cluster: "demo".into(), time: "2026-12-01T10:00:00Z".into(), stale: false });
    let pieces = Backup::new(&view, &view.tables().unwrap(), true, about).unwrap();
    pieces.collect::<Result<Vec<_>, _>>().unwrap().concat()
}

fn read(bytes: &[u8], step: usize) -> Result<(BackupHeader, Vec<Held>), BadBackup> {
    read_with(Reader::default(), bytes, step)
}

fn read_with(mut reader: Reader, bytes: &[u8], step: usize) -> Result<(BackupHeader, Vec<Held>), BadBackup> {
    let mut held = Vec::new();
    for piece in bytes.chunks(step) {
        held.extend(reader.take(piece)?);
    }
    Ok((reader.finish()?, held))
}

/// Tables with the texts in their rows.
fn told(held: &[Held]) -> Vec<(String, Vec<String>)> {
    let mut told: Vec<(String, Vec<String>)> = Vec::new();
    for part in held {
        match part {
            Held::LastNumber(..) => {}
            Held::Table(table) => told.push((table.name.clone(), Vec::new())),
            Held::Rows(table, rows) => {
                let texts = rows.iter().flat_map(|(_, values)| values).filter_map(|value| match value {
                    Value::Text(text) => Some(text.clone()),
                    _ => None,
                });
                told.iter_mut().find(|(name, _)| *name == table.name).unwrap().1.extend(texts);
            }
            Held::End(..) => {}
            Held::Users(access) => told.push(("users".into(), access.users.keys().cloned().collect())),
        }
    }
    told
}

fn wanted() -> Vec<(String, Vec<String>)> {
    let students = (1..=20).map(|n| format!("student {n}")).collect();
    vec![("b".into(), vec!["x".repeat(300)]), ("students".into(), students)]
}

#[test]
fn what_went_in_comes_out_however_it_is_cut() {
    let bytes = backup(&store());
    for step in [1, 7, 1000, bytes.len()] {
        let (header, held) = read(&bytes, step).unwrap();
        assert_eq!((header.revision, header.rows(), header.tables.len()), (25, 21, 2));
        assert_eq!(told(&held), wanted());
        assert_eq!(read_with(Reader::checksum_only(), &bytes, step).unwrap().0, header);
    }
    let empty = backup(&Store::in_memory().unwrap());
    assert!(read(&empty, 10).unwrap().1.is_empty());
}

#[test]
fn what_is_cut_short_or_altered_anywhere_is_refused() {
    let bytes = backup(&store());
    for length in 0..bytes.len() {
        for reader in [Reader::default(), Reader::checksum_only()] {
            assert!(read_with(reader, &bytes[..length], 4096).is_err(), "cut to {length} of {} bytes", bytes.len());
        }
    }
    for bit in 0..bytes.len() * 8 {
        let mut altered = bytes.clone();
        altered[bit / 8] ^= 1 << (bit % 8);
        assert!(read(&altered, 4096).is_err(), "bit {bit}");
        assert!(read_with(Reader::checksum_only(), &altered, 4096).is_err(), "bit {bit}");
    }
    assert!(read(&[bytes.as_slice(), b"\n"].concat(), 4096).is_err());
    let half = bytes.len() / 2;
    assert_eq!(read(&bytes[..half], 4096).unwrap_err(), BadBackup::Short(half as u64));
}

#[test]
fn what_is_foreign_or_newer_is_told_apart() {
    let bytes = backup(&store());
    let line = bytes.iter().position(|byte| *byte == b'\n').unwrap();
    let with = |from: &str, to: &str| {
        let head = String::from_utf8(bytes[..line].to_vec()).unwrap();
        assert!(head.contains(from), "{head}");
        read(&[head.replacen(from, to, 1).as_bytes(), &bytes[line..]].concat(), 4096).unwrap_err()
    };
    assert!(matches!(with("\"format\":1", "\"format\":2"), BadBackup::Newer(_)));
    assert!(matches!(with("\"edition\":1", "\"edition\":99"), BadBackup::Newer(_)));
    assert!(matches!(with("\"rows\":20", "\"rows\":21"), BadBackup::Damaged { .. }));
    for foreign in [&b""[..], b"id,name\n1,Ahmed\n", b"{\"id\":1}\n", b"{\n", b"\x28\xb5\x2f\xfd"] {
        assert!(matches!(read(foreign, 4096), Err(BadBackup::Foreign(_))), "{foreign:?}");
    }
}

/// If this fails, the change requires a new format or edition. `UPDATE_GOLDENFILES=1` writes the file if it does not
/// exist.
#[test]
fn the_first_backup_is_read_by_every_later_release() {
    let path = format!("{FORMATS}/backup-1.ddb");
    if std::env::var_os("UPDATE_GOLDENFILES").is_some() && !std::path::Path::new(&path).exists() {
        std::fs::write(&path, backup(&store())).unwrap();
    }
    let (header, held) = read(&std::fs::read(&path).unwrap(), 4096).unwrap();
    assert_eq!((header.format, header.cluster.as_str(), header.revision), (1, "demo", 25));
    assert_eq!(told(&held), wanted());
}

#[test]
fn a_header_without_views_counts_them() {
    let (header, _) = read(&backup(&store()), 4096).unwrap();
    assert_eq!(serde_json::to_value(header).unwrap()["views"], 0);
}

#[test]
fn a_null_that_release_0_2_left_in_a_not_null_column_is_restored_as_the_default() {
    let (store, mode, when) = (store(), PutMode::Replace, Precondition::Always);
    let add = |word| Alteration::Add(ColumnSpec::parse(word).unwrap());
    let steps = vec![
        Write::Put { table: "b".into(), row_id: "7".into(), cells: vec![], mode, when },
        Write::AlterTable { name: "b".into(), changes: vec![add("n:int:not-null:default=9"), add("m:int:default=8")] },
    ];
    let write = Script { revision: 0, seen: vec![], steps, choices: vec![], answer: None }.into_write(vec![]);
    store.apply(&[Proposal { write, key: None, at_ms: 1 }], RaftMetadata::default()).unwrap().remove(0).unwrap();
    let rows = read(&backup(&store), 4_096).unwrap().1.into_iter().find_map(|part| match part {
        Held::Rows(table, rows) if table.name == "b" => Some(rows),
        _ => None,
    });
    assert_eq!(rows.unwrap()[0].1, [Value::Null, Value::Int(9), Value::Null]);
}
