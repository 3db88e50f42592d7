//! Decodes logs with the settings that add parsers: custom line formats and redaction.

use std::sync::LazyLock;

use needle_ingest::{IngestSettings, Previewer, Redaction};
use needle_storage::model::RecordsView;
use needle_storage::{BodyFormat, RawRequest};
use serde_json::json;

use super::decoded::{TEXT_LOGS, every_record};
use super::{request, same};
use crate::Target;
use crate::examples::secret_lines;
use crate::files::workload;
use crate::workload::Signal;

pub(super) const LINE_FORMATS: Target = Target {
    name: "line_formats",
    read: line_formats,
    seeds: || {
        let seeds = [
            "service=pattern\n01|06|2026 12h30;WARN;7;paid\n  and more\nother\n",
            "service=time\n[152 2026 01.30.05 PM +0200] ERROR refused\n",
            "service=clock\n12h30 paid\n",
            "service=keys\n{\"at\":\"1780315200\",\"a\":{\"l\":\"warn\"},\"m\":\"paid\",\"s\":\"b\"}\n",
            "format=raw&attr.a=b&resource.k8s.pod.name=shop-0&default_service=shop\npaid\n",
            "encoding=shift_jis&timezone=-03:30\n2026-06-01 12:00:00 支払い\n",
        ];
        seeds.map(Vec::from).into()
    },
    // Regular expressions fill their caches.
    memory_bytes: 8 << 20,
    ..TEXT_LOGS
};
pub(super) const REDACTION: Target = Target {
    name: "redaction",
    read: redaction,
    seeds: redaction_seeds,
    words: &[
        "password=",
        "token: ",
        "Bearer ",
        "@",
        "%40",
        "\\u0040",
        "\\\"",
        "://",
        "</",
        "=>",
        "4111 ",
        "[redacted:",
        "ü",
        "\n",
    ],
    ..LINE_FORMATS
};

/// The first line has the parameters of the request, and its service selects a format.
fn line_formats(input: &[u8]) {
    static DECODER: LazyLock<Previewer> = LazyLock::new(|| {
        let formats = json!([
            {
                "service": "pattern",
                "pattern": r"^(?<time>[^;]+);(?<level>\w+)?;(?<user>\d*);(?<message>.*)",
                "time_format": "%d|%m|%Y %Hh%M",
                "first_line": r"^\d\d\|",
            },
            { "service": "t*e", "time_format": "%j %Y %I.%M.%S %p %z" },
            { "service": "clock", "time_format": "%Hh%M" },
            {
                "service": "keys",
                "time_format": "%s",
                "time_key": "at",
                "level_key": "a.l",
                "message_key": "m",
                "service_key": "s",
            },
        ]);
        let line_formats = serde_json::from_value(formats).unwrap();
        let settings = IngestSettings { line_formats, ..IngestSettings::default() };
        settings.check().unwrap();
        Previewer::new(settings)
    });
    let Some(end) = memchr::memchr(b'\n', input) else { return };
    let mut sent = request(BodyFormat::TextLogs, &input[end + 1..]);
    add_parameters(&mut sent, &String::from_utf8_lossy(&input[..end]));
    if let Ok(preview) = DECODER.preview(sent) {
        every_record(&RecordsView::new(preview.decoded.signal, &preview.decoded.records));
    }
}

fn add_parameters(request: &mut RawRequest, parameters: &str) {
    // Each record gets a copy of each attribute.
    const PARAMETERS_MAX: usize = 4;
    let pairs = parameters.split('&').filter_map(|pair| pair.split_once('='));
    for (name, value) in pairs.take(PARAMETERS_MAX) {
        match name {
            "service" => request.service = Some(value.to_owned()),
            "timezone" => request.timezone = Some(value.to_owned()),
            _ => request.options.push((name.to_owned(), value.to_owned())),
        }
    }
}

/// Redaction must keep every record, and mark each record that it changes. The first byte is the
/// number of the format.
fn redaction(input: &[u8]) {
    static PLAIN: LazyLock<Previewer> = LazyLock::new(|| Previewer::new(IngestSettings::default()));
    static REDACTING: LazyLock<Previewer> = LazyLock::new(|| {
        let kinds = ["email", "card", "secret"].map(str::to_owned);
        let patterns = [r"\d{3}-\d\d-\d{4}", r"iban=(\w*)"].map(str::to_owned);
        let mut settings = IngestSettings::default();
        settings.policy.redaction = Redaction::new(&kinds, &["phone".into()], &patterns).unwrap();
        Previewer::new(settings)
    });
    let Some((first, body)) = input.split_first() else { return };
    let Some(format) = BodyFormat::from_number(*first) else { return };
    let Ok(redacted) = REDACTING.preview(request(format, body)) else { return };
    let plain = PLAIN.preview(request(format, body)).unwrap();
    let [before, after] = [&plain.decoded, &redacted.decoded]
        .map(|decoded| every_record(&RecordsView::new(decoded.signal, &decoded.records)));
    same(&before.len(), &after.len(), "the number of records");
    for (before, after) in before.iter().zip(&after) {
        let after = format!("{after:?}");
        if !after.contains("[redacted:") {
            same(&format!("{before:?}"), &after, "a record without a marker");
        }
    }
}

fn redaction_seeds() -> Vec<Vec<u8>> {
    let ours = [
        "time,level,password,message\n2026-06-01T12:00:00Z,INFO,hunter2222,\"with hunter2222\"\n",
        r#"{"service":"bob@example.org","kubernetes":{"labels":{"token":"abcdef12"}},"log":"a"}"#,
        r#"{"msg":"a","list":[{"token":"abc"},4111111111111111],"bob@example.org":1}"#,
    ];
    let lines = secret_lines().chain(ours.map(str::to_owned));
    let lines = lines.map(|line| [&[BodyFormat::TextLogs as u8], line.as_bytes()].concat());
    let spans = [&[BodyFormat::OtlpTracesProtobuf as u8], &workload(Signal::Spans)[0][..]].concat();
    lines.chain([spans]).collect()
}
