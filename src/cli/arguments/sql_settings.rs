//! `--sqlite-types`, and the PRAGMAs of a shell. A request has no connection, so each one carries them.

use ddb_model::{SqlContext, TableKind};
use ddb_protocol::{SqlSettings, SqliteTypesSetting};
use ddb_sql::{Control, Setting};

use crate::context::Context;
use crate::error::{CliError, usage};

pub(crate) const SQLITE_TYPES_VARIABLE: &str = "DDB_SQLITE_TYPES";

/// The option `--sqlite-types`. Its variable is not read by clap, where it would count in conflicts between options.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct SqliteTypes {
    /// With off, CREATE TABLE makes ddb's own tables; with exact, SQLite's [default: exact] [env: DDB_SQLITE_TYPES]
    #[arg(long, value_name = "KIND", num_args = 0..=1, require_equals = true, default_missing_value = "exact")]
    #[arg(value_parser = parse_kind)]
    pub(crate) sqlite_types: Option<TableKind>,
}

fn parse_kind(word: &str) -> Result<TableKind, &'static str> {
    let mut settings = SqlContext::default();
    let value = Setting::SqliteTypes.parse(word).map_err(|_| "write exact or off")?;
    Setting::SqliteTypes.set(&mut settings, value);
    Ok(settings.table_kind)
}

impl SqliteTypes {
    /// The kind that this option names, or else the shell or the variable.
    pub(crate) fn chosen(self, context: &Context) -> Result<Option<TableKind>, CliError> {
        if let Some(kind) = self.sqlite_types.or(context.table_kind) {
            return Ok(Some(kind));
        }
        let word = std::env::var(SQLITE_TYPES_VARIABLE).ok().filter(|word| !word.is_empty());
        let invalid = |hint| usage(format!("{SQLITE_TYPES_VARIABLE} has an invalid value"), hint);
        word.map(|word| parse_kind(&word).map_err(invalid)).transpose()
    }

    /// The settings of a command: those of its shell, with the chosen kind.
    pub(crate) fn settings(self, context: &Context) -> Result<SqlContext, CliError> {
        Ok(SqlContext { table_kind: self.chosen(context)?.unwrap_or(TableKind::Exact), ..context.sql_settings })
    }
}

/// Whether a node may assume another value than that of `settings`. Release 0.7 has another `sqlite_types` in `default`.
fn is_unknown_to_node(setting: Setting, settings: &SqlContext) -> bool {
    setting == Setting::SqliteTypes || setting.get(settings) != setting.get(&SqlContext::default())
}

/// The query that answers a PRAGMA which reads a setting, if the node does not know its value.
pub(crate) fn read_setting(text: &str, settings: &SqlContext) -> Option<String> {
    let Ok(Some(Control::Pragma(setting, None))) = Control::parse(text) else { return None };
    let answer = || format!("SELECT {} AS {}", setting.get(settings), setting.column());
    is_unknown_to_node(setting, settings).then(answer)
}

/// The settings that a request has to name, for a script that may change a schema.
pub(crate) fn request_settings(settings: &SqlContext, changes_schema: bool) -> SqlSettings {
    let sqlite_types = match settings.table_kind {
        TableKind::Ddb => Some(SqliteTypesSetting::Off),
        // A node of release 0.7 would make ddb's own tables in `default`. It refuses a request with settings.
        _ => changes_schema.then_some(SqliteTypesSetting::Exact),
    };
    SqlSettings {
        sqlite_types,
        legacy_alter_table: settings.legacy_alter_table.then_some(true),
        defer_foreign_keys: settings.key_mode.is_deferred.then_some(true),
        ..SqlSettings::default()
    }
}
