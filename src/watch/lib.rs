//! The change feed: sends changes to watchers in order, each once, from any revision that the history still covers.
//!
//! A watcher is only a position in the change log: it has no queue, and the applier does not know it. It reads the
//! changes after its position from the log (`read_changes`); watchers with the same selection share the latest lines
//! (`shared`). One task per node wakes all watchers (`wake_watchers`). `feed` is the feed of one watcher.
//! With shards, `merged_feed` reads each of them through `shard_reader`, whose calls `remote` answers.
//!
//! Not here: HTTP, and the rights to the tables (`server`). `rights` only checks how far back they reach.

mod feed;
mod memory;
mod merged_feed;
mod read_changes;
mod remote;
mod rights;
mod rows;
mod selection;
mod shard_reader;
mod shared;
mod wake_watchers;

use ddb_boxed::boxed;

pub use feed::{Feed, Start, Terms};
pub use merged_feed::MergedFeed;
pub use remote::{answer_call, is_long_poll};
pub use selection::Selection;
pub use wake_watchers::Feeds;
