//! Has all nodes compute a large commit before it is proposed, so that applying it holds up no requests.
//!
//! This happens outside of the log, and no result depends on it: a node without a preparation applies the commit as usual.

use std::pin::pin;
use std::time::Duration;

use futures::future::{join_all, maybe_done};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep, timeout_at};

use super::apply_memory;
use super::large_commit::enter_large_stage;
use crate::Group;
use crate::databases::DatabaseState;
use crate::group_state::GroupState;
use crate::peer::Request;
use ddb_model::{Actor, Write};
use ddb_world::{random_u64, simulated, spawn_blocking};

/// How long a node waits until it has applied the pieces.
const CATCH_UP_TIME: Duration = Duration::from_secs(5);

/// The other nodes get twice the proposer's time, and this.
const GRACE: Duration = Duration::from_millis(500);

/// How long a node keeps a preparation beyond the time that the proposer may wait for others.
const KEEP_TIME: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PrepareRequest {
    /// A log index from which on the pieces are stored.
    pub(crate) index: u64,
    pub(crate) actor: Actor,
    pub(crate) steps: Vec<Write>,
}

impl Group {
    /// Prepares the steps of a script whose pieces are committed. It leaves the commit a part of the time until `deadline`.
    #[crate::boxed]
    pub async fn prepare_commit(&self, actor: &Actor, steps: &[Write], deadline: Instant) {
        let (core, began) = (&self.core, Instant::now());
        let until = began + deadline.saturating_duration_since(began) / 2;
        let read =
            self.read(&ddb_model::Requester::trusted(), Default::default(), until.min(began + CATCH_UP_TIME)).await;
        if read.is_err() {
            return;
        }
        enter_large_stage("preparing").await;
        let request = PrepareRequest { index: *core.applied.borrow(), actor: actor.clone(), steps: steps.into() };
        let message = Request::Prepare(Box::new(request.clone())).in_database(self.database.id);
        let peers = core.network.book().nodes().into_values().filter(|disk| *disk != core.disk());
        let calls = peers.map(async |peer| drop(core.network.service(peer).call_watched(&message, until).await));
        let (mut others, mut own) =
            (pin!(maybe_done(join_all(calls))), pin!(timeout_at(until, core.prepare_commit(&self.database, request))));
        tokio::select! {
            biased;
            () = &mut others => drop(own.await),
            _ = &mut own => drop(timeout_at(Instant::now() + began.elapsed() + GRACE, others).await),
        }
    }

    /// Whether this node prepares a large commit, or waits for it.
    pub fn is_preparing(&self) -> bool {
        self.database.store.keep_preparation(true)
    }
}

impl GroupState {
    /// Answers `Request::Prepare`. A simulation leaves it out at random, so that replicas compare both ways.
    pub(crate) async fn prepare_commit(
        &self,
        database: &DatabaseState,
        PrepareRequest { index, actor, steps }: PrepareRequest,
    ) -> bool {
        let (store, stores, began) = (database.store.clone(), self.stores.clone(), Instant::now());
        if simulated() && random_u64().is_multiple_of(3)
            || self.await_applied(index, began + CATCH_UP_TIME).await.is_err()
        {
            return false;
        }
        let (sender, is_prepared) = tokio::sync::oneshot::channel();
        // The task outlives a caller that gives up, so that the preparation is freed in any case.
        ddb_world::spawn(async move {
            let is_crowded = stores.has_large_backlog() || ddb_memory::budget().is_some();
            if is_crowded && !apply_memory::checkpoint(&stores).await.unwrap_or(false) {
                return;
            }
            let own = store.clone();
            let prepare = move || {
                ddb_memory::release_free_memory();
                own.prepare(&actor, &steps, apply_memory::has_spare)
            };
            let _ = sender.send(spawn_blocking(prepare).await.unwrap_or(false));
            let expiry = Instant::now() + 2 * began.elapsed() + KEEP_TIME;
            while store.keep_preparation(Instant::now() < expiry && apply_memory::has_spare(0)) {
                sleep(POLL_INTERVAL).await;
            }
        });
        is_prepared.await.unwrap_or(false)
    }
}
