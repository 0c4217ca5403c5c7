//! The results of SQL that writes, in JSON. A single statement has the format of a query, with `changed` beside the
//! rows. Several have `{"results":[{"columns","rows","count","changed"?}…],"revision"}`, or lines one after the other.
//! A dry run also lists the actions of the statements:
//! `"statements":[{"action","name"?,"schema_change"?,"dropped_column"?,"all_rows"?}…],"changes_nothing"?`.

use serde::Deserialize;

use super::sql::{SqlShape, write_array};
use crate::json::{write_number, write_text};
use crate::rows::Answered;
use ddb_model::{Failure, SqlAction, SqlResult, Value};

/// What a dry run tells beside the results. The default is for statements that have really run.
#[derive(Clone, Copy, Debug, Default)]
pub struct DryRun<'a> {
    /// The action of each statement.
    pub actions: &'a [SqlAction],
    /// Whether it is known that the statements would write nothing.
    pub changes_nothing: bool,
}

/// Encodes the results of statements, and the `actions` of a dry run. Only a single statement can have the format CSV.
pub fn encode_sql_results(results: &[SqlResult], actions: &[SqlAction], revision: u64, shape: SqlShape) -> Vec<u8> {
    encode_sql_answer(results, DryRun { actions, changes_nothing: false }, &[], revision, shape)
}

/// As `encode_sql_results`, with warnings: at the top level or, as lines, beside the last count.
pub fn encode_sql_answer(
    results: &[SqlResult],
    dry_run: DryRun<'_>,
    warnings: &[String],
    revision: u64,
    shape: SqlShape,
) -> Vec<u8> {
    let mut out = Vec::new();
    match (results, shape) {
        ([only], _) => write(&mut out, only, revision, shape),
        ([], SqlShape::Csv | SqlShape::Excel) => {}
        // Lines must end with a count to be complete.
        ([], SqlShape::Lines) => {
            write(&mut out, &SqlResult { changed: Some(0), ..SqlResult::default() }, revision, shape)
        }
        (_, SqlShape::Lines) => results.iter().for_each(|result| write(&mut out, result, revision, shape)),
        _ => write_all(&mut out, results, revision),
    }
    if !warnings.is_empty() && !shape.is_csv() {
        let end = out.split_off(out.trim_ascii_end().len() - 1);
        out.extend_from_slice(b",\"warnings\":");
        write_array(&mut out, &warnings.iter().cloned().map(Value::Text).collect::<Vec<_>>());
        out.extend(end);
    }
    if !dry_run.actions.is_empty() && !shape.is_csv() {
        write_actions(&mut out, dry_run, shape);
    }
    out
}

/// Appends the actions: as the last line, or within the object in `out`.
fn write_actions(out: &mut Vec<u8>, DryRun { actions, changes_nothing }: DryRun<'_>, shape: SqlShape) {
    if shape == SqlShape::Lines {
        out.push(b'{');
    } else {
        out.pop();
        out.push(b',');
    }
    out.extend_from_slice(b"\"statements\":[");
    for (at, SqlAction { action, name, all_rows, schema_change, dropped_column }) in actions.iter().enumerate() {
        out.extend_from_slice(if at > 0 { b",{\"action\":" } else { b"{\"action\":" });
        write_text(out, action);
        for (field, text) in [("name", name), ("schema_change", schema_change), ("dropped_column", dropped_column)] {
            if let Some(text) = text {
                out.extend_from_slice(format!(",\"{field}\":").as_bytes());
                write_text(out, text);
            }
        }
        out.extend_from_slice(if *all_rows { b",\"all_rows\":true}" } else { b"}" });
    }
    out.extend_from_slice(if changes_nothing { b"],\"changes_nothing\":true}" } else { b"]}" });
    if shape == SqlShape::Lines {
        out.push(b'\n');
    }
}

fn write_all(out: &mut Vec<u8>, results: &[SqlResult], revision: u64) {
    out.extend_from_slice(b"{\"results\":[");
    for (at, result) in results.iter().enumerate() {
        if at > 0 {
            out.push(b',');
        }
        write(out, result, revision, SqlShape::Part);
    }
    out.extend_from_slice(b"],\"revision\":");
    write_number(out, revision);
    out.push(b'}');
}

fn write(out: &mut Vec<u8>, result: &SqlResult, revision: u64, shape: SqlShape) {
    shape.open(out, &result.columns, revision);
    result.rows.iter().enumerate().for_each(|(at, row)| shape.row(out, row, at == 0));
    shape.close(out, result.rows.len() as u64, result.changed, revision, &[]);
}

/// The results of statements, as a client reads them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SqlResults {
    /// The result of each statement.
    pub results: Vec<StatementResult>,
    /// The revision of the write.
    pub revision: u64,
    /// Warnings about the statements.
    pub warnings: Vec<String>,
}

/// The result of one statement.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StatementResult {
    /// The names of the columns; empty if it returns no rows.
    pub columns: Vec<String>,
    /// The rows.
    pub rows: Vec<Vec<Value>>,
    /// The number of changed rows, if it writes.
    pub changed: Option<u64>,
}

/// Parses the JSON of `encode_sql_results`.
///
/// # Errors
/// `internal`: the other side does not speak this protocol.
pub fn decode_sql_results(body: &[u8]) -> Result<SqlResults, Failure> {
    #[derive(Deserialize)]
    struct Named {
        name: String,
    }
    #[derive(Deserialize)]
    struct One {
        columns: Vec<Named>,
        rows: Vec<Vec<Answered>>,
        changed: Option<u64>,
    }
    #[derive(Deserialize)]
    struct Whole {
        revision: u64,
        results: Option<Vec<One>>,
        #[serde(default)]
        warnings: Vec<String>,
    }
    let Whole { revision, results, warnings } = crate::decode(body)?;
    let results = results.map_or_else(|| Ok(vec![crate::decode::<One>(body)?]), Ok::<_, Failure>)?;
    let result = |one: One| StatementResult {
        columns: one.columns.into_iter().map(|column| column.name).collect(),
        rows: one.rows.into_iter().map(|row| row.into_iter().map(|value| value.0).collect()).collect(),
        changed: one.changed,
    };
    Ok(SqlResults { results: results.into_iter().map(result).collect(), revision, warnings })
}

#[cfg(test)]
mod tests {
    use super::*;
    use ddb_model::{ColumnType, SqlColumn};

    #[test]
    fn what_is_written_comes_back() {
        let columns = vec![SqlColumn::new("a", ColumnType::Int)];
        let read = SqlResult { columns, rows: vec![vec![Value::Int(i64::MAX)]], changed: None };
        let changed = SqlResult { changed: Some(3), ..SqlResult::default() };
        let one = encode_sql_results(std::slice::from_ref(&changed), &[], 7, SqlShape::Whole);
        let wanted = r#"{"columns":[],"rows":[],"count":0,"changed":3,"revision":7}"#;
        assert_eq!(String::from_utf8(one.clone()).unwrap(), wanted);
        assert_eq!(
            decode_sql_results(&one).unwrap().results,
            [StatementResult { changed: Some(3), ..StatementResult::default() }]
        );
        let both = encode_sql_results(&[read.clone(), changed.clone()], &[], 7, SqlShape::Whole);
        assert!(String::from_utf8_lossy(&both).contains(r#""count":1},{"columns":[],"#));
        let told = decode_sql_results(&both).unwrap();
        assert_eq!((told.results.len(), told.revision), (2, 7));
        let first =
            StatementResult { columns: vec!["a".into()], rows: vec![vec![Value::Int(i64::MAX)]], changed: None };
        assert_eq!(told.results[0], first);
        let lines = encode_sql_results(&[read, changed], &[], 7, SqlShape::Lines);
        let counts =
            "[9223372036854775807]\n{\"count\":1}\n{\"columns\":[],\"revision\":7}\n{\"count\":0,\"changed\":3}\n";
        assert!(String::from_utf8_lossy(&lines).ends_with(counts));
    }

    #[test]
    fn a_dry_run_tells_what_each_statement_does() {
        let changed = [SqlResult { changed: Some(3), ..SqlResult::default() }];
        let actions = [
            SqlAction { action: "delete", name: Some("t".into()), all_rows: true, ..SqlAction::default() },
            SqlAction { action: "select", ..SqlAction::default() },
        ];
        let told = r#""statements":[{"action":"delete","name":"t","all_rows":true},{"action":"select"}]}"#;
        let text = |shape| String::from_utf8(encode_sql_results(&changed, &actions, 7, shape)).unwrap();
        assert!(text(SqlShape::Whole).ends_with(&format!(r#""changed":3,"revision":7,{told}"#)));
        assert!(text(SqlShape::Lines).ends_with(&format!("{{\"count\":0,\"changed\":3}}\n{{{told}\n")));
        assert_eq!(decode_sql_results(text(SqlShape::Whole).as_bytes()).unwrap().revision, 7);
    }
}
