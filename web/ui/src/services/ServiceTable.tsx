// All services in a table, at first by the harm of their change.

import { useSearch } from "@tanstack/react-router";
import type { ServiceSummary } from "../api";
import { DataTable, type Column, type Sorting } from "../design/DataTable";
import { useScope } from "../scope/ScopeProvider";
import { counted } from "../text/counted";
import { formatAgo } from "../time/duration";
import { ErrorsCell, LatencyCell, RateCell } from "./cells";
import { describeChange, describeNumbers, formatLatency, rateTitle } from "./format";
import { numbersOf } from "./requests";
import { ServiceLink } from "./ServiceLink";
import { useTrends, type Trend } from "./trends";

type ServiceColumn = Column<ServiceSummary>;

interface ServiceTableProps {
  services: ServiceSummary[];
  /** With those that the filter hides. They keep the scales and headings steady. */
  all: ServiceSummary[];
}

export function ServiceTable({ services, all }: ServiceTableProps) {
  const { search, go } = useScope();
  const { sort, find = "" } = useSearch({ from: "/services" });
  const trendOf = useTrends(all);
  const sorting: Sorting = sort
    ? { id: sort.replace("-", ""), desc: sort.startsWith("-") }
    : { id: "change", desc: true };
  // The services come in the order of their harm.
  const change: ServiceColumn = { ...CHANGE, sortBy: (service) => -all.indexOf(service) };
  return (
    <DataTable
      label="Services"
      columns={[NAME, change, ...numberColumns(rateTitle(all), trendOf), REQUESTS, LAST_RECORD]}
      rows={services}
      rowKey={(service) => service.name}
      placeKey={`services ${JSON.stringify(search)} ${find}`}
      sorting={sorting}
      onSort={({ id, desc }) => go({ sort: `${desc ? "-" : ""}${id}` })}
      narrow={(service) => (
        <div className="space-y-0.5">
          <ServiceLink name={service.name} logsOnly={service.spans === 0} wraps />
          <p className="text-xs text-muted tabular-nums">{describeNumbers(service)}</p>
          <p className="text-xs text-error tabular-nums">{describeChange(service)}</p>
        </div>
      )}
      footer={
        <span>
          {services.length < all.length && `${services.length} of `}
          {counted(all.length, "service")}. Errors and latency are those of requests; a service
          without any shows its records. Change is against the time before, of the same length.
          Percentiles of many requests are off by at most 0.4 %.
        </span>
      }
    />
  );
}

const NAME: ServiceColumn = {
  id: "service",
  title: "Service",
  width: "minmax(140px, 2fr)",
  sortBy: (service) => service.name,
  cell: ({ name, spans }) => (
    <span className="flex items-center gap-2">
      <ServiceLink name={name} logsOnly={spans === 0} />
      {spans === 0 && <span className="text-xs text-faint">no spans</span>}
    </span>
  ),
};

const CHANGE: ServiceColumn = {
  id: "change",
  title: "Change",
  width: "minmax(0, 1fr)",
  wideOnly: true,
  cell: (service) => (
    <span className="text-muted" title={describeChange(service)}>
      {describeChange(service)}
    </span>
  ),
};

const REQUESTS: ServiceColumn = {
  id: "requests",
  title: "Total requests",
  width: "104px",
  numeric: true,
  wideOnly: true,
  sortBy: (service) => service.requests,
  cell: (service) => service.requests.toLocaleString("en"),
};

const LAST_RECORD: ServiceColumn = {
  id: "seen",
  title: "Last record",
  width: "88px",
  numeric: true,
  wideOnly: true,
  sortBy: (service) => service.last_seen,
  cell: (service) => formatAgo(Date.now() - Date.parse(service.last_seen)),
};

function percentileColumn(id: "p50" | "p99"): ServiceColumn {
  return {
    id,
    title: id,
    width: "64px",
    numeric: true,
    wideOnly: true,
    sortBy: (service) => numbersOf(service)[id],
    cell: (service) => formatLatency(numbersOf(service)[id]),
  };
}

function numberColumns(
  title: string,
  trendOf: (service: ServiceSummary) => Trend | undefined,
): ServiceColumn[] {
  const withTrend = { width: "140px", numeric: true };
  return [
    {
      ...withTrend,
      id: "rate",
      title,
      sortBy: (service) => numbersOf(service).rate,
      cell: (service) => <RateCell service={service} trend={trendOf(service)} title={title} />,
    },
    {
      ...withTrend,
      id: "errors",
      title: "Errors",
      sortBy: (service) => numbersOf(service).errorShare,
      cell: (service) => <ErrorsCell service={service} trend={trendOf(service)} />,
    },
    percentileColumn("p50"),
    {
      ...withTrend,
      id: "p95",
      title: "p95",
      sortBy: (service) => numbersOf(service).p95,
      cell: (service) => <LatencyCell service={service} trend={trendOf(service)} />,
    },
    percentileColumn("p99"),
  ];
}
