//! Change feeds, the history of tables, and moments in it.

mod change_feed;
mod history;
mod moment;
mod undo;

pub use change_feed::{
    ChangeLine, FeedLine, RevisionLine, ToldRow, Why, bookmark, close_changes, close_rows, decode_feed_line, feed_end,
    feed_failure, open_changes, open_rows, write_altered_table, write_changed_row, write_changed_table,
    write_table_row, write_version,
};
pub use history::{
    Command, CommandList, DroppedTable, HistoryInfo, RowVersion, VersionList, decode_versions, parse_history_limits,
    span_text,
};
pub use moment::Moment;
pub use undo::{RevertedTable, Undo, UndoPreview, UndoProgress, Undone};
