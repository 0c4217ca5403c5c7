//! In a file of one column, an empty line may be a null, and a line like the header may be a value. Neither is skipped
//! in silence, except empty lines at the end.

use std::ops::Range;

use crate::output::{MOST_BAD, Output};
use ddb_model::{Code, Failure, column_name, shell_option};

/// The empty lines since the last record. Only a further record shows that they are not the end of the file.
#[derive(Default)]
pub(super) struct EmptyLines(Range<u64>);

impl EmptyLines {
    pub(super) fn add(&mut self, line: u64) {
        self.0 = if self.0.is_empty() { line } else { self.0.start }..line + 1;
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Appends them to `out`, each as the clean line `row`. Without one they are refused.
    pub(super) fn write(&mut self, row: Option<&[u8]>, out: &mut Output) {
        for line in std::mem::take(&mut self.0) {
            if let Some(row) = row {
                out.begin(line);
                out.bytes.extend_from_slice(row);
                out.wrote(1);
            } else if out.bad <= MOST_BAD {
                let failure = Failure::new(Code::BadLine, "it is empty, which in a file of one column may be a null");
                out.refuse(line, failure.hint("--null '' reads it as a row; otherwise remove the empty lines"));
            }
        }
    }
}

/// The error for a line that equals the header, which ends in `header_line`.
pub(super) fn repeated_header(column: &str, header_line: u64) -> Failure {
    let columns = shell_option("columns", &column_name::join_list(&[column]));
    Failure::new(Code::BadLine, "it repeats the header, which in a file of one column may be a value")
        .hint(format!("--skip-lines {header_line} {columns} reads it as a row; otherwise remove that line"))
}
