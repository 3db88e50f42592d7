import { expect, it } from "vitest";
import type { LogOrSpan } from "../api";
import { LOG } from "../api/samples";
import { ITEMS_MAX, LiveBuffer } from "./buffer";

const record = (n: number): LogOrSpan => ({
  ...LOG,
  record_id: String(n),
  timestamp: new Date(n * 1000).toISOString(),
  body: `line ${n}`,
});
const records = (from: number, until: number) =>
  Array.from({ length: until - from }, (_, i) => record(from + i));
const keys = (buffer: LiveBuffer) => buffer.items.map((item) => item.key);

it("appends the newest below, each once", () => {
  const buffer = new LiveBuffer();
  buffer.add(record(1), record(2));
  buffer.add(record(2), record(3));
  expect(keys(buffer)).toEqual(["log1", "log2", "log3"]);
});

it("drops the oldest beyond its size, but nothing above a reader", () => {
  const buffer = new LiveBuffer();
  buffer.add(...records(0, ITEMS_MAX));
  buffer.held = true;
  buffer.add(...records(ITEMS_MAX, ITEMS_MAX + 10));
  expect(buffer.items).toHaveLength(ITEMS_MAX + 10);
  buffer.held = false;
  buffer.add(record(ITEMS_MAX + 10));
  expect(buffer.items).toHaveLength(ITEMS_MAX);
  expect([keys(buffer)[0], buffer.dropped]).toEqual(["log11", 11]);
});

it("keeps markers between the records that a filter leaves", () => {
  const buffer = new LiveBuffer();
  buffer.add(...records(1, 5));
  const key = buffer.mark(new Date(2_500).toISOString());
  buffer.rename(key, "pressed Buy");
  buffer.replace([record(1), record(4)]);
  expect(keys(buffer)).toEqual(["log1", key, "log4"]);
  buffer.add(record(2));
  expect(keys(buffer).at(-1)).toBe("log2");
});

it("filters what was not read yet, too", () => {
  const buffer = new LiveBuffer();
  buffer.add(record(1), record(2));
  buffer.replace([record(1)]);
  expect(keys(buffer)).toEqual(["log1"]);
});

it("keeps each row of an expanded record once", () => {
  const buffer = new LiveBuffer();
  buffer.add(...["a", "b", "a"].map((tags) => ({ ...record(1), attributes: { tags } })));
  expect(buffer.records.map(({ attributes }) => attributes["tags"])).toEqual(["a", "b"]);
});
