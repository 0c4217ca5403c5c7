//! LIKE and GLOB that end with their request. Matching may take the product of both lengths.

use std::iter::Peekable;
use std::ops::RangeInclusive;
use std::str::Chars;
use std::sync::Arc;

use rusqlite::functions::Context;
use rusqlite::{Connection, Error, Result};

use super::builtins::{Builtins, PURE, until_nul};
use crate::limits::PATTERN;
use crate::text::any_text;
use ddb_model::SqlParams;

pub(super) const NAMES: [&str; 2] = ["like", "glob"];

/// With this many bytes from the first wildcard on, SQLite matches the longest value within a second or so.
const MAX_QUICK_BYTES: usize = 24;

/// The number of failed attempts between two checks whether the request has ended.
const CHECK_INTERVAL: u32 = 4_096;

/// Whether SQLite's own matching may take long for this pattern.
pub(super) fn is_slow(pattern: &str) -> bool {
    pattern.find(['%', '*']).is_some_and(|first| pattern.len() - first > MAX_QUICK_BYTES)
}

/// Whether any parameter would be a slow pattern.
pub(crate) fn has_slow_pattern(params: &SqlParams) -> bool {
    any_text(params, is_slow)
}

/// A part of a pattern.
enum Element {
    AnyText,
    AnyCharacter,
    Exact(char),
    IgnoringCase(char),
    Class { ranges: Vec<RangeInclusive<char>>, negated: bool },
}

impl Element {
    fn accepts(&self, character: char) -> bool {
        match self {
            Element::AnyText | Element::AnyCharacter => true,
            Element::Exact(own) => *own == character,
            Element::IgnoringCase(own) => own.eq_ignore_ascii_case(&character),
            Element::Class { ranges, negated } => ranges.iter().any(|range| range.contains(&character)) != *negated,
        }
    }
}

/// Registers a function of `NAMES`.
pub(super) fn register(connection: &Connection, name: &str, builtins: &Arc<Builtins>) -> Result<()> {
    let is_like = name == "like";
    for arity in 2..=2 + i32::from(is_like) {
        let builtins = builtins.clone();
        connection.create_scalar_function(name, arity, PURE, move |context| call(is_like, context, &builtins))?;
    }
    Ok(())
}

fn call(is_like: bool, context: &Context<'_>, builtins: &Builtins) -> Result<Option<bool>> {
    let argument = |at: usize| builtins.text(context.get_raw(at));
    let (pattern, mut escape) = (argument(0)?, None);
    if pattern.as_ref().is_some_and(|pattern| pattern.len() > PATTERN as usize) {
        return Err(Error::UserFunctionError(format!("a LIKE or GLOB pattern has {PATTERN} bytes at most").into()));
    }
    if context.len() == 3 {
        let Some(text) = argument(2)? else { return Ok(None) };
        let character = String::from_utf8_lossy(until_nul(&text)).parse::<char>();
        escape = Some(character.map_err(|_| Error::UserFunctionError("ESCAPE takes one character".into()))?);
    }
    let (Some(pattern), Some(text)) = (pattern, argument(1)?) else { return Ok(None) };
    let pattern = String::from_utf8_lossy(until_nul(&pattern));
    // A pattern that breaks off matches nothing.
    let Some(elements) = parse(&pattern, is_like, escape) else { return Ok(Some(false)) };
    is_match(&elements, &String::from_utf8_lossy(until_nul(&text)), builtins).map(Some)
}

fn parse(pattern: &str, is_like: bool, escape: Option<char>) -> Option<Vec<Element>> {
    let (mut elements, mut rest) = (Vec::with_capacity(pattern.len()), pattern.chars().peekable());
    while let Some(character) = rest.next() {
        elements.push(match (is_like, character) {
            _ if Some(character) == escape => Element::IgnoringCase(rest.next()?),
            (true, '%') | (false, '*') => Element::AnyText,
            (true, '_') | (false, '?') => Element::AnyCharacter,
            (false, '[') => parse_class(&mut rest)?,
            (true, _) => Element::IgnoringCase(character),
            (false, _) => Element::Exact(character),
        });
    }
    Some(elements)
}

/// Parses what follows `[`.
fn parse_class(rest: &mut Peekable<Chars<'_>>) -> Option<Element> {
    let negated = rest.next_if_eq(&'^').is_some();
    let mut ranges: Vec<_> = rest.next_if_eq(&']').map(|bracket| bracket..=bracket).into_iter().collect();
    let mut lower = None;
    loop {
        match (rest.next()?, lower.take()) {
            (']', _) => return Some(Element::Class { ranges, negated }),
            ('-', Some(lower)) if rest.peek() != Some(&']') => ranges.push(lower..=rest.next()?),
            (character, _) => {
                ranges.push(character..=character);
                lower = Some(character);
            }
        }
    }
}

fn is_match(mut elements: &[Element], text: &str, builtins: &Builtins) -> Result<bool> {
    // After a mismatch, only the last wildcard has to take one more character.
    let (mut rest, mut after_wildcard, mut attempts) = (text.chars(), None, 0_u32);
    loop {
        match elements {
            [Element::AnyText] => return Ok(true),
            [] if rest.as_str().is_empty() => return Ok(true),
            [Element::AnyText, later @ ..] => (elements, after_wildcard) = (later, Some((later, rest.clone()))),
            [first, later @ ..] if rest.next().is_some_and(|character| first.accepts(character)) => elements = later,
            _ => {
                let Some((later, start)) = &mut after_wildcard else { return Ok(false) };
                if start.next().is_none() {
                    return Ok(false);
                }
                (elements, rest, attempts) = (later, start.clone(), attempts + 1);
                if attempts.is_multiple_of(CHECK_INTERVAL) {
                    builtins.check_cancelled()?;
                }
            }
        }
    }
}
