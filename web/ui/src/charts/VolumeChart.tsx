// How many records there are over time, errors at the bottom where heights can be compared.

import { useCallback, useMemo, useState, type ReactNode } from "react";
import uPlot from "uplot";
import { counted } from "../text/counted";
import type { Zone } from "../time/instant";
import { formatCount, inZone, timeAxis, valueAxis } from "./axes";
import {
  describeCounts,
  describeLayer,
  describeTimes,
  LAYERS,
  piecesOf,
  type Bars,
  type Layer,
} from "./bars";
import { Plot, type Chosen } from "./Plot";

interface VolumeChartProps {
  bars: Bars;
  /** Both ends of the time that is shown, in milliseconds; without them those of the bars. */
  range: [number, number] | null;
  zone: Zone;
  stale: boolean;
  /** What stands beside the number of records. */
  children?: ReactNode;
  /** A panel has a title of its own, and more room. */
  inPanel?: boolean;
  onChoose: (chosen: Chosen | null) => void;
}

export const PLOT_HEIGHT = 120;
const PANEL_PLOT_HEIGHT = 220;
const COLORS: Record<Layer, string> = {
  error: "error-bar",
  warn: "warn-bar",
  info: "info-bar",
  debug: "quiet-bar",
  span: "span-bar",
  none: "quiet-bar",
};
/** An error among a million records is still two pixels high. */
const LEAST_SHARE = 2 / 90;

export function VolumeChart(props: VolumeChartProps) {
  const { bars, range, zone, stale, children, inPanel = false, onChoose } = props;
  const [hovered, setHovered] = useState<number | null>(null);
  const data = useMemo(() => stacked(bars), [bars]);
  const options = useCallback(
    (color: (name: string) => string): Omit<uPlot.Options, "width" | "height"> => ({
      ...inZone(zone),
      padding: [6, 18, 0, 0],
      scales: {
        x: { time: true, ...(range && { range: [range[0] / 1000, range[1] / 1000] }) },
        y: { range: (_u, _min, max) => [0, Math.max(1, max)] },
      },
      axes: [timeAxis(color), valueAxis(color, formatCount)],
      series: [
        {},
        ...LAYERS.toReversed().map((layer) => ({
          fill: color(COLORS[layer]),
          width: 0,
          points: { show: false },
          ...(barPaths && { paths: barPaths }),
        })),
      ],
    }),
    [zone, range],
  );
  const bar = hovered === null ? undefined : bars.bars[hovered];
  const describe = (index: number | null) => {
    const at = index === null ? undefined : bars.bars[index];
    if (!at) return describeCounts(bars.total, bars.totals);
    return `${describeTimes(at.from, at.until, zone)}, ${describeCounts(at.count, at.layers)}`;
  };
  const totals = bar?.layers ?? bars.totals;
  return (
    <section
      aria-label={inPanel ? undefined : "Volume"}
      className={stale ? "min-w-0 opacity-60" : "min-w-0"}
    >
      <div className="chart-head">
        {!inPanel && <h2 className="panel-title text-text">Volume</h2>}
        <span className="tabular-nums">
          {bar ? describeTimes(bar.from, bar.until, zone) : counted(bars.total, "record")}
        </span>
        {children}
        <span className="chart-keys" title={describe(hovered)}>
          {LAYERS.filter((layer) => totals[layer] > 0).map((layer) => (
            <span
              key={layer}
              className="chart-key"
              style={{ "--key": `var(--${COLORS[layer]})` } as React.CSSProperties}
            >
              {describeLayer(layer, totals[layer])}
            </span>
          ))}
        </span>
      </div>
      <Plot
        label="Records over time"
        options={options}
        data={data}
        height={inPanel ? PANEL_PLOT_HEIGHT : PLOT_HEIGHT}
        step={bars.widthNanos / 1e9}
        describe={describe}
        onHover={setHovered}
        onChoose={onChoose}
      />
    </section>
  );
}

const barPaths = uPlot.paths.bars?.({ size: [0.86, 60], align: 1 });

/** Each series reaches from zero to the top of its layer; the largest is drawn first. */
function stacked(bars: Bars): uPlot.AlignedData {
  const tops = bars.bars.map((bar) => {
    const pieces = new Map(
      piecesOf(bar, bars.highest, LEAST_SHARE).map((piece) => [piece.layer, piece]),
    );
    let top = 0;
    return LAYERS.map((layer) => {
      const piece = pieces.get(layer);
      if (piece) top = piece.bottom + piece.height;
      return piece ? top * bars.highest : null;
    });
  });
  const series = LAYERS.map((_, layer) => tops.map((of) => of[layer] ?? null)).toReversed();
  return [bars.bars.map((bar) => bar.from / 1000), ...series];
}
