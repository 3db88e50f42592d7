import { expect, it } from "vitest";
import type { LogOrSpan, Row } from "../api";
import { LOG } from "../api/samples";
import { errorOfRow, shortMessage, withoutRows } from "./message";

const log = (body: string, more: Partial<LogOrSpan> = {}): LogOrSpan => ({
  ...LOG,
  body,
  ...more,
});

it("shows a message as the server has shortened it", () => {
  expect(shortMessage(log("ERROR: disk full", { short_body: "disk full" }))).toBe("disk full");
  expect(shortMessage(log("12 items reserved"))).toBe("12 items reserved");
});

it("copies a record without its rows, and with an attribute of that name", () => {
  const row = { message: ["a"], pairs: [] };
  const event = { timestamp: LOG.timestamp, name: "retry", attributes: { row: 7 } };
  const stored = log("a", { attributes: { row: 1 }, events: [event] });
  const listed = { ...stored, row, events: [{ ...event, row }] };
  expect(withoutRows({ span: listed, logs: [listed] })).toEqual({ span: stored, logs: [stored] });
});

it("names the whole error, also if a part of it has matched", () => {
  const pairs: Row["pairs"] = [
    { key: "err.message", value: ["no answer: ", "ETIMEDOUT", ""], kind: "match" },
    { key: "err.type", value: ["GatewayError"], kind: "error" },
    { key: "user", value: ["ada"], kind: "field" },
  ];
  const record = log("failed", { row: { message: ["failed"], pairs } });
  expect(errorOfRow(record)).toBe("GatewayError: no answer: ETIMEDOUT");
});
