//! Reads the request that an access line describes.
//!
//! An *access line* is a log record with the method, the target and the status of one HTTP request.
//! It is recognised by its attributes: those that the forms in `ingest/src/lines/format/forms.txt`
//! give it, or the keys that Envoy, Traefik, nginx, Caddy and pino write in JSON.

use std::sync::Arc;

use needle_model::conventions::{DURATIONS, ENVOY_KEYS, METHOD, PATH, REQUEST_LINE, STATUS};
use needle_model::failure::FailedResponse;
use needle_model::labels::request_label;
use needle_model::predicate::stated_duration;
use needle_model::{Attributes, Signal, UnixNanos, Value};

use crate::peer_names::authority_of;

const MILLISECOND_NS: i64 = 1_000_000;
pub(crate) const SECOND_NS: i64 = 1_000_000_000;

const QUERY: [&str; 1] = ["url.query"];
const START: [&str; 2] = ["start_time", "StartUTC"];
pub(super) const CLUSTER: [&str; 2] = ["envoy.upstream_cluster", "upstream_cluster"];
/// Caddy's error log repeats the request and the status of an access line, and has this key
/// (`errLogValues` in its `caddyhttp`).
pub(super) const OF_ERROR_LOG: [&str; 1] = ["err_trace"];
const AUTHORITY: [&str; 3] = ["authority", ":authority", "server.address"];
const UPSTREAM_NAME: [&str; 4] =
    ["upstream.name", "proxy_upstream_name", "haproxy.backend", "ServiceName"];
const UPSTREAM: [&str; 5] =
    ["upstream.address", "upstream_host", "upstream_addr", "ServiceAddr", "url.upstream"];
const UPSTREAM_LOCAL: [&str; 2] = ["upstream.local_address", "upstream_local_address"];
const CLIENT: [&str; 5] = [
    "client.address",
    "downstream_remote_address",
    "ClientAddr",
    "remote_addr",
    "request.remote_ip",
];

/// A kind of access line.
struct Dialect {
    /// A line has one of these attributes.
    marks: &'static [&'static str],
    role: Role,
    /// Whether the time of the record is the start of the request, and not its end.
    is_time_start: bool,
}

/// The first that fits counts. `forms.txt` names the source for the time of each text form.
const DIALECTS: [Dialect; 7] = [
    // Only the application load balancer writes a protocol before the time: see `dialect_of`.
    Dialect { marks: &[BALANCER], role: Role::Balancer, is_time_start: true },
    // Envoy's only time is %START_TIME% ("Access logging").
    Dialect { marks: ENVOY_KEYS, role: Role::Envoy, is_time_start: true },
    // HAProxy, and Traefik's text form.
    Dialect { marks: &["haproxy.backend", "url.upstream"], role: Role::Proxy, is_time_start: true },
    // Traefik's JSON: `time` is the end in whole seconds, `StartUTC` the start (seen with Traefik
    // 3).
    Dialect { marks: &["DownstreamStatus"], role: Role::Proxy, is_time_start: false },
    // nginx with an upstream, and Caddy with a response that a proxy has marked (RFC 9110, 7.6.3).
    Dialect {
        marks: &["upstream.name", "proxy_upstream_name", "upstream_addr", "resp_headers.Via"],
        role: Role::Proxy,
        is_time_start: false,
    },
    Dialect { marks: &["aws.s3.bucket"], role: Role::Server, is_time_start: true },
    // All others write their line when the request has ended.
    Dialect { marks: &[], role: Role::Server, is_time_start: false },
];
const BALANCER: &str = "aws.elb.name";
const PROTOCOL: &str = "network.protocol.name";

/// The attributes that are read here.
pub(super) fn access_keys() -> impl Iterator<Item = &'static str> {
    let request = [&QUERY[..], REQUEST_LINE.others, &START, &[PROTOCOL], &OF_ERROR_LOG];
    let peers = [&CLUSTER[..], &AUTHORITY, &UPSTREAM_NAME, &UPSTREAM, &UPSTREAM_LOCAL, &CLIENT];
    let marks = DIALECTS.iter().map(|dialect| dialect.marks);
    let conventional = METHOD.keys().chain(PATH.keys()).chain(FailedResponse::span_keys());
    request.into_iter().chain(peers).chain(marks).flatten().copied().chain(conventional)
}

/// What the writer of an access line did with the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// A load balancer of a cloud passed it on.
    Balancer,
    /// A reverse proxy passed it on.
    Proxy,
    /// An Envoy passed it on, and the line does not say in which direction.
    Envoy,
    /// A sidecar or a gateway sent it to another service.
    Outbound,
    /// A sidecar received it for its own service.
    Inbound,
    /// A server answered it, or the line does not name an upstream.
    Server,
}

/// The request that an access line describes.
#[derive(Clone, Debug)]
pub(crate) struct AccessLine {
    /// The method and the path: `GET /cart`.
    pub(crate) name: Arc<str>,
    /// The same without ids: `GET /orders/{id}`.
    pub(crate) label: Arc<str>,
    pub(crate) query: String,
    /// 0 or less if there was no response.
    pub(crate) status: i64,
    /// Whether its response has failed. Its level does not count.
    pub(crate) has_failed: bool,
    pub(crate) start: UnixNanos,
    /// `None` if the line has none, as in the combined log format.
    pub(crate) duration_ns: Option<i64>,
    /// A duration without a unit.
    pub(crate) number: Option<f64>,
    /// The unit that the time of the line is cut to.
    pub(crate) resolution_ns: i64,
    pub(crate) role: Role,
    /// The host that the request was addressed to. Only of Envoy's lines.
    pub(crate) authority: Option<String>,
    /// The name of the upstream that the request was sent to.
    pub(crate) upstream_name: Option<String>,
    /// Its address; of several attempts, the last.
    pub(crate) upstream: Option<String>,
    /// The writer's own end of the connection to the upstream.
    pub(crate) upstream_local: Option<String>,
    /// The address that the request came from.
    pub(crate) client: Option<String>,
}

impl AccessLine {
    /// `None` if the record with this time and these attributes is no access line.
    pub(super) fn of(time: UnixNanos, attributes: &Attributes) -> Option<AccessLine> {
        let of_key = |key: &str| text_of(attributes, key);
        let text = |keys: &[&str]| keys.iter().copied().find_map(of_key);
        let status = STATUS.keys().find_map(|key| of_key(key)?.parse::<i64>().ok())?;
        let in_parts = METHOD.keys().find_map(of_key).zip(PATH.keys().find_map(of_key));
        let (method, target) = in_parts.or_else(|| {
            let request = text(REQUEST_LINE.others)?;
            let mut words = request.split(' ').map(str::to_owned);
            words.next().zip(words.next())
        })?;
        let is_method = method.bytes().all(|byte| byte.is_ascii_uppercase());
        // The line of an HTTP client has a whole URL.
        if !is_method || !target.starts_with('/') || status >= 600 || text(&OF_ERROR_LOG).is_some()
        {
            return None;
        }
        let (path, query) = target.split_once('?').unwrap_or((&target, ""));
        let (dialect, is_time_start) = dialect_of(attributes);
        let duration_ns = duration_in(attributes);
        let stated = text(&START).and_then(|start| stated_start(&start, time, duration_ns));
        let before_ns = if is_time_start { 0 } else { duration_ns.unwrap_or(0) };
        let is_envoy = dialect.role == Role::Envoy;
        let (role, cluster) = text(&CLUSTER).map_or((dialect.role, None), |name| of_cluster(&name));
        // In the lines of ingress-nginx, `server.address` is the upstream.
        let of_ingress = || text(&UPSTREAM_NAME).and(text(&AUTHORITY));
        Some(AccessLine {
            name: format!("{method} {path}").into(),
            label: request_label(&method, path).into(),
            query: text(&QUERY).unwrap_or_else(|| query.to_owned()),
            status,
            has_failed: FailedResponse::from_attributes(Signal::Logs, attributes).is_some(),
            start: stated.unwrap_or(time.saturating_add_signed(-before_ns)),
            duration_ns,
            number: duration_ns.is_none().then(|| number_without_unit(attributes)).flatten(),
            resolution_ns: resolution_ns(stated.unwrap_or(time), is_envoy),
            role,
            authority: text(&AUTHORITY).filter(|_| is_envoy),
            upstream_name: cluster.or_else(|| text(&UPSTREAM_NAME).map(|name| bare_name(&name))),
            upstream: text(&UPSTREAM).or_else(of_ingress).map(|list| last_address(&list)),
            upstream_local: text(&UPSTREAM_LOCAL),
            client: text(&CLIENT),
        })
    }

    /// The request of a line with a status, whose method and target are in another line.
    pub(crate) fn of_parts(
        time: UnixNanos,
        method: &str,
        target: &str,
        status: i64,
    ) -> Option<AccessLine> {
        let text = |text: &str| Value::String(text.to_owned());
        let parts = [(METHOD, text(method)), (PATH, text(target)), (STATUS, Value::Int(status))];
        AccessLine::of(
            time,
            &parts.map(|(keys, value)| (keys.standard[0].to_owned(), value)).into(),
        )
    }

    pub(crate) fn end(&self) -> UnixNanos {
        self.start.saturating_add_signed(self.duration_ns.unwrap_or(0))
    }

    /// How much later than the line says the request may have ended: its time and its duration are
    /// both cut.
    pub(crate) fn slack_ns(&self) -> i64 {
        self.resolution_ns + MILLISECOND_NS
    }

    /// Whether its writer has passed the request on.
    pub(crate) fn is_of_proxy(&self) -> bool {
        !matches!(self.role, Role::Server | Role::Inbound)
    }

    /// Whether the line has whole seconds only.
    pub(crate) fn is_coarse(&self) -> bool {
        self.resolution_ns == SECOND_NS
    }
}

/// The duration that the attributes of a log record state, unless it is negative or decades long.
pub(super) fn duration_in(attributes: &Attributes) -> Option<i64> {
    stated_duration(attributes).filter(|nanos| (0..1_000_000_000 * SECOND_NS).contains(nanos))
}

fn number_without_unit(attributes: &Attributes) -> Option<f64> {
    let mut keys = DURATIONS.iter().filter(|row| row.unit_ns.is_none()).flat_map(|row| row.keys);
    keys.find_map(|key| text_of(attributes, key)?.parse().ok())
}

/// Whether a log record has an HTTP status and a duration. Its request may be only in its message.
pub(super) fn is_response(attributes: &Attributes) -> bool {
    let is_status =
        |(key, value): &(String, Value)| matches!(value, Value::Int(100..600)) && STATUS.has(key);
    attributes.iter().any(is_status) && duration_in(attributes).is_some()
}

/// The value of an attribute, unless it is a placeholder.
fn text_of(attributes: &Attributes, key: &str) -> Option<String> {
    let (_, value) = attributes.iter().find(|(name, _)| name == key)?;
    let is_plain = matches!(value, Value::String(_) | Value::Int(_) | Value::Double(_));
    is_plain.then(|| value.text()).filter(|text| !text.is_empty() && text != "-")
}

/// The dialect of a line, and whether its time is the start of the request.
fn dialect_of(attributes: &Attributes) -> (&'static Dialect, bool) {
    let has = |key: &&str| attributes.iter().any(|(name, _)| name == key);
    let all: &'static [Dialect] = &DIALECTS;
    let fits = |dialect: &&Dialect| dialect.marks.is_empty() || dialect.marks.iter().any(has);
    let dialect = all.iter().find(fits).expect("the last dialect has no marks");
    let is_application_balancer = dialect.role == Role::Balancer && has(&PROTOCOL);
    (dialect, dialect.is_time_start && !is_application_balancer)
}

/// The start that a line states, unless the time of its record contradicts it. A record is stamped
/// at the start, or by a shipper soon after the end. A difference of a quarter of an hour or more
/// comes from a time without a zone.
fn stated_start(text: &str, time: UnixNanos, duration_ns: Option<i64>) -> Option<UnixNanos> {
    const DELAY_MAX_NS: i64 = 600 * SECOND_NS;
    let start = text.parse::<jiff::Timestamp>().ok()?.as_nanosecond();
    let start = UnixNanos(u64::try_from(start).ok()?);
    let expected_ns = -DELAY_MAX_NS..duration_ns.unwrap_or(0) + DELAY_MAX_NS;
    expected_ns.contains(&time.since(start)).then_some(start)
}

fn resolution_ns(time: UnixNanos, has_milliseconds: bool) -> i64 {
    let is_cut_to = |unit_ns: i64| time.0.is_multiple_of(unit_ns.unsigned_abs());
    if is_cut_to(SECOND_NS) && !has_milliseconds {
        SECOND_NS
    } else if is_cut_to(MILLISECOND_NS) {
        MILLISECOND_NS
    } else {
        0
    }
}

/// The role and the callee by the name of an Envoy cluster. Istio's are
/// `DIRECTION|PORT|SUBSET|HOST`, and have fixed names for traffic that belongs to no service.
fn of_cluster(cluster: &str) -> (Role, Option<String>) {
    let host = cluster.rsplit('|').next().unwrap_or(cluster);
    let service = || host.split(['.', ';']).next().map(str::to_owned);
    if cluster.starts_with("inbound|") || cluster.starts_with("InboundPassthroughCluster") {
        (Role::Inbound, None)
    } else if cluster.starts_with("outbound|") {
        (Role::Outbound, service())
    } else if cluster.starts_with("PassthroughCluster") || cluster.starts_with("BlackHoleCluster") {
        (Role::Outbound, None)
    } else {
        (Role::Envoy, service())
    }
}

/// HAProxy's `backend/server` and Traefik's `service@provider` without their second parts.
fn bare_name(name: &str) -> String {
    name.split(['/', '@']).next().unwrap_or(name).to_owned()
}

fn last_address(list: &str) -> String {
    let last = list.rsplit(' ').next().unwrap_or(list);
    authority_of(last).unwrap_or(last).to_owned()
}
