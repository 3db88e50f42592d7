// What a row says of a record: the message without what other columns already show, and the reason
// of an error.

import type { LogOrSpan } from "../api";
import { levelOf } from "../level";
import { messageOf, valueText } from "../text/value";

/** The id that opens the record's journey. */
export function journeyIdOf(record: LogOrSpan): string | undefined {
  return record.trace_id ?? record.request_ids?.[0];
}

/** Returns a span's label, or a message without the time, level, logger and ids before it. */
export function shortMessage(record: LogOrSpan): string {
  return record.label ?? record.short_body ?? messageOf(record);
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
