//! The cluster's time, with which keys begin. The nodes refuse a key that is too old or too new, so it is taken from the
//! `Date` of their answers, and this machine's wall clock may be wrong or may jump.

use std::time::UNIX_EPOCH;

use hyper::header::HeaderValue;
use rustix::time::{ClockId, clock_gettime};

/// A monotonic clock that goes on while the machine sleeps.
#[cfg(target_os = "linux")]
const LOCAL_CLOCK: ClockId = ClockId::Boottime;
#[cfg(not(target_os = "linux"))]
const LOCAL_CLOCK: ClockId = ClockId::Monotonic;

#[derive(Default)]
pub(super) struct Clock {
    /// The last `Date`, which is parsed only when it changes.
    date: Vec<u8>,
    offset_ms: i64,
}

impl Clock {
    pub(super) fn is_set(&self) -> bool {
        !self.date.is_empty()
    }

    pub(super) fn set(&mut self, date: &HeaderValue) {
        if self.date != date.as_bytes()
            && let Some(time) = date.to_str().ok().and_then(|text| httpdate::parse_http_date(text).ok())
            && let Ok(time) = time.duration_since(UNIX_EPOCH)
        {
            *self = Clock { date: date.as_bytes().into(), offset_ms: time.as_millis() as i64 - local_ms() };
        }
    }

    /// Milliseconds since 1970.
    pub(super) fn now_ms(&self) -> u64 {
        (local_ms() + self.offset_ms).max(0) as u64
    }
}

fn local_ms() -> i64 {
    let now = clock_gettime(LOCAL_CLOCK);
    now.tv_sec * 1_000 + now.tv_nsec / 1_000_000
}
