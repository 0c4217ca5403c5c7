//! The transactions of an undo. One that foreign keys hold together may be large, and is then sent as a script in pieces.

use crate::session::Session;
use ddb_model::{Failure, MAX_TRANSACTION_BYTES, Write};
use ddb_replication::blocking::blocking;
use ddb_replication::blocking::store_failure;
use ddb_store::{PieceWriter, Reverts};

/// The advice for a revision that does not fit into one write.
pub(super) const TOO_LARGE_HINT: &str = "foreign keys or triggers make this undo one write; give the nodes more room, or \
    copy deleted rows back: ddb export TABLE --at REVISION_BEFORE | ddb import TABLE - --on-conflict skip; \
    without triggers, --on-conflict update reverts updates in batches";

pub(super) enum Revert {
    Small(Write),
    Large(PieceWriter),
}

/// The next transaction, the number of its rows, and the rest.
pub(super) async fn next_revert(
    session: &Session,
    mut reverts: Reverts,
) -> Result<(Option<(Revert, u64)>, Reverts), Failure> {
    let (first, mut reverts) = blocking(move || {
        // Other threads free the records and the writes that this one reads.
        ddb_memory::reclaim_remote_frees();
        ddb_memory::charge(MAX_TRANSACTION_BYTES)?;
        Ok((reverts.next_part().map_err(store_failure)?, reverts))
    })
    .await?;
    let Some((write, mut rows)) = first else { return Ok((None, reverts)) };
    if reverts.unfinished_bytes().is_none() {
        return Ok((Some((Revert::Small(write), rows)), reverts));
    }
    let (limit, mut pieces) = (session.group().transaction_limit().await, PieceWriter::new(ddb_world::random_u64()));
    blocking(move || {
        pieces.push(&write).map_err(store_failure)?;
        while let Some(bytes) = reverts.unfinished_bytes() {
            if bytes > limit {
                return Err(ddb_sql::transaction_too_large(limit).hint(TOO_LARGE_HINT));
            }
            ddb_memory::admit(ddb_memory::Priority::High, MAX_TRANSACTION_BYTES)?;
            let Some((part, more)) = reverts.next_part().map_err(store_failure)? else { break };
            pieces.push(&part).map_err(store_failure)?;
            rows += more;
        }
        Ok((Some((Revert::Large(pieces), rows)), reverts))
    })
    .await
}
