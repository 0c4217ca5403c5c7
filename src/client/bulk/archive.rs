//! The requests of an archiver.

use bytes::{Buf as _, Bytes, BytesMut};
use reqwest::Method;
use serde::de::DeserializeOwned;

use super::export::Stream;
use crate::error::ClientError;
use crate::methods::Client;
use crate::transport::Request;
use ddb_model::{ArchiveConfirmation, Failure, LogPosition, ShardId};

const ARCHIVE: &str = "/v1/archive";

/// An answer that consists of frames. It is read no faster than they are taken.
pub struct Frames {
    stream: Stream,
    buffer: BytesMut,
}

impl Frames {
    /// The next frame.
    ///
    /// # Errors
    /// The answer has ended or stalls.
    pub async fn next(&mut self) -> Result<Bytes, ClientError> {
        let length = self.take(size_of::<u32>()).await?.get_u32_le();
        self.take(length as usize).await
    }

    async fn take(&mut self, length: usize) -> Result<Bytes, ClientError> {
        while self.buffer.len() < length {
            let bytes = self.stream.next().await?.ok_or_else(|| Failure::internal("the answer ended early"))?;
            self.buffer.extend_from_slice(&bytes);
        }
        Ok(self.buffer.split_to(length).freeze())
    }
}

#[doc(hidden)]
impl Client {
    async fn frames<T: DeserializeOwned>(
        &self,
        route: &str,
        query: &[(&str, String)],
    ) -> Result<(T, Frames), ClientError> {
        let request = Request::read(Method::GET, format!("{ARCHIVE}/{route}"));
        let request = query.iter().fold(request, |request, (name, value)| request.param(name, value));
        let mut frames = Frames { stream: self.stream(&request, "the answer").await?, buffer: BytesMut::new() };
        let head = serde_json::from_slice(&frames.next().await?);
        Ok((head.map_err(|error| Failure::internal(format!("the answer is invalid: {error}")))?, frames))
    }

    /// The current position of all shards and databases.
    pub async fn restore_point<P: DeserializeOwned>(&self) -> Result<P, ClientError> {
        let (point, mut frames) = self.frames("point", &[]).await?;
        // Only an answer that is read to its end leaves the connection for the next request.
        frames.stream.next().await.map(|_| point)
    }

    /// The same, with the stores of these shards. An empty frame ends those of each shard.
    pub async fn archive_snapshot<P: DeserializeOwned>(&self, shards: &[ShardId]) -> Result<(P, Frames), ClientError> {
        self.frames("snapshot", &[("of", shards.iter().map(ShardId::to_string).collect::<Vec<_>>().join(","))]).await
    }

    /// The next entries of a log, with the positions before and at their end. There are none if they are purged.
    pub async fn archive_log(
        &self,
        shard: ShardId,
        after: u64,
        to: u64,
    ) -> Result<([LogPosition; 2], Bytes), ClientError> {
        let query = [("of", shard.to_string()), ("after", after.to_string()), ("to", to.to_string())];
        let (positions, mut frames) = self.frames("log", &query).await?;
        let entries = frames.next().await?;
        frames.stream.next().await.map(|_| (positions, entries))
    }

    /// Tells the cluster how far an archive is, for all databases.
    pub async fn confirm_archive(&self, confirmation: &ArchiveConfirmation) -> Result<(), ClientError> {
        let body = serde_json::to_vec(confirmation).map_err(|error| Failure::internal(error.to_string()))?;
        // Without the header, a node of release 0.7 takes the archive for late if it has named databases.
        let request = Request::write(Method::POST, ARCHIVE, body).header("ddb-all-databases", "true".into());
        self.call(&request).await.map(drop)
    }

    /// Makes the cluster stop expecting archivers.
    pub async fn forget_archives(&self) -> Result<(), ClientError> {
        self.call(&Request::write(Method::DELETE, ARCHIVE, Vec::new())).await.map(drop)
    }
}
