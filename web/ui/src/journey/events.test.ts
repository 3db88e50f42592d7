import { expect, it } from "vitest";
import type { LogOrSpan } from "../api";
import { LOG, NODE } from "../api/samples";
import { errorEventText, eventLogs, storedRecord } from "./events";
import { errorRows, findRows } from "./find";
import { keyOfMention } from "./mention";
import { buildModel } from "./model";
import { keyOfRow, rowOfKey } from "./rowKey";

const at = (millis: number) => new Date(millis).toISOString();

const SPAN: LogOrSpan = {
  ...LOG,
  kind: "span",
  record_id: "7",
  timestamp: at(0),
  attributes: { "param.driverID": "T7" },
  resource: { "host.name": "node-3" },
  events: [
    { timestamp: at(1), name: "searching", attributes: {} },
    { timestamp: at(9), name: "lookup failed", attributes: { level: "error", error: "timeout" } },
  ],
};
const logs = [{ ...LOG, record_id: "8", timestamp: at(5), body: "between" }];
const node = { ...NODE, start: at(0), duration_ns: 10e6, status: "error", span: SPAN, logs };
const model = buildModel([node], { seconds: 0, nanos: 0 });

it("lists events among the logs, in time order, each with an address", () => {
  expect(model.logs.map((log) => log.body)).toEqual(["searching", "between", "lookup failed"]);
  expect(rowOfKey(model, keyOfRow(model, ~2))).toBe(~2);
  expect(model.logs.map((log) => storedRecord(log).record_id)).toEqual(["7", "8", "7"]);
});

it("keeps the other fields of an event", () => {
  const event = { timestamp: at(1), name: "a", attributes: {}, dropped_attributes_count: 2 };
  expect(eventLogs({ ...SPAN, events: [event] })[0]?.dropped_attributes_count).toBe(2);
});

it.each([
  ["lookup", [~2]],
  ["error=timeout", [~2]],
  ["driverid", [0]],
  ["node-3", [0, ~0, ~2]],
])("finds %s", (text, rows) => {
  expect(findRows(model, text)).toEqual(rows);
});

it("explains a failed span by its error event, and counts both as one error", () => {
  expect(errorEventText(SPAN)).toBe("lookup failed: timeout");
  expect(errorRows(model)).toEqual([0]);
});

it("names the key under which a log mentions an id", () => {
  const attributes = { line: "job of AB-12 done", job: { origin: "AB-12" } };
  expect(keyOfMention({ ...LOG, attributes }, ["ab12"])).toBe("job.origin");
  expect(keyOfMention({ ...LOG, body: "ab12" }, ["ab12"])).toBeNull();
});
