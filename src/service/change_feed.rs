//! Opens a change feed: checks what it selects, and finds where it begins.

use tokio::time::Instant;

use super::output::Revisioned;
use super::session::Session;
use crate::model::{Code, Failure, Need, TableRight};
use crate::protocol::Moment;
use crate::store::View;
use crate::watch::{Feed, Selection, Start, Terms};

/// An error, and the revision after which the history begins if that is the reason.
type FeedError = (Failure, Option<u64>);

impl Session {
    /// A feed of the changes after the revision or time `since`, else after now.
    pub(crate) async fn watch(
        &self,
        mut selection: Selection,
        since: Option<&str>,
        terms: Terms,
        deadline: Instant,
    ) -> Result<Revisioned<Feed>, FeedError> {
        let view = self.resolve_selection(&mut selection, deadline).await.map_err(|failure| (failure, None))?;
        let (revision, start) = (view.revision(), self.feed_start(&view, since, terms)?);
        Ok(Revisioned { value: Feed::new(&self.service.feeds, view, selection, start, terms)?, revision })
    }

    async fn resolve_selection(&self, selection: &mut Selection, deadline: Instant) -> Result<View, Failure> {
        self.require_history(deadline).await?;
        let view = self.read(self.consistency, deadline).await?;
        if selection.tables.is_empty() {
            // All tables, and those that are created later.
            view.check(Need::Table(TableRight::Read, "%"))?;
        }
        selection.resolve(&view)?;
        Ok(view)
    }

    fn feed_start(&self, view: &View, since: Option<&str>, terms: Terms) -> Result<Start, FeedError> {
        let Some(since) = since.map(Moment::parse).transpose().map_err(|failure| (failure, None))? else {
            return Ok(if terms.heals { Start::Rows } else { Start::After(view.revision()) });
        };
        let now_ms = self.group().leaders_time_ms();
        let unreadable = |error| {
            self.group().note(&error);
            (Failure::internal(format!("the history could not be read: {error}")), None)
        };
        let after = match (since.time(now_ms), since) {
            (_, Moment::Revision(revision)) => Some(revision),
            (Some(at_ms), _) => view.revision_at(at_ms, now_ms).map_err(unreadable)?,
            (None, _) => Some(view.revision()),
        };
        match after {
            Some(after) if after <= view.revision() || terms.stale => Ok(Start::After(after)),
            _ if terms.heals => Ok(Start::Rows),
            Some(after) => {
                let message = format!("revision {after} does not exist yet: the last one is {}", view.revision());
                Err((Failure::new(Code::BadRequest, message).hint("is it from another cluster?"), None))
            }
            None => {
                let oldest = view.history().map_or(view.revision(), |history| history.oldest);
                let message = "the history does not reach back to that time";
                let hint = format!("it begins after revision {oldest}; initial=true begins with the current rows");
                Err((Failure::new(Code::Compacted, message).hint(hint), Some(oldest)))
            }
        }
    }
}
