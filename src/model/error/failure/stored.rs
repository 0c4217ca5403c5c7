//! An error as it is in the log, in the store, and in some messages between nodes. It has neither detail nor position,
//! so those that code acts on are found again in its message. No other file does that.

use serde::{Deserialize, Serialize};

use super::{Code, Detail, Failure, Position, UNKNOWN_PATH, WriteOutcome};
use crate::{ColumnType, Part};

/// The fields of an error in release 0.1. They are frozen.
#[derive(Debug, Serialize, Deserialize)]
pub struct StoredFailure {
    code: Code,
    message: String,
    hint: Option<String>,
    fate: WriteOutcome,
    retryable: bool,
}

impl From<Failure> for StoredFailure {
    fn from(Failure { code, message, hint, fate, retryable, .. }: Failure) -> StoredFailure {
        StoredFailure { code, message, hint, fate, retryable }
    }
}

impl From<StoredFailure> for Failure {
    fn from(StoredFailure { code, message, hint, fate, retryable }: StoredFailure) -> Failure {
        let detail = parse_detail(code, &message).map(Box::new);
        let position =
            Part::of_message(&message).map(|(part, _)| Box::new(Position { part: Some(part), ..Position::default() }));
        Failure { hint, fate, retryable, detail, position, ..Failure::new(code, message) }
    }
}

impl StoredFailure {
    /// The error, whose other fields have arrived beside it.
    pub fn with_fields(self, detail: Option<Box<Detail>>, position: Option<Box<Position>>) -> Failure {
        let StoredFailure { code, message, hint, fate, retryable } = self;
        Failure { code, message, hint, fate, retryable, settled: false, detail, position }
    }
}

impl Failure {
    /// Whether it is SQLite's error for a duplicate hidden rowid. Only the message says so, which SQLite prescribes.
    pub fn is_duplicate_rowid(&self) -> bool {
        self.code == Code::RowExists && self.message.ends_with(".rowid")
    }

    /// The same for a rowid that is no integer.
    pub fn is_datatype_mismatch(&self) -> bool {
        self.message == "datatype mismatch"
    }

    /// The refusal of a password after too many wrong ones.
    pub fn too_many_tries(seconds: u64) -> Failure {
        let message = format!("too many wrong passwords for this user from this address; wait {seconds} s");
        Failure::new(Code::TooManyTries, message).with_detail(Detail::RetryAfter { seconds })
    }
}

fn parse_detail(code: Code, message: &str) -> Option<Detail> {
    match code {
        Code::NotFound => message.starts_with(UNKNOWN_PATH).then_some(Detail::UnknownPath),
        Code::Forbidden => Some(Detail::MissingRight { right: message.rsplit_once(" lacks ")?.1.into() }),
        Code::TooManyTries => Some(Detail::RetryAfter { seconds: message.rsplit(' ').nth(1)?.parse().ok()? }),
        Code::TypeMismatch => {
            let future_type = || message.rsplit_once(", the type that column ")?.0.rsplit_once(' ');
            let type_name = message
                .rsplit_once(", which is ")
                .or_else(future_type)?
                .1
                .split(|c: char| !c.is_ascii_alphabetic())
                .next()?;
            let &(_, column_type) = ColumnType::NAMES.iter().find(|(name, _)| *name == type_name)?;
            let cause = Part::of_message(message).map_or(message, |(_, cause)| cause);
            let quoted = cause.strip_prefix("text ").unwrap_or(cause).strip_prefix('"');
            Some(Detail::TypeMismatch {
                column_type,
                text: quoted.and_then(|text| text.split('"').next()).map(String::from),
            })
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Cell, Edition, Reason, Refusal, Value};

    #[test]
    fn the_fields_that_code_acts_on_survive_in_the_message() {
        let (table, column, kind) = (|| "t".to_string(), || "at".to_string(), ColumnType::Timestamp);
        let misfit = |value| Reason::ValueMisfit {
            table: table(),
            column: column(),
            kind,
            value: Cell::Exact(value).fit(kind).unwrap_err(),
        };
        for refusal in [
            Refusal::from(Reason::UserLacks { user: "sara".into(), right: "read:t".into() }),
            Refusal::from(Reason::TokenLacks { token: "ci".into(), right: "admin".into() }),
            Refusal::from(misfit(Value::Text("+30m".into()))).of(Part::Operation(3)),
            Refusal::from(misfit(Value::Int(7))).of(Part::Line(12)),
            Refusal::from(Reason::ValueUnfit {
                table: table(),
                column: column(),
                kind,
                value: Cell::Text("x".into()).fit(kind).unwrap_err(),
            }),
            Refusal::from(Reason::WordMisfit { table: table(), column: column(), kind, word: "now".into() }),
        ] {
            for failure in
                [refusal.worded(Edition::INITIAL), refusal.worded(Edition::NEWEST), Failure::unknown_path("/x")]
            {
                let stored: Failure = postcard::from_bytes(&postcard::to_vec(&failure).unwrap()).unwrap();
                assert!(failure.detail.is_some());
                assert_eq!(
                    (&stored, stored.detail(), stored.position()),
                    (&failure, failure.detail(), failure.position())
                );
            }
        }
    }

    /// Stored errors have these wordings, and clients of release 0.7 read them, so none may change.
    #[test]
    fn the_wordings_that_are_parsed_are_pinned() {
        let kind = ColumnType::Int;
        let value = || Cell::Text("x".into()).fit(kind).unwrap_err();
        let said = |reason: Reason| Failure::from(Refusal::from(reason));
        let misfit = said(Reason::ValueMisfit { table: "t".into(), column: "n".into(), kind, value: value() });
        let unfit = said(Reason::ValueUnfit { table: "t".into(), column: "n".into(), kind, value: value() });
        let lacks = said(Reason::UserLacks { user: "sara".into(), right: "read:t".into() });
        assert!(misfit.cause().starts_with("text \"x\" ") && misfit.cause().ends_with(", which is int"), "{misfit}");
        assert!(unfit.message.contains(" int, the type that column "), "{unfit}");
        assert!(lacks.message.ends_with(" lacks read:t"), "{lacks}");
        let failure = || Failure::new(Code::RowExists, "cause; nothing was written");
        for (failure, expected) in [
            (Part::Line(7).says(failure()), "line 7: cause; nothing was written"),
            (Part::Condition(1).says(failure()), "conditions[1]: cause; nothing was written"),
            (Part::Operation(2).says(failure()), "operations[2]: cause; nothing was written"),
            (Part::Statement(3).says(failure()), "statements[3]: cause; nothing was written"),
            (failure().not_imported_from(4), "cause; lines from 4 on were not imported"),
            (failure().unknown().not_imported_from(4), "cause; it is unknown whether lines from 4 on were imported"),
            (failure().after_changing(5), "cause; before it 5 rows were changed"),
            (Failure::for_misfits(&["w".into()]), "nothing was written, because it would cause these warnings:\nw"),
            (Failure::too_many_tries(6), "too many wrong passwords for this user from this address; wait 6 s"),
            (Failure::unknown_path("/x"), "there is nothing at /x"),
        ] {
            assert_eq!(failure.message, expected);
        }
    }
}
