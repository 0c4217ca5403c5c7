//! The JSON of errors: `{"error":{"code","message","hint","outcome","retryable","settled","detail","position"}}`.
//!
//! `detail` and `position` have only what a stored error has too, so that a retry gets the answer of the first attempt.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};

use ddb_model::{Code, ColumnType, Detail, Failure, Part, Position, WriteOutcome};

#[derive(Serialize, Deserialize)]
struct Body {
    error: Inner,
}

#[derive(Serialize, Deserialize)]
struct Inner {
    code: String,
    message: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    hint: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    outcome: Option<WriteOutcome>,
    #[serde(default)]
    retryable: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    settled: Option<bool>,
    #[serde(default, deserialize_with = "if_known", skip_serializing_if = "Option::is_none")]
    detail: Option<JsonDetail>,
    #[serde(default, deserialize_with = "if_known", skip_serializing_if = "Option::is_none")]
    position: Option<JsonPosition>,
}

/// The details that clients get. The others stay among the nodes, and may tell of tables that a client cannot read.
#[derive(Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
enum JsonDetail {
    RetryAfter {
        seconds: u64,
    },
    MissingRight {
        right: String,
    },
    TypeMismatch {
        column_type: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        text: Option<String>,
    },
    UnknownPath,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum JsonPosition {
    Line(u64),
    Condition(usize),
    Operation(usize),
    Statement(usize),
}

/// Reads a field to which a later release may have added variants.
fn if_known<'de, D: Deserializer<'de>, T: DeserializeOwned>(reader: D) -> Result<Option<T>, D::Error> {
    Ok(serde_json::from_value(serde_json::Value::deserialize(reader)?).ok())
}

impl JsonDetail {
    fn of(detail: &Detail) -> Option<JsonDetail> {
        match detail {
            Detail::RetryAfter { seconds } => Some(JsonDetail::RetryAfter { seconds: *seconds }),
            Detail::MissingRight { right } => Some(JsonDetail::MissingRight { right: right.clone() }),
            Detail::TypeMismatch { column_type, text } => {
                Some(JsonDetail::TypeMismatch { column_type: column_type.as_str().into(), text: text.clone() })
            }
            Detail::UnknownPath => Some(JsonDetail::UnknownPath),
            _ => None,
        }
    }

    fn into_detail(self) -> Option<Detail> {
        match self {
            JsonDetail::RetryAfter { seconds } => Some(Detail::RetryAfter { seconds }),
            JsonDetail::MissingRight { right } => Some(Detail::MissingRight { right }),
            JsonDetail::TypeMismatch { column_type, text } => {
                let &(_, column_type) = ColumnType::NAMES.iter().find(|(name, _)| *name == column_type)?;
                Some(Detail::TypeMismatch { column_type, text })
            }
            JsonDetail::UnknownPath => Some(Detail::UnknownPath),
        }
    }
}

impl From<Part> for JsonPosition {
    fn from(part: Part) -> JsonPosition {
        match part {
            Part::Line(line) => JsonPosition::Line(line),
            Part::Condition(index) => JsonPosition::Condition(index),
            Part::Operation(index) => JsonPosition::Operation(index),
            Part::Statement(index) => JsonPosition::Statement(index),
        }
    }
}

impl From<JsonPosition> for Position {
    fn from(position: JsonPosition) -> Position {
        let part = match position {
            JsonPosition::Line(line) => Part::Line(line),
            JsonPosition::Condition(index) => Part::Condition(index),
            JsonPosition::Operation(index) => Part::Operation(index),
            JsonPosition::Statement(index) => Part::Statement(index),
        };
        Position { part: Some(part), ..Position::default() }
    }
}

/// The body for a failure; it includes `outcome` and `settled` if the request was a write.
pub fn encode_failure(failure: &Failure, write: bool) -> Vec<u8> {
    let error = Inner {
        code: failure.code.as_str().into(),
        message: if write { failure.message_for_write() } else { failure.message.clone() },
        hint: failure.hint.clone(),
        outcome: write.then_some(failure.fate),
        retryable: failure.retryable,
        settled: write.then_some(failure.settled && failure.fate == WriteOutcome::NotApplied),
        detail: failure.detail().and_then(JsonDetail::of),
        position: failure.position().part.map(JsonPosition::from),
    };
    // Strings, numbers, bools and enums always serialize.
    serde_json::to_vec(&Body { error }).unwrap_or_default()
}

/// Parses the body of an error; `None` if it is something else.
///
/// A code unknown to this version becomes `internal` and keeps its message. If the body has no outcome, the request was
/// not a write and the outcome is `NotApplied`.
pub fn decode_failure(body: &[u8]) -> Option<Failure> {
    let Body { error } = serde_json::from_slice(body).ok()?;
    let failure = Failure {
        hint: error.hint,
        fate: error.outcome.unwrap_or(WriteOutcome::NotApplied),
        retryable: error.retryable,
        detail: error.detail.and_then(JsonDetail::into_detail).map(Box::new),
        position: error.position.map(|position| Box::new(position.into())),
        ..Failure::new(Code::parse(&error.code).unwrap_or(Code::Internal), error.message)
    };
    Some(Failure { settled: error.settled.unwrap_or_else(|| failure.is_presumed_settled()), ..failure })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_comes_back_as_it_was() {
        let failure = Failure::new(Code::NoLeader, "no \"leader\"").hint("wait").unknown();
        let body = encode_failure(&failure, true);
        let text = r#"{"error":{"code":"no_leader","message":"no \"leader\"","hint":"wait","outcome":"unknown","retryable":true,"settled":false}}"#;
        assert_eq!(String::from_utf8_lossy(&body), text);
        assert_eq!(decode_failure(&body), Some(failure));
    }

    #[test]
    fn detail_and_position_do_not_depend_on_the_message() {
        let detail = Detail::TypeMismatch { column_type: ColumnType::Int, text: Some("a\"b".into()) };
        let mut failure = Part::Operation(2).says(Failure::new(Code::TypeMismatch, "").with_detail(detail.clone()));
        failure.message = "reworded".into();
        let decoded = decode_failure(&encode_failure(&failure, true)).unwrap();
        assert_eq!((decoded.detail(), decoded.position().part), (Some(&detail), Some(Part::Operation(2))));

        let worded = Failure::new(Code::Forbidden, "line 7: user lacks admin");
        let decoded = decode_failure(&encode_failure(&worded, true)).unwrap();
        assert_eq!((decoded.detail(), decoded.position().part), (None, None));
    }

    #[test]
    fn a_read_tells_no_outcome_and_a_stranger_no_failure() {
        let failure = Failure::new(Code::RowNotFound, "gone");
        let body = encode_failure(&failure, false);
        assert_eq!(
            String::from_utf8_lossy(&body),
            r#"{"error":{"code":"row_not_found","message":"gone","retryable":false}}"#
        );
        assert_eq!(decode_failure(&body), Some(failure));
        assert_eq!(decode_failure(b"<html>"), None);
        let newer = br#"{"error":{"code":"new","message":"m","more":1,"detail":{"kind":"new"},"position":{"new":1}}}"#;
        assert_eq!(decode_failure(newer).map(|f| (f.code, f.message)), Some((Code::Internal, "m".into())));
    }
}
