//! Asks the nodes how they read the columns of a table, and to refuse values that do not fit them.

use std::time::Duration;

use serde_json::value::RawValue;

use crate::Client;
use crate::error::ClientError;
use crate::transport::Request;
use ddb_model::{Failure, StoredFormat};
use ddb_protocol::{ProfileInfo, TableInfo, decode, table_path};

/// How long an endpoint may scan a table before another is tried in parallel.
const HEDGE_AFTER: Duration = Duration::from_secs(10);

#[doc(hidden)]
impl Client {
    /// As `table_json`, with the field `profiles`.
    pub async fn profiled_table_json(&self, table: &str) -> Result<Box<RawValue>, ClientError> {
        self.ask_with_profiles(self.get(&table_path(table)?), false).await
    }

    /// With `whole`, the node searches all rows for the values of a column that is declared as a time.
    async fn ask_with_profiles(&self, request: Request, whole: bool) -> Result<Box<RawValue>, ClientError> {
        if whole {
            self.patient(HEDGE_AFTER).ask(&request.header("prefer", "profiles=whole".into())).await
        } else {
            self.ask(&request.header("prefer", "profiles".into())).await
        }
    }

    /// As `schema`, with the format of each column that has one.
    pub async fn table_with_formats(
        &self,
        table: &str,
        whole: bool,
    ) -> Result<(TableInfo, Vec<(String, StoredFormat)>), ClientError> {
        let json = self.ask_with_profiles(self.schema_request(table)?, whole).await?;
        let mut table: TableInfo = decode(json.get().as_bytes())?;
        let named = |profile: ProfileInfo| Some((profile.column, StoredFormat::parse(&profile.format?)?));
        let profiles = table.profiles.take().ok_or_else(|| Failure::internal("the node has sent no profiles"))?;
        Ok((table, profiles.into_iter().filter_map(named).collect()))
    }

    /// The same client, whose writes ask the nodes to refuse misfits instead of warning of them.
    #[must_use]
    pub fn refusing_misfits(self, refuses_misfits: bool) -> Client {
        Client { refuses_misfits, ..self }
    }

    /// The same client, whose writes ask the nodes to refuse a value for a generated column instead of ignoring it.
    #[must_use]
    pub fn refusing_generated(self) -> Client {
        Client { refuses_generated: true, ..self }
    }

    /// The same request with stricter handling, if the client wants that.
    pub(crate) fn strict(&self, request: &Request) -> Option<Request> {
        let misfits = (self.refuses_misfits && request.write).then_some("handling=strict");
        let generated = self.refuses_generated.then_some("generated=refuse");
        let preferences: Vec<_> = misfits.into_iter().chain(generated).collect();
        (!preferences.is_empty()).then(|| request.clone().header("prefer", preferences.join(", ")))
    }
}
