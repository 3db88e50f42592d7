// Decides which attributes of a record come first, and which take the full width.

import type { Attributes } from "../api";
import { formattedJson } from "../text/json";
import { formattedSql } from "../text/sql";

const STATEMENT = /^db\.(query\.text|statement)$/;
/** In the order of the page. Token counts come first, so that no prompt pushes them away. */
const MODEL_CALL = [
  /^gen_ai\.usage\./,
  /^gen_ai\.system_instructions$/,
  /^gen_ai\.(input\.messages|prompt\.\d+\.content)$/,
  /^gen_ai\.(output\.messages|completion\.\d+\.content)$/,
];
/** Shorter JSON is read faster on one line. */
const JSON_LENGTH_MIN = 40;

/** Returns the keys of the attributes by their section. */
export function keysBySection(attributes: Attributes) {
  const keys = Object.keys(attributes).sort();
  const statement = keys.filter((key) => STATEMENT.test(key));
  const modelCall = MODEL_CALL.flatMap((pattern) =>
    keys.filter((key) => pattern.test(key)).sort(byNumber),
  );
  const first = new Set([...statement, ...modelCall]);
  return { statement, modelCall, others: keys.filter((key) => !first.has(key)) };
}

function byNumber(a: string, b: string): number {
  return a.localeCompare(b, "en", { numeric: true });
}

/** Lays out a value that takes the full width; null for a value that stands beside its key. */
export function unfoldedText(key: string, text: string): string | null {
  const json = text.length < JSON_LENGTH_MIN ? null : formattedJson(text);
  return json ?? (STATEMENT.test(key) ? formattedSql(text) : null);
}
