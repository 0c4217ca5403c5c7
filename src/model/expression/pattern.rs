//! Matches texts with the patterns of `LIKE` and `GLOB`, without recursion.

use std::str::Chars;

use super::error::{Budget, Result};
use super::operand::until_nul;

/// Whether a text matches a pattern of `LIKE`, which ignores the case of ASCII letters.
pub(super) fn like(text: &str, pattern: &str, escape: Option<char>, budget: &mut Budget) -> Result<bool> {
    let (mut text, mut pattern) = (text.chars(), pattern.chars());
    // Where to try again, if what follows the last `%` does not match here.
    let mut retry = None;
    loop {
        budget.spend(1)?;
        let is_same = |wanted: Option<char>, own: Option<char>| {
            wanted.zip(own).is_some_and(|(wanted, own)| wanted.eq_ignore_ascii_case(&own))
        };
        let matches = match pattern.next() {
            None if text.as_str().is_empty() => return Ok(true),
            None => false,
            wanted if wanted == escape => is_same(pattern.next(), text.next()),
            Some('%') => {
                retry = Some((text.clone(), pattern.clone()));
                true
            }
            Some('_') => text.next().is_some(),
            wanted => is_same(wanted, text.next()),
        };
        if !matches {
            let Some((from, rest)) = &mut retry else { return Ok(false) };
            if from.next().is_none() {
                return Ok(false);
            }
            (text, pattern) = (from.clone(), rest.clone());
        }
    }
}

/// Whether a text matches a pattern of `GLOB`.
pub(super) fn glob(text: &str, pattern: &str, budget: &mut Budget) -> Result<bool> {
    let (mut text, mut pattern) = (until_nul(text).chars(), until_nul(pattern).chars());
    // Where to try again, if what follows the last `*` does not match here.
    let mut retry = None;
    loop {
        let unread = pattern.as_str().len();
        let matches = match pattern.next() {
            None if text.as_str().is_empty() => return Ok(true),
            None => false,
            Some('*') => {
                retry = Some((text.clone(), pattern.clone()));
                true
            }
            Some('?') => text.next().is_some(),
            Some('[') => text.next().and_then(|own| is_in_class(own, &mut pattern)) == Some(true),
            wanted => wanted == text.next(),
        };
        budget.spend((unread - pattern.as_str().len()).max(1))?;
        if !matches {
            let Some((from, rest)) = &mut retry else { return Ok(false) };
            if from.next().is_none() {
                return Ok(false);
            }
            (text, pattern) = (from.clone(), rest.clone());
        }
    }
}

/// Reads a character class after its `[`, and tests a character. `None` if the class is not closed.
fn is_in_class(character: char, pattern: &mut Chars<'_>) -> Option<bool> {
    let mut accept = |sign: char| pattern.as_str().starts_with(sign) && pattern.next().is_some();
    let is_negated = accept('^');
    let (mut is_listed, mut range_start) = (accept(']') && character == ']', None);
    loop {
        match (pattern.next()?, range_start.take()) {
            (']', _) => return Some(is_listed != is_negated),
            ('-', Some(start)) if !pattern.as_str().starts_with(']') => {
                is_listed |= (start..=pattern.next()?).contains(&character);
            }
            (member, _) => {
                is_listed |= member == character;
                range_start = Some(member);
            }
        }
    }
}
