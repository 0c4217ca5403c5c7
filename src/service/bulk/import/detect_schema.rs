//! Finds the table that a file would become, as `ddb import --create` does. It reads and writes no table.

use futures::StreamExt as _;
use tokio::time::timeout;

use crate::bulk::upload::{Upload, UploadLimits, stalled, truncated};
use crate::request::blocking;
use crate::session::Session;
use ddb_ingest::{Options, Survey, Surveyor};
use ddb_model::{AuthMode, Failure};

impl Session {
    /// Reads a file to its end. If the upload `is_partial`, its last row may be incomplete.
    ///
    /// # Errors
    /// The file does not arrive, or has a line that could not be imported.
    #[crate::boxed]
    pub async fn detect_schema(
        &self,
        upload: &mut Upload<'_>,
        options: Options,
        is_partial: bool,
        limits: UploadLimits,
    ) -> Result<Survey, Failure> {
        let mut surveyor = Surveyor::new("new", None, &Options { longest: limits.row_bytes, ..options });
        loop {
            let chunk = match timeout(limits.idle_timeout, upload.next()).await.map_err(|_| stalled())? {
                // For the surveyor an empty chunk is the end.
                Some(Ok(chunk)) if chunk.is_empty() => continue,
                Some(chunk) => chunk.map_err(|_| truncated())?,
                None if is_partial => break,
                None => bytes::Bytes::new(),
            };
            let is_end = chunk.is_empty();
            surveyor = blocking(move || {
                let pushed = surveyor.push(&chunk);
                surveyor.bad().cloned().map_or(pushed, Err).map(|()| surveyor)
            })
            .await?;
            if is_end {
                break;
            }
        }
        if self.group().auth_mode() == AuthMode::On {
            // The login may have been revoked during the upload.
            self.service.auth.check(&self.requester, None).await?;
        }
        let mut survey = surveyor.finish(&[])?;
        // Only the import can refuse it, as the user may still choose another type.
        let ambiguity = survey.ambiguity.take();
        survey.warnings.extend(ambiguity.map(|own| format!("{}: {}", own.message, own.hint.unwrap_or_default())));
        Ok(survey)
    }
}
