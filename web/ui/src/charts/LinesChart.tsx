// Numbers over time as lines, with a legend whose entries show the values below the cursor.

import { useCallback, useMemo, useState } from "react";
import uPlot from "uplot";
import type { Series } from "./numbers";
import { COLOR_COUNT, slotColor } from "../services/color";
import { visibleText } from "../text/visible";
import { clockAt, instantOfMillis, type Zone } from "../time/instant";
import { inZone, timeAxis, valueAxis } from "./axes";
import { Plot, type Chosen } from "./Plot";

interface LinesChartProps {
  label: string;
  xs: readonly number[];
  series: readonly Series[];
  /** The CSS colour of each series; without them, the hues follow each other. */
  colors?: readonly string[] | undefined;
  format: (value: number) => string;
  range: [number, number] | null;
  zone: Zone;
  height?: number;
  legend?: boolean;
  /** The query whose releases are marked, if it is not that of the scope. */
  releasesOf?: string;
  onChoose?: (chosen: Chosen | null) => void;
}

export function LinesChart(props: LinesChartProps) {
  const { label, xs, series, format, range, zone, height = 220, legend = true, onChoose } = props;
  const [hovered, setHovered] = useState<number | null>(null);
  const names = series.map((one) => one.name).join("\n");
  const colors = useMemo(
    () => props.colors ?? names.split("\n").map((_, i) => slotColor((i * 5) % COLOR_COUNT)),
    [props.colors, names],
  );
  const options = useCallback(
    (color: (name: string) => string): Omit<uPlot.Options, "width" | "height"> => ({
      ...inZone(zone),
      padding: [8, 18, 0, 0],
      scales: {
        x: { time: true, ...(range && { range: [range[0] / 1000, range[1] / 1000] }) },
        y: { range: (_u, _min, max) => [0, max > 0 ? max * 1.08 : 1] },
      },
      axes: [timeAxis(color), valueAxis(color, format)],
      series: [
        {},
        ...colors.map((css) => ({
          // A canvas knows no variables.
          stroke: css.replaceAll(/var\(--([\w-]+)\)/g, (_, name: string) => color(name)),
          width: 1.5,
          spanGaps: false,
          points: { size: 4, filter: lonePoints },
        })),
      ],
    }),
    [zone, range, format, colors],
  );
  const data = useMemo<uPlot.AlignedData>(
    () => [[...xs], ...series.map((one) => one.values)],
    [xs, series],
  );
  const at = hovered === null ? undefined : xs[hovered];
  const clock = at === undefined ? null : clockAt(instantOfMillis(at * 1000), zone);
  const value = (one: Series, index: number) => {
    const number = one.values[index];
    return number === null || number === undefined ? "–" : format(number);
  };
  const describe = (index: number | null) => {
    const i = index ?? xs.length - 1;
    return series.map((one) => `${one.name} ${value(one, i)}`).join(", ");
  };
  return (
    <div className="min-w-0">
      <Plot
        label={label}
        options={options}
        data={data}
        height={height}
        describe={describe}
        releasesOf={props.releasesOf}
        onHover={setHovered}
        onChoose={onChoose}
      />
      {legend && (
        <p className="flex min-h-6 flex-wrap gap-x-4 gap-y-0.5 px-1 text-xs text-muted">
          {series.map((one, i) => (
            <span
              key={one.name}
              className="chart-key"
              style={{ "--key": colors[i] } as React.CSSProperties}
            >
              {visibleText(one.name)}
              {hovered !== null && <b className="font-semibold text-text">{value(one, hovered)}</b>}
            </span>
          ))}
          {clock && (
            <span className="ml-auto tabular-nums">
              {clock.date} {clock.time.slice(0, 8)}
            </span>
          )}
        </p>
      )}
    </div>
  );
}

/** No line passes through a value between two gaps, so its point is drawn in any case. */
function lonePoints(plot: uPlot, series: number, showsAll: boolean): number[] | null {
  if (showsAll) return null;
  const has = (index: number) => typeof plot.data[series]?.[index] === "number";
  return Array.from(plot.data[0], (_, index) => index).filter(
    (index) => has(index) && !has(index - 1) && !has(index + 1),
  );
}
