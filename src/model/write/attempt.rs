//! The key under which a proxy sends a driver's request, so that it can repeat the request after the loss of a node.
//!
//! The commits of the first attempt *claim* the key, and the repetition *fences* it. Whichever is applied first decides.

use std::fmt;
use std::str::FromStr;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{Code, Failure, Guard, Write};

/// The store keeps the key of a commit or an attempt for ten minutes; the rest is for clocks that differ.
pub const KEY_LIFETIME_MS: u64 = 9 * 60_000;

const TIME_DIGITS: usize = 12;
const SECRET_DIGITS: usize = 16;

/// Names the first attempt of a request. As text it has 28 hexadecimal digits, and sorts by its time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttemptKey {
    at_ms: u64,
    secret: u64,
}

impl AttemptKey {
    /// A key with the cluster's time, in milliseconds since 1970, and a random number.
    pub fn new(now_ms: u64, secret: u64) -> AttemptKey {
        AttemptKey { at_ms: now_ms.min((1 << (4 * TIME_DIGITS)) - 1), secret }
    }

    /// Its time.
    pub fn at_ms(self) -> u64 {
        self.at_ms
    }

    /// Its random number.
    pub fn secret(self) -> u64 {
        self.secret
    }
}

/// What a fence has found under the key of an attempt. Of the results in several shards, the greatest counts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum FenceResult {
    /// The attempt has committed nothing, and never will.
    Won,
    /// The attempt has committed, or another repetition has come first.
    Lost,
    /// The attempt has committed, with this answer.
    Answered(Bytes),
}

impl Write {
    /// The key of the attempt that it claims, and the answers to store there.
    pub fn claimed_attempt(&self) -> Option<(AttemptKey, &[Bytes])> {
        let Write::CheckedScript { guards, .. } = self else { return None };
        guards.iter().find_map(|guard| match guard {
            Guard::Attempt { key, answers } => Some((*key, &answers[..])),
            _ => None,
        })
    }

    /// The same script with one more guard. Any other write stays as it is.
    #[must_use]
    pub fn with_guard(self, guard: Guard) -> Write {
        let (script, filters, reads, mut guards) = match self {
            Write::Script(script) => (script, Vec::new(), Vec::new(), Vec::new()),
            Write::TakeNext { script, filters } => (script, filters, Vec::new(), Vec::new()),
            Write::CheckedScript { script, filters, reads, guards } => (script, filters, reads, guards),
            write => return write,
        };
        guards.push(guard);
        Write::CheckedScript { script, filters, reads, guards }
    }
}

impl fmt::Display for AttemptKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:0TIME_DIGITS$x}{:0SECRET_DIGITS$x}", self.at_ms, self.secret)
    }
}

impl FromStr for AttemptKey {
    type Err = Failure;

    fn from_str(text: &str) -> Result<AttemptKey, Failure> {
        let parse = || {
            let is_digit = |byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
            if text.len() != TIME_DIGITS + SECRET_DIGITS || !text.bytes().all(is_digit) {
                return None;
            }
            let (time, secret) = text.split_at(TIME_DIGITS);
            Some(AttemptKey {
                at_ms: u64::from_str_radix(time, 16).ok()?,
                secret: u64::from_str_radix(secret, 16).ok()?,
            })
        };
        parse().ok_or_else(|| {
            Failure::new(Code::BadRequest, "invalid attempt key")
                .hint("write 12 hexadecimal digits for the time in milliseconds, and 16 random ones, in lower case")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_is_its_time_and_then_its_secret() {
        let key = AttemptKey::new(0x1a2_b3c4_d5e6, 0xff);
        assert_eq!(key.to_string(), "01a2b3c4d5e600000000000000ff");
        assert_eq!(key.to_string().parse(), Ok(key));
    }

    #[test]
    fn key_has_one_spelling() {
        for text in ["", "01a2b3c4d5e6ff", "01A2B3C4D5E600000000000000FF", "+1a2b3c4d5e600000000000000ff"] {
            assert_eq!(text.parse::<AttemptKey>().map_err(|failure| failure.code), Err(Code::BadRequest), "{text}");
        }
    }
}
