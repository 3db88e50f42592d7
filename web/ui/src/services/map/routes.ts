// Leads the lines of the map around the boxes that they do not connect.
//
// Boxes stand in columns. A line bends only between two columns. It crosses a column on a *lane*: a
// level stretch above, between or below the boxes.

import type { Box } from "./layout";

export interface Point {
  x: number;
  y: number;
}

/** From a lane to the nearest box: half the gap between two boxes. */
const CLEARANCE = 8;
/** A line takes a detour of up to this height to have a lane for itself. */
const SHARING_COST = 40;
/** How far a line that turns around swings out. */
const TURN_WIDTH = 32;

interface Column {
  left: number;
  right: number;
  boxes: Box[];
  /** The heights of the lanes in use. */
  lanes: number[];
}

/**
 * Returns a function that finds the way from one box to another: the start, both ends of each lane,
 * and the end. It remembers the lanes that it has used.
 */
export function router(boxes: readonly Box[]): (from: Box, to: Box) => Point[] {
  const columns = columnsOf(boxes);
  return (from, to) => {
    const start = { x: from.x + from.width, y: from.y + from.height / 2 };
    const end = { x: to.x, y: to.y + to.height / 2 };
    const isForward = from.x < to.x;
    const crossed = isForward
      ? columns.filter(({ left }) => left > from.x && left < to.x)
      : columns.filter(({ left }) => left <= from.x && left >= to.x).toReversed();
    const lanes = crossed.flatMap((column, i) => {
      const y = takeLane(column, start.y + ((end.y - start.y) * (i + 1)) / (crossed.length + 1));
      const ends = isForward ? [column.left, column.right] : [column.right, column.left];
      return ends.map((x) => ({ x, y }));
    });
    return [start, ...lanes, end];
  };
}

function columnsOf(boxes: readonly Box[]): Column[] {
  const columns = new Map<number, Column>();
  for (const box of boxes) {
    const column = columns.get(box.x) ?? {
      left: box.x,
      right: box.x + box.width,
      boxes: [],
      lanes: [],
    };
    column.boxes.push(box);
    columns.set(box.x, column);
  }
  return [...columns.values()].toSorted((a, b) => a.left - b.left);
}

/** Takes the free height of a column that is nearest to `wanted`. */
function takeLane({ boxes, lanes }: Column, wanted: number): number {
  const beside = boxes.flatMap(({ y, height }) =>
    [CLEARANCE, 2 * CLEARANCE].flatMap((gap) => [y - gap, y + height + gap]),
  );
  const isFree = (lane: number) =>
    boxes.every(({ y, height }) => lane <= y - CLEARANCE || lane >= y + height + CLEARANCE);
  const cost = (lane: number) =>
    Math.abs(lane - wanted) +
    SHARING_COST * lanes.filter((used) => Math.abs(used - lane) < CLEARANCE).length;
  const [best = wanted] = [wanted, ...beside].filter(isFree).toSorted((a, b) => cost(a) - cost(b));
  lanes.push(best);
  return best;
}

/** Writes a way as an SVG path. It leaves the first box and enters the last one to the right. */
export function pathOf(points: readonly Point[]): string {
  const steps = points.map((to, i) => {
    const from = points[i - 1];
    if (!from) return `M${to.x},${to.y}`;
    if (i % 2 === 0) return `L${to.x},${to.y}`;
    const turn = i === 1 ? TURN_WIDTH : -TURN_WIDTH;
    const x = from.x === to.x ? from.x + turn : (from.x + to.x) / 2;
    return `C${x},${from.y} ${x},${to.y} ${to.x},${to.y}`;
  });
  return steps.join(" ");
}
