//! The transactions of an undo. One that foreign keys hold together may be large, and is then sent as a script in pieces.

use super::undo::{Stop, UndoTask};
use crate::Session;
use crate::large_transaction::LARGE_TIMEOUT;
use ddb_model::{Effect, Failure, Script, ScriptHeader, Write};
use ddb_replication::blocking::blocking;
use ddb_replication::blocking::store_failure;
use ddb_store::{PieceWriter, Reverts};

pub(super) enum Revert {
    Small(Write),
    Large(PieceWriter),
}

/// The next transaction, the number of its rows, and the rest.
pub(super) async fn next_revert(
    session: &Session,
    mut reverts: Reverts,
) -> Result<Option<(Revert, u64, Reverts)>, Failure> {
    let (first, mut reverts) = blocking(move || Ok((reverts.next_part().map_err(store_failure)?, reverts))).await?;
    let Some((write, mut rows)) = first else { return Ok(None) };
    if reverts.unfinished_bytes().is_none() {
        return Ok(Some((Revert::Small(write), rows, reverts)));
    }
    let (limit, mut pieces) = (session.group().transaction_limit().await, PieceWriter::new(ddb_world::random_u64()));
    blocking(move || {
        pieces.push(&write).map_err(store_failure)?;
        while let Some(bytes) = reverts.unfinished_bytes() {
            if bytes > limit {
                return Err(ddb_sql::transaction_too_large(limit));
            }
            let Some((part, more)) = reverts.next_part().map_err(store_failure)? else { break };
            pieces.push(&part).map_err(store_failure)?;
            rows += more;
        }
        Ok(Some((Revert::Large(pieces), rows, reverts)))
    })
    .await
}

impl UndoTask {
    /// As `propose`, for a transaction of any size.
    pub(super) async fn propose_revert(&mut self, revert: Revert, rows: u64, is_last: bool) -> Result<u64, Stop> {
        let mut pieces = match revert {
            Revert::Small(write) => return self.propose(write, is_last).await,
            Revert::Large(pieces) => pieces,
        };
        let (staged, answer) = (pieces.seal(), Some(Ok(Effect::Changed { rows, through: None, last: true })));
        let mut header = ScriptHeader { command: self.writer.command, answer, ..ScriptHeader::default() };
        staged.iter().for_each(|step| header.rights.add_write(step));
        self.writer.timeout = self.writer.timeout.max(self.writer.session.large_timeout.unwrap_or(LARGE_TIMEOUT));
        let _staging = self.writer.session.stage(pieces, self.writer.deadline()).await?;
        let steps = [header.into_step()].into_iter().chain(staged).collect();
        self.propose(
            Script::of_steps(self.writer.session.group().local().revision(), steps).into_write(Vec::new()),
            is_last,
        )
        .await
    }
}
