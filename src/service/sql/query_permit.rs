//! The permit of a streamed query, which others may use while its client does not read.

use std::sync::Arc;

use tokio::sync::mpsc::{Sender, error::TrySendError};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

pub(super) struct QueryPermit {
    pub(super) running: Option<OwnedSemaphorePermit>,
    pub(super) paused: Arc<Semaphore>,
}

impl QueryPermit {
    /// Sends a chunk, and blocks until there is room for it. False if the client has gone.
    pub(super) fn send<T>(&mut self, chunks: &Sender<T>, chunk: T, is_last: bool) -> bool {
        let chunk = match chunks.try_send(chunk) {
            Err(TrySendError::Full(chunk)) => chunk,
            sent => return sent.is_ok(),
        };
        let paused = self.paused.try_acquire();
        let permits = self.running.take_if(|_| paused.is_ok()).map(|permit| permit.semaphore().clone());
        let is_sent = chunks.blocking_send(chunk).is_ok();
        if let Some(permits) = permits.filter(|_| is_sent && !is_last) {
            self.running = futures::executor::block_on(permits.acquire_owned()).ok();
        }
        is_sent
    }
}
