// Numbers of the matches as a chart and a table. The choices write the pipe of the query, so that
// one learns it, and a typed pipe is drawn like a chosen one.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { use, useMemo } from "react";
import { aggregate, type TableAnswer } from "../api";
import { formatCount, formatNanos } from "../charts/axes";
import { LinesChart } from "../charts/LinesChart";
import { columnsOf, isDuration, timeSeriesOf, type Roles } from "../charts/numbers";
import { LoadingRows } from "../design/Loading";
import { canFilter, recordsPart } from "../query/edit";
import { Notes } from "../query/Notes";
import { QueryFailure } from "../query/QueryProblem";
import { slotColor, slotsAmong } from "../services/color";
import { ServiceColors } from "../services/ServiceColors";
import { useFittedTimes } from "../scope/FittedScope";
import { useScope } from "../scope/ScopeProvider";
import { AnswerTable } from "./AnswerTable";
import { EarlierResults } from "../query/EarlierResults";
import { FieldMenu } from "./FieldMenu";
import { Nothing } from "./Nothing";
import { STEPS, tableRequest, tableSteps } from "./table";
import { useFields } from "./useFields";

/** A sum begins with durations. A second choice names its field. */
const SUM = "sum(duration)";

const MEASURES = [
  ["count()", "Records"],
  ["rate()", "Records per second"],
  ["p50(duration)", "Median duration"],
  ["p95(duration)", "p95 duration"],
  ["p99(duration)", "p99 duration"],
  ["max(duration)", "Longest duration"],
  [SUM, "Sum"],
  ["distinct(user.id)", "Different users"],
] as const;

export function ChartView({ placeKey }: { placeKey: string }) {
  const scope = useScope();
  const { query, asOf, go } = scope;
  const request = tableRequest(scope);
  const table = useQuery({
    queryKey: ["aggregate", request, asOf],
    // The roles stay with their answer, which is shown until the next one has come.
    queryFn: async ({ signal }) => ({
      answer: await aggregate(request, signal),
      roles: query.result === "table" ? query.columns : undefined,
    }),
    placeholderData: keepPreviousData,
  });
  return (
    <div className="flex min-w-0 flex-1 flex-col" aria-busy={table.isPlaceholderData}>
      <EarlierResults isShown={table.isPlaceholderData} />
      <Choices
        pipe={tableSteps(scope)}
        onPipe={(next) => go({ q: `${recordsPart(query)} ${next}`.trim(), view: "chart" })}
      />
      {table.error ? (
        <QueryFailure text={request.q} error={table.error} retry={() => void table.refetch()} />
      ) : table.data ? (
        <Numbers {...table.data} placeKey={placeKey} />
      ) : (
        <LoadingRows />
      )}
    </div>
  );
}

/** The pipes that the choices write. Others are edited in the query box. */
const CHOSEN = /^\|\s*([\w.]+\([\w.]*\))(?:\s+by\s+([^\s,|]+))?(?:\s+every\s+(\w+))?\s*$/;

function Choices({ pipe, onPipe }: { pipe: string; onPipe: (pipe: string) => void }) {
  const known = useFields();
  const match = CHOSEN.exec(pipe);
  if (!match) return null;
  const [, measure = "", by = "", every = ""] = match;
  const write = (next: { measure?: string; by?: string; every?: string }) => {
    const one = { measure, by, every, ...next };
    onPipe(`| ${one.measure}${one.by && ` by ${one.by}`}${one.every && ` every ${one.every}`}`);
  };
  const groups = known.filter(
    (field) => canFilter(field.name) && !["id", "duration"].includes(field.type),
  );
  const numbers = known.filter(
    (field) => /^[\w.]+$/.test(field.name) && ["duration", "int", "double"].includes(field.type),
  );
  const summed = /^sum\((.+)\)$/.exec(measure)?.[1];
  const chosen = summed ? SUM : measure;
  return (
    <div className="flex flex-wrap items-center gap-2 px-4 py-2 text-sm text-muted">
      <label className="flex items-center gap-2">
        Show
        <select
          className="field"
          value={chosen}
          onChange={(event) => write({ measure: event.target.value })}
        >
          {!MEASURES.some(([value]) => value === chosen) && (
            <option value={measure}>{measure}</option>
          )}
          {MEASURES.map(([value, words]) => (
            <option key={value} value={value}>
              {words}
            </option>
          ))}
        </select>
      </label>
      {summed && (
        <div className="flex items-center gap-2 max-sm:w-full">
          of
          <FieldMenu
            label="Field to sum"
            shown={summed}
            names={numbers.map((field) => field.name)}
            onChoose={(name) => write({ measure: `sum(${name})` })}
          />
        </div>
      )}
      <div className="flex items-center gap-2 max-sm:w-full">
        by
        <FieldMenu
          label="Field to group by"
          shown={by || "nothing"}
          names={groups.map((field) => field.name)}
          none="nothing"
          onChoose={(name) => write({ by: name })}
        />
      </div>
      <label className="flex items-center gap-2">
        every
        <select
          className="field"
          value={every}
          onChange={(event) => write({ every: event.target.value })}
        >
          <option value="">– (totals)</option>
          {every && !STEPS.includes(every) && <option value={every}>{every}</option>}
          {STEPS.map((step) => (
            <option key={step} value={step}>
              {step}
            </option>
          ))}
        </select>
      </label>
      <code className="ml-auto truncate font-mono text-xs text-faint">{pipe}</code>
    </div>
  );
}

interface NumbersProps {
  answer: TableAnswer;
  roles: Roles;
  placeKey: string;
}

function Numbers({ answer, roles, placeKey }: NumbersProps) {
  return (
    <>
      {answer.rows.length === 0 ? (
        <Nothing what="rows" despite="the steps make no row of them" answer={answer} />
      ) : (
        <>
          <Notes remarks={answer.remarks} />
          <div className="flex px-4 max-sm:flex-col">
            <Lines answer={answer} roles={roles} ofDurations={false} />
            <Lines answer={answer} roles={roles} ofDurations />
          </div>
          <AnswerTable answer={answer} roles={roles} placeKey={placeKey} />
        </>
      )}
    </>
  );
}

/** Durations have a chart of their own, because they share no axis with other numbers. */
export function Lines(props: { answer: TableAnswer; roles: Roles; ofDurations: boolean }) {
  const { answer, roles, ofDurations } = props;
  const { times, zone } = useScope();
  const usual = use(ServiceColors);
  const lines = useMemo(() => {
    const columns = columnsOf(answer, roles);
    const numbers = columns.numbers.filter((i) => isDuration(answer.columns[i]) === ofDurations);
    const all = timeSeriesOf(answer, { ...columns, numbers });
    const groups = columns.groups.map((i) => answer.columns[i]?.name);
    const isOfServices = numbers.length === 1 && groups.join() === "service";
    const names = all?.series.map((one) => one.name) ?? [];
    const colors = isOfServices ? names.map(slotsAmong(names, usual)).map(slotColor) : undefined;
    return all && { ...all, colors };
  }, [answer, roles, ofDurations, usual]);
  const fitted = useFittedTimes();
  const range = useMemo<[number, number] | null>(() => {
    if (!times.start || !times.end || !fitted.start) return null;
    // The first step can begin before the first record.
    const firstStep = (lines?.xs[0] ?? Infinity) * 1000;
    const start = Math.min(Date.parse(fitted.start), firstStep);
    return [Math.max(Date.parse(times.start), start), Date.parse(times.end)];
  }, [times, fitted, lines]);
  if (!lines) return null;
  return (
    <div className="min-w-0 flex-1">
      <LinesChart
        label={ofDurations ? "Durations over time" : "Numbers over time"}
        xs={lines.xs}
        series={lines.series}
        colors={lines.colors}
        format={ofDurations ? formatNanos : formatCount}
        range={range}
        zone={zone}
      />
      {lines.left > 0 && (
        <p className="px-1 text-xs text-faint">{lines.left} more groups are in the table only.</p>
      )}
    </div>
  );
}
