// uPlot in React: it follows the size and the theme of the page, and a part of it can be chosen by
// dragging or by keys (arrows move, Shift and arrows widen, Enter takes it, Escape leaves it).

import { useEffect, useRef, useState } from "react";
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";
import "./charts.css";
import { onThemeChange, tokenColor } from "../theme/theme";
import { ReleaseMarks, type PlotArea } from "./ReleaseMarks";
import { selectByTouch } from "./touch";

/** The part of a chart that was chosen, in the units of its scales. */
export interface Chosen {
  from: number;
  until: number;
  /** Of charts where a height means something. */
  low?: number;
  high?: number;
}

const ROUNDED_SECONDS_MIN = 20;

/** The time range of a chosen part, as the address holds it. */
export function zoomTo({ from, until }: Chosen): { from: string; to: string } {
  // A hand is not exact to the millisecond, and whole seconds read better.
  const unit = until - from > ROUNDED_SECONDS_MIN ? 1000 : 1;
  const iso = (seconds: number) =>
    new Date(Math.round((seconds * 1000) / unit) * unit).toISOString();
  return { from: iso(from), to: iso(until) };
}

interface PlotProps {
  label: string;
  /** Called again when the theme changes: colours are read from the page. */
  options: (color: (name: string) => string) => Omit<uPlot.Options, "width" | "height">;
  data: uPlot.AlignedData;
  height: number;
  /** The width of a bucket in seconds. Each time of `data` is the start of one. */
  step: number;
  /** Whether the cursor means the nearest point, and not the bucket that it is in. */
  hasPoints?: boolean;
  /** Whether a box can be chosen, not only a time. */
  boxes?: boolean;
  /** What the point below the cursor says. */
  describe: (index: number | null) => string;
  /** The chosen part, which is drawn again after a refresh. */
  chosen?: Chosen | null | undefined;
  /** The query whose releases are marked, if it is not that of the scope. */
  releasesOf?: string | undefined;
  onHover?: (index: number | null) => void;
  onChoose?: ((chosen: Chosen | null) => void) | undefined;
}

const DRAG_PIXELS_MIN = 4;

export function Plot(props: PlotProps) {
  const { label, data, height, describe } = props;
  const { root, plot, at, area } = usePlot(props);
  const count = data[0].length;
  return (
    <div className="relative">
      <div
        ref={root}
        className="plot"
        style={{ height }}
        role="slider"
        tabIndex={0}
        aria-label={`${label}. Arrows move, Shift and arrows widen, Enter chooses.`}
        aria-valuemin={0}
        aria-valuemax={Math.max(0, count - 1)}
        aria-valuenow={at ?? Math.max(0, count - 1)}
        aria-valuetext={describe(at)}
        onKeyDown={(event) =>
          plot.current && onPlotKey(event, plot.current, props.step, () => props.onChoose?.(null))
        }
      />
      {area && <ReleaseMarks area={area} q={props.releasesOf} />}
    </div>
  );
}

/** Keeps a uPlot in `root`. `at` is the index below the cursor. */
function usePlot(props: PlotProps) {
  const { options, data, height, boxes = false, chosen } = props;
  const root = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const latest = useRef(props);
  latest.current = props;
  const [at, setAt] = useState<number | null>(null);
  const [area, setArea] = useState<PlotArea | null>(null);
  const themeRuns = useThemeRuns();

  useEffect(() => {
    const element = root.current;
    if (!element) return;
    const own = options(tokenColor);
    const created = new uPlot(
      {
        ...own,
        width: element.clientWidth,
        height,
        legend: { show: false },
        cursor: {
          points: { show: false },
          drag: { x: true, y: boxes, setScale: false, dist: DRAG_PIXELS_MIN },
          ...own.cursor,
        },
        hooks: {
          ...own.hooks,
          draw: [...(own.hooks?.draw ?? []), (u) => setArea(areaOf(u, latest.current.step))],
          setSelect: [(u) => latest.current.onChoose?.(chosenIn(u, boxes))],
          setCursor: [
            (u) => {
              const index = latest.current.hasPoints ? (u.cursor.idx ?? null) : bucketAt(u);
              setAt(index);
              latest.current.onHover?.(index);
            },
          ],
        },
      },
      latest.current.data,
      element,
    );
    plot.current = created;
    selectByTouch(created);
    const resized = new ResizeObserver(() => {
      if (element.clientWidth > 0) created.setSize({ width: element.clientWidth, height });
    });
    resized.observe(element);
    return () => {
      resized.disconnect();
      created.destroy();
      plot.current = null;
    };
  }, [options, height, boxes, themeRuns]);

  useEffect(() => plot.current?.setData(data), [data]);
  useEffect(() => {
    if (plot.current && area && chosen !== undefined) drawChosen(plot.current, chosen);
  }, [chosen, area]);

  return { root, plot, at, area };
}

function useThemeRuns(): number {
  const [runs, setRuns] = useState(0);
  useEffect(() => onThemeChange(() => setRuns((n) => n + 1)), []);
  return runs;
}

/** uPlot names the nearest time, which in the right half of a bar is the start of the next one. */
function bucketAt(u: uPlot): number | null {
  const { idx = null, left = 0 } = u.cursor;
  if (idx === null) return null;
  return idx > 0 && u.valToPos(u.data[0][idx] ?? 0, "x") > left ? idx - 1 : idx;
}

function areaOf({ bbox, scales }: uPlot, step: number): PlotArea {
  return {
    left: bbox.left / uPlot.pxRatio,
    width: bbox.width / uPlot.pxRatio,
    bottom: (bbox.top + bbox.height) / uPlot.pxRatio,
    from: scales["x"]?.min ?? 0,
    until: scales["x"]?.max ?? 0,
    step,
  };
}

function drawChosen(u: uPlot, chosen: Chosen | null): void {
  if (!chosen) return u.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false);
  const { from, until, low, high } = chosen;
  const [left, right] = [Math.max(0, u.valToPos(from, "x")), u.valToPos(until, "x")];
  const top = high === undefined ? 0 : u.valToPos(high, "y");
  const bottom = low === undefined ? u.over.clientHeight : u.valToPos(low, "y");
  u.setSelect({ left, top, width: Math.max(0, right - left), height: bottom - top }, false);
}

function chosenIn(u: uPlot, boxes: boolean): Chosen | null {
  const { left, top, width, height } = u.select;
  if (width <= 0) return null;
  const times = { from: u.posToVal(left, "x"), until: u.posToVal(left + width, "x") };
  if (!boxes || height <= 0 || height >= u.over.clientHeight) return times;
  return { ...times, low: u.posToVal(top + height, "y"), high: u.posToVal(top, "y") };
}

/** The ends of the choice by keys: where it began, and where the cursor is. */
const anchors = new WeakMap<uPlot, number>();

function onPlotKey(event: React.KeyboardEvent, u: uPlot, step: number, clear: () => void): void {
  const xs = u.data[0];
  const steps: Record<string, number> = { ArrowLeft: -1, ArrowRight: 1, PageUp: -10, PageDown: 10 };
  const at = u.cursor.idx ?? xs.length - 1;
  const by = steps[event.key];
  const to =
    event.key === "Home"
      ? 0
      : event.key === "End"
        ? xs.length - 1
        : by === undefined
          ? null
          : at + by;
  if (to !== null) {
    event.preventDefault();
    const next = Math.min(xs.length - 1, Math.max(0, to));
    const anchor = event.shiftKey ? (anchors.get(u) ?? at) : next;
    anchors.set(u, anchor);
    u.setCursor({ left: u.valToPos(xs[next] ?? 0, "x") + 1, top: u.over.clientHeight / 2 });
    if (event.shiftKey) select(u, anchor, next, step, false);
  } else if (event.key === "Enter") {
    event.preventDefault();
    select(u, anchors.get(u) ?? at, at, step, true);
  } else if (event.key === "Escape" && u.select.width > 0) {
    event.preventDefault();
    event.stopPropagation();
    anchors.delete(u);
    u.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false);
    clear();
  }
}

function select(u: uPlot, a: number, b: number, step: number, tell: boolean): void {
  const xs = u.data[0];
  const left = u.valToPos(xs[Math.min(a, b)] ?? 0, "x");
  const right = u.valToPos((xs[Math.max(a, b)] ?? 0) + step, "x");
  u.setSelect({ left, top: 0, width: right - left, height: u.over.clientHeight }, tell);
}
