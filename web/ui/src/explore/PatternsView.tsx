// What the messages have in common: alike ones in one row, those that are new first.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import { patterns, type ApiError, type Pattern, type PatternsAnswer } from "../api";
import { DataLine } from "../components/Data";
import { LevelWord, ServiceName } from "../components/Tags";
import { DataTable, type Column } from "../design/DataTable";
import { LoadingRows } from "../design/Loading";
import { Failure } from "../design/Notice";
import { Spark } from "../design/Spark";
import { levelOfText } from "../level";
import { patternQuery } from "../query/pattern";
import { periodBefore } from "../scope/scope";
import { useScope } from "../scope/ScopeProvider";
import { visibleText } from "../text/visible";
import { Nothing } from "./Nothing";

interface PatternsViewProps {
  q: string;
  placeKey: string;
  onShow: (condition: string) => void;
}

export function PatternsView({ q, placeKey, onShow }: PatternsViewProps) {
  const { times, asOf } = useScope();
  // With the time before, what was not there then is known to be new.
  const before = periodBefore(times);
  const range = before ? { start: before.start, end: times.end, since: times.start } : times;
  const query = useQuery<PatternsAnswer, ApiError>({
    queryKey: ["patterns", q, times, asOf],
    queryFn: ({ signal }) => patterns({ q, ...range, buckets: 80 }, signal),
    placeholderData: keepPreviousData,
  });
  const rows = useMemo(
    () => (query.data?.patterns ?? []).filter((one) => !times.start || one.last >= times.start),
    [query.data, times],
  );
  const columns = useMemo<readonly Column<Pattern>[]>(() => {
    const { buckets_start: first, interval_ns: width = 1 } = query.data ?? {};
    // The answer begins with the time before.
    const half =
      first && times.start
        ? Math.max(0, Math.floor((Date.parse(times.start) - Date.parse(first)) / (width / 1e6)))
        : 0;
    const countOf = (row: Pattern) =>
      half === 0 ? row.count : row.buckets.slice(half).reduce((sum, count) => sum + count, 0);
    return [
      {
        id: "count",
        title: "Records",
        width: "84px",
        numeric: true,
        sortBy: countOf,
        cell: (row) => countOf(row).toLocaleString("en"),
      },
      {
        id: "time",
        title: "Over time",
        width: "132px",
        cell: (row) => (
          <Spark values={row.buckets.slice(half)} className="h-5 w-32" tone={toneOf(row)} />
        ),
      },
      {
        id: "service",
        title: "Service",
        width: "minmax(90px, 160px)",
        cell: (row) => <Services row={row} />,
      },
      {
        id: "level",
        title: "Level",
        width: "64px",
        cell: (row) => <LevelWord level={levelOfText(row.levels.at(-1)?.name ?? "")} />,
      },
      {
        id: "message",
        title: "Message",
        width: "minmax(0, 1fr)",
        cell: (row) => <Words row={row} onShow={onShow} />,
      },
    ];
  }, [query.data, times, onShow]);
  if (query.error)
    return (
      <div className="p-4">
        <Failure error={query.error} retry={() => void query.refetch()} />
      </div>
    );
  if (query.isPending) return <LoadingRows />;
  if (rows.length === 0) return <Nothing what="log messages" />;
  return (
    <DataTable
      label="Patterns"
      columns={columns}
      rows={rows}
      rowKey={(row) => row.pattern}
      placeKey={placeKey}
      narrow={(row) => (
        <span className="block space-y-0.5">
          <Words row={row} onShow={onShow} />
          <span className="flex items-center gap-3 text-xs text-muted tabular-nums">
            <Services row={row} />
            <LevelWord level={levelOfText(row.levels.at(-1)?.name ?? "")} />
            <span className="ml-auto">{columns[0]?.cell(row)} records</span>
          </span>
        </span>
      )}
      footer={`${rows.length.toLocaleString("en")} of ${(query.data?.total ?? 0).toLocaleString("en")} patterns`}
    />
  );
}

function toneOf(row: Pattern): "quiet" | "warn" | "error" {
  const level = levelOfText(row.levels.at(-1)?.name ?? "");
  return level === "error" || level === "fatal" ? "error" : level === "warn" ? "warn" : "quiet";
}

function Services({ row }: { row: Pattern }) {
  const [first, ...others] = row.services;
  return (
    <span className="flex items-center gap-1.5">
      <ServiceName name={first?.name ?? ""} />
      {others.length > 0 && <span className="text-xs text-faint">+{others.length}</span>}
    </span>
  );
}

function Words({ row, onShow }: { row: Pattern; onShow: (condition: string) => void }) {
  return (
    <span className="flex min-w-0 items-center gap-2">
      {row.new && <span className="badge">New</span>}
      <button
        type="button"
        className="row-link min-w-0 truncate text-left font-mono text-xs"
        title={visibleText(row.pattern)}
        onClick={() => onShow(patternQuery(row.pattern))}
      >
        <DataLine text={row.pattern} />
      </button>
    </span>
  );
}
