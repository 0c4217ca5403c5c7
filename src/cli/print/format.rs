//! The output formats, and the properties of the terminal that affect them.

/// The output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Format {
    /// A framed table.
    Table,
    /// One JSON document.
    Json,
    /// One JSON object per line.
    Jsonl,
    /// Comma-separated values with a header.
    Csv,
    /// CSV that Excel and LibreOffice display correctly when the file is opened by a double click.
    Excel,
    /// Tab-separated values with a header; tabs, line breaks and backslashes are escaped.
    Tsv,
    /// Plain values separated by tabs, without a header; nothing is quoted or escaped.
    Raw,
    /// One column per line.
    Line,
    /// A Markdown table.
    Markdown,
}

impl Format {
    /// Whether results, and therefore errors, are JSON.
    pub(crate) fn is_json(self) -> bool {
        matches!(self, Format::Json | Format::Jsonl)
    }
}

/// The output style.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Style {
    /// Whether colours are allowed.
    pub(crate) color: bool,
    /// Whether it is a terminal.
    pub(crate) terminal: bool,
    /// The terminal's width, for wrapping tables; `None` does not wrap.
    pub(crate) width: Option<u16>,
    /// Whether spreadsheets get numbers with a decimal comma.
    pub(crate) decimal_comma: bool,
    /// Whether CSV and TSV have no header.
    pub(crate) no_header: bool,
}
