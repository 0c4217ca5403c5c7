//! The bodies of SQL requests and answers, in both directions.
//!
//! An answer is `{"columns":[{"name","type"}],"rows":[[…]],"count","revision"}`. As lines it is an object with
//! `columns` and `revision`, an array per row, and finally `{"count"}` or the error that ended it early. An answer
//! without this last line is incomplete. After the count there may be `warnings`, an array of texts.

use serde::de::{Deserialize, Deserializer, Error as _, IgnoredAny};
use serde_json::value::RawValue;

use super::SqlSettings;
use crate::error::{decode_failure, encode_failure};
use crate::json::{read_object, write_number, write_text, write_value};
use crate::lines::{LineFormat, write_csv_field, write_csv_text, write_excel_head, write_excel_row};
use crate::rows::{Answered, Columns, Exact};
use ddb_model::{Code, Failure, SqlColumn, SqlParams, SqlQuery, Value, encode_base64};

#[derive(serde::Deserialize)]
#[serde(deny_unknown_fields)]
struct Body {
    query: String,
    params: Option<Params>,
    #[serde(default)]
    write: bool,
    #[serde(default)]
    settings: SqlSettings,
}

/// The body of `POST /v1/sql`.
#[derive(Debug, PartialEq)]
pub struct SqlRequest {
    /// The text and its parameters.
    pub query: SqlQuery,
    /// Whether the statements may write.
    pub may_write: bool,
    /// The settings under which they begin.
    pub settings: SqlSettings,
}

/// More parameters than this do not fit into a request together with their names.
const MAX_PARAMS: usize = 1_000_000;

struct Params(SqlParams);

impl<'de> Deserialize<'de> for Params {
    fn deserialize<D: Deserializer<'de>>(reader: D) -> Result<Self, D::Error> {
        let raw = <&RawValue>::deserialize(reader)?.get();
        let said = |error: serde_json::Error| D::Error::custom(crate::json::without_place(&error.to_string()));
        match raw.as_bytes().first() {
            Some(b'[') => {
                // Counting them takes no memory, and each takes 16 times that of its text.
                if raw.len() > MAX_PARAMS
                    && serde_json::from_str::<Vec<IgnoredAny>>(raw).map_err(said)?.len() > MAX_PARAMS
                {
                    return Err(D::Error::custom(format_args!("params has more than {MAX_PARAMS} values")));
                }
                let values: Vec<Exact> = serde_json::from_str(raw).map_err(said)?;
                Ok(Params(SqlParams::Listed(values.into_iter().map(|value| value.0).collect())))
            }
            Some(b'{') => {
                let Columns(values): Columns<Exact> = serde_json::from_str(raw).map_err(said)?;
                Ok(Params(SqlParams::Named(values.into_iter().map(|(name, value)| (name, value.0)).collect())))
            }
            _ => Err(D::Error::custom("params must be an array, or an object of names and values")),
        }
    }
}

/// `POST /v1/sql`: `{"query","params"?,"write"?,"settings"?}`; the parameters are an array, or an object by name.
///
/// # Errors
/// `bad_json`.
pub fn parse_sql(body: &[u8]) -> Result<SqlRequest, Failure> {
    let Body { query, params, write, settings } = read_object(body)?;
    let params = params.map_or(SqlParams::Listed(Vec::new()), |params| params.0);
    Ok(SqlRequest { query: SqlQuery { text: query, params }, may_write: write, settings })
}

/// `GET /v1/sql?query=&params=`: the parameters are the same JSON as in a body.
///
/// # Errors
/// `bad_request` for parameters that are none.
pub fn parse_sql_params(text: &str) -> Result<SqlParams, Failure> {
    let params: Params = serde_json::from_str(text).map_err(|error| {
        let said = crate::json::without_place(&error.to_string()).to_string();
        Failure::new(Code::BadRequest, format!("parameter \"params\" is not the expected JSON: {said}"))
    })?;
    Ok(params.0)
}

/// The body that `parse_sql` reads.
pub fn encode_sql(query: &SqlQuery, write: bool, settings: SqlSettings) -> Vec<u8> {
    let mut out = b"{\"query\":".to_vec();
    write_text(&mut out, &query.text);
    out.extend_from_slice(b",\"params\":");
    match &query.params {
        SqlParams::Listed(values) => write_array(&mut out, values),
        SqlParams::Named(values) => {
            out.push(b'{');
            for (at, (name, value)) in values.iter().enumerate() {
                if at > 0 {
                    out.push(b',');
                }
                write_text(&mut out, name);
                out.push(b':');
                write_value(&mut out, value);
            }
            out.push(b'}');
        }
    }
    if !settings.is_empty() {
        out.extend_from_slice(b",\"settings\":");
        // Bools and an enum always serialize.
        out.extend(serde_json::to_vec(&settings).unwrap_or_default());
    }
    out.extend_from_slice(if write { b",\"write\":true}" } else { b"}" });
    out
}

pub(crate) fn write_array(out: &mut Vec<u8>, values: &[Value]) {
    out.push(b'[');
    for (at, value) in values.iter().enumerate() {
        if at > 0 {
            out.push(b',');
        }
        write_value(out, value);
    }
    out.push(b']');
}

/// The format of an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SqlShape {
    /// One object.
    Whole,
    /// One of several such objects; the revision follows once after all of them.
    Part,
    /// A line per row.
    Lines,
    /// CSV, with a header.
    Csv,
    /// CSV for spreadsheets.
    Excel,
}

impl SqlShape {
    /// Reads the parameter `format`: `json`, `jsonl`, `csv` or `excel`.
    ///
    /// # Errors
    /// `bad_request` for anything else.
    pub fn parse(text: &str) -> Result<SqlShape, Failure> {
        match text {
            "json" => Ok(SqlShape::Whole),
            text if text == LineFormat::Jsonl.as_str() => Ok(SqlShape::Lines),
            text if text == LineFormat::Csv.as_str() => Ok(SqlShape::Csv),
            "excel" => Ok(SqlShape::Excel),
            _ => Err(Failure::new(Code::BadRequest, "parameter \"format\" must be json, jsonl, csv or excel")),
        }
    }

    /// Whether it has nothing but the columns and rows of one result.
    pub fn is_csv(self) -> bool {
        matches!(self, SqlShape::Csv | SqlShape::Excel)
    }

    /// The content type of an answer.
    pub fn content_type(self) -> &'static str {
        match self {
            SqlShape::Whole | SqlShape::Part => "application/json",
            SqlShape::Lines => "application/x-ndjson",
            SqlShape::Csv | SqlShape::Excel => "text/csv; charset=utf-8",
        }
    }

    /// Appends the text before the rows.
    pub fn open(self, out: &mut Vec<u8>, columns: &[SqlColumn], revision: u64) {
        if self == SqlShape::Excel {
            return write_excel_head(out, columns.iter().map(|column| column.name.as_str()));
        }
        if self == SqlShape::Csv {
            return write_fields(out, columns.iter(), |out, column| write_csv_field(out, &column.name, b',', false));
        }
        out.extend_from_slice(b"{\"columns\":[");
        for (at, column) in columns.iter().enumerate() {
            out.extend_from_slice(if at > 0 { b",{\"name\":" } else { b"{\"name\":" });
            write_text(out, &column.name);
            out.extend_from_slice(b",\"type\":");
            write_text(out, &column.kind.to_string());
            out.push(b'}');
        }
        match self {
            SqlShape::Whole | SqlShape::Part => out.extend_from_slice(b"],\"rows\":["),
            SqlShape::Lines | SqlShape::Csv | SqlShape::Excel => {
                out.extend_from_slice(b"],\"revision\":");
                write_number(out, revision);
                out.extend_from_slice(b"}\n");
            }
        }
    }

    /// Appends a row.
    pub fn row(self, out: &mut Vec<u8>, row: &[Value], first: bool) {
        if self == SqlShape::Excel {
            return write_excel_row(out, row);
        }
        if self == SqlShape::Csv {
            return write_fields(out, row.iter(), write_field);
        }
        if self != SqlShape::Lines && !first {
            out.push(b',');
        }
        write_array(out, row);
        if self == SqlShape::Lines {
            out.push(b'\n');
        }
    }

    /// Appends the part after the last row; `changed` is the number of changed rows.
    pub fn close(self, out: &mut Vec<u8>, count: u64, changed: Option<u64>, revision: u64, warnings: &[String]) {
        if self.is_csv() {
            return;
        }
        out.extend_from_slice(if self == SqlShape::Lines { b"{\"count\":" } else { b"],\"count\":" });
        write_number(out, count);
        if let Some(changed) = changed {
            out.extend_from_slice(b",\"changed\":");
            write_number(out, changed);
        }
        if self == SqlShape::Whole {
            out.extend_from_slice(b",\"revision\":");
            write_number(out, revision);
        }
        if !warnings.is_empty() {
            out.extend_from_slice(b",\"warnings\":");
            let warnings: Vec<Value> = warnings.iter().cloned().map(Value::Text).collect();
            write_array(out, &warnings);
        }
        out.extend_from_slice(if self == SqlShape::Lines { b"}\n" } else { b"}" });
    }

    /// The last line of an answer that ended early; `None` if the format can only break off the stream.
    pub fn cut_short(self, failure: &Failure) -> Option<Vec<u8>> {
        (self == SqlShape::Lines).then(|| [encode_failure(failure, false), b"\n".to_vec()].concat())
    }
}

fn write_fields<T>(out: &mut Vec<u8>, fields: impl Iterator<Item = T>, write: impl Fn(&mut Vec<u8>, T)) {
    for (at, field) in fields.enumerate() {
        if at > 0 {
            out.push(b',');
        }
        write(out, field);
    }
    out.push(b'\n');
}

fn write_field(out: &mut Vec<u8>, value: &Value) {
    match value {
        Value::Null => {}
        Value::Text(text) => write_csv_text(out, text),
        Value::Bytes(bytes) => write_csv_text(out, &encode_base64(bytes)),
        other => {
            let mut json = String::new();
            other.write_json(&mut json);
            write_csv_field(out, &json, b',', false);
        }
    }
}

/// A line of an answer.
#[derive(Clone, Debug, PartialEq)]
pub enum SqlLine {
    /// The names of the columns.
    Columns(Vec<String>),
    /// A row.
    Row(Vec<Value>),
    /// The end of a complete answer, with warnings.
    End(Vec<String>),
    /// The error that ended the answer early.
    Failed(Failure),
}

/// Parses a line of an answer.
///
/// # Errors
/// `internal`: the other side does not speak this protocol.
pub fn decode_sql_line(line: &[u8]) -> Result<SqlLine, Failure> {
    #[derive(serde::Deserialize)]
    struct Named {
        name: String,
    }
    #[derive(serde::Deserialize)]
    struct Object {
        columns: Option<Vec<Named>>,
        #[serde(default)]
        warnings: Vec<String>,
    }
    if line.first() == Some(&b'[') {
        let values: Vec<Answered> = crate::decode(line)?;
        return Ok(SqlLine::Row(values.into_iter().map(|value| value.0).collect()));
    }
    if let Some(failure) = decode_failure(line) {
        return Ok(SqlLine::Failed(failure));
    }
    let Object { columns, warnings } = crate::decode(line)?;
    Ok(match columns {
        Some(columns) => SqlLine::Columns(columns.into_iter().map(|column| column.name).collect()),
        None => SqlLine::End(warnings),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use ddb_model::ColumnType;

    #[test]
    fn a_query_and_its_parameters_come_over_exactly() {
        let values = [Value::Int(i64::MIN), Value::Float(0.1), Value::Text("a\"é".into()), Value::Null];
        let named = [("a".to_string(), Value::Bool(true)), ("b".to_string(), Value::Json("[1,2.50]".into()))];
        for params in [SqlParams::Listed(values.to_vec()), SqlParams::Named(named.to_vec())] {
            let query = SqlQuery { text: "SELECT\n?".into(), params };
            let chosen = SqlSettings { defer_foreign_keys: Some(false), quoted_text: true, ..SqlSettings::default() };
            for (may_write, settings) in [(false, SqlSettings::default()), (true, chosen)] {
                let request = SqlRequest { query: query.clone(), may_write, settings };
                assert_eq!(parse_sql(&encode_sql(&query, may_write, settings)), Ok(request));
            }
        }
        for (body, said) in [
            ("{}", "missing field `query`"),
            ("{\"query\":1}", "expected a string"),
            ("{\"query\":\"x\",\"params\":1}", "params must be an array"),
            ("{\"query\":\"x\",\"params\":{\"a\":1,\"a\":2}}", "is given twice"),
            ("{\"query\":\"x\",\"params\":[9223372036854775808]}", "does not fit in 64 bits"),
            ("{\"query\":\"x\",\"sql\":1}", "unknown field `sql`"),
        ] {
            let failure = parse_sql(body.as_bytes()).unwrap_err();
            assert!(failure.code == Code::BadJson && failure.message.contains(said), "{body}: {}", failure.message);
        }
    }

    #[test]
    fn an_answer_is_one_object_or_lines_that_come_back() {
        let columns = [SqlColumn::new("a", ColumnType::Int)];
        let rows = [vec![Value::Int(i64::MAX)], vec![Value::Null]];
        let written = |shape: SqlShape, warnings: &[String]| {
            let mut out = Vec::new();
            shape.open(&mut out, &columns, 7);
            rows.iter().enumerate().for_each(|(at, row)| shape.row(&mut out, row, at == 0));
            shape.close(&mut out, 2, None, 7, warnings);
            String::from_utf8(out).unwrap()
        };
        let wanted = "{\"columns\":[{\"name\":\"a\",\"type\":\"int\"}],\"rows\":[[9223372036854775807],[null]],\"count\":2,\"revision\":7}";
        assert_eq!(written(SqlShape::Whole, &[]), wanted);
        let warned = wanted.replace("\"revision\":7}", "\"revision\":7,\"warnings\":[\"a\"]}");
        assert_eq!(written(SqlShape::Whole, &["a".into()]), warned);
        let lines: Vec<SqlLine> = written(SqlShape::Lines, &["a".into()])
            .lines()
            .map(|line| decode_sql_line(line.as_bytes()).unwrap())
            .collect();
        let [one, two] = rows.map(SqlLine::Row);
        assert_eq!(lines, [SqlLine::Columns(vec!["a".into()]), one, two, SqlLine::End(vec!["a".into()])]);
        let failure = Failure::new(Code::Timeout, "too late");
        assert_eq!(decode_sql_line(&SqlShape::Lines.cut_short(&failure).unwrap()), Ok(SqlLine::Failed(failure)));
    }
}
