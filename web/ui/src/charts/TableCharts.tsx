// Draws a table over time. Counts, durations and other numbers share no axis, so each kind has a
// chart of its own.

import { use, useMemo } from "react";
import type { TableAnswer } from "../api";
import { useFittedTimes } from "../scope/FittedScope";
import { useScope } from "../scope/ScopeProvider";
import { slotColor, slotsAmong } from "../services/color";
import { ServiceColors } from "../services/ServiceColors";
import { counted } from "../text/counted";
import { formatCount, formatNanos } from "./axes";
import type { Buckets } from "./buckets";
import { columnsOf, isDuration, timeSeriesOf, type Roles } from "./numbers";
import { zoomTo } from "./Plot";
import { SeriesChart } from "./SeriesChart";

const KINDS = ["Counts", "Numbers", "Durations"] as const;
type Kind = (typeof KINDS)[number];

interface TableChartsProps {
  answer: TableAnswer;
  roles: Roles;
  buckets: Buckets;
}

export function TableCharts(props: TableChartsProps) {
  return KINDS.map((kind) => <Chart key={kind} kind={kind} {...props} />);
}

function Chart({ kind, answer, roles, buckets }: TableChartsProps & { kind: Kind }) {
  const { times, zone, go } = useScope();
  const usual = use(ServiceColors);
  const fitted = useFittedTimes();

  const range = useMemo<[number, number] | null>(() => {
    if (!times.start || !times.end || !fitted.start) return null;
    // The first step can begin before the first record.
    const step = buckets.step * 1000;
    const start = Math.floor(Date.parse(fitted.start) / step) * step;
    return [Math.max(Date.parse(times.start), start), Date.parse(times.end)];
  }, [times, fitted, buckets]);

  const drawn = useMemo(() => {
    const columns = columnsOf(answer, roles);
    const numbers = columns.numbers.filter((i) => kindOf(answer.columns[i], buckets) === kind);
    const course = timeSeriesOf(answer, { ...columns, numbers }, buckets, range);
    const groups = columns.groups.map((i) => answer.columns[i]?.name);
    const isOfServices = numbers.length === 1 && groups.join() === "service";
    const names = course?.series.map((one) => one.name) ?? [];
    const colors = isOfServices ? names.map(slotsAmong(names, usual)).map(slotColor) : undefined;
    return course && { course, colors };
  }, [answer, roles, buckets, kind, range, usual]);

  if (!drawn) return null;
  const { left } = drawn.course;
  return (
    <div className="min-w-0 flex-1">
      <SeriesChart
        {...drawn}
        label={`${kind} over time`}
        form={kind === "Counts" ? "bars" : "lines"}
        format={kind === "Durations" ? formatNanos : formatCount}
        range={range}
        zone={zone}
        onChoose={(chosen) => chosen && go(zoomTo(chosen))}
      />
      {left > 0 && (
        <p className="px-1 text-xs text-faint">Only the table has {counted(left, "more group")}.</p>
      )}
    </div>
  );
}

function kindOf(column: TableAnswer["columns"][number] | undefined, { counts }: Buckets): Kind {
  if (counts.includes(column?.name ?? "")) return "Counts";
  return isDuration(column) ? "Durations" : "Numbers";
}
