//! The key `_id`, which is the row id of a new table if it can be, and otherwise an ordinary column.

use super::Surveyor;
use crate::columns::header::{DOCUMENT_ID, DOCUMENT_ID_COLUMN, folded};

impl Surveyor {
    /// Says whether the import will accept row ids that repeat, and rows without one. By default it accepts both.
    pub fn accept_ids(&mut self, repeated: bool, missing: bool) {
        (self.accepts_repeated_ids, self.accepts_missing_ids) = (repeated, missing);
    }

    /// Why the column `id` cannot be the row id.
    fn id_problem(&self) -> Option<&'static str> {
        let column = self.columns.iter().find(|column| column.name == "id")?;
        if column.row_id_type(column.guess(None, &self.options), self.is_strict()).is_none() {
            Some("it has values other than texts and integers")
        } else if column.is_id && self.repeated_id.is_some() && !self.accepts_repeated_ids {
            Some("its values repeat")
        } else {
            (column.is_id && self.with_id < self.rows && !self.accepts_missing_ids).then_some("some rows lack it")
        }
    }

    /// Makes an unfit `_id` an ordinary column, unless the user has chosen it. Returns the warning.
    pub(super) fn demote_document_id(
        &mut self,
        renamed: &mut Vec<(String, String)>,
        remarks: &mut [String],
    ) -> Option<String> {
        let is_chosen = self.reader.target_id() == DOCUMENT_ID
            || self.options.map.iter().any(|(from, to)| from == DOCUMENT_ID || to == DOCUMENT_ID_COLUMN);
        let is_id = renamed.iter().any(|(from, to)| from == DOCUMENT_ID && to == "id");
        let problem = self.id_problem().filter(|_| is_id && !is_chosen && self.reader.target().open)?;
        // The file's own `id` has had to give way to `_id`.
        let displaced = renamed.iter().find(|(from, to)| folded(from) == "id" && to == "id_2").map(|_| ("id_2", "id"));
        let has_default_id = self.reader.target_id() == "id";
        for (old, new) in [("id", DOCUMENT_ID_COLUMN)].into_iter().chain(displaced) {
            for column in self.columns.iter_mut().filter(|column| column.name == old) {
                (column.name, column.is_id) = (new.into(), new == "id" && has_default_id);
            }
            self.first.iter_mut().flatten().filter(|(name, _)| name == old).for_each(|(name, _)| *name = new.into());
            for (from, to) in renamed.iter_mut().filter(|(_, to)| to == old) {
                *to = new.into();
                for remark in remarks.iter_mut() {
                    *remark = remark.replace(&format!("\"{from}\" as {old}"), &format!("\"{from}\" as {new}"));
                }
            }
        }
        renamed.retain(|(from, to)| from != to);
        if has_default_id {
            (self.repeated_id, self.with_id) = (None, self.rows);
        }
        Some(format!("\"{DOCUMENT_ID}\" cannot be the row id, as {problem}; it becomes column {DOCUMENT_ID_COLUMN}"))
    }
}
