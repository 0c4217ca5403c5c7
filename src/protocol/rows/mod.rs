//! Rows, pages of rows, and transactions on rows.

mod cursor;
mod row_json;
mod rows;
mod transaction;

pub use cursor::{decode_cursor, decode_ordered_cursor, encode_cursor, encode_ordered_cursor};
pub(crate) use row_json::{Answered, Columns, Exact, FileValue, RowId};
pub use rows::{Explain, Page, RowObject, RowShape, parse_exported, write_row};
pub use transaction::{
    Outcome, Step, Transacted, encode_taken, encode_transaction, parse_transaction, parse_transaction_by,
    parse_transaction_line,
};
