//! The node of a first attempt freezes at each of its steps, and wakes up at each step of the repetition.

use std::cell::Cell;
use std::pin::pin;
use std::time::Duration;

use futures::future::{join, join_all, maybe_done};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::Value;
use tokio::time::{sleep, timeout};

use super::attempts::LEDGER;
use super::scenario::{Cluster, pass, run_in};
use crate::mixed::{in_parallel, send_within};
use crate::run::TICK;
use crate::scene::play_seed;
use crate::workload::Response;
use crate::workload::attempts::{Form, Round, create_ledger};
use crate::world::name;

/// How long a proxy waits for a node before it repeats the request.
const PATIENCE: Duration = Duration::from_millis(1_500);

/// Every message takes one tick, so that a tick is a step.
fn scenario(seed: u64, steps: impl AsyncFnOnce(&Cluster) + 'static) {
    play_seed(seed, 3, |scene| {
        scene.shared.snapshot_entries.set(1_000);
        run_in(scene, async |cluster| {
            cluster.cause(|scene| scene.sim.set_max_message_latency(TICK)).await;
            cluster.write(&create_ledger(LEDGER)).await;
            steps(cluster).await;
        });
    });
}

/// Holds or releases all messages of a node, also those of its clients.
fn each_link_of(node: u64, act: fn(String, String)) {
    (1..=3).filter(|other| *other != node).for_each(|other| act(name(node), name(other)));
    act(name(node), "scenario".into());
}

/// Where a race has ended.
struct Race {
    /// Whether the first attempt was answered before its node froze.
    froze_too_late: bool,
    /// Whether the repetition was answered before that node woke up.
    woke_too_late: bool,
}

impl Cluster {
    async fn leader(&self) -> u64 {
        loop {
            if let Some(leader) = self.succeed("GET", "/v1/status", Value::Null).await["leader"]["id"].as_u64() {
                return leader;
            }
            pass(50).await;
        }
    }

    /// Freezes `node` this many ticks into the first attempt, and wakes it up that many ticks into the repetition.
    async fn race(&self, round: &Round, node: u64, [freeze, wake]: [u32; 2]) -> Race {
        let [first, second] = [round.first_attempt(), round.repetition()];
        let mut first = pin!(maybe_done(self.answer(node, &first)));
        let froze_too_late = timeout(TICK * freeze, &mut first).await.is_ok();
        each_link_of(node, turmoil::hold);
        let mut second = pin!(maybe_done(self.answer(node % 3 + 1, &second)));
        let woke_too_late = timeout(TICK * wake, &mut second).await.is_ok();
        each_link_of(node, turmoil::release);
        join(&mut first, &mut second).await;
        let repeated = second.take_output().unwrap();
        round
            .check(self, &repeated)
            .await
            .unwrap_or_else(|error| panic!("frozen at {freeze}, woken at {wake}: {error}"));
        Race { froze_too_late, woke_too_late }
    }
}

fn follower_wakes_at_every_step(form: Form, stride: usize) {
    scenario(1, async move |cluster| {
        let mut number = 0;
        'freeze: for freeze in (0..).step_by(stride) {
            let mut wake = 0;
            loop {
                number += 1;
                let race = cluster.race(&cluster.round(2, form, number).await, 2, [freeze, wake]).await;
                if race.froze_too_late {
                    break 'freeze;
                } else if race.woke_too_late {
                    break;
                }
                // A repetition that waits for the lock of the frozen node does nothing else for seconds.
                wake = if wake < 40 { wake + stride as u32 } else { 10_000 };
            }
        }
        assert!(number > 10, "the attempts have hardly any steps");
    });
}

#[test]
#[ignore = "slow"]
fn a_write_takes_effect_once_whenever_its_follower_wakes_up() {
    follower_wakes_at_every_step(Form::Write, 2);
}

#[test]
#[ignore = "slow"]
fn each_form_takes_effect_once_whenever_its_follower_wakes_up() {
    let forms: Vec<u64> = (0..Form::ALL.len() as u64).collect();
    in_parallel(&forms, |form| follower_wakes_at_every_step(Form::ALL[form as usize], 1));
}

#[test]
#[ignore = "slow"]
fn each_form_takes_effect_once_wherever_its_leader_freezes() {
    let forms: Vec<u64> = (0..Form::ALL.len() as u64).collect();
    in_parallel(&forms, |seed| {
        scenario(seed, async move |cluster| {
            let mut rng = StdRng::seed_from_u64(seed);
            for freeze in 0.. {
                // Once in the middle of the election, and once after the repetition.
                for (late, wake) in (0..).zip([rng.random_range(200..600), 10_000]) {
                    let leader = cluster.leader().await;
                    let round = cluster.round(leader, Form::ALL[seed as usize], 2 * u64::from(freeze) + late).await;
                    if cluster.race(&round, leader, [freeze, wake]).await.froze_too_late {
                        return;
                    }
                }
            }
        });
    });
}

/// Sends a request as a proxy does: once to `node`, and again to another that works if no answer comes.
async fn send_through_proxy(round: &Round, node: &Cell<u64>, victim: u64, repetitions: &Cell<u32>) -> Response {
    let leave = || node.set((1..=3).find(|other| ![node.get(), victim].contains(other)).unwrap());
    loop {
        match send_within(PATIENCE, node.get(), &round.first_attempt()).await {
            Ok(response) => return response,
            Err(true) => break,
            Err(false) => leave(),
        }
    }
    leave();
    repetitions.set(repetitions.get() + 1);
    let repeated = send_within(PATIENCE * 20, node.get(), &round.repetition()).await;
    repeated.unwrap_or_else(|_| panic!("the repetition has no answer"))
}

/// Kills or freezes any node, while six writers go on through the others.
fn run_under_faults(seed: u64) {
    scenario(seed, async move |cluster| {
        let (repetitions, mut rng) = (Cell::new(0), StdRng::seed_from_u64(seed));
        let forms = [Form::Write, Form::SilentWrite, Form::Cursor, Form::Batch, Form::Batch, Form::StepwiseBatch];
        for fault in 0..6 {
            let victim = if fault % 3 == 2 { rng.random_range(1..=3) } else { cluster.leader().await };
            let write = async |(writer, form): (u64, Form)| {
                let (node, mut answered) = (Cell::new(writer % 3 + 1), Vec::new());
                for count in 0..8 {
                    let round = cluster.round(victim % 3 + 1, form, 1_000 * fault + 100 * writer + count).await;
                    let response = send_through_proxy(&round, &node, victim, &repetitions).await;
                    answered.push((round, response));
                }
                answered
            };
            let fail = async {
                sleep(TICK * rng.random_range(10..60)).await;
                match fault % 2 {
                    0 => cluster.cause(move |scene| scene.kill_process(victim)).await,
                    _ => each_link_of(victim, turmoil::hold),
                }
            };
            let (answered, ()) = join(join_all((0..).zip(forms).map(write)), fail).await;
            match fault % 2 {
                0 => cluster.cause(move |scene| scene.restart(victim)).await,
                _ => each_link_of(victim, turmoil::release),
            }
            pass(3_000).await;
            for (round, response) in answered.into_iter().flatten() {
                assert_eq!(round.check(cluster, &response).await, Ok(true), "fault {fault} at node {victim}");
            }
        }
        assert!(repetitions.get() >= 3, "hardly a request was repeated");
    });
}

#[test]
#[ignore = "slow"]
fn no_write_or_batch_fails_while_nodes_are_killed_and_frozen() {
    in_parallel(&[1, 2], run_under_faults);
}

#[test]
#[ignore = "SEED and SEEDS choose its runs"]
fn seeds() {
    in_parallel(&crate::mixed::chosen_seeds(), run_under_faults);
}
