//! Full-text search with SQLite's FTS5. The cluster replicates documents, and each node keeps its indexes as a cache.
//!
//! An FTS5 table is an exact table with a `declaration`. The `registry`
//! has an `index` file for each table, whose `layout` says what it contains. A statement whose `usage` needs an index gets it as
//! an `attachment`, and then runs in a `search`, which makes the index equal to its view. FTS5 reads texts from the `content`.
//! `kept_changes` carries a search's work over to the next statement. `words` searches any table. `documents`
//! has what an undo or a restore needs to keep an FTS5 table in step with its content.

mod attachment;
mod checksum_vfs;
mod content;
mod declaration;
mod documents;
mod index;
pub(crate) mod kept_changes;
mod layout;
mod registry;
mod search;
mod snippet;
mod usage;
mod words;

#[cfg(test)]
mod differential_tests;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod write_tests;

pub use documents::{DocumentMapping, content_tables, has_restricted_readers};
pub use registry::SearchIndexes;
pub use words::find_words;

pub(crate) use attachment::{Attachments, is_index_schema};
pub(crate) use content::integer;
pub(crate) use declaration::{
    Arguments, MAX_BYTES, check_content, command_statement, create_statement, declared_content, is_fts5, rank_statement,
};
pub(crate) use usage::{SHADOW_SUFFIXES, Usage, check_calls};
