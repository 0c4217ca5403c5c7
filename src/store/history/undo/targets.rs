//! Finds the current table in which the changes of an earlier one are reverted: the same table for as long as it exists,
//! under whatever name, and otherwise the copy that a rebuild has put in its place.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::precheck::UndoError;
use super::rebuilds::Rebuilds;
use crate::history::lineage::{Lineage, Succession, Tenures};
use crate::{StoreError, View};
use ddb_model::{Code, Failure, Table, TableRight};

/// What has become of a table.
#[derive(Default)]
struct Fate {
    /// `None` if it was dropped or replaced.
    now: Option<Arc<Table>>,
    rebuilds: Vec<Succession>,
}

/// Follows the tables of the selected changes.
pub(super) struct Targets<'a> {
    view: &'a View,
    /// The current name of the only table to revert.
    only: Option<&'a str>,
    /// They are read for the first table that has lost its name.
    tenures: Option<Tenures>,
    /// By the id of a table, the revision of its schema, and its name.
    fates: BTreeMap<(u32, u64, String), Fate>,
}

impl<'a> Targets<'a> {
    pub(super) fn new(view: &'a View, only: Option<&'a str>) -> Targets<'a> {
        Targets { view, only, tenures: None, fates: BTreeMap::new() }
    }

    /// Whether the undo concerns the table that `revision` changed.
    pub(super) fn includes(&mut self, then: &Table, revision: u64) -> Result<bool, StoreError> {
        let Some(name) = self.only.filter(|name| *name != then.name) else { return Ok(true) };
        Ok(self.fate(then, revision)?.now.as_ref().is_some_and(|now| now.name == name))
    }

    fn fate(&mut self, then: &Table, revision: u64) -> Result<&Fate, StoreError> {
        let key = (then.id, then.revision, then.name.clone());
        if !self.fates.contains_key(&key) {
            let fate = self.follow(then, revision)?;
            self.fates.insert(key.clone(), fate);
        }
        Ok(&self.fates[&key])
    }

    fn follow(&mut self, then: &Table, revision: u64) -> Result<Fate, StoreError> {
        let view = self.view;
        let schemas = &view.snapshot().schemas;
        if let Some(now) = schemas.get(&then.name).filter(|now| now.id == then.id) {
            return Ok(Fate { now: Some(now.clone()), ..Fate::default() });
        } else if !view.may_read_past(then)? {
            return Ok(Fate::default());
        }
        let tenures = match &mut self.tenures {
            Some(tenures) => tenures,
            unread => unread.insert(Tenures::of_all(view, 0)?),
        };
        let current = |id| schemas.get(tenures.current_name(id)?).cloned();
        let mut fate = Fate { now: current(then.id), ..Fate::default() };
        if fate.now.is_some() {
            return Ok(fate);
        }
        for succession in Lineage::read(view, tenures, then.id, revision)?.successors(then.id, revision) {
            fate.now = current(succession.new_id);
            fate.rebuilds.push(succession.clone());
            if fate.now.is_some() {
                break;
            }
        }
        Ok(fate)
    }

    /// The table that `revision` changed, or its rebuilt successor, if the reader may write it.
    pub(super) fn resolve(&mut self, then: &Table, revision: u64) -> Result<(Arc<Table>, Option<Rebuilds>), UndoError> {
        let Targets { view, only, .. } = *self;
        let name = &then.name;
        if view.table(name).is_err_and(|failure| failure.code == Code::Forbidden) {
            let message = format!("revision {revision} changed a table that this login may not read");
            return Err(Failure::new(Code::Forbidden, message).into());
        }
        let fate = self.fate(then, revision)?;
        let Some(now) = fate.now.clone().filter(|now| view.may_see(&now.name)) else {
            return Err(table_is_gone(view, name, revision)?.into());
        };
        view.readable_past()?.check(name, revision)?;
        if only.is_some_and(|only| only != now.name) {
            let message = format!("table \"{name}\" was renamed after revision {revision}; nothing was written");
            return Err(Failure::new(Code::TableNotFound, message)
                .hint(format!("write --table {}", ddb_model::shell_word(&now.name)))
                .into());
        }
        let rebuilds = Rebuilds::infer(view, then, &fate.rebuilds, &now, revision)?;
        if rebuilds.is_none() && now.id != then.id {
            return Err(table_is_gone(view, name, revision)?.into());
        } else if rebuilds.as_ref().is_some_and(|rebuilds| !rebuilds.keep_key(&now)) {
            let message = format!(
                "table \"{name}\" was rebuilt, and no primary key tells which rows are the same; nothing was written"
            );
            let hint =
                format!("ddb export {} --at {} has the rows as they were", ddb_model::shell_word(name), revision - 1);
            return Err(Failure::new(Code::TableNotFound, message).hint(hint).into());
        } else if let Some((rebuilt_at, what)) = rebuilds.as_ref().and_then(|rebuilds| rebuilds.obstacle.as_ref()) {
            let message = format!("revision {rebuilt_at} rebuilt table \"{name}\", and {what}; nothing was written");
            let hint = format!("first run ddb undo {rebuilt_at}, or copy the rows from \"{name}@{}\"", revision - 1);
            return Err(Failure::new(Code::ConditionFailed, message).hint(hint).into());
        }
        Ok((view.table_to(TableRight::Write, &now.name)?, rebuilds))
    }
}

fn table_is_gone(view: &View, name: &str, revision: u64) -> Result<Failure, StoreError> {
    let message = format!("table \"{name}\" was dropped or replaced after revision {revision}; nothing was written");
    let hint = match view.retained_drops(name)?.into_iter().find(|dropped_at| *dropped_at > revision) {
        Some(dropped_at) => format!("bring it back first: ddb undo {dropped_at}"),
        None => "a backup may have it: ddb restore --table".into(),
    };
    Ok(Failure::new(Code::TableNotFound, message).hint(hint))
}
