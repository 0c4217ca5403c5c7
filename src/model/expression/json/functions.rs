//! `json_extract`, `json_type`, `json_array_length`, `->` and `->>`. Each gives `None` for null.

use super::jsonb;
use super::minify::minify;
use super::path::{array_length, find, unescape};
use crate::expression::error::{Budget, EvaluationError, Result};
use crate::expression::float_text::FloatText;
use crate::expression::operand::{Operand, until_nul};
use crate::expression::tree::{Function, Operator};

pub(in crate::expression) fn call(
    function: Function,
    document: &Operand<'_>,
    paths: &[Operand<'_>],
    floats: FloatText,
    budget: &mut Budget,
) -> Result<Option<Operand<'static>>> {
    let Some(document) = parse(document, floats)? else { return Ok(None) };
    let mut values = Vec::new();
    for path in paths {
        let Some(path) = path.text(floats) else { return Ok(None) };
        values.push(find(&document, until_nul(&path), budget)?);
    }
    let value = match values[..] {
        [] => &*document,
        [None] => return Ok(None),
        [Some(value)] => value,
        _ => {
            let elements: Vec<&str> = values.iter().map(|value| value.unwrap_or("null")).collect();
            return Ok(Some(Operand::Text(format!("[{}]", elements.join(",")).into())));
        }
    };
    Ok(Some(match function {
        Function::JsonType => Operand::Text(type_name(value).into()),
        Function::JsonArrayLength => Operand::Int(array_length(value, budget)? as i64),
        _ => to_sql(value),
    }))
}

/// The operators take a key or an index as well as a path.
pub(in crate::expression) fn arrow(
    operator: Operator,
    document: &Operand<'_>,
    selector: &Operand<'_>,
    floats: FloatText,
    budget: &mut Budget,
) -> Result<Option<Operand<'static>>> {
    let Some((document, text)) = parse(document, floats)?.zip(selector.text(floats)) else { return Ok(None) };
    let path = match (selector, until_nul(&text)) {
        (Operand::Int(0..), index) => format!("$[{index}]"),
        (Operand::Int(_), index) => format!("$[#{index}]"),
        (_, path) if path.is_empty() || path.starts_with('$') => path.into(),
        (_, steps) if steps.len() > 2 && steps.starts_with('[') && steps.ends_with(']') => format!("${steps}"),
        (_, key) => format!("$.\"{key}\""),
    };
    Ok(find(&document, &path, budget)?.map(|value| match operator {
        Operator::ExtractJson => Operand::Text(value.to_string().into()),
        _ => to_sql(value),
    }))
}

/// The minified text of a document. A blob that is not JSONB is read as a text.
fn parse(document: &Operand<'_>, floats: FloatText) -> Result<Option<String>> {
    if let Operand::Blob(bytes) = document
        && let Some(minified) = jsonb::decode(bytes).and_then(|text| minify(&text))
    {
        return Ok(Some(minified));
    }
    document
        .text(floats)
        .map(|text| minify(until_nul(&text)).ok_or(EvaluationError::Invalid("malformed JSON")))
        .transpose()
}

fn type_name(value: &str) -> &'static str {
    match value.chars().next() {
        Some('{') => "object",
        Some('[') => "array",
        Some('"') => "text",
        Some('t') => "true",
        Some('f') => "false",
        Some('n') => "null",
        _ if value.contains(['.', 'e', 'E']) => "real",
        _ => "integer",
    }
}

fn to_sql(value: &str) -> Operand<'static> {
    match value.chars().next() {
        Some('{' | '[') => Operand::Text(value.to_string().into()),
        Some('"') => Operand::Text(unescape(&value[1..value.len() - 1]).into_owned().into()),
        Some('t') => Operand::Int(1),
        Some('f') => Operand::Int(0),
        Some('n') => Operand::Null,
        _ => Operand::Text(value.into()).number(),
    }
}
