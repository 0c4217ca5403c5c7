//! The parameters of an import.

use crate::bulk::upload::UploadLimits;
use ddb_ingest::Options;
use ddb_model::{OnConflict, StoredFormat};
use ddb_protocol::LineFormat;

/// What to import, and how.
pub struct Import<'a> {
    /// The table that gets the rows.
    pub table: &'a str,
    /// The replacement of the table that gets the rows instead of it.
    pub replacement: Option<&'a str>,
    /// How the upload is read.
    pub format: ImportFormat,
    /// The formats of all columns that have one, if the client keeps them for the requests of one import.
    pub formats: Option<Vec<(String, StoredFormat)>>,
    /// What happens to a row whose id exists.
    pub on_conflict: OnConflict,
    /// The column with the row ids.
    pub id_column: Option<&'a str>,
    /// The prefix of row ids that are made from line numbers.
    pub generate_ids: Option<&'a str>,
    /// Whether rows without an id get a generated one.
    pub append: bool,
    /// How many bad lines may be left out.
    pub max_errors: usize,
    /// The limits of the upload.
    pub limits: UploadLimits,
}

/// How the upload of an import is read.
pub enum ImportFormat {
    /// Clean lines, and the number of the first row's line in its file.
    Lines(LineFormat, Option<u64>),
    /// Whatever `ingest` can read with these options.
    Auto(Box<Options>),
}

impl Import<'_> {
    /// Whether the node reads the file with a format of dates.
    pub(super) fn has_date_format(&self) -> bool {
        matches!(&self.format, ImportFormat::Auto(reading) if reading.dates.is_some())
    }
}
