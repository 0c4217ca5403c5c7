//! The writes with the rules of edition 8, for the log of a release.

use ddb_model::{AccessStep, Proposal, RestoreStep, Right, User, Write};

use super::triggers::Recorder;

/// A grant, which stores its revision, and the restore of an empty backup, which is refused unless it drops the table.
pub(super) fn grant_and_restore_writes() -> Vec<Vec<Proposal>> {
    let mut recorder = Recorder::new();
    recorder.apply_sql("CREATE TABLE later (id INTEGER PRIMARY KEY); INSERT INTO later VALUES (1)");
    let user = User { password: None, rights: Right::parse_all(&["read:later"]).unwrap() };
    recorder.apply(Write::Access(AccessStep::PutUser { name: "latecomer".into(), user, create: true })).unwrap();
    recorder.apply(Write::Restore(RestoreStep::Begin { least: 0 })).unwrap();
    let show = RestoreStep::Show { restore: "empty".into(), tables: 0, whole: true, replace: true };
    assert_eq!(recorder.apply(Write::Restore(show)), Err("not_empty"));
    recorder
        .apply(Write::Restore(RestoreStep::ShowAlone { restore: "empty".into(), tables: 0, access: None }))
        .unwrap();
    recorder.batches
}
