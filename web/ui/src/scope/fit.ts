// Fits a time range to a store whose first record is recent.

import type { ResolvedRange } from "../time/range";

const MINUTE_MS = 60_000;

/** Starts a range at the minute of the first record, if more than half of it lies before that. */
export function fitted(times: ResolvedRange, first: string | null | undefined): ResolvedRange {
  if (!first || !times.start || !times.end) return times;
  const start = Math.floor(Date.parse(first) / MINUTE_MS) * MINUTE_MS;
  const end = Date.parse(times.end);
  const middle = (Date.parse(times.start) + end) / 2;
  return start > middle && start < end ? { ...times, start: new Date(start).toISOString() } : times;
}
