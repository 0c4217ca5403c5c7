//! What all requests have: their options, route, output and warnings, and their share of threads and memory.

mod answer_limits;
mod blocking;
mod claim;
mod output;
mod request_options;
mod route;
mod slots;
mod time_slice;
mod transacted;
mod warnings;

pub use output::{ByteStream, Payload, Revisioned};
pub use request_options::RequestOptions;
pub use route::Destination;

pub(crate) use answer_limits::{AnswerLimits, ReservedMemory, admit_list};
pub(crate) use blocking::{
    blocking, blocking_in, blocking_trial, check_deadline, read_error, store_failure, timed_out,
};
pub(crate) use claim::{AnswerWriter, Claim, KeptAnswer, StoredStatement, decode_answer};
pub(crate) use output::CHUNK_BYTES;
pub(crate) use route::{Route, redirect_to};
pub(crate) use slots::Slots;
pub(crate) use time_slice::{TimeSlice, run_slice};
pub(crate) use transacted::{targets, transacted};
pub(crate) use warnings::{already_expired, expires_at_once, history_lost};

#[cfg(test)]
pub(crate) use time_slice::INLINE_LIMIT;
