//! The services of the named databases. Each lasts for one epoch of its store, so nothing that it holds survives a drop.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::RwLockWriteGuard;

use crate::state::{NamedServices, Service};
use ddb_model::{Code, DEFAULT_DATABASE, Failure, check_database_name};

impl NamedServices {
    fn get(&self, name: &str) -> Option<Arc<Service>> {
        let services = self.0.read();
        services.get(name).filter(|service| service.group.check_open().is_ok()).cloned()
    }

    /// Locks them, after closing those whose epoch has ended.
    fn lock_open(&self) -> RwLockWriteGuard<'_, BTreeMap<String, Arc<Service>>> {
        let mut services = self.0.write();
        services.retain(|_, service| service.group.check_open().inspect_err(|why| service.close(why)).is_ok());
        services
    }
}

impl Service {
    /// The databases that are not dropped, with `default` first.
    pub(crate) fn databases(self: &Arc<Self>) -> Vec<Arc<Service>> {
        let mut services = self.named.lock_open();
        for database in &self.group.list_databases().databases {
            if database.dropped_ms.is_none() {
                // It fails if the database has just been dropped.
                drop(self.open_named(&mut services, &database.name));
            }
        }
        std::iter::once(self).chain(services.values()).cloned().collect()
    }

    /// The database with this name, as far as this node knows.
    ///
    /// # Errors
    /// `database_not_found`, `bad_name`.
    pub fn database(self: &Arc<Self>, name: &str) -> Result<Arc<Service>, Failure> {
        debug_assert!(self.name.is_none());
        if name == DEFAULT_DATABASE {
            return Ok(self.clone());
        }
        if let Some(service) = self.named.get(name) {
            return Ok(service);
        }
        check_database_name(name)?;
        self.group.database(name)?;
        self.open_named(&mut self.named.lock_open(), name).cloned()
    }

    fn open_named<'s>(
        &self,
        services: &'s mut BTreeMap<String, Arc<Service>>,
        name: &str,
    ) -> Result<&'s Arc<Service>, Failure> {
        if !services.contains_key(name) {
            services.insert(name.into(), self.open_beside(name, self.group.database(name)?));
        }
        Ok(&services[name])
    }

    /// Ends its transactions and frees its search indexes. Its feeds end by themselves.
    fn close(&self, why: &Failure) {
        self.transactions.terminate_all(match why.code {
            Code::DatabaseNotFound => "its database was dropped",
            _ => "its node has opened the database anew",
        });
        if let Some(indexes) = self.search_indexes.clone().filter(|indexes| !indexes.is_empty()) {
            drop(ddb_world::spawn_blocking(move || indexes.discard_all()));
        }
    }
}
