// Places a log on the time axis of its journey.

import type { LogOrSpan } from "../api";
import { nanosBetween, parseInstant, type Instant } from "../time/instant";

const SECOND_NANOS = 1e9;

/**
 * Returns the nanoseconds from `origin` to a log whose node begins `nodeStart` after `origin`.
 * A time without a fraction, as nginx writes it, means any moment of its second. If the node begins
 * within that second, the log stands at the node's start.
 */
export function timeOfLog(timestamp: string, origin: Instant, nodeStart: number): number {
  const instant = parseInstant(timestamp);
  if (!instant) return nodeStart;
  const time = nanosBetween(instant, origin);
  const isCut = instant.nanos === 0 && time < nodeStart && nodeStart < time + SECOND_NANOS;
  return isCut ? nodeStart : time;
}

export function inTimeOrder(logs: readonly LogOrSpan[]): LogOrSpan[] {
  const timed = logs.map((log) => ({ log, time: parseInstant(log.timestamp) }));
  timed.sort((a, b) => (a.time && b.time ? nanosBetween(a.time, b.time) : 0));
  return timed.map(({ log }) => log);
}
