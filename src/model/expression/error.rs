//! Why an evaluation fails, and the budget that bounds its work.

/// The most bytes that the operators of an expression may read, and the most steps of its patterns.
const MAX_WORK: usize = 32 << 20;

/// Why an expression has no value for a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EvaluationError {
    /// The budget ran out.
    TooMuchWork,
    /// A function got an argument for which SQLite raises an error. Replicas may store the cause, so it never changes.
    Invalid(&'static str),
}

impl EvaluationError {
    /// The cause, such as `malformed JSON`; `None` for too much work.
    pub(crate) fn invalid(&self) -> Option<&'static str> {
        match self {
            EvaluationError::TooMuchWork => None,
            EvaluationError::Invalid(cause) => Some(cause),
        }
    }
}

pub(super) type Result<T> = std::result::Result<T, EvaluationError>;

/// The work that is left.
pub(super) struct Budget(usize);

impl Budget {
    pub(super) fn new() -> Budget {
        Budget(MAX_WORK)
    }

    pub(super) fn spend(&mut self, work: usize) -> Result<()> {
        self.0 = self.0.checked_sub(work).ok_or(EvaluationError::TooMuchWork)?;
        Ok(())
    }
}
