//! Warnings about what a write does besides what was asked: rows that expire, and a history that begins anew.

use tokio::time::Instant;

use super::blocking::{blocking, read_error, store_failure};
use crate::session::Session;
use ddb_model::{AlterContext, Alteration, Failure, Level, Naming, RowMigration, shell_word};
use ddb_replication::ReadWant;

/// The most that a change of one row adds to the history: the largest row, before and after.
const MAX_CHANGE_BYTES: u64 = (2 << 20) + 1_024;

/// The warning if the write of `revision`, which changed this many rows, was larger than the whole history may be,
/// by its limit or by the room on the disks. If the history cannot be read, the warning says that.
pub(crate) async fn history_lost(session: &Session, revision: u64, rows: u64, deadline: Instant) -> Option<String> {
    // A single row is mostly far smaller than the smallest limit, and must not wait for this node to apply it.
    if rows <= 1 {
        return None;
    }
    let max_bytes = session.group().local().max_change_bytes();
    // Storing the write takes so much of the free space that the room shrinks by about half of its size.
    let room = session.group().history_room() / 2;
    if rows.saturating_mul(MAX_CHANGE_BYTES) <= max_bytes.min(room) {
        return None;
    }
    check_history(session, revision, max_bytes, room, deadline).await.unwrap_or_else(|failure| {
        Some(format!(
            "could not tell whether revision {revision} fits into the history and can be undone: {}",
            failure.message
        ))
    })
}

/// Looks up what the history has kept of `revision`, and returns the warning of `history_lost`.
async fn check_history(
    session: &Session,
    revision: u64,
    max_bytes: u64,
    room: u64,
    deadline: Instant,
) -> Result<Option<String>, Failure> {
    let applied = ReadWant { level: Level::Stale, min_revision: Some(revision) };
    let view = session.read(applied, deadline).await?;
    let Some(oldest) = view.history().map(|history| history.oldest) else { return Ok(None) };
    if room < max_bytes {
        let dropped = blocking(move || view.revision_before_last(room).map_err(store_failure)).await?;
        let risk = format!("revision {revision} may leave it at once, and then cannot be undone");
        let is_at_risk = dropped.unwrap_or(oldest) >= revision;
        return Ok(is_at_risk.then(|| format!("the disks have little room for the history: {risk}")));
    }
    if oldest != revision {
        return Ok(None);
    }
    let warning = format!(
        "revision {revision} changed more than the {} MiB that the history keeps: it cannot be undone, and the \
         history of all tables begins after it",
        max_bytes >> 20
    );
    tracing::warn!("{warning}");
    Ok(Some(warning))
}

/// The warning that this many rows of a table have expired, and are deleted once they are written.
pub(crate) fn already_expired(rows: u64, remedy: &str) -> String {
    let (noun, have, are) = if rows == 1 { ("row", "has", "is") } else { ("rows", "have", "are") };
    format!("{rows} {noun} {have} already expired, and {are} deleted at once; {remedy}")
}

/// The warning if these changes of a table make rows expire at once.
pub(crate) async fn expires_at_once(
    session: &Session,
    name: &str,
    changes: &[Alteration],
    deadline: Instant,
) -> Result<Option<String>, Failure> {
    let view = session.read_latest(deadline).await?;
    // Refusals are left to apply, which knows the idempotency key.
    let Ok(table) = view.table(name) else { return Ok(None) };
    let rows = view.rows(&table).map_err(read_error(session.group()))?;
    let context = AlterContext {
        rows,
        revision: view.next_revision(),
        now_ms: session.group().leaders_time_ms(),
        naming: Naming::Wide,
    };
    let next = table.alter_in(changes, context).ok();
    let Some(next) = next.filter(|next| next.ttl.is_some() && next.ttl != table.ttl) else { return Ok(None) };
    // The change itself needs the rest of the time.
    let until = Instant::now() + deadline.saturating_duration_since(Instant::now()) / 2;
    let (group, now_ms) = (session.group().clone(), session.group().leaders_time_ms());
    blocking(move || {
        let (migration, mut expired, mut seen) = (RowMigration::through(&table, [&next]), 0, 0_u64);
        for found in view.scan(&table, None) {
            let (_, row) = found.map_err(read_error(&group))?;
            expired +=
                u64::from(migration.values(&next, &row.values).is_ok_and(|values| next.is_expired(&values, now_ms)));
            seen += 1;
            if seen.is_multiple_of(1_024) && Instant::now() >= until {
                break;
            }
        }
        let remedy =
            format!("to get them back: ddb table alter {} no-ttl, then ddb undo each expiry", shell_word(&table.name));
        let is_part = view.distribution(&table.name).is_hashed();
        if is_part && expired == 0 {
            return Ok(Some(format!("other shards may have expired rows, which are deleted at once; {remedy}")));
        }
        let at_least = if seen < rows || is_part { "at least " } else { "" };
        Ok((expired > 0).then(|| format!("{at_least}{}", already_expired(expired, &remedy))))
    })
    .await
}
