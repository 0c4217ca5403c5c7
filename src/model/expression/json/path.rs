//! Finds values in minified JSON. A position in a document is the text from there to its end.

use std::borrow::Cow;

use crate::expression::error::{Budget, EvaluationError, Result};

const BAD_PATH: EvaluationError = EvaluationError::Invalid("bad JSON path");

/// The value at a path. As in SQLite, the path is checked only up to the first step that finds nothing.
pub(super) fn find<'j>(mut json: &'j str, path: &str, budget: &mut Budget) -> Result<Option<&'j str>> {
    let mut path = path.strip_prefix('$').ok_or(BAD_PATH)?;
    while !path.is_empty() {
        let child = if let Some(step) = path.strip_prefix('.') {
            let key;
            (key, path) = split_key(step).ok_or(BAD_PATH)?;
            member(json, &key, budget)?
        } else {
            path = path.strip_prefix('[').ok_or(BAD_PATH)?;
            element(json, &mut path, budget)?
        };
        let Some(child) = child else { return Ok(None) };
        json = child;
    }
    next_value(&mut json, budget)
}

/// The key at the start of a path, and the rest.
fn split_key(path: &str) -> Option<(Cow<'_, str>, &str)> {
    if path.starts_with('"') {
        let end = closing_quote(path.as_bytes())?;
        return Some((unescape(&path[1..end]), &path[end + 1..]));
    }
    let (key, rest) = path.split_at(path.find(['.', '[']).unwrap_or(path.len()));
    (!key.is_empty()).then_some((key.into(), rest))
}

/// The position of an object's first value with this key.
fn member<'j>(json: &'j str, key: &str, budget: &mut Budget) -> Result<Option<&'j str>> {
    let Some(mut rest) = json.strip_prefix('{') else { return Ok(None) };
    while let Some(quoted) = next_value(&mut rest, budget)? {
        if unescape(&quoted[1..quoted.len() - 1]) == key {
            return Ok(Some(rest));
        }
        next_value(&mut rest, budget)?;
    }
    Ok(None)
}

/// Reads `N]`, `#]` or `#-N]` from a path, and gives the position of that element of an array.
fn element<'j>(json: &'j str, path: &mut &str, budget: &mut Budget) -> Result<Option<&'j str>> {
    let Some(mut rest) = json.strip_prefix('[') else { return Ok(None) };
    if path.starts_with("#]") {
        return Ok(None);
    }
    let from_end = path.strip_prefix("#-");
    let step = from_end.unwrap_or(path);
    let (digits, after) = step.split_at(step.bytes().take_while(u8::is_ascii_digit).count());
    if digits.is_empty() {
        return Err(BAD_PATH);
    }
    let number = digits.parse().unwrap_or(usize::MAX);
    let index = if from_end.is_some() { array_length(json, budget)?.checked_sub(number) } else { Some(number) };
    let Some(mut index) = index else { return Ok(None) };
    *path = after.strip_prefix(']').ok_or(BAD_PATH)?;
    while index > 0 && next_value(&mut rest, budget)?.is_some() {
        index -= 1;
    }
    Ok((!rest.starts_with(']')).then_some(rest))
}

/// The number of elements of an array; 0 for other values.
pub(super) fn array_length(json: &str, budget: &mut Budget) -> Result<usize> {
    let (mut rest, mut length) = (json.strip_prefix('[').unwrap_or_default(), 0);
    while next_value(&mut rest, budget)?.is_some() {
        length += 1;
    }
    Ok(length)
}

/// Reads a value or a key, and skips the separator after it. `None` at the end of an array or object.
fn next_value<'j>(json: &mut &'j str, budget: &mut Budget) -> Result<Option<&'j str>> {
    let (bytes, mut end, mut depth) = (json.as_bytes(), 0, 0);
    while let Some(byte) = bytes.get(end) {
        match byte {
            b',' | b':' | b']' | b'}' if depth == 0 => break,
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth -= 1,
            b'"' => end += closing_quote(&bytes[end..]).unwrap_or_default(),
            _ => {}
        }
        end += 1;
    }
    budget.spend(end)?;
    let (value, rest) = json.split_at(end);
    *json = rest.strip_prefix([',', ':']).unwrap_or(rest);
    Ok((end > 0).then_some(value))
}

/// The offset of the quote that closes the string at the start of `bytes`.
fn closing_quote(bytes: &[u8]) -> Option<usize> {
    let mut at = 1;
    loop {
        at += match bytes.get(at)? {
            b'"' => return Some(at),
            b'\\' => 2,
            _ => 1,
        };
    }
}

/// Decodes the contents of a string. An unknown escape or an unpaired surrogate becomes U+FFFD.
pub(super) fn unescape(mut text: &str) -> Cow<'_, str> {
    if !text.contains('\\') {
        return text.into();
    }
    let mut units: Vec<u16> = Vec::new();
    while let Some((plain, escape)) = text.split_once('\\') {
        let code = |end: usize| Some((u16::from_str_radix(escape.get(1..end)?, 16).ok()?, end));
        let decoded = match escape.bytes().next() {
            Some(b'u') => code(5),
            Some(b'x') => code(3),
            letter => {
                let at = b"\"'/\\0bfnrtv".iter().position(|known| Some(*known) == letter);
                at.map(|at| (b"\"'/\\\0\x08\x0c\n\r\t\x0b"[at].into(), 1))
            }
        };
        let (unit, length) = decoded.unwrap_or((0xFFFD, 0));
        units.extend(plain.encode_utf16().chain([unit]));
        text = &escape[length..];
    }
    (String::from_utf16_lossy(&units) + text).into()
}
