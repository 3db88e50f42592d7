import { expect, test } from "vitest";
import { fitted } from "./fit";

const HOUR = { start: "2026-03-01T10:00:00.000Z", end: "2026-03-01T11:00:00.000Z" };

test("a range that is mostly before the first record starts at its minute", () => {
  const times = fitted(HOUR, "2026-03-01T10:52:30.123456789Z");
  expect(times).toEqual({ ...HOUR, start: "2026-03-01T10:52:00.000Z" });
});

test("other ranges stay", () => {
  for (const first of [
    "2026-02-01T00:00:00Z",
    "2026-03-01T10:20:00Z",
    "2026-03-01T11:05:00Z",
    null,
  ])
    expect(fitted(HOUR, first)).toBe(HOUR);
  expect(fitted({}, "2026-03-01T10:52:30Z")).toEqual({});
});
