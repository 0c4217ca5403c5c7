//! Opens a directory or a bucket.

use std::sync::Arc;
use std::time::Duration;

use md5::{Digest as _, Md5};
use object_store::aws::AmazonS3Builder;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{BackoffConfig, ClientOptions, ObjectStore, RetryConfig};
use reqwest::Url;
use reqwest::header::HeaderMap;

use super::transport::Transport;
use crate::error::{ArchiveError, Result};
use ddb_model::encode_base64;

const FORMS: &str = "write a directory, s3://BUCKET/PATH, or 's3://BUCKET/PATH?endpoint=https://HOST&region=REGION'";
pub(super) const CREDENTIALS: [&str; 3] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"];

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Enough for a whole object at 1 Mbit/s.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(90);

const MAX_BACKOFF: Duration = Duration::from_secs(3);

/// What an archive is opened for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// The archive must exist.
    Read,
    /// A missing directory is created.
    Write,
}

impl Access {
    /// A reader that gives up has to begin anew, while an archiver continues where it was.
    fn retries(self) -> RetryConfig {
        RetryConfig {
            backoff: BackoffConfig { max_backoff: MAX_BACKOFF, ..BackoffConfig::default() },
            max_retries: usize::MAX,
            retry_timeout: Duration::from_secs(if self == Access::Read { 60 } else { 15 }),
        }
    }
}

/// An open directory or bucket.
pub(super) struct Destination {
    pub(super) store: Arc<dyn ObjectStore>,
    pub(super) bucket: Option<Bucket>,
    /// Without secrets.
    pub(super) location: String,
}

/// Makes stores with the options that the library cannot set for one request. They share their connections.
pub(super) struct Bucket {
    builder: AmazonS3Builder,
    prefix: Path,
}

impl Bucket {
    fn build(&self, builder: AmazonS3Builder) -> Result<Arc<dyn ObjectStore>> {
        Ok(Arc::new(PrefixStore::new(builder.with_allow_http(true).build().map_err(invalid)?, self.prefix.clone())))
    }

    /// A store that signs and sends the `Content-MD5` of these bytes, which Object Lock requires.
    pub(super) fn with_checksum(&self, bytes: &[u8]) -> Result<Arc<dyn ObjectStore>> {
        let mut headers = HeaderMap::new();
        headers.insert("content-md5", encode_base64(&Md5::digest(bytes)).parse().map_err(invalid)?);
        self.build(self.builder.clone().with_client_options(ClientOptions::new().with_default_headers(headers)))
    }

    /// A store that does not use `DeleteObjects`, which some servers lack.
    pub(super) fn with_single_deletes(&self) -> Result<Arc<dyn ObjectStore>> {
        self.build(self.builder.clone().with_disable_bulk_delete(true))
    }
}

/// The message leaves out the URL, into which a user may have written a secret.
fn invalid(reason: impl std::fmt::Display) -> ArchiveError {
    ArchiveError::Unusable(format!("invalid destination: {reason}"), FORMS)
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

fn is_region(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
}

/// Nothing is sent yet.
pub(super) fn open(destination: &str, access: Access, note: fn(&str)) -> Result<Destination> {
    if destination.contains("://") || destination.starts_with("s3:") {
        return open_bucket(destination, CREDENTIALS.map(variable), access, note);
    }
    let unusable = |error: std::io::Error| {
        ArchiveError::Unusable(format!("cannot use directory \"{destination}\": {error}"), FORMS)
    };
    if access == Access::Write {
        std::fs::create_dir_all(destination).map_err(unusable)?;
    } else if !std::fs::exists(destination).map_err(unusable)? || std::path::Path::new(destination).is_file() {
        return Err(ArchiveError::NotFound(destination.into()));
    }
    let path = std::fs::canonicalize(destination).map_err(unusable)?;
    let store = LocalFileSystem::new_with_prefix(&path).map_err(invalid)?;
    let store = Arc::new(store.with_fsync(true).with_automatic_cleanup(true));
    Ok(Destination { store, bucket: None, location: path.display().to_string() })
}

fn parse_url(text: &str, schemes: &[&str]) -> Result<Url> {
    let url = Url::parse(text).ok().filter(|url| schemes.contains(&url.scheme()) && url.has_host());
    match url.ok_or_else(|| invalid(format!("expected {}:// and a name", schemes[0])))? {
        url if url.authority().contains('@') => {
            Err(invalid("credentials belong in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"))
        }
        url => Ok(url),
    }
}

fn open_bucket(
    destination: &str,
    credentials: [Option<String>; 3],
    access: Access,
    note: fn(&str),
) -> Result<Destination> {
    let url = parse_url(destination, &["s3"])?;
    // A certificate of S3 does not cover the host name of a bucket with dots.
    let mut builder = AmazonS3Builder::new()
        .with_bucket_name(url.authority())
        .with_virtual_hosted_style_request(!url.authority().contains('.'));
    if let Some(region) = variable("AWS_REGION").filter(|region| is_region(region)) {
        builder = builder.with_region(region);
    }
    for (name, value) in url.query_pairs() {
        builder = match &*name {
            "endpoint" => builder
                .with_endpoint(parse_url(&value, &["https", "http"])?.as_str())
                .with_virtual_hosted_style_request(false),
            "region" if is_region(&value) => builder.with_region(value),
            _ => return Err(invalid(format!("option \"{name}\" is unknown, or has a wrong value"))),
        };
    }
    let hint = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
    if credentials.iter().flatten().any(|value| value.contains(char::is_control)) {
        return Err(ArchiveError::Unusable(
            "the credentials for S3 contain a line break or control character".into(),
            hint,
        ));
    }
    // Without credentials, the library would ask a cloud's metadata service.
    let [Some(key), Some(secret), token] = credentials else {
        return Err(ArchiveError::Unusable("no credentials for S3; nothing was sent".into(), hint));
    };
    let http = reqwest::Client::builder()
        .tls_backend_preconfigured(ddb_tls::public_client_config().map_err(invalid)?)
        .redirect(reqwest::redirect::Policy::none())
        .connect_timeout(CONNECT_TIMEOUT)
        .timeout(REQUEST_TIMEOUT);
    let builder = token
        .into_iter()
        .fold(builder, AmazonS3Builder::with_token)
        .with_access_key_id(key)
        .with_secret_access_key(secret)
        .with_retry(access.retries())
        .with_http_connector(Transport::new(http.build().map_err(invalid)?, note));
    let bucket = Bucket { builder, prefix: Path::from_url_path(url.path()).map_err(invalid)? };
    Ok(Destination { store: bucket.build(bucket.builder.clone())?, bucket: Some(bucket), location: url.into() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_store_is_built_without_credentials() {
        for credentials in [[None, None, None], [Some("key".into()), None, Some("token".into())]] {
            let error = open_bucket("s3://bucket/path", credentials, Access::Read, |_| {}).err().unwrap();
            assert_eq!(error.to_string(), "no credentials for S3; nothing was sent");
        }
    }

    #[test]
    fn secrets_in_a_url_are_refused_and_not_repeated() {
        for url in
            ["s3://key:hush@bucket", "s3://b?secret=hush", "s3://b?endpoint=http://key:hush@127.0.0.1", "gs://hush"]
        {
            let error = open_bucket(url, [None, None, None], Access::Read, |_| {}).err().unwrap().to_string();
            assert!(error.starts_with("invalid destination") && !error.contains("hush"), "{error}");
        }
    }
}
