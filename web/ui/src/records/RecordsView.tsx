// Log records and spans one by one: headings, columns of one's own, either order, long lines
// wrapped or cut.

import { useMemo, type ReactNode } from "react";
import type { LogOrSpan } from "../api";
import type { Filter } from "../components/RecordFields";
import { CompletenessNote, LevelWord, ServiceName } from "../components/Tags";
import { DataTable, type Column, type Sorting } from "../design/DataTable";
import { LoadingRows } from "../design/Loading";
import { loadNextPage, NextPage } from "../design/NextPage";
import { EarlierResults } from "../query/EarlierResults";
import { Nothing } from "../explore/Nothing";
import { Suggestions } from "../explore/Suggestions";
import { levelOf } from "../level";
import type { Query } from "../query/described";
import { recordsPart } from "../query/edit";
import { Notes } from "../query/Notes";
import { QueryFailure } from "../query/QueryProblem";
import { sortOf, withSort } from "../query/sort";
import { useScope } from "../scope/ScopeProvider";
import { counted } from "../text/counted";
import { TimeCell, timeColumnWidth } from "../time/TimeCell";
import { columnId, fieldColumn, FieldPairs } from "./fieldColumn";
import { fieldOf } from "./message";
import { RecordDetail } from "./RecordDetail";
import { Message } from "./RecordMessage";
import { useRecords, type Found } from "./useRecords";

type Order = "asc" | "desc";

interface RecordsViewProps {
  query: Query;
  order: Order;
  columns: readonly string[];
  wrap: boolean;
  placeKey: string;
  /** Whether looser queries are offered below the list. */
  suggests?: boolean;
  onOrder: (order: Order) => void;
  onFilter: Filter;
  /** A remark above the records. */
  children?: ReactNode;
}

export function RecordsView({
  query,
  order,
  columns,
  wrap,
  placeKey,
  suggests = false,
  onOrder,
  onFilter,
  children,
}: RecordsViewProps) {
  const { zone } = useScope();
  const found = useRecords(query, order, columns);
  const { words } = query;
  const { sorting, onSort } = useSorting(query, columns, order, onOrder);
  const shown = useColumns(columns, wrap, found.records);
  if (found.error && found.records.length === 0)
    return <QueryFailure text={recordsPart(query)} error={found.error} retry={found.retry} />;
  if (found.pending || (found.stale && found.records.length === 0)) return <LoadingRows />;
  const isAnswered = !found.paging.isFetching;
  if (found.records.length === 0)
    return <Nothing what="records" answer={found} isAnswered={isAnswered} />;
  return (
    <div className="flex min-w-0 flex-1 flex-col" aria-busy={found.stale}>
      <EarlierResults isShown={found.stale} />
      {children}
      <Notes remarks={found.remarks} />
      <DataTable
        label="Records"
        columns={shown}
        rows={found.records}
        rowKey={found.keyOf}
        placeKey={placeKey}
        sorting={sorting}
        onSort={onSort}
        sortedByServer
        resizable
        unfoldsOnClick
        detail={(record) => (
          <RecordDetail record={record} words={words} zone={zone} onFilter={onFilter} />
        )}
        narrow={(record) => <NarrowRecord record={record} columns={columns} />}
        onEnd={() => loadNextPage(found.paging)}
        footer={
          <div className="inline-flex flex-wrap items-center justify-center gap-x-3">
            {found.paging.hasNextPage ? <NextPage paging={found.paging} /> : endOf(found)}
            {found.completeness?.state !== "complete" && found.completeness && (
              <CompletenessNote completeness={found.completeness} />
            )}
          </div>
        }
      />
      {suggests && <Suggestions isAnswered={isAnswered} shown={found.remarks} />}
    </div>
  );
}

/** Time is an order of the search itself. Any other field is a step of the query. */
function useSorting(
  query: Query,
  fields: readonly string[],
  order: Order,
  onOrder: (order: Order) => void,
) {
  const { go } = useScope();
  const sort = sortOf(query);
  const byTime = query.sorted ? null : { id: "time", desc: order === "desc" };
  const onSort = ({ id, desc }: Sorting) => {
    const field = fields.find((name) => columnId(name) === id);
    if (field !== undefined) go({ q: withSort(query, { field, desc }), view: "records" });
    else if (sort) go({ q: withSort(query, null), view: "records", order: "" });
    else if (query.sorted) go({ q: withSort(query, { field: "timestamp", desc: true }) });
    else onOrder(desc ? "desc" : "asc");
  };
  return { sorting: sort ? { id: columnId(sort.field), desc: sort.desc } : byTime, onSort };
}

function endOf({ cut, records }: Found): string {
  const count = counted(records.length, "record");
  return cut ? `The first ${count} in this order` : `${count} · End of results`;
}

function useColumns(names: readonly string[], wrap: boolean, records: readonly LogOrSpan[]) {
  const { zone } = useScope();
  // A level is coloured only where others stand beside it: where all is red, red says nothing.
  const allBad = records.length > 0 && records.every((record) => levelOf(record) === "error");
  const width = timeColumnWidth([records[0]?.timestamp, records.at(-1)?.timestamp], zone);
  return useMemo(() => {
    const own = names.map((name): Column<LogOrSpan> => ({
      ...fieldColumn(name),
      ...BUILT_IN.get(name),
      numeric:
        records.some((record) => typeof record.fields?.[name] === "number") && !BUILT_IN.has(name),
      sortBy: (record) => fieldOf(record, name),
    }));
    const time: Column<LogOrSpan> = {
      id: "time",
      title: "Time",
      width,
      sortBy: (record) => record.timestamp,
      cell: (record) => <TimeCell time={record.timestamp} zone={zone} exact />,
    };
    const message: Column<LogOrSpan> = {
      id: "message",
      title: "Message",
      width: "minmax(40%, 1fr)",
      cell: (record) => <Message record={record} columns={names} wrap={wrap} loud={!allBad} />,
    };
    return [time, ...own, message];
  }, [names, records, wrap, zone, allBad, width]);
}

/** The fields that are drawn with their colours. */
const BUILT_IN = new Map<string, Omit<Column<LogOrSpan>, "id">>([
  [
    "service",
    {
      title: "Service",
      width: "minmax(90px, 130px)",
      cell: (record) => <ServiceName name={record.service} />,
    },
  ],
  [
    "level",
    { title: "Level", width: "64px", cell: (record) => <LevelWord level={levelOf(record)} /> },
  ],
]);

interface NarrowRecordProps {
  record: LogOrSpan;
  columns: readonly string[];
}

function NarrowRecord({ record, columns }: NarrowRecordProps) {
  const { zone } = useScope();
  const level = levelOf(record);
  return (
    <div className="space-y-0.5">
      <div className="flex items-center gap-2 text-xs">
        <TimeCell time={record.timestamp} zone={zone} />
        <ServiceName name={record.service ?? ""} className="min-w-0" />
        {level !== "none" && <LevelWord level={level} />}
      </div>
      <Message record={record} columns={columns} />
      <FieldPairs row={record} names={columns.filter((name) => !BUILT_IN.has(name))} />
    </div>
  );
}
