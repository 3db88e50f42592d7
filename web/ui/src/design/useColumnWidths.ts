// The widths that the reader has given to the columns of a table. The browser keeps them.

import { useState } from "react";
import { store, stored } from "../session/stored";

export const COLUMN_PIXELS_MIN = 48;
export const COLUMN_PIXELS_MAX = 1_200;

/** Gives a column a width in pixels. Null restores its own. */
export type Resize = (id: string, pixels: number | null) => void;

export function useColumnWidths(table: string) {
  const [changed, setChanged] = useState<ReadonlyMap<string, number | null>>(new Map());
  const keyOf = (id: string) => `needle.width.${table}.${id}`;

  // A column gives way where the table has no room for its width.
  const trackOf = ({ id, width }: { id: string; width: string }) => {
    const pixels = changed.has(id) ? changed.get(id) : Number(stored(keyOf(id)));
    return pixels ? `minmax(${COLUMN_PIXELS_MIN}px, ${pixels}px)` : width;
  };

  const resize: Resize = (id, wanted) => {
    const pixels = wanted === null ? null : withinLimits(wanted);
    setChanged(new Map(changed).set(id, pixels));
    store(keyOf(id), pixels === null ? null : String(pixels));
  };
  return { trackOf, resize };
}

function withinLimits(pixels: number): number {
  return Math.round(Math.min(COLUMN_PIXELS_MAX, Math.max(COLUMN_PIXELS_MIN, pixels)));
}
