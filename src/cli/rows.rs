//! Flat rows: the columns in order, preceded by the row id if it is not a column.

use super::print::{Format, number};
use ddb_client::{Client, ClientError};
use ddb_model::{ColumnType, Value};
use ddb_protocol::{RowObject, TableInfo};

/// The name of the row id if the table has no column for it.
pub(crate) const ROW_ID: &str = "row_id";

/// The name of the revision of a row's last change; no column can have it.
pub(crate) const REVISION: &str = "_revision";

/// The columns to show.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Shape(Vec<String>);

impl Shape {
    /// All columns of these rows. An ordinary column `id` does not show their row ids.
    pub(crate) fn of_all(rows: &[RowObject]) -> Shape {
        let shows_id = |row: &RowObject| row.data.iter().any(|(name, value)| name == "id" && *value == row.id);
        let names = rows.iter().take(1).flat_map(|row| &row.data).map(|(name, _)| name.clone());
        Shape::new(names.collect(), rows.iter().all(shows_id))
    }

    /// All columns of a table.
    pub(crate) fn table(table: &TableInfo) -> Shape {
        Shape::new(table.columns.iter().map(|column| column.name.clone()).collect(), table.has_name_columns())
    }

    fn new(mut columns: Vec<String>, has_row_id: bool) -> Shape {
        if !has_row_id && columns.iter().all(|name| name != ROW_ID) {
            columns.insert(0, ROW_ID.into());
        }
        Shape(columns)
    }

    /// These columns, which may include `row_id` and `_revision`.
    pub(crate) fn only(columns: &[String]) -> Shape {
        Shape(columns.to_vec())
    }

    /// The columns' names.
    pub(crate) fn columns(&self) -> &[String] {
        &self.0
    }

    /// The row's values, one per column; null for a column that the row does not have.
    pub(crate) fn flat(&self, row: RowObject) -> Vec<Value> {
        let RowObject { id, data, revision } = row;
        let same = data.len() == self.0.len() && data.iter().zip(&self.0).all(|((name, _), column)| name == column);
        if same {
            return data.into_iter().map(|(_, value)| value).collect();
        }
        let value = |column: &String| match data.iter().find(|(name, _)| name == column) {
            Some((_, value)) => value.clone(),
            None if column == ROW_ID => id.clone(),
            None if column == REVISION => number(revision),
            None => Value::Null,
        };
        self.0.iter().map(value).collect()
    }
}

/// The columns of JSON in rows that are written as CSV, where the text "5" needs quotes to be read back as a text.
pub(crate) struct JsonColumns(Vec<usize>);

impl JsonColumns {
    /// Those of rows with this shape; none if another format is written.
    ///
    /// # Errors
    /// The table cannot be read.
    pub(crate) async fn of(
        client: &Client,
        table: &str,
        format: Format,
        shape: &Shape,
    ) -> Result<JsonColumns, ClientError> {
        if format != Format::Csv {
            return Ok(JsonColumns(Vec::new()));
        }
        let known = client.schema_then(table).await?.columns;
        let is_json = |name: &String| known.iter().any(|own| own.name == *name && own.kind == ColumnType::Json);
        let places = shape.columns().iter().enumerate().filter(|(_, name)| is_json(name));
        Ok(JsonColumns(places.map(|(place, _)| place).collect()))
    }

    /// Those among columns whose types are known.
    pub(crate) fn among(columns: &[(String, ColumnType)], format: Format) -> JsonColumns {
        JsonColumns(
            (0..columns.len()).filter(|at| format == Format::Csv && columns[*at].1 == ColumnType::Json).collect(),
        )
    }

    /// Writes their texts as JSON.
    pub(crate) fn quote(&self, rows: &mut [Vec<Value>]) {
        for row in rows {
            for place in &self.0 {
                if let Some(value @ Value::Text(_)) = row.get_mut(*place) {
                    let mut json = String::new();
                    value.write_json(&mut json);
                    *value = Value::Text(json);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(columns: &[&str]) -> RowObject {
        let data = columns.iter().map(|name| (name.to_string(), Value::Text(name.to_uppercase()))).collect();
        RowObject { id: Value::Int(7), data, revision: 1 }
    }

    #[test]
    fn texts_in_columns_of_json_are_quoted() {
        let text = |text: &str| Value::Text(text.into());
        let mut rows = [vec![text("5"), text("5"), Value::Int(5)], vec![text("a"), Value::Null, text("a\"b")]];
        JsonColumns(vec![1, 2]).quote(&mut rows);
        let wanted = [vec![text("5"), text("\"5\""), Value::Int(5)], vec![text("a"), Value::Null, text(r#""a\"b""#)]];
        assert_eq!(rows, wanted);
    }

    #[test]
    fn the_row_id_comes_first_where_no_column_has_it() {
        let shape = Shape::of_all(&[row(&["a", "b"])]);
        assert_eq!(shape.columns(), ["row_id", "a", "b"]);
        assert_eq!(shape.flat(row(&["a", "b"]))[0], Value::Int(7));
        let shape = Shape::of_all(&[row(&["a", "id"])]);
        assert_eq!(shape.columns(), ["row_id", "a", "id"]);
        assert_eq!(
            Shape::of_all(&[RowObject { id: Value::Text("ID".into()), ..row(&["a", "id"]) }]).columns(),
            ["a", "id"]
        );
    }

    #[test]
    fn columns_are_shown_in_the_order_asked_for_and_what_is_missing_is_null() {
        let shape = Shape::only(&["b", "row_id", "new", "_revision"].map(String::from));
        assert_eq!(shape.flat(row(&["a", "b"])), [Value::Text("B".into()), Value::Int(7), Value::Null, Value::Int(1)]);
    }
}
