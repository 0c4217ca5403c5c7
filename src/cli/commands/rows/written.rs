//! The output of a write: a sentence for people, `{"table","row_id","revision"}` for programs.

use crate::complete::escape;
use crate::print::{Layout, View, number, text, value_text};
use crate::values;
use ddb_client::ClientError;
use ddb_model::{Code, Value};
use ddb_protocol::Written;

/// The result of a write of a row: `inserted row 1 into students (revision 42)`.
pub(crate) fn row(did: &str, into: &str, written: &Written) -> View {
    let Written { table, row_id, revision } = written;
    let row_id = row_id.clone().unwrap_or(Value::Null);
    let sentence = format!("{did} row {} {into} {table} (revision {revision})", value_text(&row_id));
    View::single(&["table", "row_id", "revision"], vec![text(table), row_id, number(*revision)])
        .layout(Layout::Sentence(sentence))
}

/// Adds a hint to the error if the row id looks like a filter.
pub(crate) fn meant_by(row_id: &str, mut error: ClientError, form: impl Fn(String) -> String) -> ClientError {
    if let ClientError::Failed { failure, .. } = &mut error
        && failure.code == Code::RowNotFound
        && failure.hint.is_none()
        && values::column(row_id).is_some()
    {
        failure.hint = Some(format!("for the rows with this value write: {}", form(escape(row_id))));
    }
    error
}
