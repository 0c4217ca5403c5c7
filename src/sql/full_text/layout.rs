//! What the index file of a table contains, and how a changed row is written to it. It never stores texts.

use rusqlite::types::ToSqlOutput;
use rusqlite::{Connection, Result};

use super::declaration::{Arguments, rank_statement};
use crate::text::quoted;
use crate::values::value;
use ddb_model::{ColumnType, Failure, Ids, RowKey, Table, Value};
use ddb_store::RowImages;

/// The revision that the index has, or null while it has none; and the numbers of rows whose ids are texts.
const OWN_TABLES: &str = "CREATE TABLE _ddb_state (revision); INSERT INTO _ddb_state VALUES (NULL);
    CREATE TABLE _ddb_keys (number INTEGER PRIMARY KEY, key BLOB UNIQUE)";

pub(super) struct Layout {
    /// The quoted name of the FTS5 table.
    pub(super) name: String,
    /// The statements that create the file's tables.
    pub(super) schema: String,
    /// The positions of the indexed columns in the table, and their names in the file, each after a comma.
    pub(super) positions: Vec<usize>,
    columns: String,
    pub(super) has_text_ids: bool,
    indexes_blobs: bool,
}

/// The name of the virtual table from which FTS5 reads the texts of a table.
pub(super) fn content_module(table: &Table) -> String {
    format!("_ddb_content_{}", table.id)
}

impl Layout {
    pub(super) fn of(table: &Table) -> std::result::Result<Layout, Failure> {
        let Some(declaration) = table.full_text() else { return Ok(Layout::of_ordinary(table)) };
        let (arguments, name) = (Arguments::of(declaration)?, quoted(&table.name));
        let positions: Vec<usize> =
            (0..arguments.columns.len().min(table.columns.len())).filter(|at| arguments.columns[*at].1).collect();
        let has_content = declaration.content.as_deref() != Some("") || arguments.is_on("contentless_unindexed");
        let mut schema = format!(
            "{OWN_TABLES}; CREATE VIRTUAL TABLE {name} USING fts5(content='{}'",
            if has_content { content_module(table) } else { String::new() }
        );
        schema.extend(
            arguments
                .columns
                .iter()
                .map(|(name, is_indexed)| format!(", {}{}", quoted(name), if *is_indexed { "" } else { " UNINDEXED" })),
        );
        let options = arguments.options.iter().filter(|(option, _)| !option.starts_with("content"));
        schema.extend(options.map(|(option, value)| format!(", {option}='{}'", value.replace('\'', "''"))));
        schema.extend(
            [");".into()]
                .into_iter()
                .chain(declaration.rank.iter().map(|function| rank_statement(&table.name, function))),
        );
        let columns = positions.iter().map(|at| format!(", {}", quoted(&arguments.columns[*at].0))).collect();
        Ok(Layout { name, schema, positions, columns, has_text_ids: false, indexes_blobs: true })
    }

    /// The layout for `--match`: the columns that are texts or have no type, other than those that name a row.
    fn of_ordinary(table: &Table) -> Layout {
        let is_searched = |at: &usize| {
            matches!(table.columns[*at].kind.for_commands(), ColumnType::Text | ColumnType::Any)
                && table.id_column() != Some(*at)
                && table.name_columns().all(|key| key != *at)
        };
        let positions: Vec<usize> = (0..table.columns.len()).filter(is_searched).collect();
        let columns: String = positions.iter().map(|at| format!(", c{at}")).collect();
        let schema = format!(
            "{OWN_TABLES}; CREATE VIRTUAL TABLE _ddb_words USING fts5(content='', tokenize='unicode61 remove_diacritics 2'{columns})"
        );
        Layout {
            name: "_ddb_words".into(),
            schema,
            positions,
            columns,
            has_text_ids: table.ids() == Ids::Text,
            indexes_blobs: false,
        }
    }

    /// A function that writes the change of a row to the file that a connection knows as `schema`. It is quickest by ascending keys.
    pub(super) fn writer<'c>(
        &'c self,
        sqlite: &'c Connection,
        schema: &str,
    ) -> Result<impl FnMut(&RowKey, &RowImages) -> Result<()> + use<'c>> {
        let (Layout { name, columns, positions, .. }, values) = (self, ", ?".repeat(self.positions.len()));
        let mut write = sqlite
            .prepare_cached(&format!("INSERT INTO {schema}.{name}({name}, rowid{columns}) VALUES(?, ?{values})"))?;
        let mut find_key = sqlite.prepare_cached(&format!("SELECT number FROM {schema}._ddb_keys WHERE key = ?"))?;
        let mut add_key = sqlite.prepare_cached(&format!("INSERT INTO {schema}._ddb_keys (key) VALUES (?)"))?;
        let mut remove_key = sqlite.prepare_cached(&format!("DELETE FROM {schema}._ddb_keys WHERE number = ?"))?;
        Ok(move |RowKey(key): &RowKey, [old, new]: &RowImages| {
            let rowid = match (old, new, key.first_chunk().filter(|_| !self.has_text_ids)) {
                (None, None, _) => return Ok(()),
                (Some(old), Some(new), _) if positions.iter().all(|at| old[*at] == new[*at]) => return Ok(()),
                (.., Some(id)) => RowKey::number(*id),
                (Some(_), ..) => find_key.query_row([key], |row| row.get(0))?,
                (None, ..) => add_key.insert([key])?,
            };
            for (command, values) in [(Some("delete"), old), (None, new)] {
                let Some(values) = values else { continue };
                write.raw_bind_parameter(1, command).and(write.raw_bind_parameter(2, rowid))?;
                (3..)
                    .zip(positions)
                    .try_for_each(|(slot, at): (usize, _)| write.raw_bind_parameter(slot, self.text(&values[*at])))?;
                write.raw_execute()?;
            }
            if self.has_text_ids && new.is_none() { remove_key.execute([rowid]).map(drop) } else { Ok(()) }
        })
    }

    fn text<'v>(&self, value: &'v Value) -> ToSqlOutput<'v> {
        match value {
            Value::Bytes(_) if !self.indexes_blobs => value::given(&Value::Null),
            Value::Bool(truth) => truth.to_string().into(),
            value => value::given(value),
        }
    }
}
