// Where a list was left: how far it was scrolled, which rows were open. Back returns to it, and a
// new list begins at its top.

import { useCallback, useState } from "react";
import { isReturning } from "./isReturning";

export interface Place {
  offset: number;
  open: ReadonlySet<string>;
  /** The row that the keyboard was on. */
  active: string | null;
}

const PLACES_MAX = 50;
const places = new Map<string, Place>();
const nowhere: Place = { offset: 0, open: new Set(), active: null };

function keep(key: string, place: Place): void {
  places.delete(key);
  places.set(key, place);
  const oldest = places.keys().next().value;
  if (places.size > PLACES_MAX && oldest !== undefined) places.delete(oldest);
}

/** The key of the list that each table has shown last. */
const lastKeys = new Map<string, string>();

/** A list is new if the table has shown another one since, unless the reader has gone back. */
function enter(table: string, key: string): Place {
  if (lastKeys.get(table) !== key && !isReturning()) places.delete(key);
  lastKeys.set(table, key);
  return places.get(key) ?? nowhere;
}

/** The place in a list of a table. The list is known by `key`: its address, most often. */
export function usePlace(table: string, key: string) {
  const [state, setState] = useState(() => ({ key, place: enter(table, key) }));
  if (state.key !== key) setState({ key, place: enter(table, key) });
  const { place } = state;
  const change = useCallback(
    (next: Partial<Place>) => {
      const changed = { ...(places.get(key) ?? nowhere), ...next };
      keep(key, changed);
      // Scrolling alone draws nothing.
      if (next.open !== undefined || next.active !== undefined) setState({ key, place: changed });
    },
    [key],
  );
  const toggle = useCallback(
    (row: string) => {
      const open = new Set(places.get(key)?.open);
      if (!open.delete(row)) open.add(row);
      change({ open, active: row });
    },
    [key, change],
  );
  return { place, change, toggle };
}
