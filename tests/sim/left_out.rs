//! The scenario of a node that was down while an upgrade was finished.

use std::time::Duration;

use ddb_model::{NEWEST_EDITION, OLDEST_EDITION};
use serde_json::{Value, json};

use crate::scene::{Scene, ask, play};

/// Makes node 1 finish the upgrade; returns the status and the answer.
fn finish(scene: &mut Scene, without: &[u64]) -> (u16, Value) {
    let body = json!({"without": without});
    let what = format!("the end of an upgrade without {without:?} at {:?}", scene.sim.elapsed());
    scene.ask(&what, async move { ask(1, "POST", "/v1/upgrade", Some(body)).await }).unwrap()
}

#[test]
pub(crate) fn a_node_that_was_left_out_is_refused_until_it_has_the_new_release() {
    play(3, |scene| {
        scene.runs(3, Some(OLDEST_EDITION));
        scene.begin();
        scene.write(3).unwrap();
        let (status, refused) = finish(scene, &[3]);
        assert_eq!((status, &refused["error"]["code"]), (409, &json!("needs_upgrade")), "it answers: {refused}");
        scene.kill(3);
        let (status, refused) = finish(scene, &[]);
        assert_eq!((status, &refused["error"]["code"]), (409, &json!("needs_upgrade")), "nobody named it: {refused}");
        let (status, finished) = finish(scene, &[3]);
        assert_eq!((status, &finished["edition"]), (200, &json!(NEWEST_EDITION)), "{finished}");
        scene.write(2).unwrap();

        scene.restart(3);
        scene.pass(Duration::from_secs(3));
        scene.write(3).unwrap_err();
        scene.write(1).unwrap();
        scene.runs(3, None);
        scene.restart(3);
        let took = scene.write_at_last(3);
        assert!(took < Duration::from_secs(3), "{took:?}");
    });
}
