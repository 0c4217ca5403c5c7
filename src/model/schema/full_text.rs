//! FTS5 tables. Replicas store their documents as the rows of an exact table, and know nothing of the index. Since edition 5.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::{Reason, Table, TableOption};

/// The declaration of an FTS5 table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FullText {
    /// The text between the parentheses of `USING fts5(…)`.
    pub arguments: String,
    /// The option `content`: the name of the external content, or empty for a contentless table.
    pub content: Option<String>,
    /// The function that the command `'rank'` has set.
    pub rank: Option<String>,
}

impl Table {
    /// Its declaration, if it is an FTS5 table.
    #[inline]
    pub fn full_text(&self) -> Option<&FullText> {
        if let Some(TableOption::FullText(declaration)) = self.options.get(2) { Some(declaration) } else { None }
    }

    /// The table or view that is its external content.
    pub fn external_content(&self) -> Option<&str> {
        self.full_text()?.content.as_deref().filter(|name| !name.is_empty())
    }

    /// Refuses `what` if it is an FTS5 table.
    pub fn refuse_if_full_text(&self, what: &str) -> Result<(), Reason> {
        self.full_text().map_or(Ok(()), |_| Err(Reason::NotForFullText { table: self.name.clone(), what: what.into() }))
    }

    pub(super) fn set_full_text(&mut self, declaration: &Arc<FullText>) {
        let option = TableOption::FullText(declaration.clone());
        if self.full_text().is_some() {
            self.options[2] = option;
        } else if self.is_exact() && self.options.len() == 2 {
            self.options.push(option);
        }
    }
}
