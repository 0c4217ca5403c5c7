//! Finds the state of a database: by its name for a caller on this node, and by its id for a peer's request.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use parking_lot::{Mutex, MutexGuard};

use super::database_state::{DatabaseState, Validity};
use crate::group::Group;
use crate::group_state::GroupState;
use crate::peer::{Refusal, Request, Response};
use ddb_model::{Code, DEFAULT_DATABASE, DEFAULT_DATABASE_ID, DatabaseId, DatabaseList, Failure, Reason};
use ddb_store::Stores;

/// No database has this id. Its write lock is the cluster's permit for a large transaction.
const LARGE_TRANSACTION_LOCK: DatabaseId = DatabaseId::MAX;

/// The states of a node's databases. That of a named one is made on first use, so an idle database has no tasks.
pub(crate) struct Databases {
    default: Arc<DatabaseState>,
    named: Mutex<BTreeMap<DatabaseId, Arc<DatabaseState>>>,
    large_transactions: OnceLock<Arc<DatabaseState>>,
}

fn failure(reason: Reason) -> Failure {
    ddb_model::Refusal::from(reason).into()
}

impl Request {
    /// The same request for a database.
    pub(crate) fn in_database(self, id: DatabaseId) -> Request {
        if id == DEFAULT_DATABASE_ID {
            return self;
        }
        // Encoding into memory cannot fail, and a peer would refuse the empty request.
        Request::InDatabase(
            id,
            postcard::serialize_with_flavor(&self, Vec::with_capacity(self.size())).unwrap_or_default().into(),
        )
    }
}

impl Databases {
    pub(crate) fn new(default: Arc<DatabaseState>) -> Arc<Databases> {
        Arc::new(Databases { default, named: Mutex::default(), large_transactions: OnceLock::new() })
    }

    fn named(&self) -> MutexGuard<'_, BTreeMap<DatabaseId, Arc<DatabaseState>>> {
        self.named.lock()
    }

    fn get(&self, core: &Arc<GroupState>, id: DatabaseId) -> Result<Arc<DatabaseState>, Reason> {
        if id == DEFAULT_DATABASE_ID {
            return Ok(self.default.clone());
        }
        if id == LARGE_TRANSACTION_LOCK {
            return Ok(self.large_transactions(core));
        }
        let mut named = self.named();
        let (store, epoch) = core.stores.get_with_epoch(id)?;
        if let Some(known) =
            named.get(&id).filter(|known| known.validity.as_ref().is_some_and(|own| own.epoch == epoch))
        {
            return Ok(known.clone());
        }
        let name = core.stores.list().get(id).ok_or(Reason::DatabasePurged {})?.name.clone();
        let state = DatabaseState::start(core, id, store, Some(Validity { epoch, name }));
        named.insert(id, state.clone());
        Ok(state)
    }

    /// The state whose write lock a large transaction takes.
    pub(crate) fn large_transactions(&self, core: &Arc<GroupState>) -> Arc<DatabaseState> {
        let start = || DatabaseState::start(core, LARGE_TRANSACTION_LOCK, self.default.store.clone(), None);
        self.large_transactions.get_or_init(start).clone()
    }

    /// All states that were made.
    pub(crate) fn in_use(&self) -> Vec<Arc<DatabaseState>> {
        let named = self.named();
        [&self.default].into_iter().chain(named.values()).chain(self.large_transactions.get()).cloned().collect()
    }

    /// Lets go of the stores that were dropped or replaced, so that their files can be freed.
    pub(crate) fn forget_closed(&self, stores: &Stores) {
        self.named().retain(|_, state| state.check_open(stores).is_ok());
    }

    /// The database that a peer's request is for, and the request itself.
    ///
    /// # Errors
    /// The answer if this node cannot take it.
    pub(crate) fn addressed_by(
        &self,
        core: &Arc<GroupState>,
        request: Request,
    ) -> Result<(Arc<DatabaseState>, Request), Box<Response>> {
        let Request::InDatabase(id, encoded) = request else { return Ok((self.default.clone(), request)) };
        let request =
            postcard::from_bytes(&encoded).map_err(|error| Response::Fault(format!("an invalid request: {error}")))?;
        let reason = match self.get(core, id) {
            Ok(database) => return Ok((database, request)),
            Err(reason) => reason,
        };
        // A new leader may not have applied the creation or the undrop yet. The sender tries again, and finds out by itself.
        Err(Box::new(match request {
            Request::Forward(..) | Request::ForwardGated { .. } => Response::Forward(Err(Refusal::NotLeader(None))),
            Request::Delegate(_) => Response::Delegated(Err(Refusal::NotLeader(None))),
            _ => Response::Fault(failure(reason).message),
        }))
    }
}

impl DatabaseState {
    /// Refuses a handle from before a drop of its database, or before a snapshot. It never becomes valid again.
    pub(crate) fn check_open(&self, stores: &Stores) -> Result<(), Failure> {
        let Some(Validity { epoch, name }) = &self.validity else { return Ok(()) };
        let is_recreated = || stores.list().find(name).is_ok_and(|named| named.check_not_dropped().is_ok());
        match stores.epoch(self.id) {
            Ok(current) if current == *epoch => Ok(()),
            Err(reason) if !is_recreated() => Err(failure(reason)),
            // A node that was behind may have entered the predecessor, and must not say that there is no such database.
            _ => Err(Failure::new(Code::NoLeader, "this node has just opened the database anew").hint("try again")),
        }
    }
}

impl Group {
    /// The named databases, as this node knows them now.
    pub fn list_databases(&self) -> Arc<DatabaseList> {
        self.core.stores.list()
    }

    /// The handle of the database with this name, as this node knows it now. After a snapshot, only a new one can read.
    ///
    /// # Errors
    /// `database_not_found`.
    pub fn database(&self, name: &str) -> Result<Group, Failure> {
        let id = match name {
            DEFAULT_DATABASE => DEFAULT_DATABASE_ID,
            name => self.list_databases().find(name).map_err(failure)?.id,
        };
        Ok(Group { database: self.databases.get(&self.core, id).map_err(failure)?, ..self.clone() })
    }

    /// Refuses a handle whose database has been dropped, or replaced by a snapshot, since it was made.
    ///
    /// # Errors
    /// `database_not_found`, or `no_leader` if a new handle will work.
    pub fn check_open(&self) -> Result<(), Failure> {
        self.database.check_open(&self.core.stores)
    }

    /// The approximate size of a database on this node.
    pub fn database_bytes(&self, id: DatabaseId) -> u64 {
        self.core.stores.bytes_of(id)
    }

    /// Whether it only has the permit for a large transaction, and no tables.
    pub(crate) fn is_large_permit(&self) -> bool {
        self.database.id == LARGE_TRANSACTION_LOCK
    }

    /// The id of its database.
    pub fn database_id(&self) -> DatabaseId {
        self.database.id
    }
}
