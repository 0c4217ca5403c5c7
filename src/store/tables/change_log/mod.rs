//! Records what each write changes, and trims that history.

mod change_record;
pub(crate) mod history;
mod record_layout;
mod recorder;

pub(crate) use change_record::{Head, Logged, LoggedRow, Record, TableChange, take};
pub(crate) use recorder::{CHUNK_BYTES, Mark, Recorder, add_to_checksum, max_record_bytes};
