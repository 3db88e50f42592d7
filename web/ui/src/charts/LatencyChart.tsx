// How long spans took over time, as a heat map: the darker, the more. A box in it can be chosen.

import { useCallback, useMemo, useState } from "react";
import uPlot from "uplot";
import type { LatencyAnswer } from "../api";
import { formatDuration } from "../time/duration";
import type { Zone } from "../time/instant";
import { formatNanos, inZone, timeAxis, valueAxis } from "./axes";
import { describeTimes } from "./bars";
import { Plot, type Chosen } from "./Plot";
import { PLOT_HEIGHT } from "./VolumeChart";

interface LatencyChartProps {
  answer: LatencyAnswer;
  /** Which spans these are: "root spans". */
  what: string;
  range: [number, number] | null;
  zone: Zone;
  stale: boolean;
  chosen: Chosen | null;
  onChoose: (chosen: Chosen | null) => void;
}

export function LatencyChart(props: LatencyChartProps) {
  const { answer, what, range, zone, stale, chosen, onChoose } = props;
  const [hovered, setHovered] = useState<number | null>(null);
  const { xs, slowest } = useMemo(() => courseOf(answer), [answer]);
  const data = useMemo<uPlot.AlignedData>(() => [xs, slowest], [xs, slowest]);
  const options = useCallback(
    (color: (name: string) => string): Omit<uPlot.Options, "width" | "height"> => {
      const first = answer.bands[0]?.from_ns || 1e3;
      const last = answer.bands.at(-1)?.to_ns ?? 1e9;
      const zoned = inZone(zone);
      return {
        ...zoned,
        padding: [6, 18, 0, 0],
        scales: {
          x: { time: true, ...(range && { range: [range[0] / 1000, range[1] / 1000] }) },
          y: { distr: 3, log: 10, range: [first, last] },
        },
        axes: [
          timeAxis(color),
          {
            ...valueAxis(color, formatNanos),
            splits: () => DECADES.filter((nanos) => nanos >= first && nanos <= last),
          },
        ],
        series: [{}, { paths: () => null, points: { show: false } }],
        hooks: { ...zoned.hooks, draw: [(u) => drawCells(u, answer, color("heat"))] },
      };
    },
    [answer, zone, range],
  );
  const width = answer.interval_ns / 1e6;
  const describe = (index: number | null) => {
    const from = index === null ? undefined : xs[index];
    if (from === undefined || index === null) return `Latency of ${what}`;
    const max = slowest[index] ?? 0;
    const says = max > 0 ? `slowest up to ${formatDuration(max)}` : `no ${what}`;
    return `${describeTimes(from * 1000, from * 1000 + width, zone)}, ${says}`;
  };
  return (
    <section aria-label="Latency" className={stale ? "min-w-0 opacity-60" : "min-w-0"}>
      <div className="chart-head">
        <h2 className="panel-title text-text">Latency</h2>
        <span className="truncate tabular-nums">{hovered === null ? what : describe(hovered)}</span>
        <span className="ml-auto text-faint">drag a box to compare it</span>
      </div>
      <Plot
        label={`Latency of ${what} over time`}
        options={options}
        data={data}
        height={PLOT_HEIGHT}
        step={width / 1000}
        boxes
        describe={describe}
        chosen={chosen}
        onHover={setHovered}
        onChoose={onChoose}
      />
    </section>
  );
}

/** Round durations: from a microsecond to a day. */
const DECADES = [1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 60e9, 600e9, 3_600e9, 86_400e9];

/** Where buckets of time begin, in seconds, and the slowest band in each. */
function courseOf(answer: LatencyAnswer): { xs: number[]; slowest: (number | null)[] } {
  const first = Date.parse(answer.buckets_start ?? "") / 1000;
  const xs = Array.from(
    { length: answer.buckets },
    (_, i) => first + (i * answer.interval_ns) / 1e9,
  );
  const slowest = xs.map(
    (_, i) => answer.bands.findLast((band) => (band.counts[i] ?? 0) > 0)?.to_ns ?? null,
  );
  return { xs, slowest };
}

const ALPHA_MIN = 0.16;

function drawCells(u: uPlot, answer: LatencyAnswer, color: string): void {
  const most = Math.max(1, ...answer.bands.flatMap((band) => band.counts));
  const first = Date.parse(answer.buckets_start ?? "") / 1000;
  const width = answer.interval_ns / 1e9;
  const { ctx, bbox } = u;
  ctx.save();
  ctx.beginPath();
  ctx.rect(bbox.left, bbox.top, bbox.width, bbox.height);
  ctx.clip();
  ctx.fillStyle = color;
  for (const band of answer.bands) {
    const top = u.valToPos(band.to_ns, "y", true);
    const height = u.valToPos(Math.max(band.from_ns, 1), "y", true) - top;
    band.counts.forEach((count, i) => {
      if (count === 0) return;
      const left = u.valToPos(first + i * width, "x", true);
      const right = u.valToPos(first + (i + 1) * width, "x", true);
      // One slow request matters as much as many fast ones: the scale is logarithmic.
      ctx.globalAlpha = ALPHA_MIN + (1 - ALPHA_MIN) * (Math.log1p(count) / Math.log1p(most));
      ctx.fillRect(left, top, Math.max(1, right - left - 1), Math.max(1, height - 1));
    });
  }
  ctx.restore();
}
