import { expect, test } from "vitest";
import { firingCounts, ruleMatches } from "./lists";

const at = (seconds: number) => new Date(seconds * 1000).toISOString();

test("an alert counts in every part in which it fires", () => {
  const alerts = [
    { fired: at(10), ended: at(20) },
    { fired: at(15), ended: at(21) },
    { fired: at(40), ended: null },
    { fired: null, ended: null },
  ];
  expect(firingCounts(alerts, [0, 40_000], 4)).toEqual([0, 2, 1, 1]);
});

test("a filter needs all of its words, in any case", () => {
  const rule = { name: "Errors", query: "level:error", labels: { severity: "page" } };
  expect(ruleMatches(rule, " errors severity=PAGE")).toBe(true);
  expect(ruleMatches(rule, "errors ticket")).toBe(false);
});
