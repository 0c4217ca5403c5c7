//! The queries of the catalog that a transaction has run. `validate_catalog` records and checks them.

use std::collections::BTreeMap;

use xxhash_rust::xxh3::xxh3_128;

use super::messages::{Request, Step};
use ddb_model::Failure;

/// The queries of the catalog that no lock has protected so far.
#[derive(Default)]
pub(crate) struct CatalogReads {
    /// By the hash of their encoding, so that a repeated query is kept once.
    steps: BTreeMap<u128, Step>,
    pub(super) bytes: usize,
    /// Whether the transaction has taken a lock since they were last validated.
    pub(super) needs_validation: bool,
}

impl CatalogReads {
    pub(super) fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }

    pub(super) fn steps(&self) -> impl Iterator<Item = &Step> {
        self.steps.values()
    }

    /// Whether it has a query with this text.
    pub(super) fn has(&self, text: &str) -> bool {
        self.steps().any(|step| matches!(&step.request, Request::Execute(query) if query.text == text))
    }

    pub(super) fn insert(&mut self, step: Step) -> Result<(), Failure> {
        debug_assert!(step.outcome.is_some() && matches!(step.request, Request::Execute(_)));
        let encoded = postcard::to_vec(&step).map_err(|error| Failure::internal(error.to_string()))?;
        if self.steps.insert(xxh3_128(&encoded), step).is_none() {
            self.bytes += size_of::<Step>() + encoded.len();
        }
        Ok(())
    }
}
