// Who is slow, who fails, who calls whom.

import { useSearch } from "@tanstack/react-router";
import { lazy, Suspense, useMemo } from "react";
import { DataTable, type Column, type Sorting } from "../design/DataTable";
import { LoadingRows } from "../design/Loading";
import { Failure } from "../design/Notice";
import { Segments } from "../design/Segments";
import { useScope } from "../scope/ScopeProvider";
import { formatAgo, formatDuration } from "../time/duration";
import { ErrorsCell, formatRate, formatShare, LatencyCell, RateCell } from "./cells";
import { ServiceLink } from "./ServiceLink";
import { changeOf, useServices, type ServiceRow } from "./useServices";

const ServiceMap = lazy(() => import("./ServiceMap"));

const VIEWS = [
  { value: "table", label: "Table" },
  { value: "map", label: "Map" },
] as const;

export function ServicesPage() {
  const { view, focus, steps } = useSearch({ from: "/services" });
  const { q, go } = useScope();
  return (
    <div className="flex min-h-0 flex-1 flex-col">
      <header className="page-head">
        <h1 className="text-lg font-semibold">Services</h1>
        <Segments
          label="View"
          options={VIEWS}
          value={view === "map" ? "map" : "table"}
          onChange={(next) => go({ view: next })}
        />
        {q && (
          <p className="min-w-0 truncate text-sm text-muted">
            with records that match <code className="font-mono">{q}</code>{" "}
            <button type="button" className="link" onClick={() => go({ q: "" })}>
              Show all
            </button>
          </p>
        )}
      </header>
      {view === "map" ? (
        <Suspense fallback={<LoadingRows />}>
          <ServiceMap focus={focus ?? ""} steps={Number(steps) || 2} onChange={go} />
        </Suspense>
      ) : (
        <ServiceTable />
      )}
    </div>
  );
}

function useColumns(): readonly Column<ServiceRow>[] {
  return useMemo(
    () => [
      {
        id: "service",
        title: "Service",
        width: "minmax(140px, 1fr)",
        sortBy: (row) => row.name,
        cell: (row) => (
          <span className="flex items-center gap-2">
            <ServiceLink name={row.name} logsOnly={row.logsOnly} />
            {row.logsOnly && <span className="text-xs text-faint">logs only</span>}
          </span>
        ),
      },
      {
        id: "change",
        title: "Change",
        width: "minmax(0, 1fr)",
        wideOnly: true,
        sortBy: changeOf,
        cell: (row) => <ChangeWords row={row} />,
      },
      {
        id: "rate",
        title: "Requests/s",
        width: "152px",
        numeric: true,
        sortBy: (row) => row.now.rate,
        cell: (row) => <RateCell row={row} />,
      },
      {
        id: "errors",
        title: "Errors",
        width: "152px",
        numeric: true,
        sortBy: (row) => row.now.errorShare,
        cell: (row) => <ErrorsCell row={row} />,
      },
      {
        id: "p50",
        title: "p50",
        width: "72px",
        numeric: true,
        wideOnly: true,
        sortBy: (row) => row.now.p50,
        cell: (row) => (row.now.p50 === null ? "–" : formatDuration(row.now.p50)),
      },
      {
        id: "p95",
        title: "p95",
        width: "152px",
        numeric: true,
        sortBy: (row) => row.now.p95,
        cell: (row) => <LatencyCell row={row} />,
      },
      {
        id: "p99",
        title: "p99",
        width: "72px",
        numeric: true,
        wideOnly: true,
        sortBy: (row) => row.now.p99,
        cell: (row) => (row.now.p99 === null ? "–" : formatDuration(row.now.p99)),
      },
      {
        id: "seen",
        title: "Last record",
        width: "96px",
        numeric: true,
        wideOnly: true,
        sortBy: (row) => row.lastSeen,
        cell: (row) => formatAgo(Date.now() - Date.parse(row.lastSeen)),
      },
    ],
    [],
  );
}

const WORTH_WORDS = 2;

/** The change for the worse in words; nothing where there is none. */
export function ChangeWords({ row }: { row: ServiceRow }) {
  const { now, before } = row;
  if (!before || changeOf(row) < WORTH_WORDS) return null;
  const slower = now.p95 && before.p95 && now.p95 > before.p95 * 1.2;
  const words =
    now.errorShare > before.errorShare + 0.01
      ? `errors ${formatShare(before.errorShare)} → ${formatShare(now.errorShare)}`
      : slower
        ? `p95 ${formatDuration(before.p95 ?? 0)} → ${formatDuration(now.p95 ?? 0)}`
        : "";
  return <span className="text-muted">{words}</span>;
}

function ServiceTable() {
  const { search, go } = useScope();
  const { sort } = useSearch({ from: "/services" });
  const query = useServices();
  const columns = useColumns();
  const sorting: Sorting = sort
    ? { id: sort.replace("-", ""), desc: sort.startsWith("-") }
    : { id: "change", desc: true };
  if (query.error && !query.data)
    return (
      <div className="p-4">
        <Failure error={query.error} retry={() => void query.refetch()} />
      </div>
    );
  if (!query.data) return <LoadingRows />;
  const rows = query.data;
  if (rows.length === 0)
    return (
      <p className="p-6 text-muted">
        No service sent anything in this time. Choose a longer time range.
      </p>
    );
  return (
    <DataTable
      label="Services"
      columns={columns}
      rows={rows}
      rowKey={(row) => row.name}
      placeKey={`services ${JSON.stringify(search)}`}
      sorting={sorting}
      onSort={({ id, desc }) => go({ sort: `${desc ? "-" : ""}${id}` })}
      narrow={(row) => (
        <div className="space-y-0.5">
          <ServiceLink name={row.name} logsOnly={row.logsOnly} />
          <p className="flex gap-4 text-xs text-muted tabular-nums">
            <span>
              {formatRate(row.now.rate)} {row.now.ofRequests ? "requests" : "records"}/s
            </span>
            <span>{formatShare(row.now.errorShare)} errors</span>
            {row.now.p95 !== null && <span>p95 {formatDuration(row.now.p95)}</span>}
          </p>
        </div>
      )}
      footer={
        <span>
          {rows.length} services. Errors and latency are those of requests; a service without any
          shows its records. Change is against the time before, of the same length. Percentiles of
          many requests are off by at most 0.4 %.
        </span>
      }
    />
  );
}
