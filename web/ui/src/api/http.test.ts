import { expect, it } from "vitest";
import { errorOf, parseJson } from "./http";
import { jsonText, valueText } from "../text/value";

it("keeps integers of senders that a number cannot hold", () => {
  const long = "9007199254740993";
  const parsed = parseJson(
    `{"attributes":{"at_ns":${long},"n":1.5,"s":"x,${long}"},"body": -${long},"rows":[[1, ${long}]]}`,
  );
  expect(parsed).toEqual({
    attributes: { at_ns: BigInt(long), n: 1.5, s: `x,${long}` },
    body: -BigInt(long),
    rows: [[1, BigInt(long)]],
  });
  expect(valueText(BigInt(long))).toBe(long);
});

it("gives durations of any length as numbers", () => {
  const parsed = parseJson(
    '{"duration_ns":268150000000000000,"columns":{"self_time_ns":[1,268150000000000000]}}',
  );
  expect(parsed).toEqual({ duration_ns: 2.6815e17, columns: { self_time_ns: [1, 2.6815e17] } });
});

it("writes long integers back", () => {
  expect(jsonText({ id: 9007199254740993n })).toMatch(/9007199254740993/);
});

it("tells a proxy that can't reach needle from a query that took too long", () => {
  expect(errorOf(504, "<html>Gateway Timeout</html>").unreachable).toBe(true);
  const late = errorOf(504, '{"error":{"message":"timed out"}}');
  expect([late.unreachable, late.message]).toEqual([false, "timed out"]);
});
