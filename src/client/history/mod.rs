//! Change feeds, the history of tables, and undo.

mod feed;
mod history;

pub use feed::{Feed, Watch};
