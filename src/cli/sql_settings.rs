//! `--sqlite-types`, and the PRAGMAs of a shell. A request has no connection, so they go in front of its statements.

use ddb_model::{SqlContext, excerpt};
use ddb_sql::{Control, Dump, Setting};

use crate::context::Context;
use crate::error::CliError;

pub(crate) const SQLITE_TYPES_VARIABLE: &str = "DDB_SQLITE_TYPES";

/// The option `--sqlite-types`. Its variable is not read by clap, where it would count in conflicts between options.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct SqliteTypes {
    /// Create tables as a driver does: dates, decimals and JSON stay as SQLite stores them [env: DDB_SQLITE_TYPES]
    #[arg(long)]
    pub(crate) sqlite_types: bool,
}

impl SqliteTypes {
    /// The settings of a command: those of its shell, or else of the variable, with this option.
    pub(crate) fn settings(self, of_shell: Option<SqlContext>) -> SqlContext {
        let variable = std::env::var(SQLITE_TYPES_VARIABLE).unwrap_or_default().to_lowercase();
        let is_set = !["", "0", "n", "no", "f", "false", "off"].contains(&variable.as_str());
        let mut settings = of_shell.unwrap_or(SqlContext { sqlite_types: is_set, ..SqlContext::default() });
        settings.sqlite_types |= self.sqlite_types;
        settings
    }

    pub(crate) fn is_on(self, context: &Context) -> bool {
        self.settings(context.sql_settings).sqlite_types
    }
}

/// The remark about a column to which the option would have given another type.
pub(crate) fn sqlite_types_hint(column: &str) -> String {
    format!(
        "hint: columns such as \"{}\" get ddb's strict types; for an application that uses a driver, create them with --sqlite-types",
        excerpt(column, 80)
    )
}

/// The query that answers a PRAGMA which reads a setting, if the node does not know its value.
pub(crate) fn read_setting(text: &str, settings: &SqlContext) -> Option<String> {
    let Ok(Some(Control::Pragma(setting, None))) = Control::parse(text) else { return None };
    let value = setting.get(settings);
    (value != setting.get(&SqlContext::default())).then(|| format!("SELECT {value} AS {}", setting.column()))
}

/// The PRAGMAs in front of a script. They share its first line, so that errors have the lines of the script.
pub(crate) struct Preamble(String);

impl Preamble {
    /// Puts the settings that are on in front of `script`.
    pub(crate) fn insert(script: &mut String, mut settings: SqlContext) -> Preamble {
        settings.sqlite_types &= !script.starts_with(Dump::START);
        let switches = [Setting::SqliteTypes, Setting::LegacyAlterTable, Setting::DeferForeignKeys].into_iter();
        let pragmas: String = switches
            .filter(|setting| setting.get(&settings) != 0)
            .map(|setting| format!("PRAGMA {} = ON; ", setting.name()))
            .collect();
        script.insert_str(0, &pragmas);
        Preamble(pragmas)
    }

    /// Corrects the column of an error in the first line.
    pub(crate) fn relocate(&self, error: CliError) -> CliError {
        error.map_failure(|failure| failure.shift_column_left(1, self.0.len()))
    }
}
