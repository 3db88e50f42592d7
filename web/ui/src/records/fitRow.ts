// Fits the row of a record into a line, so that it shows why the record matched.
//
// The message, the pairs with a mark and the error always have a place. They are cut together until
// they fit. The other pairs fill what is left.

import type { Row } from "../api";
import {
  columnsOf,
  ELLIPSIS,
  excerpt,
  markedText,
  type MarkedText,
  type Parts,
} from "../text/excerpt";
import { isErrorPair } from "./message";

export interface ShownPair {
  key: Parts;
  value: Parts;
  isError: boolean;
}

export interface FittedRow {
  message: Parts;
  /** What matched, and the error. */
  reasons: ShownPair[];
  others: ShownPair[];
}

interface Pair {
  key: MarkedText;
  value: MarkedText;
  isError: boolean;
}

interface FitOptions {
  /** The width of the line, in characters. */
  room: number;
  /** Further words to mark. */
  words?: readonly string[];
  /** The fields that the list shows as columns. */
  columns?: readonly string[];
}

/** The space before a pair, and its `=`. */
const PAIR_COLUMNS = 2;
/** Most lengths are a multiple of the context, so a fraction of a character counts. */
const CONTEXT_STEP = 1 / 8;
const KEY_LENGTH_MIN = 6;
/** One long value leaves room for the pairs after it. */
const OTHER_VALUE_LENGTH_MAX = 60;
const OTHER_PAIR_COLUMNS_MIN = 6;

export function fitRow(row: Row, { room, words = [], columns = [] }: FitOptions): FittedRow {
  const message = markedText(row.message, words);
  const isColumn = (key: string) => columns.includes(key) || columns.includes(`attr.${key}`);

  // A column shows its key and its value, but no marks.
  const pairs = row.pairs
    .map((pair) => markedPair(pair, words))
    .filter(({ key, value }) => value.marks.length > 0 || !isColumn(key.text));
  const reasons = pairs.filter((pair) => pair.isError || isMarked(pair));

  // Find the most context with which all of these fit.
  const cutTo = (context: number) => ({
    message: excerpt(message, (message.marks.length === 0 ? 8 : 3) * context, context),
    reasons: reasons.map((pair) => cutPair(pair, context)),
  });
  const widthOf = (cut: ReturnType<typeof cutTo>) =>
    cut.reasons.reduce((sum, pair) => sum + columnsOfPair(pair), columnsOf(cut.message));
  const steps = largest(room / CONTEXT_STEP, (step) => widthOf(cutTo(step * CONTEXT_STEP)) <= room);
  const fitted = cutTo(steps * CONTEXT_STEP);

  // The last of the others may reach beyond the line, where the style sheet cuts it.
  const others: ShownPair[] = [];
  let left = room - widthOf(fitted);
  for (const pair of pairs) {
    if (left < OTHER_PAIR_COLUMNS_MIN) break;
    if (pair.isError || isMarked(pair)) continue;
    const key = excerpt(pair.key, OTHER_VALUE_LENGTH_MAX, 0);
    const shown = { key, value: excerpt(pair.value, OTHER_VALUE_LENGTH_MAX, 0), isError: false };
    others.push(shown);
    left -= columnsOfPair(shown);
  }
  return { ...fitted, others };
}

function markedPair(pair: Row["pairs"][number], words: readonly string[]): Pair {
  const { key, value, kind } = pair;
  const matchedByKey = kind === "match" && !value.some((part, i) => i % 2 === 1 && part !== "");
  return {
    key: markedText(matchedByKey ? ["", key] : [key], words),
    value: markedText(value, words),
    isError: isErrorPair(pair),
  };
}

const isMarked = ({ key, value }: Pair) => key.marks.length > 0 || value.marks.length > 0;

function cutPair({ key, value, isError }: Pair, context: number): ShownPair {
  return {
    key: cutKey(key, context),
    value: excerpt(value, value.marks.length === 0 ? 6 * context : 0, context),
    isError,
  };
}

/** Keys differ at their end: `http.request.method`, `http.request.size`. */
function cutKey(key: MarkedText, context: number): Parts {
  const length = KEY_LENGTH_MIN + Math.floor(5 * context);
  if (key.marks.length > 0) return excerpt(key, key.text.length <= length ? length : 0, context);
  return [key.text.length <= length + 1 ? key.text : ELLIPSIS + key.text.slice(-length)];
}

function columnsOfPair({ key, value }: ShownPair): number {
  return PAIR_COLUMNS + columnsOf(key) + columnsOf(value);
}

/** Returns the largest number up to `max` that fits, or 0. */
function largest(max: number, fits: (number: number) => boolean): number {
  if (fits(max)) return max;
  let low = 0;
  let high = max;
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (fits(middle)) low = middle;
    else high = middle;
  }
  return low;
}
