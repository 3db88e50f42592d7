// What is written between the bars of a journey: durations, and what a span waited for.

import { gapText, type Gap } from "./marks";
import { FLAG_ERROR, FLAG_INFERRED, FLAG_MISSING } from "./model";
import type { Stage } from "./stage";

/** The words leave the ends of a gap in view, and the mark of an error. */
const GAP_MARGIN = 14;

/** What the span waited for, over its gap if it fits there. The details always say it. */
export function paintGapWords(
  context: CanvasRenderingContext2D,
  stage: Stage,
  gap: Gap,
  height: number,
): void {
  const from = Math.max(0, stage.x(gap.from));
  const until = Math.min(stage.width, stage.x(gap.until));
  const text = gapText(gap);
  const width = widthOf(context, stage, text) + 12;
  if (until - from < width + 2 * GAP_MARGIN) return;
  const left = (from + until - width) / 2;
  context.fillStyle = stage.palette.surface;
  context.strokeStyle = stage.palette.lineStrong;
  context.lineWidth = 1;
  context.beginPath();
  context.roundRect(left, height / 2 - 9.5, width, 19, 4);
  context.fill();
  context.stroke();
  context.fillStyle = stage.palette.text;
  context.fillText(text, left + 6, height / 2 + 0.5);
}

const widths = new Map<string, number>();
const WIDTHS_MAX = 5_000;

/** Measuring text costs more than drawing it; durations repeat. */
function widthOf(context: CanvasRenderingContext2D, stage: Stage, text: string): number {
  context.font = `12px ${stage.palette.font}`;
  context.textBaseline = "middle";
  let width = widths.get(text);
  if (width === undefined) {
    width = context.measureText(text).width;
    if (widths.size > WIDTHS_MAX) widths.clear();
    widths.set(text, width);
  }
  return width;
}

/** The duration beside the bar; inside of it where there is no room. */
export function paintLabel(
  context: CanvasRenderingContext2D,
  stage: Stage,
  text: string,
  flags: number,
  left: number,
  right: number,
  height: number,
): void {
  const label =
    flags & FLAG_MISSING
      ? ""
      : `${flags & FLAG_INFERRED ? "~" : ""}${text}${flags & FLAG_ERROR ? "  ✗" : ""}`;
  if (label === "" || right < 0 || left > stage.width) return;
  const width = widthOf(context, stage, label);
  context.fillStyle = flags & FLAG_ERROR ? stage.palette.error : stage.palette.muted;
  if (right + 6 + width <= stage.width) context.fillText(label, right + 6, height / 2 + 0.5);
  else if (left - 6 - width >= 0) context.fillText(label, left - 6 - width, height / 2 + 0.5);
  else paintLabelInside(context, stage, label, width, height);
}

function paintLabelInside(
  context: CanvasRenderingContext2D,
  stage: Stage,
  label: string,
  width: number,
  height: number,
): void {
  const left = stage.width - width - 12;
  context.fillStyle = stage.palette.surface;
  context.beginPath();
  context.roundRect(left - 5, height / 2 - 8, width + 10, 16, 4);
  context.fill();
  context.fillStyle = stage.palette.text;
  context.fillText(label, left, height / 2 + 0.5);
}
