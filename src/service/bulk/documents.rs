//! Keeps FTS5 tables in step with their external content through an undo or a restore, which fire no triggers.
//!
//! If the content is a table, each of its rows gives one document, and those are written with the rows. A view needs a
//! query, so there `'rebuild'` follows as a write of its own.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::request::RequestOptions;
use crate::session::Session;
use ddb_model::{Failure, LARGE_TIMEOUT, SqlParams, SqlQuery, Table, quote_if_needed};
use ddb_sql::content_tables;
use ddb_store::View;

/// Whether a table is the external content of an FTS5 table.
pub(super) fn is_content(documents: &Table, name: &str) -> bool {
    documents.external_content().is_some_and(|content| content.eq_ignore_ascii_case(name))
}

/// Whether it is, or is read by the view that is.
pub(super) fn depends_on(view: &View, documents: &Table, name: &str) -> bool {
    content_tables(view, documents).is_ok_and(|tables| tables.iter().any(|own| own.eq_ignore_ascii_case(name)))
}

/// The reason for `outdated_warning` if a table `has_restricted_readers`.
pub(super) const RESTRICTED: &str = "a user may read it, but not its content";

/// The warning if an FTS5 table could not be filled again.
pub(super) fn outdated_warning(name: &str, why: &str) -> String {
    let quoted = quote_if_needed(name);
    format!("FTS5 table \"{name}\" is out of date, as {why}; run: INSERT INTO {quoted}({quoted}) VALUES ('rebuild')")
}

impl Session {
    async fn rebuild_documents(&self, name: &str, timeout: Duration) -> Result<(), Failure> {
        let (mut session, timeout) = (self.clone(), timeout.max(LARGE_TIMEOUT));
        session.allow_large(Some(timeout));
        let options = RequestOptions { deadline: Instant::now() + timeout, ..RequestOptions::new(timeout) };
        let text = format!("INSERT INTO {0} ({0}) VALUES ('rebuild')", quote_if_needed(name));
        let query = Arc::new(SqlQuery { text, params: SqlParams::Listed(Vec::new()) });
        let statements = session.parse(&query, options.deadline).await?;
        session.execute(&query, &statements, &options).await.map(drop)
    }

    /// Fills these FTS5 tables again. Their content is written by now, so a failure is only a warning.
    #[crate::boxed]
    pub(super) async fn refill(&self, tables: &[String], timeout: Duration) -> Vec<String> {
        let mut warnings = Vec::new();
        for name in tables {
            if let Err(failure) = self.rebuild_documents(name, timeout).await {
                warnings.push(outdated_warning(name, &format!("it could not be filled again: {}", failure.message)));
            }
        }
        warnings
    }
}
