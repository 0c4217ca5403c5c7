//! The output of a write: a sentence for people, `{"table","row_id","revision"}` for programs.

use crate::arguments::values;
use crate::complete::escape;
use crate::context::Context;
use crate::print::{Layout, View, number, text, value_text};
use ddb_client::ClientError;
use ddb_model::{Code, Value};
use ddb_protocol::Written;

/// The result of a write of a row: `inserted row 1 into students (revision 42)`.
pub(crate) fn row(did: &str, into: &str, written: &Written, context: &Context) -> View {
    named_row(did, into, written, None, context)
}

/// As `row`; the sentence has `name` in place of the row id, if the user gave the row another.
pub(crate) fn named_row(did: &str, into: &str, written: &Written, name: Option<String>, context: &Context) -> View {
    let Written { table, row_id, revision } = written;
    let row_id = row_id.clone().unwrap_or(Value::Null);
    let revision = context.transaction.is_none().then_some(*revision);
    let state = revision.map_or("not yet committed".into(), |revision| format!("revision {revision}"));
    let sentence = format!("{did} row {} {into} {table} ({state})", name.unwrap_or_else(|| value_text(&row_id)));
    View::single(&["table", "row_id", "revision"], vec![text(table), row_id, revision.map_or(Value::Null, number)])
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
