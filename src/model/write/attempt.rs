//! The key under which a proxy sends a driver's request, so that it can repeat the request after the loss of a node.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::{Code, Failure};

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
