//! Sends a snapshot, in pieces, to a follower that the log cannot catch up.

use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, StreamExt as _, TryStreamExt as _, future, stream};
use openraft::AnyError;
use openraft::errors::{NetworkError, RPCError};
use openraft::raft::SnapshotResponse;
use tokio::time::Instant;

use super::client::PeerClient;
use super::network::{Network, odd, rpc_error};
use super::wire::{Request, Response};
use crate::raft::{TypeConfig, Vote};
use ddb_store::{StoreError, StoreViews};
use ddb_world::spawn_blocking;

/// The timeout for installing a received snapshot.
const INSTALL_TIMEOUT: Duration = Duration::from_secs(120);
/// The size of the pieces of a snapshot: small enough to arrive over a slow link before the peer counts as silent.
const PIECE_BYTES: usize = 16 << 10;
/// How many pieces are in flight.
pub(crate) const PIECES_IN_FLIGHT: usize = 16;
/// The timeout of a piece, including those before it.
const PIECE_TIMEOUT: Duration = Duration::from_secs(60);

type Chunks = Box<dyn Iterator<Item = Result<Vec<u8>, StoreError>> + Send>;

/// A snapshot in pieces; the next chunk is read while the pieces of the previous one are sent.
fn pieces(export: Chunks) -> impl Stream<Item = Result<Bytes, RPCError<TypeConfig>>> {
    let read = |mut chunks: Chunks| spawn_blocking(move || (chunks.next(), chunks));
    let failed = |e: &(dyn std::error::Error + 'static)| RPCError::Network(NetworkError::new(&AnyError::error(e)));
    let chunks = stream::unfold(Some(read(export)), move |reading| async move {
        match reading?.await {
            Ok((Some(Ok(chunk)), rest)) => Some((Ok(Bytes::from(chunk)), Some(read(rest)))),
            Ok((Some(Err(e)), _)) => Some((Err(failed(&e)), None)),
            Ok((None, _)) => None,
            Err(e) => Some((Err(failed(&e)), None)),
        }
    });
    chunks.flat_map(|chunk| {
        let (mut rest, error) = chunk.map_or_else(|e| (Bytes::new(), Some(e)), |chunk| (chunk, None));
        let next = move || (!rest.is_empty()).then(|| Ok(rest.split_to(rest.len().min(PIECE_BYTES))));
        stream::iter(std::iter::from_fn(next).chain(error.map(Err)))
    })
}

pub(super) async fn send_snapshot(
    network: &Network,
    link: PeerClient,
    vote: Vote,
    views: StoreViews,
) -> Result<SnapshotResponse<TypeConfig>, RPCError<TypeConfig>> {
    let expect_received = |response| match response {
        Response::Received => Ok(()),
        other => Err(odd(&other)),
    };
    let (link, soon) = (&link, || Instant::now() + PIECE_TIMEOUT);
    expect_received(link.call_watched(&Request::SnapshotBegin(vote), soon()).await.map_err(rpc_error)?)?;
    tracing::info!("sending {} a snapshot at revision {}", link.address(), views.default.revision());
    let sent = pieces(Box::new(views.export())).map(|piece| async move {
        let piece = piece?;
        let size = piece.len() as u64;
        let request = Request::SnapshotChunk(piece);
        expect_received(link.call_watched(&request, soon()).await.map_err(rpc_error)?).map(|()| size)
    });
    let copied = sent.buffered(PIECES_IN_FLIGHT).try_fold(0, |copied, size| {
        network.note_copied(link.peer(), Some(copied + size));
        future::ready(Ok(copied + size))
    });
    let copied = copied.await;
    network.note_copied(link.peer(), None);
    copied?;
    match link.call_watched(&Request::SnapshotEnd, Instant::now() + INSTALL_TIMEOUT).await.map_err(rpc_error)? {
        Response::Installed(vote) => Ok(SnapshotResponse::new(vote)),
        other => Err(odd(&other)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ddb_model::{Cell, ColumnSpec, Precondition, Proposal, PutMode, Write};
    use ddb_store::{RaftMetadata, Store};

    #[tokio::test]
    async fn a_snapshot_is_sent_whole_in_small_pieces() {
        let store = Store::in_memory().unwrap();
        let columns = vec![ColumnSpec::parse("text").unwrap()];
        let mut proposals = vec![Write::CreateTable { name: "t".into(), columns }];
        proposals.extend((0..200).map(|n| put(n, 3_000)));
        let proposals: Vec<_> = proposals.into_iter().map(|write| Proposal { write, key: None, at_ms: 1 }).collect();
        assert!(store.apply(&proposals, RaftMetadata::default()).unwrap().iter().all(Result::is_ok));
        let whole: Vec<u8> = store.view().export().map(Result::unwrap).collect::<Vec<_>>().concat();
        let sent: Vec<Bytes> = pieces(Box::new(store.view().export())).map(Result::unwrap).collect().await;
        assert!(sent.iter().all(|piece| (1..=PIECE_BYTES).contains(&piece.len())));
        assert!(sent.len() >= whole.len() / PIECE_BYTES && sent.concat() == whole, "{} pieces", sent.len());
    }

    fn put(n: usize, length: usize) -> Write {
        let cells = vec![("text".to_string(), Cell::Text("x".repeat(length)))];
        Write::Put {
            table: "t".into(),
            row_id: n.to_string(),
            cells,
            mode: PutMode::Replace,
            when: Precondition::Always,
        }
    }
}
