import { expect, test } from "vitest";
import { draftOf, ruleOf } from "./draft";

const empty = draftOf({ name: "a" });

test("editing loses no key", () => {
  const rule = {
    name: " errors ",
    query: "level:error\n| count()",
    why: true,
    window: "10m",
    every: "1m",
    for: "2m",
    delay: "5s",
    tenant: "shop",
    limit: 7,
    labels: { severity: "page", service: "" },
    annotations: { runbook: "one\ntwo " },
  };
  expect(ruleOf(draftOf(rule))).toEqual(rule);
});

test("empty fields are left to the defaults of the server", () => {
  expect(ruleOf({ ...empty, window: " ", labels: [["", ""]] })).toEqual({
    name: "a",
    query: "",
    why: false,
    labels: {},
    annotations: {},
  });
});

test("what JSON would drop is refused", () => {
  expect(() => ruleOf({ ...empty, limit: "many" })).toThrow("whole number");
  const labels = [
    ["a", "1"],
    ["a ", "2"],
  ] as const;
  expect(() => ruleOf({ ...empty, labels })).toThrow('two labels are named "a"');
});
