// Places the boxes of the map, and chooses the part of it that is on the screen at first.

import { graphlib, layout } from "@dagrejs/dagre";
import type { Column, Excerpt } from "./excerpt";

export interface Size {
  width: number;
  height: number;
}

export interface Box extends Size {
  x: number;
  y: number;
}

/** Room for the label of a call. */
const COLUMN_GAP = 84;
const ROW_GAP = 16;

const CHARACTER_WIDTH = 7.4;
/** The padding of a box, and the mark of the service. */
const BOX_MARGINS = 42;
const BOX_WIDTH_MIN = 124;
const BOX_WIDTH_MAX = 260;

/** All boxes have the size that the longest name needs, on up to two lines. */
function boxSize({ nodes }: Excerpt): Size {
  const longest = Math.max(...nodes.map((node) => node.service.length));
  const width = Math.max(BOX_WIDTH_MIN, Math.ceil(longest * CHARACTER_WIDTH) + BOX_MARGINS);
  return width > BOX_WIDTH_MAX ? { width: BOX_WIDTH_MAX, height: 66 } : { width, height: 50 };
}

export const serviceId = (name: string) => `service ${name}`;
export const foldId = ({ step }: Column) => `fold ${step}`;

/** The boxes by their ids. Callers stand to the left. */
export function boxesOf(excerpt: Excerpt): Map<string, Box> {
  const size = boxSize(excerpt);
  const columns = excerpt.columns ?? [];
  // Columns keep a fold beside its peers. Layers keep every call running from left to right.
  const hasFolds = columns.some((column) => column.folded.count > 0);
  return hasFolds ? inColumns(columns, size) : layered(excerpt, size);
}

function inColumns(columns: readonly Column[], size: Size): Map<string, Box> {
  const boxes = new Map<string, Box>();
  for (const column of columns) {
    const ids = column.services.map(serviceId);
    if (column.folded.count > 0) ids.push(foldId(column));
    const x = column.step * (size.width + COLUMN_GAP);
    for (const [row, id] of ids.entries()) {
      boxes.set(id, { ...size, x, y: (row - ids.length / 2) * (size.height + ROW_GAP) });
    }
  }
  return boxes;
}

function layered({ nodes, edges }: Excerpt, size: Size): Map<string, Box> {
  const graph = new graphlib.Graph();
  graph.setGraph({ rankdir: "LR", nodesep: ROW_GAP, ranksep: COLUMN_GAP });
  for (const { service } of nodes) graph.setNode(serviceId(service), { ...size });
  for (const { caller, callee } of edges) graph.setEdge(serviceId(caller), serviceId(callee), {});
  layout(graph);
  return new Map(
    graph.nodes().map((id) => {
      const { x = 0, y = 0 } = graph.node(id) as { x?: number; y?: number };
      return [id, { ...size, x: x - size.width / 2, y: y - size.height / 2 }];
    }),
  );
}

/** Names of 13 pixels are still 11 high. */
const ZOOM_MIN = 0.85;
const ZOOM_MAX = 1.2;
const MARGIN = 16;

/** Shows all boxes if their text stays readable, and otherwise those around `center`. */
export function firstViewport(boxes: readonly Box[], center: Box, screen: Size) {
  const [across, down] = [extent(boxes, "x", "width"), extent(boxes, "y", "height")];
  const fit = Math.min(screen.width / across.length, screen.height / down.length);
  const zoom = Math.min(ZOOM_MAX, Math.max(ZOOM_MIN, fit));
  const offset = ({ start, length }: typeof across, middle: number, room: number) => {
    const half = room / zoom / 2;
    const nearest = Math.min(Math.max(middle, start + half), start + length - half);
    return room / 2 - zoom * (length <= 2 * half ? start + length / 2 : nearest);
  };
  return {
    zoom,
    x: offset(across, center.x + center.width / 2, screen.width),
    y: offset(down, center.y + center.height / 2, screen.height),
  };
}

function extent(boxes: readonly Box[], place: "x" | "y", size: keyof Size) {
  const start = Math.min(...boxes.map((box) => box[place])) - MARGIN;
  const end = Math.max(...boxes.map((box) => box[place] + box[size])) + MARGIN;
  return { start, length: end - start };
}
