//! Sizes at which the code takes another path. Simulations lower them, so that small tables cross them too.

use std::cell::Cell;

/// Upper bounds on such sizes. A node has none. A simulation runs all its nodes on one thread, so they agree.
#[derive(Clone, Copy, Debug)]
pub struct Thresholds {
    /// The rows of a table that are checked for a script.
    pub seen_rows: usize,
    /// The rows in a batch of an import, a bulk change, an undo or a change of types.
    pub batch_rows: usize,
    /// The bytes of a change record, or of one of its parts.
    pub record_bytes: usize,
    /// The rows after which a transaction is large.
    pub script_rows: usize,
}

thread_local! {
    static CURRENT: Cell<Thresholds> = const { Cell::new(Thresholds::NONE) };
}

impl Thresholds {
    /// Lowers nothing.
    pub const NONE: Thresholds =
        Thresholds { seen_rows: usize::MAX, batch_rows: usize::MAX, record_bytes: usize::MAX, script_rows: usize::MAX };

    /// Those of this thread.
    pub fn current() -> Thresholds {
        CURRENT.get()
    }

    /// Uses them on this thread from now on. For tests.
    pub fn install(self) {
        CURRENT.set(self);
    }
}
