//! Leadership: forming the first cluster, elections by rank, detecting that the leader's process has ended, and handing
//! leadership back to the preferred leader.

pub(super) mod elect_and_hand_back;
pub(super) mod failure_detector;
pub(super) mod formation;
mod preferred_leader;
