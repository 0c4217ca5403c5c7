//! The search of a view: its query, and when its answer begins.

use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt as _, stream};
use tokio::time::{Instant, timeout};

use super::criteria::Criteria;
use super::sql_view::{SqlView, quoted};
use super::view_rows::{Output, ViewRows};
use crate::request::{ByteStream, Payload, RequestOptions, Revisioned};
use crate::search::Search;
use crate::session::Session;
use ddb_model::{Code, ColumnType, Failure, SqlColumn, SqlParams, SqlQuery, column_name};
use ddb_protocol::SqlShape;

/// After this time an answer begins without its rows. A client may not know that it has named a view, and would soon ask
/// another node to run the same query.
const BEGIN_AFTER: Duration = Duration::from_millis(200);

/// The rows of a view, as the lines of an answer to SQL.
pub enum ViewAnswer {
    /// The query has delivered its first rows.
    Begun(Revisioned<Payload>),
    /// It is still running, so an error will be the last line.
    Pending(ByteStream),
}

impl Session {
    /// Whether a view has this name. A view that this node has not heard of yet counts as none.
    #[crate::boxed]
    pub async fn is_view(&self, name: &str, deadline: Instant) -> Result<bool, Failure> {
        if self.group().local().view_named(name).is_none() {
            return Ok(false);
        }
        let store = self.service.read(&self.requester, self.consistency, deadline).await?;
        Ok(store.views().any(|view| view.name == name))
    }

    /// All rows of a view that match, at one revision. `query_time` replaces the deadline for reading them.
    #[crate::boxed]
    pub async fn search_view(
        &self,
        search: Search<'_>,
        query_time: Option<Duration>,
        options: &RequestOptions<'_>,
    ) -> Result<ViewAnswer, Failure> {
        let for_tables =
            [("match", search.words.is_some()), ("cursor", search.cursor.is_some()), ("explain", search.explain)];
        if let Some((name, _)) = for_tables.iter().find(|(_, is_given)| *is_given) {
            return Err(Failure::new(Code::BadRequest, format!("parameter \"{name}\" is for tables")));
        }
        let view = SqlView::describe(self, search.table, options).await?;
        let (query, rows) = self.plan_view_search(&view, &search).await?;

        let session = self.clone();
        let as_of = options.as_of.map(String::from);
        let options =
            RequestOptions::new(query_time.unwrap_or(options.deadline.saturating_duration_since(Instant::now())));
        let mut answer = Box::pin(async move {
            session.query(Arc::new(query), rows, &RequestOptions { as_of: as_of.as_deref(), ..options }).await
        });
        match timeout(BEGIN_AFTER, &mut answer).await {
            Ok(answer) => answer.map(ViewAnswer::Begun),
            Err(_) => Ok(ViewAnswer::Pending(stream::once(answer).flat_map(lines).boxed())),
        }
    }

    /// The query of a search, and what becomes of its rows.
    async fn plan_view_search(&self, view: &SqlView<'_>, search: &Search<'_>) -> Result<(SqlQuery, ViewRows), Failure> {
        let criteria = Criteria::new(view, search, self.group().leaders_time_ms()).await?;
        let shown = match search.columns {
            _ if search.count => Vec::new(),
            Some(list) => {
                column_name::split_list(list).iter().map(|name| view.position(name)).collect::<Result<_, _>>()?
            }
            None => (0..view.columns.len()).collect(),
        };
        let selected: Vec<SqlColumn> =
            shown.iter().copied().chain(criteria.positions()).map(|position| view.columns[position].clone()).collect();

        let mut source = quoted(view.name);
        let limit = search.limit.filter(|_| selected.len() == shown.len());
        if !criteria.clauses.is_empty() {
            source += &format!(" WHERE {}", criteria.clauses.join(" AND "));
        } else if let Some(limit) = limit {
            source += &format!(" LIMIT {}", i64::try_from(limit).unwrap_or(i64::MAX));
        }
        let results = selected.iter().map(expression).collect::<Vec<_>>().join(", ");
        let (text, output) = match (selected.is_empty(), limit) {
            (true, None) => (format!("SELECT count(*) FROM {source}"), Output::CountedBySql),
            (true, Some(_)) => (format!("SELECT count(*) FROM (SELECT 1 FROM {source})"), Output::CountedBySql),
            (false, _) if search.count => (format!("SELECT {results} FROM {source}"), Output::Count),
            (false, _) => (format!("SELECT {results} FROM {source}"), Output::Rows),
        };
        let query = SqlQuery { text, params: SqlParams::Listed(criteria.params.clone()) };
        let rows = ViewRows {
            selected,
            shown: shown.len(),
            criteria,
            limit: search.limit.and_then(|limit| limit.try_into().ok()).unwrap_or(usize::MAX),
            output,
            answers: self.service.node.answers.clone(),
        };
        Ok((query, rows))
    }
}

/// The SQL that selects a column. Only in a computed value does a JSON string keep its quotes.
fn expression(column: &SqlColumn) -> String {
    let name = quoted(&column.name);
    if column.kind == ColumnType::Json { format!("coalesce({name}, NULL)") } else { name }
}

/// The rest of an answer that has begun.
fn lines(answer: Result<Revisioned<Payload>, Failure>) -> ByteStream {
    match answer.map(|answer| answer.value) {
        Ok(Payload::Complete(whole)) => stream::iter([Ok(whole)]).boxed(),
        Ok(Payload::Stream(chunks)) => chunks,
        Err(failure) => stream::iter([SqlShape::Lines.cut_short(&failure).map(Into::into).ok_or(failure)]).boxed(),
    }
}
