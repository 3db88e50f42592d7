// Any query in any form. A query for records is a volume chart, the latest records or their count.

import { useQuery } from "@tanstack/react-query";
import { useMemo, useState } from "react";
import { count, type Panel } from "../api";
import { columnsOf, formatCell } from "../charts/numbers";
import { zoomTo } from "../charts/Plot";
import { TableCharts } from "../charts/TableCharts";
import { VolumeChart } from "../charts/VolumeChart";
import { DataLine } from "../components/Data";
import { LoadingRows } from "../design/Loading";
import { Failure } from "../design/Notice";
import { AnswerTable } from "../explore/AnswerTable";
import { PatternsView } from "../explore/PatternsView";
import { useTable, type Table } from "../explore/useTable";
import { useVolumeIn } from "../explore/useVolume";
import { addCondition, recordsPart, withoutTable } from "../query/edit";
import { Notes } from "../query/Notes";
import { RecordsView } from "../records/RecordsView";
import { useScope } from "../scope/ScopeProvider";
import { counted } from "../text/counted";

interface ContentProps {
  show: Panel["show"];
  placeKey: string;
}

export function PanelContent({ show, placeKey }: ContentProps) {
  const { query } = useScope();
  if (query.error) return <Waiting error={new Error(query.error.message)} />;
  if (query.result === "table") return <Aggregated show={show} placeKey={placeKey} />;
  if (show === "chart") return <Volume />;
  return show === "number" ? <Count /> : <Latest placeKey={placeKey} />;
}

export function Waiting({ error }: { error: Error | null }) {
  if (!error) return <LoadingRows rows={2} />;
  return (
    <div className="px-3 pb-3">
      <Failure error={error} />
    </div>
  );
}

function Volume() {
  const { query, times, zone, go } = useScope();
  const { value, stale, error } = useVolumeIn(times, query);
  const range = useMemo<[number, number] | null>(
    () => (times.start && times.end ? [Date.parse(times.start), Date.parse(times.end)] : null),
    [times],
  );
  if (!value) return <Waiting error={error} />;
  return (
    <div className="px-3 pb-2">
      <VolumeChart
        bars={value}
        range={range}
        zone={zone}
        stale={stale}
        inPanel
        onChoose={(chosen) => chosen && go(zoomTo(chosen))}
      />
    </div>
  );
}

function Count() {
  const { query, times, asOf } = useScope();
  const q = recordsPart(query);
  const { data, error } = useQuery({
    queryKey: ["panel-count", q, times, asOf],
    queryFn: ({ signal }) => count({ q, ...times }, signal),
    retry: false,
  });
  if (!data) return <Waiting error={error} />;
  return <Figures figures={[["records", data.count.toLocaleString("en")]]} />;
}

function Latest({ placeKey }: { placeKey: string }) {
  const { query, go } = useScope();
  const [order, setOrder] = useState<"asc" | "desc">("desc");
  const columns = useMemo(
    () => [...new Set(["service", ...query.fields])].filter((name) => name !== "body"),
    [query],
  );
  const narrow = (condition: string) =>
    go({ q: addCondition(withoutTable(query), condition), view: "records" });
  return (
    <div className="board-table">
      {query.result === "patterns" ? (
        <PatternsView q={recordsPart(query)} placeKey={placeKey} onShow={narrow} />
      ) : (
        <RecordsView
          query={query}
          order={order}
          columns={columns}
          wrap={false}
          placeKey={placeKey + order}
          onOrder={setOrder}
          onFilter={narrow}
        />
      )}
    </div>
  );
}

function Aggregated(props: ContentProps) {
  const { data: table, error } = useTable({ keepsPrevious: false });
  if (!table) return <Waiting error={error} />;
  return (
    <>
      <Notes remarks={table.answer.remarks} />
      <Answer {...props} {...table} />
    </>
  );
}

/** An answer that does not fit its form is a table, with the reason above it. */
function Answer({ show, placeKey, answer, roles, buckets }: ContentProps & Table) {
  const { time, numbers } = columnsOf(answer, roles);
  const [first, second] = answer.rows;
  if (!first) return <p className="px-3 pb-3 text-sm text-muted">No matches in this time.</p>;
  if (show === "number" && !second) {
    const figures = answer.columns.map(({ name, type }, i): Figure => [
      name,
      formatCell(first[i], type, name),
    ]);
    return <Figures figures={figures} />;
  }
  if (show === "chart" && buckets && time >= 0 && numbers.length > 0) {
    return (
      <div className="px-3 pb-2">
        <TableCharts answer={answer} roles={roles} buckets={buckets} />
      </div>
    );
  }
  const reasons = {
    table: null,
    number: `A number needs one row, and this query gives ${counted(answer.rows.length, "row")}. Remove “by” and “every”.`,
    chart:
      !buckets || time < 0
        ? "A chart needs times: add “every 1m” to the query."
        : "A chart needs numbers, and this answer has none.",
  };
  return (
    <>
      {reasons[show] && <p className="px-3 pb-1 text-xs text-muted">{reasons[show]}</p>}
      <div className="board-table">
        <AnswerTable answer={answer} roles={roles} placeKey={placeKey} />
      </div>
    </>
  );
}

type Figure = [name: string, value: string];

function Figures({ figures }: { figures: Figure[] }) {
  return (
    <dl className="my-auto flex flex-wrap justify-center gap-x-8 gap-y-2 px-3 pb-5 text-center">
      {figures.map(([name, value]) => (
        <div key={name} className="flex min-w-0 flex-col-reverse">
          <dt className="text-xs text-muted">
            <DataLine text={name} />
          </dt>
          <dd className="text-3xl font-semibold tracking-tight tabular-nums">
            <DataLine text={value} />
          </dd>
        </div>
      ))}
    </dl>
  );
}
