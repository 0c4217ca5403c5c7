//! Bounds the work that SQLite does between two checks of the timeout.
//!
//! It only checks when it jumps. Each instruction in between may read a whole value, without any allocation that the
//! `watchdog` could refuse. So a statement with very many such instructions only gets shorter values.

use rusqlite::{Connection, Result, Statement, StatementStatus};
use sqlite3_parser::dialect::TokenType::{
    TK_COMMA, TK_FLOAT, TK_INTEGER, TK_LP, TK_NULL, TK_RP, TK_STRING, TK_VARIABLE,
};

use super::sandbox::LENGTH;
use crate::text::Tokens;
use ddb_model::{Code, Failure};

/// The most for the number of operations times the length of a value.
const MAX_WORK_BYTES: u64 = 16 << 30;

/// A program of this size has too few instructions, of 24 bytes each, to need a limit.
const SMALL_PROGRAM_BYTES: u64 = 24 * MAX_WORK_BYTES / LENGTH as u64;

/// With this few tokens besides lists of values, a statement cannot have many operations.
const FEW_TOKENS: usize = 48;

/// Instructions that read no long value, or only one that is in the statement's text, or that check the timeout.
const QUICK_OPCODES: [&str; 11] =
    ["Integer", "Int64", "Real", "String8", "Null", "Variable", "Goto", "Yield", "VColumn", "MakeRecord", "IdxInsert"];

/// Whether a statement has more than a few words and operators.
pub(crate) fn is_complex(tokens: &Tokens<'_>) -> bool {
    let is_list = |at: &usize| {
        matches!(tokens.kind(*at), TK_COMMA | TK_LP | TK_RP | TK_INTEGER | TK_FLOAT | TK_STRING | TK_NULL | TK_VARIABLE)
    };
    tokens.indexes().filter(|at| !is_list(at)).nth(FEW_TOKENS).is_some()
}

/// The most bytes of a value while this statement runs.
pub(crate) fn max_value_bytes(connection: &Connection, statement: &Statement<'_>, text: &str) -> Result<i32> {
    if statement.is_explain() != 0 || statement.get_status(StatementStatus::MemUsed) as u64 <= SMALL_PROGRAM_BYTES {
        return Ok(LENGTH);
    }
    let mut program = connection.prepare(&format!("EXPLAIN {}", text.trim_start().trim_start_matches(';')))?;
    let (mut instructions, mut operations) = (program.raw_query(), 1);
    while let Some(instruction) = instructions.next()? {
        operations += u64::from(!QUICK_OPCODES.contains(&instruction.get_ref(1)?.as_str()?));
    }
    Ok((MAX_WORK_BYTES / operations).min(LENGTH as u64) as i32)
}

/// The error for a value that is longer than `max_value_bytes`.
pub(crate) fn too_long(max_bytes: i32) -> Failure {
    let message = format!("a statement with this many operations takes values of up to {} KiB", max_bytes >> 10);
    Failure::new(Code::TooLarge, message).hint("split it into several statements")
}
