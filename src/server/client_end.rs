//! Keeps a connection going until the records that its client has sent are stored, although the
//! client has closed it. A *write* is a request that brings records.
//!
//! hyper gives up a request as soon as it reads the end of the connection: for HTTP/1 in
//! `Conn::mid_message_detect_eof`, for HTTP/2 in h2's `Streams::recv_eof`, which also fails the
//! bodies that are buffered. Queries rely on that to stop, so hyper's `half_close`, which turns it
//! off for all requests, does not fit. Instead:
//!
//! - [`HeldStream`] holds the end back while a write is open. The connection keeps its slot and
//!   delays a shutdown like any other, and a client that only half closed gets the response.
//! - [`ArrivedBody`] fails a write that still waits for bytes at the end.
//! - [`Uncancelled`] finishes a write that hyper drops nevertheless, as after `RST_STREAM`.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};

use axum::BoxError;
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::task::AtomicWaker;
use http_body::{Body as HttpBody, Frame, SizeHint};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::runtime::Handle;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

/// What the stream of a connection and its requests know of each other.
#[derive(Debug, Default)]
pub(super) struct ClientEnd {
    /// Cancelled when the last byte of the client was read.
    reached: CancellationToken,
    /// The number of all requests so far.
    requests: AtomicUsize,
    open_writes: AtomicUsize,
    /// Wakes the connection when a write has ended.
    connection: AtomicWaker,
    /// Whether bytes for a client that is gone are discarded, so that reading goes on.
    discards: AtomicBool,
}

impl ClientEnd {
    /// Counts a request. The end is held back until the guard of a write is dropped.
    pub(super) fn begin(self: &Arc<Self>, is_write: bool) -> Option<OpenWrite> {
        self.requests.fetch_add(1, Ordering::SeqCst);
        is_write.then(|| {
            self.open_writes.fetch_add(1, Ordering::SeqCst);
            OpenWrite(Arc::clone(self))
        })
    }

    /// Sets whether the connection is read on when nothing can be sent any more. The kernel still
    /// returns the bytes that it had received before the client's reset.
    pub(super) fn set_reads_on(&self, reads_on: bool) {
        self.discards.store(reads_on, Ordering::Relaxed);
    }

    /// Turns the error of sending to a client that is gone into a success, if reading goes on.
    fn or_discarded<T>(&self, sent: io::Result<T>, success: T) -> io::Result<T> {
        use io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset};
        match sent.as_ref().map_err(io::Error::kind) {
            Err(BrokenPipe | ConnectionReset | ConnectionAborted)
                if self.discards.load(Ordering::Relaxed) =>
            {
                Ok(success)
            }
            _ => sent,
        }
    }
}

/// Marks a write as open until it is dropped.
pub(super) struct OpenWrite(Arc<ClientEnd>);

impl Drop for OpenWrite {
    fn drop(&mut self) {
        self.0.open_writes.fetch_sub(1, Ordering::SeqCst);
        self.0.connection.wake();
    }
}

/// A connection whose end, or read error, is returned only when no write is open.
pub(super) struct HeldStream<S> {
    stream: S,
    end: Arc<ClientEnd>,
    error: Option<io::Error>,
    /// The number of requests when the end was last asked for. `None` before the end.
    requests_seen: Option<usize>,
}

impl<S> HeldStream<S> {
    pub(super) fn new(stream: S, end: Arc<ClientEnd>) -> HeldStream<S> {
        HeldStream { stream, end, error: None, requests_seen: None }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for HeldStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.requests_seen.is_none() {
            let room = buffer.remaining();
            match ready!(Pin::new(&mut self.stream).poll_read(context, buffer)) {
                Ok(()) if room == 0 || buffer.remaining() < room => return Poll::Ready(Ok(())),
                ended => self.error = ended.err(),
            }
            self.end.reached.cancel();
        }
        // h2 hands out one request each time that reading is pending, and drops the others at the
        // end (`server::Connection::poll_accept`). So the end waits until no new one appears.
        let requests = Some(self.end.requests.load(Ordering::SeqCst));
        if std::mem::replace(&mut self.requests_seen, requests) != requests {
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        self.end.connection.register(context.waker());
        if self.end.open_writes.load(Ordering::SeqCst) > 0 {
            return Poll::Pending;
        }
        Poll::Ready(self.error.take().map_or(Ok(()), Err))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for HeldStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let sent = ready!(Pin::new(&mut self.stream).poll_write(context, bytes));
        Poll::Ready(self.end.or_discarded(sent, bytes.len()))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let sent = ready!(Pin::new(&mut self.stream).poll_write_vectored(context, parts));
        Poll::Ready(self.end.or_discarded(sent, parts.iter().map(|part| part.len()).sum()))
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let sent = ready!(Pin::new(&mut self.stream).poll_flush(context));
        Poll::Ready(self.end.or_discarded(sent, ()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

/// A request body that fails if it lacks bytes at the end of the connection. hyper cannot tell it
/// while the end is held back.
pub(super) struct ArrivedBody<B> {
    body: B,
    reached: CancellationToken,
    /// Set when the body has to wait for the first time.
    waiting: Option<Pin<Box<WaitForCancellationFutureOwned>>>,
}

impl<B> ArrivedBody<B> {
    pub(super) fn new(body: B, end: &ClientEnd) -> ArrivedBody<B> {
        ArrivedBody { body, reached: end.reached.clone(), waiting: None }
    }
}

impl<B> HttpBody for ArrivedBody<B>
where
    B: HttpBody<Data = Bytes> + Unpin,
    B::Error: Into<BoxError>,
{
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        let ArrivedBody { body, reached, waiting } = self.get_mut();
        loop {
            // hyper reads the end only after it has passed on all bytes before it. This is asked
            // first, because the last bytes and the end may arrive right after the body was polled.
            let was_reached = reached.is_cancelled();
            if let Poll::Ready(frame) = Pin::new(&mut *body).poll_frame(context) {
                return Poll::Ready(frame.map(|frame| frame.map_err(Into::into)));
            }
            if was_reached {
                let why = "the connection ended within the request body";
                let error = io::Error::new(io::ErrorKind::UnexpectedEof, why);
                return Poll::Ready(Some(Err(error.into())));
            }
            let waiting =
                waiting.get_or_insert_with(|| Box::pin(reached.clone().cancelled_owned()));
            ready!(waiting.as_mut().poll(context));
        }
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// The handling of a write. If it is dropped before its end, it goes on as a task of its own, until
/// `cut` is cancelled.
pub(super) struct Uncancelled<T: Send + 'static> {
    /// `None` after its end, and while it is polled: work that has panicked must not go on.
    work: Option<BoxFuture<'static, T>>,
    cut: CancellationToken,
}

impl<T: Send + 'static> Uncancelled<T> {
    pub(super) fn new(work: BoxFuture<'static, T>, cut: CancellationToken) -> Uncancelled<T> {
        Uncancelled { work: Some(work), cut }
    }
}

impl<T: Send + 'static> Future for Uncancelled<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        let mut work = self.work.take().expect("a future is not polled after its end");
        let polled = work.as_mut().poll(context);
        self.work = polled.is_pending().then_some(work);
        polled
    }
}

impl<T: Send + 'static> Drop for Uncancelled<T> {
    fn drop(&mut self) {
        // Without a runtime, the program is ending.
        if let (Some(work), Ok(runtime)) = (self.work.take(), Handle::try_current()) {
            runtime.spawn(self.cut.clone().run_until_cancelled_owned(work));
        }
    }
}
