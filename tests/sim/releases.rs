//! The releases of nodes in mixed simulations: they change with restarts, in both directions.

use std::rc::Rc;
use std::time::Duration;

use ddb_model::NEWEST_EDITION;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use crate::world::Shared;

/// The edition of the release before this one. Only these two run together.
const PREVIOUS_EDITION: u32 = NEWEST_EDITION - 1;

/// Whether a seed has nodes of the release before.
pub(crate) fn are_mixed(seed: u64) -> bool {
    seed % 5 < 2
}

/// Chooses the releases.
pub(crate) struct Releases {
    shared: Rc<Shared>,
    dice: StdRng,
    mixed: bool,
    /// A node whose release does not know the current edition, and until when it runs.
    knocks: Option<(u64, Duration)>,
    /// When the next node gets another release.
    next: Duration,
    /// After recovery: the lowest edition that every release must know.
    least: Option<u32>,
}

impl Releases {
    /// Chooses the initial releases; the cluster uses the newest edition that all of them know.
    pub(crate) fn new(seed: u64, shared: Rc<Shared>) -> Releases {
        let (dice, mixed) = (StdRng::seed_from_u64(seed ^ 0x7265_6c65_6173_6573), are_mixed(seed));
        let mut releases = Releases { shared, dice, mixed, knocks: None, next: Duration::ZERO, least: None };
        if mixed {
            let nodes: Vec<u64> = releases.shared.ids().collect();
            let first = nodes[releases.dice.random_range(0..nodes.len())];
            for id in nodes {
                let is_old = id == first || releases.dice.random_bool(0.25);
                releases.run(id, if is_old { PREVIOUS_EDITION } else { NEWEST_EDITION });
            }
            releases.shared.begun.set(PREVIOUS_EDITION);
            releases.shared.told.set(PREVIOUS_EDITION);
        }
        releases
    }

    fn run(&self, id: u64, edition: u32) {
        self.shared.with(id, |node| node.edition = Some(edition).filter(|edition| *edition < NEWEST_EDITION));
    }

    /// Chooses the release of a node that starts now; returns whether it is too old for the data, which at most one at
    /// a time may be.
    pub(crate) fn choose(&mut self, now: Duration, id: u64) -> bool {
        if !self.mixed {
            return false;
        }
        if let Some(least) = self.least {
            let edition = self.dice.random_range(least..=NEWEST_EDITION);
            self.run(id, edition);
            return false;
        }
        let begun = self.shared.begun.get();
        let newest = self.dice.random_bool(if begun < NEWEST_EDITION { 0.7 } else { 0.5 });
        let edition = if newest { NEWEST_EDITION } else { PREVIOUS_EDITION };
        let until = now + Duration::from_millis(self.dice.random_range(300..2_000));
        let other = self.knocks.take().filter(|(other, _)| *other != id);
        let (too_old, alone) = (edition < begun, other.is_none());
        self.knocks = other.or(too_old.then_some((id, until)));
        self.run(id, if too_old && !alone { NEWEST_EDITION } else { edition });
        too_old && alone
    }

    /// The node to restart with another release: one that was refused for long enough; sometimes one that is behind, or
    /// a random one.
    pub(crate) fn due(&mut self, now: Duration) -> Option<u64> {
        if let Some((id, _)) = self.knocks.take_if(|(_, until)| *until <= now) {
            return Some(id);
        }
        if !self.mixed || now < self.next {
            return None;
        }
        self.next = now + Duration::from_millis(self.dice.random_range(400..1_600));
        let anyone = self.dice.random_range(self.shared.ids());
        let behind = self.shared.ids().find(|id| self.shared.with(*id, |node| node.edition.is_some()));
        behind.or(Some(anyone)).filter(|id| self.knocks.is_none_or(|(other, _)| other != *id))
    }

    /// From now on only releases that know the data start, or only the newest one. Returns the nodes to restart.
    pub(crate) fn settle(&mut self, newest: bool) -> Vec<u64> {
        self.least = Some(if newest { NEWEST_EDITION } else { self.shared.begun.get() });
        self.shared.ids().filter(|_| self.mixed).collect()
    }
}
