// Decides which attributes of a record come first, and which take the full width.

import type { Attributes } from "../api";
import { formattedJson } from "../text/json";
import { formattedSql } from "../text/sql";
import { valueText } from "../text/value";

const ERROR = /^(exception|err|error|exc_info|stack|stack_?trace|traceback)([._]|$)/i;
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
/** A longer value would wrap many times beside its key. */
const BESIDE_KEY_LENGTH_MAX = 120;

/** Returns the keys of the attributes by their section. */
export function keysBySection(attributes: Attributes) {
  const keys = Object.keys(attributes).sort();
  // The type and the message of an error are read before its stack trace.
  const isLong = (key: string) => Number(isWideText(valueText(attributes[key])));
  const error = keys.filter((key) => ERROR.test(key)).sort((a, b) => isLong(a) - isLong(b));
  const statement = keys.filter((key) => STATEMENT.test(key));
  const modelCall = MODEL_CALL.flatMap((pattern) =>
    keys.filter((key) => pattern.test(key)).sort(byNumber),
  );
  const first = new Set([...error, ...statement, ...modelCall]);
  return { error, statement, modelCall, others: keys.filter((key) => !first.has(key)) };
}

function byNumber(a: string, b: string): number {
  return a.localeCompare(b, "en", { numeric: true });
}

/** Lays out a value that takes the full width; null for a value that stands beside its key. */
export function unfoldedText(key: string, text: string): string | null {
  const json = text.length < JSON_LENGTH_MIN ? null : formattedJson(text);
  if (json !== null) return json;
  if (STATEMENT.test(key)) return formattedSql(text);
  return isWideText(text) ? text : null;
}

function isWideText(text: string): boolean {
  return text.length > BESIDE_KEY_LENGTH_MAX || text.includes("\n");
}
