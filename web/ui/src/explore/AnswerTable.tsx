// Any answer with rows and columns: of a query with steps, or of SQL.

import { useMemo, useState } from "react";
import type { TableAnswer, Value } from "../api";
import { columnsOf, formatCell, isNumber, numberOf, type Roles } from "../charts/numbers";
import { JourneyLink } from "../components/JourneyLink";
import { DataTable, type Column, type Sorting } from "../design/DataTable";
import { Meter } from "../design/Meter";
import { useScope } from "../scope/ScopeProvider";
import { valueText } from "../text/value";
import { clampText, visibleText } from "../text/visible";
import type { Zone } from "../time/instant";
import { TimeCell, timeColumnWidth } from "../time/TimeCell";

type Row = { index: number; cells: readonly Value[] };

/** The columns of SQL whose values open a journey. */
const ID_COLUMNS = new Set(["journey_id", "trace_id", "request_id"]);
const CELL_LENGTH_MAX = 1_000;
/** The narrowest column, with the gap beside it. */
const COLUMN_PIXELS = 110;

interface AnswerTableProps {
  answer: TableAnswer;
  /** What the query says about its columns. */
  roles?: Roles;
  placeKey: string;
}

export function AnswerTable({ answer, roles, placeKey }: AnswerTableProps) {
  const { zone } = useScope();
  const [sorting, setSorting] = useState<Sorting | null>(null);
  const rows = useMemo<Row[]>(
    () => answer.rows.map((cells, index) => ({ index, cells })),
    [answer],
  );
  const columns = useMemo(
    () => answer.columns.map((_, i) => columnAt(answer, roles, i, zone)),
    [answer, roles, zone],
  );
  return (
    <div className="flex min-h-0 flex-1 overflow-x-auto">
      <div className="flex flex-1 flex-col" style={{ minWidth: columns.length * COLUMN_PIXELS }}>
        <DataTable
          label="Rows"
          columns={columns}
          rows={rows}
          rowKey={(row) => String(row.index)}
          placeKey={placeKey}
          sorting={sorting}
          onSort={setSorting}
          footer={`${rows.length.toLocaleString("en")} ${rows.length === 1 ? "row" : "rows"}`}
        />
      </div>
    </div>
  );
}

function columnAt(answer: TableAnswer, roles: Roles, i: number, zone: Zone): Column<Row> {
  const { name = "", type = "" } = answer.columns[i] ?? {};
  const values = answer.rows.map((row) => row[i]);
  // A column of the type `json` has values of several types. Its numbers sort as numbers.
  const numeric = isNumber(type) || values.every((one) => one === null || numberOf(one) !== null);
  const format = (value: Value | undefined) =>
    visibleText(clampText(formatCell(value, type, name), CELL_LENGTH_MAX));
  const column = {
    id: String(i),
    title: visibleText(name),
    width: "minmax(72px, 1fr)",
    numeric,
    sortBy: ({ cells }: Row) =>
      cells[i] === null ? null : numeric ? numberOf(cells[i]) : valueText(cells[i]),
  };
  const withText = (cell: (text: string) => React.ReactNode) => (row: Row) =>
    row.cells[i] === null ? "–" : cell(valueText(row.cells[i]));
  if (type === "timestamp") {
    const times = values.filter((one) => typeof one === "string").sort();
    const width = timeColumnWidth([times[0], times.at(-1)], zone);
    return { ...column, width, cell: withText((time) => <TimeCell time={time} zone={zone} />) };
  }
  if (roles ? roles[i] === "id" : ID_COLUMNS.has(name)) {
    const link = (id: string) => (
      <JourneyLink id={id} className="font-mono text-xs text-accent hover:underline">
        <bdi>{visibleText(id)}</bdi>
      </JourneyLink>
    );
    return { ...column, cell: withText(link) };
  }
  const { numbers, time } = columnsOf(answer, roles);
  if (time < 0 && numbers.length === 1 && numbers[0] === i && values.length > 1) {
    const most = values.reduce<number>((all, one) => Math.max(all, numberOf(one) ?? 0), 0) || 1;
    const bar = ({ cells }: Row) => (
      <span className="flex items-center gap-2">
        <Meter share={Math.max(0, numberOf(cells[i]) ?? 0) / most} className="h-1.5 flex-1" />
        <span className="w-20">{format(cells[i])}</span>
      </span>
    );
    return { ...column, width: "minmax(120px, 1fr)", cell: bar };
  }
  const cell = ({ cells }: Row) => {
    const text = format(cells[i]);
    return (
      <bdi className={numeric ? "" : "font-mono text-xs"} title={text}>
        {text}
      </bdi>
    );
  };
  return { ...column, cell };
}
