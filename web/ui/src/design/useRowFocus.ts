// Makes the rows of a table one stop for the Tab key. Arrows, j and k move from row to row; the
// arrows to the sides and x fold and unfold. Enter is the row's own link.

import { useLayoutEffect, type KeyboardEvent, type RefObject } from "react";
import { useHotkeys } from "../keys/hotkeys";
import type { Place } from "./place";

interface Rows {
  scroller: RefObject<HTMLElement | null>;
  ids: readonly string[];
  place: Place;
  /** Makes a row the active one, and scrolls to it. */
  show: (index: number, id: string) => void;
  toggle: ((id: string) => void) | undefined;
}

const ROW = ".table-row, .table-row-narrow";

/** Returns the handler of the keys that are pressed within the table. */
export function useRowFocus({ scroller, ids, place, show, toggle }: Rows) {
  const { active, open } = place;
  // Cells bring their own links, so the stops are set on the elements after each drawing.
  useLayoutEffect(() => {
    const rows = [...(scroller.current?.querySelectorAll(ROW) ?? [])];
    const stop = rows.find((row) => row.hasAttribute("data-active")) ?? rows[0];
    for (const row of rows) {
      const stops = row === stop ? controlsOf(row) : [];
      for (const control of row.querySelectorAll<HTMLElement>("a, button"))
        control.tabIndex = stops.includes(control) ? 0 : -1;
    }
  });

  const moveTo = (wanted: number) => {
    const index = Math.min(ids.length - 1, Math.max(0, wanted));
    const id = ids[index];
    if (id === undefined) return;
    show(index, id);
    focusRow(scroller.current, index);
  };
  const step = (by: 1 | -1) => moveTo(ids.indexOf(active ?? "") + by);
  const fold = (isOpen: boolean) => {
    if (active !== null && open.has(active) === isOpen) toggle?.(active);
  };
  useHotkeys({
    j: () => step(1),
    k: () => step(-1),
    x: () => (active === null || !toggle ? false : toggle(active)),
  });
  const keys: Record<string, () => void> = {
    ArrowDown: () => step(1),
    ArrowUp: () => step(-1),
    Home: () => moveTo(0),
    End: () => moveTo(ids.length - 1),
    ...(toggle && { ArrowRight: () => fold(false), ArrowLeft: () => fold(true) }),
  };
  return (event: KeyboardEvent<HTMLElement>) => {
    const act = keys[event.key];
    const isPlain = !event.altKey && !event.ctrlKey && !event.metaKey;
    if (!act || !isPlain || !(event.target instanceof Element) || !event.target.closest(ROW))
      return;
    event.preventDefault();
    act();
  };
}

/** The links and buttons of a row; the one that unfolds it only if there is no other. */
function controlsOf(row: Element): HTMLElement[] {
  const all = [...row.querySelectorAll<HTMLElement>("a, button")];
  const own = all.filter((control) => !control.matches(".table-toggle"));
  return own.length > 0 ? own : all;
}

/** A row far away is drawn a few frames after the scrolling to it. */
const FRAMES_MAX = 10;

function focusRow(scroller: HTMLElement | null, index: number, frames = FRAMES_MAX): void {
  const row = scroller?.querySelector(`[data-index="${index}"] > :is(${ROW})`);
  if (row) controlsOf(row)[0]?.focus({ preventScroll: true });
  else if (frames > 0) requestAnimationFrame(() => focusRow(scroller, index, frames - 1));
}
