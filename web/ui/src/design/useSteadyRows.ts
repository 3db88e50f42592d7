// Keeps the rows that somebody reads in their place while a refresh changes the list.

import { useLayoutEffect, useRef, useState } from "react";
import type { Virtualizer } from "@tanstack/react-virtual";

interface Reading<Row> {
  rows: readonly Row[];
  rowKey: (row: Row) => string;
  placeKey: string;
  /** The keys of the rows that must not vanish. */
  needed: () => readonly string[];
}

/** The latest rows, or the earlier ones while the latest lack a row that is being read. */
export function useHeldRows<Row>({ rows, rowKey, placeKey, needed }: Reading<Row>) {
  const shown = useRef({ rows, rowKey, placeKey });
  const [released, release] = useState<readonly Row[] | null>(null);
  const earlier = shown.current;
  if (earlier.rows !== rows) {
    const [had, has] = [new Set(earlier.rows.map(earlier.rowKey)), new Set(rows.map(rowKey))];
    const isHeld =
      earlier.placeKey === placeKey &&
      released !== rows &&
      needed().some((key) => had.has(key) && !has.has(key));
    if (!isHeld) shown.current = { rows, rowKey, placeKey };
  }
  return { ...shown.current, isHeld: shown.current.rows !== rows, release: () => release(rows) };
}

/** The rows that are open or have the focus, and all drawn rows of a list that is scrolled. */
export function keysBeingRead(scroller: HTMLElement | null): string[] {
  const which = scroller?.scrollTop ? "" : ":has(.table-detail, :focus-visible)";
  const items = scroller?.querySelectorAll<HTMLElement>(`.table-item${which}`) ?? [];
  return [...items].map((item) => item.dataset["key"] ?? "");
}

type List = Virtualizer<HTMLDivElement, Element>;

/** Scrolls by the height of the rows that arrive above the first visible one. */
export function useScrollAnchor(list: List, ids: readonly string[], placeKey: string): void {
  const last = useRef({ ids, placeKey, starts: new Map<number, number>() });
  useLayoutEffect(() => {
    const before = last.current;
    const starts = new Map(list.getVirtualItems().map((item) => [item.index, item.start]));
    last.current = { ids, placeKey, starts };
    const scroller = list.scrollElement;
    if (!scroller || scroller.scrollTop === 0 || before.placeKey !== placeKey) return;
    const [index, start] = [...before.starts].find(([, at]) => at >= scroller.scrollTop) ?? [];
    if (index === undefined || start === undefined || ids[index] === before.ids[index]) return;
    const moved = list.measurementsCache[ids.indexOf(before.ids[index] ?? "")];
    if (moved) scroller.scrollTop += moved.start - start;
  });
}
