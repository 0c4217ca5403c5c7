//! The part of a path that names a database, as in `/db/shop/v1/tables`. Every route works below it.

use std::sync::Arc;

use warp::path::FullPath;
use warp::reply::Response;

use super::routes::{ROUTES, Route};
use crate::app::App;
use crate::response::reply;
use ddb_model::{DATABASE_PREFIX, Failure, excerpt, split_database_path};
use ddb_service::Service;

/// The path of a request.
pub(crate) struct RequestPath(pub(crate) FullPath);

impl RequestPath {
    /// As it was sent.
    pub(super) fn whole(&self) -> &str {
        self.0.as_str()
    }

    /// Without the database.
    pub(super) fn route(&self) -> &str {
        split_database_path(self.whole()).map_or(self.whole(), |(_, route)| route)
    }

    fn database(&self) -> Option<&str> {
        split_database_path(self.whole()).map(|(name, _)| name)
    }

    /// The answer to a driver whose URL lacks the last slash, and which has therefore left out the name: `/db/v2/pipeline`.
    pub(super) fn explain_missing_slash(&self) -> Option<Response> {
        let rest = self.whole().strip_prefix(DATABASE_PREFIX)?;
        ROUTES.iter().find(|route| route.is_hrana() && route.path.strip_prefix('/') == Some(rest))?;
        let mut failure = Failure::unknown_path(&excerpt(self.whole(), 80));
        // Drivers show no hint.
        failure.message += "; to choose a database, end the URL with /db/NAME/, including the last slash";
        Some(reply::failure_body(&failure, ddb_protocol::hrana::http_error(&failure)))
    }
}

impl App {
    /// The database that serves a request. The routes of the cluster get `default`, whatever their path names.
    pub(super) fn database_for(&self, route: &Route, path: &RequestPath) -> Result<Arc<Service>, Failure> {
        match path.database().filter(|_| !route.is_of_cluster()) {
            Some(name) => self.service.database(name),
            None => Ok(self.service.clone()),
        }
    }
}
