//! Limits how slowly request bodies arrive, and tracks how clients read response bodies.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use axum::body::Body;
use axum::http::HeaderMap;
use axum::http::header::EXPECT;
use bytes::Bytes;
use http_body::{Body as HttpBody, Frame, SizeHint};
use needle_ingest::MayStayOpen;
use tokio::runtime::Handle;
use tokio::time::Sleep;

use super::idle::RequestGuard;
use super::limits::{BODY_PROGRESS_BYTES, UNREAD_BYTES_MAX};

/// A request body that ends with an error of the kind `TimedOut` if it arrives too slowly.
pub(super) struct MinRateBody<B> {
    body: B,
    timeout: Duration,
    /// The time by which enough bytes must have arrived. It is set while the body waits for data.
    deadline: Option<Pin<Box<Sleep>>>,
    /// The number of bytes since the last progress.
    since: usize,
    /// Lets the route lift the limit.
    pub(super) may_stay_open: MayStayOpen,
}

impl<B> MinRateBody<B> {
    pub(super) fn new(body: B, timeout: Duration) -> MinRateBody<B> {
        MinRateBody {
            body,
            timeout,
            deadline: None,
            since: 0,
            may_stay_open: MayStayOpen::default(),
        }
    }
}

type BoxError = Box<dyn std::error::Error + Send + Sync>;

impl<B> HttpBody for MinRateBody<B>
where
    B: HttpBody<Data = Bytes> + Unpin,
    B::Error: Into<BoxError>,
{
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        match Pin::new(&mut self.body).poll_frame(context) {
            Poll::Ready(Some(Ok(frame))) => {
                self.since += frame.data_ref().map_or(0, Bytes::len);
                if self.since >= BODY_PROGRESS_BYTES {
                    (self.since, self.deadline) = (0, None);
                }
                Poll::Ready(Some(Ok(frame)))
            }
            Poll::Ready(Some(Err(error))) => Poll::Ready(Some(Err(error.into()))),
            Poll::Ready(None) => Poll::Ready(None),
            Poll::Pending if self.may_stay_open.is_allowed() => Poll::Pending,
            Poll::Pending => {
                let timeout = self.timeout;
                let deadline =
                    self.deadline.get_or_insert_with(|| Box::pin(tokio::time::sleep(timeout)));
                match deadline.as_mut().poll(context) {
                    Poll::Ready(()) => {
                        let error = io::Error::new(
                            io::ErrorKind::TimedOut,
                            "the request body arrived too slowly",
                        );
                        Poll::Ready(Some(Err(error.into())))
                    }
                    Poll::Pending => Poll::Pending,
                }
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// A request body of which the unread rest is read and discarded while the response is sent.
/// Otherwise the connection would be closed with unread bytes, and a client that is still sending
/// would get a connection error instead of the response (RFC 9112, section 9.6).
pub(super) struct DrainedBody<B>
where
    B: HttpBody<Data = Bytes> + Send + Unpin + 'static,
{
    /// `None` after the end or an error.
    body: Option<B>,
    /// Whether the client sends the body. A client with `Expect: 100-continue` waits, and sends
    /// nothing if it gets a final response.
    is_sent: bool,
}

impl<B> DrainedBody<B>
where
    B: HttpBody<Data = Bytes> + Send + Unpin + 'static,
{
    pub(super) fn new(body: B, headers: &HeaderMap) -> DrainedBody<B> {
        DrainedBody { body: Some(body), is_sent: !headers.contains_key(EXPECT) }
    }
}

impl<B> HttpBody for DrainedBody<B>
where
    B: HttpBody<Data = Bytes> + Send + Unpin + 'static,
{
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, B::Error>>> {
        self.is_sent = true;
        let Some(body) = &mut self.body else { return Poll::Ready(None) };
        let polled = Pin::new(body).poll_frame(context);
        if matches!(polled, Poll::Ready(None | Some(Err(_)))) {
            self.body = None;
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(B::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.body.as_ref().map_or_else(|| SizeHint::with_exact(0), B::size_hint)
    }
}

impl<B> Drop for DrainedBody<B>
where
    B: HttpBody<Data = Bytes> + Send + Unpin + 'static,
{
    fn drop(&mut self) {
        let rest = self.body.take().filter(|body| self.is_sent && !body.is_end_stream());
        // Without a runtime, the connection has already ended.
        if let (Some(mut rest), Ok(runtime)) = (rest, Handle::try_current()) {
            runtime.spawn(async move {
                let mut bytes = 0;
                while bytes <= UNREAD_BYTES_MAX
                    && let Some(Ok(frame)) =
                        poll_fn(|context| Pin::new(&mut rest).poll_frame(context)).await
                {
                    bytes += frame.data_ref().map_or(0, Bytes::len);
                }
            });
        }
    }
}

/// A response body that records when its client reads it.
pub(super) struct TrackedBody {
    body: Body,
    guard: RequestGuard,
}

impl TrackedBody {
    pub(super) fn new(body: Body, guard: RequestGuard) -> TrackedBody {
        TrackedBody { body, guard }
    }
}

impl HttpBody for TrackedBody {
    type Data = Bytes;
    type Error = axum::Error;

    /// The connection polls the body only when it can write more, that is, after the client has
    /// read the previous part.
    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        self.guard.read(Instant::now());
        let polled = Pin::new(&mut self.body).poll_frame(context);
        if matches!(polled, Poll::Ready(Some(Ok(_)))) {
            self.guard.sent(Instant::now());
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::HeaderValue;
    use http_body_util::{BodyExt as _, StreamBody};
    use tokio::sync::mpsc;

    type Parts = mpsc::Sender<usize>;

    /// Creates a body and a channel that sets the size of its next part.
    fn body(
        timeout: Duration,
    ) -> (Parts, MinRateBody<impl HttpBody<Data = Bytes, Error = io::Error> + Unpin>) {
        let (parts, mut received) = mpsc::channel::<usize>(64);
        let stream = futures::stream::poll_fn(move |context| {
            received.poll_recv(context).map(|part| {
                part.map(|bytes| Ok::<_, io::Error>(Frame::data(Bytes::from(vec![0; bytes]))))
            })
        });
        (parts, MinRateBody::new(StreamBody::new(stream), timeout))
    }

    fn is_timeout(error: &BoxError) -> bool {
        error
            .downcast_ref::<io::Error>()
            .is_some_and(|error| error.kind() == io::ErrorKind::TimedOut)
    }

    #[tokio::test]
    async fn a_few_bytes_at_a_time_time_out() {
        let (parts, body) = body(Duration::from_millis(100));
        let sender = tokio::spawn(async move {
            let mut clock = tokio::time::interval(Duration::from_millis(5));
            while parts.send(1).await.is_ok() {
                clock.tick().await;
            }
        });
        let error = body.collect().await.expect_err("it never ends");
        assert!(is_timeout(&error), "{error}");
        sender.await.unwrap();
    }

    #[tokio::test]
    async fn a_body_that_makes_progress_does_not_time_out() {
        let (parts, mut body) = body(Duration::from_secs(600));
        for _ in 0..3 {
            parts.send(BODY_PROGRESS_BYTES / 2).await.unwrap();
            body.frame().await.unwrap().unwrap();
            let waited = tokio::time::timeout(Duration::from_millis(1), body.frame()).await;
            assert!(waited.is_err() && body.deadline.is_some());
            parts.send(BODY_PROGRESS_BYTES / 2).await.unwrap();
            body.frame().await.unwrap().unwrap();
            assert!(body.deadline.is_none(), "the timeout starts again");
        }
    }

    #[tokio::test]
    async fn an_unread_body_is_drained_unless_its_client_waits_for_100_continue() {
        let expecting = HeaderMap::from_iter([(EXPECT, HeaderValue::from_static("100-continue"))]);
        for (headers, is_polled, is_drained) in [
            (HeaderMap::new(), false, true),
            (expecting.clone(), false, false),
            (expecting, true, true),
        ] {
            let (parts, body) = body(Duration::from_secs(600));
            let mut body = DrainedBody::new(body, &headers);
            if is_polled {
                parts.send(1).await.unwrap();
                body.frame().await.unwrap().unwrap();
            }
            drop(body);
            let sent = async {
                for _ in 0..1_000 {
                    parts.send(1 << 10).await?;
                }
                Ok::<_, mpsc::error::SendError<usize>>(())
            };
            assert_eq!(sent.await.is_ok(), is_drained, "{headers:?}, polled: {is_polled}");
        }
    }

    #[tokio::test]
    async fn the_bytes_that_are_drained_are_limited() {
        let (parts, body) = body(Duration::from_secs(600));
        drop(DrainedBody::new(body, &HeaderMap::new()));
        let mut sent = 0;
        while parts.send(1 << 20).await.is_ok() {
            sent += 1 << 20;
        }
        assert!((UNREAD_BYTES_MAX..2 * UNREAD_BYTES_MAX).contains(&sent), "{sent}");
    }
}
