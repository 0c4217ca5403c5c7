//! The fields of an error besides its code: what exactly went wrong, and where in the request.

use serde::{Deserialize, Serialize};

use crate::{ColumnType, Part, Reason};

/// What exactly went wrong.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Detail {
    /// The next attempt has to wait.
    RetryAfter {
        /// How long.
        seconds: u64,
    },
    /// The sender lacks a right.
    MissingRight {
        /// The right, as it is granted: `read:students`.
        right: String,
    },
    /// A value, or the value of a filter, does not fit its column.
    TypeMismatch {
        /// The type of the column.
        column_type: ColumnType,
        /// The beginning of the value, if it is a text.
        text: Option<String>,
    },
    /// A write was refused for another reason.
    Refusal(Reason),
    /// The kind of a `bad_sql`.
    Sql(SqlErrorKind),
    /// An upload ended before it was complete.
    TruncatedUpload,
    /// The node has no such route.
    UnknownPath,
    /// The request needs a change that is older than the sender's right to read its table.
    BeforeRight {
        /// The revision after which the sender may read the table's changes.
        revision: u64,
    },
}

/// What is wrong with an SQL statement. Each kind has an SQLSTATE of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum SqlErrorKind {
    /// It cannot be parsed.
    Syntax,
    /// There is no function with this name and this number of arguments.
    UndefinedFunction,
    /// Several tables have a column with this name.
    AmbiguousColumn,
    /// An integer is out of range.
    NumericOverflow,
    /// It is valid in SQLite, but ddb does not support it.
    Unsupported,
    /// Its parameters and their values do not match.
    ParameterMismatch,
    /// It writes, but may only read.
    ReadOnly,
    /// A transaction cannot begin, end or continue at this point.
    TransactionState,
    /// Anything else.
    Other,
    /// It ran out of time.
    Interrupted,
}

/// A place in a request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// The line of an import, the part of a transaction, or the statement.
    pub part: Option<Part>,
    /// The line in the text of SQL, from 1.
    pub line: Option<usize>,
    /// The column in that line, in characters from 1.
    pub column: Option<usize>,
}

impl From<&Reason> for Detail {
    fn from(reason: &Reason) -> Detail {
        match reason {
            Reason::UserLacks { right, .. } | Reason::TokenLacks { right, .. } => {
                Detail::MissingRight { right: right.clone() }
            }
            Reason::ValueMisfit { kind, value, .. } | Reason::ValueUnfit { kind, value, .. } => {
                Detail::TypeMismatch { column_type: *kind, text: value.text().map(String::from) }
            }
            Reason::WordMisfit { kind, word, .. } | Reason::WordMeansNull { kind, word, .. } => {
                Detail::TypeMismatch { column_type: *kind, text: Some(word.clone()) }
            }
            other => Detail::Refusal(other.clone()),
        }
    }
}
