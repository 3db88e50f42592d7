// Numbers over time as lines or stacked bars, with a legend whose entries show the values below
// the cursor.

import { useMemo, useState } from "react";
import uPlot from "uplot";
import { COLOR_COUNT, slotColor } from "../services/color";
import { visibleText } from "../text/visible";
import { clockAt, instantOfMillis, type Zone } from "../time/instant";
import { inZone, timeAxis, valueAxis } from "./axes";
import { OTHERS, type Series, type TimeSeries } from "./numbers";
import { Plot, type Chosen } from "./Plot";
import { drawStacks, stackedTops } from "./stacks";

interface SeriesChartProps {
  label: string;
  course: TimeSeries;
  form: "lines" | "bars";
  /** The CSS colour of each series; without them, the hues follow each other. */
  colors?: readonly string[] | undefined;
  format: (value: number) => string;
  range: [number, number] | null;
  zone: Zone;
  height?: number;
  /** The query whose releases are marked, if it is not that of the scope. */
  releasesOf?: string;
  onChoose: (chosen: Chosen | null) => void;
}

export function SeriesChart(props: SeriesChartProps) {
  const { label, course, form, format, range, zone, height = 220, onChoose } = props;
  const { xs, step, series } = course;
  const [hovered, setHovered] = useState<number | null>(null);
  const colors = useMemo(() => colorsOf(series, props.colors), [series, props.colors]);
  const options = useMemo(
    () => optionsOf({ course, form, format, range, zone }, colors),
    [course, form, format, range, zone, colors],
  );
  const data = useMemo<uPlot.AlignedData>(
    () => [xs, ...(form === "bars" ? stackedTops(series) : series.map((one) => one.values))],
    [xs, series, form],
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
        step={step}
        hasPoints={form === "lines"}
        describe={describe}
        releasesOf={props.releasesOf}
        onHover={setHovered}
        onChoose={onChoose}
      />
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
    </div>
  );
}

function colorsOf(series: readonly Series[], given: readonly string[] | undefined): string[] {
  return series.map(({ name }, i) =>
    name.startsWith(OTHERS) ? "var(--quiet-bar)" : (given?.[i] ?? slotColor((i * 5) % COLOR_COUNT)),
  );
}

type Look = Pick<SeriesChartProps, "course" | "form" | "format" | "range" | "zone">;

function optionsOf({ course, form, format, range, zone }: Look, cssColors: readonly string[]) {
  const { xs, step, series } = course;
  const columns = series.map((one) => one.column);
  const start = range ? range[0] / 1000 : (xs[0] ?? 0);
  const end = range ? range[1] / 1000 : (xs.at(-1) ?? 0) + step;

  return (color: (name: string) => string): Omit<uPlot.Options, "width" | "height"> => {
    // A canvas knows no variables.
    const colors = cssColors.map((css) =>
      css.replaceAll(/var\(--([\w-]+)\)/g, (_, name: string) => color(name)),
    );
    const zoned = inZone(zone);
    const draw = form === "bars" ? [(plot: uPlot) => drawStacks(plot, step, columns, colors)] : [];
    return {
      ...zoned,
      padding: [8, 18, 0, 0],
      scales: {
        x: { time: true, range: [start, end] },
        y: { range: (_u, min, max) => [Math.min(0, min), max > 0 ? max * 1.08 : 1] },
      },
      axes: [timeAxis(color), valueAxis(color, format)],
      series: [{}, ...colors.map((stroke) => (form === "bars" ? UNDRAWN : lineOf(stroke)))],
      hooks: { ...zoned.hooks, draw },
    };
  };
}

const UNDRAWN: uPlot.Series = { paths: () => null, points: { show: false } };

function lineOf(stroke: string): uPlot.Series {
  return { stroke, width: 1.5, spanGaps: false, points: { size: 4, filter: lonePoints } };
}

/** No line passes through a value between two gaps, so its point is drawn in any case. */
function lonePoints(plot: uPlot, series: number, showsAll: boolean): number[] | null {
  if (showsAll) return null;
  const has = (index: number) => typeof plot.data[series]?.[index] === "number";
  return Array.from(plot.data[0], (_, index) => index).filter(
    (index) => has(index) && !has(index - 1) && !has(index + 1),
  );
}
