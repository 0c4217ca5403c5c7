//! An imitation of an S3 server that has Object Lock's rule for uploads, lacks `DeleteObjects`, and can be overloaded.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use http::request::Parts;
use http::{Request, Response};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;

use super::SCRIPTS;
use crate::applications::run_scripts;
use crate::harness::Cluster;

#[derive(Default)]
struct Bucket {
    objects: BTreeMap<String, Bytes>,
    has_object_lock: bool,
    /// How many of the next requests get `SlowDown`.
    overloaded_requests: u32,
    /// Whether the next request gets `RequestTimeout`.
    times_out: bool,
    last_authorization: String,
}

fn error(status: u16, code: &str) -> (u16, Bytes) {
    (status, format!("<Error><Code>{code}</Code><Message>refused</Message></Error>").into())
}

impl Bucket {
    fn answer(&mut self, request: &Parts, body: Bytes) -> (u16, Bytes) {
        if self.overloaded_requests > 0 {
            self.overloaded_requests -= 1;
            return error(503, "SlowDown");
        } else if std::mem::take(&mut self.times_out) {
            return error(400, "RequestTimeout");
        }
        self.last_authorization = request.headers["authorization"].to_str().unwrap().into();
        let key = request.uri.path().trim_start_matches("/bucket").trim_start_matches('/');
        match request.method.as_str() {
            // SeaweedFS checks the value, in `make archive`.
            "PUT" if self.has_object_lock && !self.last_authorization.contains("content-md5") => {
                error(400, "InvalidRequest")
            }
            "PUT" => {
                self.objects.insert(key.into(), body);
                (200, Bytes::new())
            }
            "DELETE" => {
                self.objects.remove(key);
                (204, Bytes::new())
            }
            "GET" if key.is_empty() => (200, self.list(request.uri.query().unwrap()).into()),
            "GET" => self.objects.get(key).map_or(error(404, "NoSuchKey"), |bytes| (200, bytes.clone())),
            _ => error(501, "NotImplemented"),
        }
    }

    fn list(&self, query: &str) -> String {
        let prefix = query.split('&').find_map(|pair| pair.strip_prefix("prefix=")).unwrap().replace("%2F", "/");
        let mut entries = String::new();
        for (key, bytes) in self.objects.iter().filter(|(key, _)| key.starts_with(&prefix)) {
            entries += &format!("<Contents><Key>{key}</Key><Size>{}</Size>", bytes.len());
            entries += "<LastModified>2026-01-01T00:00:00Z</LastModified></Contents>";
        }
        format!("<ListBucketResult>{entries}</ListBucketResult>")
    }
}

async fn respond(bucket: Arc<Mutex<Bucket>>, request: Request<Incoming>) -> Result<Response<Full<Bytes>>, Infallible> {
    let (head, body) = request.into_parts();
    let body = body.collect().await.unwrap().to_bytes();
    let (status, body) = bucket.lock().unwrap().answer(&head, body);
    Ok(Response::builder().status(status).header("etag", "\"1\"").body(Full::new(body)).unwrap())
}

/// Starts a node and a bucket. The function runs a script whose `$DEST` is there.
async fn start() -> (Arc<Mutex<Bucket>>, impl Fn(&str)) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let destination = format!("s3://bucket/a?endpoint=http://{}", listener.local_addr().unwrap());
    let bucket = Arc::<Mutex<Bucket>>::default();
    let shared = bucket.clone();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let bucket = shared.clone();
            let service = service_fn(move |request| respond(bucket.clone(), request));
            tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
        }
    });
    let cluster = Cluster::start(1).await;
    let variables = format!("DEST='{destination}' AWS_ACCESS_KEY_ID=key AWS_SECRET_ACCESS_KEY=secret");
    (bucket, move |script: &str| run_scripts(&cluster, SCRIPTS, &format!("export {variables}; {script}")))
}

#[tokio::test(flavor = "multi_thread")]
async fn bucket_with_object_lock_takes_uploads() {
    let (bucket, run) = start().await;
    bucket.lock().unwrap().has_object_lock = true;
    run("once");
}

#[tokio::test(flavor = "multi_thread")]
async fn region_comes_from_the_destination_or_else_from_aws_region() {
    let (bucket, run) = start().await;
    for (option, region) in [("", "/eu-west-3/"), ("&region=other", "/other/")] {
        run(&format!("exits 4 'no archive' env AWS_REGION=eu-west-3 ddb archive list \"$DEST{option}\""));
        assert!(bucket.lock().unwrap().last_authorization.contains(region));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn objects_expire_without_delete_objects() {
    let (bucket, run) = start().await;
    run("three_uploads --full-every 1ms; once --keep 1ms; equals 3.ddb");
    assert_eq!(bucket.lock().unwrap().objects.keys().filter(|key| key.contains("full/")).count(), 2);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn reader_outwaits_an_overloaded_store() {
    let (bucket, run) = start().await;
    run("three_uploads");
    bucket.lock().unwrap().overloaded_requests = 7;
    run("exits 0 '503.*trying again' ddb archive extract \"$DEST\" x.ddb");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn reader_retries_after_a_request_timeout() {
    let (bucket, run) = start().await;
    run("once");
    bucket.lock().unwrap().times_out = true;
    run("exits 0 'Timeout.*trying again' ddb archive extract \"$DEST\" x.ddb");
}
