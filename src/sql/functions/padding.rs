//! Pads, repeats and reverses texts, as PostgreSQL does.

use std::sync::Arc;

use rusqlite::functions::Context;
use rusqlite::{Connection, Result, ffi};

use super::builtins::{Builtins, Output, PURE};
use super::text::characters;
use crate::errors::stopped;
use crate::limits::{HeapCharge, LENGTH};

pub(super) const NAMES: [&str; 4] = ["lpad", "rpad", "repeat", "reverse"];

/// Registers a function of `NAMES`.
pub(super) fn register(connection: &Connection, name: &'static str, builtins: &Arc<Builtins>) -> Result<()> {
    let mut arities = match name {
        "reverse" => 1..=1,
        "repeat" => 2..=2,
        _ => 2..=3,
    };
    arities.try_for_each(|arity| {
        let builtins = builtins.clone();
        connection.create_scalar_function(name, arity, PURE, move |context| {
            Ok(call(name, context, &builtins)?.map(Output::Text))
        })
    })
}

fn call(name: &str, context: &Context<'_>, builtins: &Builtins) -> Result<Option<Vec<u8>>> {
    let Some(text) = builtins.text(context.get_raw(0))? else { return Ok(None) };
    if name == "reverse" {
        return Ok(Some(characters(&text).rev().flatten().copied().collect()));
    }
    let Some(count) = builtins.integer(context.get_raw(1))? else { return Ok(None) };
    let count = count.clamp(0, i64::from(i32::MAX)) as usize;
    if name == "repeat" {
        return repeat(&text, count).map(Some);
    }
    let fill = if context.len() == 3 { builtins.text(context.get_raw(2))? } else { Some(b" ".into()) };
    let Some(fill) = fill else { return Ok(None) };
    let text = prefix(&text, count);
    let (missing, period) = (count - characters(text).count(), characters(&fill).count().max(1));
    let (whole, rest) = (&repeat(&fill, missing / period)?[..], prefix(&fill, missing % period));
    Ok(Some(if name == "lpad" { [whole, rest, text] } else { [text, whole, rest] }.concat()))
}

/// The first `count` characters.
fn prefix(text: &[u8], count: usize) -> &[u8] {
    &text[..characters(text).take(count).map(<[u8]>::len).sum()]
}

fn repeat(text: &[u8], count: usize) -> Result<Vec<u8>> {
    let bytes = text.len().saturating_mul(count);
    if bytes > LENGTH as usize {
        return Err(stopped(ffi::SQLITE_TOOBIG));
    }
    // SQLite copies the result.
    let _charge = HeapCharge::new(2 * bytes)?;
    Ok(text.repeat(count))
}
