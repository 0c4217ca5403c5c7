//! The limits of the store, and refusals that need some computation.

use ddb_model::{Filter, Precondition, Reason, Refusal, STORED_SETTINGS, Value, excerpt, is_hidden, nearest};

/// The most bytes of a row's record.
pub(crate) const MAX_ROW_BYTES: usize = 1 << 20;

/// The most tables of a cluster.
pub(crate) const MAX_TABLES: usize = 10_000;

/// `known` are the names of the existing tables.
pub(crate) fn table_not_found<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Refusal {
    let table = excerpt(name, 80);
    match nearest(name, known.into_iter().filter(|known| !is_hidden(known) && !STORED_SETTINGS.contains(known))) {
        Some(near) => Reason::TableNotFoundNear { table, near: near.into() },
        None => Reason::TableNotFound { table },
    }
    .into()
}

/// Checks the condition on a row; `actual` is its revision if it exists.
pub(crate) fn check_when(when: Precondition, table: &str, row_id: &str, actual: Option<u64>) -> Result<(), Refusal> {
    let facts = || (table.to_string(), row_id.to_string());
    let reason = match (when, actual) {
        (Precondition::Always, _) | (Precondition::Absent, None) => return Ok(()),
        (Precondition::Revision(wanted), Some(actual)) if wanted == actual => return Ok(()),
        (Precondition::Revision(wanted), Some(revision)) => {
            let (table, row_id) = facts();
            Reason::OtherRevision { table, row_id, revision, wanted }
        }
        (Precondition::Revision(wanted), None) => {
            let (table, row_id) = facts();
            Reason::NoRevision { table, row_id, wanted }
        }
        (Precondition::Absent, Some(revision)) => {
            let (table, row_id) = facts();
            Reason::NotAbsent { table, row_id, revision }
        }
    };
    Err(reason.into())
}

/// `value` is the row's value, which fails `filter`.
pub(crate) fn condition_fails(table: &str, row_id: &str, filter: &Filter, value: &Value) -> Refusal {
    let mut shown = String::new();
    value.write_json(&mut shown);
    Reason::ConditionFails {
        table: table.into(),
        row_id: row_id.into(),
        filter: excerpt(&filter.to_string(), 80),
        column: filter.column.clone(),
        // JSON has already escaped special characters.
        value: shown.chars().take(80).collect(),
    }
    .into()
}
