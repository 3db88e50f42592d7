import { expect, it } from "vitest";
import type { QueryToken } from "../api";
import { undescribed, type Query } from "../query/described";
import { bucketsOf, lacksBuckets } from "./buckets";

const KINDS: [RegExp, QueryToken["kind"]][] = [
  [/^\|$/, "pipe"],
  [/^[(),]$/, "punctuation"],
  [/^[*/]$/, "operator"],
  [/^(as|by|every|where|fill)$/, "keyword"],
  [/^(count|rate|p95|max)$/, "function"],
  [/^(sort|top)$/, "step"],
  [/^\d/, "value"],
];

/** A query of steps, as the server describes it. */
function described(text: string): Query {
  const tokens = [...text.matchAll(/[\w.]+|\S/g)].map(({ 0: word, index }) => ({
    start: index,
    end: index + word.length,
    kind: KINDS.find(([pattern]) => pattern.test(word))?.[1] ?? "field",
  }));
  return { ...undescribed(text), tokens, result: "table", records_end: 0 };
}

it.each([
  ["| count() every 1m", ["count"], 60, ["count"]],
  ["| rate(), p95(duration) by a every 1h fill", ["rate", "p95(duration)"], 3600, ["rate"]],
  ["| count(where b) as n, p95(a) as slow every 1.5s", ["n", "slow"], 1.5, ["n"]],
  ["| count(where b) every 1d | sort a", ["count(where b)"], 86_400, ["count(where b)"]],
  ["| count(where b) / count() as share every 1m", ["share"], 60, []],
  ["| count() by a every 1m | max(count) every 5m", ["max(count)"], 300, []],
])("reads the step and the counts of %s", (text, columns, step, counts) => {
  expect(bucketsOf(described(text), columns)).toEqual({ step, counts });
});

it("finds no buckets without every", () => {
  expect(bucketsOf(described("| count() by a"), ["a", "count"])).toBeNull();
});

it.each([
  ["| count() by a", true],
  ["| count() every 1m", false],
  ["| count() by a | sort a", false],
  ["| top 5 a", false],
])("tells whether every can be added to %s", (text, expected) => {
  expect(lacksBuckets(described(text))).toBe(expected);
});
