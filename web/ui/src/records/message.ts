// What a row says of a record, as text.

import type { LogOrSpan, Row, SpanEvent } from "../api";
import { messageOf, valueText } from "../text/value";

/** The id that opens the record's journey. */
export function journeyIdOf(record: LogOrSpan): string | undefined {
  return record.trace_id ?? record.request_ids?.[0];
}

/** Returns a span's label, or a message without the time, level, logger and ids before it. */
export function shortMessage(record: LogOrSpan): string {
  return record.label ?? record.short_body ?? messageOf(record);
}

/** Returns the row that the server has made. Without one, a row has only the message. */
export function rowOf(record: LogOrSpan | SpanEvent | Row): Row {
  if ("pairs" in record) return record;
  return (
    record.row ?? { message: ["kind" in record ? shortMessage(record) : record.name], pairs: [] }
  );
}

/** Returns all of a row as one text. `note` follows the message. */
export function lineOf({ message, pairs }: Row, note = ""): string {
  const texts = pairs.map(({ key, value }) => `${key}=${value.join("")}`);
  return [message.join("") + note, ...texts].join(" ");
}

/** The keys of the type and the message of an error. */
const ERROR_KEY = /^(err|error|(err|error|exception)\.(type|kind|message))$/;
const TYPE_KEY = /\.(type|kind)$/;

/** Returns whether a pair is the error of its record. One that has matched is known by its key. */
export function isErrorPair({ kind, key }: Row["pairs"][number]): boolean {
  return kind === "error" || (kind === "match" && ERROR_KEY.test(key));
}

/** Returns the error that the row of a record names, as "type: message". */
export function errorOfRow({ row }: LogOrSpan): string {
  const pairs = row?.pairs.filter(isErrorPair) ?? [];
  const types = pairs.filter(({ key }) => TYPE_KEY.test(key));
  const texts = [...types, ...pairs].map(({ value }) => value.join(""));
  return [...new Set(texts)].join(": ");
}

/** The fields that hold the records and events of a record or of a journey's node. */
const NESTED = new Set(["span", "logs", "events"]);

/** Returns a record or a node as it is stored. Rows are only for lists. */
export function withoutRows(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutRows);
  if (typeof value !== "object" || value === null) return value;
  const fields = Object.entries(value).filter(([key]) => key !== "row");
  return Object.fromEntries(
    fields.map(([key, field]) => [key, NESTED.has(key) ? withoutRows(field) : field]),
  );
}

/** A field that the server was asked for by its name, as text. */
export function fieldOf({ fields }: Pick<LogOrSpan, "fields">, name: string): string {
  return fields && Object.hasOwn(fields, name) ? valueText(fields[name] ?? undefined) : "";
}
