import { expect, it } from "vitest";
import { patternQuery } from "./pattern";

it("finds the records of a pattern by the texts between what varies", () => {
  expect(patternQuery("order <num> failed: tax region missing: <*>")).toBe(
    'body:"order" body:"failed: tax region missing:"',
  );
  expect(patternQuery("<*>")).toBe("");
});
