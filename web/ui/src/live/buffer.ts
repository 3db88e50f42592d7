// What a tail has caught, oldest first: records, gaps, and the markers of the reader.

import type { LogOrSpan } from "../api";
import { valueText } from "../text/value";

export type LiveItem =
  | { type: "record"; key: string; record: LogOrSpan }
  | { type: "gap"; key: string; skipped: number; after: string | undefined }
  | { type: "marker"; key: string; time: string; label: string };

export const ITEMS_MAX = 5_000;

// `expand` makes several rows of a record, which differ in an attribute.
const keyOf = ({ kind, record_id, attributes }: LogOrSpan) =>
  `${kind}${record_id}${Object.values(attributes).map(valueText).join(" ")}`;

export class LiveBuffer {
  private list: LiveItem[] = [];
  /** What came since `items` was read last: a copy of the list for each record would be slow. */
  private pending: LiveItem[] = [];
  private readonly keys = new Set<string>();
  private serial = 0;
  /** While the reader holds the list still, nothing is dropped from its top. */
  held = false;
  dropped = 0;

  get items(): readonly LiveItem[] {
    if (this.pending.length === 0) return this.list;
    const all = [...this.list, ...this.pending];
    this.pending = [];
    // A held list may grow to twice its size; then it is the reader who has to choose.
    const room = this.held ? 2 * ITEMS_MAX : ITEMS_MAX;
    const beyond = Math.max(0, all.length - room);
    for (const item of all.slice(0, beyond)) this.keys.delete(item.key);
    this.dropped += beyond;
    this.list = all.slice(beyond);
    return this.list;
  }

  get records(): LogOrSpan[] {
    return this.items.flatMap((item) => (item.type === "record" ? [item.record] : []));
  }

  /** Adds records; those that are known already come again after a reconnection. */
  add(...records: readonly LogOrSpan[]): void {
    for (const record of records) {
      const key = keyOf(record);
      if (this.keys.has(key)) continue;
      this.keys.add(key);
      this.pending.push({ type: "record", key, record });
    }
  }

  gap(skipped: number): void {
    const after = this.records.at(-1)?.timestamp;
    this.pending.push({ type: "gap", key: this.next("gap"), skipped, after });
  }

  /** Answers the key of the marker. */
  mark(time: string): string {
    const key = this.next("marker");
    this.pending.push({ type: "marker", key, time, label: "" });
    return key;
  }

  rename(key: string, label: string): void {
    this.list = this.items.map((item) =>
      item.key === key && item.type === "marker" ? { ...item, label } : item,
    );
  }

  /** Keeps the markers, and these records in place of all others. */
  replace(records: readonly LogOrSpan[]): void {
    const markers = this.items.filter((item) => item.type === "marker");
    const kept = records.map((record): LiveItem => ({
      type: "record",
      key: keyOf(record),
      record,
    }));
    const timeOf = (item: LiveItem) =>
      item.type === "record" ? item.record.timestamp : item.type === "marker" ? item.time : "";
    this.list = [...markers, ...kept].sort((a, b) => Date.parse(timeOf(a)) - Date.parse(timeOf(b)));
    this.keys.clear();
    for (const item of kept) this.keys.add(item.key);
  }

  clear(): void {
    this.list = [];
    this.pending = [];
    this.keys.clear();
    this.dropped = 0;
  }

  private next(kind: string): string {
    this.serial += 1;
    return `${kind}${this.serial}`;
  }
}
