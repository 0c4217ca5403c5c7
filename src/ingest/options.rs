//! Options for reading a file, and the table that it is read for.

use super::{DateForm, GuessedColumns};
use ddb_model::{ColumnProfile, ColumnSpec, ColumnType, Encoding, Meaning, StoredFormat, column_name, excerpt};
use ddb_protocol::LineFormat;

/// Options for reading a file; whatever is not set is detected.
#[derive(Clone, Debug)]
pub struct Options {
    /// The format of the rows.
    pub format: Option<LineFormat>,
    /// The separator between CSV fields.
    pub delimiter: Option<u8>,
    /// The decimal separator: `.` or `,`.
    pub decimal: Option<u8>,
    /// Texts that mean null.
    pub null: Vec<String>,
    /// The escape character before a quote inside a quoted field; a doubled quote always works.
    pub escape: Option<u8>,
    /// Whether quotes are ordinary characters.
    pub unquoted: bool,
    /// The encoding of a file that is neither UTF-8 nor begins with a byte-order mark.
    pub encoding: Option<&'static Encoding>,
    /// Names in the file and their columns; an empty column ignores the values.
    pub map: Vec<(String, String)>,
    /// The columns of a file without a header.
    pub columns: Vec<String>,
    /// Whether unknown names are ignored.
    pub ignore_extra: bool,
    /// Whether the fields that a CSV record lacks at its end are null.
    pub pad: bool,
    /// Whether the names of new columns keep the letters of other scripts.
    pub keep_names: bool,
    /// The number of lines before the header.
    pub skip_lines: u64,
    /// The date format, if dates are ambiguous.
    pub dates: Option<DateForm>,
    /// The name of the array that contains the rows, or the path to it: `data.items`.
    pub from: Option<String>,
    /// Whether rows without an id get one.
    pub numbered: bool,
    /// Whether texts are quoted and numbers are not, because the source has types.
    pub typed: bool,
    /// Whether the source is a sheet of a workbook: then the header and the types are those that people typed.
    pub sheet: bool,
    /// The positions of the columns in which a sheet has formulas without a result.
    pub uncalculated: Vec<usize>,
    /// The column types declared in the source, which decide if the values fit several types. `Variant` marks a
    /// column of blobs that has other values too.
    pub declared: Vec<(String, ColumnType)>,
    /// The most bytes of a row.
    pub longest: usize,
}

impl Options {
    /// The options without the quotes around the names of columns.
    pub(super) fn unquoted_for(mut self, target: &Target) -> Options {
        for name in self.map.iter_mut().flat_map(|(from, to)| [from, to]).chain(&mut self.columns) {
            *name = column_name::resolve(name, |name| target.position(name).is_some()).into_owned();
        }
        self
    }

    /// Whether an empty line is a row, in a file of one column.
    pub(crate) fn keeps_empty_lines(&self) -> bool {
        self.null.iter().any(String::is_empty)
    }

    /// Sets an option that has a text as its value, by its name in `ddb import`. Other names are ignored.
    ///
    /// # Errors
    /// What the value should be.
    pub fn set(&mut self, name: &str, value: &str) -> Result<(), String> {
        match name {
            "map" => {
                let (name, column) = value
                    .rfind("=\"")
                    .filter(|_| value.ends_with('"'))
                    .map(|at| (&value[..at], &value[at + 1..]))
                    .or_else(|| value.rsplit_once('='))
                    .ok_or("write NAME=COLUMN")?;
                self.map.push((name.into(), column.into()));
            }
            "columns" => self.columns = column_name::split_list(value).into_iter().map(String::from).collect(),
            "delimiter" => self.delimiter = Some(delimiter(value)?),
            "decimal" => self.decimal = Some(decimal(value)?),
            "null" => self.null.push(value.into()),
            "escape" => self.escape = Some(delimiter(value)?),
            "quote" => self.unquoted = is_unquoted(value)?,
            "encoding" => self.encoding = Some(encoding(value)?),
            "dates" => self.dates = Some(DateForm::parse(value)?),
            "from" => self.from = Some(value.into()),
            _ => {}
        }
        Ok(())
    }
}

impl Default for Options {
    fn default() -> Options {
        Options {
            format: None,
            delimiter: None,
            decimal: None,
            null: Vec::new(),
            escape: None,
            unquoted: false,
            encoding: None,
            map: Vec::new(),
            columns: Vec::new(),
            ignore_extra: false,
            pad: false,
            keep_names: false,
            skip_lines: 0,
            dates: None,
            from: None,
            numbered: false,
            typed: false,
            sheet: false,
            uncalculated: Vec::new(),
            declared: Vec::new(),
            longest: 8 << 20,
        }
    }
}

/// Parses a separator: one ASCII character, or `tab`.
///
/// # Errors
/// The valid separators.
pub fn delimiter(word: &str) -> Result<u8, String> {
    match (word, word.as_bytes()) {
        ("tab" | "\\t", _) => Ok(b'\t'),
        (_, [one]) if !one.is_ascii_alphanumeric() && !matches!(one, b'"' | b'\n' | b'\r') => Ok(*one),
        _ => Err("use one character, such as ; or |, or the word tab".into()),
    }
}

/// Parses a decimal separator.
///
/// # Errors
/// The valid separators.
pub fn decimal(word: &str) -> Result<u8, String> {
    match word {
        "." => Ok(b'.'),
        "," => Ok(b','),
        _ => Err("it is . or ,".into()),
    }
}

/// Parses the name of a quote, and returns whether there is none.
///
/// # Errors
/// The valid names.
pub fn is_unquoted(word: &str) -> Result<bool, String> {
    match word {
        "none" => Ok(true),
        "\"" => Ok(false),
        _ => Err("it is \" or none".into()),
    }
}

/// Parses the name of an encoding, as used on web pages.
///
/// # Errors
/// Some valid names.
pub fn encoding(word: &str) -> Result<&'static Encoding, String> {
    Encoding::for_label_no_replacement(word.as_bytes()).ok_or_else(|| {
        "some are windows-1252 (western Europe), windows-1250, windows-1251, utf-16le, shift_jis, gbk, euc-kr and big5"
            .into()
    })
}

/// The table that rows are read for.
#[derive(Clone, Debug)]
pub struct Target {
    /// Its name.
    pub(super) table: String,
    /// The names that can occur in a file: the columns, and the row id if it is not a column.
    pub(super) columns: Vec<(String, ColumnType)>,
    /// The name of the row id.
    pub(super) id: String,
    /// Whether the table does not exist yet: then any name becomes a column.
    pub(super) open: bool,
    /// Whether it exists, and unknown names become new columns.
    pub(super) extends: bool,
    /// The profiles of the columns that an application has declared.
    pub(super) profiles: Vec<ColumnProfile>,
    /// The columns whose types were guessed from only the first rows.
    pub(super) guessed: GuessedColumns,
    /// The columns in which an empty field is empty text, as spreadsheets drop the quotes of that.
    pub(super) required_texts: Vec<String>,
    /// The columns whose stored values the import may replace.
    pub(super) overwritten: Vec<String>,
}

impl Target {
    /// A table with these columns. `id` names the row id's column; by default it is the table's `id` column, or else
    /// `row_id`.
    pub fn new(table: &str, mut columns: Vec<(String, ColumnType)>, id: Option<&str>) -> Target {
        let declared = columns.iter().find(|(name, _)| name == "id").map(|(_, kind)| *kind);
        let id = id.unwrap_or(if declared.is_some() { "id" } else { "row_id" }).to_string();
        if !columns.iter().any(|(name, _)| *name == id) {
            columns.push((id.clone(), declared.unwrap_or(ColumnType::Text)));
        }
        Target {
            table: table.into(),
            columns,
            id,
            open: false,
            extends: false,
            profiles: Vec::new(),
            guessed: GuessedColumns::new(),
            required_texts: Vec::new(),
            overwritten: Vec::new(),
        }
    }

    /// As `new`, for a table whose column `id` is not the row id.
    pub fn with_ordinary_id(table: &str, mut columns: Vec<(String, ColumnType)>, id: Option<&str>) -> Target {
        let id = id.unwrap_or("row_id");
        if columns.iter().all(|(name, _)| name != id) {
            columns.push((id.into(), ColumnType::Text));
        }
        Target::new(table, columns, Some(id))
    }

    /// As `new`, for the description of a table. With `has_ordinary_id`, its column `id` is not the row id.
    pub fn of_table(table: &str, specs: &[ColumnSpec], id: Option<&str>, has_ordinary_id: bool) -> Target {
        let columns = specs.iter().map(|column| (column.name.clone(), column.kind.for_commands())).collect();
        let new = if has_ordinary_id { Target::with_ordinary_id } else { Target::new };
        let profiles =
            specs.iter().map(ColumnProfile::of).filter(|profile| profile.meaning != Meaning::Plain).collect();
        Target { profiles, ..new(table, columns, id) }
    }

    /// Whether a column decodes base64.
    pub fn takes_bytes(&self, column: &str) -> bool {
        self.columns.iter().any(|(name, kind)| name.eq_ignore_ascii_case(column) && *kind == ColumnType::Bytes)
    }

    /// Whether a format of dates can apply to any column.
    pub fn takes_dates(&self) -> bool {
        self.open
            || self.columns.iter().any(|(_, kind)| matches!(kind, ColumnType::Date | ColumnType::Timestamp))
            || self.profiles.iter().any(|profile| profile.meaning.is_time())
    }

    /// The table with the formats of these columns.
    pub fn with_formats(mut self, formats: &[(String, StoredFormat)]) -> Target {
        for (name, format) in formats {
            if let Some(profile) = self.profiles.iter_mut().find(|profile| profile.name == *name) {
                profile.format = Some(*format);
            }
        }
        self
    }

    /// The profiles of the columns that an application has declared.
    pub fn profiles(&self) -> &[ColumnProfile] {
        &self.profiles
    }

    /// The table with the columns whose types were guessed from only the first rows.
    pub fn with_guessed(self, guessed: GuessedColumns) -> Target {
        Target { guessed, ..self }
    }

    /// The table with the columns in which an empty field is empty text.
    pub fn with_required_texts(self, required_texts: Vec<String>) -> Target {
        Target { required_texts, ..self }
    }

    /// The table with the columns whose stored values the import may replace.
    pub fn with_overwritten(self, overwritten: Vec<String>) -> Target {
        Target { overwritten, ..self }
    }

    /// A table that will be created from the file.
    pub fn open(table: &str, id: Option<&str>) -> Target {
        Target {
            table: table.into(),
            columns: Vec::new(),
            id: id.unwrap_or("id").into(),
            open: true,
            extends: false,
            profiles: Vec::new(),
            guessed: GuessedColumns::new(),
            required_texts: Vec::new(),
            overwritten: Vec::new(),
        }
    }

    /// The position of the column with exactly this name.
    pub(super) fn position(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|(own, _)| own == name)
    }

    /// Why a text does not fit a column, worded as by a node.
    pub(super) fn misfit(&self, column: &str, kind: ColumnType, word: &str) -> String {
        let table = &self.table;
        let dots = if word.chars().count() > 60 { "…" } else { "" };
        let word = excerpt(word, 60);
        if column == "id" && kind == ColumnType::Int && self.id != "row_id" {
            return format!(
                "row id \"{word}{dots}\" is not an integer, which column \"id\" of table \"{table}\" requires"
            );
        }
        format!(
            "text \"{word}{dots}\" does not fit column \"{column}\" of table \"{table}\", which is {}",
            kind.as_str()
        )
    }
}
