//! JSON functions that walk a document once for each path, member or level. They estimate that work, refuse more than a
//! second or two of it, and leave the rest to SQLite's functions.

use std::sync::Arc;

use rusqlite::functions::{Context, FunctionFlags, SubType};
use rusqlite::types::ValueRef;
use rusqlite::{Connection, Result, ffi};

use super::builtins::{Builtins, Output, PURE};
use crate::errors::stopped;

/// Functions that take any number of paths.
pub(super) const WITH_PATHS: [&str; 12] = [
    "json_extract",
    "json_set",
    "json_insert",
    "json_replace",
    "json_remove",
    "json_array_insert",
    "jsonb_extract",
    "jsonb_set",
    "jsonb_insert",
    "jsonb_replace",
    "jsonb_remove",
    "jsonb_array_insert",
];

/// The others, in their forms with two arguments.
pub(super) const OTHERS: [&str; 3] = ["json_patch", "jsonb_patch", "json_pretty"];

/// With this many arguments, a function of `WITH_PATHS` is quick for any document.
pub(super) const MAX_QUICK_ARGUMENTS: usize = 24;

/// The most work for one call, in visited elements.
const MAX_STEPS: u64 = 200_000_000;

/// Moving this many bytes takes as long as a step.
const BYTES_PER_STEP: u64 = 200;

/// The subtype by which SQLite tells JSON from other texts.
const JSON: u32 = b'J' as u32;

/// Registers a function of `WITH_PATHS` or `OTHERS`.
pub(super) fn register(connection: &Connection, name: &'static str, builtins: Arc<Builtins>) -> Result<()> {
    let flags = PURE | FunctionFlags::SQLITE_SUBTYPE | FunctionFlags::SQLITE_RESULT_SUBTYPE;
    let arity = if OTHERS.contains(&name) { 2 } else { -1 };
    connection.create_scalar_function(name, arity, flags, move |context| call(name, context, &builtins))
}

fn call(name: &str, context: &Context<'_>, builtins: &Builtins) -> Result<(Output, SubType)> {
    let arguments: Vec<ValueRef<'_>> = (0..context.len()).map(|at| context.get_raw(at)).collect();
    if steps(name, &arguments, builtins)? > MAX_STEPS {
        return Err(stopped(ffi::SQLITE_TOOBIG));
    }
    // A subtype does not pass through a parameter.
    let is_json = |at: usize| context.get_subtype(at) == JSON && matches!(arguments[at], ValueRef::Text(_));
    let marks: Vec<&str> = (0..arguments.len()).map(|at| if is_json(at) { "json(?)" } else { "?" }).collect();
    let expression = format!("{name}({})", marks.join(", "));
    let result = builtins.evaluate(&expression, &arguments)?;
    let gives_json = match name {
        _ if !matches!(result, Output::Text(_)) => false,
        "json_extract" => builtins.evaluate(&format!("subtype({expression})"), &arguments)? != Output::Integer(0),
        name => name != "json_pretty" && !name.starts_with("jsonb"),
    };
    Ok((result, gives_json.then_some(JSON)))
}

/// An upper estimate of a call's work.
fn steps(name: &str, arguments: &[ValueRef<'_>], builtins: &Builtins) -> Result<u64> {
    let bytes: u64 = arguments.iter().map(|value| value.as_bytes().map_or(0, |bytes| bytes.len() as u64)).sum();
    if bytes.saturating_mul(bytes) <= MAX_STEPS {
        return Ok(0);
    }
    let shape =
        |at: usize| match builtins.evaluate("CASE WHEN json_valid(?1, 6) THEN json(?1) END", &arguments[at..=at])? {
            Output::Text(text) => Ok(Shape::of(&text)),
            _ => Result::<Shape>::Ok(Shape::default()),
        };
    let document = shape(0)?;
    Ok(match name {
        "json_pretty" => document.elements * document.depth,
        "json_patch" | "jsonb_patch" => {
            let patch = shape(1)?;
            patch.members * ((document.members + patch.members) / 4 + bytes / BYTES_PER_STEP)
        }
        _ => {
            // Values that are inserted are walked by the later paths.
            let inserted = (1..arguments.len()).map(|at| Ok(shape(at)?.elements)).sum::<Result<u64>>()?;
            arguments.len() as u64 * (document.elements + inserted + bytes / BYTES_PER_STEP)
        }
    })
}

/// The size of a document.
#[derive(Default)]
struct Shape {
    elements: u64,
    /// The members of objects that are not within an array. A patch only visits these.
    members: u64,
    depth: u64,
}

impl Shape {
    /// Measures valid JSON.
    fn of(json: &[u8]) -> Shape {
        let (mut shape, mut arrays, mut objects, mut is_string) = (Shape::default(), 0_u64, 0_u64, false);
        let mut bytes = json.iter();
        while let Some(byte) = bytes.next() {
            match byte {
                b'"' => is_string = !is_string,
                b'\\' => _ = bytes.next(),
                _ if is_string => continue,
                b'[' => arrays += 1,
                b']' => arrays = arrays.saturating_sub(1),
                b'{' => objects += 1,
                b'}' => objects = objects.saturating_sub(1),
                b':' if arrays == 0 => shape.members += 1,
                _ => {}
            }
            shape.elements += u64::from(matches!(byte, b',' | b'[' | b'{'));
            shape.depth = shape.depth.max(arrays + objects);
        }
        shape
    }
}
