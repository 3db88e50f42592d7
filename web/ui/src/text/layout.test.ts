import { expect, it } from "vitest";
import { formattedJson } from "./json";
import { messagesOf } from "./prompts";
import { formattedSql } from "./sql";

it.each([
  [
    '{"id":12345678901234567890,"a":[1.10,{}]}',
    '{\n  "id": 12345678901234567890,\n  "a": [\n    1.10,\n    {}\n  ]\n}',
  ],
  ['["a\\",{:"]', '[\n  "a\\",{:"\n]'],
  ["[INFO] started", null],
])("lays out %s with its values as sent", (text, expected) => {
  expect(formattedJson(text)).toBe(expected);
});

it.each([
  [
    "SELECT a FROM t LEFT OUTER JOIN u ON x WHERE b",
    "SELECT a\nFROM t\nLEFT OUTER JOIN u ON x\nWHERE b",
  ],
  ["DELETE FROM t WHERE a = ' from b '", "DELETE FROM t\nWHERE a = ' from b '"],
  ["SELECT a\n  FROM t WHERE b", "SELECT a\n  FROM t WHERE b"],
])("begins a line at each clause of %s", (statement, expected) => {
  expect(formattedSql(statement)).toBe(expected);
});

const KEY = "gen_ai.input.messages";

it("reads messages as JSON text, as a structure and in the older form", () => {
  const list = [{ role: "user", parts: [{ type: "text", content: "Hello" }] }];
  const older = { "gen_ai.prompt.0.role": "user", "gen_ai.prompt.0.content": "Hello" };
  const expected = [{ role: "user", text: "Hello" }];
  expect(messagesOf({ [KEY]: list }, KEY)).toEqual(expected);
  expect(messagesOf({ [KEY]: JSON.stringify(list) }, KEY)).toEqual(expected);
  expect(messagesOf(older, "gen_ai.prompt.0.content")).toEqual(expected);
});

it.each(['[{"role":"user","parts":[{"ty', "[null]", '[{"role":1}]'])(
  "finds no messages in %s",
  (text) => {
    expect(messagesOf({ [KEY]: text }, KEY)).toBeNull();
  },
);
