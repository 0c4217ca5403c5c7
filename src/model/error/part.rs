//! The parts of a request that a failure can concern, and how a message names them: `line 7: …`.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{Code, Failure, Position};

/// A part of an import, a transaction or SQL.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Part {
    /// A line of an import, from 1.
    Line(u64),
    /// A condition of a transaction, by its position in the list, from 0.
    Condition(usize),
    /// An operation of a transaction, by its position in the list, from 0.
    Operation(usize),
    /// One of several SQL statements, by its place among them, from 0.
    Statement(usize),
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Part::Line(line) => write!(f, "line {line}"),
            Part::Condition(index) => write!(f, "conditions[{index}]"),
            Part::Operation(index) => write!(f, "operations[{index}]"),
            Part::Statement(index) => write!(f, "statements[{index}]"),
        }
    }
}

impl Part {
    /// Adds this part to the failure's message: `operations[2]: …`.
    pub fn says(self, mut failure: Failure) -> Failure {
        // The request is valid, but one of its lines is not.
        if matches!((self, failure.code), (Part::Line(_), Code::BadJson | Code::BadName | Code::BadRequest)) {
            failure.code = Code::BadLine;
        }
        failure.message = format!("{self}: {}", failure.message);
        failure.position = Some(Box::new(Position { part: Some(self), ..failure.position() }));
        failure
    }

    /// Splits a message made by `says` into the part and the rest. A `Failure` has the part as a field.
    pub fn of_message(message: &str) -> Option<(Part, &str)> {
        let (head, said) = message.split_once(": ")?;
        if let Some(line) = head.strip_prefix("line ") {
            return Some((Part::Line(line.parse().ok()?), said));
        }
        let (list, index) = head.strip_suffix(']')?.split_once('[')?;
        let index = index.parse().ok()?;
        match list {
            "conditions" => Some((Part::Condition(index), said)),
            "operations" => Some((Part::Operation(index), said)),
            "statements" => Some((Part::Statement(index), said)),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_is_found_again_in_what_was_said_of_it() {
        for part in [Part::Line(7), Part::Condition(0), Part::Operation(1_023), Part::Statement(2)] {
            let failure = part.says(Failure::new(Code::RowExists, "row \"a]: b\" exists"));
            assert_eq!(Part::of_message(&failure.message), Some((part, "row \"a]: b\" exists")));
        }
        for other in ["row \"operations[1]: x\"", "operations[x]: y", "line x: y", "lines 1: y", ""] {
            assert_eq!(Part::of_message(other), None, "{other}");
        }
    }
}
