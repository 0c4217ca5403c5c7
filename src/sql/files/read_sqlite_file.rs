//! Reading tables from SQLite files.

use std::io;
use std::io::{Cursor, Read};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use base64::Engine as _;
use rusqlite::config::DbConfig;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, OpenFlags};

use super::vector_shadows::vector_shadows;
use crate::text::quoted;
use ddb_model::{Code, ColumnType, Failure, excerpt, nearest, shell_option};

/// The size of the pieces, and how many of them are produced in advance.
const PIECE_BYTES: usize = 64 << 10;
const AHEAD: usize = 4;

/// An SQLite file, opened for reading.
pub struct SqliteFile {
    path: PathBuf,
    connection: Connection,
}

fn bad(error: &rusqlite::Error) -> Failure {
    Failure::new(Code::BadLine, format!("the SQLite file cannot be read: {error}"))
}

impl SqliteFile {
    /// Opens a file.
    ///
    /// # Errors
    /// `bad_line`: it is not an SQLite file, or cannot be read.
    pub fn open(path: &Path) -> Result<SqliteFile, Failure> {
        let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX;
        let open = || {
            crate::limits::install();
            let connection = Connection::open_with_flags(path, flags)?;
            // The file's own views and triggers are not trusted. Defensive mode only guards writes, and would reject a
            // schema with a trigger on a shadow table.
            connection.set_db_config(DbConfig::SQLITE_DBCONFIG_TRUSTED_SCHEMA, false)?;

            Ok(connection)
        };
        Ok(SqliteFile { path: path.into(), connection: open().map_err(|error| bad(&error))? })
    }

    pub(super) fn into_connection(self) -> Connection {
        self.connection
    }

    /// The names of its tables.
    ///
    /// # Errors
    /// `bad_line`: it is not an SQLite file.
    pub fn tables(&self) -> Result<Vec<String>, Failure> {
        let names = "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' \
                     ORDER BY name";
        let list = || -> rusqlite::Result<Vec<String>> {
            let shadows = vector_shadows(&self.connection)?;
            let mut all: Vec<String> =
                self.connection.prepare(names)?.query_map([], |row| row.get(0))?.collect::<Result<_, _>>()?;
            all.retain(|name| !shadows.contains(&name.to_ascii_lowercase()));
            Ok(all)
        };
        list().map_err(|error| bad(&error))
    }

    /// The table with this name, in the spelling of the file.
    fn find(&self, table: &str) -> Result<String, Failure> {
        let tables = self.tables()?;
        let found = tables.iter().find(|name| name.eq_ignore_ascii_case(table));
        found.cloned().ok_or_else(|| {
            let message = format!("\"{}\" has no table \"{}\"", self.path.display(), excerpt(table, 80));
            let near = nearest(table, tables.iter().map(String::as_str))
                .map(|near| format!("did you mean {}?", shell_option("from", near)));
            let all = || format!("its tables are: {}; choose one with --from", tables.join(", "));
            Failure::new(Code::BadLine, message).hint(near.unwrap_or_else(all))
        })
    }

    /// The columns of a table whose declared types exist in ddb.
    ///
    /// # Errors
    /// `bad_line`: there is no such table.
    pub fn types(&self, table: &str) -> Result<Vec<(String, ColumnType)>, Failure> {
        let name = self.find(table)?;
        let list = || -> rusqlite::Result<Vec<(String, String)>> {
            let mut columns = self.connection.prepare("SELECT name, type FROM pragma_table_info(?1)")?;
            columns.query_map([&name], |row| Ok((row.get(0)?, row.get(1)?)))?.collect()
        };
        let columns = list().map_err(|error| bad(&error))?;
        Ok(columns.into_iter().filter_map(|(name, declared)| Some((name, kind(&declared)?))).collect())
    }

    /// The columns that have blobs, and those that have other values where blobs are stored or declared.
    ///
    /// # Errors
    /// `bad_line`: there is no such table, or it cannot be read.
    pub fn find_blobs(&self, table: &str) -> Result<(Vec<String>, Vec<String>), Failure> {
        let name = self.find(table)?;
        let scan = || -> rusqlite::Result<(Vec<String>, Vec<String>)> {
            let mut statement = self.connection.prepare(&format!("SELECT * FROM {}", quoted(&name)))?;
            let names: Vec<String> = statement.column_names().map(String::from).collect();
            let mut has_blobs = vec![false; names.len()];
            let mut has_others = vec![false; names.len()];
            let mut rows = statement.query([])?;
            while let Some(row) = rows.next()? {
                for (at, (blobs, others)) in has_blobs.iter_mut().zip(&mut has_others).enumerate() {
                    match row.get_ref(at)? {
                        ValueRef::Null => {}
                        ValueRef::Blob(_) => *blobs = true,
                        _ => *others = true,
                    }
                }
            }
            let mut query =
                self.connection.prepare("SELECT name FROM pragma_table_xinfo(?1) WHERE type LIKE '%BLOB%'")?;
            let declared = query.query_map([&name], |row| row.get(0))?.collect::<rusqlite::Result<Vec<String>>>()?;
            let is_mixed = |at: &usize| has_others[*at] && (has_blobs[*at] || declared.contains(&names[*at]));
            let mixed = (0..names.len()).filter(is_mixed).map(|at| names[at].clone()).collect();
            Ok((names.into_iter().zip(has_blobs).filter_map(|(name, has)| has.then_some(name)).collect(), mixed))
        };
        scan().map_err(|error| bad(&error))
    }

    /// The rows of a table as CSV with a header: texts are quoted, numbers are not, blobs are base64.
    ///
    /// # Errors
    /// `bad_line`: there is no such table.
    pub fn read(self, table: &str) -> Result<impl Read + use<>, Failure> {
        let name = self.find(table)?;
        let query = format!("SELECT * FROM {}", quoted(&name));
        let (pieces, rows) = sync_channel(AHEAD);
        std::thread::spawn(move || {
            if let Err(error) = write(&self.connection, &query, &pieces) {
                // Fails if the reader has gone, which is not an error.
                let _ = pieces.send(Err(io::Error::other(bad(&error).message)));
            }
        });
        Ok(Rows { rows, piece: Cursor::default() })
    }
}

/// Prisma's own driver stores milliseconds, but its adapter sends texts, which SQLite orders after every number.
pub(super) fn prisma_warning(connection: &Connection) -> Option<String> {
    // The records of migrations have milliseconds with either driver.
    let times = "SELECT t.name, c.name FROM sqlite_schema AS t, pragma_table_info(t.name) AS c
        WHERE t.type = 'table' AND t.rootpage > 0 AND t.name <> '_prisma_migrations'
        AND (c.type LIKE 'date%' OR c.type LIKE 'timestamp%')
        AND EXISTS (SELECT 1 FROM sqlite_schema WHERE name = '_prisma_migrations')";
    let mut times = connection.prepare(times).ok()?;
    let columns = times.query_map([], |row| Ok((row.get::<_, String>(0)?, row.get::<_, String>(1)?))).ok()?;
    let (table, column) = columns.map_while(Result::ok).find(|(table, column)| {
        let integers = format!("SELECT 1 FROM {} WHERE typeof({}) = 'integer'", quoted(table), quoted(column));
        connection.query_row(&integers, [], |_| Ok(())).is_ok()
    })?;
    Some(format!(
        "Prisma has stored times as milliseconds, as in column \"{}\" of table \"{}\"; give its adapter the option \
         timestampFormat: \"unixepoch-ms\", or filters on times can find and delete the wrong rows",
        excerpt(&column, 80),
        excerpt(&table, 80)
    ))
}

type Piece = io::Result<Vec<u8>>;

fn write(connection: &Connection, query: &str, pieces: &SyncSender<Piece>) -> rusqlite::Result<()> {
    let mut statement = connection.prepare(query)?;
    let mut out = Vec::with_capacity(PIECE_BYTES + PIECE_BYTES / 4);
    let names: Vec<String> = statement.column_names().map(String::from).collect();
    for (at, name) in names.iter().enumerate() {
        write_value(&mut out, at, ValueRef::Text(name.as_bytes()));
    }
    let mut rows = statement.query([])?;
    while let Some(row) = rows.next()? {
        out.push(b'\n');
        if out.len() >= PIECE_BYTES && pieces.send(Ok(std::mem::take(&mut out))).is_err() {
            return Ok(());
        }
        for at in 0..names.len() {
            write_value(&mut out, at, row.get_ref(at)?);
        }
    }
    out.push(b'\n');
    let _ = pieces.send(Ok(out));
    Ok(())
}

/// Parts of type names in other databases; the first match counts.
const TYPES: [(&str, ColumnType); 9] = [
    ("JSON", ColumnType::Json),
    ("BOOL", ColumnType::Bool),
    ("TIMESTAMP", ColumnType::Timestamp),
    ("DATETIME", ColumnType::Timestamp),
    ("DATE", ColumnType::Date),
    ("INT", ColumnType::Int),
    ("REAL", ColumnType::Float),
    ("FLOA", ColumnType::Float),
    ("DOUB", ColumnType::Float),
];

/// The type for a declaration.
fn kind(declared: &str) -> Option<ColumnType> {
    let declared = declared.to_ascii_uppercase();
    TYPES.iter().find(|(part, _)| declared.contains(part)).map(|(_, kind)| *kind)
}

fn write_value(out: &mut Vec<u8>, at: usize, value: ValueRef<'_>) {
    if at > 0 {
        out.push(b',');
    }
    let quoted = match value {
        ValueRef::Null => return,
        ValueRef::Integer(number) => return out.extend_from_slice(number.to_string().as_bytes()),
        ValueRef::Real(number) => return out.extend_from_slice(format!("{number:?}").as_bytes()),
        ValueRef::Text(text) => text.split(|byte| *byte == b'"').collect::<Vec<_>>().join(b"\"\"".as_slice()),
        ValueRef::Blob(bytes) => base64::engine::general_purpose::STANDARD.encode(bytes).into_bytes(),
    };
    out.push(b'"');
    out.extend_from_slice(&quoted);
    out.push(b'"');
}

/// The output of the thread that reads from SQLite.
struct Rows {
    rows: Receiver<Piece>,
    piece: Cursor<Vec<u8>>,
}

impl Read for Rows {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        loop {
            let got = self.piece.read(into)?;
            if got > 0 || into.is_empty() {
                return Ok(got);
            }
            match self.rows.recv() {
                Ok(piece) => self.piece = Cursor::new(piece?),
                Err(_) => return Ok(0),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_is_read_with_its_types_and_a_missing_one_is_named() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("school.db");
        crate::limits::install();
        let made = Connection::open(&path).unwrap();
        made.execute_batch(
            "CREATE TABLE pupils (id INTEGER PRIMARY KEY, name TEXT, grade REAL, photo BLOB);
             INSERT INTO pupils VALUES (1, 'Ann \"A\"', 1.0, x'00ff'), (2, '7', NULL, NULL);
             CREATE TABLE teachers (id INTEGER PRIMARY KEY AUTOINCREMENT);",
        )
        .unwrap();
        let open = || SqliteFile::open(&path).unwrap();
        assert_eq!(open().tables().unwrap(), ["pupils", "teachers"]);
        let mut text = String::new();
        open().read("Pupils").unwrap().read_to_string(&mut text).unwrap();
        assert_eq!(text, "\"id\",\"name\",\"grade\",\"photo\"\n1,\"Ann \"\"A\"\"\",1.0,\"AP8=\"\n2,\"7\",,\n");
        let failure = open().read("pupil").err().unwrap();
        assert_eq!(failure.hint.as_deref(), Some("did you mean --from pupils?"));
        std::fs::write(&path, "no such file").unwrap();
        assert!(open().tables().is_err());
    }
}
