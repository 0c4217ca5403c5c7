//! Workbooks of Excel and OpenDocument: converts a sheet to CSV in which texts are quoted and numbers are not.

use std::collections::{BTreeSet, VecDeque};
use std::io::{Cursor, Read};
use std::ops::Range;

use bytes::Bytes;
use calamine::{Data, DataRef, Reader as _, SheetVisible, Sheets, XlsxError, open_workbook_auto_from_rs};

use super::cells::write_cell;
use crate::Sheet;
use ddb_model::{Code, Failure, excerpt};

/// The largest workbook that is read: its sheet is held in memory.
const MAX_WORKBOOK_BYTES: usize = 256 << 20;

/// The most rows and columns of a sheet, in any spreadsheet.
const MAX_ROWS: u32 = 1 << 24;
const MAX_COLUMNS: u32 = 1 << 14;

/// The longest format of zeros: Excel takes no longer formats.
const MAX_ZEROS: usize = 255;

/// Converts a sheet to CSV, by default the first. Formulas in the first `skipped` rows do not count.
///
/// # Errors
/// The file is not a workbook, or has no such sheet.
pub fn sheet(file: Vec<u8>, name: Option<&str>, skipped: u64) -> Result<Sheet, Failure> {
    let mut workbook = open(file)?;
    let names = workbook.sheet_names();
    let found = name.map_or(names.first(), |name| names.iter().find(|own| *own == name));
    let Some(found) = found else {
        let shown = excerpt(name.unwrap_or_default(), 80);
        return Err(
            bad(format!("the workbook has no sheet \"{shown}\"")).hint(format!("its sheets are: {}", names.join(", ")))
        );
    };
    let mut rows = Rows::default();
    read_cells(&mut workbook, found, &mut rows).map_err(|error| bad(format!("the sheet cannot be read: {error}")))?;
    let open = if rows.has_empty_cells { uncalculated(&mut workbook, found, skipped) } else { BTreeSet::new() };
    rows.finish(&open)?;
    let told = match names.len() {
        1 => "a workbook".into(),
        many => format!("sheet \"{}\" of a workbook with {many}", excerpt(found, 80)),
    };
    let formulas = (!open.is_empty()).then(|| {
        let name = |column: &u32| rows.header(*column).unwrap_or_else(|| format!("column {}", u64::from(*column) + 1));
        let columns = excerpt(&Vec::from_iter(open.iter().map(name)).join(", "), 200);
        format!("null for formulas without a result in {columns}: open the workbook in Excel and save it")
    });
    let others: Vec<&str> = names.iter().filter(|name| *name != found).map(String::as_str).collect();
    let others = (!others.is_empty()).then(|| {
        let (found, others) = (excerpt(found, 80), excerpt(&others.join(", "), 200));
        format!("this is sheet \"{found}\"; --sheet NAME reads another: {others}")
    });
    let visible = workbook.sheets_metadata().iter().find(|sheet| sheet.visible == SheetVisible::Visible);
    let hidden = visible.filter(|visible| name.is_none() && visible.name != *found).map(|visible| {
        let (found, visible) = (excerpt(found, 80), ddb_model::shell_option("sheet", &visible.name));
        format!("the first sheet, \"{found}\", is hidden: {visible} reads the first visible one")
    });
    let warning = hidden.into_iter().chain(formulas).reduce(|first, second| format!("{first}; {second}"));
    let uncalculated = open.iter().map(|column| (column - rows.columns.start) as usize).collect();
    Ok(Sheet { rows: Box::new(rows), told, others, warning, uncalculated })
}

/// Adds the cells of a sheet to `rows`, one by one where the format allows it: a range has all empty cells as well.
fn read_cells(workbook: &mut Sheets<Cursor<Bytes>>, sheet: &str, rows: &mut Rows) -> Result<(), calamine::Error> {
    match workbook {
        Sheets::Xlsx(workbook) => {
            let mut cells = match workbook.worksheet_cells_reader(sheet) {
                Err(XlsxError::NotAWorksheet(_)) => return Ok(()),
                cells => cells?,
            };
            let codes =
                cells.styles().iter().map(|style| style.number_format.as_ref().map(|format| &format.format_code));
            let zeros = |code: Option<&String>| {
                code.filter(|code| code.bytes().all(|byte| byte == b'0')).map_or(0, String::len)
            };
            let widths: Vec<usize> = codes.map(|code| zeros(code).min(MAX_ZEROS)).collect();
            while let Some((cell, style)) = cells.next_cell_with_style_id()? {
                rows.add(
                    cell.get_position(),
                    &cell.get_value().clone().into(),
                    widths.get(style).map_or(0, |width| *width),
                );
            }
        }
        Sheets::Xlsb(workbook) => {
            let mut cells = workbook.worksheet_cells_reader(sheet)?;
            while let Some(cell) = cells.next_cell()? {
                rows.add(cell.get_position(), &cell.get_value().clone().into(), 0);
            }
        }
        _ => {
            let range = workbook.worksheet_range(sheet)?;
            let (top, left) = range.start().unwrap_or_default();
            for (row, column, cell) in range.used_cells() {
                rows.add((top + row as u32, left + column as u32), cell, 0);
            }
        }
    }
    Ok(())
}

/// The columns with formulas whose results are not stored, as programs write them that do not calculate.
fn uncalculated(workbook: &mut Sheets<Cursor<Bytes>>, sheet: &str, skipped: u64) -> BTreeSet<u32> {
    let mut columns = BTreeSet::new();
    if let Sheets::Xlsx(workbook) = workbook
        && let Ok(mut cells) = workbook.worksheet_cells_reader(sheet)
    {
        while let Ok(Some(cell)) = cells.next_cell_with_formula_metadata() {
            if cell.formula.is_some() && cell.value == DataRef::Empty && u64::from(cell.pos.0) >= skipped {
                columns.insert(cell.pos.1);
            }
        }
    }
    columns
}

fn open(file: Vec<u8>) -> Result<Sheets<Cursor<Bytes>>, Failure> {
    if file.len() > MAX_WORKBOOK_BYTES {
        return Err(bad(format!("the workbook is larger than {} MiB", MAX_WORKBOOK_BYTES >> 20))
            .hint("save the sheet as CSV UTF-8"));
    }
    let has = |name: &str| memchr::memmem::find(&file, name.as_bytes()).is_some();
    // A workbook that was cut off has no end.
    if file.starts_with(b"PK") && has("PK\x05\x06") && !has("xl/") && !has("content.xml") {
        return Err(bad("the file is a ZIP archive without a workbook")
            .hint("unpack it first: unzip -p FILE | ddb import TABLE -"));
    }
    open_workbook_auto_from_rs(Cursor::new(Bytes::from(file))).map_err(|_| {
        bad("the workbook cannot be read").hint("if it has a password, remove it, or save it as CSV UTF-8")
    })
}

fn bad(message: impl Into<String>) -> Failure {
    Failure::new(Code::BadLine, message)
}

/// The cells of a sheet that are not empty. Produces its rows on demand.
#[derive(Default)]
struct Rows {
    /// The row and column of each cell that is left, and its place in `fields`.
    cells: VecDeque<((u32, u32), Range<usize>)>,
    fields: Vec<u8>,
    /// The first cell that is formatted as a date but is none: its row and its number.
    bad_date: Option<(u32, f64)>,
    /// Whether the file lists a cell without a value, which may have a formula.
    has_empty_cells: bool,
    columns: Range<u32>,
    /// The next row.
    row: u32,
    pending: Cursor<Vec<u8>>,
}

impl Rows {
    fn add(&mut self, position: (u32, u32), cell: &Data, width: usize) {
        let start = self.fields.len();
        if let Err(number) = write_cell(&mut self.fields, cell, width) {
            self.bad_date.get_or_insert((position.0, number));
        }
        if *cell == Data::Empty {
            self.has_empty_cells = true;
        } else {
            self.cells.push_back((position, start..self.fields.len()));
        }
    }

    /// Prepares reading, after the last cell.
    fn finish(&mut self, uncalculated: &BTreeSet<u32>) -> Result<(), Failure> {
        if let Some((row, number)) = self.bad_date {
            let message =
                format!("row {}: the number {number} is formatted as a date, but is none", u64::from(row) + 1);
            return Err(bad(message).hint("format the cell as a number or as text"));
        }
        // A column that has only formulas still takes its place.
        let columns = || self.cells.iter().map(|((_, column), _)| *column).chain(uncalculated.iter().copied());
        if self.cells.iter().any(|((row, _), _)| *row >= MAX_ROWS) || columns().any(|column| column >= MAX_COLUMNS) {
            return Err(bad("the sheet cannot be read: a cell is outside of it"));
        }
        self.columns = columns().min().unwrap_or(0)..columns().max().map_or(0, |last| last + 1);
        self.cells.make_contiguous().sort_by_key(|(position, _)| *position);
        Ok(())
    }

    /// The text in the first row of a column.
    fn header(&self, column: u32) -> Option<String> {
        let ((top, _), _) = self.cells.front()?;
        let (_, field) =
            self.cells.iter().take_while(|((row, _), _)| row == top).find(|((_, own), _)| *own == column)?;
        Some(String::from_utf8_lossy(&self.fields[field.clone()]).trim_matches('"').into())
    }
}

impl Read for Rows {
    fn read(&mut self, into: &mut [u8]) -> std::io::Result<usize> {
        loop {
            let got = self.pending.read(into)?;
            let Some(((next, _), _)) = self.cells.front().filter(|_| got == 0 && !into.is_empty()) else {
                return Ok(got);
            };
            let mut line = std::mem::take(&mut self.pending).into_inner();
            line.clear();
            for column in if *next == self.row { self.columns.clone() } else { 0..0 } {
                if column > self.columns.start {
                    line.push(b',');
                }
                // Of two cells in one place the last counts.
                let here =
                    std::iter::from_fn(|| self.cells.pop_front_if(|(position, _)| *position == (self.row, column)));
                line.extend_from_slice(here.last().map_or(&[], |(_, field)| &self.fields[field]));
            }
            line.push(b'\n');
            self.row += 1;
            self.pending = Cursor::new(line);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a ZIP archive of these files, uncompressed.
    fn archive(files: &[(&str, &str)]) -> Vec<u8> {
        let (mut out, mut list) = (Vec::new(), Vec::new());
        for (name, text) in files {
            let (at, size) = (out.len() as u32, text.len() as u32);
            let mut about = vec![20, 0, 0, 0, 0, 0, 0, 0, 0x21, 0x58];
            about.extend_from_slice(&crc32fast::hash(text.as_bytes()).to_le_bytes());
            about.extend_from_slice(&[size.to_le_bytes(), size.to_le_bytes()].concat());
            about.extend_from_slice(&[name.len() as u8, 0, 0, 0]);
            out.extend_from_slice(&[b"PK\x03\x04", about.as_slice(), name.as_bytes(), text.as_bytes()].concat());
            list.extend_from_slice(&[b"PK\x01\x02\x14\x00", about.as_slice(), &[0; 10]].concat());
            list.extend_from_slice(&[&at.to_le_bytes(), name.as_bytes()].concat());
        }
        let (many, at, size) = (files.len() as u8, out.len() as u32, list.len() as u32);
        out.extend_from_slice(&list);
        out.extend_from_slice(&[b"PK\x05\x06\0\0\0\0", &[many, 0, many, 0][..]].concat());
        out.extend_from_slice(&[&size.to_le_bytes()[..], &at.to_le_bytes(), &[0, 0]].concat());
        out
    }

    fn book() -> Vec<u8> {
        book_with("")
    }

    /// A workbook with these rows after its own. Style 1 is a date, and style 2 five zeros.
    fn book_with(more: &str) -> Vec<u8> {
        const MAIN: &str = "xmlns=\"http://schemas.openxmlformats.org/spreadsheetml/2006/main\"";
        const PARTS: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
        let text = |cell: &str, text: &str| format!("<c r=\"{cell}\" t=\"inlineStr\"><is><t>{text}</t></is></c>");
        let head = [text("A2", "id"), text("B2", "na\"me"), text("C2", "born")].concat();
        let row = format!("<c r=\"A3\"><v>1</v></c>{}<c r=\"C3\" s=\"1\"><v>45356</v></c>", text("B3", "007"));
        let rows = format!(
            "<row r=\"2\">{head}</row><row r=\"3\">{row}</row><row r=\"4\"><c r=\"A4\"><v>2.5</v></c>\
             <c r=\"B4\" t=\"b\"><v>1</v></c><c r=\"C4\" s=\"1\"><v>45356.5</v></c></row>{more}"
        );
        let parts = |kind: &str, target: &str| {
            format!(
                "<Relationships xmlns=\"http://schemas.openxmlformats.org/package/2006/relationships\">\
                 <Relationship Id=\"a\" Type=\"{PARTS}/{kind}\" Target=\"{target}\"/></Relationships>"
            )
        };
        archive(&[
            ("_rels/.rels", &parts("officeDocument", "xl/workbook.xml")),
            (
                "xl/workbook.xml",
                &format!(
                    "<workbook {MAIN} xmlns:r=\"{PARTS}\"><sheets><sheet name=\"Pupils\" sheetId=\"1\" r:id=\"a\"/>\
                     </sheets></workbook>"
                ),
            ),
            ("xl/_rels/workbook.xml.rels", &parts("worksheet", "worksheets/sheet1.xml")),
            (
                "xl/styles.xml",
                &format!(
                    "<styleSheet {MAIN}><numFmts><numFmt numFmtId=\"164\" formatCode=\"00000\"/></numFmts>\
                     <cellXfs><xf numFmtId=\"0\"/><xf numFmtId=\"14\"/><xf numFmtId=\"164\"/></cellXfs></styleSheet>"
                ),
            ),
            ("xl/worksheets/sheet1.xml", &format!("<worksheet {MAIN}><sheetData>{rows}</sheetData></worksheet>")),
        ])
    }

    /// An OpenDocument file with one sheet, as LibreOffice saves it: the rest of the sheet is one repeated empty cell.
    fn document() -> Vec<u8> {
        let cell = |kind: &str, value: &str, shown: &str| {
            format!("<table:table-cell office:value-type=\"{kind}\"{value}><text:p>{shown}</text:p></table:table-cell>")
        };
        let texts = ["id", "name", "price", "born", "ok"].map(|name| cell("string", "", name)).concat();
        let row = [
            cell("float", " office:value=\"1\"", "1"),
            cell("string", "", "007"),
            cell("currency", " office:value=\"2.5\"", "2,50 €"),
            cell("date", " office:date-value=\"2024-03-05\"", "05.03.24"),
            cell("boolean", " office:boolean-value=\"true\"", "WAHR"),
        ];
        let rest = "<table:table-row table:number-rows-repeated=\"1048574\">\
                    <table:table-cell table:number-columns-repeated=\"16384\"/></table:table-row>";
        let spaces = ["office", "table", "text"]
            .map(|name| format!(" xmlns:{name}=\"urn:oasis:names:tc:opendocument:xmlns:{name}:1.0\""));
        let content = format!(
            "<office:document-content{}><office:body><office:spreadsheet><table:table table:name=\"Pupils\">\
             <table:table-row>{texts}</table:table-row><table:table-row>{}</table:table-row>{rest}\
             </table:table></office:spreadsheet></office:body></office:document-content>",
            spaces.concat(),
            row.concat()
        );
        let manifest = "<manifest:manifest xmlns:manifest=\"urn:oasis:names:tc:opendocument:xmlns:manifest:1.0\"/>";
        archive(&[
            ("mimetype", "application/vnd.oasis.opendocument.spreadsheet"),
            ("content.xml", &content),
            ("META-INF/manifest.xml", manifest),
        ])
    }

    #[test]
    fn a_formula_without_a_result_is_found_in_any_row_and_column() {
        let book = book_with(r#"<row r="5000"><c r="C5000"><f>A3</f></c><c r="D5000"><f>A3</f><v/></c></row>"#);
        let warning = sheet(book, None, 0).unwrap().warning.unwrap();
        assert!(warning.contains("without a result in born, column 4:"), "{warning}");
    }

    #[test]
    fn a_stray_cell_takes_no_memory_for_the_empty_ones() {
        let mut text = String::new();
        let book = book_with(r#"<row r="1048576"><c r="XFD1048576"><v>7</v></c></row>"#);
        sheet(book, None, 0).unwrap().rows.read_to_string(&mut text).unwrap();
        assert_eq!(text.lines().count(), 1 << 20);
        assert!(text.len() < 2 << 20 && text.ends_with(",,7\n"));
    }

    #[test]
    fn formats_of_zeros_are_kept_and_numbers_that_are_no_dates_refused() {
        let mut text = String::new();
        let book = book_with(r#"<row r="5"><c r="A5" s="2"><v>501</v></c><c r="B5" s="2"><v>2.5</v></c></row>"#);
        sheet(book, None, 0).unwrap().rows.read_to_string(&mut text).unwrap();
        assert!(text.ends_with("\n00501,2.5,\n"), "{text}");
        let failure =
            sheet(book_with(r#"<row r="5"><c r="C5" s="1"><v>20240101</v></c></row>"#), None, 0).err().unwrap();
        assert!(failure.message.starts_with("row 5: the number 20240101"), "{failure:?}");
    }

    #[test]
    fn a_sheet_of_opendocument_comes_with_its_types() {
        let mut text = String::new();
        sheet(document(), None, 0).unwrap().rows.read_to_string(&mut text).unwrap();
        assert_eq!(text, "\"id\",\"name\",\"price\",\"born\",\"ok\"\n1,\"007\",2.5,2024-03-05,true\n");
    }

    #[test]
    fn a_sheet_comes_with_its_types_under_the_numbers_of_its_rows() {
        let mut text = String::new();
        sheet(book(), None, 0).unwrap().rows.read_to_string(&mut text).unwrap();
        assert_eq!(text, "\n\"id\",\"na\"\"me\",\"born\"\n1,\"007\",2024-03-05\n2.5,true,2024-03-05T12:00:00Z\n");
        let failure = sheet(book(), Some("Teachers"), 0).err().unwrap();
        assert_eq!(failure.hint.as_deref(), Some("its sheets are: Pupils"));
        assert!(sheet(b"PK\x03\x04 and no more".to_vec(), None, 0).is_err());
        let failure = sheet(archive(&[("people.csv", "id,name\n1,Ann\n")]), None, 0).err().unwrap();
        assert!(failure.message.ends_with("a ZIP archive without a workbook"), "{failure:?}");
    }

    #[test]
    fn a_column_of_formulas_has_its_place_unless_their_rows_are_skipped() {
        let book = || book_with(r#"<row r="5"><c r="E5"><f>1+1</f><v></v></c></row>"#);
        let found = sheet(book(), None, 4).unwrap();
        let text = std::io::read_to_string(found.rows).unwrap();
        assert_eq!(found.uncalculated, [4]);
        assert!(text.ends_with(",,\n"), "{text}");
        assert!(sheet(book(), None, 5).unwrap().uncalculated.is_empty());
    }
}
