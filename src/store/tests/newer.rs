//! Tests of data from a newer release: it is distinguished from damage, and not changed.

use std::path::Path;

use super::common::{apply, create, plain};
use crate::engine::Database;
use crate::files::pages;
use crate::tables::keys;
use crate::transfer::FrameWriter;
use crate::{RaftMetadata, Store, StoreError};
use ddb_disk::RealFile;
use ddb_model::{NEWEST_EDITION, Write};

fn open_disk(path: &Path) -> Database {
    let file = std::fs::File::options().read(true).write(true).open(path).unwrap();
    Database::open("by hand", std::sync::Arc::new(pages(Box::new(RealFile(file))))).unwrap()
}

#[test]
fn a_store_of_another_format_is_newer_or_damaged_and_stays_as_it_is() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("store");
    for (format, newer) in [(&[4][..], true), (&[200, 1], true), (&[2], false), (&[], false)] {
        let _ = std::fs::remove_file(&path);
        drop(Store::open(&path).unwrap());
        open_disk(&path).write(|pairs| pairs.put(&keys::format(), format)).unwrap();
        let before = std::fs::read(&path).unwrap();
        let refused = Store::open(&path).err().unwrap();
        assert_eq!(matches!(refused, StoreError::Newer { .. }), newer, "{format:?}: {refused}");
        assert_eq!(matches!(refused, StoreError::Damaged { .. }), !newer, "{format:?}: {refused}");
        assert!(std::fs::read(&path).unwrap() == before, "{format:?}");
    }
}

#[test]
fn a_store_of_an_edition_that_is_not_known_is_newer_and_stays_as_it_is() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("store");
    for (edition, opens) in [(NEWEST_EDITION, true), (NEWEST_EDITION + 1, false)] {
        let _ = std::fs::remove_file(&path);
        let store = Store::open(&path).unwrap();
        store.apply(&[plain(Write::RaiseEdition { to: edition })], RaftMetadata::default()).unwrap();
        // Applied writes reach the disk with the checkpoint that a newer release would have made.
        let checkpointed = store.checkpoint();
        assert_eq!(checkpointed.is_ok(), opens, "{checkpointed:?}");
        drop(store);
        let before = std::fs::read(&path).unwrap();
        let opened = Store::open(&path).map(|store| store.view().edition());
        match opened {
            Ok(found) => assert!(opens && found == edition),
            Err(refused) => {
                assert!(!opens && matches!(refused, StoreError::Newer { .. }), "{refused}");
                let known = format!("edition {edition}, and this release knows those up to {NEWEST_EDITION}");
                assert!(refused.to_string().ends_with(&known), "{refused}");
            }
        }
        assert!(std::fs::read(&path).unwrap() == before, "opening alone changes nothing");
    }
}

#[test]
fn a_snapshot_with_keys_of_a_newer_release_is_refused_as_such_at_once() {
    let store = Store::in_memory().unwrap();
    apply(&store, [create("t", &["v"])]);
    let edition = postcard::to_vec(&(NEWEST_EDITION + 1)).unwrap();
    let pairs = [(keys::format(), &[4][..]), (keys::edition(), &edition), (vec![keys::END, 1], b"new")];
    for (key, value) in pairs {
        let mut frame = FrameWriter::new();
        frame.add(&key, value);
        let refused = store.receive().unwrap().write(&frame.finish()).unwrap_err();
        assert!(matches!(refused, StoreError::Newer { .. }), "{key:?}: {refused}");
    }
    let mut frame = FrameWriter::new();
    frame.add(&[keys::DROPPED, 1], b"");
    let refused = store.receive().unwrap().write(&frame.finish()).unwrap_err();
    assert!(matches!(refused, StoreError::BadSnapshot(_)), "{refused}");
}
