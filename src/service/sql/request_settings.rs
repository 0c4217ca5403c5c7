//! Gives statements the `settings` of their request.

use std::sync::Arc;

use tokio::time::Instant;

use crate::session::Session;
use ddb_model::{Failure, SqlContext, SqlQuery, TableKind};
use ddb_protocol::{SqlSettings, SqliteTypesSetting};
use ddb_sql::{Setting, Statements};

/// The settings of a request that a PRAGMA could make, with their values.
pub(crate) fn pragmas_of(settings: SqlSettings) -> impl Iterator<Item = (Setting, u32)> {
    let table_kind = settings.sqlite_types.map(|types| match types {
        SqliteTypesSetting::Exact => TableKind::Exact as u32,
        SqliteTypesSetting::Off => TableKind::Ddb as u32,
    });
    let values = [
        (Setting::SqliteTypes, table_kind),
        (Setting::LegacyAlterTable, settings.legacy_alter_table.map(u32::from)),
        (Setting::DeferForeignKeys, settings.defer_foreign_keys.map(u32::from)),
    ];
    values.into_iter().filter_map(|(setting, value)| Some((setting, value?)))
}

impl Session {
    /// As `parse`, under the settings of a request.
    pub async fn parse_with_settings(
        &self,
        query: &Arc<SqlQuery>,
        settings: SqlSettings,
        deadline: Instant,
    ) -> Result<Arc<Statements>, Failure> {
        let mut context = SqlContext::default();
        for (setting, value) in pragmas_of(settings) {
            setting.set(&mut context, value);
        }
        // The context also goes to nodes of release 0.7, which do not tell a dump by its text.
        let context = ddb_sql::Overrides::at_start_of(&query.text).apply(context);
        let mut statements = self.parse_with_context(query, context, deadline).await?;
        statements.quoted_text = settings.quoted_text;
        statements.first_is_inserted = settings.first_is_inserted;
        Ok(Arc::new(statements))
    }
}
