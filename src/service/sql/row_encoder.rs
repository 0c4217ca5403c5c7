//! How the rows of a query become an answer.

use ddb_model::{Failure, SqlColumn, SqlContext, Value};
use ddb_sql::{Answered, Sink, SqlError};

/// Writes the answer to a query in the format of a front end.
pub trait RowEncoder: Clone + Send + Sync + 'static {
    /// Whether it takes values as SQLite has them, and has no place for warnings.
    const IS_FOR_DRIVER: bool = false;

    /// The settings of the driver's connection.
    fn driver_context(&self) -> Option<SqlContext> {
        None
    }

    /// Writes what precedes the rows.
    fn begin(&self, out: &mut Vec<u8>, columns: &[SqlColumn], revision: u64);
    /// Writes one row.
    fn row(&self, out: &mut Vec<u8>, row: &[Value], is_first: bool);
    /// Writes what follows the last row.
    fn end(&self, out: &mut Vec<u8>, rows: u64, revision: u64, warnings: &[String]);
    /// The end of an answer that failed after some rows; `None` if the format cannot tell that.
    fn error(&self, failure: &Failure) -> Option<Vec<u8>>;

    /// Runs the query. An encoder may put a sink of its own in front of `answer`, to filter or sort the rows.
    fn run(
        &self,
        answer: &mut dyn Sink,
        query: impl FnOnce(&mut dyn Sink) -> Result<Answered, SqlError>,
    ) -> Result<Answered, SqlError> {
        query(answer)
    }
}
