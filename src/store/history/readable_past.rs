//! The part of the history that a reader's rights open.
//!
//! A change is hidden if it is not later than the right to read the name that its table had then. Lists leave such changes
//! out, and any other request that needs one is refused. A moment before the grant is thus open only if the table has not
//! changed between the two. `lineage/rights` has the further rule for tables that have lost their names.

use crate::tables::grants;
use crate::{StoreError, View};
use ddb_model::{Changed, Code, Detail, Failure, ReadGrants, RowChange, excerpt};

/// The name that only a right for all tables covers.
const ALL_TABLES: &str = "%";

/// Since when the reader of a view may read each table.
pub struct ReadablePast {
    /// `None` if the reader sees all of the past.
    grants: Option<ReadGrants>,
    /// The revision of the view.
    now: u64,
}

impl ReadablePast {
    /// The revision after which the changes of tables with this name are open.
    pub fn since(&self, table: &str) -> u64 {
        self.grants.as_ref().map_or(0, |grants| grants.since(table).unwrap_or(self.now))
    }

    /// The revision after which the changes of all these tables are open. Without names, those of every table.
    pub fn since_for_all(&self, tables: &[String]) -> u64 {
        tables.iter().map(|table| self.since(table)).max().unwrap_or_else(|| self.since(ALL_TABLES))
    }

    /// Whether what a revision did to a table of this name is open.
    pub fn has(&self, table: &str, revision: u64) -> bool {
        revision > self.since(table)
    }

    /// Refuses a change that is hidden.
    ///
    /// # Errors
    /// `forbidden`.
    pub fn check(&self, table: &str, revision: u64) -> Result<(), Failure> {
        if self.has(table, revision) { Ok(()) } else { Err(before_right(table, self.since(table))) }
    }
}

/// The error for a request that needs a change of a table up to the revision `since`.
pub(crate) fn before_right(table: &str, since: u64) -> Failure {
    let table = excerpt(table, 80);
    let message =
        format!("the changes of table \"{table}\" up to revision {since} are older than the right to read it");
    Failure::new(Code::Forbidden, message)
        .hint("choose a later moment, or ask an admin")
        .with_detail(Detail::BeforeRight { revision: since })
}

impl View {
    /// Finds out since when the reader has its rights. A token counts as its user.
    pub fn readable_past(&self) -> Result<ReadablePast, StoreError> {
        let granted_at = |holder: &str, right: &_| grants::granted_at(self.snapshot(), holder, right);
        let grants = self.limited_user().map(|user| self.access().read_grants(&user, granted_at));
        Ok(ReadablePast { grants: grants.transpose()?, now: self.revision() })
    }

    /// Refuses the changes after a revision of these tables, or else of all, if one of them is hidden.
    pub fn check_changes_readable(&self, after: u64, tables: &[String]) -> Result<Result<(), Failure>, StoreError> {
        let past = self.readable_past()?;
        let (end, names) = (past.since_for_all(tables), tables.to_vec());
        if after >= end {
            return Ok(Ok(()));
        }
        let is_wanted = move |table: &str| names.is_empty() || names.iter().any(|name| name == table);
        for written in self.changes(after.max(self.oldest()), is_wanted)?.without_values() {
            let written = written?;
            if written.revision > end {
                break;
            }
            for Changed::Row(RowChange { table, .. }) | Changed::Schema(table, _) in &written.changes {
                if let Err(failure) = past.check(&table.name, written.revision) {
                    return Ok(Err(failure));
                }
            }
        }
        Ok(Ok(()))
    }
}
