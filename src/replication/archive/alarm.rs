//! The age of the archives, in the status, the metrics and an alarm.

use std::time::Duration;

use crate::group::Group;
use crate::health::{AlarmCode, AlarmReport};
use ddb_model::{ArchiveSlot, ArchiveStatus, MAIN};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The `interval_ms` in the slot of an archiver that overlooks the cluster's named databases. It stores their log, but
/// their writes give it no reason for a restore point.
pub const OUTDATED_ARCHIVER_INTERVAL: u64 = 0;

impl Group {
    pub(crate) fn archives(&self) -> Vec<ArchiveStatus> {
        self.judge_archives().into_iter().map(|(status, _)| status).collect()
    }

    /// Each archive, and whether its archiver is outdated.
    fn judge_archives(&self) -> Vec<(ArchiveStatus, bool)> {
        let has_named = !self.list_databases().databases.is_empty();
        let judge = |(id, slot): (u32, ArchiveSlot)| {
            let status = slot.status(id, self.leaders_time_ms());
            let is_outdated = has_named && slot.interval_ms == OUTDATED_ARCHIVER_INTERVAL;
            (ArchiveStatus { late: status.late || is_outdated, ..status }, is_outdated)
        };
        self.core.cluster_view().archive_slots().unwrap_or_default().into_iter().map(judge).collect()
    }
}

fn report(
    node: u64,
    ArchiveStatus { id, age_seconds, has_copy, .. }: &ArchiveStatus,
    is_outdated: bool,
) -> AlarmReport {
    let message = match (is_outdated, has_copy) {
        (true, _) => format!("archive {id} may lack an hour of the writes to named databases: its archiver is too old"),
        (false, true) => format!("archive {id} was last current {age_seconds} s ago"),
        (false, false) => format!("archive {id} has no full copy after {age_seconds} s"),
    };
    let remedy = match is_outdated {
        true => "upgrade the archiver to release 0.7 or later",
        false => "see the output of ddb archive run",
    };
    AlarmReport { node, message, hint: format!("{remedy}; if it was stopped for good: ddb archive forget") }
}

/// Runs until the node stops.
pub(crate) async fn run_alarm(group: Group) {
    while !group.is_stopping() {
        let archives = group.judge_archives();
        metrics::gauge!("ddb_archives").set(archives.len() as f64);
        metrics::gauge!("ddb_archive_age_seconds")
            .set(archives.iter().map(|(archive, _)| archive.age_seconds).max().unwrap_or(0) as f64);
        let late =
            archives.iter().find(|(archive, _)| archive.late && group.is_leader() && group.config().shard == MAIN);
        let report = late.map(|(archive, is_outdated)| report(group.id(), archive, *is_outdated));
        group.report_alarms(AlarmCode::BackupLate, report.as_slice());
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}
