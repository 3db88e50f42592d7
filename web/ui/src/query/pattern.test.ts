import { expect, it } from "vitest";
import { patternExclusion, patternQuery } from "./pattern";

it("finds the records of a pattern by the texts between what varies", () => {
  expect(patternQuery("order <num> failed: tax region missing: <*>")).toBe(
    'body:"order" body:"failed: tax region missing:"',
  );
  expect(patternQuery("<*>")).toBe("");
});

it("excludes only the records that have all of those texts", () => {
  expect(patternExclusion("job <num> ended")).toBe('-(body:"job" body:"ended")');
  expect(patternExclusion("Slow query")).toBe('-body:"Slow query"');
  expect(patternExclusion("<*>")).toBe("");
});
