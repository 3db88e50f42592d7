// Fills the addresses that the settings give for the value of a field.

import type { FieldLink, LogOrSpan } from "../api";

/** `{start_ms}` and `{end_ms}` lie this far from the record. */
const AROUND_MS = 15 * 60_000;

/** Null unless the result is an address of http or https. */
export function addressOf({ url }: FieldLink, value: string, record: LogOrSpan): string | null {
  // A browser would read these as steps of the path, also if they are encoded.
  if (value === "." || value === "..") return null;
  const millis = Date.parse(record.timestamp);
  const parts = new Map([
    ["{value}", value],
    ["{service}", record.service],
    ["{time}", record.timestamp],
    ["{start_ms}", String(millis - AROUND_MS)],
    ["{end_ms}", String(millis + AROUND_MS)],
  ]);
  try {
    const filled = url.replaceAll(/\{\w+\}/g, (name) => {
      const part = parts.get(name);
      return part === undefined ? name : encodeURIComponent(part);
    });
    const { protocol, href } = new URL(filled);
    return protocol === "http:" || protocol === "https:" ? href : null;
  } catch {
    // The value has half a surrogate pair, or it does not fit its place in the address.
    return null;
  }
}
