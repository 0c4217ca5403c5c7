//! The names of tables in the past, such as `"users@41"`. No table has an `@` in its own name.

/// What follows the `@`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Moment {
    Revision(u64),
    /// The snapshot of the transaction. Only the script of an undo knows it.
    Snapshot,
}

impl Moment {
    /// The name of a table at this moment, without quotes.
    pub(crate) fn name_of(self, table: &str) -> String {
        match self {
            Moment::Revision(revision) => format!("{table}@{revision}"),
            Moment::Snapshot => format!("{table}@snapshot"),
        }
    }
}

/// The table and the moment in such a name.
pub(crate) fn split_past_name(name: &str) -> Option<(&str, Moment)> {
    let (table, suffix) = name.split_once('@').filter(|(table, _)| !table.is_empty())?;
    let is_number = !suffix.is_empty() && suffix.bytes().all(|byte| byte.is_ascii_digit());
    match suffix {
        "snapshot" => Some((table, Moment::Snapshot)),
        _ => is_number.then(|| (table, Moment::Revision(suffix.parse().unwrap_or(u64::MAX)))),
    }
}
