//! The server side of peer connections: requests are handled concurrently and answered in any order.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt as _;
use tokio::io::{AsyncRead, AsyncWriteExt as _};
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::time::{sleep, timeout};

use super::client::drain_frames;
use super::dial::Greeted;
use super::send_snapshot::PIECES_IN_FLIGHT;
use super::snapshot_space::Transfer;
use super::wire::{FrameReader, Request, Response, encode};
use crate::consistency::monitor::compare_checksums;
use crate::databases::Databases;
use crate::group::Group;
use crate::group_state::GroupState;
use crate::leadership::failure_detector;
use crate::raft::{Vote, received_snapshot};
use ddb_store::{StoreError, StoresReceiver};

/// The most concurrent requests of a connection; further ones wait in the socket.
const MAX_IN_FLIGHT: usize = 1024;

/// The timeout for closing a connection gracefully.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The delay of the answer when a snapshot has failed, because the leader begins again at once.
const FAILURE_DELAY: Duration = Duration::from_secs(1);

/// Serves a peer's connection until it closes, or closes it gracefully when `ending` becomes true.
#[crate::boxed]
pub(crate) async fn serve(
    group: Group,
    greeted: Greeted,
    io: Box<dyn ddb_world::Stream>,
    mut ending: watch::Receiver<bool>,
) {
    let peer = greeted.id;
    let (reader, mut writer) = tokio::io::split(io);
    let (answers, mut queue) = mpsc::unbounded_channel();
    let writing = tokio::spawn(async move {
        drain_frames(&mut writer, &mut queue).await?;
        writer.shutdown().await
    });
    let mut frames = FrameReader::new(reader);
    let slots = Arc::new(Semaphore::new(MAX_IN_FLIGHT));
    tokio::select! {
        biased;
        told = async { ending.wait_for(|ending| *ending).await.is_ok() } => {
            // Otherwise the server has gone, and nobody waits for a graceful close.
            if told && timeout(CLOSE_TIMEOUT, close(&slots, answers, frames)).await.is_err() {
                tracing::debug!("the connection of node {peer} did not close in time");
            }
        }
        ended = read_requests(&group.core, &group.databases, greeted, &mut frames, &answers, &slots) => {
            if let Err(e) = ended {
                tracing::debug!("the connection of node {peer} ended: {e}");
            }
            ddb_world::spawn(failure_detector::check_peer(group.clone(), peer));
        }
    }
    writing.abort();
}

/// Accepts nothing more, answers what was accepted, and reports that: then the peer knows that it can send all other
/// requests elsewhere.
async fn close<R: AsyncRead + Unpin>(
    slots: &Semaphore,
    answers: mpsc::UnboundedSender<Bytes>,
    mut frames: FrameReader<R>,
) {
    // The semaphore is never closed.
    let _all_answered = slots.acquire_many(MAX_IN_FLIGHT as u32).await;
    send(&answers, 0, &Response::Closing);
    drop(answers);
    // Closing with unread data would discard the last messages to the peer.
    while let Ok(Some((_, _untaken))) = frames.next::<Request>().await {}
}

async fn read_requests<R: AsyncRead + Unpin>(
    core: &Arc<GroupState>,
    databases: &Arc<Databases>,
    Greeted { id: peer, knows, moves }: Greeted,
    frames: &mut FrameReader<R>,
    answers: &mpsc::UnboundedSender<Bytes>,
    slots: &Arc<Semaphore>,
) -> std::io::Result<()> {
    let mut snapshots: Option<mpsc::Sender<(u64, Request)>> = None;
    let mut members = core.stored_members.subscribe();
    members.mark_changed();
    while let Some((id, request)) = frames.next::<Request>().await? {
        if knows.edition < core.directory.edition() {
            return Err(std::io::Error::other("its release does not know the edition of the cluster"));
        }
        if core.network.book().moves(peer) != moves {
            return Err(std::io::Error::other("another process has taken its place"));
        }
        if members.has_changed().unwrap_or(false) {
            members.mark_unchanged();
            if core.network.book().is_removed(peer) {
                return Err(std::io::Error::other("its disk was removed from the cluster"));
            }
        }
        if matches!(request, Request::SnapshotBegin(_) | Request::SnapshotChunk(_) | Request::SnapshotEnd) {
            let queue = snapshots.get_or_insert_with(|| receive_snapshots(core.clone(), answers.clone()));
            if queue.try_send((id, request)).is_err() {
                return Err(std::io::Error::other("more of a snapshot came than is answered"));
            }
            continue;
        }
        let Ok(slot) = slots.clone().acquire_owned().await else { return Ok(()) };
        let reads = matches!(request, Request::ReadIndex);
        let (core, databases, answers) = (core.clone(), databases.clone(), answers.clone());
        let mut answer = Box::pin(async move {
            let response = core.clone().answer(peer, request, &databases).await.with_details();
            if reads {
                // Its read waits until it has applied everything that is committed here.
                core.network.flush_commit_index(peer);
            }
            send(&answers, id, &response);
            drop(slot);
        });
        // Started immediately, because entries must reach Raft in the order of their arrival.
        if (&mut answer).now_or_never().is_none() {
            tokio::spawn(answer);
        }
    }
    Ok(())
}

fn send(answers: &mpsc::UnboundedSender<Bytes>, id: u64, response: &Response) {
    match encode(id, response) {
        // The connection may have closed.
        Ok(frame) => drop(answers.send(frame)),
        Err(e) => tracing::error!("cannot encode an answer: {e}"),
    }
}

/// A snapshot being received on a connection.
struct Incoming {
    vote: Vote,
    receiver: StoresReceiver,
    transfer: Transfer,
}

/// Handles the snapshots of a connection, in order, one message at a time. Other requests are answered in the meantime,
/// which shows the sender that this node and the connection are alive.
fn receive_snapshots(core: Arc<GroupState>, answers: mpsc::UnboundedSender<Bytes>) -> mpsc::Sender<(u64, Request)> {
    let (queue, mut requests) = mpsc::channel(PIECES_IN_FLIGHT + 1);
    ddb_world::spawn(async move {
        let mut incoming = None;
        while let Some((id, request)) = requests.recv().await {
            let was_receiving = incoming.is_some() || matches!(request, Request::SnapshotBegin(_));
            let response = receive_snapshot(&core, &mut incoming, request).await;
            if was_receiving && response.is_err() {
                sleep(FAILURE_DELAY).await;
            }
            send(&answers, id, &response.unwrap_or_else(Response::Fault));
        }
    });
    queue
}

async fn receive_snapshot(
    core: &Arc<GroupState>,
    incoming: &mut Option<Incoming>,
    request: Request,
) -> Result<Response, String> {
    let said = |error: StoreError, transfer: &Transfer| match error {
        StoreError::NoSpace { .. } => core.abandon_transfer(transfer),
        error => {
            if error.lacks_descriptor() {
                ddb_world::report_descriptor_shortage();
            }
            core.snapshot_failed(error)
        }
    };
    match request {
        _ if core.is_fenced() => Err(core.fence_reason()),
        Request::SnapshotBegin(vote) => {
            // The snapshot would replace what may be the only copy of acknowledged writes.
            compare_checksums(core).await;
            let transfer = core.admit_snapshot(vote.leader_id.voted_for).await?;
            let receiver = core.stores.receive().map_err(|e| said(e, &transfer))?;
            *incoming = Some(Incoming { vote, receiver, transfer });
            Ok(Response::Received)
        }
        Request::SnapshotChunk(chunk) => {
            let Incoming { vote, mut receiver, mut transfer } = incoming.take().ok_or("a chunk without a beginning")?;
            if !core.has_room_for_piece(&mut transfer, chunk.len()) {
                drop(receiver);
                return Err(core.abandon_transfer(&transfer));
            }
            let written = ddb_world::spawn_blocking(move || receiver.write(&chunk).map(|()| receiver));
            let receiver = written.await.map_err(|e| e.to_string())?.map_err(|e| said(e, &transfer))?;
            *incoming = Some(Incoming { vote, receiver, transfer });
            Ok(Response::Received)
        }
        _ => {
            let Incoming { vote, receiver, transfer } = incoming.take().ok_or("an end without a beginning")?;
            let received = ddb_world::spawn_blocking(move || receiver.finish());
            let received = received.await.map_err(|e| e.to_string())?.map_err(|e| said(e, &transfer))?;
            core.prepare_for_edition(received.edition()).map_err(|e| core.snapshot_failed(e))?;
            let snapshot = received_snapshot(received).map_err(|e| core.snapshot_failed(e))?;
            core.check_history(vote, snapshot.meta.last_log_id.into_iter())?;
            let installed = core.raft().install_full_snapshot(vote, snapshot).await.map_err(|e| e.to_string())?;
            Ok(Response::Installed(installed.vote))
        }
    }
}
