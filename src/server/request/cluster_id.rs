//! The header `ddb-cluster-id`: `/livez` shows the id to anybody, and a request that names another id is refused.

use hyper::HeaderMap;
use hyper::header::{HeaderName, HeaderValue};
use warp::reply::Response;

use crate::app::App;
use crate::response::reply;
use ddb_model::{Code, Failure};

const DDB_CLUSTER_ID: HeaderName = HeaderName::from_static("ddb-cluster-id");

impl App {
    fn cluster_id(&self) -> HeaderValue {
        self.service.cluster_id().and_then(|id| id.try_into().ok()).unwrap_or(HeaderValue::from_static("none"))
    }

    /// Adds the id of this cluster to a response.
    pub(crate) fn with_cluster_id(&self, mut response: Response) -> Response {
        response.headers_mut().insert(DDB_CLUSTER_ID, self.cluster_id());
        response
    }

    /// The refusal of a request that is meant for another cluster.
    pub(crate) fn refuse_misdirected(&self, headers: &HeaderMap, is_write: bool) -> Option<Response> {
        headers.get(DDB_CLUSTER_ID).filter(|expected| **expected != self.cluster_id())?;
        let failure = Failure::new(Code::Forbidden, "the request is for another cluster");
        Some(self.with_cluster_id(reply::failure(&failure, is_write)))
    }
}
