//! A refused write, and how its answer is worded.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{Reason, Words};
use crate::{Code, ColumnType, Detail, Edition, Failure, Part};

/// A refused write, or a part of one. It becomes a `Failure` when it is answered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusal {
    part: Option<Part>,
    reason: Box<Reason>,
}

impl Refusal {
    /// The same refusal, for a part of the write.
    #[must_use]
    pub fn of(self, part: Part) -> Refusal {
        Refusal { part: (!self.reason.is_over_budget()).then_some(part), ..self }
    }

    /// The facts.
    pub fn reason(&self) -> &Reason {
        &self.reason
    }

    /// Whether a new attempt may succeed. Such a refusal is not stored under the idempotency key.
    pub fn is_conflict(&self) -> bool {
        matches!(
            *self.reason,
            Reason::ReadChanged {} | Reason::ReadTooOld {} | Reason::DefaultsChanged { .. } | Reason::TriggersNotRun {}
        )
    }

    /// The message, worded for an edition.
    pub fn why(&self, edition: Edition) -> String {
        self.reason.words(edition).message
    }

    /// The complete answer, worded for an edition.
    pub fn worded(&self, edition: Edition) -> Failure {
        if let Reason::TriggerFailed { failure } = &*self.reason {
            return self.part.into_iter().fold(Failure::clone(failure), |failure, part| part.says(failure));
        }
        let Words { code, message, undone, hint } = self.reason.words(edition);
        let message = match (undone, self.part) {
            // Other lines of the import may have been written.
            (None, _) | (_, Some(Part::Line(_))) => message,
            (Some(undone), _) => format!("{message}; nothing was {undone}"),
        };
        let spelled = match &*self.reason {
            Reason::WordMisfit { column, kind, .. } if edition.stores_refusals_as_facts() => match kind {
                ColumnType::Bool | ColumnType::Timestamp | ColumnType::Date | ColumnType::Bytes => {
                    Some(format!("column \"{column}\" holds {}", kind.about()))
                }
                _ => None,
            },
            Reason::ValueMisfit { kind, value, .. } | Reason::DefaultUnfit { kind, value, .. }
                if edition.stores_refusals_as_facts() =>
            {
                value.time_hint(*kind).map(String::from)
            }
            _ => None,
        };
        let failure =
            Failure { hint: hint.or(spelled), ..Failure::new(code, message) }.with_detail(Detail::from(&*self.reason));
        match self.part {
            Some(part) => part.says(failure),
            None => failure,
        }
    }
}

impl Refusal {
    /// The answer for a sender who may only read some tables. It names no other rows or columns of the rest.
    pub fn redacted(&self, may_read: impl Fn(&str) -> bool) -> Failure {
        let failure = self.worded(Edition::NEWEST);
        match &*self.reason {
            Reason::NotUnique { table, row_id, .. } if !may_read(table) => {
                let why =
                    format!("another row of table \"{table}\" has a unique value that row \"{row_id}\" would have");
                let cause = self.part.map_or(why.clone(), |part| format!("{part}: {why}"));
                Failure { hint: None, detail: None, ..failure.with_cause(&cause) }
            }
            Reason::UnknownColumn { table, .. } | Reason::UnknownColumnNear { table, .. } if !may_read(table) => {
                failure.without_column_names()
            }
            _ => failure,
        }
    }
}

impl Reason {
    /// Whether it depends on the resources of the nodes, and not on the data. It concerns the whole write.
    pub fn is_over_budget(&self) -> bool {
        matches!(self, Reason::ExceedsMemory { .. } | Reason::ExceedsDisk { .. } | Reason::Postponed {})
    }
}

impl Failure {
    /// The facts, if it is a refusal that has kept them.
    pub fn reason(&self) -> Option<&Reason> {
        if let Some(Detail::Refusal(reason)) = self.detail() { Some(reason) } else { None }
    }

    /// Whether the same statements may succeed as a large transaction.
    pub fn needs_large_transaction(&self) -> bool {
        matches!(
            self.reason(),
            Some(Reason::ScriptTooLarge { .. } | Reason::ActionsTooLarge { .. } | Reason::TooManyRowsToCheck { .. })
        )
    }

    /// Whether a request was not run because it is large, and has to be sent again with time for that.
    pub fn is_deferred(&self) -> bool {
        self.code == Code::TooLarge && self.retryable
    }

    /// The same error for a sender who may not read the table: without the hint that lists or suggests columns.
    #[must_use]
    pub fn without_column_names(self) -> Failure {
        if self.code == Code::UnknownColumn { Failure { hint: None, detail: None, ..self } } else { self }
    }
}

impl From<Reason> for Refusal {
    fn from(reason: Reason) -> Refusal {
        Refusal { part: None, reason: Box::new(reason) }
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Failure {
        refusal.worded(Edition::NEWEST)
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.worded(Edition::NEWEST).message)
    }
}

impl std::error::Error for Refusal {}
