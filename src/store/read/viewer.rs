//! The reader of a view whose rights are limited. Rights are checked by name before a table is looked up, so that the
//! answer does not reveal whether the table exists.

use std::sync::Arc;

use ddb_model::{AccessControl, Failure, Lacks, Need, Principal, Reason, Refusal, Requester, Table, TableRight, Write};

use crate::history::before_right;
use crate::{StoreError, View};

/// The reader.
#[derive(Clone)]
pub(crate) struct Viewer {
    access: Arc<AccessControl>,
    /// `None` only during a trial, when no login is needed.
    who: Option<Principal>,
    /// Only during a trial: missing rights are recorded here, and nothing is refused.
    trial: Option<Lacks>,
    /// Only in a view of the past.
    withheld: Vec<WithheldTable>,
}

/// A table that a view of the past lacks, because that state of it is older than the reader's right.
#[derive(Clone)]
pub(crate) struct WithheldTable {
    pub(crate) table: Arc<Table>,
    /// The revision after which the reader has had the right.
    pub(crate) since: u64,
}

impl WithheldTable {
    pub(crate) fn refusal(&self) -> Failure {
        before_right(&self.table.name, self.since)
    }
}

impl Viewer {
    /// The requester, identified by the users of the view; `None` if everything is allowed.
    pub(super) fn new(access: &Arc<AccessControl>, by: &Requester) -> Result<Option<Arc<Viewer>>, Failure> {
        let trial = by.trial.clone();
        if !access.is_on() && trial.is_none() {
            return Ok(None);
        }
        let who = access.principal(&by.actor);
        match who {
            Some(Principal::Trusted) => Ok(None),
            None if trial.is_none() => Err(access.check(&by.actor, Need::Admin).err().map_or_else(lost, worded)),
            who => Ok(Some(Arc::new(Viewer { access: access.clone(), who, trial, withheld: Vec::new() }))),
        }
    }

    /// Refuses a missing right; a trial only records it.
    pub(super) fn check(&self, need: Need<'_>) -> Result<(), Failure> {
        self.settle(need, self.who.as_ref().map_or(Ok(()), |who| self.access.check_for(who, need)))
    }

    /// The same for all rights that a write needs.
    pub(crate) fn check_write(&self, write: &Write) -> Result<(), Failure> {
        let checked = self.who.as_ref().map_or(Ok(()), |who| self.access.check_write_for(who, write));
        self.settle(Need::Admin, checked)
    }

    fn settle(&self, need: Need<'_>, checked: Result<(), Reason>) -> Result<(), Failure> {
        match (checked, &self.trial) {
            (Ok(()), _) => Ok(()),
            (Err(reason), None) => Err(worded(reason)),
            (Err(reason), Some(trial)) => {
                let lacked = match reason {
                    Reason::UserLacks { right, .. } | Reason::TokenLacks { right, .. } => right,
                    _ => need.to_string(),
                };
                trial.lock().insert(lacked);
                Ok(())
            }
        }
    }

    /// Whether the reader has a right, as everybody does during a trial. Nothing is recorded.
    fn allows(&self, need: Need<'_>) -> bool {
        self.trial.is_some() || self.who.as_ref().is_some_and(|who| self.access.allows(who, need))
    }

    pub(super) fn has_same_rights(&self, other: &Viewer) -> bool {
        Arc::ptr_eq(&self.access, &other.access) && self.principal() == other.principal()
    }

    /// The reader, if tables are hidden.
    pub(crate) fn principal(&self) -> Option<Principal> {
        self.who.clone().filter(|_| self.trial.is_none())
    }

    /// Records during a trial that the rows of a table are read.
    pub(super) fn reads(&self, table: &str) {
        if self.trial.is_some() {
            let _ = self.check(Need::Table(TableRight::Read, table));
        }
    }
}

impl View {
    /// The same view with the reader of `other`.
    pub fn read_like(mut self, other: &View) -> View {
        self.viewer.clone_from(&other.viewer);
        self
    }

    /// The same view, in which a request for one of these missing tables is refused.
    pub(crate) fn withholding(mut self, withheld: Vec<WithheldTable>) -> View {
        if let Some(viewer) = &mut self.viewer {
            Arc::make_mut(viewer).withheld = withheld;
        }
        self
    }

    /// The tables that this view of the past lacks for its reader.
    pub fn withheld_tables(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.viewer.iter().flat_map(|viewer| &viewer.withheld).map(|withheld| &withheld.table)
    }

    /// The refusal for a name of one of those, in any case.
    pub fn refusal_if_withheld(&self, name: &str) -> Option<Failure> {
        let mut withheld = self.viewer.as_ref()?.withheld.iter();
        withheld.find(|own| own.table.name.eq_ignore_ascii_case(name)).map(WithheldTable::refusal)
    }

    /// Whether the rights of `latest` would newly show a table of this view that is gone, or may have changed before the grant.
    pub fn would_reveal_past(&self, latest: &View) -> Result<bool, StoreError> {
        let Some(viewer) = &self.viewer else { return Ok(false) };
        if latest.viewer.as_ref().is_some_and(|now| now.has_same_rights(viewer)) {
            return Ok(false);
        }
        let past = latest.readable_past()?;
        let is_gone = |table: &Table| latest.schema_for_write(&table.name).is_none_or(|now| now.id != table.id);
        let is_outdated = |name: &str| past.since(name) > self.revision() && latest.has_changed_since(self, name);
        let is_new = |table: &&Arc<Table>| !self.may_see(&table.name) && latest.may_see(&table.name);
        Ok(self.snapshot().schemas.values().filter(is_new).any(|table| is_gone(table) || is_outdated(&table.name)))
    }

    /// The same view, limited to the rights of the requester.
    ///
    /// # Errors
    /// `unauthenticated`: the login is missing or no longer valid.
    pub fn seen_by(mut self, by: &Requester) -> Result<View, Failure> {
        self.viewer = Viewer::new(&self.snapshot().access, by)?;
        Ok(self)
    }

    /// The same view without restrictions, if the reader has `need`.
    ///
    /// # Errors
    /// `forbidden`.
    pub fn whole(mut self, need: Need<'_>) -> Result<View, Failure> {
        self.check(need)?;
        self.viewer = None;
        Ok(self)
    }

    /// Refuses a right that the reader does not have.
    ///
    /// # Errors
    /// `forbidden`.
    pub fn check(&self, need: Need<'_>) -> Result<(), Failure> {
        self.viewer.as_ref().filter(|_| !self.is_for_temporary(need)).map_or(Ok(()), |viewer| viewer.check(need))
    }

    fn is_for_temporary(&self, need: Need<'_>) -> bool {
        matches!(need, Need::Table(_, name) if self.is_temporary(name))
    }

    /// Whether it has a temporary table with exactly this name.
    pub fn is_temporary(&self, name: &str) -> bool {
        self.is_speculative() && self.schema_for_write(name).is_some_and(|table| table.is_temporary())
    }

    /// The same view for what needs no rights: triggers, and the check for conflicts.
    pub fn privileged(&self) -> View {
        View::new(self.snapshot().clone())
    }

    /// The access control.
    pub fn access(&self) -> &Arc<AccessControl> {
        &self.snapshot().access
    }

    /// Whether the reader may read a table of this name, and so know whether it exists.
    pub fn may_see(&self, table: &str) -> bool {
        self.allows(Need::Table(TableRight::Read, table))
    }

    pub(crate) fn allows(&self, need: Need<'_>) -> bool {
        self.viewer.as_ref().is_none_or(|viewer| viewer.allows(need)) || self.is_for_temporary(need)
    }
}

fn worded(reason: Reason) -> Failure {
    Refusal::from(reason).into()
}

fn lost() -> Failure {
    worded(Reason::LoginEnded {})
}
