//! Requests in the forms of real shippers. They are written by us, and not captured. Each holds one
//! record with the same service, level and time.

use std::io::Write as _;
use std::net::{TcpStream, UdpSocket};

use serde_json::{Value, json};

use crate::harness::{Process, post};

pub const TIME: &str = "2026-12-18T01:12:03.25Z";
const SECONDS: u64 = 1_797_556_323;

/// The flags that switch all ports on.
pub const PORTS: [&str; 3] =
    ["--syslog=127.0.0.1:0", "--gelf=127.0.0.1:0", "--forward=127.0.0.1:0"];

/// How a client sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Way {
    /// The path, the content type, and the status of success.
    Post(&'static str, &'static str, u16),
    Tcp,
    Udp,
}

/// One request or message.
#[derive(Clone, Debug)]
pub struct Recorded {
    /// The name of its client. It is part of the request id.
    pub client: &'static str,
    pub protocol: &'static str,
    pub way: Way,
    pub bytes: Vec<u8>,
}

/// The message of the record of a client.
pub fn line(client: &str, round: usize) -> String {
    format!("Käse request_id=req-{client}-{round} is sold out")
}

/// A request of each client.
pub fn recorded(round: usize) -> Vec<Recorded> {
    recorded_with(|client| line(client, round))
}

/// The same with another message for each client.
pub fn recorded_with(line: impl Fn(&str) -> String) -> Vec<Recorded> {
    let form = |&(client, protocol, way, write): &Form| Recorded {
        client,
        protocol,
        way,
        bytes: write(&line(client)),
    };
    FORMS.iter().map(form).collect()
}

impl Recorded {
    /// Sends it to a server. A request must succeed.
    #[track_caller]
    pub fn send(&self, server: &Process) {
        let port = || server.address(self.protocol);
        match self.way {
            Way::Post(path, kind, status) => {
                let url = format!("http://{}{path}", server.address("http"));
                let answer = post(&url, &[("content-type", kind)], &self.bytes);
                assert_eq!(answer.status, status, "{}: {}", self.client, answer.text());
            }
            Way::Tcp => TcpStream::connect(port()).unwrap().write_all(&self.bytes).unwrap(),
            Way::Udp => {
                UdpSocket::bind("127.0.0.1:0").unwrap().send_to(&self.bytes, port()).unwrap();
            }
        }
    }
}

/// Checks that these are the records of one round.
#[track_caller]
pub fn assert_are_recorded(records: &[Value], round: usize) {
    assert_eq!(records.len(), FORMS.len(), "{records:#?}");
    for (client, ..) in FORMS {
        let id = json!([format!("req-{client}-{round}")]);
        let record = records.iter().find(|it| it["request_ids"] == id).expect(client);
        let time: jiff::Timestamp = record["timestamp"].as_str().unwrap().parse().unwrap();
        assert_eq!(
            json!([time.to_string(), record["service"], record["severity_number"], record["body"]]),
            json!([TIME, "shop", 13, line(client, round)]),
            "{client}: {record}"
        );
    }
}

type Form = (&'static str, &'static str, Way, fn(&str) -> Vec<u8>);

const JSON: &str = "application/json";
const LOKI: &str = "/loki/api/v1/push";
const BULK: Way = Way::Post("/elasticsearch/_bulk", "application/x-ndjson", 200);

const FORMS: [Form; 13] = [
    ("rsyslog", "syslog", Way::Tcp, |line| {
        let message = format!("<12>1 {TIME} web1 shop 901 - [a@1 b=\"c\"] \u{feff}{line}");
        format!("{} {message}", message.len()).into()
    }),
    ("dockersyslog", "syslog", Way::Udp, |line| {
        format!("<30>1 {TIME} web1 shop 901 shop - WARN {line}\n").into()
    }),
    ("alloy", "loki", Way::Post(LOKI, "application/x-protobuf", 204), alloy),
    ("vectorloki", "loki", Way::Post(LOKI, JSON, 204), |line| {
        let values = json!([[format!("{SECONDS}250000000"), line, {"pod": "shop-1"}]]);
        text(&json!({"streams": [{"stream": {"app": "shop", "level": "warn"}, "values": values}]}))
    }),
    ("filebeat", "elasticsearch", BULK, |line| {
        let document = json!({"@timestamp": TIME, "message": format!("WARN {line}"),
            "service": {"name": "shop"}, "log": {"offset": 0, "file": {"path": "/var/log/a.log"}},
            "input": {"type": "filestream"}, "agent": {"type": "filebeat"}});
        format!("{{\"create\":{{\"_index\":\"filebeat-9.1.0\"}}}}\n{document}\n").into()
    }),
    ("logstash", "elasticsearch", BULK, |line| {
        let action = json!({"create": {"_id": null, "_index": "logs-generic", "routing": null}});
        let document = json!({"@timestamp": TIME, "@version": "1", "message": line,
            "service": "shop", "level": "WARN"});
        format!("{action}\n{document}\n").into()
    }),
    ("fluentbit", "forward", Way::Tcp, |line| forward(&[("log", &format!("WARN {line}"))], None)),
    ("dockerfluentd", "forward", Way::Tcp, |line| {
        let log = format!(r#"{{"level":"warn","msg":"{line}"}}"#);
        let fields = [("container_name", "/shop"), ("source", "stdout"), ("log", &*log)];
        forward(&fields, Some("chunk-1"))
    }),
    ("dockersplunk", "hec", Way::Post("/services/collector/event/1.0", JSON, 200), |line| {
        let event = json!({"line": format!("WARN {line}"), "source": "stdout", "tag": "1f3a9c"});
        text(&json!({"event": event, "time": format!("{SECONDS}.250000"), "source": "shop"}))
    }),
    ("vectordatadog", "datadog", Way::Post("/api/v2/logs", JSON, 202), |line| {
        text(&json!([{"message": line, "service": "shop", "status": "warn", "ddtags": "env:test",
            "timestamp": SECONDS * 1_000 + 250}]))
    }),
    ("dockergelf", "gelf", Way::Udp, gelf),
    ("graypy", "gelf", Way::Post("/gelf", JSON, 202), gelf),
    ("journal", "journald", Way::Post("/journald/upload", "application/vnd.fdo.journal", 202), {
        |line| {
            let head = format!(
                "__CURSOR=s=1\n__REALTIME_TIMESTAMP={SECONDS}250000\nPRIORITY=4\n\
                 SYSLOG_IDENTIFIER=shop\nMESSAGE\n"
            );
            [head.as_bytes(), &(line.len() as u64).to_le_bytes(), line.as_bytes(), b"\n\n"].concat()
        }
    }),
];

fn text(json: &Value) -> Vec<u8> {
    json.to_string().into()
}

fn gelf(line: &str) -> Vec<u8> {
    text(&json!({"version": "1.1", "host": "web1", "short_message": format!("WARN {line}"),
        "timestamp": SECONDS as f64 + 0.25, "level": 6, "_container_name": "shop"}))
}

fn varint(number: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    prost::encoding::encode_varint(number, &mut bytes);
    bytes
}

/// A `PushRequest` of Loki in protobuf, with lines and their nanoseconds.
pub fn loki_push(labels: &str, entries: &[(u64, &str)]) -> Vec<u8> {
    let field = |number: u8, bytes: &[u8]| {
        [&[number << 3 | 2], &varint(bytes.len() as u64)[..], bytes].concat()
    };
    let mut stream = field(1, labels.as_bytes());
    for (nanos, line) in entries {
        let time =
            [vec![8], varint(nanos / 1_000_000_000), vec![16], varint(nanos % 1_000_000_000)];
        stream.extend(field(2, &[field(1, &time.concat()), field(2, line.as_bytes())].concat()));
    }
    field(1, &stream)
}

fn alloy(line: &str) -> Vec<u8> {
    let nanos = SECONDS * 1_000_000_000 + 250_000_000;
    let push =
        loki_push(r#"{job="files", service_name="shop"}"#, &[(nanos, &format!("WARN {line}"))]);
    // A block of snappy that is one literal.
    [varint(push.len() as u64), vec![60 << 2, push.len() as u8 - 1], push].concat()
}

/// A message of the forward protocol with the tag `shop`, and Fluent Bit's form of the time.
pub fn forward(record: &[(&str, &str)], chunk: Option<&str>) -> Vec<u8> {
    let string = |text: &str| [&[0xd9, text.len() as u8], text.as_bytes()].concat();
    let map = |pairs: &[(&str, &str)]| {
        let members = pairs.iter().flat_map(|(key, value)| [string(key), string(value)].concat());
        Vec::from_iter([0x80 + pairs.len() as u8].into_iter().chain(members))
    };
    let time = (SECONDS << 32 | 0xee6_b280).to_be_bytes();
    let options = map(&Vec::from_iter(chunk.map(|chunk| ("chunk", chunk))));
    [&b"\x93\xa4shop\x91\x92\x92\xd7\x00"[..], &time, b"\x80", &map(record), &options].concat()
}

/// A call as Brave reports it: client and server share the id of their span.
pub fn zipkin() -> Vec<u8> {
    let span = |service: &str, kind: &str, start: u64| {
        json!({"traceId": "5af7183fb1d4cf5f", "id": "6b221d5bc9e6496c", "name": "get /cart",
            "kind": kind, "timestamp": SECONDS * 1_000_000 + start, "duration": 9_000 - 2 * start,
            "localEndpoint": {"serviceName": service}, "shared": kind == "SERVER",
            "annotations": [{"timestamp": SECONDS * 1_000_000 + 3_000, "value": "wr"}],
            "tags": {"error": "no cart"}})
    };
    text(&json!([span("shop", "CLIENT", 0), span("cart", "SERVER", 1_000)]))
}

/// A call as the page of Jaeger saves it.
pub fn jaeger() -> Vec<u8> {
    let trace = "4bf92f3577b34da6";
    let span = |id: &str, process: &str, references: Value| {
        json!({"traceID": trace, "spanID": id, "operationName": "get /cart", "processID": process,
            "references": references, "startTime": SECONDS * 1_000_000, "duration": 9_000,
            "tags": [{"key": "error", "type": "bool", "value": true}],
            "logs": [{"timestamp": SECONDS * 1_000_000, "fields": [{"key": "event", "value": "wr"}]}]})
    };
    let parent = json!([{"refType": "CHILD_OF", "traceID": trace, "spanID": "a1"}]);
    let spans = [span("a1", "p1", json!([])), span("b2", "p2", parent)];
    let processes = json!({"p1": {"serviceName": "shop"}, "p2": {"serviceName": "cart"}});
    text(&json!({"data": [{"traceID": trace, "spans": spans, "processes": processes}]}))
}
