//! UUIDs as applications store them. Replicas apply this rule, so it never changes. Since edition 6.

/// The texts that a UUID may be stored as, with and without dashes; `None` if the word is no UUID. A word with dashes is
/// surely a UUID, and so its spellings in lower case follow.
pub fn uuid_spellings(word: &str) -> Option<Vec<String>> {
    if !matches!(word.len(), 32 | 36) {
        return None;
    }
    let digits = word.replace('-', "");
    if digits.len() != 32 || !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        return None;
    }
    let dashed = [&digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &digits[20..]].join("-");
    let lower_case = [digits.to_ascii_lowercase(), dashed.to_ascii_lowercase()];
    let has_capitals = word == dashed && word != lower_case[1];
    let mut spellings = vec![digits, dashed];
    if has_capitals {
        spellings.extend(lower_case);
    }
    spellings.iter().any(|spelling| spelling == word).then_some(spellings)
}
