//! Collects a cursor's rows for `Grouped`, and falls back to sorting if they do not fit into its memory.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use rusqlite::{Result, ffi};

use super::Cursor;
use crate::errors::stopped;
use crate::plan::{SortTerm, Sought};
use crate::vtab::grouped::Grouped;

impl Cursor {
    /// Collects all rows that may match, to return them group by group.
    pub(super) fn gather(&mut self, mut grouped: Grouped, values: &[Sought]) -> Result<()> {
        let mut key = Vec::new();
        for found in 1_u32.. {
            self.find()?;
            if !self.there {
                break;
            }
            if !grouped.add(&self.rows, &mut key).map_err(|error| self.noted(error))? {
                return self.sort_instead(values);
            }
            self.look(found)?;
        }
        grouped.sort();
        self.grouped = Some(grouped);
        Ok(())
    }

    /// Leaves the sorting to SQLite if the statement can still start over. Otherwise the cursor sorts, which is slower.
    fn sort_instead(&mut self, values: &[Sought]) -> Result<()> {
        // The rows are read again, and recorded then.
        self.reach = None;
        let env = &self.source.env;
        if env.report.may_restart.load(Relaxed) {
            env.report.crowded.store(true, Relaxed);
            // After this error `sqlite3_step` plans the statement again, and restarts it.
            return Err(stopped(ffi::SQLITE_SCHEMA));
        } else if env.remote.is_some() {
            return Err(stopped(ffi::SQLITE_NOMEM));
        }
        let plan = Arc::make_mut(&mut self.current);
        let (by, _) = plan.grouping.take().unwrap_or_default();
        plan.order =
            by.into_iter().map(|column| SortTerm::new(column, false)).chain(plan.order.iter().copied()).collect();
        plan.indexed_terms = Some(0);
        plan.covered = None;
        let plan = self.current.clone();
        self.seek(&plan, values)
    }
}
