//! Tokens: `ddb_` and 49 letters and digits, the last six of which are a checksum, so that scanners can find leaked
//! tokens.

use ring::{digest, hmac};

use ddb_model::TokenDigest;

const PREFIX: &str = "ddb_";
/// The number of characters of the secret, and of its checksum.
const SECRET: usize = 43;
const CHECKSUM: usize = 6;

const DIGITS: &[u8; 62] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

/// A token with 256 random bits.
pub fn new_token(mut secret: [u8; 32]) -> String {
    let mut token = String::from(PREFIX);
    for _ in 0..SECRET {
        // Long division of the whole number.
        let rest = secret.iter_mut().fold(0_u32, |rest, byte| {
            let value = rest << 8 | u32::from(*byte);
            *byte = (value / 62) as u8;
            value % 62
        });
        token.push(char::from(DIGITS[rest as usize]));
    }
    let end = checksum(&token);
    token + &end
}

fn checksum(text: &str) -> String {
    let mut rest = crc32fast::hash(text.as_bytes()) as usize;
    (0..CHECKSUM)
        .map(|_| {
            let digit = char::from(DIGITS[rest % 62]);
            rest /= 62;
            digit
        })
        .collect()
}

/// Whether a text looks like one of our tokens but has a missing or wrong character.
pub fn is_mistyped(token: &str) -> bool {
    let Some(rest) = token.strip_prefix(PREFIX) else { return false };
    let whole = rest.len() == SECRET + CHECKSUM && rest.bytes().all(|byte| byte.is_ascii_alphanumeric());
    !whole || token[PREFIX.len() + SECRET..] != checksum(&token[..PREFIX.len() + SECRET])
}

/// The digest by which a token is stored and found.
pub fn digest_of(token: &str) -> TokenDigest {
    sha256(&[token.as_bytes()])
}

/// SHA-256 of some texts. Each text except the last is preceded by its length.
pub fn sha256(parts: &[&[u8]]) -> [u8; 32] {
    let mut context = digest::Context::new(&digest::SHA256);
    if let [before @ .., last] = parts {
        for part in before {
            context.update(&(part.len() as u64).to_le_bytes());
            context.update(part);
        }
        context.update(last);
    }
    let mut hash = [0; 32];
    hash.copy_from_slice(context.finish().as_ref());
    hash
}

/// A key for `tag`, which only this process has.
pub fn hmac_key(secret: [u8; 32]) -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, &secret)
}

/// A tag with which something can be recognised without being stored: HMAC-SHA-256.
pub fn tag(key: &hmac::Key, parts: &[&[u8]]) -> [u8; 32] {
    let mut tag = [0; 32];
    tag.copy_from_slice(hmac::sign(key, &sha256(parts)).as_ref());
    tag
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_has_its_form_and_a_slip_shows() {
        for secret in [[0; 32], [255; 32], [7; 32]] {
            let token = new_token(secret);
            assert!(token.len() == 53 && token.starts_with("ddb_") && !is_mistyped(&token), "{token}");
            let mut other = token.clone().into_bytes();
            other[20] = if other[20] == b'a' { b'b' } else { b'a' };
            assert!(is_mistyped(&String::from_utf8(other).unwrap()) && is_mistyped(&token[..52]));
        }
        assert_ne!(new_token([1; 32]), new_token([2; 32]));
        // Tokens created by others are not checked.
        assert!(!is_mistyped("my-secret"));
    }

    #[test]
    fn a_digest_is_the_sha256_that_other_programs_make() {
        let hex: String = digest_of("abc").iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
        assert_ne!(sha256(&[b"a", b"bc"]), sha256(&[b"ab", b"c"]));
    }
}
