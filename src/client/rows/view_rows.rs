//! The rows of a view, as they arrive.

use crate::SqlAnswer;
use crate::error::ClientError;
use ddb_model::{ColumnType, Value, decode_base64};

/// The answer to the search of a view.
pub struct ViewRows {
    /// The names and types of its columns. The answer to a count has one, and one row.
    pub columns: Vec<(String, ColumnType)>,
    answer: SqlAnswer,
    warn: Option<fn(&str)>,
}

impl ViewRows {
    pub(super) fn new(answer: SqlAnswer, warn: Option<fn(&str)>) -> ViewRows {
        ViewRows { columns: answer.typed_columns(), answer, warn }
    }

    /// The next rows; `None` after the last.
    ///
    /// # Errors
    /// The error that ended the answer early: the rows received are incomplete.
    pub async fn next(&mut self) -> Result<Option<Vec<Vec<Value>>>, ClientError> {
        let mut rows = self.answer.next().await?;
        for row in rows.iter_mut().flatten() {
            for (value, (_, kind)) in row.iter_mut().zip(&self.columns) {
                if let (Value::Json(object), ColumnType::Variant) = (&*value, kind)
                    && let Some(bytes) = blob(object)
                {
                    *value = Value::Bytes(bytes);
                }
            }
        }
        if let Some(warn) = self.warn {
            self.answer.warnings.drain(..).for_each(|warning| warn(&warning));
        }
        Ok(rows)
    }
}

/// The bytes in `{"blob":"AP8="}`.
fn blob(object: &str) -> Option<Vec<u8>> {
    decode_base64(serde_json::from_str::<serde_json::Value>(object).ok()?["blob"].as_str()?)
}
