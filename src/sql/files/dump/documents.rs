//! Finds the documents of an FTS5 table in a staged dump, and compares them with the index that it has there.

use rusqlite::ErrorCode;
use rusqlite::config::DbConfig;

use super::stage::{Skip, StagedDump, bad};
use super::unsupported::has_shadow;
use crate::errors::said;
use crate::full_text::Arguments;
use crate::limits::Budget;
use crate::parse::parse_create;
use crate::text::{Tokens, quoted};
use ddb_model::{Code, Failure, FullText, excerpt};

/// Where a staged FTS5 table has its data.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    /// In its shadow tables, as in a file, or in a dump of `sqlite3`.
    Shadows,
    /// The same, but a script has created it, whose triggers have not run.
    Script,
    /// In an ordinary table with its name, which the `INSERT`s of `ddb dump` have filled.
    Documents,
}

impl StagedDump {
    /// Records an FTS5 table, and creates it or an ordinary table in its place.
    pub(super) fn stage_full_text(&mut self, sql: &str, origin: Origin) -> Result<(), Failure> {
        let (name, declaration, _) = parse_create(&Tokens::new(sql, &Budget::default())?, 1)
            .map_err(|failure| Failure { code: Code::BadLine, ..failure })?;
        let placeholder =
            format!("CREATE TABLE {0} ({1}, {0}, rank)", quoted(&name), Arguments::of(&declaration)?.column_list(""));
        self.full_text.insert(name.to_ascii_lowercase(), (sql.into(), origin));
        self.connection
            .execute_batch(if origin == Origin::Script { sql } else { &placeholder })
            .map_err(|error| bad(&error))
    }

    pub(super) fn origin_of(&self, table: &str) -> Option<Origin> {
        self.full_text.get(&table.to_ascii_lowercase()).map(|(_, origin)| *origin)
    }

    /// Whether a table has the data of an FTS5 table that is imported.
    pub(super) fn is_shadow(&self, name: &str) -> bool {
        let name = name.to_ascii_lowercase();
        let Some(((sql, origin), suffix)) =
            name.rsplit_once('_').and_then(|(owner, suffix)| Some((self.full_text.get(owner)?, suffix)))
        else {
            return false;
        };
        *origin != Origin::Documents && has_shadow(sql, suffix)
    }

    /// The query for the columns and the rowid of a table's documents. Warns if searches will differ from the file's.
    pub(super) fn documents(
        &self,
        name: &str,
        declaration: &FullText,
        warnings: &mut Vec<String>,
    ) -> Result<String, Failure> {
        let arguments = Arguments::of(declaration)?;
        if self.origin_of(name) == Some(Origin::Documents) {
            let columns = arguments.column_list("");
            return Ok(format!("SELECT {columns}, rowid AS _ddb_rowid FROM {0} WHERE {0} IS NULL", quoted(name)));
        }
        let Some(content) = declaration.content.as_deref() else {
            let columns =
                arguments.columns.iter().zip(0..).map(|((name, _), number)| format!("c{number} AS {}, ", quoted(name)));
            return Ok(format!(
                "SELECT {}id AS _ddb_rowid FROM {}",
                columns.collect::<String>(),
                shadow(name, "content")
            ));
        };
        if content.is_empty() {
            return self.without_text(name, "it is contentless", warnings);
        }
        let key = arguments.content_key();
        let filter = self.indexed_rows(name, content, &key);
        let select = |key_name: &str| {
            format!(
                "SELECT {}, {key} AS {key_name} FROM main.{} AS c {filter}",
                arguments.column_list("c."),
                quoted(content)
            )
        };
        let source = format!("its content \"{}\"", excerpt(content, 80));
        if let Err(error) = self.connection.prepare(&select("_ddb_rowid")) {
            let cause = excerpt(&said(&error).0.replace(": c.", ": "), 200);
            return self.without_text(name, &format!("{source}: {cause}"), warnings);
        }
        if let Err(error) = self.compare_index(name, declaration, &select(key.trim_start_matches("c."))) {
            let finding = match error.sqlite_error_code() {
                Some(ErrorCode::DatabaseCorrupt) => "differs from its index in the file".to_string(),
                _ => format!("cannot be compared with its index in the file ({})", excerpt(&said(&error).0, 200)),
            };
            warnings.push(format!(
                "FTS5 table \"{name}\" is filled from {source}, which {finding}; searches can find other rows until you fill it again as the application does"
            ));
        }
        Ok(select("_ddb_rowid"))
    }

    /// As `documents`, for a table whose text cannot be read.
    fn without_text(&self, name: &str, cause: &str, warnings: &mut Vec<String>) -> Result<String, Failure> {
        // An empty index has two records.
        let rows = self
            .count(&shadow(name, "docsize"))
            .or_else(|_| self.count(&shadow(name, "data")).map(|records| records - 2));
        if rows.map_err(|error| bad(&error))? > 0 {
            let problem = format!("the text of its index is not in the file ({cause})");
            if self.skip == Skip::Nothing {
                return Err(Failure::new(Code::BadLine, problem)
                    .hint("--skip-unsupported imports it empty, with its triggers; then fill it again"));
            }
            warnings.push(format!("FTS5 table \"{name}\" is imported empty, because {problem}; fill it again"));
        }
        Ok("SELECT 1 WHERE 0".into())
    }

    fn count(&self, source: &str) -> rusqlite::Result<i64> {
        self.connection.query_row(&format!("SELECT count(*) FROM {source}"), [], |row| row.get(0))
    }

    /// The `WHERE` for the rows of the content that the index lists. It is empty if there is no list to rely on.
    fn indexed_rows(&self, name: &str, content: &str, key: &str) -> String {
        let list = shadow(name, "docsize");
        // To SQLite, a vector index in libSQL's file is empty.
        let keys = format!("SELECT {key} FROM {} AS c NOT INDEXED", quoted(content));
        // A dump keeps the declared columns of a table, but renumbers hidden rowids. SQLite names a rowid by its alias.
        let is_declared = || -> rusqlite::Result<()> {
            let column = self.connection.prepare(&keys)?.column_name(0)?.to_string();
            let query = "SELECT 1 FROM pragma_table_list(?1) AS t, pragma_table_xinfo(?1) AS c WHERE t.type <> 'view' AND c.name = ?2";
            self.connection.query_row(query, [content, column.as_str()], |_| Ok(()))
        };
        let is_listed = self.origin_of(name) != Some(Origin::Script)
            && self
                .count(&format!("{list} WHERE id NOT IN ({keys})"))
                .is_ok_and(|orphans| orphans == 0 || self.is_file || is_declared().is_ok());
        if is_listed { format!("WHERE {key} IN (SELECT id FROM {list})") } else { String::new() }
    }

    /// Runs FTS5's `'integrity-check'` with the query `documents` as the content. That command counts as a write, so it
    /// gets a temporary copy of the index. A difference is `SQLITE_CORRUPT`.
    fn compare_index(&self, name: &str, declaration: &FullText, documents: &str) -> rusqlite::Result<()> {
        let execute = |sql: String| self.connection.execute(&sql, []).map(drop);
        let content = quoted(declaration.content.as_deref().unwrap_or_default());
        let copy = format!("{name}:copy");
        let compare = || -> rusqlite::Result<()> {
            execute(format!("CREATE VIRTUAL TABLE temp.{} USING fts5({})", quoted(&copy), declaration.arguments))?;
            for suffix in ["data", "idx", "docsize", "config"] {
                // With columnsize=0, there is no docsize.
                if self.count(&shadow(&copy, suffix)).is_ok() {
                    execute(format!("REPLACE INTO {} SELECT * FROM {}", shadow(&copy, suffix), shadow(name, suffix)))?;
                }
            }
            execute(format!("INSERT INTO {0}({0}, rank) VALUES ('integrity-check', 1)", quoted(&copy)))
        };
        // Defensive mode forbids writes to shadow tables. All statements of the dump have run by now.
        self.connection.set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, false)?;
        execute(format!("CREATE TEMP VIEW {content} AS {documents}"))?;
        let result = compare();
        execute(format!("DROP VIEW temp.{content}"))?;
        result.and(execute(format!("DROP TABLE IF EXISTS temp.{}", quoted(&copy))))
    }

    /// The function that the command `'rank'` has set for a table.
    pub(super) fn rank_of(&self, name: &str) -> Option<String> {
        let query = match self.origin_of(name)? {
            Origin::Documents => format!("SELECT rank FROM {0} WHERE {0} = 'rank'", quoted(name)),
            Origin::Shadows | Origin::Script => {
                format!("SELECT v FROM {} WHERE k = 'rank'", shadow(name, "config"))
            }
        };
        self.connection.query_row(&query, [], |row| row.get(0)).ok()
    }
}

/// The quoted name of a shadow table.
fn shadow(table: &str, suffix: &str) -> String {
    quoted(&format!("{table}_{suffix}"))
}
