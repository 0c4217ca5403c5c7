//! Bitwise aggregates. They count how often each bit is set, so that a value can leave a window.

use std::sync::Arc;

use rusqlite::functions::{Aggregate, Context, WindowAggregate};
use rusqlite::{Connection, Result};

use super::builtins::{Builtins, PURE};

pub(super) const NAMES: [&str; 3] = ["bit_and", "bit_or", "bit_xor"];

/// Registers a function of `NAMES`.
pub(super) fn register(connection: &Connection, name: &'static str, builtins: Arc<Builtins>) -> Result<()> {
    connection.create_window_function(name, 1, PURE, Bitwise { name, builtins })
}

struct Bitwise {
    name: &'static str,
    builtins: Arc<Builtins>,
}

struct BitCounts {
    values: i64,
    bits: [i64; 64],
}

impl Bitwise {
    /// Adds the argument, or removes it if `sign` is -1.
    fn add(&self, context: &Context<'_>, counts: &mut BitCounts, sign: i64) -> Result<()> {
        if let Some(value) = self.builtins.integer(context.get_raw(0))? {
            counts.values += sign;
            counts.bits.iter_mut().enumerate().for_each(|(bit, count)| *count += sign * (value >> bit & 1));
        }
        Ok(())
    }

    fn result(&self, counts: &BitCounts) -> Option<i64> {
        let is_set = |count: i64| match self.name {
            "bit_and" => count == counts.values,
            "bit_or" => count > 0,
            _ => count % 2 == 1,
        };
        (counts.values > 0)
            .then(|| counts.bits.iter().rev().fold(0, |bits, count| bits << 1 | i64::from(is_set(*count))))
    }
}

impl Aggregate<BitCounts, Option<i64>> for Bitwise {
    fn init(&self, _: &mut Context<'_>) -> Result<BitCounts> {
        Ok(BitCounts { values: 0, bits: [0; 64] })
    }

    fn step(&self, context: &mut Context<'_>, counts: &mut BitCounts) -> Result<()> {
        self.add(context, counts, 1)
    }

    fn finalize(&self, _: &mut Context<'_>, counts: Option<BitCounts>) -> Result<Option<i64>> {
        Ok(counts.and_then(|counts| self.result(&counts)))
    }
}

impl WindowAggregate<BitCounts, Option<i64>> for Bitwise {
    fn value(&self, counts: Option<&mut BitCounts>) -> Result<Option<i64>> {
        Ok(counts.and_then(|counts| self.result(counts)))
    }

    fn inverse(&self, context: &mut Context<'_>, counts: &mut BitCounts) -> Result<()> {
        self.add(context, counts, -1)
    }
}
