//! What a write keeps from one run to the next: all that follows from its text and the schemas.
//!
//! A write runs as several queries, whose texts are put together from its clauses. Its plan has them prepared, with the
//! places of their columns. Each part is made when the statement first gets to it, so errors come in the same order with
//! and without a plan.
//!
//! The plans belong to a connection, and end with it. So `SqlConnection::suits` decides whether they still hold, except for
//! the changed table, which the sender may not be allowed to see. A plan keeps nothing of a request.

use std::sync::{Arc, OnceLock};

use super::new_values::{Layout, Targets, ValueQuery};
use super::returning::ReturningPlan;
use super::upsert::UpsertPlan;
use crate::errors::SqlError;
use crate::parse::Dml;
use crate::query::{Prepared, Query, Session};
use crate::transaction::Executor;
use ddb_model::Table;

/// The plan of an INSERT, UPDATE or DELETE.
pub(crate) struct WritePlan {
    table: Arc<Table>,
    /// The `Environment::is_driver` under which it was made.
    is_driver: bool,
    /// Set once SQLite has accepted the statement.
    pub(super) is_valid: OnceLock<()>,
    /// The query for the rows of an INSERT or UPDATE, and that of a DELETE.
    pub(super) values: OnceLock<PlannedValues>,
    pub(super) deleted: OnceLock<Arc<Prepared>>,
    pub(super) returning: ReturningPlan,
    pub(super) upserts: OnceLock<Arc<UpsertPlan>>,
}

/// A `ValueQuery` without its request.
pub(super) struct PlannedValues {
    prepared: Arc<Prepared>,
    layout: Layout,
    widths: Vec<usize>,
    targets: Targets,
}

impl WritePlan {
    fn is_for(&self, table: &Arc<Table>, is_driver: bool) -> bool {
        self.is_driver == is_driver && (Arc::ptr_eq(&self.table, table) || self.table == *table)
    }
}

impl Executor<'_> {
    /// The plan of a statement that changes `table`. It is empty unless the statement has run in this connection.
    pub(crate) fn plan(&self, dml: &Dml, table: &Arc<Table>) -> Arc<WritePlan> {
        let is_driver = self.env.is_driver;
        let new = || WritePlan {
            table: table.clone(),
            is_driver,
            is_valid: OnceLock::new(),
            values: OnceLock::new(),
            deleted: OnceLock::new(),
            returning: ReturningPlan::default(),
            upserts: OnceLock::new(),
        };
        self.session.plan(dml.id.number(), |plan: &WritePlan| plan.is_for(table, is_driver), new)
    }

    /// A query of a plan, with the values of the user's parameters; `None` if it has to be prepared again.
    pub(super) fn resume<'s>(
        &self,
        session: &'s Session,
        prepared: &Arc<Prepared>,
    ) -> Result<Option<Query<'s>>, SqlError> {
        session.resume(prepared)?.map(|query| self.with_parameters(query)).transpose()
    }

    /// The query in a part of a plan. If there is none, `prepare` makes it.
    pub(super) fn planned_query<'s>(
        &self,
        session: &'s Session,
        part: &OnceLock<Arc<Prepared>>,
        prepare: impl FnOnce() -> Result<Query<'s>, SqlError>,
    ) -> Result<Query<'s>, SqlError> {
        if let Some(prepared) = part.get()
            && let Some(query) = self.resume(session, prepared)?
        {
            return Ok(query);
        }
        prepare().inspect(|query| _ = part.set(query.prepared.clone()))
    }

    /// The same for a query that computes values.
    pub(super) fn planned_values<'s>(
        &self,
        session: &'s Session,
        part: &OnceLock<PlannedValues>,
        prepare: impl FnOnce() -> Result<ValueQuery<'s>, SqlError>,
    ) -> Result<ValueQuery<'s>, SqlError> {
        if let Some(PlannedValues { prepared, layout, widths, targets }) = part.get()
            && let Some(query) = self.resume(session, prepared)?
        {
            return Ok(ValueQuery { query, layout: *layout, widths: widths.clone(), targets: targets.clone() });
        }
        prepare().inspect(|ValueQuery { query, layout, widths, targets }| {
            part.get_or_init(|| PlannedValues {
                prepared: query.prepared.clone(),
                layout: *layout,
                widths: widths.clone(),
                targets: targets.clone(),
            });
        })
    }
}
