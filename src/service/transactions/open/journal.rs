//! The requests of a transaction that has used no existing table yet, which let it restart in another shard.

use xxhash_rust::xxh3::xxh3_128;

use super::messages::{Executed, Outcome, Step, encode_command};
use ddb_model::{Code, Failure, SqlResult, TypedResults};

/// The limit for all requests together, and for the results of each.
const MAX_BYTES: usize = 4 << 20;

#[derive(Default)]
pub(crate) struct Journal {
    /// The savepoints before the first step.
    pub(super) savepoints: Vec<String>,
    pub(super) steps: Vec<Step>,
    pub(super) bytes: usize,
    /// Whether the transaction has to stay in its shard.
    pub(super) is_closed: bool,
}

impl Journal {
    pub(super) fn close(&mut self) {
        *self = Journal { is_closed: true, ..Journal::default() };
    }

    /// Adds a step, or closes the journal if it has no room.
    pub(super) fn push(&mut self, step: Step, savepoints: &[String]) {
        if self.steps.is_empty() {
            self.savepoints = savepoints.to_vec();
        }
        self.bytes += size_of::<Step>() + postcard::serialized_size(&step).unwrap_or(MAX_BYTES);
        self.steps.push(step);
        if self.bytes > MAX_BYTES {
            self.close();
        }
    }
}

/// Whether an error says nothing about the data, so that another run may succeed.
pub(super) fn is_transient(failure: &Failure) -> bool {
    failure.retryable || failure.code == Code::TransactionLost
}

pub(super) fn digest_of(results: &TypedResults) -> Option<u128> {
    postcard::to_vec(results).ok().map(|bytes| xxh3_128(&bytes))
}

/// What the client learns from a statement; `None` if that is too large to compare.
pub(super) fn outcome_of(result: &Result<Executed, Failure>) -> Option<Outcome> {
    let results = match result {
        Ok(Executed { command: Some(command), .. }) => &encode_command(command).ok()?,
        Ok(Executed { results, .. }) => results,
        Err(failure) => return Some(Err(failure.code)),
    };
    if results.0.iter().map(SqlResult::bytes).sum::<usize>() > MAX_BYTES {
        return None;
    }
    digest_of(results).map(Ok)
}

#[cfg(test)]
mod tests {
    use super::*;
    use ddb_model::{ColumnType, SqlColumn, Value};

    #[test]
    fn results_keep_their_digest() {
        let column = SqlColumn { declared_type: Some("DATE".into()), ..SqlColumn::new("a", ColumnType::Variant) };
        let result = SqlResult { columns: vec![column], rows: vec![vec![Value::Int(7)]], changed: Some(1) };
        let executed = Executed { results: TypedResults(vec![result]), ..Executed::default() };
        assert_eq!(outcome_of(&Ok(executed)), Some(Ok(0x1fc9_4cd2_418d_ae59_6e31_0d82_9662_918f)));
    }

    #[test]
    fn failed_steps_keep_their_bytes() {
        for line in include_str!("../../../../tests/data/formats/0.6/failed-steps.txt").lines() {
            let (pinned, name) = line.split_once(' ').unwrap();
            let outcome = outcome_of(&Err(Failure::new(Code::parse(name).unwrap(), "any message"))).unwrap();
            let hex: String = postcard::to_vec(&outcome).unwrap().iter().map(|byte| format!("{byte:02x}")).collect();
            assert_eq!(hex, pinned, "{name}");
        }
    }
}
