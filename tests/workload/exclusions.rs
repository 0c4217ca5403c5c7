//! The known faults whose cases the laws leave out. Whoever mends one deletes its variant.

/// `WORKLOAD_INCLUDE=UndoAfterRetype make workload` shows the fault.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Exclusion {
    /// L6 (O2, A3): undo erases a column whose type has changed since.
    UndoAfterRetype,
    /// L6 (O2, A3): undo writes into another table that has the name now.
    UndoAfterNewTable,
    /// L6 (O12, A13, Q9): undo checks unique values row by row, so it refuses a valid state or stops halfway.
    UndoOfUniqueValues,
    /// L5 (O8, A4): a change record above its limit erases the history.
    OversizedRecord,
    /// L5 (O9): the `alter` records of a feed lack defaults and renames, which are taken from the schema instead.
    IncompleteAlterRecord,
}

impl Exclusion {
    pub(crate) fn applies(self) -> bool {
        !std::env::var("WORKLOAD_INCLUDE").is_ok_and(|name| name == format!("{self:?}"))
    }
}
