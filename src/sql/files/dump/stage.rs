//! A dump as an SQLite database: an existing file, or a temporary one in which its statements have run.

use std::collections::{BTreeSet, HashMap};
use std::io::Read;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use rusqlite::config::DbConfig;
use rusqlite::hooks::{AuthAction, AuthContext, Authorization};
use rusqlite::limits::Limit;
use rusqlite::{Connection, ffi};
use sqlite3_parser::dialect::TokenType::*;

use super::column_types::for_staging;
use super::documents::Origin;
use super::split::Splitter;
use super::unsupported::{find_used, has_shadow, lost_writes, unsupported_trigger};
use super::untyped_json::with_blobs;
use crate::catalog::{Pragma, TableSetting};
use crate::errors::said;
use crate::full_text::{create_statement, is_fts5};
use crate::limits::Budget;
use crate::parse::parse_create;
use crate::parse::parse_ddl::is_statistics;
use crate::text::{Tokens, lex, quoted, unquote};
use crate::vector::functions as vector;
use crate::{Control, Overrides, SqliteFile};
use ddb_model::{Code, Failure, TableKind, excerpt};

/// What an import leaves out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Skip {
    /// Nothing: it refuses what ddb cannot take.
    Nothing,
    /// Only what ddb cannot take.
    Unsupported,
}

/// A dump that is ready to be loaded.
pub struct StagedDump {
    pub(super) connection: Connection,
    /// Whether it is an existing file, whose rows have their original rowids.
    pub(super) is_file: bool,
    pub(super) skip: Skip,
    skipped: Vec<Skipped>,
    /// The tables that the current statement may write. SQLite reports them from the first trigger on.
    written: Arc<Mutex<BTreeSet<String>>>,
    /// The tables that statements have written after they got a trigger.
    pub(super) written_without_triggers: BTreeSet<String>,
    /// The FTS5 tables with their declarations, by their names in lower case.
    pub(super) full_text: HashMap<String, (String, Origin)>,
    /// What its PRAGMAs have set so far.
    overrides: Overrides,
    /// The kind with which each table was created, by its name in lower case.
    kinds: HashMap<String, TableKind>,
    /// The expiry of its tables, and the keys that it does not enforce.
    pub(super) table_settings: Vec<TableSetting>,
    /// Whether foreign keys are checked and enforced.
    pub enforces_keys: bool,
    /// The edition whose tables it makes.
    pub edition: u32,
}

/// An object or statement that is left out.
struct Skipped {
    kind: &'static str,
    name: String,
    sql: String,
}

pub(super) const VIEW: &str = "view";
pub(super) const TRIGGER: &str = "trigger";
pub(super) const VIRTUAL_TABLE: &str = "virtual table";

/// The failure for an error of SQLite.
pub(super) fn bad(error: &rusqlite::Error) -> Failure {
    let is_key = error.sqlite_error().is_some_and(|error| error.extended_code == ffi::SQLITE_CONSTRAINT_FOREIGNKEY);
    let message: String = said(error).0.chars().take(300).collect();
    Failure::new(
        if is_key { Code::ForeignKeyViolation } else { Code::BadLine },
        format!("{message}; nothing was imported"),
    )
}

impl StagedDump {
    fn new(connection: Connection, skip: Skip) -> StagedDump {
        StagedDump {
            connection,
            is_file: false,
            enforces_keys: true,
            edition: ddb_model::NEWEST_EDITION,
            skip,
            skipped: Vec::new(),
            written: Arc::default(),
            written_without_triggers: BTreeSet::new(),
            full_text: HashMap::new(),
            overrides: Overrides::default(),
            kinds: HashMap::new(),
            table_settings: Vec::new(),
        }
    }

    /// Opens an SQLite file.
    ///
    /// # Errors
    /// `bad_line`: it is not one.
    pub fn open(path: &Path, skip: Skip) -> Result<StagedDump, Failure> {
        Ok(StagedDump { is_file: true, ..StagedDump::new(SqliteFile::open(path)?.into_connection(), skip) })
    }

    /// Runs SQL in a temporary database, which is removed with this. `progress` is called after each statement.
    ///
    /// # Errors
    /// `bad_line`: a statement fails or is not supported, or the text is cut short.
    pub fn run(source: &mut dyn Read, skip: Skip, progress: &mut dyn FnMut()) -> Result<StagedDump, Failure> {
        let (connection, mut statements) = (open_temporary().map_err(|error| bad(&error))?, Splitter::new(source));
        let overrides = Overrides::at_start_of(statements.head()?);
        let mut staged = StagedDump { overrides, ..StagedDump::new(connection, skip) };
        while let Some((line, text)) = statements.next()? {
            staged
                .execute(text)
                .map_err(|failure| if failure.code == Code::BadLine { failure.at_line(line) } else { failure })?;
            staged.record_unfired_triggers();
            progress();
        }
        if !staged.connection.is_autocommit() {
            return Err(Failure::new(
                Code::BadLine,
                "the dump is cut short: it has a BEGIN and no COMMIT; nothing was imported",
            ));
        }
        Ok(staged)
    }

    fn execute(&mut self, text: &str) -> Result<(), Failure> {
        let head: Vec<_> =
            lex(text).take(16).filter_map(|(range, kind)| Some((kind.ok()?, unquote(&text[range])))).collect();
        let kinds: Vec<_> = head.iter().map(|(kind, _)| *kind).collect();
        // The name that follows the first `words` tokens, after any IF [NOT] EXISTS and schema.
        let name = |words: usize| {
            let at = words
                + match kinds.get(words..) {
                    Some([TK_IF, TK_NOT, ..]) => 3,
                    Some([TK_IF, ..]) => 2,
                    _ => 0,
                };
            let at = at + if kinds.get(at + 1) == Some(&TK_DOT) { 2 } else { 0 };
            head.get(at).map(|(_, name)| name.to_string()).unwrap_or_default()
        };
        let is_internal = |name: String| name.eq_ignore_ascii_case("sqlite_sequence") || is_statistics(&name);
        match kinds[..] {
            [TK_CREATE, TK_TRIGGER, ..] => self.create(TRIGGER, &name(2), text),
            [TK_CREATE, TK_TEMP, TK_TRIGGER, ..] => self.create(TRIGGER, &name(3), text),
            [TK_CREATE, TK_VIEW, ..] => self.create(VIEW, &name(2), text),
            [TK_CREATE, TK_VIRTUAL, ..] => {
                let origin = if self.overrides.is_in_dump() { Origin::Documents } else { Origin::Script };
                self.create_virtual(&name(3), text, origin)
            }
            // So the shell of SQLite dumps a virtual table.
            [TK_INSERT, TK_INTO, ..] if ["sqlite_master", "sqlite_schema"].contains(&name(2).as_str()) => {
                let texts = lex(text).filter(|(_, kind)| matches!(kind, Ok(TK_STRING)));
                let mut texts = texts.map(|(range, _)| unquote(&text[range]));
                self.create_virtual(
                    &texts.nth(1).unwrap_or_default(),
                    &texts.nth(1).unwrap_or_default(),
                    Origin::Shadows,
                )
            }
            [TK_CREATE, TK_TABLE, ..] if self.is_shadow(&name(2)) => self.run_statement(text),
            [TK_INSERT, TK_INTO, ..] | [TK_DELETE, TK_FROM, ..] | [TK_DROP, TK_TABLE, ..]
                if self.is_skipped_table(&name(2)) =>
            {
                Ok(())
            }
            [TK_INSERT, TK_INTO, ..]
                if is_statistics(&name(2)) || self.origin_of(&name(2)) == Some(Origin::Shadows) =>
            {
                Ok(())
            }
            [TK_INSERT, TK_INTO, ..] if self.overrides.is_in_dump() => self.run_statement(&with_blobs(text)),
            [TK_CREATE, TK_TABLE, ..] if is_internal(name(2)) => Ok(()),
            [TK_ALTER, TK_TABLE, ..] if let Some(at) = kinds.windows(2).position(|pair| pair == [TK_RENAME, TK_TO]) => {
                let kind = self.kinds.remove(&name(2).to_ascii_lowercase());
                self.kinds.extend(kind.map(|kind| (name(at + 2).to_ascii_lowercase(), kind)));
                self.run_statement(text)
            }
            [TK_DROP, TK_TABLE, ..] => {
                self.kinds.remove(&name(2).to_ascii_lowercase());
                self.run_statement(text)
            }
            [TK_CREATE | TK_ALTER, TK_TABLE, ..] => self.declare(&name(2), text),
            [TK_PRAGMA, ..] => self.pragma(&name(1), text),
            [TK_DROP, TK_TRIGGER, ..] => self.drop_object(TRIGGER, &name(2)),
            [TK_DROP, TK_VIEW, ..] => self.drop_object(VIEW, &name(2)),
            [TK_SELECT | TK_ANALYZE | TK_VACUUM | TK_REINDEX, ..] => Ok(()),
            [TK_ROLLBACK, ..] => Err(Failure::new(Code::BadLine, "the dump is rolled back; nothing was imported")),
            _ => self.run_statement(text),
        }
    }

    /// Makes SQLite fill `written`, also for the actions of foreign keys.
    fn watch_writes(&mut self) -> rusqlite::Result<()> {
        let written = Arc::clone(&self.written);
        self.connection.authorizer(Some(move |asked: AuthContext<'_>| {
            if let AuthAction::Insert { table_name }
            | AuthAction::Update { table_name, .. }
            | AuthAction::Delete { table_name } = asked.action
            {
                written.lock().insert(table_name.to_string());
            }
            Authorization::Allow
        }))
    }

    /// Records the tables that the last statement has written, if they have triggers.
    fn record_unfired_triggers(&mut self) {
        let written = std::mem::take(&mut *self.written.lock());
        let query = "SELECT 1 FROM sqlite_schema WHERE type = 'trigger' AND tbl_name = ? COLLATE NOCASE";
        for table in written {
            let found = self.connection.prepare_cached(query).and_then(|mut query| query.exists([table.as_str()]));
            if found.unwrap_or(false) {
                self.written_without_triggers.insert(table);
            }
        }
    }

    /// Runs a statement, or leaves it out if it needs a table that is left out.
    fn run_statement(&mut self, text: &str) -> Result<(), Failure> {
        if let Err(error) = self.connection.execute_batch(text) {
            self.used_skipped_table(text).ok_or_else(|| bad(&error))?;
            self.skip("statement", text.lines().next().unwrap_or_default(), text);
        }
        Ok(())
    }

    fn create(&mut self, kind: &'static str, name: &str, text: &str) -> Result<(), Failure> {
        if kind == TRIGGER {
            self.watch_writes().map_err(|error| bad(&error))?;
        }
        if self.skip_if_unsupported(kind, name, text)? { Ok(()) } else { self.run_statement(text) }
    }

    fn create_virtual(&mut self, name: &str, text: &str, origin: Origin) -> Result<(), Failure> {
        if self.skip_if_unsupported(VIRTUAL_TABLE, name, text)? { Ok(()) } else { self.stage_full_text(text, origin) }
    }

    /// Drops a trigger or view, which may have been left out.
    fn drop_object(&mut self, kind: &str, name: &str) -> Result<(), Failure> {
        self.skipped.retain(|skipped| skipped.kind != kind || !skipped.name.eq_ignore_ascii_case(name));
        self.run_statement(&format!("DROP {kind} IF EXISTS {}", quoted(name)))
    }

    /// Runs a `CREATE TABLE` or `ALTER TABLE`.
    fn declare(&mut self, table: &str, text: &str) -> Result<(), Failure> {
        let kind = self.kind_of(table);
        self.kinds.insert(table.to_ascii_lowercase(), kind);
        self.connection.execute_batch(&for_staging(text, kind)?).map_err(|error| bad(&error))
    }

    /// Runs a PRAGMA that affects the result, and ignores any other.
    fn pragma(&mut self, name: &str, text: &str) -> Result<(), Failure> {
        match name.to_ascii_lowercase().as_str() {
            "foreign_keys" | "defer_foreign_keys" | "legacy_alter_table" | "user_version" | "application_id" => {
                self.connection
                    .prepare(text)
                    .and_then(|mut pragma| pragma.raw_query().next().map(drop))
                    .map_err(|error| bad(&error))?;
            }
            "sqlite_types" if let Some(Control::Pragma(setting, Some(value))) = Control::parse(text)? => {
                self.overrides.set(setting, value)
            }
            _ if let Some(pragma) = Pragma::parse(text) => self.table_settings.extend(TableSetting::parse(&pragma)?),
            _ => {}
        }
        Ok(())
    }

    pub(super) fn kind_of(&self, table: &str) -> TableKind {
        self.kinds.get(&table.to_ascii_lowercase()).copied().unwrap_or_else(|| self.overrides.table_kind())
    }

    /// Leaves out an object that ddb cannot have, if that is allowed. Returns whether it is left out.
    pub(super) fn skip_if_unsupported(&mut self, kind: &'static str, name: &str, sql: &str) -> Result<bool, Failure> {
        let obstacle = match kind {
            VIRTUAL_TABLE if is_fts5(sql) => match unsupported_fts5(sql) {
                None => return Ok(false),
                obstacle => obstacle,
            },
            VIRTUAL_TABLE => Some("ddb has no virtual tables other than FTS5".into()),
            TRIGGER => unsupported_trigger(&Tokens::new(sql, &Budget::default())?)
                .map(|kind| format!("ddb has no {kind} triggers")),
            VIEW => None,
            _ => return Ok(false),
        };
        if let Some(obstacle) = obstacle.as_ref().filter(|_| self.skip == Skip::Nothing) {
            let message = format!("{kind} \"{}\": {obstacle}; nothing was imported", excerpt(name, 80));
            let hint = "--skip-unsupported leaves it out with what uses it, and keeps the rest";
            return Err(Failure::new(Code::BadLine, message).hint(hint));
        }
        let is_skipped = obstacle.is_some() || self.used_skipped_table(sql).is_some();
        if is_skipped {
            self.skip(kind, name, sql);
        }
        Ok(is_skipped)
    }

    pub(super) fn skip(&mut self, kind: &'static str, name: &str, sql: &str) {
        if !self.skipped.iter().any(|skipped| skipped.name == name && skipped.sql == sql) {
            self.skipped.push(Skipped { kind, name: name.into(), sql: sql.into() });
        }
    }

    fn used_skipped_table(&self, sql: &str) -> Option<String> {
        find_used(sql, |name| self.is_skipped_table(name))
    }

    /// Whether a table or view is left out, or has the data of a virtual table.
    pub(super) fn is_skipped_table(&self, name: &str) -> bool {
        self.skipped.iter().any(|skipped| {
            let is_shadow = |(owner, suffix): (&str, &str)| {
                skipped.name.eq_ignore_ascii_case(owner) && has_shadow(&skipped.sql, suffix)
            };
            matches!(skipped.kind, VIEW | VIRTUAL_TABLE) && skipped.name.eq_ignore_ascii_case(name)
                || skipped.kind == VIRTUAL_TABLE && name.rsplit_once('_').is_some_and(is_shadow)
        })
    }

    /// What is left out, each as `trigger "name"`, perhaps with the tables that it would have written.
    pub fn skipped(&self) -> impl Iterator<Item = String> {
        self.skipped.iter().map(|Skipped { kind, name, sql }| {
            let tokens = Tokens::new(sql, &Budget::default()).ok();
            let lost = tokens.map(|tokens| lost_writes(&tokens, |name| self.is_skipped_table(name)));
            format!("{kind} \"{}\"{}", excerpt(name, 80), lost.unwrap_or_default())
        })
    }
}

/// Why ddb cannot create an FTS5 table, as with a tokenizer that the application provides.
fn unsupported_fts5(sql: &str) -> Option<String> {
    match Tokens::new(sql, &Budget::default()).and_then(|tokens| parse_create(&tokens, 1)) {
        Ok((name, declaration, _)) => {
            let error = open_temporary().ok()?.execute(&create_statement(&name, &declaration), []).err()?;
            Some(excerpt(&said(&error).0, 200))
        }
        Err(failure) => Some(failure.message),
    }
}

/// A database in a file without a name, which can reach no other file. Checks wait for the store, which has decimals and instants.
fn open_temporary() -> rusqlite::Result<Connection> {
    crate::limits::install();
    let connection = Connection::open("")?;
    connection.execute_batch(
        "PRAGMA foreign_keys = OFF; PRAGMA synchronous = OFF; PRAGMA journal_mode = OFF; PRAGMA ignore_check_constraints = ON;
         CREATE TABLE numbered (id INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE numbered",
    )?;
    vector::register_marker(&connection)?;
    vector::NAMES.into_iter().try_for_each(|name| vector::register(&connection, name, || Ok(())))?;
    crate::vector::top_k::add(&connection, None)?;
    connection.set_limit(Limit::SQLITE_LIMIT_ATTACHED, 0)?;
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, true)?;
    // Triggers follow renames and drops, but do not fire.
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER, false)?;
    Ok(connection)
}
