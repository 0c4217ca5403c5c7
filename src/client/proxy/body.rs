//! The body of a request or an answer on its way through the proxy: buffered if it is small, else streamed.

use std::any::Any;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt as _;
use hyper::body::{Body as _, Frame, Incoming, SizeHint};

use crate::local_server::MAX_BUFFERED;

#[derive(Default)]
pub(super) struct Body {
    buffered: Bytes,
    /// What has not been read yet.
    rest: Option<Incoming>,
    /// Something that must live until the rest has arrived.
    _guard: Option<Box<dyn Any + Send>>,
}

impl Body {
    pub(super) fn stream(incoming: Incoming) -> Body {
        Body { rest: (!incoming.is_end_stream()).then_some(incoming), ..Body::default() }
    }

    /// Reads a body to its end, or until it is known to exceed `MAX_BUFFERED`.
    pub(super) async fn buffer(mut incoming: Incoming) -> hyper::Result<Body> {
        let mut buffer = BytesMut::new();
        while buffer.len() as u64 + incoming.size_hint().lower() <= MAX_BUFFERED {
            let Some(frame) = incoming.frame().await else { return Ok(buffer.freeze().into()) };
            let Ok(data) = frame?.into_data() else { continue };
            // Most bodies arrive in one piece, which needs no copy.
            if buffer.is_empty() && incoming.is_end_stream() {
                return Ok(data.into());
            }
            buffer.extend_from_slice(&data);
        }
        Ok(Body { buffered: buffer.freeze(), rest: Some(incoming), _guard: None })
    }

    /// All of its bytes, unless it is streamed.
    pub(super) fn whole(&self) -> Option<&Bytes> {
        self.rest.is_none().then_some(&self.buffered)
    }

    /// Keeps `guard` while the body is streamed.
    pub(super) fn holding(self, guard: impl Any + Send) -> Body {
        if self.rest.is_some() { Body { _guard: Some(Box::new(guard)), ..self } } else { self }
    }
}

impl From<Bytes> for Body {
    fn from(buffered: Bytes) -> Body {
        Body { buffered, ..Body::default() }
    }
}

impl hyper::body::Body for Body {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        if !self.buffered.is_empty() {
            return Poll::Ready(Some(Ok(Frame::data(std::mem::take(&mut self.buffered)))));
        }
        self.rest.as_mut().map_or(Poll::Ready(None), |rest| Pin::new(rest).poll_frame(cx))
    }

    fn is_end_stream(&self) -> bool {
        self.buffered.is_empty() && self.rest.as_ref().is_none_or(Incoming::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        let rest = self.rest.as_ref().map_or(Some(0), |rest| rest.size_hint().exact());
        rest.map_or_else(SizeHint::new, |rest| SizeHint::with_exact(rest.saturating_add(self.buffered.len() as u64)))
    }
}
