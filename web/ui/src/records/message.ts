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
const LOGGER = /^[A-Za-z_][\w-]*(?:\.[\w$-]+)+:?[ \t]+/;
const BRACKETS = /^\[([^\]]*)\][ \t]*/;

/**
 * The length of the time, level, process, logger and ids that stand before the text of a log line.
 */
export function prefixLength(record: LogOrSpan): number {
  const text = messageOf(record);
  if (record.kind !== "log" || !(TIME.test(text) || LEVEL.test(text))) return 0;
  const ids = [record.trace_id, record.span_id, ...(record.request_ids ?? [])].filter(
    (id) => id !== undefined,
  );
  let rest = text;
  for (;;) {
    const brackets = BRACKETS.exec(rest);
    const known = brackets && ids.some((id) => brackets[1]?.includes(id));
    const part = known
      ? brackets
      : [TIME, LEVEL, NUMBER, LOGGER].map((form) => form.exec(rest)).find(Boolean);
    if (!part || part[0].length === rest.length) return text.length - rest.length;
    rest = rest.slice(part[0].length);
  }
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

/** A field of a record as text, by the name that a query uses. */
export function fieldOf(record: LogOrSpan, name: string): string {
  const own: Record<string, string | undefined> = {
    service: record.service,
    level: record.severity,
    name: record.name,
    status: record.status,
    trace: record.trace_id,
    span: record.span_id,
    request: record.request_ids?.[0],
    kind: record.span_kind ?? record.kind,
  };
  if (name in own) return own[name] ?? "";
  const plain = name.replace(/^(attr|resource)\./, "");
  const alias = ALIASES[plain] ?? plain;
  return valueText(
    record.attributes?.[plain] ??
      record.resource?.[plain] ??
      record.attributes?.[alias] ??
      record.resource?.[alias],
  );
}

/** A field that a step of the query made, as text. */
export function madeField(record: LogOrSpan, name: string): string {
  return valueText(record.attributes?.[name] ?? undefined);
}

const ALIASES: Record<string, string> = {
  env: "deployment.environment.name",
  host: "host.name",
  version: "service.version",
  instance: "service.instance.id",
  pod: "k8s.pod.name",
};
