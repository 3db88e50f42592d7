import { expect, test } from "vitest";
import { tomlOf } from "./toml";

test("defaults are left out", () => {
  const rule = { name: "causes", query: "", why: true, for: null, tenant: "default", labels: {} };
  expect(tomlOf(rule)).toBe('[[rule]]\nname = "causes"\nwhy = true\n');
});

test("every key is written", () => {
  const times = { window: "5m", every: "1s", for: "1m", delay: "2s" };
  const pairs = { labels: { severity: "page", "a.b": "" }, annotations: { see: "wiki" } };
  expect(tomlOf({ name: "a", query: "b", tenant: "shop", limit: 5, ...times, ...pairs })).toBe(
    `[[rule]]
name = "a"
query = "b"
window = "5m"
every = "1s"
for = "1m"
delay = "2s"
tenant = "shop"
limit = 5
labels = { severity = "page", "a.b" = "" }
annotations = { see = "wiki" }
`,
  );
});

test.each([
  ['say "hi"', String.raw`"say \"hi\""`],
  [String.raw`/\d+\\/`, String.raw`"/\\d+\\\\/"`],
  ["a\n[[rule]]\r\t", String.raw`"a\n[[rule]]\r\t"`],
  ["\u0000\u001B\u007F", String.raw`"\u0000\u001b\u007f"`],
  ["größe 🧵 \uD800", '"größe 🧵 \uFFFD"'],
])("the text %j is escaped", (name, written) => {
  expect(tomlOf({ name })).toBe(`[[rule]]\nname = ${written}\n`);
});
