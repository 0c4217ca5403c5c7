//! Writes as they are in the log, their results and costs, and the editions that allow them.

mod attempt;
mod computed_default;
mod definition;
mod edition;
mod frozen_rules;
mod restore;
mod script;
mod script_header;
mod thresholds;
mod transaction;
mod undrop;
mod write;
mod write_cost;
mod write_properties;
mod write_result;

pub use attempt::{AttemptKey, FenceResult, KEY_LIFETIME_MS};
pub use computed_default::ComputedDefault;
pub use definition::Definition;
pub use edition::{EIGHTH_EDITION, NEWEST_EDITION, OLDEST_EDITION, brought_by};
pub use frozen_rules::Edition;
pub use restore::{
    LOCKS_TABLE, RestoreStep, Restoring, extra_objects, hidden_name, hidden_parts, is_hidden, replaced_table,
    replacement,
};
pub use script::{
    Choice, Guard, KeyMode, LARGE_TIMEOUT, MAX_KEPT_ANSWER, MAX_SCRIPT_ROWS, MAX_SEEN_ROWS, RangeRead, Script,
    ScriptAnswer, ScriptStep, Seen, SeenPart, SqlAction, SqlResult,
};
pub use script_header::{RightSet, ScriptHeader, StagedSteps};
pub use thresholds::Thresholds;
pub use transaction::{
    Change, Check, MAX_OPERATIONS, MAX_TRANSACTION_BYTES, Operation, OperationEffect, OperationResult, ReadRow,
    SchemaVersion, check_transaction,
};
pub use undrop::{Undrop, UndropTable};
pub use write::{IdempotencyKey, Level, OnConflict, Precondition, Proposal, PutMode, PutRow, Write};
pub use write_cost::{WriteBudget, WriteCost, WriteLimits};
pub use write_result::{Answer, Applied, Counts, Effect};
