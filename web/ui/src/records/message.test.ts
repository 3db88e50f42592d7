import { expect, it } from "vitest";
import type { LogOrSpan } from "../api";
import { LOG } from "../api/samples";
import { reasonOf, shortMessage } from "./message";

const log = (body: string, more: Partial<LogOrSpan> = {}): LogOrSpan => ({
  ...LOG,
  body,
  ...more,
});

it("cuts what other columns show, and nothing else", () => {
  const id = "req-1f3a9c1e-77b3-4da6-a3ce-929d0e0e4736";
  const nova = `2020-05-06 12:00:00.123 25746 INFO nova.wsgi.server [${id} 113d - - -] "GET /v2" status: 200`;
  expect(shortMessage(log(nova, { request_ids: [id] }))).toBe('"GET /v2" status: 200');
  expect(shortMessage(log('{"log":"ERROR: \\"a\\" full\\n","stream":"stderr"}'))).toBe('"a" full');
  expect(shortMessage(log("ERROR: disk full"))).toBe("disk full");
  expect(shortMessage(log("charge [a] booked"))).toBe("charge [a] booked");
  expect(shortMessage(log("12 items reserved"))).toBe("12 items reserved");
  expect(shortMessage(log("2020-05-06 12:00:00 "))).toBe("2020-05-06 12:00:00 ");
});

it("cuts the ids of a record also where intake has taken the time and the level", () => {
  const ids = { request_ids: ["req-1f3a"], trace_id: "ee54", span_id: "3d04" };
  expect(shortMessage(log("[req-1f3a 113d - - -] 12 items reserved", ids))).toBe(
    "12 items reserved",
  );
  expect(shortMessage(log("TraceID: ee54 SpanID: 3d04 [get] found", ids))).toBe("[get] found");
  expect(shortMessage(log("16:51:24 INFO u.Users#48 TraceID: ee54 found", ids))).toBe("found");
  expect(shortMessage(log("[req-other] booked", ids))).toBe("[req-other] booked");
  expect(shortMessage(log("user_id=7 signed in", ids))).toBe("user_id=7 signed in");
  expect(shortMessage(log("[req-1f3a]", ids))).toBe("[req-1f3a]");
});

it("says why a span failed", () => {
  const events = [
    {
      timestamp: LOG.timestamp,
      name: "exception",
      attributes: { "exception.message": "declined" },
    },
  ];
  expect(reasonOf({ ...log(""), kind: "span", status: "error", events })).toBe("declined");
  expect(
    reasonOf({ ...log(""), kind: "span", status: "error", status_message: "402", events }),
  ).toBe("402");
  expect(reasonOf(log("fine"))).toBe("");
});
