//! Functions that search one text for another, or for its characters, in linear time.

use std::collections::BTreeSet;
use std::sync::Arc;

use memchr::memmem;
use rusqlite::functions::Context;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, Result, ffi};

use super::builtins::{Builtins, Output, PURE, until_nul};
use crate::errors::stopped;
use crate::limits::LENGTH;

pub(super) const NAMES: [&str; 6] = ["instr", "replace", "trim", "ltrim", "rtrim", "unhex"];

/// Registers a function of `NAMES`. Those with a single argument stay SQLite's.
pub(super) fn register(connection: &Connection, name: &'static str, builtins: Arc<Builtins>) -> Result<()> {
    let arity = if name == "replace" { 3 } else { 2 };
    connection.create_scalar_function(name, arity, PURE, move |context| call(name, context, &builtins))
}

fn call(name: &str, context: &Context<'_>, builtins: &Builtins) -> Result<Output> {
    let argument = |at: usize| builtins.text(context.get_raw(at));
    let (Some(text), Some(other)) = (argument(0)?, argument(1)?) else { return Ok(Output::Null) };
    Ok(match name {
        "instr" => {
            let counts_bytes = (0..2).all(|at| matches!(context.get_raw(at), ValueRef::Blob(_)));
            let count = |end: usize| if counts_bytes { end } else { characters(&text[..end]).count() };
            Output::Integer(memmem::find(&text, &other).map_or(0, |start| count(start) as i64 + 1))
        }
        "replace" if until_nul(&other).is_empty() => Output::Text(text.into_owned()),
        "replace" => match argument(2)? {
            Some(replacement) => Output::Text(replace(&text, &other, &replacement)?),
            None => Output::Null,
        },
        "unhex" => unhex(until_nul(&text), &character_set(&other)).map_or(Output::Null, Output::Blob),
        _ => {
            let set = character_set(until_nul(&other));
            let is_trimmed = |character: &&[u8]| set.contains(&code(character));
            let leading = characters(&text).take_while(|character| name != "rtrim" && is_trimmed(character));
            let rest = &text[leading.map(<[u8]>::len).sum()..];
            let trailing = characters(rest).rev().take_while(|character| name != "ltrim" && is_trimmed(character));
            Output::Text(rest[..rest.len() - trailing.map(<[u8]>::len).sum::<usize>()].into())
        }
    })
}

/// The bytes of each character.
pub(super) fn characters(text: &[u8]) -> impl DoubleEndedIterator<Item = &[u8]> {
    text.chunk_by(|byte, next| !byte.is_ascii() && next & 0xc0 == 0x80)
}

/// A number that identifies a character.
fn code(character: &[u8]) -> u32 {
    character.iter().fold(0, |code, byte| code << 8 | u32::from(*byte))
}

fn character_set(text: &[u8]) -> BTreeSet<u32> {
    let mut set = BTreeSet::new();
    // Unlike `collect`, this holds no copy of repeated characters.
    set.extend(characters(text).map(code));
    set
}

fn replace(text: &[u8], pattern: &[u8], replacement: &[u8]) -> Result<Vec<u8>> {
    let (mut result, mut copied) = (Vec::with_capacity(text.len()), 0);
    for start in memmem::find_iter(text, pattern) {
        result.extend_from_slice(&text[copied..start]);
        if result.len() + replacement.len() > LENGTH as usize {
            return Err(stopped(ffi::SQLITE_TOOBIG));
        }
        result.extend_from_slice(replacement);
        copied = start + pattern.len();
    }
    result.extend_from_slice(&text[copied..]);
    Ok(result)
}

/// Decodes pairs of hexadecimal digits, between which there may be `separators`.
fn unhex(text: &[u8], separators: &BTreeSet<u32>) -> Option<Vec<u8>> {
    let digit = |character: &[u8]| char::from(character[0]).to_digit(16);
    let (mut bytes, mut rest) = (Vec::new(), characters(text));
    while let Some(character) = rest.next() {
        match digit(character) {
            Some(high) => bytes.push((high << 4 | digit(rest.next()?)?) as u8),
            None if separators.contains(&code(character)) => {}
            None => return None,
        }
    }
    Some(bytes)
}
