//! Leadership: forming the first cluster, elections by rank, detecting that the leader's process has ended, and handing
//! leadership back to the preferred leader.

pub(crate) mod elect_and_hand_back;
pub(crate) mod failure_detector;
pub(crate) mod formation;
mod preferred_leader;
mod successor;
