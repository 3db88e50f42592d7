// Numbers of the matches as a chart and a table. The choices write the pipe of the query, so that
// one learns it, and a typed pipe is drawn like a chosen one.

import { TableCharts } from "../charts/TableCharts";
import { LoadingRows } from "../design/Loading";
import { canFilter, recordsPart } from "../query/edit";
import { Notes } from "../query/Notes";
import { QueryFailure } from "../query/QueryProblem";
import { useScope } from "../scope/ScopeProvider";
import { AnswerTable } from "./AnswerTable";
import { EarlierResults } from "../query/EarlierResults";
import { FieldMenu } from "./FieldMenu";
import { Nothing } from "./Nothing";
import { chosenSteps, followsRange, stepFor, STEPS, tableRequest } from "./table";
import { useFields } from "./useFields";
import { useTable, type Table } from "./useTable";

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
  const table = useTable({ keepsPrevious: true });
  return (
    <div className="flex min-w-0 flex-1 flex-col" aria-busy={table.isPlaceholderData}>
      <EarlierResults isShown={table.isPlaceholderData} />
      <Choices />
      {table.error ? (
        <QueryFailure
          text={tableRequest(scope).q}
          error={table.error}
          retry={() => void table.refetch()}
        />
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

/** The step that follows the time range. It stands in the address, and not in the query. */
const AUTO = "auto";

function Choices() {
  const scope = useScope();
  const known = useFields();
  const pipe = chosenSteps(scope);
  const match = CHOSEN.exec(pipe);
  if (!match) return null;
  const [, measure = "", by = "", typedStep = ""] = match;
  const every = followsRange(scope) ? AUTO : typedStep;
  const autoStep = stepFor(scope.times);

  const write = (next: { measure?: string; by?: string; every?: string }) => {
    const one = { measure, by, every, ...next };
    const isAuto = one.every === AUTO;
    const clauses = [one.by && `by ${one.by}`, one.every && !isAuto && `every ${one.every}`];
    const q = [recordsPart(scope.query), "|", one.measure, ...clauses].filter(Boolean).join(" ");
    scope.go({ q, view: "chart", every: isAuto ? AUTO : "" });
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
          <option value={AUTO}>auto ({autoStep})</option>
          <option value="">– (totals)</option>
          {typedStep && !STEPS.includes(typedStep) && <option>{typedStep}</option>}
          {STEPS.map((step) => (
            <option key={step} value={step}>
              {step}
            </option>
          ))}
        </select>
      </label>
      <code className="ml-auto truncate font-mono text-xs text-faint">
        {every === AUTO ? `${pipe} every ${autoStep}` : pipe}
      </code>
    </div>
  );
}

function Numbers({ answer, roles, buckets, placeKey }: Table & { placeKey: string }) {
  return (
    <>
      {answer.rows.length === 0 ? (
        <Nothing what="rows" despite="the steps make no row of them" answer={answer} />
      ) : (
        <>
          <Notes remarks={answer.remarks} />
          <div className="flex px-4 max-sm:flex-col">
            {buckets && <TableCharts answer={answer} roles={roles} buckets={buckets} />}
          </div>
          <AnswerTable answer={answer} roles={roles} placeKey={placeKey} />
        </>
      )}
    </>
  );
}
