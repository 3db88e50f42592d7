// Log records and spans one by one: headings, columns of one's own, either order, long lines
// wrapped or cut.

import { useMemo } from "react";
import type { LogOrSpan } from "../api";
import { DataLine } from "../components/Data";
import type { Filter } from "../components/RecordFields";
import { CompletenessNote, LevelWord, ServiceName } from "../components/Tags";
import { DataTable, type Column } from "../design/DataTable";
import { LoadingRows } from "../design/Loading";
import { Nothing } from "../explore/Nothing";
import { levelOf } from "../level";
import type { Query } from "../query/described";
import { recordsPart } from "../query/edit";
import { Notes } from "../query/Notes";
import { QueryFailure } from "../query/QueryProblem";
import { useScope } from "../scope/ScopeProvider";
import { messageOf } from "../text/value";
import { visibleText } from "../text/visible";
import { formatDuration } from "../time/duration";
import { TimeCell, timeColumnWidth } from "../time/TimeCell";
import { fieldOf, madeField, prefixLength, reasonOf } from "./message";
import { RecordDetail } from "./RecordDetail";
import { useRecords, type Found } from "./useRecords";

export const DEFAULT_COLUMNS = ["service", "level"];

/** The columns until the reader chooses others. `body` is the message, which is always shown. */
export function defaultColumns(madeBySteps: readonly string[]): string[] {
  return [...new Set([...DEFAULT_COLUMNS, ...madeBySteps])].filter((name) => name !== "body");
}

interface RecordsViewProps {
  query: Query;
  order: "asc" | "desc";
  columns: readonly string[];
  wrap: boolean;
  placeKey: string;
  onOrder: (order: "asc" | "desc") => void;
  onFilter: Filter;
}

export function RecordsView({
  query,
  order,
  columns,
  wrap,
  placeKey,
  onOrder,
  onFilter,
}: RecordsViewProps) {
  const { zone } = useScope();
  const found = useRecords(query, order);
  const { words, sorted } = query;
  const shown = useColumns(columns, query, wrap, found.records);
  if (found.error && found.records.length === 0)
    return <QueryFailure text={recordsPart(query)} error={found.error} retry={found.retry} />;
  if (found.pending) return <LoadingRows />;
  if (found.records.length === 0) return <Nothing what="records" />;
  return (
    <div className="flex min-w-0 flex-1 flex-col">
      <Notes notes={found.notes} />
      <DataTable
        label="Records"
        columns={shown}
        rows={found.records}
        rowKey={found.keyOf}
        placeKey={placeKey}
        {...(!sorted && {
          sorting: { id: "time", desc: order === "desc" },
          onSort: () => onOrder(order === "desc" ? "asc" : "desc"),
        })}
        sortedByServer
        unfoldsOnClick
        detail={(record) => (
          <RecordDetail record={record} words={words} zone={zone} onFilter={onFilter} />
        )}
        narrow={(record) => <NarrowRecord record={record} query={query} />}
        onEnd={found.loadMore}
        footer={
          <span className="inline-flex flex-wrap justify-center gap-x-3">
            {endOf(found)}
            {found.completeness?.state !== "complete" && found.completeness && (
              <CompletenessNote completeness={found.completeness} />
            )}
          </span>
        }
      />
    </div>
  );
}

function endOf({ more, cut, records }: Found): string {
  const count = records.length.toLocaleString("en");
  if (more) return "Loading more";
  return cut ? `The first ${count} records in this order` : `${count} records · End of results`;
}

function useColumns(
  names: readonly string[],
  { words, fields }: Query,
  wrap: boolean,
  records: readonly LogOrSpan[],
) {
  const { zone } = useScope();
  // A level is coloured only where others stand beside it: where all is red, red says nothing.
  const allBad = records.length > 0 && records.every((record) => levelOf(record) === "error");
  const width = timeColumnWidth([records[0]?.timestamp, records.at(-1)?.timestamp], zone);
  return useMemo(() => {
    const own = names.map((name): Column<LogOrSpan> => ({
      id: name,
      title: TITLES[name] ?? name,
      width:
        name === "service"
          ? "minmax(90px, 150px)"
          : name === "level"
            ? "64px"
            : "minmax(80px, 180px)",
      cell: (record) =>
        fields.includes(name) ? (
          <bdi>{visibleText(madeField(record, name))}</bdi>
        ) : (
          <FieldCell record={record} name={name} />
        ),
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
      width: "minmax(0, 1fr)",
      cell: (record) => <Message record={record} words={words} wrap={wrap} loud={!allBad} />,
    };
    return [time, ...own, message];
  }, [names, words, fields, wrap, zone, allBad, width]);
}

/** Fields of our own; all others are named as they were sent. */
const TITLES: Record<string, string> = {
  service: "Service",
  level: "Level",
  name: "Name",
  status: "Status",
};

function FieldCell({ record, name }: { record: LogOrSpan; name: string }) {
  if (name === "service") return <ServiceName name={record.service ?? ""} />;
  if (name === "level") {
    const level = levelOf(record);
    if (level !== "none") return <LevelWord level={level} />;
    return (
      <span className="text-xs text-faint">
        {(record.span_kind ?? (record.kind === "span" ? "span" : "")).toLowerCase()}
      </span>
    );
  }
  return <bdi title={visibleText(fieldOf(record, name))}>{visibleText(fieldOf(record, name))}</bdi>;
}

interface MessageProps {
  record: LogOrSpan;
  words: readonly string[];
  wrap?: boolean;
  /** Whether an error is red. */
  loud?: boolean;
}

export function Message({ record, words, wrap = false, loud = true }: MessageProps) {
  const isBad = ["error", "fatal"].includes(levelOf(record));
  const reason = record.kind === "span" ? reasonOf(record) : "";
  const text = messageOf(record).slice(prefixLength(record));
  return (
    <span className={wrap ? "block py-1 whitespace-pre-wrap" : ""}>
      <span className={record.kind === "log" ? "font-mono text-xs" : "font-medium"}>
        <DataLine text={text} words={words} className={isBad && loud ? "text-error" : ""} />
      </span>
      {record.duration_ns !== undefined && (
        <span className="ml-2 text-xs text-muted tabular-nums">
          {formatDuration(record.duration_ns)}
        </span>
      )}
      {reason && (
        <span className="ml-2 text-error">
          <DataLine text={reason} words={words} />
        </span>
      )}
    </span>
  );
}

function NarrowRecord({ record, query }: { record: LogOrSpan; query: Query }) {
  const { zone } = useScope();
  const level = levelOf(record);
  return (
    <div className="space-y-0.5">
      <div className="flex items-center gap-2 text-xs">
        <TimeCell time={record.timestamp} zone={zone} />
        <ServiceName name={record.service ?? ""} className="min-w-0" />
        {level !== "none" && <LevelWord level={level} />}
      </div>
      <div className="truncate text-sm">
        <MadeFields record={record} names={query.fields} />
        <Message record={record} words={query.words} />
      </div>
    </div>
  );
}

/** The fields that steps gave a record, where there is no room for columns. */
export function MadeFields({ record, names }: { record: LogOrSpan; names: readonly string[] }) {
  const shown = names.filter((name) => name !== "body" && madeField(record, name) !== "");
  return shown.map((name) => (
    <DataLine
      key={name}
      text={`${name}=${madeField(record, name)}`}
      className="mr-2 font-mono text-xs text-info"
    />
  ));
}
