//! Tests that the browser UI shows hostile texts as text.

use prost::Message as _;

use super::corpus::bare_texts;
use super::{BATCH, ids_of_some, send, stocked};
use crate::harness::Server;
use crate::otlp::{self, MS, text_attribute};
use crate::ui::run_script;

/// Longer texts are tested in single records only.
const TEXT_BYTES_MAX: usize = 2_000;

#[test]
#[cfg_attr(not(feature = "ui"), ignore = "built without the UI")]
fn a_browser_shows_hostile_texts_as_text() {
    check(&bare_texts());
}

#[test]
#[cfg(feature = "ui")]
#[ignore = "needs soak"]
fn a_browser_shows_hostile_texts_in_each_context_as_text() {
    check(&super::corpus());
}

/// Stores the texts, and opens each page that shows them.
fn check(texts: &[String]) {
    let server = stocked(texts);
    let others = ids_of_some(&server)[..2].join(",");
    let whole = journey_of_all(&server, texts);
    run_script(
        "hostile",
        &[("NEEDLE_URL", &server.url()), ("NEEDLE_JOURNEY", &whole), ("NEEDLE_JOURNEYS", &others)],
    );
}

/// Sends a journey with all the texts, in services, spans, logs and attributes. Returns its id.
fn journey_of_all(server: &Server, texts: &[String]) -> String {
    let trace = otlp::unique(16);
    let start = otlp::now() - 30_000 * MS;
    let root = otlp::span(&trace, "root", start, start + 20_000 * MS);
    let mut spans = vec![otlp::spans_of("front", vec![root.clone()])];
    let mut logs = Vec::new();
    for (number, text) in texts.iter().enumerate().filter(|(_, text)| text.len() < TEXT_BYTES_MAX) {
        let begin = start + (1 + number as u64) * 10 * MS;
        let mut span = otlp::child_of(&root, text, begin, begin + 5 * MS);
        span.attributes = vec![
            text_attribute(text, text),
            text_attribute("http.url", text),
            text_attribute("value", text),
        ];
        span.status = otlp::failed(text);
        logs.push(otlp::logs_of(text, vec![otlp::log_in(&span, text, begin + MS)]));
        spans.push(otlp::spans_of(text, vec![span]));
    }
    for spans in spans.chunks(BATCH) {
        send(server, "/v1/traces", &otlp::traces(spans.to_vec()).encode_to_vec());
    }
    for logs in logs.chunks(BATCH) {
        send(server, "/v1/logs", &otlp::logs(logs.to_vec()).encode_to_vec());
    }
    otlp::hex(&trace)
}
