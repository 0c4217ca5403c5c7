//! Resumes a driver's connection for one request, keeps its stored SQL, and suspends it again.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::runtime::Handle;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

use super::attempt_state::{Attempt, AttemptState};
use super::baton::{Attachment, Baton, StreamId};
use crate::driver::open_streams::{OpenStreams, StoredSql, StreamReply, StreamRequest, stored_bytes};
use crate::observe::Trace;
use crate::request::ReservedMemory;
use crate::session::Session;
use crate::transactions::new_secret;
use ddb_memory::{Priority, admit, scaled, with_guard};
use ddb_model::{Actor, AuthMode, Code, Failure};
use ddb_mutants::{Mutant, on};
use ddb_shards::calls;

const CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// The largest response that is kept in memory, and the size from which it is counted.
const MAX_RESPONSE_BYTES: usize = 128 << 20;
const SMALL_RESPONSE_BYTES: usize = 64 << 10;

calls! {
    /// A request about the state that a connection has on a node.
    pub(crate) CallStream = "stream" { actor: Actor, stream: StreamId, request: StreamRequest } -> StreamReply;
}

/// A driver's connection during one request. If it is dropped without `suspend`, it is closed.
pub struct Connection {
    pub(super) session: Session,
    pub(super) baton: Baton,
    /// Whether the request ends by closing it, so that it needs no state on a node.
    pub will_close: bool,
    /// Whether the request has a `COMMIT`. If it is a repetition, the transaction must not be called lost.
    pub may_commit: bool,
    /// Whether a plain `BEGIN` takes the lock, because the statements that follow are known to write.
    pub begins_immediately: bool,
    /// That of the latest statement.
    pub(super) trace: Option<Arc<Trace>>,
    /// When a query of this request last asked the quorum, if only queries have followed.
    pub(super) confirmed: Option<Instant>,
    /// What this request has found out about a detached transaction.
    pub(super) settled: Option<(u128, Failure)>,
    pub(super) attempt: AttemptState,
    /// Whether a proxy has sent the request before, to a node that may not answer any more.
    pub(super) is_repetition: bool,
    stored: StoredSql,
    changes: StoredSql,
    room: usize,
    _pin: Option<Arc<()>>,
    slot: Option<OwnedSemaphorePermit>,
    response: Option<(ReservedMemory, usize)>,
}

impl Session {
    /// The connection with this baton, or a new one. `wanted` are the ids of the stored texts that the request uses.
    pub async fn resume_connection(
        &self,
        baton: Option<&str>,
        wanted: BTreeSet<i32>,
        attempt: Option<Attempt>,
    ) -> Result<Connection, Failure> {
        if self.group().auth_mode() == AuthMode::On {
            // The login may have been revoked while the request was on its way.
            self.group().local().seen_by(&self.requester)?;
        }
        // Each statement is logged and checked as an operation of its own.
        self.trace.pause();
        self.trace.audit.lock().tables = Some(Vec::new());
        let mut baton = baton.map_or(Ok(Baton::new()), |text| Baton::decode(text, &self.service.baton_scope()))?;
        let is_repetition = matches!(attempt, Some(Attempt::Repetition(_)));
        if is_repetition && !on(Mutant::RepetitionStaysAttached) {
            self.leave_behind(&mut baton);
        }
        let (mut stored, mut room) = (StoredSql::new(), self.service.node.streams.room(0));
        if let Some(stream) = baton.stream.take() {
            let next_nonce = new_secret();
            match (
                self.ask_stream(stream, StreamRequest::CheckOut { next_nonce, wanted }).await,
                &mut baton.transaction,
            ) {
                (StreamReply::Open { stored: texts, room: left }, _) => {
                    (stored, room, baton.stream) = (texts, left, Some(StreamId { nonce: next_nonce, ..stream }));
                }
                (StreamReply::OtherLogin, _) => {
                    return Err(Failure::new(Code::Forbidden, "the baton belongs to another login"));
                }
                (StreamReply::Reused, None) => {
                    return Err(Failure::new(Code::BadRequest, "the baton was already used"));
                }
                (StreamReply::Reused, Some((_, attachment))) => *attachment = Attachment::Superseded,
                (StreamReply::Missing, _) => baton.detach(),
            }
        }
        let (will_close, may_commit, begins_immediately, trace, changes, slot, response) = Default::default();
        Ok(Connection {
            session: self.clone(),
            baton,
            will_close,
            may_commit,
            begins_immediately,
            trace,
            settled: None,
            attempt: AttemptState::Plain,
            is_repetition,
            _pin: baton.stream.and_then(|stream| self.service.node.streams.pin(stream.id)),
            confirmed: None,
            stored,
            changes,
            room,
            slot,
            response,
        })
    }

    /// Gives up what a connection has on any node, without waiting: the first attempt may have used it, or still do so.
    fn leave_behind(&self, baton: &mut Baton) {
        baton.detach();
        if baton.stream.is_some() {
            let (session, left) = (self.clone(), *baton);
            tokio::spawn(async move { session.release(left).await });
            baton.stream = None;
        }
    }

    pub(crate) fn answer_stream(&self, CallStream { actor, stream, request }: CallStream) -> StreamReply {
        let streams = &self.service.node.streams;
        if matches!(request, StreamRequest::Open) {
            let user = self.service.user_of(&actor);
            let Ok(slot) = streams.reserve(user.as_deref()) else { return StreamReply::Missing };
            streams.insert(stream.id, stream.nonce, (actor.clone(), user), slot);
        }
        streams.serve((stream.id, stream.nonce), &actor, request)
    }

    #[crate::boxed]
    async fn open_stream(&self, slot: OwnedSemaphorePermit) -> StreamId {
        let (service, actor) = (&self.service, &self.requester.actor);
        let stream = StreamId { home: service.shards.node_id(), id: ddb_world::random_u64(), nonce: new_secret() };
        if let Some(stream) = service.successor().await.map(|home| StreamId { home, ..stream })
            && let StreamReply::Open { .. } = self.ask_stream(stream, StreamRequest::Open).await
        {
            return stream;
        }
        service.node.streams.insert(stream.id, stream.nonce, (actor.clone(), service.user_of(actor)), slot);
        stream
    }

    async fn ask_stream(&self, stream: StreamId, request: StreamRequest) -> StreamReply {
        let (shards, call) =
            (&self.service.shards, CallStream { actor: self.requester.actor.clone(), stream, request });
        if stream.home == shards.node_id() {
            return self.answer_stream(call);
        }
        Box::pin(shards.call_member_in(self.service.name(), stream.home, &call, Instant::now() + CALL_TIMEOUT))
            .await
            .unwrap_or(StreamReply::Missing)
    }

    /// Frees what a connection has on any node. What cannot be reached expires.
    pub(super) async fn release(&self, baton: Baton) {
        match baton.transaction {
            Some((id, Attachment::Attached)) => drop(self.abandon(id).await),
            Some((id, Attachment::Detached)) => {
                let session = self.clone();
                tokio::spawn(async move { session.abandon(id).await.is_ok() });
            }
            _ => {}
        }
        if let Some(stream) = baton.stream {
            self.ask_stream(stream, StreamRequest::Close).await;
        }
    }
}

impl Connection {
    /// Whether it has no transaction, not even a lost one.
    pub fn is_autocommit(&self) -> bool {
        self.baton.transaction.is_none() && !self.attempt.is_in_replayed_transaction()
    }

    /// Whether it has a transaction that it can no longer reach.
    pub fn is_detached(&self) -> bool {
        !self.is_autocommit() && !self.baton.is_attached()
    }

    /// `last_insert_rowid()`.
    pub fn last_insert_rowid(&self) -> Option<i64> {
        self.baton.context.last_insert_rowid
    }

    /// How many rows the latest statement has read.
    pub fn rows_read(&self) -> u64 {
        self.trace.as_ref().map_or(0, |trace| trace.rows_examined())
    }

    /// Makes sure that it can keep state until its next request.
    pub(super) fn reserve_slot(&mut self) -> Result<(), Failure> {
        if self.baton.stream.is_none() && self.slot.is_none() && !self.will_close {
            let service = &self.session.service;
            self.slot = Some(service.node.streams.reserve(service.user_of(&self.session.requester.actor).as_deref())?);
        }
        Ok(())
    }

    /// Stores a text under an unused id.
    pub fn store_sql(&mut self, id: i32, text: Arc<str>) -> Result<(), Failure> {
        if self.stored.contains_key(&id) {
            return Err(Failure::new(Code::BadRequest, format!("SQL text {id} is already stored")));
        } else if !self.will_close {
            self.reserve_slot()?;
            let (service, actor) = (&self.session.service, &self.session.requester.actor);
            if service.node.streams.make_room(|| service.user_of(actor)) {
                self.room = self.room.max(OpenStreams::usual_room());
            }
            let too_much =
                || Failure::new(Code::TooLarge, "too much stored SQL").hint("close texts that are no longer needed");
            self.room = self.room.checked_sub(stored_bytes(&text)).ok_or_else(too_much)?;
            self.changes.insert(id, Some(text.clone()));
        }
        self.stored.insert(id, Some(text));
        Ok(())
    }

    /// Forgets a stored text, if there is one.
    pub fn close_sql(&mut self, id: i32) {
        if self.stored.remove(&id).is_some() {
            self.changes.insert(id, None);
        }
    }

    /// A stored text.
    pub fn stored_sql(&self, id: i32) -> Option<Arc<str>> {
        self.stored.get(&id).cloned().flatten()
    }

    /// The error for an id without a text.
    #[crate::boxed]
    pub async fn missing_sql(&mut self, id: i32) -> Failure {
        let failure = match self.baton.transaction.filter(|_| !self.baton.is_attached()) {
            Some((transaction, attachment)) => self.detached_error(transaction, attachment).await,
            None => Failure::new(Code::BadRequest, format!("SQL text {id} is not stored"))
                .hint("stored SQL is lost with its node; store it again"),
        };
        self.error_of_both_attempts(failure)
    }

    /// Counts a response that has grown to this size, and fails if it may not grow further.
    pub fn reserve_response(&mut self, bytes: usize) -> Result<(), Failure> {
        if bytes <= SMALL_RESPONSE_BYTES {
            return Ok(());
        } else if bytes > scaled(MAX_RESPONSE_BYTES) {
            let message = format!("the response is larger than {} MiB", scaled(MAX_RESPONSE_BYTES) >> 20);
            return Err(Failure::new(Code::TooLarge, message).hint("read the rows in pages, or with a cursor"));
        }
        let (memory, admitted) = match &mut self.response {
            Some(response) => response,
            none => none.insert((self.session.service.node.answers.reserve(bytes)?, bytes)),
        };
        admit(Priority::Low, bytes.saturating_sub(*admitted))?;
        *admitted = bytes.max(*admitted);
        memory.try_grow_to(bytes)
    }

    /// A part of the response, which counts until it is dropped.
    pub fn hold_response(&mut self, bytes: Vec<u8>) -> Bytes {
        // Even beyond the limit, the client must learn what was done.
        let _ = self.reserve_response(bytes.len());
        match self.response.take() {
            Some(memory) => with_guard(bytes, memory),
            None => bytes.into(),
        }
    }

    /// Rolls back its transaction, and frees its state.
    pub async fn close(&mut self) {
        if let Some(baton) = self.take_state() {
            Box::pin(self.session.release(baton)).await;
        }
    }

    /// The baton for its next request. Afterwards it can only run queries outside of a transaction.
    pub async fn suspend(&mut self) -> String {
        let (session, has_state) = (&self.session, self.baton.is_attached() || !self.stored.is_empty());
        if let Some(slot) = self.slot.take().filter(|_| has_state) {
            self.baton.stream = Some(session.open_stream(slot).await);
        }
        if let Some(stream) = self.baton.stream.filter(|_| !has_state || !self.changes.is_empty()) {
            let request =
                if has_state { StreamRequest::Update(std::mem::take(&mut self.changes)) } else { StreamRequest::Close };
            // Without the update, an id might stand for an earlier text.
            if !matches!(session.ask_stream(stream, request).await, StreamReply::Open { .. }) {
                self.baton.stream = None;
                self.baton.detach();
            }
        }
        let text = self.baton.encode(&self.session.service.baton_scope());
        self.take_state();
        text
    }

    fn take_state(&mut self) -> Option<Baton> {
        let baton = self.baton;
        (self.baton.transaction.take().is_some() | self.baton.stream.take().is_some()).then_some(baton)
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        if let Some(baton) = self.take_state()
            && let Ok(runtime) = Handle::try_current()
        {
            let session = self.session.clone();
            runtime.spawn(async move { session.release(baton).await });
        }
    }
}
