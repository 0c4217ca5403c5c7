//! The sections of an error's message: `[part: ]cause[; consequence]`, as in
//! `operations[2]: row "7" already exists in table "t"; nothing was written`.
//!
//! A layer that knows more about the request replaces a section, and never searches the text itself.

use super::{Failure, Position, WriteOutcome};
use crate::{Code, ColumnType, Part};

/// The beginnings of the consequences.
const NOT_IMPORTED: &str = "; lines from ";
const PERHAPS_IMPORTED: &str = "; it is unknown whether lines from ";
const NO_EFFECT: &str = "; nothing was ";
const CHANGED_BEFORE: &str = "; before it ";

/// Clients recognize a refusal of misfits by this beginning, so it never changes.
const MISFITS_REFUSED: &str = "nothing was written, because it would cause these warnings:\n";

impl Failure {
    /// The part of the request that it concerns, and the message without it.
    pub fn part(&self) -> Option<(Part, &str)> {
        let part = self.position().part?;
        Some((part, self.message.strip_prefix(&format!("{part}: "))?))
    }

    /// Whether it stopped an import at a line.
    pub fn stopped_import(&self) -> bool {
        self.message.contains(NOT_IMPORTED) || self.message.contains(PERHAPS_IMPORTED)
    }

    /// Whether it says that a value does not fit a column of this type.
    pub fn is_misfit_for(&self, kind: ColumnType) -> bool {
        self.code == Code::TypeMismatch && self.cause().ends_with(&format!(", which is {kind}"))
    }

    /// The same error, without naming a part of the request.
    #[must_use]
    pub fn without_part(mut self) -> Failure {
        if let Some((_, rest)) = self.part() {
            self.message = rest.to_string();
            self.position = Some(Box::new(Position { part: None, ..self.position() }));
        }
        self
    }

    /// The refusal of a write with these warnings about misfits.
    pub fn for_misfits(misfits: &[String]) -> Failure {
        Failure::new(Code::TypeMismatch, format!("{MISFITS_REFUSED}{}", misfits.join("\n")))
    }

    /// The warnings in such a refusal, one a line, unless another attempt may have been applied.
    pub fn refused_misfits(&self) -> Option<&str> {
        let is_refusal = self.code == Code::TypeMismatch && self.fate == WriteOutcome::NotApplied;
        self.message.strip_prefix(MISFITS_REFUSED).filter(|_| is_refusal)
    }

    /// The message, without its consequence.
    pub fn cause(&self) -> &str {
        let start = [NOT_IMPORTED, PERHAPS_IMPORTED, NO_EFFECT, CHANGED_BEFORE]
            .iter()
            .find_map(|start| self.message.rfind(start));
        &self.message[..start.unwrap_or(self.message.len())]
    }

    /// The same error with another cause, and its own consequence.
    #[must_use]
    pub fn with_cause(mut self, cause: &str) -> Failure {
        self.message.replace_range(..self.cause().len(), cause);
        self
    }

    /// The same error with another consequence, for a request of which only a step has failed.
    #[must_use]
    pub fn with_consequence(mut self, consequence: &str) -> Failure {
        self.message = format!("{}; {consequence}", self.cause());
        self
    }

    /// The error of a retry, after an attempt whose outcome is unknown.
    pub fn after_unknown_outcome(self) -> Failure {
        if self.settled || self.fate == WriteOutcome::Unknown { self } else { self.after_earlier_attempt() }
    }

    /// The error of a retry, which says nothing about the attempts before it.
    pub fn after_earlier_attempt(self) -> Failure {
        self.with_consequence("an earlier attempt may have been applied").unknown()
    }

    /// The error of a batch, after earlier ones have changed this many rows.
    pub fn after_changing(mut self, rows: u64) -> Failure {
        self.message = format!("{}{CHANGED_BEFORE}{rows} rows were changed", self.cause());
        self
    }

    /// Adds that the lines from `line` on were not imported, or that this is unknown.
    #[must_use]
    pub fn not_imported_from(mut self, line: u64) -> Failure {
        // That was only true of one batch.
        self.message.truncate(self.message.trim_end_matches("; nothing was written").len());
        self.message += &match self.fate {
            WriteOutcome::NotApplied => format!("{NOT_IMPORTED}{line} on were not imported"),
            WriteOutcome::Unknown => format!("{PERHAPS_IMPORTED}{line} on were imported"),
        };
        self
    }

    /// The error of an import whose rows are not called lines, but `unit`.
    #[must_use]
    pub fn with_unit(mut self, unit: &str) -> Failure {
        if let Some(rest) = self.message.strip_prefix("line ") {
            self.message = format!("{unit} {rest}");
        }
        self.message = self.message.replace(NOT_IMPORTED, &format!("; {unit}s from "));
        self
    }

    /// The error about a hidden table, with the name that users know.
    #[must_use]
    pub fn with_table_name(self, hidden: &str, name: &str) -> Failure {
        if hidden == name { self } else { Failure { message: self.message.replace(hidden, name), ..self } }
    }

    /// The message for a write, which may have failed while it was reading.
    pub fn message_for_write(&self) -> String {
        match self.message.strip_suffix("nothing was read") {
            Some(cause) => format!("{cause}nothing was written"),
            None => self.message.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Code;

    #[test]
    fn each_section_is_replaced_on_its_own() {
        let failure = Part::Operation(2).says(Failure::new(Code::RowExists, "row exists; nothing was written"));
        assert_eq!(failure.part(), Some((Part::Operation(2), "row exists; nothing was written")));
        let bare = failure.without_part();
        assert_eq!((bare.part(), bare.cause()), (None, "row exists"));
        assert_eq!(bare.clone().with_cause("no row").message, "no row; nothing was written");
        assert_eq!(bare.clone().not_imported_from(4).message, "row exists; lines from 4 on were not imported");
        assert_eq!(bare.with_consequence("2 rows were deleted").message, "row exists; 2 rows were deleted");
    }

    #[test]
    fn text_that_looks_like_a_part_is_none() {
        assert_eq!(Failure::new(Code::BadRequest, "line 7: of a user").line(), None);
    }
}
