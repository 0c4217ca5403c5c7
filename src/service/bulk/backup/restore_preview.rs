//! What is known before a restore writes: what it drops, and for a dry run what its commit would refuse.

use std::sync::Arc;

use tokio::time::Instant;

use super::backup_file::BackupFile;
use super::restore_keys::crossing_keys;
use super::restore_options::RestoreOptions;
use super::restore_plan::Plan;
use super::restore_space::SPACE_HINT;
use crate::request::blocking;
use crate::session::Session;
use ddb_model::{Code, EIGHTH_EDITION, Failure, Reason, Refusal, Table, extra_objects};

const KEYS_NOT_CHECKED: &str = "the dry run has not checked the foreign keys from and to tables that are not restored";

/// Replaces the hint that is meant for ordinary writes.
pub(super) fn with_restore_hint(failure: Failure) -> Failure {
    if failure.code == Code::DiskFull { failure.hint(SPACE_HINT) } else { failure }
}

fn refuse_extra_objects(names: &[String]) -> Result<(), Failure> {
    if names.is_empty() {
        return Ok(());
    }
    Err(Refusal::from(Reason::BackupLacks { names: names.iter().map(String::as_str).collect() }).into())
}

impl Session {
    /// The tables and views that a whole backup with these schemas lacks, if the options allow dropping them.
    #[crate::boxed]
    pub(super) async fn objects_to_drop(
        &self,
        schemas: &[Arc<Table>],
        options: &RestoreOptions,
        deadline: Instant,
    ) -> Result<Vec<String>, Failure> {
        let list = self.list_tables(false, deadline).await?;
        let names = extra_objects(list.names(), schemas.iter().map(|table| table.name.as_str()));
        if !options.drop_others {
            refuse_extra_objects(&names)?;
        } else if !names.is_empty() {
            self.group().await_edition(EIGHTH_EDITION, deadline).await?;
        }
        Ok(names)
    }

    /// Refuses tables and views that were created since the plan was made. Apply can do so only for its own shard.
    #[crate::boxed]
    pub(super) async fn check_no_new_objects(&self, plan: &Plan, deadline: Instant) -> Result<(), Failure> {
        let list = self.list_tables(false, deadline).await?;
        let planned = plan.targets.keys().chain(&plan.dropped).map(String::as_str);
        refuse_extra_objects(&extra_objects(list.names(), planned))
    }

    /// Makes the checks of the commit. Returns a warning if it cannot make all.
    pub(super) async fn dry_run_commit(
        &self,
        mut file: BackupFile,
        schemas: &[Arc<Table>],
        plan: &Plan,
        options: &RestoreOptions,
        is_whole: bool,
        deadline: Instant,
    ) -> Result<Option<String>, Failure> {
        let view = self.read_latest(deadline).await?;
        options.check(&view)?;
        if !plan.is_local() {
            return match self.check_unlinked(plan, deadline).await {
                // Only the other shard has the rows.
                Err(failure) if failure.code == Code::CrossShard && !plan.needs_move(is_whole) => {
                    Ok(Some(KEYS_NOT_CHECKED.into()))
                }
                result => result.map(|()| None),
            };
        }
        let views = view.views().count() as u64;
        if is_whole && !options.replace && views > 0 {
            return Err(Refusal::from(Reason::ClusterNotEmpty { tables: views }).into());
        }
        // With shards, the plan has checked the names.
        if !options.replace && !self.is_sharded() {
            let tables = schemas.iter().filter(|table| table.stored_setting().is_none());
            let is_taken = |name: &&str| view.named_ignoring_case(name).iter().any(|own| own.name == *name);
            if let Some(name) = tables.filter_map(|table| options.name(&table.name)).find(is_taken) {
                return Err(Refusal::from(Reason::RestoredExists { table: name.into() }).into());
            }
        }
        let keys = crossing_keys(&view, schemas, options, &plan.dropped, is_whole);
        match blocking(move || keys.iter().try_for_each(|key| key.check(&view, &mut file))).await {
            Err(failure) if failure.code == Code::Overloaded => {
                Ok(Some(format!("{KEYS_NOT_CHECKED}: {}", failure.message)))
            }
            result => result.map(|()| None),
        }
    }
}
