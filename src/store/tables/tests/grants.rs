//! The times of grants and the rights in a purged database, in the editions whose rules differ.

use crate::tests::{apply, create, put};
use crate::{Store, View};
use ddb_model::{
    AccessStep, Actor, AuthMode, DatabaseStep, EIGHTH_EDITION, PasswordHash, Requester, Right, User, Write,
};

const SALT: [u8; 16] = [1; 16];

fn put_user(rights: &[&str]) -> Write {
    let password = Some(PasswordHash { memory_kib: 1, passes: 1, salt: SALT, hash: [1; 32] });
    let user = User { password, rights: Right::parse_all(rights).unwrap() };
    Write::Access(AccessStep::PutUser { name: "bob".into(), user, create: false })
}

fn seen_by_user(store: &Store) -> View {
    let actor = Actor::Password { user: "bob".into(), salt: SALT };
    store.view().seen_by(&Requester { actor, trial: None }).unwrap()
}

#[test]
fn grants_have_times_from_edition_8_on_and_a_snapshot_keeps_them() {
    let source = Store::in_memory().unwrap();
    apply(&source, [Write::RaiseEdition { to: 7 }, create("t", &["v"]), put("t", 1, &[])]);
    apply(&source, [put_user(&["read:old"]), Write::RaiseEdition { to: EIGHTH_EDITION }]);
    apply(&source, [put_user(&["read:old", "read:t"])]);
    let granted = source.view().revision();
    apply(&source, [Write::Access(AccessStep::Switch { mode: Some(AuthMode::On), peers: None })]);

    let target = Store::in_memory().unwrap();
    let mut receiver = target.receive().unwrap();
    source.view().export().for_each(|chunk| receiver.write(&chunk.unwrap()).unwrap());
    target.install(receiver.finish().unwrap()).unwrap();
    for store in [&source, &target] {
        let past = seen_by_user(store).readable_past().unwrap();
        assert_eq!([past.since("old"), past.since("t")], [0, granted]);
    }
}

#[test]
fn expiry_ends_the_rights_in_a_database_from_edition_8_on() {
    for (edition, left) in [(7, &["read", "shop/write"][..]), (EIGHTH_EDITION, &["read"])] {
        let store = Store::in_memory().unwrap();
        apply(&store, [Write::RaiseEdition { to: edition }, put_user(&["read", "shop/write"])]);
        let dropped_ms = u64::MAX;
        let steps = [DatabaseStep::Create("shop".into()), DatabaseStep::Drop("shop".into(), dropped_ms)];
        apply(&store, steps.map(Write::Database));
        apply(&store, [Write::Database(DatabaseStep::Expire { id: 1, dropped_ms: 1 })]);
        assert!(store.view().access().has_rights_in("shop"), "an outdated step has ended the rights");
        apply(&store, [Write::Database(DatabaseStep::Expire { id: 1, dropped_ms })]);
        assert_eq!(Right::words(&store.view().access().rights_of("bob")), left);
    }
}
