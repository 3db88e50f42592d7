// Three charts of a service side by side: how much, how often wrong, how slow.

import { useMemo } from "react";
import { aggregate, histogram, type Scoped } from "../api";
import { formatCount, formatNanos } from "../charts/axes";
import { timeSeriesOf, wholeSteps, type TimeSeries } from "../charts/numbers";
import { zoomTo } from "../charts/Plot";
import { SeriesChart } from "../charts/SeriesChart";
import { Failure } from "../design/Notice";
import { allOf } from "../query/edit";
import { Notes } from "../query/Notes";
import { FittedScope } from "../scope/FittedScope";
import { useScope } from "../scope/ScopeProvider";
import { useAnswer } from "../scope/useAnswer";
import { OF_REQUESTS, type Counted } from "./requests";

const BUCKETS = 70;

const COUNT = { columns: ["all"], colors: ["var(--svc-0)"], format: formatCount };
const FAILED = { columns: ["failed"], colors: ["var(--error-bar)"], format: formatCount };
const COUNTS = [...COUNT.columns, ...FAILED.columns];
const LATENCY = {
  columns: ["p50", "p95", "p99"],
  colors: ["var(--svc-1)", "var(--svc-6)", "var(--svc-4)"],
  format: formatNanos,
};

async function load(scoped: Scoped, { failed }: Counted, signal: AbortSignal) {
  // The server fits the buckets to the records if the range is open.
  const { interval_ns } = await histogram({ ...scoped, buckets: BUCKETS }, signal);
  const percentiles = LATENCY.columns.map((name) => `${name}(duration) as ${name}`);
  const numbers = ["count() as all", `count(where ${failed}) as failed`, ...percentiles];
  const step = Math.max(1, Math.round(interval_ns / 1e9));
  const q = `${scoped.q} | ${numbers.join(", ")} every ${step}s fill`;
  const table = await aggregate({ ...scoped, q }, signal);
  const columns = { time: 0, groups: [], numbers: numbers.map((_, i) => i + 1) };
  // A chart is less exact than approximate percentiles.
  const remarks = table.remarks?.filter(({ kind }) => kind !== "approximate");
  return { course: timeSeriesOf(table, columns, { step, counts: COUNTS }), remarks };
}

interface ServiceChartsProps {
  q: string;
  counted: Counted;
}

export function ServiceCharts(props: ServiceChartsProps) {
  return (
    <FittedScope>
      <Charts {...props} />
    </FittedScope>
  );
}

function Charts({ q, counted }: ServiceChartsProps) {
  const { data, error, refetch } = useAnswer("charts", allOf(q, counted.all), (scoped, signal) =>
    load(scoped, counted, signal),
  );
  if (error && !data) return <Failure error={error} retry={() => void refetch()} />;
  const [all, failed, latency] =
    counted === OF_REQUESTS
      ? ["Requests", "Failed requests", "Latency of requests"]
      : ["Records", "Errors", "Duration of records"];
  return (
    <div className="grid grid-cols-1 gap-4 lg:grid-cols-3">
      <div className="col-span-full empty:hidden">
        <Notes remarks={data?.remarks} />
      </div>
      <Chart {...COUNT} title={all} q={q} course={data?.course} empty={`No ${counted.noun}`} />
      <Chart {...FAILED} title={failed} q={q} course={data?.course} empty="No errors" />
      <Chart {...LATENCY} title={latency} q={q} course={data?.course} empty="No durations" />
    </div>
  );
}

interface ChartProps {
  title: string;
  q: string;
  course: TimeSeries | null | undefined;
  /** The series of `course` that it shows. */
  columns: string[];
  colors: string[];
  format: (value: number) => string;
  empty: string;
}

function Chart({ title, q, course, columns, colors, format, empty }: ChartProps) {
  const { times, zone, go } = useScope();
  const range = useMemo<[number, number] | null>(
    () => (times.start && times.end ? [Date.parse(times.start), Date.parse(times.end)] : null),
    [times],
  );
  const shown = useMemo(() => {
    if (!course) return null;
    const series = columns.flatMap((name) => course.series.filter((one) => one.name === name));
    if (!series.some((one) => one.values.some(Boolean))) return null;
    return range ? wholeSteps({ ...course, series }, range) : { ...course, series };
  }, [course, columns, range]);
  return (
    <section className="panel min-w-0 p-3" aria-label={title} aria-busy={course === undefined}>
      <h2 className="panel-title mb-1">{title}</h2>
      <div className="h-[190px]">
        {shown ? (
          <SeriesChart
            label={title}
            course={shown}
            form={columns.every((name) => COUNTS.includes(name)) ? "bars" : "lines"}
            colors={colors}
            format={format}
            range={range}
            zone={zone}
            height={160}
            releasesOf={q}
            onChoose={(chosen) => chosen && go(zoomTo(chosen))}
          />
        ) : (
          course !== undefined && <p className="pt-14 text-center text-muted">{empty}</p>
        )}
      </div>
    </section>
  );
}
