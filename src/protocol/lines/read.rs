//! Strict parsing of a line as a row, by column names. Types are checked when the write is applied.

use std::collections::HashMap;

use super::super::json::read_line;
use super::{Dialect, Field, LineFormat, MAX_FIELDS, Scan};
use crate::rows::{Columns, FileValue};
use ddb_model::{Cell, Code, ColumnType, Failure, Ids, PutRow, Table, Value, check_row_id};

/// The meaning of a name in a line.
#[derive(Clone, Copy, Debug)]
struct Slot {
    /// The row id.
    id: bool,
    /// A column, by its position in the table; `None` for the row id alone.
    column: Option<u32>,
}

/// Parses the lines of an import into one table.
#[derive(Debug)]
pub struct RowReader {
    format: LineFormat,
    table: Table,
    /// The name of the row id in lines.
    id: String,
    slots: HashMap<String, Slot>,
    /// The prefix of generated row ids, which is followed by the line number; `None` refuses rows without an id.
    generate: Option<String>,
    /// The lines that got an id in this way, until they are taken.
    numbered_lines: Vec<u64>,
    /// Whether rows without an id are passed on with an empty one.
    appends: bool,
    /// Whether every empty field is passed on as null, because it replaces an existing value.
    merges: bool,
    /// The columns of a CSV file, once its header has been read.
    header: Option<Vec<Slot>>,
    /// The positions of the fields in the last record, kept for their memory.
    positions: Vec<Field>,
}

impl RowReader {
    /// Parses rows for `table`. `id` names the row id's column; by default it is the table's `id` column, or else
    /// `row_id`.
    pub fn new(format: LineFormat, table: Table, id: Option<&str>) -> RowReader {
        let id = id.unwrap_or(table.id_name()).to_string();
        let mut slots: HashMap<String, Slot> = table
            .columns
            .iter()
            .zip(0..)
            .map(|(column, index)| (column.name.clone(), Slot { id: false, column: Some(index) }))
            .collect();
        let slot = slots.entry(id.clone()).or_insert(Slot { id: true, column: None });
        slot.id = true;
        if table.is_id_column(&id) {
            // The column is the row id itself, which is not stored among the values.
            slot.column = None;
        }
        if table.is_exact() {
            // An import may use this name for a row id that is not `id`.
            slots.insert("row_id".into(), Slot { id: true, column: None });
        }
        let (generate, numbered_lines, appends, merges, header, positions) = Default::default();
        RowReader { format, table, id, slots, generate, numbered_lines, appends, merges, header, positions }
    }

    /// Accepts rows without an id, and leaves it empty.
    #[must_use]
    pub fn appending(self, appends: bool) -> RowReader {
        RowReader { appends, ..self }
    }

    /// Reads rows that are merged into existing ones.
    #[must_use]
    pub fn merging(self, merges: bool) -> RowReader {
        RowReader { merges, ..self }
    }

    /// Takes the lines before `end` whose numbers became row ids.
    pub fn take_numbered_lines(&mut self, end: u64) -> Vec<u64> {
        let count = self.numbered_lines.partition_point(|line| *line < end);
        self.numbered_lines.drain(..count).collect()
    }

    /// Generates an id for rows without one: the prefix and the line number. Text ids are padded with zeros, so that
    /// they sort.
    ///
    /// # Errors
    /// `bad_request` for a prefix if row ids are integers, `bad_name` for a prefix that is not valid in a row id.
    pub fn generate(mut self, prefix: &str) -> Result<RowReader, Failure> {
        if self.table.name_type() == Ids::Int && !prefix.is_empty() {
            let what = "generated row ids can have no prefix: in this table they are integers";
            return Err(Failure::new(Code::BadRequest, what).hint(APPEND_HINT));
        }
        check_row_id(&generated(prefix, 1))?;
        self.generate = Some(prefix.into());
        Ok(self)
    }

    /// Whether the next record is a row: the header of CSV has been read.
    pub fn is_ready(&self) -> bool {
        self.format == LineFormat::Jsonl || self.header.is_some()
    }

    /// The names of the columns that the rows' cells refer to.
    pub fn columns(&self) -> Vec<String> {
        self.table.columns.iter().map(|column| column.name.clone()).collect()
    }

    /// The row in `record`, which begins at `line`; `None` for a header or an empty line.
    ///
    /// # Errors
    /// `bad_line`, `unknown_column` or `type_mismatch`, with the line and the reason.
    pub fn read(&mut self, line: u64, record: &[u8]) -> Result<Option<PutRow>, Failure> {
        let record = record.strip_suffix(b"\n").unwrap_or(record);
        let record = record.strip_suffix(b"\r").unwrap_or(record);
        if record.is_empty() {
            return Ok(None);
        }
        let row = match self.format {
            LineFormat::Jsonl if record.iter().all(u8::is_ascii_whitespace) => Ok(None),
            LineFormat::Jsonl => self.object(line, record).map(Some),
            LineFormat::Csv => self.fields(line, record),
        };
        row.map_err(|failure| failure.at_line(line))
    }

    fn object(&mut self, line: u64, record: &[u8]) -> Result<PutRow, Failure> {
        let Columns::<FileValue<'_>>(given) = read_line(record)?;
        let mut row_id = None;
        let mut cells = Vec::with_capacity(given.len());
        for (name, value) in given {
            let slot = self.slot(&name)?;
            let value = match value {
                FileValue::Integer(digits) => self.integer(digits, &name, slot)?,
                FileValue::Other(value) => value,
            };
            if slot.id {
                row_id = self.id_text(&value)?.or(row_id);
            }
            if let Some(column) = slot.column {
                cells.push((column, Cell::Exact(value)));
            }
        }
        self.row(line, row_id, cells)
    }

    /// The value of a JSON integer. Hashes lie on both sides of the limit of 64 bits, so a text column takes them all.
    fn integer(&self, digits: &str, name: &str, slot: Slot) -> Result<Value, Failure> {
        let kind = match slot.column {
            Some(column) => self.table.columns[column as usize].kind.for_commands(),
            None if self.table.id_type() == Some(ColumnType::Int) => ColumnType::Int,
            None => ColumnType::Text,
        };
        match (digits.parse(), kind) {
            (Ok(number), _) if kind != ColumnType::Text => Ok(Value::Int(number)),
            (_, ColumnType::Text | ColumnType::Decimal(_)) => Ok(Value::Text(digits.into())),
            _ => match Value::parse_json(digits) {
                Ok(float) => Ok(float),
                Err(_) if kind == ColumnType::Any => Ok(Value::Text(digits.into())),
                Err(why) => Err(bad(format!("column \"{name}\": {why}")).hint("a text column keeps all its digits")),
            },
        }
    }

    fn fields(&mut self, line: u64, record: &[u8]) -> Result<Option<PutRow>, Failure> {
        let record = std::str::from_utf8(record).map_err(|_| bad("it is not UTF-8"))?;
        let Some(header) = &self.header else {
            self.header = Some(self.read_header(record)?);
            return Ok(None);
        };
        let mut fields = split(record, &mut self.positions)?;
        // An empty line is no row, so this is how a row is written whose only value is null.
        if record == "," && header.len() == 1 {
            fields.pop();
        }
        if fields.len() != header.len() {
            return Err(bad(format!("it has {} fields, and the header has {}", fields.len(), header.len())));
        }
        let mut row_id = None;
        let mut cells = Vec::with_capacity(fields.len());
        for (slot, field) in header.iter().zip(fields) {
            let Some(field) = field else {
                // Explicitly null: a default is only for columns that are left out.
                let by_default = |column: &u32| {
                    self.merges || self.table.has_rules() || self.table.columns[*column as usize].default.is_some()
                };
                cells.extend(slot.column.filter(by_default).map(|column| (column, Cell::Exact(Value::Null))));
                continue;
            };
            if slot.id {
                row_id = Some(field.clone());
            }
            if let Some(column) = slot.column {
                let is_json = self.table.columns[column as usize].kind == ColumnType::Json;
                cells.push((column, if is_json { Cell::of_json_text(field) } else { Cell::Text(field) }));
            }
        }
        self.row(line, row_id, cells).map(Some)
    }

    fn read_header(&self, record: &str) -> Result<Vec<Slot>, Failure> {
        let mut names: Vec<String> = Vec::new();
        let mut slots = Vec::new();
        for name in split(record.trim_start_matches('\u{feff}'), &mut Vec::new())? {
            let name = name.ok_or_else(|| bad("the header has a column without a name"))?;
            slots.push(self.slot(&name)?);
            if names.contains(&name) {
                return Err(bad(format!("the header has column \"{name}\" twice")));
            }
            names.push(name);
        }
        if self.generate.is_none() && !self.appends && !slots.iter().any(|slot| slot.id) {
            return Err(self.no_id());
        }
        Ok(slots)
    }

    fn slot(&self, name: &str) -> Result<Slot, Failure> {
        match self.slots.get(name) {
            Some(slot) => Ok(*slot),
            None => Err(self.table.column(name).map_or_else(Failure::from, |_| bad("it cannot be read"))),
        }
    }

    /// The row id in a JSON value.
    fn id_text(&self, value: &Value) -> Result<Option<String>, Failure> {
        // If the row id is a declared column, its type decides which JSON type is accepted.
        let kind = if self.table.is_id_column(&self.id) { self.table.id_type() } else { None };
        match (value, kind) {
            (Value::Null, _) => Ok(None),
            (Value::Int(number), Some(ColumnType::Int | ColumnType::Any) | None) => Ok(Some(number.to_string())),
            (Value::Text(text), Some(ColumnType::Text | ColumnType::Any) | None) => Ok(Some(text.clone())),
            (_, Some(ColumnType::Int)) => Err(misfit(&self.id, "an integer")),
            (_, Some(ColumnType::Text)) => Err(misfit(&self.id, "a string")),
            _ => Err(misfit(&self.id, "a string or an integer")),
        }
    }

    fn row(&mut self, line: u64, row_id: Option<String>, cells: Vec<(u32, Cell)>) -> Result<PutRow, Failure> {
        if self.appends && row_id.is_none() {
            return Ok(PutRow { line, row_id: String::new(), cells });
        }
        let made = || {
            let prefix = self.generate.as_deref()?;
            self.numbered_lines.push(line);
            let int = self.table.name_type() == Ids::Int;
            Some(if int { line.to_string() } else { generated(prefix, line) })
        };
        let row_id = row_id.or_else(made).ok_or_else(|| self.no_id())?;
        check_row_id(&row_id)?;
        Ok(PutRow { line, row_id, cells })
    }

    fn no_id(&self) -> Failure {
        missing_row_id(&self.id)
    }
}

/// The hint for rows without ids that cannot get their line numbers.
pub const APPEND_HINT: &str = "--append gives rows without ids new ones";

/// The error for a line or a header without `column`, the row id.
pub fn missing_row_id(column: &str) -> Failure {
    bad(format!("it has no row id: column \"{column}\" is missing"))
        .hint(format!("{APPEND_HINT}, --id COLUMN takes them from a column, and --generate-ids uses line numbers"))
}

/// Checks a line of JSON whose table does not exist yet.
///
/// # Errors
/// It is not an object, or no column could have one of its values.
pub fn check_object(record: &[u8]) -> Result<(), Failure> {
    read_line::<Columns<FileValue<'_>>>(record).map(drop)
}

/// The generated id of a row.
fn generated(prefix: &str, line: u64) -> String {
    format!("{prefix}{line:010}")
}

/// Whether a row id has the form of a line number without a prefix.
pub fn is_line_number(row_id: &str) -> bool {
    row_id.starts_with('0') && row_id.parse().is_ok_and(|line| generated("", line) == row_id)
}

fn bad(message: impl Into<String>) -> Failure {
    Failure::new(Code::BadLine, message)
}

fn misfit(id: &str, wanted: &str) -> Failure {
    Failure::new(Code::TypeMismatch, format!("column \"{id}\" is the row id, and must be {wanted}"))
}

/// Refuses a record with more than `MAX_FIELDS`.
pub fn check_field_count(count: usize) -> Result<(), Failure> {
    if count > MAX_FIELDS { Err(bad(format!("it has more than {MAX_FIELDS} fields"))) } else { Ok(()) }
}

/// Splits a CSV record into fields; an empty field without quotes is null.
fn split(record: &str, fields: &mut Vec<Field>) -> Result<Vec<Option<String>>, Failure> {
    match Dialect::STRICT.scan(record.as_bytes(), true, fields) {
        Scan::Record { .. } => check_field_count(fields.len())?,
        Scan::Lost { closes: Some(_), .. } => {
            return Err(bad(format!("text follows the closing quote of field {}", fields.len())));
        }
        Scan::Lost { .. } | Scan::Open => return Err(bad("a quote is not closed")),
    }
    let text =
        |field: &Field| (field.quoted || field.start < field.end).then(|| Dialect::STRICT.text(record, field).into());
    Ok(fields.iter().map(text).collect())
}

#[cfg(test)]
mod tests {
    use super::super::{write_csv_head, write_line};
    use super::*;
    use ddb_model::{ColumnSpec, Row, RowKey};

    fn table(columns: &[&str]) -> Table {
        let specs: Vec<ColumnSpec> = columns.iter().map(|word| ColumnSpec::parse(word).unwrap()).collect();
        Table::declare(1, "t", &specs, 1).unwrap()
    }

    fn stored(table: &Table, put: PutRow) -> Row {
        let id = RowKey::new(table, &put.row_id).unwrap().id(table);
        let mut values = vec![Value::Null; table.columns.len()];
        for (column, cell) in put.cells {
            table.fill_one(&id, column as usize, cell, &mut values).unwrap();
        }
        if let Some(column) = table.id_column() {
            values[column] = id.clone();
        }
        Row { id, values, revision: 1 }
    }

    #[test]
    fn what_is_written_is_read_back_and_written_alike() {
        let columns = ["text:text", "int:int", "float:float", "bool:bool", "json:json", "at:timestamp"];
        let text = |text: &str| Value::Text(text.into());
        let json = |text: &str| Value::Json(text.into());
        let rows = [
            vec![text("a"), Value::Int(i64::MIN), Value::Float(0.1), Value::Bool(true), json("[1,2.50]"), Value::Null],
            vec![text(""), Value::Null, Value::Float(7.0), Value::Null, text("word"), text("2024-02-29T12:00:00Z")],
            vec![text(" a,\"b\"\r\n\tc "), Value::Null, Value::Null, Value::Null, json("{\"k\":\"\\n\"}"), Value::Null],
            vec![text("null"), Value::Int(0), Value::Float(1e300), Value::Bool(false), Value::Int(7), Value::Null],
            vec![Value::Null; 6],
        ];
        for id in [&[][..], &["id:int"]] {
            let table = table(&[id, &columns].concat());
            for format in [LineFormat::Csv, LineFormat::Jsonl] {
                let mut reader = RowReader::new(format, table.clone(), None);
                let mut head = Vec::new();
                write_csv_head(&mut head, &table);
                if format == LineFormat::Csv {
                    assert_eq!(reader.read(1, &head), Ok(None));
                }
                for values in &rows {
                    let own = if id.is_empty() { Value::Text("7".into()) } else { Value::Int(7) };
                    let declared = if id.is_empty() { vec![] } else { vec![own.clone()] };
                    let row = Row { id: own, values: [declared, values.clone()].concat(), revision: 1 };
                    let mut line = Vec::new();
                    write_line(&mut line, format, &table, &row);
                    let back = stored(&table, reader.read(2, &line).unwrap().unwrap());
                    assert_eq!(back, row, "{}", String::from_utf8_lossy(&line));
                }
            }
        }
    }

    #[test]
    fn a_bad_line_says_where_and_why() {
        let jsonl =
            |line: &str| RowReader::new(LineFormat::Jsonl, table(&["id:int", "name"]), None).read(7, line.as_bytes());
        for (line, code, said) in [
            (
                "{\"id\":1",
                Code::BadLine,
                "line 7: it is not the expected JSON: EOF while parsing an object at column 7",
            ),
            ("[1]", Code::BadLine, "line 7: it is not the expected JSON: an object was expected at column 1"),
            ("{\"name\":\"x\"}", Code::BadLine, "line 7: it has no row id: column \"id\" is missing"),
            ("{\"id\":\"1\"}", Code::TypeMismatch, "line 7: column \"id\" is the row id, and must be an integer"),
            ("{\"id\":1,\"nam\":1}", Code::UnknownColumn, "line 7: table \"t\" has no column \"nam\""),
            ("{\"id\":1,\"name\":1,\"name\":2}", Code::BadLine, "column \"name\" is given twice"),
        ] {
            let failure = jsonl(line).unwrap_err();
            assert!(failure.code == code && failure.message.contains(said), "{line}: {failure:?}");
        }
        assert_eq!(jsonl("  "), Ok(None));
        let csv = |head: &str, line: &str| {
            let mut reader = RowReader::new(LineFormat::Csv, table(&["name", "grade"]), None);
            reader.read(1, head.as_bytes()).and_then(|_| reader.read(7, line.as_bytes()))
        };
        for (head, line, said) in [
            ("name,grade", "", "line 1: it has no row id: column \"row_id\" is missing"),
            ("row_id,nam", "", "line 1: table \"t\" has no column \"nam\""),
            ("row_id,name,name", "", "line 1: the header has column \"name\" twice"),
            ("row_id,name", "1", "line 7: it has 1 fields, and the header has 2"),
            ("row_id,name", ",x", "line 7: it has no row id"),
            ("row_id,name", ",".repeat(MAX_FIELDS).as_str(), "line 7: it has more than 16384 fields"),
            ("row_id,name", "1,\"x\"y", "line 7: text follows the closing quote of field 2"),
            ("row_id,name", "1,\"x", "line 7: a quote is not closed"),
        ] {
            let failure = csv(head, line).unwrap_err();
            assert!(failure.message.contains(said), "{head} {line}: {failure:?}");
        }
    }

    #[test]
    fn an_integer_beyond_64_bits_keeps_its_digits_or_is_refused() {
        let (long, text) = ("18446744073709551615", |text: &str| Some(Value::Text(text.into())));
        for (column, given, wanted) in [
            ("n:text", long, text(long)),
            ("n:text", "-7", text("-7")),
            ("n", long, text(long)),
            ("n", "7", Some(Value::Int(7))),
            ("n:json", &format!("[{long}]"), Some(Value::Json(format!("[{long}]")))),
            ("n:float", "10000000000000000000", Some(Value::Float(1e19))),
            ("n:float", long, None),
            ("n:int", long, None),
        ] {
            let line = format!("{{\"row_id\":{long},\"n\":{given}}}");
            let row = RowReader::new(LineFormat::Jsonl, table(&[column]), None).object(1, line.as_bytes()).ok();
            let wanted = wanted.map(|value| (long.to_string(), vec![(0, Cell::Exact(value))]));
            assert_eq!(row.map(|row| (row.row_id, row.cells)), wanted, "{column} {given}");
        }
    }

    #[test]
    fn a_prefix_with_which_no_row_id_begins_is_refused_at_once() {
        let reader = |prefix: &str| RowReader::new(LineFormat::Jsonl, table(&["name"]), None).generate(prefix);
        let longest = "é".repeat(251);
        for prefix in ["", "a", "..", &longest] {
            let row = reader(prefix).unwrap().object(7, b"{\"name\":\"x\"}").unwrap();
            assert_eq!(row.row_id, format!("{prefix}0000000007"));
        }
        for prefix in ["a\n", &format!("{longest}a")] {
            assert_eq!(reader(prefix).err().map(|failure| failure.code), Some(Code::BadName), "{prefix:?}");
        }
    }

    #[test]
    fn another_column_may_be_the_row_id_and_is_kept_if_it_is_declared() {
        let mut reader = RowReader::new(LineFormat::Csv, table(&["iata", "name"]), Some("iata"));
        assert_eq!(reader.read(1, "\u{feff}iata,name\r\n".as_bytes()), Ok(None));
        let row = reader.read(2, b"00M,\"\"\r\n").unwrap().unwrap();
        let text = |text: &str| Cell::Text(text.into());
        assert_eq!(row, PutRow { line: 2, row_id: "00M".into(), cells: vec![(0, text("00M")), (1, text(""))] });
        let mut reader = RowReader::new(LineFormat::Jsonl, table(&["name"]), Some("iata"));
        let row = reader.object(3, b"{\"name\":null,\"iata\":7}").unwrap();
        assert_eq!(row, PutRow { line: 3, row_id: "7".into(), cells: vec![(0, Cell::Exact(Value::Null))] });
    }
}
