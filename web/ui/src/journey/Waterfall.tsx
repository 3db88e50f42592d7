// The tree: blocks of rows below a scale. The tree as a whole is one stop for the keyboard.

import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "react";
import { FLAG_CRITICAL } from "./model";
import { RowBlock } from "./RowBlock";
import type { RowContext } from "./rowContext";
import { canCollapse, groupOfRow, nodeOfRow } from "./rows";
import { Splitter } from "./Splitter";
import type { Stage } from "./stage";
import { TimeRuler } from "./TimeRuler";
import { BLOCK_ROWS, useRowWindow } from "./useRowWindow";
import { useWaterfallPointer } from "./useWaterfallPointer";

interface WaterfallProps extends RowContext {
  selected: number | null;
}

/** Browsers cannot scroll further than some 17 million pixels. */
const ROWS_MAX = 700_000;
const ROW_HEIGHT = 24;
const ROW_HEIGHT_NARROW = 36;

export function Waterfall({ selected, ...context }: WaterfallProps) {
  const { model, rows, stage } = context;
  const root = useRef<HTMLDivElement>(null);
  const scroller = useRef<HTMLDivElement>(null);
  const ruler = useRef<HTMLDivElement>(null);
  const narrow = useBarWidth(ruler, stage);
  const rowHeight = narrow ? ROW_HEIGHT_NARROW : ROW_HEIGHT;
  const count = Math.min(rows.length, ROWS_MAX);
  const { first, last, slots, pace } = useRowWindow(scroller, rowHeight, count);
  const hasCritical = useMemo(
    () => model.flags.some((flags) => (flags & FLAG_CRITICAL) !== 0),
    [model],
  );
  // oxlint-disable-next-line react/exhaustive-deps, react/use-memo
  const shared = useMemo<RowContext>(() => context, Object.values(context));
  const selectedAt = useMemo(
    () => (selected === null ? -1 : rows.indexOf(selected)),
    [rows, selected],
  );
  useScrollToSelected(scroller, selected, selectedAt, rowHeight);
  useWaterfallPointer(scroller, ruler, stage);
  // The keys of the tree work at once; a frame around it would only say so to those who use them.
  const [quiet, setQuiet] = useState(true);
  useEffect(() => scroller.current?.focus({ preventScroll: true }), []);

  const onKeyDown = (event: React.KeyboardEvent) => {
    setQuiet(false);
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const page = Math.floor((scroller.current?.clientHeight ?? 400) / rowHeight) - 1;
    if (moveSelection(event.key, shared, selected, selectedAt, page)) event.preventDefault();
  };
  return (
    <div ref={root} className="waterfall">
      <div className="wf-head">
        <div data-split className="wf-head-name">
          Service and operation
          {hasCritical && (
            <span
              className="flex items-center gap-1.5"
              title="The chain of spans that the end waited for, estimated."
            >
              <span aria-hidden="true" className="h-0.5 w-4 bg-thread" /> critical path
            </span>
          )}
        </div>
        <div ref={ruler} className="relative min-w-0 flex-1">
          <TimeRuler stage={stage} />
        </div>
      </div>
      <Splitter root={root} />
      <div
        ref={scroller}
        role="treegrid"
        aria-label="Journey"
        aria-rowcount={rows.length}
        aria-activedescendant={selected === null ? undefined : `row${selected}`}
        tabIndex={0}
        className="wf-rows"
        data-quiet={quiet}
        onBlur={() => setQuiet(false)}
        onKeyDown={onKeyDown}
      >
        <div role="rowgroup" className="relative" style={{ height: count * rowHeight }}>
          {Array.from({ length: Math.max(0, last - first) }, (_, i) => first + i).map((block) => (
            <RowBlock
              key={block % slots}
              block={block}
              rowHeight={rowHeight}
              narrow={narrow}
              selected={Math.floor(selectedAt / BLOCK_ROWS) === block ? selected : null}
              context={shared}
              pace={pace}
            />
          ))}
        </div>
        {rows.length > ROWS_MAX && (
          <p className="p-4 text-warn">
            {(rows.length - ROWS_MAX).toLocaleString("en")} more rows: fold some to see them.
          </p>
        )}
      </div>
    </div>
  );
}

/** Keeps the stage as wide as the column of the bars; on a phone they lie below the text. */
function useBarWidth(ruler: React.RefObject<HTMLDivElement | null>, stage: Stage): boolean {
  const [narrow, setNarrow] = useState(false);
  useLayoutEffect(() => {
    const measured = ruler.current;
    if (!measured) return;
    const measure = () => {
      const isNarrow = matchMedia("(max-width: 719px)").matches;
      setNarrow(isNarrow);
      stage.setWidth(measured.clientWidth, !isNarrow);
    };
    measure();
    const observer = new ResizeObserver(measure);
    observer.observe(measured);
    return () => observer.disconnect();
  }, [ruler, stage]);
  return narrow;
}

function useScrollToSelected(
  scroller: React.RefObject<HTMLDivElement | null>,
  selected: number | null,
  at: number,
  rowHeight: number,
): void {
  const shown = useRef<number | null>(null);
  useEffect(() => {
    // Once for every selection: folding elsewhere must not pull the reader back to it.
    if (selected === shown.current) return;
    const element = scroller.current;
    if (element && at >= 0) {
      const top = at * rowHeight;
      if (top < element.scrollTop) element.scrollTop = top;
      else if (top + rowHeight > element.scrollTop + element.clientHeight)
        element.scrollTop = top + rowHeight - element.clientHeight;
    }
    if (at >= 0 || selected === null) shown.current = selected;
  }, [scroller, selected, at, rowHeight]);
}

/** Returns the node, or else its nearest ancestor with a row: folded middleware has none. */
function nearestShown({ model, rows }: RowContext, node: number): number {
  let shown = node;
  while (!rows.includes(shown) && (model.parent[shown] ?? -1) >= 0)
    shown = model.parent[shown] ?? 0;
  return shown;
}

/** Arrow keys as in a tree; answers whether the key meant anything. */
function moveSelection(
  key: string,
  context: RowContext,
  selected: number | null,
  at: number,
  page: number,
): boolean {
  const { rows, model } = context;
  if (rows.length === 0) return false;
  const go = (index: number) => {
    const row = rows[Math.min(rows.length - 1, Math.max(0, index))];
    if (row !== undefined) context.onSelect(row);
    return true;
  };
  const row = selected ?? 0;
  const group = selected === null ? null : groupOfRow(row);
  const isNode = selected !== null && row >= 0;
  const isOpen =
    isNode && (group === null ? context.collapsed[row] === 0 : context.openGroups.has(group));
  const folds = group !== null || (isNode && canCollapse(model, row, context.logMode));
  const above = row < 0 ? nodeOfRow(model, row) : (model.parent[nodeOfRow(model, row)] ?? -1);
  const moves: Record<string, () => boolean> = {
    ArrowDown: () => go(at + 1),
    ArrowUp: () => go(at < 0 ? 0 : at - 1),
    PageDown: () => go(at + page),
    PageUp: () => go(at - page),
    Home: () => go(0),
    End: () => go(rows.length - 1),
    ArrowRight: () => {
      if (folds && !isOpen) context.onToggle(row);
      else if (folds) go(at + 1);
      return true;
    },
    ArrowLeft: () => {
      if (folds && isOpen) context.onToggle(row);
      else if (selected !== null && above >= 0) context.onSelect(nearestShown(context, above));
      return true;
    },
  };
  return moves[key]?.() ?? false;
}
