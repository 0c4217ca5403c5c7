//! The hourly work beside the uploads: sees that the last point can be restored, and deletes what has expired.

use std::time::Duration;

use super::archiver::Event;
use super::policy::Policy;
use super::retention::prune;
use super::survey::Survey;
use crate::clock::since_epoch;
use crate::error::Result;
use crate::storage::{Archive, Object};

/// The result of one round.
pub(super) struct Maintenance {
    pub(super) policy: Policy,
    /// Whether the last point lacks objects. Nothing was deleted then.
    pub(super) has_lost_objects: bool,
    pub(super) events: Vec<Event>,
}

impl Maintenance {
    /// `now_ms` is the cluster's time. Failures become warnings.
    pub(super) async fn run(archive: Archive, last: Option<Object>, policy: Policy, now_ms: u64) -> Maintenance {
        let mut maintenance = Maintenance { policy, has_lost_objects: false, events: Vec::new() };
        if let Some(last) = last
            && let Err(error) = maintenance.try_run(&archive, &last, now_ms).await
        {
            maintenance.events.push(Event::Warning(error.to_string()));
        }
        maintenance
    }

    async fn try_run(&mut self, archive: &Archive, last: &Object, now_ms: u64) -> Result<()> {
        let survey = Survey::take(archive).await?;
        if survey.base_of(last).is_err() {
            self.has_lost_objects = true;
            return Ok(());
        }
        self.policy.refresh(archive, &survey).await?;
        let Some(keep) = self.policy.keep() else {
            let text = "the archive does not record its retention, so nothing is deleted; set it with --keep";
            self.events.push(Event::Warning(text.into()));
            return Ok(());
        };
        // One clock that is ahead must not expire anything.
        let now = Duration::from_millis(now_ms).min(since_epoch());
        match now.checked_sub(keep) {
            Some(cutoff) => prune(archive, survey.coverage, cutoff.as_millis() as u64, &mut self.events).await,
            None => Ok(()),
        }
    }
}
