// Turns the events of a span into logs, so that a journey lists and finds both alike.

import type { JourneyNode, LogOrSpan, SpanEvent } from "../api";
import { levelOf, levelOfText, type Level } from "../level";
import { valueText } from "../text/value";

/** The key of an event's span, which stands for it in links. A copy as JSON leaves a symbol out. */
const SPAN = Symbol("span");
type EventLog = LogOrSpan & { [SPAN]: LogOrSpan };

const LEVEL_KEYS = ["level", "severity", "log.severity", "log.level"];
/** Those of OpenTelemetry, and then those of OpenTracing. */
const ERROR_KEYS = ["exception.message", "exception.type", "error.object", "error", "message"];

/** Returns the logs of a node, and then the events of its span. */
export function logsAndEvents({ logs = [], span }: JourneyNode): readonly LogOrSpan[] {
  return span?.events?.length ? [...logs, ...eventLogs(span)] : logs;
}

export function eventLogs(span: LogOrSpan): LogOrSpan[] {
  return (span.events ?? []).map((event, index) => logOfEvent(span, event, index));
}

function logOfEvent(span: LogOrSpan, event: SpanEvent, index: number): EventLog {
  const { name, ...others } = event;
  const level = levelOfEvent(event);
  return {
    ...others,
    kind: "log",
    record_id: `${span.record_id}.${index}`,
    body: name || valueText(event.attributes["message"]),
    ...(level !== "none" && { severity: level }),
    service: span.service,
    resource: span.resource,
    scope: span.scope,
    request_ids: span.request_ids,
    ...(span.trace_id && { trace_id: span.trace_id }),
    ...(span.span_id && { span_id: span.span_id }),
    [SPAN]: span,
  };
}

function levelOfEvent({ name, attributes }: SpanEvent): Level {
  const levels = LEVEL_KEYS.map((key) => levelOfText(valueText(attributes[key])));
  const stated = levels.find((level) => level !== "none");
  if (stated) return stated;
  if (name !== "exception" && name !== "error") return "none";
  const isHandled = valueText(attributes["exception.escaped"]) === "false";
  return isHandled ? "warn" : "error";
}

export function isEvent(log: LogOrSpan): log is EventLog {
  return SPAN in log;
}

/** Returns the record that the server has for a row. */
export function storedRecord(log: LogOrSpan): LogOrSpan {
  return isEvent(log) ? log[SPAN] : log;
}

/** Returns what the last error event of a span says; empty if it has none. */
export function errorEventText(span: LogOrSpan): string {
  const isError = (log: LogOrSpan) => ["error", "fatal"].includes(levelOf(log));
  const logs = eventLogs(span);
  const event = logs.findLast(isError) ?? logs.findLast((log) => "error" in log.attributes);
  if (!event) return "";
  const detail = ERROR_KEYS.map((key) => event.attributes[key]).find((one) => one && one !== true);
  return [...new Set([event.body, detail].map(valueText))].filter(Boolean).join(": ");
}

/** Returns the number of the events of these nodes. */
export function eventCount(nodes: readonly JourneyNode[]): number {
  return nodes.reduce((count, { span }) => count + (span?.events?.length ?? 0), 0);
}
