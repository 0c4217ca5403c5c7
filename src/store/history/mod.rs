//! Reads the change log: the changes of revisions, the versions of a row, the tables of the past, and the plan of an
//! undo. `tables/change_log` writes it.

mod by_name;
mod change_summary;
mod changes;
mod last_change;
mod lineage;
mod past;
mod past_row;
mod past_schemas;
mod past_table;
mod readable_past;
mod retained;
mod row_history;
mod table_feed;
mod timeline;
mod undo;
mod versions;

#[cfg(test)]
mod changes_tests;
#[cfg(test)]
mod retained_tests;

pub use change_summary::{ChangeSummary, ChangedObject, Rename, RowChanges};
pub use changes::{Changes, LogSize, OversizedRevision};
pub use lineage::{Ancestry, Replacement, RowTrace};
pub use past::PastScope;
pub use past_table::PastTable;
pub use readable_past::ReadablePast;
pub use row_history::{RowHistory, VersionQuery};
pub use table_feed::{FeedPage, FeedPosition, RowImages};
pub use undo::{
    DerivedTable, PlanMemory, Reverts, SelectedCommand, UndoError, UndoPlan, UndoSample, UndoScope, UndropPlan,
};
pub use versions::{Version, VersionCursor, Versions};

pub(crate) use changes::Records;
pub(crate) use readable_past::before_right;
pub(crate) use retained::retained_tables;
pub(crate) use timeline::{Stamp, Timeline, last_record};
