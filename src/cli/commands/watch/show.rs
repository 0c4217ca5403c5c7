//! Changes as text for people, one per line.

use std::collections::BTreeMap;

use crate::commands::rows::primary_key::PrimaryKey;
use crate::context::Context;
use crate::print::{escape, value_text};
use ddb_model::Value;
use ddb_protocol::{ChangeLine, FeedLine};

/// The placeholder for a missing time, with the same width.
const NO_TIME: &str = "        ";

/// The primary keys by which people at a terminal see rows named.
#[derive(Default)]
pub(super) struct PrimaryKeys(BTreeMap<String, Option<PrimaryKey>>);

impl PrimaryKeys {
    /// Looks up the keys of a record's tables, unless they are known and unchanged.
    pub(super) async fn update(&mut self, line: &FeedLine, context: &Context) {
        let tables: Vec<(&String, bool)> = match line {
            FeedLine::Rows(rows, _) if context.style.terminal => rows.iter().map(|(table, _)| (table, false)).collect(),
            FeedLine::Changes(record) if context.style.terminal => {
                record.changes.iter().map(|change| (&change.table, change.row_id.is_none())).collect()
            }
            _ => return,
        };
        for (table, is_altered) in tables {
            if is_altered {
                self.0.remove(table);
            } else if !self.0.contains_key(table)
                && let Ok(client) = context.client()
            {
                self.0.insert(table.clone(), PrimaryKey::of(&client, table, true).await.ok().flatten());
            }
        }
    }

    fn name(&self, table: &str, id: &Value, row: Option<&Vec<(String, Value)>>) -> String {
        let key = self.0.get(table).and_then(|key| key.as_ref()?.text(row?));
        key.map_or_else(|| shown(id), |key| shown(&Value::Text(key)))
    }
}

/// The lines of a record; they include the table if several are watched.
pub(super) fn lines(line: &FeedLine, with_table: bool, format_time: fn(&str) -> String, keys: &PrimaryKeys) -> String {
    let head = |time: &str, revision: u64, op: &str, table: &str, id: &str| {
        let table = if with_table { format!("{table}  ") } else { String::new() };
        format!("{time}  {revision}  {op}  {table}{id}")
    };
    match line {
        FeedLine::Failure(..) => String::new(),
        FeedLine::Rows(rows, _) => {
            let row = |(table, row): &(String, ddb_protocol::RowObject)| {
                let head = head(NO_TIME, row.revision, "row", table, &keys.name(table, &row.id, Some(&row.data)));
                format!("{head}{}\n", cells(&row.id, &row.data))
            };
            rows.iter().map(row).collect()
        }
        FeedLine::Changes(record) => {
            let time = record.time.as_deref().map_or(NO_TIME.into(), format_time);
            let change = |change: &ChangeLine| {
                let id = change.row_id.as_ref().map_or_else(
                    || change.table.clone(),
                    |id| keys.name(&change.table, id, change.after.as_ref().or(change.before.as_ref())),
                );
                let table = if change.row_id.is_some() { change.table.as_str() } else { "" };
                format!("{}{}\n", head(&time, record.revision, &change.op, table, &id), what(change))
            };
            record.changes.iter().map(change).collect()
        }
    }
}

/// What a change did, as shown after the row.
fn what(change: &ChangeLine) -> String {
    let Some(id) = &change.row_id else {
        let columns: Vec<String> = change.columns.iter().map(|(name, kind)| format!("{name}:{kind}")).collect();
        return columns.iter().map(|column| format!("  {column}")).collect();
    };
    match (&change.before, &change.after, change.why.as_deref()) {
        (_, None, Some("filter")) => "  no longer passes".into(),
        (_, None, Some("expired")) => "  expired".into(),
        (_, None, _) => String::new(),
        (None, Some(after), _) => cells(id, after),
        (Some(before), Some(after), _) => {
            let old = |name: &String| before.iter().find(|(own, _)| own == name).map(|(_, value)| value);
            let changed = after.iter().filter(|(name, value)| old(name) != Some(value));
            let one = |(name, value): &(String, Value)| {
                format!("  {name}: {} → {}", old(name).map_or("null".into(), shown), shown(value))
            };
            changed.map(one).collect()
        }
    }
}

/// The columns of a row that are not null, without its id.
fn cells(id: &Value, columns: &[(String, Value)]) -> String {
    let told = columns.iter().filter(|(name, value)| *value != Value::Null && !(name == "id" && value == id));
    let told: Vec<String> = told.map(|(name, value)| format!("{name}={}", shown(value))).collect();
    if told.is_empty() { String::new() } else { format!("  {}", told.join(" ")) }
}

/// A value within a line, in quotes if its end would be unclear otherwise.
fn shown(value: &Value) -> String {
    match value {
        Value::Null => "null".into(),
        Value::Text(text) if text.is_empty() || text.contains([' ', '"', '=']) => {
            format!("\"{}\"", escape(text).replace('"', "\\\""))
        }
        other => escape(&value_text(other)).into_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ddb_protocol::decode_feed_line;

    fn shown(line: &str, with_table: bool) -> String {
        let text = lines(
            &decode_feed_line(line.as_bytes()).unwrap(),
            with_table,
            crate::arguments::time_of_day,
            &PrimaryKeys::default(),
        );
        // The time depends on the zone of the machine.
        text.lines().map(|line| format!("{}\n", &line[8..])).collect()
    }

    #[test]
    fn changes_read_as_the_manual_shows_them() {
        let record = |changes: &str| {
            format!(r#"{{"revision":42,"time":"2026-03-01T09:30:00.123Z","command":42,"changes":[{changes}]}}"#)
        };
        let row = |op: &str, before: &str, after: &str| {
            format!(r#"{{"op":"{op}","table":"students","row_id":"1","before":{before},"after":{after}}}"#)
        };
        let (b, a) = (r#"{"id":"1","name":"Ahmed","grade":"B"}"#, r#"{"id":"1","name":"Ahmed","grade":"A"}"#);
        assert_eq!(shown(&record(&row("update", b, a)), false), "  42  update  1  grade: B → A\n");
        assert_eq!(shown(&record(&row("insert", "null", a)), true), "  42  insert  students  1  name=Ahmed grade=A\n");
        assert_eq!(shown(&record(&row("delete", a, "null")), false), "  42  delete  1\n");
        let rows = r#"{"rows":[{"table":"t","row_id":7,"data":{"n":"a b\u001b"},"revision":9}],"first":true}"#;
        assert_eq!(shown(rows, false), "  9  row  7  n=\"a b\\u{1b}\"\n");
        let created = record(r#"{"op":"create","table":"t","columns":[{"name":"id","type":"int"}]}"#);
        assert_eq!(shown(&created, false), "  42  create  t  id:int\n");
    }
}
