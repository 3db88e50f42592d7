//! Sends new lines over a WebSocket.

use std::pin::pin;
use std::time::Duration;

use axum::extract::FromRequestParts as _;
use axum::extract::ws::{Message, WebSocket, WebSocketUpgrade};
use axum::response::IntoResponse as _;
use futures::{SinkExt as _, Stream, StreamExt as _};
use needle_query::model::UnixNanos;
use needle_query::{LabelPlan, TailEvent};
use serde::Serialize;
use serde_json::{Value, json};

use super::parsed;
use super::queries::LINES;
use super::streams::{self, encoding_flags, logs};
use crate::access::AccessEnded;
use crate::api::foreign::{Answer, Call};

/// The lines of one message, at most.
const MESSAGE_LINES_MAX: usize = 100;
/// A client has nothing to say but pongs and its goodbye.
const RECEIVED_BYTES_MAX: usize = 4 << 10;
/// The connection of a client that reads nothing for so long is closed.
const STALL_MAX: Duration = Duration::from_secs(60);

#[derive(Serialize)]
struct Lines {
    #[serde(rename = "encodingFlags", skip_serializing_if = "Vec::is_empty")]
    encoding_flags: Vec<&'static str>,
    streams: Vec<streams::Stream>,
    dropped_entries: Vec<Value>,
}

struct Tail {
    plan: LabelPlan,
    encoding_flags: Vec<&'static str>,
    /// The first lines that were stored already are left out if they are older.
    start_ns: i64,
    began_at: needle_query::model::RecordId,
}

pub(super) async fn tail(mut call: Call) -> Answer {
    // No other route of version 1 reads it (`ParseTailQuery` in Loki's `pkg/loghttp`).
    if call.get("regexp").is_some() {
        return Err(call.invalid("regexp", "it is not supported: write `|~` in `query`"));
    }
    let query = parsed(&call, Some(call.required("query")?)).await?;
    let keys = call.engine.recent_keys(&call.tenant).await?;
    let (query, plan) = call.translate(move || query.lines(&keys)).await?;
    let upgrade = match WebSocketUpgrade::from_request_parts(&mut call.parts, &()).await {
        Ok(upgrade) => {
            upgrade.max_message_size(RECEIVED_BYTES_MAX).max_frame_size(RECEIVED_BYTES_MAX)
        }
        Err(rejection) => return Ok(rejection.into_response()),
    };
    let (web, start_ns) = (&call.web, call.range_ns(1)?.0);
    let backfill = call.limit("limit", LINES)?.min(web.settings().tail_backfill_max);
    let (heartbeat, began_at) =
        (web.settings().tail_heartbeat(), web.engine().next_record_id(&call.tenant).await?);
    let events = web.engine().tail(&call.tenant, query, None, backfill, heartbeat).await?;
    let AccessEnded(ended) = call.parts.extensions.get().cloned().unwrap_or_default();
    let events = events.take_until(ended.cancelled_owned());
    let events = events.take_until(web.closing().clone().cancelled_owned());
    let tail = Tail { plan, encoding_flags: encoding_flags(&call), start_ns, began_at };
    let guard = web.metrics().tail_begins();
    Ok(upgrade.on_upgrade(move |socket| async move {
        tail.send(events, socket).await;
        drop(guard);
    }))
}

impl Tail {
    async fn send(&self, events: impl Stream<Item = TailEvent>, socket: WebSocket) {
        let (mut sink, received) = socket.split();
        let left = received.take_while(|message| std::future::ready(message.is_ok())).count();
        let mut events = pin!(events.ready_chunks(MESSAGE_LINES_MAX).take_until(left));
        while let Some(events) = events.next().await {
            let sent = tokio::time::timeout(STALL_MAX, sink.send(self.message(&events))).await;
            if !matches!(sent, Ok(Ok(()))) {
                return;
            }
        }
        drop(tokio::time::timeout(Duration::from_secs(1), sink.close()).await);
    }

    fn message(&self, events: &[TailEvent]) -> Message {
        let records = events.iter().filter_map(|event| match event {
            TailEvent::Record { record, .. } => Some(record.record()),
            _ => None,
        });
        let logs = logs(records).filter(|log| {
            log.common.record_id >= self.began_at
                || log.common.time.saturating_i64() >= self.start_ns
        });
        let streams = streams::streams(logs, &self.plan, !self.encoding_flags.is_empty());
        let gaps = events.iter().filter(|event| matches!(event, TailEvent::Gap { .. }));
        let dropped_entries = Vec::from_iter(
            gaps.map(|_| json!({"labels": {}, "timestamp": UnixNanos::now().0.to_string()})),
        );
        if streams.is_empty() && dropped_entries.is_empty() {
            return Message::Ping(bytes::Bytes::new());
        }
        let lines = Lines { encoding_flags: self.encoding_flags.clone(), streams, dropped_entries };
        Message::text(serde_json::to_string(&lines).expect("wire types are always JSON"))
    }
}
