//! Opens a directory or a bucket.

use std::sync::Arc;
use std::time::Duration;

use object_store::aws::AmazonS3Builder;
use object_store::client::{HttpClient, HttpConnector};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{ClientOptions, ObjectStore, RetryConfig};
use reqwest::Url;

use crate::error::{ArchiveError, Result};

const FORMS: &str = "write a directory, s3://BUCKET/PATH, or 's3://BUCKET/PATH?endpoint=https://HOST&region=REGION'";
pub(super) const CREDENTIALS: [&str; 3] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"];

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Enough for a whole object at 1 Mbit/s.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(90);

#[derive(Debug)]
struct Connector(reqwest::Client);

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.0.clone()))
    }
}

/// The message leaves out the URL, into which a user may have written a secret.
fn invalid(reason: impl std::fmt::Display) -> ArchiveError {
    ArchiveError::Unusable(format!("invalid destination: {reason}"), FORMS)
}

/// The store, and its location without secrets. Nothing is sent yet.
pub(super) fn open(destination: &str, may_create: bool) -> Result<(Arc<dyn ObjectStore>, String)> {
    if destination.contains("://") || destination.starts_with("s3:") {
        return open_bucket(
            destination,
            CREDENTIALS.map(|name| std::env::var(name).ok().filter(|value| !value.is_empty())),
        );
    }
    let unusable = |error: std::io::Error| {
        ArchiveError::Unusable(format!("cannot use directory \"{destination}\": {error}"), FORMS)
    };
    if may_create {
        std::fs::create_dir_all(destination).map_err(unusable)?;
    } else if !std::fs::exists(destination).map_err(unusable)? || std::path::Path::new(destination).is_file() {
        return Err(ArchiveError::NotFound(destination.into()));
    }
    let path = std::fs::canonicalize(destination).map_err(unusable)?;
    let store = LocalFileSystem::new_with_prefix(&path).map_err(invalid)?;
    Ok((Arc::new(store.with_fsync(true).with_automatic_cleanup(true)), path.display().to_string()))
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

fn open_bucket(destination: &str, credentials: [Option<String>; 3]) -> Result<(Arc<dyn ObjectStore>, String)> {
    let url = parse_url(destination, &["s3"])?;
    // A certificate of S3 does not cover the host name of a bucket with dots.
    let mut builder = AmazonS3Builder::new()
        .with_bucket_name(url.authority())
        .with_virtual_hosted_style_request(!url.authority().contains('.'));
    for (name, value) in url.query_pairs() {
        builder = match &*name {
            "endpoint" => builder
                .with_endpoint(parse_url(&value, &["https", "http"])?.as_str())
                .with_virtual_hosted_style_request(false),
            "region" if value.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) => {
                builder.with_region(value)
            }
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
        .with_allow_http(true)
        .with_retry(RetryConfig { max_retries: 4, retry_timeout: Duration::from_secs(15), ..RetryConfig::default() })
        .with_http_connector(Connector(http.build().map_err(invalid)?));
    let prefix = Path::from_url_path(url.path()).map_err(invalid)?;
    Ok((Arc::new(PrefixStore::new(builder.build().map_err(invalid)?, prefix)), url.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_store_is_built_without_credentials() {
        for credentials in [[None, None, None], [Some("key".into()), None, Some("token".into())]] {
            let error = open_bucket("s3://bucket/path", credentials).unwrap_err();
            assert_eq!(error.to_string(), "no credentials for S3; nothing was sent");
        }
    }

    #[test]
    fn secrets_in_a_url_are_refused_and_not_repeated() {
        for url in
            ["s3://key:hush@bucket", "s3://b?secret=hush", "s3://b?endpoint=http://key:hush@127.0.0.1", "gs://hush"]
        {
            let error = open_bucket(url, [None, None, None]).unwrap_err().to_string();
            assert!(error.starts_with("invalid destination") && !error.contains("hush"), "{error}");
        }
    }
}
