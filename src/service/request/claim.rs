//! The claim with which a commit takes the key of a proxy's attempt, and the answer that it leaves for a repetition.
//!
//! The claim is a guard of the script, beside the commit's own idempotency key. So a node can still fence one commit that is in
//! doubt and run the statements again, without ending the attempt.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use ddb_model::{AttemptKey, Guard, MAX_KEPT_ANSWER, SqlResult, TypedResults, Write};
use ddb_sql::DriverCounts;

/// What the commits of one statement add to their scripts. It is a part of the protocol.
#[derive(Serialize, Deserialize)]
pub(crate) struct Claim {
    pub(crate) key: AttemptKey,
    pub(crate) answer: KeptAnswer,
}

/// What a repetition gets if the commit takes effect.
#[derive(Serialize, Deserialize)]
pub(crate) enum KeptAnswer {
    /// Only that fact.
    None,
    /// The results of the statements that the commit has run.
    OwnResults,
    /// These `StoredStatement`s, which an open transaction has run.
    Given(Bytes),
}

/// The result of a statement. A stored answer is a series of these.
#[derive(Serialize, Deserialize)]
pub(crate) struct StoredStatement {
    /// Its result, and perhaps its encoded `DriverCounts`.
    pub(crate) results: TypedResults,
    pub(crate) rows_read: u64,
}

/// An answer that is being encoded.
#[derive(Default)]
pub(crate) struct AnswerWriter {
    bytes: Vec<u8>,
    statements: usize,
    is_too_large: bool,
}

impl AnswerWriter {
    /// Adds a statement that has run alone.
    pub(crate) fn push(&mut self, results: &[SqlResult], rows_read: u64) {
        if self.has_room_for(results) {
            self.append(results.to_vec(), rows_read);
        }
    }

    /// Adds statements that have run together.
    pub(crate) fn push_steps(&mut self, results: &[SqlResult], counts: &[DriverCounts]) {
        if self.has_room_for(results) {
            for (result, counts) in results.iter().zip(counts) {
                self.append(vec![result.clone(), counts.encode()], counts.rows_read);
            }
        }
    }

    fn has_room_for(&mut self, results: &[SqlResult]) -> bool {
        self.is_too_large |= self.bytes.len() + results.iter().map(SqlResult::bytes).sum::<usize>() > MAX_KEPT_ANSWER;
        !self.is_too_large
    }

    fn append(&mut self, results: Vec<SqlResult>, rows_read: u64) {
        let statement = StoredStatement { results: TypedResults(results), rows_read };
        match postcard::serialize_with_flavor(&statement, std::mem::take(&mut self.bytes)) {
            Ok(bytes) => self.bytes = bytes,
            Err(_) => self.is_too_large = true,
        }
        self.statements += 1;
    }

    /// The answer, if it has this many statements and is small enough.
    pub(crate) fn finish(self, statements: usize) -> Option<Bytes> {
        (self.statements == statements && !self.is_too_large).then(|| self.bytes.into())
    }
}

/// The statements of a stored answer; `None` if it is invalid.
pub(crate) fn decode_answer(mut bytes: &[u8]) -> Option<Vec<StoredStatement>> {
    let mut statements = Vec::new();
    while !bytes.is_empty() {
        let (statement, rest) = postcard::take_from_bytes(bytes).ok()?;
        statements.push(statement);
        bytes = rest;
    }
    Some(statements)
}

impl Claim {
    /// Adds the claim to a script. `outcomes` has the results of each of its choices, or else its only ones. A batch has `counts`.
    pub(crate) fn add_to(
        &self,
        mut write: Write,
        outcomes: &[Vec<SqlResult>],
        counts: &[DriverCounts],
        rows_read: u64,
    ) -> Write {
        let encode = |results: &Vec<SqlResult>| {
            let mut answer = AnswerWriter::default();
            match counts {
                [] => answer.push(results, rows_read),
                counts => answer.push_steps(results, counts),
            }
            answer.finish(counts.len().max(1))
        };
        let mut answers: Vec<Bytes> = match &self.answer {
            KeptAnswer::None => Vec::new(),
            KeptAnswer::OwnResults => outcomes.iter().map_while(encode).collect(),
            KeptAnswer::Given(answer) => vec![answer.clone()],
        };
        // A queue of large rows offers only its first one.
        if let Write::TakeNext { script, .. } | Write::CheckedScript { script, .. } = &mut write
            && answers.iter().map(Bytes::len).sum::<usize>() > MAX_KEPT_ANSWER
        {
            script.choices.truncate(1);
            answers.truncate(1);
        }
        write.with_guard(Guard::Attempt { key: self.key, answers })
    }
}
