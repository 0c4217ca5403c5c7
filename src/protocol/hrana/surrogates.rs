//! Lone surrogates, which JavaScript and Python send for a text that was cut within a character.

use std::borrow::Cow;

/// The length of an escape such as `\ud83d`.
const ESCAPE: usize = 6;

/// Replaces each lone surrogate in a JSON text by U+FFFD, as libSQL does on a file.
pub(super) fn replace_lone_surrogates(json: &[u8]) -> Cow<'_, [u8]> {
    let code_unit = |at: usize| {
        let digits = json.get(at..at + ESCAPE)?.strip_prefix(br"\u")?;
        u16::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok()
    };
    let (mut replaced, mut at) = (Cow::Borrowed(json), 0);
    while let Some(distance) = json.get(at..).and_then(|rest| memchr::memchr(b'\\', rest)) {
        at += distance;
        match code_unit(at) {
            Some(0xd800..0xdc00) if matches!(code_unit(at + ESCAPE), Some(0xdc00..0xe000)) => at += ESCAPE,
            Some(0xd800..0xe000) => replaced.to_mut()[at..at + ESCAPE].copy_from_slice(br"\ufffd"),
            _ => {}
        }
        at += 2;
    }
    replaced
}

#[test]
fn only_lone_surrogates_are_replaced() {
    let json = br#""\ud83d\ud83d\ude00\uDE00 \\ud83d \u00e9\ud83d""#;
    let text: String = serde_json::from_slice(&replace_lone_surrogates(json)).unwrap();
    assert_eq!(text, "\u{fffd}😀\u{fffd} \\ud83d é\u{fffd}");
}
