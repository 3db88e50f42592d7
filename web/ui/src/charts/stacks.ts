// Draws series of counts as bars. The groups of one column stand on each other, and the columns of
// a bucket stand side by side, because one may count the records of another.

import type uPlot from "uplot";
import type { Series } from "./numbers";

/** The share of its bucket that a bar fills. */
const BAR_SHARE = 0.86;
/** Narrower buckets have no space between them, which would look like stripes. */
const SPACED_PIXELS_MIN = 4;

/** Returns for each series the heights at which its bars end. */
export function stackedTops(series: readonly Series[]): number[][] {
  const reached = new Map<number, number[]>();
  return series.map(({ column, values }) => {
    const below = reached.get(column);
    const tops = values.map((value, i) => (below?.[i] ?? 0) + (value ?? 0));
    reached.set(column, tops);
    return tops;
  });
}

/** Draws a plot whose data are `stackedTops`. Each series has its column and its colour. */
export function drawStacks(
  plot: uPlot,
  step: number,
  columns: readonly number[],
  colors: readonly string[],
): void {
  const { ctx, bbox } = plot;
  const [xs, ...tops] = plot.data;
  const stacks = [...new Set(columns)].sort((a, b) => a - b);
  const bucketWidth = plot.valToPos(step, "x", true) - plot.valToPos(0, "x", true);
  const share = bucketWidth < SPACED_PIXELS_MIN * devicePixelRatio ? 1 : BAR_SHARE;
  const width = (bucketWidth * share) / stacks.length;
  const drawnWidth = share === 1 ? Math.ceil(width) : Math.max(1, Math.floor(width));
  const pixelOf = (value: number) => Math.round(plot.valToPos(value, "y", true));

  ctx.save();
  ctx.beginPath();
  ctx.rect(bbox.left, bbox.top, bbox.width, bbox.height);
  ctx.clip();
  columns.forEach((column, series) => {
    const below = tops[columns.slice(0, series).lastIndexOf(column)];
    const offset = stacks.indexOf(column) * width;
    ctx.fillStyle = colors[series] ?? "";
    xs.forEach((x, i) => {
      const top = tops[series]?.[i] ?? 0;
      const bottom = below?.[i] ?? 0;
      if (top === bottom) return;
      // One record beside a million still has a pixel.
      const height = Math.max(1, pixelOf(bottom) - pixelOf(top));
      const left = Math.round(plot.valToPos(x, "x", true) + offset);
      ctx.fillRect(left, pixelOf(bottom) - height, drawnWidth, height);
    });
  });
  ctx.restore();
}
