//! The functions on texts, blobs and numbers, and the casts.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::error::{Budget, Result};
use super::float_text::FloatText;
use super::operand::{Operand, is_space, until_nul};
use super::tree::{Affinity, Function, Operator, Rule};
use super::{datetime, json};

/// The result of a function; `None` for null.
pub(super) fn call<'v>(
    function: Function,
    arguments: &[Operand<'v>],
    floats: FloatText,
    budget: &mut Budget,
) -> Result<Option<Operand<'v>>> {
    match (function, arguments) {
        (Function::Replace, [text, from, to]) => replace(text, from, to, floats, budget),
        (Function::JsonExtract | Function::JsonType | Function::JsonArrayLength, [document, paths @ ..]) => {
            json::call(function, document, paths, floats, budget)
        }
        (Function::Date | Function::DateTime | Function::UnixEpoch, [time]) => datetime::call(function, time, floats),
        _ => Ok(call_infallible(function, arguments, floats)),
    }
}

fn call_infallible<'v>(function: Function, arguments: &[Operand<'v>], floats: FloatText) -> Option<Operand<'v>> {
    let first = arguments.first()?;
    let order =
        |one: &Operand<'v>, other, collation| one.compare(other, Rule { affinity: Affinity::None, collation }, floats);
    Some(match (function, first) {
        (Function::Coalesce, _) => arguments.iter().find(|argument| **argument != Operand::Null)?.clone(),
        (Function::Length, Operand::Blob(bytes)) => Operand::Int(bytes.len() as i64),
        (Function::Length, _) => Operand::Int(first.text(floats)?.chars().take_while(|c| *c != '\0').count() as i64),
        (Function::Lower, _) => Operand::Text(first.text(floats)?.to_ascii_lowercase().into()),
        (Function::Upper, _) => Operand::Text(first.text(floats)?.to_ascii_uppercase().into()),
        (Function::Trim, _) => {
            let trimmed: BTreeSet<char> =
                arguments.get(1).map_or(Some(" ".into()), |characters| characters.text(floats))?.chars().collect();
            Operand::Text(first.text(floats)?.trim_matches(|c| trimmed.contains(&c)).to_string().into())
        }
        (Function::Abs, Operand::Int(number)) if *number > i64::MIN => Operand::Int(number.abs()),
        (Function::Abs, Operand::Decimal(number)) => {
            Operand::Decimal(if number.to_float() < 0.0 { number.negated() } else { *number })
        }
        (Function::Abs, _) => Operand::Real(first.float()?.abs()),
        (Function::JsonValid, _) => {
            Operand::Int(serde_json::from_str::<serde::de::IgnoredAny>(&first.text(floats)?).is_ok().into())
        }
        (Function::TypeOf, _) => Operand::Text(type_name(first).into()),
        (Function::Hex, _) => Operand::Text(hex(&first.bytes(floats).unwrap_or_default()).into()),
        (Function::NullIf(collation), _) => {
            order(first, arguments.get(1)?, collation).is_none_or(|order| order.is_ne()).then(|| first.clone())?
        }
        // The remaining functions are null if any argument is.
        _ if arguments.contains(&Operand::Null) => return None,
        (Function::Min(collation) | Function::Max(collation), _) => {
            // Of equal arguments, `min` gives the last and `max` the first.
            let is_max = matches!(function, Function::Max(_));
            let better = |best, next| Some(if order(best, next, collation)?.is_lt() == is_max { next } else { best });
            arguments[1..].iter().try_fold(first, better)?.clone()
        }
        (Function::LeftTrim | Function::RightTrim, _) => {
            let (text, characters) =
                (first.text(floats)?, arguments.get(1).map_or(Some(" ".into()), |characters| characters.text(floats))?);
            let characters: BTreeSet<char> = until_nul(&characters).chars().collect();
            let rest = match function {
                Function::LeftTrim => text.trim_start_matches(|c| characters.contains(&c)),
                _ => text.trim_end_matches(|c| characters.contains(&c)),
            };
            Operand::Text(rest.to_string().into())
        }
        (Function::Instr, _) => Operand::Int(find(first, arguments.get(1)?, floats).map_or(0, |at| at as i64 + 1)),
        (Function::Substr, _) => {
            substring(first, arguments.get(1)?.integer(), arguments.get(2).map_or(i64::MAX, Operand::integer), floats)?
        }
        (Function::Round, _) => Operand::Real(round(first.float()?, arguments.get(1).map_or(0, Operand::integer))?),
        _ => return None,
    })
}

fn type_name(operand: &Operand<'_>) -> &'static str {
    match operand {
        Operand::Null => "null",
        Operand::Int(_) => "integer",
        Operand::Real(_) | Operand::Decimal(_) => "real",
        Operand::Text(_) => "text",
        Operand::Blob(_) => "blob",
    }
}

/// Bytes as hexadecimal digits in upper case.
pub(super) fn hex(bytes: &[u8]) -> String {
    let digit = |nibble: u8| char::from(b"0123456789ABCDEF"[usize::from(nibble)]);
    bytes.iter().flat_map(|byte| [digit(byte >> 4), digit(byte & 15)]).collect()
}

/// The number of characters before the first match, or of bytes if both operands are blobs.
fn find(haystack: &Operand<'_>, needle: &Operand<'_>, floats: FloatText) -> Option<usize> {
    // The standard library has a linear search only for texts.
    let latin1 = |bytes: &[u8]| bytes.iter().copied().map(char::from).collect::<Cow<'_, str>>();
    let (haystack, needle) = match (haystack, needle) {
        (Operand::Blob(haystack), Operand::Blob(needle)) => (latin1(haystack), latin1(needle)),
        _ => (haystack.text(floats)?, needle.text(floats)?),
    };
    Some(haystack[..haystack.find(&*needle)?].chars().count())
}

/// `start` counts from 1, or from the end if it is negative. A negative `count` takes what precedes the start.
fn substring(value: &Operand<'_>, start: i64, count: i64, floats: FloatText) -> Option<Operand<'static>> {
    let range = |length: usize| {
        let from = if start < 0 { start + length as i64 } else { start - 1 };
        let [from, to] = [from, from.saturating_add(count)].map(|at| at.clamp(0, length as i64) as usize);
        from.min(to)..from.max(to)
    };
    if let Operand::Blob(bytes) = value {
        // SQLite gives null for an empty blob.
        return (!bytes.is_empty()).then(|| Operand::Blob(bytes[range(bytes.len())].to_vec().into()));
    }
    let text = value.text(floats)?;
    let range = range(until_nul(&text).chars().count());
    Some(Operand::Text(text.chars().take(range.end).skip(range.start).collect()))
}

fn replace<'v>(
    text: &Operand<'v>,
    from: &Operand<'v>,
    to: &Operand<'v>,
    floats: FloatText,
    budget: &mut Budget,
) -> Result<Option<Operand<'v>>> {
    let Some((text, from)) = text.text(floats).zip(from.text(floats)) else { return Ok(None) };
    if until_nul(&from).is_empty() {
        return Ok(Some(Operand::Text(text)));
    }
    let Some(to) = to.text(floats) else { return Ok(None) };
    // The result can be as long as the product of two lengths, so it is paid for before it is allocated.
    budget.spend(text.matches(&*from).count().saturating_mul(to.len()))?;
    Ok(Some(Operand::Text(text.replace(&*from, &to).into())))
}

/// Rounds the first 18 significant digits to `places` after the point, with halves away from zero.
fn round(number: f64, places: i64) -> Option<f64> {
    if number.abs() > (1_u64 << 52) as f64 {
        return Some(number);
    }
    if places <= 0 {
        return Some((number + 0.5_f64.copysign(number)) as i64 as f64);
    }
    let (places, scientific) = (places.min(30), format!("{:.17e}", number.abs()));
    let (digits, exponent) = scientific.split_once('e')?;
    let Ok(dropped) = u32::try_from(17 - exponent.parse::<i64>().ok()? - places) else { return Some(number) };
    let unit = 10_u64.pow(dropped.min(19));
    let kept = (digits.replace('.', "").parse::<u64>().ok()? + unit / 2) / unit;
    // Adding zero turns -0.0 into 0.0.
    Some(format!("{kept}e-{places}").parse::<f64>().ok()?.copysign(number) + 0.0)
}

/// The result of one of the `CastTo` operators; `None` for null.
pub(super) fn cast<'v>(operator: Operator, value: &Operand<'v>, floats: FloatText) -> Option<Operand<'v>> {
    /// A text such as `1e3` becomes an integer only in this range.
    const INTEGERS: std::ops::Range<f64> = -((1_u64 << 51) as f64)..(1_u64 << 51) as f64;
    let to_number = |value: &Operand<'_>| match operator {
        Operator::CastToInteger => Some(Operand::Int(value.integer())),
        Operator::CastToReal => value.float().map(Operand::Real),
        _ => Some(value.number()),
    };
    match (operator, value) {
        (_, Operand::Null) => None,
        (Operator::CastToText, _) => value.text(floats).map(Operand::Text),
        (Operator::CastToBlob, _) => value.bytes(floats).map(Operand::Blob),
        (_, Operand::Text(_) | Operand::Blob(_)) => {
            match (operator, to_number(&Operand::Text(value.text(floats)?.trim_start_matches(is_space).into()))?) {
                (Operator::CastToNumeric, Operand::Real(number))
                    if number.fract() == 0.0 && INTEGERS.contains(&number) =>
                {
                    Some(Operand::Int(number as i64))
                }
                (_, number) => Some(number),
            }
        }
        _ => to_number(value),
    }
}
