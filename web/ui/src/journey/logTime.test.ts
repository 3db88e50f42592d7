import { expect, it } from "vitest";
import { timeOfLog } from "./logTime";

const ORIGIN = { seconds: 10, nanos: 725e6 };

it.each([
  ["moves a whole second to the start of its node", "10.000", 0],
  ["keeps a time with a fraction", "10.700", -25e6],
  ["keeps an earlier second", "09.000", -1_725e6],
  ["keeps a later second", "11.000", 275e6],
])("%s", (_, seconds, expected) => {
  expect(timeOfLog(`1970-01-01T00:00:${seconds}Z`, ORIGIN, 0)).toBe(expected);
});
