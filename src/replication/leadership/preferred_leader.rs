//! The preferred leader, which gets leadership back once it is up again (`elect_and_hand_back`).

use std::collections::BTreeSet;

use crate::group_state::GroupState;
use ddb_model::{Configured, utc_ms};

impl GroupState {
    /// The node that gets leadership back: the one chosen by request, else the configured master, else the voter with
    /// the lowest id.
    pub(crate) fn preferred_leader(&self) -> Option<u64> {
        let voters: BTreeSet<u64> = self.voting_nodes().into_iter().flatten().collect();
        let master = self.config.nodes.iter().find(|node| node.role == Configured::Master).map(|node| node.id);
        let chosen = [self.stored_members.borrow().members.preferred, master].into_iter().flatten();
        chosen.into_iter().find(|node| voters.contains(node)).or(voters.first().copied())
    }

    /// The problem that `leader` is not the preferred one.
    pub(crate) fn deputy_problem(&self, leader: u64) -> Option<String> {
        let preferred = self.preferred_leader().filter(|preferred| *preferred != leader)?;
        let held_until_ms = self.stored_members.borrow().members.held_until_ms;
        let reason = match held_until_ms.filter(|_| self.is_hand_back_paused()) {
            Some(until_ms) => format!(", as ddb node transfer asked, until {}", utc_ms(until_ms)),
            None if self.has_wrong_clock(preferred) => ", whose clock is wrong".into(),
            None => String::new(),
        };
        Some(format!("node {leader} leads for node {preferred}, the configured master{reason}"))
    }

    /// Whether leadership is not handed back for now, because another node was chosen for a limited time.
    pub(crate) fn is_hand_back_paused(&self) -> bool {
        self.stored_members.borrow().members.held_until_ms.is_some_and(|until| self.world.clock.now_ms() < until)
    }
}
