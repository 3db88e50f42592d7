// Some rows of the tree as one unit: their text, and one canvas for all of their bars.

import { memo, useEffect, useLayoutEffect, useRef, useState } from "react";
import { paintRows, type Looks } from "./draw";
import type { Gap } from "./marks";
import { serviceOf } from "./model";
import { canCollapse, groupOfRow, nodeOfRow } from "./rows";
import type { RowContext } from "./rowContext";
import { BLOCK_ROWS, type Pace } from "./useRowWindow";
import { WaterfallRow } from "./WaterfallRow";

interface RowBlockProps {
  block: number;
  rowHeight: number;
  narrow: boolean;
  /** Null where the selected row is in another block. */
  selected: number | null;
  context: RowContext;
  pace: Pace;
}

const NO_GAPS: readonly Gap[] = [];

function isDimmed({ model, focusService }: RowContext, row: number): boolean {
  if (focusService === null) return false;
  const own = row < 0 ? model.logs[~row]?.service : undefined;
  return (own ?? serviceOf(model, nodeOfRow(model, row))) !== focusService;
}

export const RowBlock = memo(function RowBlock({
  block,
  rowHeight,
  narrow,
  selected,
  context,
  pace,
}: RowBlockProps) {
  const first = block * BLOCK_ROWS;
  const rows = context.rows.subarray(first, first + BLOCK_ROWS);
  const canvas = useRef<HTMLCanvasElement>(null);
  // A unit that scrolled away is used again for another block: whether that one has text is open
  // again.
  const [textOf, setTextOf] = useState(pace.fast ? -1 : block);
  const hasText = textOf === block || !pace.fast;
  useEffect(() => {
    if (hasText) setTextOf(block);
    return hasText ? undefined : pace.whenCalm(() => setTextOf(block));
  }, [hasText, block, pace]);
  useLayoutEffect(() => {
    const { stage, model } = context;
    const looks: Omit<Looks, "plain"> = {
      behind: narrow,
      selected,
      isCollapsed: (row) => row >= 0 && groupOfRow(row) === null && context.collapsed[row] === 1,
      isDimmed: (row) => isDimmed(context, row),
      gapsOf: (row) => context.gaps.get(row) ?? NO_GAPS,
      groupOf: (row) => context.groups.get(groupOfRow(row) ?? -1),
    };
    let forget = () => {};
    const paint = () => {
      if (!canvas.current) return;
      paintRows(canvas.current, stage, model, rows, rowHeight, { ...looks, plain: pace.moving });
      forget();
      if (pace.moving) forget = pace.whenCalm(paint);
    };
    const stop = stage.register(paint);
    return () => {
      stop();
      forget();
    };
    // The rows follow from the block and the context.
    // oxlint-disable-next-line react/exhaustive-deps
  }, [context, block, rowHeight, narrow, selected]);
  return (
    <div
      className="wf-block"
      style={{ transform: `translateY(${first * rowHeight}px)`, height: rows.length * rowHeight }}
    >
      {hasText &&
        Array.from(rows, (row, i) => (
          <WaterfallRow
            // Elements are used again, too.
            key={i}
            row={row}
            index={first + i}
            context={context}
            selected={row === selected}
            dimmed={isDimmed(context, row)}
            narrow={narrow}
            collapsible={
              groupOfRow(row) !== null ||
              (row >= 0 && canCollapse(context.model, row, context.logMode))
            }
          />
        ))}
      <canvas ref={canvas} aria-hidden="true" className="wf-canvas" />
    </div>
  );
});
