// Reads from the tokens of a query what its table does not say: how wide its buckets of time are,
// and which of its columns are counts.

import type { QueryToken } from "../api";
import type { Query } from "../query/described";
import { parseDuration } from "../time/duration";

export interface Buckets {
  /** The width in seconds. */
  step: number;
  /** The columns whose groups add up, and which are zero in a bucket without a row. */
  counts: readonly string[];
}

interface Word {
  kind: QueryToken["kind"];
  text: string;
}

const COUNTING = new Set(["count", "rate"]);
/** The step of a query whose unit is below a millisecond, which no axis shows. */
const STEP_MIN = 0.001;

/** Returns the buckets of the last aggregation over time; null if the query has none. */
export function bucketsOf(query: Query, columns: readonly string[]): Buckets | null {
  const aggregation = stepsOf(query).findLast((words) => words.some(isKeyword("every")));
  if (!aggregation) return null;
  const width = aggregation[aggregation.findIndex(isKeyword("every")) + 1]?.text ?? "";
  const step = Math.max(STEP_MIN, (parseDuration(width) ?? 0) / 1e9);
  const names = new Set(countNames(aggregation).map(plain));
  return { step, counts: columns.filter((column) => names.has(plain(column))) };
}

/** Whether a query ends in its only aggregation, to which `every` can be added. */
export function lacksBuckets(query: Query): boolean {
  if (query.result !== "table" || query.translated !== null) return false;
  const [only, second] = stepsOf(query);
  return !second && only?.[0]?.kind === "function" && !only.some(isKeyword("every"));
}

/** The words of each step that makes a table. What stands in brackets joins the word before it. */
function stepsOf({ tokens, typed, records_end }: Query): Word[][] {
  const steps: Word[][] = [];
  let depth = 0;
  for (const { kind, start, end } of tokens.filter((token) => token.start >= records_end)) {
    const text = typed.slice(start, end);
    const last = steps.at(-1)?.at(-1);
    if (kind === "punctuation" && text === "(") depth += 1;
    if (depth > 0 && last) last.text += text;
    else if (kind === "pipe") steps.push([]);
    else steps.at(-1)?.push({ kind, text });
    if (kind === "punctuation" && text === ")") depth -= 1;
  }
  return steps;
}

/** The names of the calls that count. One within a formula, such as a share, does not. */
function countNames(words: readonly Word[]): string[] {
  return words.flatMap(({ kind, text }, at) => {
    const isCount = kind === "function" && COUNTING.has(plain(text).split("(")[0] ?? "");
    const next = words[at + 1];
    const isInFormula = words[at - 1]?.kind === "operator" || next?.kind === "operator";
    if (!isCount || isInFormula) return [];
    return next && isKeyword("as")(next) ? [words[at + 2]?.text ?? ""] : [text];
  });
}

function isKeyword(keyword: string): (word: Word) => boolean {
  return ({ kind, text }) => kind === "keyword" && text.toLowerCase() === keyword;
}

/** A column is named like its call, but for case, spaces, quotes and empty brackets. */
function plain(name: string): string {
  return name.toLowerCase().replaceAll(/[\s"']|\(\s*\)/g, "");
}
