// What a row says of a record: the message without what other columns already show, and the reason
// of an error.

import type { LogOrSpan } from "../api";
import { levelOf } from "../level";
import { messageOf, valueText } from "../text/value";

/** The id that opens the record's journey. */
export function journeyIdOf(record: LogOrSpan): string | undefined {
  return record.trace_id ?? record.request_ids?.[0];
}

const TIME =
  /^\[?(?:\d{4}[-/]\d\d[-/]\d\d[T ]\d\d:\d\d:\d\d\S*|[A-Z][a-z]{2} +\d+ \d\d:\d\d:\d\d|\d\d:\d\d:\d\d\S*)\]?[ \t]+/;
const LEVEL =
  /^\[?(?:TRACE|DEBUG|INFO|NOTICE|WARN(?:ING)?|ERROR|CRITICAL|CRIT|FATAL|SEVERE)\]?:?[ \t]+/i;
const NUMBER = /^\[?\d+\]?[ \t]+/;
const LOGGER = /^[A-Za-z_][\w-]*(?:\.[\w$-]+)+(?:#\d+)?:?[ \t]+/;
const BRACKETS = /^\[([^\]]*)\][ \t]*/;
const LABELLED = /^[A-Za-z_.-]*id[:=] ?([\w-]+),?[ \t]+/i;

/** A record of Docker's `json-file` driver. The body of an OTLP log is stored as it was sent. */
const DOCKER = /^\{"log":("(?:[^"\\]|\\.)*")/;

function unwrapped(text: string): string {
  const line = DOCKER.exec(text)?.[1];
  try {
    return line ? (JSON.parse(line) as string).trimEnd() : text;
  } catch {
    return text;
  }
}

/** A message without the time, level, process, logger and ids that stand before it. */
export function shortMessage(record: LogOrSpan): string {
  if (record.kind !== "log") return messageOf(record);
  const text = unwrapped(messageOf(record));
  const ids = [record.trace_id, record.span_id, ...record.request_ids].filter(
    (id) => id !== undefined,
  );
  // Without a time or a level before them, a number and a dotted name are part of the text.
  const forms = TIME.test(text) || LEVEL.test(text) ? [TIME, LEVEL, NUMBER, LOGGER] : [];
  let rest = text;
  for (;;) {
    const part = ownIds(rest, ids) ?? forms.map((form) => form.exec(rest)?.[0]).find(Boolean);
    if (!part || part.length === rest.length) return rest;
    rest = rest.slice(part.length);
  }
}

/** `[req-1 user]` or `TraceID: 4bf9` at the beginning of a text, if it has one of these ids. */
function ownIds(text: string, ids: readonly string[]): string | undefined {
  const [part, inner = ""] = BRACKETS.exec(text) ?? LABELLED.exec(text) ?? [];
  return ids.some((id) => inner.includes(id)) ? part : undefined;
}

/** Why a record is an error, where its message does not say so. */
export function reasonOf(record: LogOrSpan): string {
  if (record.status_message) return record.status_message;
  if (levelOf(record) !== "error") return "";
  const exception = record.events?.find(
    (event) => event.attributes?.["exception.message"] !== undefined,
  );
  return valueText(
    exception?.attributes?.["exception.message"] ?? record.attributes?.["exception.message"],
  );
}

/** A field that the server was asked for by its name, as text. */
export function fieldOf({ fields }: Pick<LogOrSpan, "fields">, name: string): string {
  return fields && Object.hasOwn(fields, name) ? valueText(fields[name] ?? undefined) : "";
}

/** A field that a step of the query made, as text. */
export function madeField(record: LogOrSpan, name: string): string {
  return valueText(record.attributes?.[name] ?? undefined);
}
