//! Writing a table into an SQLite file.

use std::path::{Path, PathBuf};
use std::time::Duration;

use rusqlite::config::DbConfig;
use rusqlite::types::ToSqlOutput;
use rusqlite::{Connection, params_from_iter};

use crate::catalog::generate::NOT_ROW_ID;
use crate::text::quoted;
use crate::values::declared;
use ddb_model::{Code, ColumnType, Failure, Value, decode_base64};

/// How long to wait for a lock that another program holds on the file.
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// A table being written to an SQLite file: it appears completely with `finish`, and not before.
pub struct SqliteTable {
    path: PathBuf,
    connection: Connection,
    insert: String,
    kinds: Vec<ColumnType>,
    /// Whether the file was created for it, and is removed with it.
    is_new: bool,
}

impl SqliteTable {
    /// Begins a table with these columns, which replaces one with the same name; `id` is the primary key.
    ///
    /// # Errors
    /// `internal`: the file cannot be written, or is not an SQLite file.
    pub fn begin(path: &Path, table: &str, columns: &[(String, ColumnType)], id: &str) -> Result<SqliteTable, Failure> {
        let is_new = !path.exists();
        let failed = |error| failed(path, &error);
        crate::limits::install();
        let connection = Connection::open(path).map_err(failed)?;
        let declared = |(name, kind): &(String, ColumnType)| {
            let key = match name.as_str() {
                name if name == id => " PRIMARY KEY".into(),
                "id" if !id.is_empty() => format!(" CONSTRAINT \"{NOT_ROW_ID}\" NULL"),
                _ => String::new(),
            };
            format!("{} {}{key}", quoted(name), declared(*kind)).trim_end().to_string()
        };
        let all: Vec<String> = columns.iter().map(declared).collect();
        let (name, places) = (quoted(table), vec!["?"; columns.len()].join(", "));
        let kinds = columns.iter().map(|(_, kind)| *kind).collect();
        let insert = format!("INSERT INTO {name} VALUES ({places})");
        let own = SqliteTable { path: path.into(), connection, insert, kinds, is_new };
        let begin = || {
            // The file's own views and triggers are not trusted.
            own.connection.set_db_config(DbConfig::SQLITE_DBCONFIG_TRUSTED_SCHEMA, false)?;
            // With foreign keys, DROP TABLE would delete or change the rows that refer to the table.
            own.connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, false)?;
            own.connection.busy_timeout(LOCK_TIMEOUT)?;
            let make = format!("DROP TABLE IF EXISTS {name}; CREATE TABLE {name} ({})", all.join(", "));
            own.connection.execute_batch(&format!("BEGIN IMMEDIATE; {make}"))
        };
        begin().map_err(failed)?;
        Ok(own)
    }

    /// Appends rows, with a value for each column.
    ///
    /// # Errors
    /// `internal`: they cannot be written.
    pub fn put(&mut self, rows: &[Vec<Value>]) -> Result<(), Failure> {
        let put = || {
            let mut insert = self.connection.prepare(&self.insert)?;
            for row in rows {
                insert
                    .execute(params_from_iter(row.iter().zip(&self.kinds).map(|(value, kind)| kept(value, *kind))))?;
            }
            Ok(())
        };
        put().map_err(|error| failed(&self.path, &error))
    }

    /// Commits the table.
    ///
    /// # Errors
    /// `internal`: it cannot be written.
    pub fn finish(mut self) -> Result<(), Failure> {
        self.connection.execute_batch("COMMIT").map_err(|error| failed(&self.path, &error))?;
        self.is_new = false;
        Ok(())
    }
}

impl Drop for SqliteTable {
    fn drop(&mut self) {
        if self.is_new {
            // The rest of the file is empty.
            let _ = std::fs::remove_file(&self.path);
        }
    }
}

fn failed(path: &Path, error: &rusqlite::Error) -> Failure {
    Failure::new(Code::Internal, format!("\"{}\" cannot be written: {error}", path.display()))
}

/// A value as SQLite stores it: a boolean as 1 or 0, JSON as its text.
fn kept(value: &Value, kind: ColumnType) -> ToSqlOutput<'_> {
    match value {
        Value::Null => ToSqlOutput::Owned(rusqlite::types::Value::Null),
        value if kind == ColumnType::Json => {
            let mut json = String::new();
            value.write_json(&mut json);
            ToSqlOutput::from(json)
        }
        Value::Text(text)
            if kind == ColumnType::Bytes
                && let Some(bytes) = decode_base64(text) =>
        {
            ToSqlOutput::from(bytes)
        }
        Value::Bytes(bytes) => ToSqlOutput::from(bytes.as_slice()),
        Value::Decimal(number) => ToSqlOutput::from(number.to_float()),
        Value::Bool(truth) => ToSqlOutput::from(*truth),
        Value::Int(number) => ToSqlOutput::from(*number),
        Value::Float(number) => ToSqlOutput::from(*number),
        Value::Text(text) | Value::Json(text) => ToSqlOutput::from(text.as_str()),
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;

    use super::*;
    use crate::SqliteFile;

    #[test]
    fn a_table_is_there_whole_or_not_at_all() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("school.db");
        let columns = [("id".to_string(), ColumnType::Int), ("a \"b\"".to_string(), ColumnType::Json)];
        let begin = || SqliteTable::begin(&path, "my table", &columns, "id").unwrap();
        begin().put(&[vec![Value::Int(1), Value::Null]]).unwrap();
        assert!(!path.exists(), "it was not finished");
        for number in [1, 2] {
            let mut table = begin();
            table.put(&[vec![Value::Int(number), Value::Float(1.0)]]).unwrap();
            table.finish().unwrap();
        }
        begin().put(&[vec![Value::Int(3), Value::Null]]).unwrap();
        let mut text = String::new();
        SqliteFile::open(&path).unwrap().read("my table").unwrap().read_to_string(&mut text).unwrap();
        assert_eq!(text, "\"id\",\"a \"\"b\"\"\"\n2,\"1.0\"\n");
        std::fs::write(&path, "a text, and no SQLite file").unwrap();
        let failure = SqliteTable::begin(&path, "t", &columns, "id").err().unwrap();
        assert!(failure.message.ends_with("cannot be written: file is not a database"), "{}", failure.message);
    }
}
