//! The alarms that a node turns clients away because it has reached its limit of connections, or of open files.

use std::time::Duration;

use tokio::sync::Notify;
use tokio::sync::futures::Notified;
use tokio::time::timeout;

use crate::connection::files;
use ddb_replication::{AlarmCode, AlarmReport, Group};
use ddb_world::descriptor_shortage;

/// How long an alarm lasts after its last cause.
const REPORT_TIME: Duration = Duration::from_secs(60);

pub(crate) const HINT: &str =
    "close idle clients and watches, or raise max_connections; ulimit -n and a memory limit also cap them";

/// Raises the alarms when `refusals` is notified or descriptors run out, and clears them later. It never returns.
pub(crate) async fn run(group: &Group, refusals: &Notify) {
    let node = group.id();
    let connections = || {
        let message = format!("node {node} has reached its limit of connections, and turned clients away");
        AlarmReport { node, message, hint: HINT.into() }
    };
    let descriptors = || {
        let message =
            format!("node {node} has run out of file descriptors; its limit of open files is {}", files::allowed());
        AlarmReport { node, message, hint: "raise it with LimitNOFILE in the node's systemd unit, or ulimit -n".into() }
    };
    futures::future::join(
        raise_at_each(group, AlarmCode::ConnectionsFull, || refusals.notified(), connections),
        raise_at_each(group, AlarmCode::TooManyFiles, descriptor_shortage, descriptors),
    )
    .await;
}

async fn raise_at_each<'a>(
    group: &Group,
    code: AlarmCode,
    cause: impl Fn() -> Notified<'a>,
    report: impl Fn() -> AlarmReport,
) {
    loop {
        cause().await;
        group.report_alarms(code, &[report()]);
        while timeout(REPORT_TIME, cause()).await.is_ok() {}
        group.report_alarms(code, &[]);
    }
}
