//! Writes the access line of a hop, by the clock of its pod and cut as its proxy cuts times.

use jiff::Timestamp;
use serde_json::json;

use super::traffic::{Hop, Writer};

/// Stands before the number of a hop, in a column that stitching does not read.
pub(super) const ORACLE: &str = "hop/";
const MILLISECOND: u64 = 1_000_000;

/// What the sidecars write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    IstioText,
    IstioJson,
    /// Istio's text, with the name of the container as the service of all sidecars.
    IstioUnnamed,
    /// Envoy's default, which has neither a direction nor the client's address.
    EnvoyText,
}

/// The service that a line is sent as, and the line.
pub(super) fn line_of(form: Form, hop: &Hop, id: &str, number: usize) -> (&'static str, String) {
    let Hop { path, status, client, .. } = hop;
    let time = |at: u64| {
        Timestamp::from_nanosecond(at.saturating_add_signed(hop.pod.clock_ns).into()).unwrap()
    };
    let (start, end, agent) = (time(hop.start), time(hop.end), format!("{ORACLE}{number}"));
    let (duration_ms, upstream) = ((hop.end - hop.start) / MILLISECOND, &hop.to.address);
    let line = match hop.writer {
        Writer::IngressNginx => format!(
            "203.0.113.7 - - [{}] \"GET {path} HTTP/1.1\" {status} 9 \"-\" \"{agent}\" 80 {:.3} \
             [prod-gateway-80] [] {upstream}:80 9 0.001 {status} {id}",
            end.strftime("%d/%b/%Y:%H:%M:%S +0000"),
            (end.as_millisecond() - start.as_millisecond()) as f64 / 1e3,
        ),
        Writer::HaProxy => format!(
            "{client} [{}] https mesh/s1 0/0/0/1/{duration_ms} {status} 9 - - ---- 1/1/0/0/0 0/0 \
             {{{agent}}} \"GET {path} HTTP/1.1\" request_id={id}",
            start.strftime("%d/%b/%Y:%H:%M:%S.%3f"),
        ),
        Writer::Traefik => json!({
            "ClientAddr": client, "DownstreamStatus": status, "Duration": hop.end - hop.start,
            "RequestMethod": "GET", "RequestPath": path, "ServiceAddr": format!("{upstream}:80"),
            "StartUTC": start.to_string(), "level": "info", "msg": "", "request_User-Agent": agent,
            "request_X-Request-Id": id, "time": end.strftime("%Y-%m-%dT%H:%M:%SZ").to_string(),
        })
        .to_string(),
        Writer::Inbound | Writer::Outbound => {
            let service = if form == Form::IstioUnnamed { "istio-proxy" } else { hop.pod.service };
            return (service, of_envoy(form, hop, start, (id, &agent)));
        }
    };
    (hop.pod.service, line)
}

fn of_envoy(form: Form, hop: &Hop, start: Timestamp, (id, agent): (&str, &str)) -> String {
    let Hop { path, status, client, local, to, .. } = hop;
    let start = start.strftime("%Y-%m-%dT%H:%M:%S.%3fZ").to_string();
    let duration_ms = (hop.end - hop.start) / MILLISECOND;
    let flags = match status {
        0 => "DC",
        504 => "UT",
        _ => "-",
    };
    // A gateway keeps the host that its client asked for.
    let is_public = path == "/checkout";
    let authority =
        if is_public { "www.example.com".to_owned() } else { format!("{}:80", to.service) };
    let upstream = format!("{}:8080", to.address);
    let cluster = match hop.writer {
        Writer::Inbound => "inbound|8080||".to_owned(),
        _ => format!("outbound|80||{}.prod.svc.cluster.local", to.service),
    };
    let head = format!("[{start}] \"GET {path} HTTP/1.1\" {status} {flags}");
    let tail =
        format!("0 9 {duration_ms} - \"-\" \"{agent}\" \"{id}\" \"{authority}\" \"{upstream}\"");
    match form {
        Form::EnvoyText => format!("{head} {tail}"),
        Form::IstioText | Form::IstioUnnamed => format!(
            "{head} via_upstream - \"-\" {tail} {cluster} {local} 10.96.0.9:80 {client} - default"
        ),
        Form::IstioJson => json!({
            "start_time": start, "method": "GET", "path": path, "response_code": status,
            "response_flags": flags, "duration": duration_ms, "user_agent": agent, "request_id": id,
            "authority": authority, "upstream_host": upstream, "upstream_cluster": cluster,
            "upstream_local_address": local, "downstream_remote_address": client,
        })
        .to_string(),
    }
}
