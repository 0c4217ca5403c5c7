//! Limits the size of the catalog. It travels in one message, and one that is too large for that would hold up revocations.

use serde::Serialize;
use tokio::sync::MutexGuard;
use tokio::time::{Instant, timeout_at};

use super::node::Shards;
use ddb_model::{AccessControl, AccessStep, Code, Definition, Failure, Write};
use ddb_store::View;

const MAX_CATALOG_BYTES: usize = 8 << 20;

/// Writes up to this size, such as logins, go on until the catalog is twice as large.
const SMALL_WRITE_BYTES: usize = 512;

fn encoded_size(value: &impl Serialize) -> usize {
    postcard::serialized_size(value).unwrap_or_default()
}

/// By how many bytes a write may make the catalog larger.
pub(super) fn growth(write: &Write, access: &AccessControl) -> usize {
    match write {
        Write::Access(AccessStep::PutUser { name, user, .. }) if let Some(old) = access.users.get(name) => {
            encoded_size(user).saturating_sub(encoded_size(&**old))
        }
        Write::Access(AccessStep::ChangeUser { grant, .. }) if !grant.is_empty() => encoded_size(grant),
        Write::Access(AccessStep::PutUser { .. } | AccessStep::PutToken { .. })
        | Write::Define(Definition::CreateView { .. }) => encoded_size(write),
        _ => 0,
    }
}

/// Refuses a catalog that is too large with this many bytes more.
pub fn check_catalog_size(view: &View, added: usize) -> Result<(), Failure> {
    let limit = if (1..=SMALL_WRITE_BYTES).contains(&added) { 2 * MAX_CATALOG_BYTES } else { MAX_CATALOG_BYTES };
    if encoded_size(&view.shard_catalog()) + added <= limit {
        return Ok(());
    }
    let message = format!(
        "with shards, all users, tokens, views and schemas of hashed tables may have {} MiB",
        MAX_CATALOG_BYTES >> 20
    );
    Err(Failure::new(Code::TooLarge, message)
        .hint("revoke tokens with many rights, or drop large views or hashed tables with large defaults"))
}

impl Shards {
    /// Reserves room in the catalog until the guard is dropped.
    pub(super) async fn reserve_catalog(&self, bytes: usize, deadline: Instant) -> Result<MutexGuard<'_, ()>, Failure> {
        let busy = |_| Failure::new(Code::Overloaded, "too many changes of users and views are waiting");
        let guard = timeout_at(deadline, self.growing.lock()).await.map_err(busy)?;
        check_catalog_size(&self.read(deadline).await?, bytes).map(|()| guard)
    }
}
