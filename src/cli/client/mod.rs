//! The client of the HTTP API.

mod in_process;
pub(crate) mod logins;
mod outage;
mod pinned;
pub(crate) mod profile;
mod search;
pub(crate) mod tls;

use std::io;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, bail};
use needle_api::{Completeness, CompletenessState, IdsAnswer};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;

use self::in_process::{InProcess, Waiter};
pub(crate) use self::outage::{Outage, OutageKind, is_retryable, outage_kind};
pub(crate) use self::search::{Pages, Search};
use super::arguments::ServerArguments;
use super::response_reader::{Journey, Received};
use crate::exit::TimedOut;

/// Timeout for connecting. `--timeout` limits the whole command.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// A request without `--timeout` fails if no byte is sent or received for so long. A machine that
/// dies sends no reset, and a query is silent until its end: up to five minutes, by the default of
/// `web.query_timeout_max_ms`.
const SILENCE_MAX: Duration = Duration::from_secs(330);

/// The most requests that a command has open at once. The client keeps their connections.
pub(crate) const CONNECTIONS_MAX: usize = 64;

/// An address of more bytes cannot be sent, nor would the server read it: `http::Uri` holds no
/// more.
const ADDRESS_BYTES_MAX: usize = 65_534;

/// The address of a server in this process.
const IN_PROCESS_URL: &str = "http://files";

/// Returns a client with a time limit.
type Connect = fn(Option<Duration>) -> anyhow::Result<Client>;

/// Takes the place of the configured server.
static REPLACEMENT: OnceLock<Connect> = OnceLock::new();

/// Makes `connect` create all clients of this process.
pub(crate) fn replace_server(connect: Connect) {
    REPLACEMENT.get_or_init(|| connect);
}

/// Parameters of a request.
pub(crate) type Parameters = Vec<(&'static str, String)>;

/// A server.
#[derive(Clone)]
pub(crate) struct Client {
    agent: ureq::Agent,
    url: String,
    token: Option<String>,
    deadline: Option<Instant>,
    silence_max: Option<Duration>,
}

/// A response whose body is not read yet.
pub(crate) type Response = ureq::http::Response<ureq::Body>;

#[derive(Deserialize)]
struct ErrorAnswer {
    error: ErrorText,
}

/// `google.rpc.Status`, as OTLP routes answer.
#[derive(Deserialize)]
struct OtlpStatus {
    message: String,
}

#[derive(Deserialize)]
struct ErrorText {
    message: String,
    #[serde(default)]
    caret: Option<String>,
    /// For an id that was not found: why some records were not searched.
    #[serde(default)]
    reasons: Vec<String>,
}

/// The server has not found something, and has not searched all records.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
struct NotSearched {
    message: String,
    reasons: Vec<String>,
}

impl Client {
    /// A client for the server of the flags.
    pub(crate) fn new(arguments: &ServerArguments) -> anyhow::Result<Client> {
        match REPLACEMENT.get() {
            Some(connect) => connect(arguments.timeout),
            None => Client::of_resolved(&profile::resolve(arguments)?),
        }
    }

    /// A client for a server whose profile is already resolved.
    pub(crate) fn of_resolved(arguments: &ServerArguments) -> anyhow::Result<Client> {
        if let Some(connect) = REPLACEMENT.get() {
            return connect(arguments.timeout);
        }
        let url = arguments.address();
        let mut config = ureq::Agent::config_builder()
            .http_status_as_error(false)
            .timeout_connect(Some(CONNECT_TIMEOUT))
            .max_idle_connections(CONNECTIONS_MAX)
            .max_idle_connections_per_host(CONNECTIONS_MAX)
            .user_agent(concat!("needle/", env!("CARGO_PKG_VERSION")));
        let is_https = url.starts_with("https://");
        let is_pinned = is_https && arguments.pinned_certificate.is_some();
        if is_https {
            config = config.tls_config(super::client::tls::tls(arguments)?);
        }
        if is_pinned || crate::address::is_this_machine(&url) {
            // A proxy would connect to its own loopback interface.
            config = config.proxy(None);
        }
        let agent = match is_pinned {
            true => pinned::agent(config.build(), tls::rustls_config(arguments)?),
            false => config.build().new_agent(),
        };
        let deadline = arguments.timeout.map(|timeout| Instant::now() + timeout);
        let token = arguments.token.clone().or_else(|| logins::read(&url));
        let silence_max = deadline.is_none().then_some(SILENCE_MAX);
        Ok(Client { agent, url, token, deadline, silence_max })
    }

    /// A client for routes that run in this process.
    pub(crate) fn of_routes(
        routes: axum::Router,
        runtime: tokio::runtime::Handle,
        token: Option<String>,
        timeout: Option<Duration>,
    ) -> Client {
        let deadline = timeout.map(|timeout| Instant::now() + timeout);
        let in_process = InProcess { routes, waiter: Waiter { runtime, deadline } };
        let agent = ureq::Agent::config_builder().middleware(in_process).build().new_agent();
        Client { agent, url: IN_PROCESS_URL.to_owned(), token, deadline, silence_max: None }
    }

    /// The same client with another token.
    pub(crate) fn with_token(&self, token: String) -> Client {
        Client { token: Some(token), ..self.clone() }
    }

    /// The same client, whose requests fail if no byte is sent or received for so long.
    pub(crate) fn with_silence_max(&self, silence_max: Duration) -> Client {
        Client { silence_max: Some(silence_max), ..self.clone() }
    }

    /// The server's address.
    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    /// The browser page of a journey; empty if no browser can reach the server.
    pub(crate) fn journey_page(&self, id: &str) -> String {
        if self.url == IN_PROCESS_URL {
            return String::new();
        }
        format!("{}/journey/{}", self.url, path_segment(id))
    }

    /// `GET path`, parsed; `None` for 404. The server receives `--timeout` and stops then too.
    pub(crate) fn get<T: DeserializeOwned>(
        &self,
        path: &str,
        parameters: &[(&'static str, String)],
    ) -> anyhow::Result<Option<T>> {
        let parameters: Parameters =
            parameters.iter().cloned().chain(self.timeout_parameter()?).collect();
        let response = self.open(path, &parameters, &[])?;
        if response.status() == ureq::http::StatusCode::NOT_FOUND {
            return match self.refusal(response) {
                (Some(_), _) => Ok(None),
                (None, error) => Err(error),
            };
        }
        self.parse(path, response).map(Some)
    }

    /// `GET path`, parsed, of a route that every server has.
    pub(crate) fn ask<T: DeserializeOwned>(
        &self,
        path: &str,
        parameters: &[(&'static str, String)],
    ) -> anyhow::Result<T> {
        self.get(path, parameters)?.with_context(|| {
            format!("{} does not know {path}: is it a needle server of this version?", self.url)
        })
    }

    /// Asks for counts or a table. At a timeout, the server answers for a part of the time range.
    pub(crate) fn ask_allowing_part<T: DeserializeOwned>(
        &self,
        path: &str,
        parameters: &[(&'static str, String)],
    ) -> anyhow::Result<T> {
        self.ask(path, &[parameters, &[("allow_partial", true.to_string())]].concat())
    }

    /// `GET path`, parsed, of a route that runs no query and takes no `timeout`.
    pub(crate) fn fetch<T: DeserializeOwned>(
        &self,
        path: &str,
        parameters: &[(&'static str, String)],
    ) -> anyhow::Result<T> {
        self.parse(path, self.open(path, parameters, &[])?)
    }

    /// `GET path` with an unread body.
    pub(crate) fn open(
        &self,
        path: &str,
        parameters: &[(&'static str, String)],
        headers: &[(&str, String)],
    ) -> anyhow::Result<Response> {
        let request = self.agent.get(self.address(path, parameters)?);
        self.prepared(request, parameters, headers)?.call().map_err(|error| self.explain(error))
    }

    /// `POST path` with a body.
    pub(crate) fn post(
        &self,
        path: &str,
        parameters: &[(&'static str, String)],
        headers: &[(&str, String)],
        body: &[u8],
    ) -> anyhow::Result<Response> {
        let request = self.agent.post(self.address(path, parameters)?);
        self.prepared(request, parameters, headers)?.send(body).map_err(|error| self.explain(error))
    }

    /// `DELETE path`, parsed.
    pub(crate) fn delete<T: DeserializeOwned>(
        &self,
        path: &str,
        parameters: &[(&'static str, String)],
    ) -> anyhow::Result<T> {
        let request = self.agent.delete(self.address(path, parameters)?);
        let response = self.prepared(request, parameters, &[])?.call();
        self.parse(path, response.map_err(|error| self.explain(error))?)
    }

    /// A request with its parameters and headers, the token, and the time that remains.
    fn prepared<B>(
        &self,
        request: ureq::RequestBuilder<B>,
        parameters: &[(&'static str, String)],
        headers: &[(&str, String)],
    ) -> anyhow::Result<ureq::RequestBuilder<B>> {
        let is_foreign = |letter: &char| !letter.is_ascii() || matches!(letter, '\r' | '\n');
        if let Some(letter) = self.token.iter().flat_map(|token| token.chars()).find(is_foreign) {
            bail!(
                "no token has the character {letter:?}: copy it again to --token or NEEDLE_TOKEN"
            );
        }

        let bearer = self.bearer().map(|value| ("authorization", value));
        let headers = headers.iter().chain(&bearer);
        let request = headers.fold(request, |request, (name, value)| request.header(*name, value));
        let request = request.query_pairs(parameters.iter().map(|(name, value)| (*name, value)));
        let config = request.config().timeout_global(self.remaining()?);
        Ok(config.timeout_per_read(self.silence_max).timeout_per_write(self.silence_max).build())
    }

    /// The JSON body of a successful response, or the error of a failed one.
    pub(crate) fn parse<T: DeserializeOwned>(
        &self,
        path: &str,
        response: Response,
    ) -> anyhow::Result<T> {
        let body = self.body_of(response)?;
        serde_json::from_slice(&body).with_context(|| {
            format!("{}{path} sent an unknown response: is --url a needle server?", self.url)
        })
    }

    /// `GET path`, as the bytes of a file.
    pub(crate) fn download(
        &self,
        path: &str,
        parameters: &[(&'static str, String)],
    ) -> anyhow::Result<Vec<u8>> {
        let parameters: Parameters =
            parameters.iter().cloned().chain(self.timeout_parameter()?).collect();
        self.body_of(self.open(path, &parameters, &[])?)
    }

    /// Reads the body of a successful response into memory, so that no later read of it fails.
    pub(crate) fn receive(&self, response: Response) -> anyhow::Result<Response> {
        let (head, body) = response.into_parts();
        let body = self.body_of(Response::from_parts(head.clone(), body))?;
        Ok(Response::from_parts(head, ureq::Body::builder().data(body)))
    }

    fn body_of(&self, mut response: Response) -> anyhow::Result<Vec<u8>> {
        if !response.status().is_success() {
            return Err(self.refusal(response).1);
        }
        let body = response.body_mut().with_config().limit(u64::MAX);
        body.read_to_vec().map_err(|error| self.explain(error))
    }

    /// The error message of a response if it comes from needle, and the error.
    pub(crate) fn refusal(&self, mut response: Response) -> (Option<String>, anyhow::Error) {
        let status = response.status();
        if status == ureq::http::StatusCode::GATEWAY_TIMEOUT {
            return (None, TimedOut.into());
        }
        let body = response
            .body_mut()
            .with_config()
            .limit(1 << 20)
            .lossy_utf8(true)
            .read_to_string()
            .unwrap_or_default();
        if let Ok(ErrorAnswer { error: ErrorText { message, caret, reasons } }) =
            serde_json::from_str(&body)
        {
            let text = caret.map_or(message.clone(), |caret| format!("{message}\n{caret}"));
            if !reasons.is_empty() {
                return (None, NotSearched { message, reasons }.into());
            }
            return (Some(text.clone()), anyhow!(text));
        }
        if let Ok(OtlpStatus { message }) = serde_json::from_str(&body)
            && !message.is_empty()
        {
            return (Some(message.clone()), anyhow!(message));
        }
        let start: String = body.trim().chars().take(200).collect();
        (None, anyhow!("{} answered {status}: {start}", self.url))
    }

    /// The error of a response whose status shows an outage.
    pub(crate) fn unavailable(&self, response: Response) -> anyhow::Error {
        let status = response.status();
        let message = match self.refusal(response) {
            (Some(reason), _) => format!("{} answered {status}: {reason}", self.url),
            (None, error) if error.is::<TimedOut>() => format!("{} answered {status}", self.url),
            (None, error) => format!("{error:#}"),
        };
        Outage { kind: OutageKind::Unavailable, message }.into()
    }

    /// The address of a request, if its parameters are not too long.
    fn address(&self, path: &str, parameters: &[(&'static str, String)]) -> anyhow::Result<String> {
        let address = format!("{}{path}", self.url);
        // Any other byte is written as % and two digits.
        let as_it_is = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
        let written = |value: &String| {
            value.bytes().map(|byte| if as_it_is(byte) { 1 } else { 3 }).sum::<usize>()
        };
        let bytes = address.len()
            + parameters.iter().map(|(name, value)| name.len() + 2 + written(value)).sum::<usize>();
        match parameters.iter().max_by_key(|(_, value)| value.len()) {
            Some((name, value)) if bytes > ADDRESS_BYTES_MAX => Err(anyhow!(
                "`{name}` has {} bytes, more than a request can have ({ADDRESS_BYTES_MAX}): \
                    shorten or split it",
                value.len()
            )),
            _ => Ok(address),
        }
    }

    pub(crate) fn bearer(&self) -> Option<String> {
        self.token.as_ref().map(|token| format!("Bearer {token}"))
    }

    /// The rest of `--timeout`.
    fn remaining(&self) -> anyhow::Result<Option<Duration>> {
        let Some(deadline) = self.deadline else { return Ok(None) };
        let left = deadline.saturating_duration_since(Instant::now());
        if left.is_zero() { Err(TimedOut.into()) } else { Ok(Some(left)) }
    }

    /// The rest of `--timeout` as a parameter, so that the server stops too.
    pub(crate) fn timeout_parameter(&self) -> anyhow::Result<Option<(&'static str, String)>> {
        // The server reads whole milliseconds and refuses zero.
        Ok(self.remaining()?.map(|left| ("timeout", format!("{}ms", left.as_millis().max(1)))))
    }

    /// Whether `--timeout` is given.
    pub(crate) fn has_deadline(&self) -> bool {
        self.deadline.is_some()
    }

    /// Whether `--timeout` is over.
    pub(crate) fn is_overdue(&self) -> bool {
        self.deadline.is_some_and(|deadline| Instant::now() >= deadline)
    }

    /// Pauses before a retry. Fails at the end of `--timeout`.
    pub(crate) fn pause(&self, pause: Duration) -> anyhow::Result<()> {
        std::thread::sleep(self.remaining()?.map_or(pause, |left| left.min(pause)));
        self.remaining().map(drop)
    }

    /// Returns the error of a failed request. It is an [`Outage`] if a retry may succeed.
    fn explain(&self, error: ureq::Error) -> anyhow::Error {
        let kind = outage::classify(&error);
        let error = self.describe(error);
        match kind.filter(|_| !error.is::<TimedOut>()) {
            Some(kind) => Outage { kind, message: format!("{error:#}") }.into(),
            None => error,
        }
    }

    fn describe(&self, error: ureq::Error) -> anyhow::Error {
        match error {
            ureq::Error::Timeout(ureq::Timeout::PerRead | ureq::Timeout::PerWrite) => {
                let seconds = self.silence_max.unwrap_or_default().as_secs();
                anyhow!("no answer from {} for {seconds} s", self.url)
            }
            ureq::Error::Timeout(ureq::Timeout::Global) => TimedOut.into(),
            ureq::Error::Io(error)
                if error.kind() == io::ErrorKind::TimedOut && self.is_overdue() =>
            {
                TimedOut.into()
            }
            ureq::Error::Io(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                anyhow!(
                    "{} refuses connections: start `needle serve` there, or set another address \
                        with --url or NEEDLE_URL",
                    self.url
                )
            }
            ureq::Error::HostNotFound => {
                anyhow!("{}: unknown host: set another address with --url or NEEDLE_URL", self.url)
            }
            ureq::Error::BadUri(_) | ureq::Error::Http(_) => {
                anyhow!(
                    "{} is not a valid address: use one like http://127.0.0.1:7117 with --url or \
                        NEEDLE_URL",
                    self.url
                )
            }
            // rustls takes the first byte of `HTTP/1.1 400` for the type of a TLS record.
            error if error.to_string().contains("InvalidContentType") => anyhow!(
                "{} does not use TLS: write {} with --url or NEEDLE_URL",
                self.url,
                self.url.replacen("https://", "http://", 1)
            ),
            // The alerts of a server about the client's certificate (RFC 8446, section 6.2).
            error
                if ["alert: CertificateRequired", "alert: UnknownCA"]
                    .iter()
                    .any(|alert| error.to_string().contains(alert)) =>
            {
                anyhow!(
                    "{} needs a client certificate from its CA ({error}): give one with \
                        --client-cert and --client-key",
                    self.url
                )
            }
            error
                if self.url.starts_with("https://")
                    && error.to_string().contains("certificate") =>
            {
                anyhow!(
                    "{} is not trusted ({error}): give the certificate of the authority that \
                        vouches for it with --ca-file or NEEDLE_CA_FILE, and \
                 a client's own, where the server wants one, with --client-cert and --client-key",
                    self.url
                )
            }
            error => anyhow::Error::new(error).context(format!("no answer from {}", self.url)),
        }
    }
}

impl Client {
    /// Ids that begin with `prefix`. `None` if the server has no such route or refuses the prefix,
    /// for example because it is too short.
    pub(crate) fn ids_with_prefix(&self, prefix: &str) -> Option<Vec<String>> {
        let list: Received<IdsAnswer> =
            self.get("/api/v1/ids", &[("prefix", prefix.to_owned())]).ok()??;
        Some(list.ids.iter().map(|found| found.id.clone()).collect())
    }

    /// The journey of an id with all its nodes, and its JSON; `None` if no record has the id.
    /// Then `searched` becomes partial if the server has left records out.
    pub(crate) fn journey(
        &self,
        id: &str,
        options: &[(&'static str, String)],
        searched: &mut Completeness,
    ) -> anyhow::Result<Option<(Journey, Vec<Box<RawValue>>)>> {
        let path = format!("/api/v1/journey/{}", path_segment(id));
        let mut pages = Vec::new();
        let mut whole: Option<Journey> = None;
        let mut cursor: Option<String> = None;
        loop {
            let mut parameters = options.to_vec();
            parameters.extend(cursor.clone().map(|cursor| ("cursor", cursor)));
            let page = self.get::<Box<RawValue>>(&path, &parameters).or_else(|error| {
                let NotSearched { reasons, .. } = error.downcast()?;
                let state = CompletenessState::Partial;
                searched.merge(Completeness { state, reasons, ..Completeness::default() });
                anyhow::Ok(None)
            });
            let Some(raw) = page? else {
                return if whole.is_none() {
                    Ok(None)
                } else {
                    bail!("the journey of {id} was deleted while it was read: retry")
                };
            };
            let mut page: Journey = serde_json::from_str(raw.get())
                .with_context(|| format!("cannot read the journey of {id}"))?;
            pages.push(raw);
            cursor = page.next_cursor.take();
            match &mut whole {
                Some(journey) => {
                    journey.append(page.nodes);
                    journey.completeness.merge(page.completeness);
                }
                None => whole = Some(page),
            }
            if cursor.is_none() {
                return Ok(whole.map(|journey| (journey, pages)));
            }
        }
    }
}

/// The parameter that asks for the row of each record, if rows are needed.
pub(crate) fn rows_parameter(needs_rows: bool) -> Option<(&'static str, String)> {
    needs_rows.then(|| ("rows", true.to_string()))
}

/// `text` as one segment of a path.
pub(crate) fn path_segment(text: &str) -> String {
    let mut segment = String::with_capacity(text.len());
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric()
            || b"-_~".contains(&byte)
            || (byte == b'.' && text != "." && text != "..")
        {
            segment.push(char::from(byte));
        } else {
            segment.push_str(&format!("%{byte:02X}"));
        }
    }
    segment
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_one_segment_of_the_path() {
        assert_eq!(path_segment("req-7f3A_.~"), "req-7f3A_.~");
        assert_eq!(path_segment("a/b?c=d e%{ü}"), "a%2Fb%3Fc%3Dd%20e%25%7B%C3%BC%7D");
        assert_eq!(path_segment(".."), "%2E%2E");
    }
}
