//! The age of the archives, in the status, the metrics and an alarm.

use std::time::Duration;

use crate::group::Group;
use crate::health::{AlarmCode, AlarmReport};
use ddb_model::{ArchiveStatus, MAIN};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

impl Group {
    pub(crate) fn archives(&self) -> Vec<ArchiveStatus> {
        let slots = self.core.cluster_view().archive_slots().unwrap_or_default();
        slots.into_iter().map(|(id, slot)| slot.status(id, self.leaders_time_ms())).collect()
    }
}

fn report(node: u64, ArchiveStatus { id, age_seconds, has_copy, .. }: &ArchiveStatus) -> AlarmReport {
    let message = match has_copy {
        true => format!("archive {id} was last current {age_seconds} s ago"),
        false => format!("archive {id} has no full copy after {age_seconds} s"),
    };
    let hint = "see the output of ddb archive run; if it was stopped for good: ddb archive forget".into();
    AlarmReport { node, message, hint }
}

/// Runs until the node stops.
pub(crate) async fn run_alarm(group: Group) {
    while !group.is_stopping() {
        let archives = group.archives();
        metrics::gauge!("ddb_archives").set(archives.len() as f64);
        metrics::gauge!("ddb_archive_age_seconds")
            .set(archives.iter().map(|archive| archive.age_seconds).max().unwrap_or(0) as f64);
        let late = archives.iter().find(|archive| archive.late && group.is_leader() && group.config().shard == MAIN);
        let report = late.map(|archive| report(group.id(), archive));
        group.report_alarms(AlarmCode::BackupLate, report.as_slice());
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}
