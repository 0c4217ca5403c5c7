//! Keeps what follows from a text together with the schemas and a reader's rights.

use parking_lot::Mutex;

use ddb_mutants::{Mutant, on};
use ddb_store::{View, VisibleSchemas};

/// The last value, which holds for all views with the same schemas and rights.
pub(crate) struct SchemaMemo<T>(Mutex<Option<(VisibleSchemas, T)>>);

impl<T> Default for SchemaMemo<T> {
    fn default() -> SchemaMemo<T> {
        SchemaMemo(Mutex::new(None))
    }
}

impl<T: Clone> SchemaMemo<T> {
    pub(crate) fn get(&self, view: &View) -> Option<T> {
        let kept = self.0.lock();
        let holds = |schemas: &VisibleSchemas| schemas.are_those_of(view) || on(Mutant::PlanSurvivesNewTrigger);
        kept.as_ref().filter(|(schemas, _)| holds(schemas)).map(|(_, value)| value.clone())
    }

    pub(crate) fn set(&self, view: &View, value: T) {
        *self.0.lock() = Some((view.visible_schemas(), value));
    }
}
