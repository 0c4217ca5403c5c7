//! Finds the documents of an FTS5 table in a staged dump.

use super::stage::{StagedDump, bad};
use crate::files::quoted;
use crate::full_text::{Arguments, SHADOW_SUFFIXES, parse_create};
use crate::limits::Budget;
use crate::text::Tokens;
use ddb_model::{Code, Failure, FullText};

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
        // External content often has that name.
        let is_external = || {
            Tokens::new(sql, &Budget::default())
                .is_ok_and(|tokens| crate::full_text::declared_content(&tokens, tokens.indexes()).is_some())
        };
        *origin != Origin::Documents && SHADOW_SUFFIXES.contains(&suffix) && !(suffix == "content" && is_external())
    }

    /// The query for the columns and the `row_id` of a table's documents.
    pub(super) fn documents(&self, name: &str, declaration: &FullText) -> Result<String, Failure> {
        let (arguments, origin) = (Arguments::of(declaration)?, self.origin_of(name));
        let shadow = |suffix: &str| quoted(&format!("{name}_{suffix}"));
        let count = |suffix: &str| {
            self.connection
                .query_row(&format!("SELECT count(*) FROM {}", shadow(suffix)), [], |row| row.get::<_, i64>(0))
        };
        Ok(match declaration.content.as_deref() {
            _ if origin == Some(Origin::Documents) => format!(
                "SELECT {}, rowid AS row_id FROM {1} WHERE {1} IS NULL",
                arguments.column_list(""),
                quoted(name)
            ),
            None => {
                let columns = arguments
                    .columns
                    .iter()
                    .zip(0..)
                    .map(|((name, _), number)| format!("c{number} AS {}, ", quoted(name)));
                format!("SELECT {}id AS row_id FROM {}", columns.collect::<String>(), shadow("content"))
            }
            // An empty index has two records.
            Some("")
                if count("docsize")
                    .or_else(|_| count("data").map(|records| records - 2))
                    .map_err(|error| bad(&error))?
                    > 0 =>
            {
                return Err(Failure::new(Code::BadLine, "it is a contentless FTS5 table with rows, whose text is not in the file")
                    .hint("in a copy of the file, empty it with the command 'delete-all', and fill it again in ddb; --skip-unsupported leaves it out"));
            }
            Some("") => "SELECT 1 WHERE 0".into(),
            Some(content) => {
                // A dump without rowids may have renumbered the content. Then all of it is indexed.
                let key = arguments.content_key();
                let orphans = format!(
                    "SELECT count(*) FROM {} WHERE id NOT IN (SELECT {key} FROM {} AS c)",
                    shadow("docsize"),
                    quoted(content)
                );
                let is_listed = origin != Some(Origin::Script)
                    && self.connection.query_row(&orphans, [], |row| row.get(0)) == Ok(0);
                let indexed = if is_listed {
                    format!("WHERE {key} IN (SELECT id FROM {})", shadow("docsize"))
                } else {
                    String::new()
                };
                format!(
                    "SELECT {}, {key} AS row_id FROM {} AS c {indexed}",
                    arguments.column_list("c."),
                    quoted(content)
                )
            }
        })
    }

    /// The function that the command `'rank'` has set for a table.
    pub(super) fn rank_of(&self, name: &str) -> Option<String> {
        let query = match self.origin_of(name)? {
            Origin::Documents => format!("SELECT rank FROM {0} WHERE {0} = 'rank'", quoted(name)),
            Origin::Shadows | Origin::Script => {
                format!("SELECT v FROM {} WHERE k = 'rank'", quoted(&format!("{name}_config")))
            }
        };
        self.connection.query_row(&query, [], |row| row.get(0)).ok()
    }
}
