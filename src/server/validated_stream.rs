//! Validates the incoming bytes of a connection before hyper reads them.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use axum::http::StatusCode;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};
use tokio::time::Sleep;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::http1_validator::{Http1Validator, POISON};
use super::http2_flood::{ControlFrameLimiter, PREFACE};

/// hyper's own responses to an invalid head begin with one of these status lines, followed by
/// [`BARE`] and no explanation. The second text is the explanation that is added.
const BARE_RESPONSES: [(&str, &str); 2] = [
    (
        "HTTP/1.1 400 Bad Request\r\n",
        "encode spaces and the characters < > \" { } | \\ ^ ` in an address, e.g. with curl -G \
         --data-urlencode 'q=level>=warn'",
    ),
    (
        "HTTP/1.1 414 URI Too Long\r\n",
        "an address must not be longer than 65534 bytes: shorten the query, e.g. with a prefix, or \
         split it",
    ),
];
const BARE: &str = "connection: close\r\ncontent-length: 0\r\n";

/// How long, and how much, is read after a rejected request.
const LINGER: Duration = Duration::from_secs(1);
const LINGER_BYTES_MAX: usize = 256 << 10;

/// The HTTP version of the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Version {
    Http1,
    Http2,
}

/// A connection whose incoming bytes are validated.
pub(super) struct ValidatedStream<S> {
    stream: S,
    check: Validator,
    /// Bytes that are returned before all others: those that were read to detect the HTTP version,
    /// or the replacement of a rejected request.
    first: Vec<u8>,
    /// The violation of a rejected request.
    violation: Option<&'static str>,
    /// Bytes that are written before all others: a response that replaces one of hyper.
    answer: Vec<u8>,
    /// The end of the time in which bytes are read after a rejected request.
    linger: Option<Pin<Box<Sleep>>>,
    lingered_bytes: usize,
    upgrade: Upgrade,
    _closed: DropGuard,
}

/// Tells whether a connection has become a WebSocket, whose bytes are no HTTP.
#[derive(Clone, Default)]
pub(super) struct Upgrade {
    is_done: Arc<AtomicBool>,
    closed: CancellationToken,
}

impl Upgrade {
    /// Is told the status of each response before it is sent.
    pub(super) fn note(&self, status: StatusCode) {
        self.is_done.fetch_or(status == StatusCode::SWITCHING_PROTOCOLS, Ordering::SeqCst);
    }

    pub(super) fn is_done(&self) -> bool {
        self.is_done.load(Ordering::SeqCst)
    }

    /// Waits until the stream is dropped.
    pub(super) async fn closed(&self) {
        self.closed.cancelled().await;
    }
}

enum Validator {
    Http1(Http1Validator),
    Http2(ControlFrameLimiter),
    /// Nothing more is passed on.
    Ended,
}

impl<S: AsyncRead + Unpin> ValidatedStream<S> {
    /// Reads enough bytes to distinguish HTTP/1 from HTTP/2. hyper's timeout for the head starts
    /// later, so the caller must set one.
    pub(super) async fn open(mut stream: S) -> io::Result<(ValidatedStream<S>, Version)> {
        let mut first = vec![0; PREFACE.len()];
        let mut length = 0;
        while length < first.len() && PREFACE.starts_with(&first[..length]) {
            match stream.read(&mut first[length..]).await? {
                0 => break,
                read => length += read,
            }
        }
        first.truncate(length);
        let (check, version) = match first == PREFACE {
            true => (Validator::Http2(ControlFrameLimiter::new(Instant::now())), Version::Http2),
            false => (Validator::Http1(Http1Validator::default()), Version::Http1),
        };
        let upgrade = Upgrade::default();
        Ok((
            ValidatedStream {
                stream,
                check,
                first,
                violation: None,
                answer: Vec::new(),
                linger: None,
                lingered_bytes: 0,
                _closed: upgrade.closed.clone().drop_guard(),
                upgrade,
            },
            version,
        ))
    }
}

impl<S> ValidatedStream<S> {
    pub(super) fn upgrade(&self) -> Upgrade {
        self.upgrade.clone()
    }

    fn hand_out(&mut self, buffer: &mut ReadBuf<'_>) {
        let part = self.first.len().min(buffer.remaining());
        buffer.put_slice(&self.first[..part]);
        self.first.drain(..part);
    }

    /// Validates the bytes in `buffer` from `begin` on, and removes those that must be withheld.
    fn check(&mut self, buffer: &mut ReadBuf<'_>, begin: usize) -> io::Result<()> {
        match &mut self.check {
            Validator::Http1(_) if self.upgrade.is_done() => {}
            Validator::Http1(validator) => {
                if let Err(violation) = validator.validate(&buffer.filled()[begin..]) {
                    buffer.set_filled(begin + violation.at);
                    tracing::debug!("request rejected: {}", violation.what);
                    (self.check, self.first, self.violation) =
                        (Validator::Ended, POISON.to_vec(), Some(violation.what));
                    self.hand_out(buffer);
                }
            }
            Validator::Http2(frames) => {
                if !frames.allow(&buffer.filled()[begin..], Instant::now) {
                    self.check = Validator::Ended;
                    return Err(io::Error::other("too many HTTP/2 control frames"));
                }
            }
            Validator::Ended => {}
        }
        Ok(())
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for ValidatedStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let begin = buffer.filled().len();
        if !self.first.is_empty() {
            self.hand_out(buffer);
        } else if matches!(self.check, Validator::Ended) {
            // Behave as if the client had closed its side.
            return Poll::Ready(Ok(()));
        } else {
            ready!(Pin::new(&mut self.stream).poll_read(context, buffer))?;
        }
        Poll::Ready(self.check(buffer, begin))
    }
}

impl<S: AsyncWrite + Unpin> ValidatedStream<S> {
    /// Returns a response with an explanation that replaces a bare response of hyper.
    fn explained_response(&self, written: &[u8]) -> Option<Vec<u8>> {
        let is_bare = |status: &str| {
            let rest = written.strip_prefix(status.as_bytes());
            rest.is_some_and(|rest| rest.starts_with(BARE.as_bytes()))
        };
        let (status, words) = BARE_RESPONSES.into_iter().find(|(status, _)| is_bare(status))?;
        let words = match self.violation {
            Some(what) => format!("invalid HTTP/1.1 request (RFC 9112): {what}\n"),
            None => format!("invalid request: {words}\n"),
        };
        let head = "content-type: text/plain; charset=utf-8\r\nconnection: close";
        Some(
            format!("{status}{head}\r\ncontent-length: {}\r\n\r\n{words}", words.len())
                .into_bytes(),
        )
    }

    fn poll_answer(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.answer.is_empty() {
            let written = ready!(Pin::new(&mut self.stream).poll_write(context, &self.answer))?;
            if written == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            self.answer.drain(..written);
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for ValidatedStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_answer(context))?;
        if let Some(answer) = self.explained_response(bytes) {
            self.answer = answer;
            return Poll::Ready(Ok(bytes.len()));
        }
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_answer(context))?;
        Pin::new(&mut self.stream).poll_flush(context)
    }

    /// Keeps reading for a while after a rejected request. Otherwise the kernel resets the
    /// connection because of unread bytes, and the client does not see the response.
    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_answer(context))?;
        ready!(Pin::new(&mut self.stream).poll_shutdown(context))?;
        if !matches!(self.check, Validator::Ended) {
            return Poll::Ready(Ok(()));
        }
        let this = &mut *self;
        let linger = this.linger.get_or_insert_with(|| Box::pin(tokio::time::sleep(LINGER)));
        let mut scratch = [0; 4 << 10];
        while this.lingered_bytes < LINGER_BYTES_MAX {
            let mut buffer = ReadBuf::new(&mut scratch);
            match Pin::new(&mut this.stream).poll_read(context, &mut buffer) {
                Poll::Ready(Ok(())) if !buffer.filled().is_empty() => {
                    this.lingered_bytes += buffer.filled().len();
                }
                Poll::Ready(_) => return Poll::Ready(Ok(())),
                Poll::Pending => return linger.as_mut().poll(context).map(Ok),
            }
        }
        Poll::Ready(Ok(()))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_answer(context))?;
        if let [only] = parts
            && let Some(answer) = self.explained_response(only)
        {
            self.answer = answer;
            return Poll::Ready(Ok(only.len()));
        }
        Pin::new(&mut self.stream).poll_write_vectored(context, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn passed(bytes: &'static [u8]) -> (Vec<u8>, Version, io::Result<usize>) {
        let (mut checked, version) = ValidatedStream::open(bytes).await.unwrap();
        let mut out = Vec::new();
        let read = checked.read_to_end(&mut out).await;
        (out, version, read)
    }

    #[tokio::test]
    async fn valid_bytes_pass_unchanged() {
        let get = b"GET / HTTP/1.1\r\nhost: x\r\n\r\n";
        assert!(matches!(passed(get).await, (out, Version::Http1, Ok(_)) if out == get));
        let http2 = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
        assert!(matches!(passed(http2).await, (out, Version::Http2, Ok(_)) if out == http2));
        assert!(
            matches!(passed(b"PRI * HTTP/2").await, (out, Version::Http1, Ok(_)) if out == b"PRI * HTTP/2")
        );
    }

    #[tokio::test]
    async fn invalid_requests_are_withheld() {
        let (out, _, _) =
            passed(b"GET / HTTP/1.1\r\nhost: x\n\r\nGET /hidden HTTP/1.1\r\nhost: x\r\n\r\n").await;
        assert_eq!(out, b"GET / HTTP/1.1\r\nhost: x\0\r\n\r\n");
    }
}
