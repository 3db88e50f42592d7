import { expect, it } from "vitest";
import type { LogOrSpan } from "../api";
import { LOG } from "../api/samples";
import { reasonOf, shortMessage } from "./message";

const log = (body: string, more: Partial<LogOrSpan> = {}): LogOrSpan => ({
  ...LOG,
  body,
  ...more,
});

it("shows a message as the server has shortened it", () => {
  expect(shortMessage(log("ERROR: disk full", { short_body: "disk full" }))).toBe("disk full");
  expect(shortMessage(log("12 items reserved"))).toBe("12 items reserved");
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
