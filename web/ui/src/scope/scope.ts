// The scope of every page: a query and a time range, as they stand in the address.

import type { Times } from "../api";
import { IS_OF_FILES } from "../api/base";
import { store, stored } from "../session/stored";
import { shiftedPeriod, type Period, type TimeRange } from "../time/range";

export interface ScopeSearch {
  q?: string;
  from?: string;
  to?: string;
  tz?: string;
  /** The interval of refreshes. The router adds it to every link. */
  refresh?: string;
}

export const SCOPE_NAMES = ["q", "from", "to", "tz", "refresh"] as const;

/** In place of a time: since the first record. */
export const ALL_TIME = "all";

const STORAGE_KEY = "needle.range";
// Files are often older than an hour.
const DEFAULT_FROM = IS_OF_FILES ? ALL_TIME : "1h";

/** The range that a page without one begins with: the reader's last relative one, else an hour. */
export function defaultFrom(): string {
  return stored(STORAGE_KEY) ?? DEFAULT_FROM;
}

/** Points in time are for one incident; only relative ranges are kept for the next visit. */
export function rememberRange({ from, to }: TimeRange): void {
  if (to !== "" || !/^\d+[smhdw]$/.test(from)) return;
  store(STORAGE_KEY, from);
}

export function rangeOf({ from, to }: ScopeSearch): TimeRange {
  return { from: from ?? "", to: to ?? "" };
}

/** The time just before, of the same length; null where the range is open. */
export function periodBefore({ start, end }: Times): Period | null {
  return start === undefined || end === undefined ? null : shiftedPeriod({ start, end }, -1);
}
