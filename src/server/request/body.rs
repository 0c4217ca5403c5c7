//! Reading request bodies, with limits for size, time and total memory.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use futures::{Stream, StreamExt as _};
use hyper::HeaderMap;
use hyper::header::{CONTENT_LENGTH, TRANSFER_ENCODING};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout, timeout_at};

use crate::Limits;
use ddb_memory::{Priority, Reservation, admit, reserve};
use ddb_model::{Code, Failure};
use ddb_protocol::hrana::Outline;

/// How long the rest of a refused body is still read, so that its sender receives the error.
const LINGER: Duration = Duration::from_secs(5);

/// The timeout of a whole body, as a multiple of the timeout without progress.
const WHOLE_BODY_FACTOR: u32 = 4;

/// A large body takes a permit for each so many bytes.
const PERMIT_BYTES: usize = 2 << 20;

/// How many copies of a body are made while it is handled: decoded, and for the log.
const COPIES: usize = 2;

/// What decoding takes for each element of a JSON array or object, and at most for all of them.
const ELEMENT_BYTES: usize = 64;
const MAX_DECODED_BYTES: usize = 64 << 20;

/// The largest refused body that is still read for its outline.
const MAX_OUTLINED_BYTES: usize = 1 << 30;

/// A complete body, with its permits if it is a large one.
#[derive(Debug, Default)]
pub(crate) struct Received {
    pub(crate) bytes: Bytes,
    /// Why the body was refused, if the bytes are only its outline.
    pub(crate) refusal: Option<Box<Failure>>,
    _place: Option<OwnedSemaphorePermit>,
    _memory: Reservation<'static>,
}

/// Reads a whole body. On an error the rest stays in `body`.
///
/// # Errors
/// `too_large`, `timeout`, `overloaded` if there are too many large bodies, `bad_request` if the sender disconnected.
pub(crate) async fn receive<S, B, E>(
    body: &mut S,
    headers: &HeaderMap,
    limits: &Limits,
    large: &Arc<Semaphore>,
) -> Result<Received, Failure>
where
    S: Stream<Item = Result<B, E>> + Unpin,
    B: Buf,
{
    Reader::new(body, limits).read_whole(headers, large).await
}

/// As `receive`, for a driver. If the node has no room for the request, or has not `admitted` it, only its outline is kept.
pub(crate) async fn receive_or_outline<S, B, E>(
    body: &mut S,
    headers: &HeaderMap,
    (limits, large): (&Limits, &Arc<Semaphore>),
    admitted: Result<(), Failure>,
) -> Result<Received, Failure>
where
    S: Stream<Item = Result<B, E>> + Unpin,
    B: Buf,
{
    let mut reader = Reader::new(body, limits);
    let whole = async {
        admitted?;
        reader.read_whole(headers, large).await
    };
    match whole.await {
        Err(refusal) if matches!(refusal.code, Code::TooLarge | Code::Overloaded) => {
            match Box::pin(reader.read_outline(headers)).await {
                Some(bytes) => Ok(Received { bytes, refusal: Some(Box::new(refusal)), ..Received::default() }),
                None => Err(refusal),
            }
        }
        result => result,
    }
}

/// A body that is being read.
struct Reader<'a, S> {
    body: &'a mut S,
    limits: &'a Limits,
    deadline: Instant,
    /// The bytes so far. Nearly every body is a single piece, which need not be copied.
    first: Bytes,
    rest: BytesMut,
    has_ended: bool,
}

impl<'a, S: Stream<Item = Result<B, E>> + Unpin, B: Buf, E> Reader<'a, S> {
    fn new(body: &'a mut S, limits: &'a Limits) -> Self {
        let deadline = Instant::now() + limits.progress * WHOLE_BODY_FACTOR;
        Reader { body, limits, deadline, first: Bytes::new(), rest: BytesMut::new(), has_ended: false }
    }

    async fn next(&mut self) -> Result<Option<Bytes>, Failure> {
        match timeout_at(self.deadline.min(Instant::now() + self.limits.progress), self.body.next()).await {
            Ok(Some(Ok(mut piece))) => Ok(Some(piece.copy_to_bytes(piece.remaining()))),
            Ok(None) => Ok(None),
            Ok(Some(Err(_))) => Err(Failure::new(Code::BadRequest, "the body ended early")),
            Err(_) => Err(Failure::new(Code::Timeout, "the body did not arrive in time")),
        }
    }

    async fn read_whole(&mut self, headers: &HeaderMap, large: &Arc<Semaphore>) -> Result<Received, Failure> {
        let declared = declared_length(headers);
        let mut place = place_for(declared.unwrap_or(0), None, self.limits, large)?;
        while let Some(piece) = self.next().await? {
            let length = piece.len();
            if self.first.is_empty() {
                self.first = piece
            } else {
                self.rest.extend_from_slice(&piece)
            }
            let size = self.first.len() + self.rest.len();
            place = place_for(size, place, self.limits, large)?;
            if place.is_some() {
                admit(priority(declared.unwrap_or(size)), length)?;
            }
        }
        self.has_ended = true;
        let parts = [&self.first[..], &self.rest];
        let memory = if place.is_some() { reserve_for(parts)? } else { Reservation::default() };
        let bytes = if self.rest.is_empty() { self.first.clone() } else { parts.concat().into() };
        Ok(Received { bytes, refusal: None, _place: place, _memory: memory })
    }

    /// The outline of what was read and of the rest; `None` if there is none within the limits.
    async fn read_outline(mut self, headers: &HeaderMap) -> Option<Bytes> {
        let (mut outline, mut size) = (Outline::default(), self.first.len() + self.rest.len());
        let mut fits = declared_length(headers).is_none_or(|length| length <= MAX_OUTLINED_BYTES)
            && outline.push(&std::mem::take(&mut self.first))
            && outline.push(&std::mem::take(&mut self.rest));
        while fits
            && !self.has_ended
            && let Some(piece) = self.next().await.ok()?
        {
            size += piece.len();
            fits = size <= MAX_OUTLINED_BYTES && outline.push(&piece);
            tokio::task::yield_now().await;
        }
        fits.then(|| outline.finish().into())
    }
}

fn declared_length(headers: &HeaderMap) -> Option<usize> {
    headers.get(CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

fn priority(size: usize) -> Priority {
    if size <= PERMIT_BYTES { Priority::High } else { Priority::Low }
}

/// Asks the node's budget for what it takes to handle a large body.
fn reserve_for(parts: [&[u8]; 2]) -> Result<Reservation<'static>, Failure> {
    ddb_memory::reclaim_remote_frees();
    let size = parts[0].len() + parts[1].len();
    let elements = ddb_memory::budget().map_or(0, |_| count_elements(parts.into_iter().flatten()));
    reserve(priority(size), size * COPIES + (elements * ELEMENT_BYTES).min(MAX_DECODED_BYTES))
}

/// About how many elements the arrays and objects of a JSON text have.
fn count_elements<'a>(mut json: impl Iterator<Item = &'a u8>) -> usize {
    let (mut count, mut is_quoted) = (0, false);
    while let Some(byte) = json.next() {
        match byte {
            b'\\' => _ = json.next(),
            b'"' => is_quoted = !is_quoted,
            b',' | b'[' | b'{' if !is_quoted => count += 1,
            _ => {}
        }
    }
    count
}

/// The permits for a body of this size, if it needs any.
fn place_for(
    size: usize,
    held: Option<OwnedSemaphorePermit>,
    limits: &Limits,
    large: &Arc<Semaphore>,
) -> Result<Option<OwnedSemaphorePermit>, Failure> {
    if size > limits.body {
        let message = format!("the body is larger than {} bytes", limits.body);
        return Err(Failure::new(Code::TooLarge, message).hint("send fewer rows at once, or a file with: ddb import"));
    }
    let has = held.as_ref().map_or(0, OwnedSemaphorePermit::num_permits);
    let missing = size.div_ceil(PERMIT_BYTES).saturating_sub(has);
    if size <= limits.small_body || missing == 0 {
        return Ok(held);
    }
    let more = large.clone().try_acquire_many_owned(missing as u32).map_err(|_| too_many_large())?;
    Ok(Some(match held {
        Some(mut held) => {
            held.merge(more);
            held
        }
        None => more,
    }))
}

/// The error if there are too many large bodies.
pub(crate) fn too_many_large() -> Failure {
    Failure::new(Code::Overloaded, "too many large requests are in flight on this node")
}

/// Whether a request with these headers has a body.
pub(crate) fn expected(headers: &HeaderMap) -> bool {
    headers.contains_key(TRANSFER_ENCODING) || headers.get(CONTENT_LENGTH).is_some_and(|length| length != "0")
}

/// Reads and discards the rest for a while: closing the connection at once would destroy the answer in transit.
pub(crate) fn linger<T: 'static, E: 'static>(body: impl Stream<Item = Result<T, E>> + Send + 'static) {
    tokio::spawn(timeout(LINGER, discard(body)));
}

/// Reads a body up to its end, or to its first error: HTTP/2 repeats that for ever.
async fn discard<T, E>(body: impl Stream<Item = Result<T, E>>) {
    let mut body = pin!(body);
    while let Some(Ok(_)) = body.next().await {}
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use futures::stream;
    use hyper::header::HeaderValue;

    use super::*;

    fn pieces(sizes: &[usize]) -> impl Stream<Item = Result<Bytes, Infallible>> + Unpin {
        stream::iter(sizes.iter().map(|size| Ok(Bytes::from(vec![b'x'; *size]))).collect::<Vec<_>>())
    }

    fn limits() -> Limits {
        Limits { body: 100, small_body: 10, ..Limits::default() }
    }

    #[test]
    fn commas_in_strings_are_no_elements() {
        assert_eq!(count_elements(br#"{"a":"1,\",[2\\","b":[1,2,3]}"#.iter()), 5);
    }

    #[tokio::test]
    async fn a_body_is_whole_whatever_its_pieces() {
        for sizes in [&[][..], &[7], &[100], &[1, 2, 3], &[0, 60, 0, 40]] {
            let large = Arc::new(Semaphore::new(1));
            let got = receive(&mut pieces(sizes), &HeaderMap::new(), &limits(), &large).await.unwrap();
            assert_eq!(got.bytes.len(), sizes.iter().sum::<usize>());
        }
    }

    #[tokio::test]
    async fn a_body_over_the_limit_is_refused_while_it_arrives() {
        let large = Arc::new(Semaphore::new(1));
        let mut endless = stream::repeat_with(|| Ok::<_, Infallible>(Bytes::from_static(b"0123456789")));
        let failure = receive(&mut endless, &HeaderMap::new(), &limits(), &large).await.unwrap_err();
        assert_eq!(failure.code, Code::TooLarge);
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_LENGTH, HeaderValue::from_static("101"));
        let mut never = stream::pending::<Result<Bytes, Infallible>>();
        let failure = receive(&mut never, &headers, &limits(), &large).await.unwrap_err();
        assert_eq!(failure.code, Code::TooLarge);
    }

    #[tokio::test]
    async fn large_bodies_have_so_many_places_and_give_them_back() {
        let large = Arc::new(Semaphore::new(1));
        let first = receive(&mut pieces(&[6, 6]), &HeaderMap::new(), &limits(), &large).await.unwrap();
        let failure = receive(&mut pieces(&[11]), &HeaderMap::new(), &limits(), &large).await.unwrap_err();
        assert_eq!(failure.code, Code::Overloaded);
        assert!(receive(&mut pieces(&[10]), &HeaderMap::new(), &limits(), &large).await.is_ok());
        drop(first);
        assert!(receive(&mut pieces(&[11]), &HeaderMap::new(), &limits(), &large).await.is_ok());
    }

    #[tokio::test]
    async fn a_larger_body_takes_more_places() {
        let (large, limits) = (Arc::new(Semaphore::new(3)), Limits { body: 8 << 20, ..Limits::default() });
        let got = receive(&mut pieces(&[1 << 20, 2 << 20, 1]), &HeaderMap::new(), &limits, &large).await.unwrap();
        assert_eq!((got.bytes.len(), large.available_permits()), ((3 << 20) + 1, 1));
        let failure = receive(&mut pieces(&[3 << 20]), &HeaderMap::new(), &limits, &large).await.unwrap_err();
        assert_eq!(failure.code, Code::Overloaded);
        drop(got);
        assert_eq!(large.available_permits(), 3);
    }

    #[tokio::test]
    async fn a_body_is_discarded_up_to_its_first_error() {
        let mut pieces = vec![Err(()), Ok(Bytes::new()), Ok(Bytes::new())];
        discard(stream::repeat_with(move || pieces.pop().expect("nothing is read after an error"))).await;
    }

    #[tokio::test]
    async fn a_body_that_stops_or_drips_is_given_up() {
        let limits = Limits { progress: Duration::from_millis(20), ..Limits::default() };
        let large = Arc::new(Semaphore::new(1));
        let mut never = stream::pending::<Result<Bytes, Infallible>>();
        let failure = receive(&mut never, &HeaderMap::new(), &limits, &large).await.unwrap_err();
        assert_eq!((failure.code, failure.fate), (Code::Timeout, ddb_model::WriteOutcome::NotApplied));
        let mut beat = tokio::time::interval(Duration::from_millis(2));
        let drip =
            stream::poll_fn(move |cx| beat.poll_tick(cx).map(|_| Some(Ok::<_, Infallible>(Bytes::from_static(b"x")))));
        let failure = receive(&mut Box::pin(drip), &HeaderMap::new(), &limits, &large).await.unwrap_err();
        assert_eq!(failure.code, Code::Timeout);
    }
}
