// Finds where a record mentions an id of a journey.

import type { LogOrSpan, Value } from "../api";
import { valueText } from "../text/value";

/** An id is the same in any case, and with or without dashes. */
const plain = (text: string) => text.toLowerCase().replaceAll("-", "");

/** Returns the key under which a log has one of the ids; null if only its message has one. */
export function keyOfMention(log: LogOrSpan, ids: readonly string[]): string | null {
  const wanted = ids.map(plain);
  const found = [...leavesOf(log.attributes), ...leavesOf(log.resource)]
    .map(([key, value]) => ({ key, text: plain(valueText(value)) }))
    .filter(({ text }) => wanted.some((id) => text.includes(id)));
  // The shortest value is the id itself, and a longer one may be the whole line.
  return found.sort((a, b) => a.text.length - b.text.length)[0]?.key ?? null;
}

/** The values of an object and of those within it, each with its path. */
function leavesOf(object: object, prefix = ""): [string, Value][] {
  return Object.entries(object).flatMap(([key, value]: [string, Value]) =>
    typeof value === "object" && value !== null && !Array.isArray(value)
      ? leavesOf(value, `${prefix}${key}.`)
      : [[prefix + key, value] as [string, Value]],
  );
}
