//! What is known before a restore writes: what it leaves or resets, and for a dry run what its commit would refuse.

use std::sync::Arc;

use tokio::time::Instant;

use super::backup_file::BackupFile;
use super::restore_keys::crossing_keys;
use super::restore_options::RestoreOptions;
use super::restore_plan::Plan;
use super::restore_space::SPACE_HINT;
use crate::request::blocking;
use crate::session::Session;
use ddb_backup::ExtraObjects;
use ddb_model::{Code, EXACT_BY_DEFAULT, Failure, Reason, Refusal, Table, TableKind};

const ENDS_EXACT_DEFAULT: &str = "restoring this backup resets default_sqlite_types from EXACT to ON; \
    to set it again, run: ddb sql --write 'PRAGMA default_sqlite_types = EXACT'";
const KEYS_NOT_CHECKED: &str = "the dry run has not checked the foreign keys from and to tables that are not restored";

/// Replaces the hints that are meant for ordinary writes. `warnings` are those of the restore.
pub(super) fn with_restore_hint(failure: Failure, warnings: &[String]) -> Failure {
    match (failure.code, warnings.iter().find(|text| ExtraObjects::is_warning(text))) {
        (Code::DiskFull, _) => failure.hint(SPACE_HINT),
        (Code::ForeignKeyViolation | Code::CrossShard, Some(extra_objects)) => failure.hint(extra_objects.clone()),
        _ => failure,
    }
}

impl Session {
    /// The warnings for a restore of a whole backup with these schemas.
    #[crate::boxed]
    pub(super) async fn whole_restore_warnings(
        &self,
        schemas: &[Arc<Table>],
        deadline: Instant,
    ) -> Result<Vec<String>, Failure> {
        let list = self.list_tables(false, deadline).await?;
        let tables = list.tables.into_iter().map(|table| (table.name, table.shards));
        let views = list.views.into_iter().map(|view| view.name);
        let mut warnings = Vec::from_iter(ExtraObjects::new(schemas, tables, views).warning());
        if self.is_in_default()
            && self.read_latest(deadline).await?.default_table_kind() == TableKind::Exact
            && schemas.iter().all(|table| table.stored_setting() != Some(EXACT_BY_DEFAULT))
        {
            warnings.push(ENDS_EXACT_DEFAULT.into());
        }
        Ok(warnings)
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
        let keys = crossing_keys(&view, schemas, options);
        match blocking(move || keys.iter().try_for_each(|key| key.check(&view, &mut file))).await {
            Err(failure) if failure.code == Code::Overloaded => {
                Ok(Some(format!("{KEYS_NOT_CHECKED}: {}", failure.message)))
            }
            result => result.map(|()| None),
        }
    }
}
