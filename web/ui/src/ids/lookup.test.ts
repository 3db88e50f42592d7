import { expect, it, vi } from "vitest";
import { meantId } from "./lookup";

const answer = vi.hoisted(() => ({ ids: [] as object[], tokens: [] as object[] }));

vi.mock("../api", () => ({
  idsInQuery: async () => answer,
  idsByPrefix: async () => ({ ids: [], more: false }),
  count: async () => ({ count: 2 }),
}));

const id = (text: string, certain: boolean, carried: boolean) => ({ id: text, certain, carried });
const choice = (text: string) => ({ id: text, about: "2 records" });

it.each([
  ["a word that records carry", ["word"], [id("walnut", false, true)], { open: "walnut" }],
  ["the same among words", ["word", "word"], [id("walnut", false, true)], null],
  ["an id in a condition", ["field", "operator", "value"], [id("a", true, true)], null],
  ["an unknown id", ["word"], [id("a", true, false)], { open: "a" }],
  ["a mail", ["word", "word"], [id("a", true, false), id("b", true, true)], { open: "b" }],
  [
    "two ids",
    ["word", "word"],
    [id("a", true, true), id("b", true, true)],
    { choose: [choice("a"), choice("b")], more: false },
  ],
])("follows the server for %s", async (_name, kinds, ids, meant) => {
  Object.assign(answer, { ids, tokens: kinds.map((kind) => ({ kind })) });
  expect(await meantId("text", {})).toEqual(meant);
});
