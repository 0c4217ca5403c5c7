//! The alarm that a node turns clients away because it has reached its limit of connections.

use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::timeout;

use ddb_replication::{AlarmCode, AlarmReport, Group};

/// How long the alarm lasts after the last refusal.
const REPORT_TIME: Duration = Duration::from_secs(60);

pub(crate) const HINT: &str =
    "close idle clients and watches, or raise max_connections; ulimit -n and a memory limit also cap them";

/// Raises the alarm when `refusals` is notified, and clears it later. It never returns.
pub(crate) async fn run(group: &Group, refusals: &Notify) {
    let node = group.id();
    loop {
        refusals.notified().await;
        let message = format!("node {node} has reached its limit of connections, and turned clients away");
        group.report_alarms(AlarmCode::ConnectionsFull, &[AlarmReport { node, message, hint: HINT.into() }]);
        while timeout(REPORT_TIME, refusals.notified()).await.is_ok() {}
        group.report_alarms(AlarmCode::ConnectionsFull, &[]);
    }
}
