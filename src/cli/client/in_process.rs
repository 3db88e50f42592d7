//! Passes the requests of a client to routes in this process. No socket is opened.

use std::io::{self, Read};
use std::time::Instant;

use axum::Router;
use axum::body::{Body, BodyDataStream, Bytes};
use axum::http::header::CONTENT_LENGTH;
use axum::http::{Request, Response};
use bytes::Buf as _;
use futures::StreamExt as _;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tower::ServiceExt as _;
use ureq::middleware::{Middleware, MiddlewareNext};

/// Answers each request of an agent. A middleware may do so without calling the next one (ureq,
/// `MiddlewareNext::handle`).
pub(super) struct InProcess {
    pub(super) routes: Router,
    pub(super) waiter: Waiter,
}

/// Waits for futures of the server's runtime.
#[derive(Clone)]
pub(super) struct Waiter {
    pub(super) runtime: Handle,
    pub(super) deadline: Option<Instant>,
}

impl Waiter {
    fn wait<T>(&self, future: impl Future<Output = T>) -> io::Result<T> {
        self.runtime.block_on(async {
            match self.deadline {
                Some(deadline) => Ok(tokio::time::timeout_at(deadline.into(), future).await?),
                None => Ok(future.await),
            }
        })
    }
}

impl Middleware for InProcess {
    fn handle(
        &self,
        request: Request<ureq::SendBody<'_>>,
        _: MiddlewareNext<'_>,
    ) -> Result<Response<ureq::Body>, ureq::Error> {
        let (mut head, sent) = request.into_parts();
        let mut body = Vec::new();
        sent.into_reader().read_to_end(&mut body)?;
        head.headers.insert(CONTENT_LENGTH, body.len().into());

        let request = Request::from_parts(head, Body::from(body));
        let Ok(response) = self.waiter.wait(self.routes.clone().oneshot(request))?;
        Ok(response.map(|body| {
            let frames = Mutex::new(body.into_data_stream());
            let reader = BodyReader { frames, unread: Bytes::new(), waiter: self.waiter.clone() };
            ureq::Body::builder().reader(reader)
        }))
    }
}

/// Reads a response while the route writes it.
struct BodyReader {
    /// ureq needs a reader that is `Sync`.
    frames: Mutex<BodyDataStream>,
    unread: Bytes,
    waiter: Waiter,
}

impl Read for BodyReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.unread.is_empty() {
            match self.waiter.wait(self.frames.get_mut().next())? {
                Some(frame) => self.unread = frame.map_err(io::Error::other)?,
                None => return Ok(0),
            }
        }
        (&mut self.unread).reader().read(buffer)
    }
}
