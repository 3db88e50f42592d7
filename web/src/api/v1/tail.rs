//! Implements `GET /api/v1/tail`: new records as server-sent events.

use std::convert::Infallible;

use axum::http::{HeaderMap, HeaderName, HeaderValue, header};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use futures::{Stream, StreamExt};
use needle_api::record::Record;
use needle_query::{RowMaker, TailCursor, TailEvent};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::parameters::{CurrentTenant, Parameters, boolean, non_empty, number};
use crate::error::{ApiError, ErrorBody};
use crate::state::Web;

/// The header with which a browser resumes after a lost connection.
const LAST_EVENT_ID: &str = "last-event-id";

/// Parameters of a tail.
#[derive(Clone, Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct TailParameters {
    /// The query. An empty one and `*` match everything.
    q: Option<String>,
    /// The `id:` of the last received event, to resume after it. The header `Last-Event-ID` has
    /// priority. By default, the tail starts at the present.
    cursor: Option<String>,
    /// Number of older matches to send first; 0 by default.
    #[param(value_type = Option<usize>)]
    backfill: Option<String>,
    /// Whether each record and each span event gets its `row`; `false` by default.
    #[param(value_type = Option<bool>)]
    rows: Option<String>,
}

/// Data of a `gap` event: some records were skipped, because the client was too slow or resumed too
/// late, or because they could not be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct TailGap {
    /// Number of skipped records, matching or not; 0 if the backfill lacks some, because they could
    /// not be searched or are too large.
    skipped: u64,
}

/// A server-sent event: its fields `event` and `data`. The data is JSON.
#[derive(ToSchema)]
#[serde(tag = "event", content = "data", rename_all = "lowercase")]
#[schema(as = TailEvent)]
#[expect(dead_code, reason = "describes the events; `event` writes them")]
enum SentEvent {
    /// A matching record.
    Record(Box<Record>),
    /// Records were skipped.
    Gap(TailGap),
    /// The tail is alive.
    Heartbeat(Heartbeat),
}

/// Data of a `heartbeat` event.
#[derive(ToSchema)]
struct Heartbeat {}

/// Streams new matching records as server-sent events.
#[utoipa::path(
    get,
    path = "/api/v1/tail",
    tag = "records",
    params(TailParameters, ("last-event-id" = Option<String>, Header, description = "`id:` of the \
        last received event")),
    responses(
        (status = 200, description = "Events; `id:` is the cursor after each", body = SentEvent,
            content_type = "text/event-stream"),
        (status = 400, description = "Bad query or parameter", body = ErrorBody)
    )
)]
pub(crate) async fn tail(
    web: Web,
    CurrentTenant(tenant): CurrentTenant,
    headers: HeaderMap,
    Parameters(parameters): Parameters<TailParameters>,
) -> Result<Response, ApiError> {
    let cursor = cursor(&headers, parameters.cursor)?;
    let backfill =
        number("backfill", parameters.backfill, web.settings().tail_backfill_max)?.unwrap_or(0);
    let heartbeat = web.settings().tail_heartbeat();
    let query = web.parse("tail", parameters.q.as_deref()).await?;
    let rows = boolean("rows", parameters.rows, false)?.then(|| RowMaker::of(&query));
    let events = web.engine().tail(&tenant, query, cursor, backfill, heartbeat).await?;
    // The guard lives as long as the stream, so that the gauge decreases when the client
    // disconnects.
    let guard = web.metrics().tail_begins();
    let events = events.map(move |tailed| {
        let _ = &guard;
        Ok(event(tailed, rows.as_ref()))
    });
    let events = events.take_until(web.closing().clone().cancelled_owned());
    Ok(sent(events, heartbeat))
}

/// Headers that make proxies forward each event immediately. nginx buffers responses unless they
/// have the first header (ngx_http_proxy_module, `proxy_buffering`). Proxies that compress delay
/// events unless there is the second.
const FOR_PROXIES: [(HeaderName, HeaderValue); 2] = [
    (HeaderName::from_static("x-accel-buffering"), HeaderValue::from_static("no")),
    (header::CACHE_CONTROL, HeaderValue::from_static("no-cache, no-transform")),
];

fn sent(
    events: impl Stream<Item = Result<Event, Infallible>> + Send + 'static,
    heartbeat: std::time::Duration,
) -> Response {
    // The heartbeats of the engine contain a cursor. These have none, and are only sent while the
    // engine is late because it is reading.
    let alive = KeepAlive::new()
        .interval(heartbeat.saturating_mul(2))
        .event(Event::default().event("heartbeat").data("{}"));
    (FOR_PROXIES, Sse::new(events).keep_alive(alive)).into_response()
}

fn event(tailed: TailEvent, rows: Option<&RowMaker>) -> Event {
    let event = |name, cursor: TailCursor, data: &str| {
        Event::default().event(name).id(cursor.to_string()).data(data)
    };
    match tailed {
        // A row depends on the query, so only tails without rows share the JSON of a record.
        TailEvent::Record { record, cursor } => match rows {
            Some(rows) => event("record", cursor, &json(&rows.record(record.record().clone()))),
            None => event("record", cursor, record.shown(|it| json(&Record::from(it.clone())))),
        },
        TailEvent::Gap { skipped, cursor } => {
            event("gap", cursor.into(), &json(&TailGap { skipped }))
        }
        TailEvent::Heartbeat { cursor } => event("heartbeat", cursor.into(), "{}"),
    }
}

fn json(data: &impl Serialize) -> String {
    serde_json::to_string(data).expect("wire types are always JSON")
}

/// The cursor to resume from. A browser that reconnects sends the original URL again, so the header
/// with its last event has priority.
fn cursor(headers: &HeaderMap, parameter: Option<String>) -> Result<Option<TailCursor>, ApiError> {
    let seen = headers
        .get(LAST_EVENT_ID)
        .map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned());
    let (name, text) = match non_empty(seen) {
        Some(text) => (LAST_EVENT_ID, Some(text)),
        None => ("cursor", non_empty(parameter)),
    };
    let Some(value) = text else { return Ok(None) };
    match value.parse() {
        Ok(cursor) => Ok(Some(cursor)),
        Err(_) => Err(ApiError::Parameter {
            name,
            value,
            hint: "give the `id:` of an event, or leave it out to begin now".to_owned(),
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::stream;
    use http_body_util::BodyExt;
    use needle_query::model::{self, RecordId};
    use std::sync::Arc;

    async fn text(events: Vec<TailEvent>) -> String {
        let response = sent(
            stream::iter(events).map(|tailed| Ok(event(tailed, None))),
            std::time::Duration::from_secs(60),
        );
        assert_eq!(response.headers()["content-type"], "text/event-stream");
        assert_eq!(response.headers()["x-accel-buffering"], "no");
        assert_eq!(response.headers()["cache-control"], "no-cache, no-transform");
        String::from_utf8(response.into_body().collect().await.unwrap().to_bytes().to_vec())
            .unwrap()
    }

    #[tokio::test]
    async fn events_have_a_name_a_cursor_and_data() {
        let gap = TailEvent::Gap { skipped: 12, cursor: RecordId(8) };
        let heartbeat = TailEvent::Heartbeat { cursor: RecordId(9) };
        assert_eq!(
            text(vec![gap, heartbeat]).await,
            "event: gap\nid: 8\ndata: {\"skipped\":12}\n\nevent: heartbeat\nid: 9\ndata: {}\n\n"
        );
    }

    #[tokio::test]
    async fn a_record_is_on_one_line_even_if_it_contains_line_breaks() {
        let log = model::Log {
            body: Some(model::Value::String("a\n\nevent: fake\r\nb".to_owned())),
            ..model::Log::default()
        };
        let record = Arc::new(model::Record::Log(log).into());
        let text =
            text(vec![TailEvent::Record { record, cursor: RecordId(u64::MAX).into() }]).await;
        let lines: Vec<&str> = text.trim_end().lines().collect();
        assert_eq!(lines[..2], ["event: record", "id: 18446744073709551615"]);
        let record: serde_json::Value =
            serde_json::from_str(lines[2].strip_prefix("data: ").unwrap()).unwrap();
        assert_eq!(record["body"], "a\n\nevent: fake\r\nb");
        assert_eq!(lines.len(), 3);
    }

    #[tokio::test]
    async fn a_silent_tail_sends_heartbeats() {
        let beating = sent(
            stream::pending::<Result<Event, Infallible>>(),
            std::time::Duration::from_millis(1),
        );
        let frame = beating.into_body().frame().await.unwrap().unwrap().into_data().unwrap();
        assert_eq!(frame, "event: heartbeat\ndata: {}\n\n");
    }

    #[test]
    fn the_last_event_id_has_priority_over_the_url() {
        let mut headers = HeaderMap::new();
        assert_eq!(cursor(&headers, None).unwrap(), None);
        assert_eq!(cursor(&headers, Some("5".to_owned())).unwrap(), Some(RecordId(5).into()));
        headers.insert(LAST_EVENT_ID, HeaderValue::from_static("7"));
        assert_eq!(cursor(&headers, Some("5".to_owned())).unwrap(), Some(RecordId(7).into()));
        headers.insert(LAST_EVENT_ID, HeaderValue::from_static("seven"));
        let error = cursor(&headers, None).expect_err("no cursor").to_string();
        assert!(error.starts_with("last-event-id is \"seven\""), "{error}");
    }
}
