//! Finds the node to which a stopping one hands its new work.

use tokio::time::timeout;

use crate::group::{Group, LEADER_WAIT};
use crate::members::node_of;

impl Group {
    /// The node that leads in place of this one, if this one is about to stop.
    #[crate::boxed]
    pub async fn successor(&self) -> Option<u64> {
        let (own, mut health) = (self.core.disk(), self.core.health.subscribe());
        self.core.voters().iter().flatten().find(|voter| **voter != own)?;
        let other_leads = health.wait_for(|health| health.serving().is_some_and(|leader| leader != own));
        timeout(LEADER_WAIT, other_leads).await.ok()?.ok()?.leader.map(node_of)
    }
}
