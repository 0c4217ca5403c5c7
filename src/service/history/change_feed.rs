//! Opens a change feed: checks what it selects, and finds where it begins.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::{self, BoxStream};
use tokio::time::{Instant, sleep};

use crate::request::{Revisioned, blocking};
use crate::session::Session;
use crate::state::Service;
use ddb_model::{Actor, Code, Failure, Need, TableRight};
use ddb_protocol::{Moment, feed_end};
use ddb_store::View;
use ddb_watch::{Feed, MergedFeed, Selection, Start, Terms};

/// An error, and the revision after which the history begins if that is the reason.
type FeedError = (Failure, Option<u64>);

/// The lines of a feed.
type Lines = BoxStream<'static, Bytes>;

/// How long it may take a feed to go on once the cluster has got shards.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(5);

fn merged_lines(feed: MergedFeed) -> Lines {
    stream::unfold(feed, |mut feed| async move { Some((feed.next().await?, feed)) }).boxed()
}

/// The rest of a feed that began before the first shard was added.
#[crate::boxed]
async fn continue_in_shards(
    (service, actor): (Arc<Service>, Actor),
    (selection, after, terms): (Selection, u64, Terms),
) -> Lines {
    let (events, deadline) = (selection.events, Instant::now() + HANDOVER_TIMEOUT);
    loop {
        let (node, client) = ((&service.shards, &service.feeds), (selection.clone(), actor.clone()));
        match MergedFeed::open(node, client, Some(Moment::Revision(after)), terms, deadline).await {
            Ok(feed) => return merged_lines(feed),
            Err((failure, _)) if failure.retryable && Instant::now() < deadline => sleep(HANDOVER_TIMEOUT / 100).await,
            Err((failure, oldest)) => return stream::iter([feed_end(&failure, oldest, events).into()]).boxed(),
        }
    }
}

impl Session {
    /// A feed of the changes after the revision or time `since`, else after now.
    #[crate::boxed]
    pub async fn watch(
        &self,
        mut selection: Selection,
        since: Option<&str>,
        terms: Terms,
        deadline: Instant,
    ) -> Result<Revisioned<Lines>, FeedError> {
        if self.is_sharded() {
            let since = since.map(Moment::parse).transpose().map_err(|failure| (failure, None))?;
            return self.watch_shards(selection, since, terms, deadline).await;
        }
        let view = self.resolve_selection(&mut selection, deadline).await.map_err(|failure| (failure, None))?;
        let (revision, start) = (view.revision(), self.feed_start(&view, since, terms)?);
        let feed = Feed::new(&self.service.feeds, view, selection, start, terms).await?;
        let client = (self.service.clone(), self.requester.actor.clone());
        let lines = stream::unfold(Some((feed, client)), |state| async move {
            let (mut feed, client) = state?;
            match feed.next().await {
                Some(lines) => Some((stream::iter([lines]).left_stream(), Some((feed, client)))),
                None => Some((Box::pin(continue_in_shards(client, feed.into_rest()?)).await.right_stream(), None)),
            }
        });
        Ok(Revisioned { value: lines.flatten().boxed(), revision })
    }

    #[crate::boxed]
    async fn watch_shards(
        &self,
        selection: Selection,
        since: Option<Moment>,
        terms: Terms,
        deadline: Instant,
    ) -> Result<Revisioned<Lines>, FeedError> {
        loop {
            let (node, client) =
                ((&self.service.shards, &self.service.feeds), (selection.clone(), self.requester.actor.clone()));
            match MergedFeed::open(node, client, since, terms, deadline).await {
                Err((failure, _)) if self.is_outdated(&self.route, &failure, deadline).await => {}
                feed => return feed.map(|feed| Revisioned { revision: feed.opened_at, value: merged_lines(feed) }),
            }
        }
    }

    async fn resolve_selection(&self, selection: &mut Selection, deadline: Instant) -> Result<View, Failure> {
        self.require_history(deadline).await?;
        let view = self.read(self.consistency, deadline).await?;
        if selection.tables.is_empty() {
            // All tables, and those that are created later.
            view.check(Need::Table(TableRight::Read, "%"))?;
        }
        if selection.filters.is_empty() {
            selection.resolve(&view)?;
        } else {
            // A sample may have to read many rows.
            let mut resolved = selection.clone();
            let view = view.clone();
            *selection = blocking(move || resolved.resolve(&view).map(|()| resolved)).await?;
        }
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
