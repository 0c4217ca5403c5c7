//! Searches that may name a view. That needs other shards than a table, so it is found out before a request is routed.

use hyper::HeaderMap;
use warp::reply::Response;

use super::routes::Route;
use super::shard_dispatch::failure_of;
use crate::app::App;
use crate::request::RequestContext;
use ddb_model::{Code, Failure};
use ddb_service::{Head, Session};

impl App {
    /// As `route_anywhere`, with a request that says whether it names a view.
    pub(super) async fn search_table_or_view(
        &self,
        route: &Route,
        session: &Session,
        request: RequestContext,
        head: Option<impl Fn(&HeaderMap) -> Head + Copy + Send + Sync>,
    ) -> Result<Response, Failure> {
        if !session.is_view(&request.table, request.deadline).await? {
            let of_table = self.route_anywhere(route, session, request.attempt(), head).await;
            let failure = of_table.as_ref().map_or_else(Some, failure_of);
            // That read has brought this node up to date.
            if failure.is_none_or(|failure| failure.code != Code::TableNotFound)
                || !session.is_view(&request.table, request.deadline).await?
            {
                return of_table;
            }
        }
        self.route_anywhere(route, session, RequestContext { names_view: true, ..request }, head).await
    }
}
