//! The lines of a change feed: the changes of a revision, bookmarks, rows, and the reason why a feed ended.

use serde::Deserialize;
use serde::de::Deserializer;

use crate::error::encode_failure;
use crate::json::{write_number, write_text, write_value};
use crate::rows::{Answered, Columns, RowObject, write_row};
use ddb_model::{
    Code, ColumnType, Failure, RevisionChanges, Row, RowMigration, SchemaChange, Table, Value, WriteOutcome, utc_ms,
};

/// Why a change is reported as an insert or a delete although it was something else.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Why {
    /// The row began or ceased to pass the feed's filters.
    Filter,
    /// The row expired.
    Expired,
}

/// A change of a row as reported by a feed.
pub struct ToldRow<'c> {
    /// Its table.
    pub table: &'c Table,
    /// Its id.
    pub id: &'c Value,
    /// The row before.
    pub before: Option<&'c Row>,
    /// The row after.
    pub after: Option<&'c Row>,
    /// The reason, if there is one to report.
    pub why: Option<Why>,
    /// The positions of the columns to show; `None` means all.
    pub shown: Option<&'c [usize]>,
}

/// Appends the beginning of a line, before the first change of a revision.
pub fn open_changes(out: &mut Vec<u8>, revision: &RevisionChanges) {
    out.extend_from_slice(b"{\"revision\":");
    write_number(out, revision.revision);
    out.extend_from_slice(b",\"time\":");
    write_text(out, &utc_ms(revision.at_ms));
    out.extend_from_slice(b",\"command\":");
    write_number(out, revision.command);
    if !revision.by.is_empty() {
        out.extend_from_slice(b",\"by\":");
        write_text(out, &revision.by);
    }
    out.extend_from_slice(b",\"changes\":[");
}

/// Appends the end of a line, without the line break.
pub fn close_changes(out: &mut Vec<u8>) {
    out.extend_from_slice(b"]}");
}

/// Appends a change of a row.
pub fn write_changed_row(out: &mut Vec<u8>, row: &ToldRow<'_>) {
    let op = match (row.before, row.after) {
        (None, _) => "insert",
        (_, None) => "delete",
        _ => "update",
    };
    out.extend_from_slice(b"{\"op\":\"");
    out.extend_from_slice(op.as_bytes());
    out.extend_from_slice(b"\",\"table\":\"");
    // Names contain nothing that needs escaping: `model::check_name`.
    out.extend_from_slice(row.table.name.as_bytes());
    out.extend_from_slice(b"\",\"row_id\":");
    write_value(out, row.id);
    for (name, image) in [(&b",\"before\":"[..], row.before), (b",\"after\":", row.after)] {
        out.extend_from_slice(name);
        match image {
            Some(image) => write_image(out, row.table, image, row.shown),
            None => out.extend_from_slice(b"null"),
        }
    }
    match row.why {
        Some(Why::Filter) => out.extend_from_slice(b",\"why\":\"filter\""),
        Some(Why::Expired) => out.extend_from_slice(b",\"why\":\"expired\""),
        None => {}
    }
    out.push(b'}');
}

fn write_image(out: &mut Vec<u8>, table: &Table, row: &Row, shown: Option<&[usize]>) {
    let mut separator = b'{';
    let mut cell = |place: usize| {
        let (Some(column), Some(value)) = (table.columns.get(place), row.values.get(place)) else { return };
        out.push(separator);
        separator = b',';
        write_text(out, &column.name);
        out.push(b':');
        write_value(out, value);
    };
    match shown {
        Some(shown) => shown.iter().for_each(|place| cell(*place)),
        None => (0..table.columns.len()).for_each(&mut cell),
    }
    if separator == b'{' {
        out.push(b'{');
    }
    out.push(b'}');
}

/// Appends a version of a row: `{"revision","time","op","data"}`.
pub fn write_version(out: &mut Vec<u8>, revision: u64, time: &str, op: &str, table: &Table, row: Option<&Row>) {
    out.extend_from_slice(
        format!("{{\"revision\":{revision},\"time\":\"{time}\",\"op\":\"{op}\",\"data\":").as_bytes(),
    );
    match row {
        Some(row) => write_image(out, table, row, None),
        None => out.extend_from_slice(b"null"),
    }
    out.push(b'}');
}

/// Appends a change of a table.
pub fn write_changed_table(out: &mut Vec<u8>, table: &Table, change: SchemaChange) {
    write_table(out, table, change, |_, _| {});
}

/// Appends a change of a table's columns, with what a copy needs to follow it from the schema `before`.
pub fn write_altered_table(out: &mut Vec<u8>, before: &Table, table: &Table) {
    let migration = RowMigration::through(before, [table]);
    write_table(out, table, SchemaChange::Altered, |out, place| {
        let column = &table.columns[place];
        let Some(old) = migration.source(place).map(|source| &before.columns[source]) else {
            out.extend_from_slice(b",\"added\":true,\"default\":");
            return write_value(out, column.default.as_ref().unwrap_or(&Value::Null));
        };
        if old.name != column.name {
            out.extend_from_slice(b",\"renamed_from\":");
            write_text(out, &old.name);
        }
        if migration.converts(place) {
            out.extend_from_slice(b",\"converted_from\":");
            write_text(out, &old.kind.to_string());
        }
    });
}

/// `more` appends further fields of the column at a position.
fn write_table(out: &mut Vec<u8>, table: &Table, change: SchemaChange, more: impl Fn(&mut Vec<u8>, usize)) {
    let (op, columns) = match change {
        SchemaChange::Created => ("create", true),
        SchemaChange::Altered => ("alter", true),
        SchemaChange::Replaced => ("replace", true),
        SchemaChange::Dropped => ("drop", false),
    };
    out.extend_from_slice(format!("{{\"op\":\"{op}\",\"table\":\"{}\"", table.name).as_bytes());
    if columns {
        for (place, column) in table.columns.iter().enumerate() {
            let before = if place == 0 { ",\"columns\":[" } else { "," };
            let kind = column.kind.to_string();
            out.extend_from_slice(format!("{before}{{\"name\":\"{}\",\"type\":\"{kind}\"", column.name).as_bytes());
            more(out, place);
            out.push(b'}');
        }
        out.push(b']');
    }
    out.push(b'}');
}

/// A line that says that all changes up to a revision were sent.
pub fn bookmark(revision: u64) -> Vec<u8> {
    format!("{{\"revision\":{revision},\"changes\":[]}}").into_bytes()
}

/// Appends the beginning of a line with current rows. The rows follow, separated by commas, and then `close_rows`.
pub fn open_rows(out: &mut Vec<u8>) {
    out.extend_from_slice(b"{\"rows\":[");
}

/// Appends a current row.
pub fn write_table_row(out: &mut Vec<u8>, table: &Table, row: &Row, shown: Option<&[usize]>) {
    out.extend_from_slice(b"{\"table\":\"");
    out.extend_from_slice(table.name.as_bytes());
    out.extend_from_slice(b"\",");
    let start = out.len();
    write_row(out, table, row, shown);
    // The opening brace of the row itself.
    out.remove(start);
}

/// Appends the end of a line with rows; `first` tells the reader to forget all rows that it has.
pub fn close_rows(out: &mut Vec<u8>, first: bool) {
    out.extend_from_slice(if first { b"],\"first\":true}" } else { b"]}" });
}

/// The last line of a feed that cannot continue. If the reader has to start again after `oldest`, that revision is
/// included.
pub fn feed_failure(failure: &Failure, oldest: Option<u64>) -> Vec<u8> {
    let mut body = encode_failure(failure, false);
    if let Some(oldest) = oldest
        && body.pop() == Some(b'}')
    {
        body.extend_from_slice(format!(",\"oldest\":{oldest}}}").as_bytes());
    }
    body
}

/// As `feed_failure`, as a whole line or event.
pub fn feed_end(failure: &Failure, oldest: Option<u64>, events: bool) -> Vec<u8> {
    let line = feed_failure(failure, oldest);
    if events { [b"event: failure\ndata: ", &*line, b"\n\n"].concat() } else { [&*line, b"\n"].concat() }
}

/// A decoded line of a feed.
#[derive(Clone, Debug, PartialEq)]
pub enum FeedLine {
    /// The changes of a revision; a bookmark if there are none.
    Changes(RevisionLine),
    /// Current rows; `true` means that the reader must forget all rows that it has.
    Rows(Vec<(String, RowObject)>, bool),
    /// Why the feed ends, and the revision after which the history begins if that is the reason.
    Failure(Failure, Option<u64>),
}

/// The changes of a revision.
#[derive(Clone, Debug, PartialEq)]
pub struct RevisionLine {
    /// The revision.
    pub revision: u64,
    /// When it was written; `None` for a bookmark.
    pub time: Option<String>,
    /// The user who wrote it, if logins are used.
    pub by: Option<String>,
    /// The changes.
    pub changes: Vec<ChangeLine>,
}

/// One change.
#[derive(Clone, Debug, PartialEq)]
pub struct ChangeLine {
    /// `insert`, `update` or `delete` of a row, or `create`, `alter`, `drop` or `replace` of a table.
    pub op: String,
    /// The table.
    pub table: String,
    /// The row; `None` if the table itself changed.
    pub row_id: Option<Value>,
    /// The columns before.
    pub before: Option<Vec<(String, Value)>>,
    /// The columns after.
    pub after: Option<Vec<(String, Value)>>,
    /// `filter` or `expired`, if that is the reason.
    pub why: Option<String>,
    /// The names and types of the table's columns since then.
    pub columns: Vec<(String, ColumnType)>,
}

#[derive(Deserialize)]
struct Line {
    revision: Option<u64>,
    time: Option<String>,
    by: Option<String>,
    #[serde(default)]
    changes: Vec<RawChange>,
    rows: Option<Vec<RawRow>>,
    #[serde(default)]
    first: bool,
    oldest: Option<u64>,
    error: Option<serde::de::IgnoredAny>,
}

#[derive(Deserialize)]
struct RawRow {
    table: String,
    row_id: Answered,
    data: Columns<Answered>,
    revision: u64,
}

#[derive(Deserialize)]
struct RawChange {
    op: String,
    table: String,
    row_id: Option<Answered>,
    #[serde(default, deserialize_with = "image")]
    before: Option<Vec<(String, Value)>>,
    #[serde(default, deserialize_with = "image")]
    after: Option<Vec<(String, Value)>>,
    why: Option<String>,
    #[serde(default)]
    columns: Vec<RawColumn>,
}

#[derive(Deserialize)]
struct RawColumn {
    name: String,
    #[serde(rename = "type")]
    kind: String,
}

fn plain(columns: Columns<Answered>) -> Vec<(String, Value)> {
    columns.0.into_iter().map(|(name, value)| (name, value.0)).collect()
}

fn image<'de, D: Deserializer<'de>>(reader: D) -> Result<Option<Vec<(String, Value)>>, D::Error> {
    Ok(Option::<Columns<Answered>>::deserialize(reader)?.map(plain))
}

/// Decodes a line of a feed.
///
/// # Errors
/// `internal`: the line is not valid in this protocol.
pub fn decode_feed_line(line: &[u8]) -> Result<FeedLine, Failure> {
    let strange = |why: String| Failure::new(Code::Internal, format!("invalid line in the feed: {why}"));
    let read: Line = serde_json::from_slice(line).map_err(|error| strange(error.to_string()))?;
    if read.error.is_some() {
        let failure = crate::decode_failure(line).ok_or_else(|| strange("it is no error".into()))?;
        return Ok(FeedLine::Failure(Failure { fate: WriteOutcome::NotApplied, ..failure }, read.oldest));
    }
    if let Some(rows) = read.rows {
        let row =
            |row: RawRow| (row.table, RowObject { id: row.row_id.0, data: plain(row.data), revision: row.revision });
        return Ok(FeedLine::Rows(rows.into_iter().map(row).collect(), read.first));
    }
    let revision = read.revision.ok_or_else(|| strange("it has no revision".into()))?;
    let changes = read.changes.into_iter().map(|change| ChangeLine {
        op: change.op,
        table: change.table,
        row_id: change.row_id.map(|id| id.0),
        before: change.before,
        after: change.after,
        why: change.why,
        columns: change
            .columns
            .into_iter()
            .map(|column| (column.name, ColumnType::parse(&column.kind).unwrap_or(ColumnType::Any)))
            .collect(),
    });
    Ok(FeedLine::Changes(RevisionLine { revision, time: read.time, by: read.by, changes: changes.collect() }))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use ddb_model::ColumnSpec;

    #[test]
    fn a_record_reads_as_the_manual_says_and_comes_back() {
        let specs = ["id", "name", "grade"].map(|word| ColumnSpec::parse(word).unwrap());
        let table = Arc::new(Table::declare(1, "students", &specs, 1).unwrap());
        let row = |grade: &str| {
            let values = ["1", "Ahmed", grade].map(|text| Value::Text(text.into()));
            Row { id: Value::Text("1".into()), values: values.into(), revision: 9 }
        };
        let (before, after) = (row("B"), row("A"));
        let revision =
            RevisionChanges { revision: 42, at_ms: 1_772_357_400_123, command: 42, by: "sara".into(), changes: vec![] };
        let mut out = Vec::new();
        open_changes(&mut out, &revision);
        let told = ToldRow {
            table: &table,
            id: &before.id,
            before: Some(&before),
            after: Some(&after),
            why: None,
            shown: None,
        };
        write_changed_row(&mut out, &told);
        close_changes(&mut out);
        let text = r#"{"revision":42,"time":"2026-03-01T09:30:00.123Z","command":42,"by":"sara","changes":[{"op":"update","table":"students","row_id":"1","before":{"id":"1","name":"Ahmed","grade":"B"},"after":{"id":"1","name":"Ahmed","grade":"A"}}]}"#;
        assert_eq!(String::from_utf8_lossy(&out), text);
        let FeedLine::Changes(line) = decode_feed_line(&out).unwrap() else { panic!("no changes") };
        assert_eq!((line.revision, line.by.as_deref(), line.changes.len()), (42, Some("sara"), 1));
        assert_eq!(line.changes[0].after.as_ref().unwrap()[2], ("grade".into(), Value::Text("A".into())));
        let mut out = Vec::new();
        open_rows(&mut out);
        write_table_row(&mut out, &table, &after, Some(&[2]));
        close_rows(&mut out, true);
        let text = r#"{"rows":[{"table":"students","row_id":"1","data":{"grade":"A"},"revision":9}],"first":true}"#;
        assert_eq!(String::from_utf8_lossy(&out), text);
        let failure = Failure::new(Code::Compacted, "gone");
        let line = feed_failure(&failure, Some(7));
        assert_eq!(decode_feed_line(&line), Ok(FeedLine::Failure(failure, Some(7))));
        assert_eq!(String::from_utf8(bookmark(57)).unwrap(), r#"{"revision":57,"changes":[]}"#);
    }
}
