// How is this service, since when, and because of whom?

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { Link, useParams } from "@tanstack/react-router";
import { useMemo } from "react";
import {
  aggregate,
  fieldValues,
  patterns,
  serviceGraph,
  type GraphEdge,
  type ServiceSummary,
  type TableAnswer,
} from "../api";
import { formatCount, formatNanos } from "../charts/axes";
import { LinesChart } from "../charts/LinesChart";
import { numberOf, timeSeriesOf, wholeSteps, type Series } from "../charts/numbers";
import { DataLine } from "../components/Data";
import { ServiceName } from "../components/Tags";
import { Icon } from "../design/Icon";
import { Failure } from "../design/Notice";
import { condition, allOf } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { valueText } from "../text/value";
import { visibleText } from "../text/visible";
import { formatDuration } from "../time/duration";
import { formatRate, formatShare } from "./cells";
import { FAILED_REQUESTS, numbersOf, REQUESTS } from "./requests";
import { bucketSeconds, useSummaries } from "./useServices";

export function ServicePage() {
  const { name } = useParams({ from: "/services/$name" });
  const { search, times, asOf } = useScope();
  const { q: _q, ...rest } = search;
  const only = condition("service", name);
  const summary = useSummaries(only).data?.get(name);
  const hasRequests = summary?.requests !== 0;
  const versions = useQuery({
    queryKey: ["versions", name, times, asOf],
    queryFn: ({ signal }) => fieldValues({ name: "version", q: only, limit: 5, ...times }, signal),
    retry: false,
  });
  return (
    <div className="min-h-0 flex-1 overflow-y-auto">
      <header className="page-head">
        <Link to="/services" search={rest} className="icon-button -ml-2" aria-label="All services">
          <Icon name="back" size={16} />
        </Link>
        <h1 className="text-lg font-semibold">
          <ServiceName name={name} />
        </h1>
        {(versions.data?.values.length ?? 0) > 0 && (
          <p className="text-sm text-muted">
            version {versions.data?.values.map((one) => visibleText(one.value)).join(", ")}
          </p>
        )}
        {summary && <Summary service={summary} />}
        <span className="ml-auto flex flex-wrap gap-2">
          <Link to="/explore" search={{ ...rest, q: only }} className="button">
            <Icon name="journey" /> Requests
          </Link>
          <Link to="/live" search={{ q: only }} className="button">
            <Icon name="play" /> Live
          </Link>
          <Link
            to="/explore"
            search={{
              ...rest,
              q: only,
              view: "compare",
              of: hasRequests ? REQUESTS : "",
              pick: hasRequests ? FAILED_REQUESTS : "has:error",
            }}
            className="button"
          >
            <Icon name="compare" /> What differs in errors?
          </Link>
        </span>
      </header>
      <div className="space-y-4 p-4">
        <Course name={name} hasRequests={hasRequests} />
        <Calls name={name} />
        <div className="grid items-start gap-4 lg:grid-cols-2">
          <Operations
            name={name}
            by={summary?.requests_from === "access_lines" ? "path" : "name"}
          />
          <Messages name={name} />
        </div>
      </div>
    </div>
  );
}

const SOURCES = {
  server_spans: "server spans",
  entry_spans: "entry spans",
  access_lines: "access lines",
  log_ids: "ids in logs",
};

function Summary({ service }: { service: ServiceSummary }) {
  const { ofRequests, rate, errorShare, p95 } = numbersOf(service);
  const parts = [
    `${formatRate(rate)} ${ofRequests ? "requests" : "records"}/s`,
    `${formatShare(errorShare)} errors`,
    p95 !== null && `p95 ${formatDuration(p95)}`,
    service.requests_from && `from ${SOURCES[service.requests_from]}`,
  ];
  return <p className="text-sm text-muted tabular-nums">{parts.filter(Boolean).join(" · ")}</p>;
}

function useNumbers(key: string, q: string, pipe: string) {
  const { times, asOf } = useScope();
  return useQuery<TableAnswer>({
    queryKey: [key, q, pipe, times, asOf],
    queryFn: ({ signal }) => aggregate({ q: `${q} | ${pipe}`, ...times }, signal),
    placeholderData: keepPreviousData,
    retry: false,
  });
}

/** Three charts side by side: how much, how often wrong, how slow. */
function Course({ name, hasRequests }: { name: string; hasRequests: boolean }) {
  const { times } = useScope();
  const width = bucketSeconds(times) / 2;
  const every = `every ${Math.max(1, Math.round(width))}s`;
  const only = condition("service", name);
  const served = useNumbers(
    "served",
    allOf(only, REQUESTS),
    `p50(duration), p95(duration), p99(duration) ${every}`,
  );
  const [all, failed] = hasRequests ? [REQUESTS, FAILED_REQUESTS] : ["", "has:error"];
  const counts = useNumbers("counts", allOf(only, all), `count() ${every}`);
  const errors = useNumbers("errors", allOf(only, failed), `count() ${every}`);
  return (
    <div className="grid gap-4 lg:grid-cols-3">
      <Panel
        title={hasRequests ? "Requests" : "Records"}
        answer={counts.data}
        format={formatCount}
        colors={["svc-0"]}
      />
      <Panel
        title={hasRequests ? "Failed requests" : "Errors"}
        answer={errors.data}
        format={formatCount}
        colors={["error-bar"]}
        empty="No errors"
      />
      <Panel
        title="Latency of requests"
        answer={served.data}
        format={formatNanos}
        colors={["svc-1", "svc-6", "svc-4"]}
        empty="No request has a duration"
      />
    </div>
  );
}

interface PanelProps {
  title: string;
  answer: TableAnswer | undefined;
  format: (value: number) => string;
  colors: string[];
  empty?: string;
}

/** Percentiles by their rank; a count is what its panel is about. */
function namedSeries(series: readonly Series[], title: string): Series[] {
  const name = (column: string) =>
    column.startsWith("count") ? title.toLowerCase() : column.replace("(duration)", "");
  return series
    .map((one) => ({ ...one, name: name(one.name) }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

function Panel({ title, answer, format, colors, empty = "No records" }: PanelProps) {
  const { times, zone, go } = useScope();
  const range = useMemo<[number, number] | null>(
    () => (times.start && times.end ? [Date.parse(times.start), Date.parse(times.end)] : null),
    [times],
  );
  const lines = useMemo(() => {
    const all = answer && timeSeriesOf(answer);
    return all && range ? wholeSteps(all, range) : all;
  }, [answer, range]);
  const series = useMemo(() => namedSeries(lines?.series ?? [], title), [lines, title]);
  return (
    <section className="panel min-w-0 p-3" aria-label={title}>
      <h2 className="panel-title mb-1">{title}</h2>
      <div className="h-[190px]">
        {lines && series.some((one) => one.values.some((value) => value !== null)) ? (
          <LinesChart
            label={title}
            xs={lines.xs}
            series={series}
            colors={colors}
            format={format}
            range={range}
            zone={zone}
            height={160}
            onChoose={(chosen) => {
              if (!chosen) return;
              go({
                from: new Date(chosen.from * 1000).toISOString(),
                to: new Date(chosen.until * 1000).toISOString(),
              });
            }}
          />
        ) : (
          answer && <p className="pt-14 text-center text-muted">{empty}</p>
        )}
      </div>
    </section>
  );
}

/** Who calls it, and whom it calls. */
function Calls({ name }: { name: string }) {
  const { times, asOf } = useScope();
  const graph = useQuery({
    queryKey: ["graph", condition("service", name), times, asOf],
    queryFn: ({ signal }) => serviceGraph({ q: condition("service", name), ...times }, signal),
    retry: false,
  });
  const edges = graph.data?.edges ?? [];
  return (
    <section className="panel grid min-h-16 gap-x-8 gap-y-2 p-3 lg:grid-cols-2" aria-label="Calls">
      {graph.error && <Failure error={graph.error} />}
      {graph.isPending && <p className="text-sm text-muted">Reading calls…</p>}
      {graph.data && (
        <>
          <Edges
            title="Called by"
            edges={edges.filter((edge) => edge.callee === name)}
            side="caller"
          />
          <Edges title="Calls" edges={edges.filter((edge) => edge.caller === name)} side="callee" />
        </>
      )}
    </section>
  );
}

function Edges({
  title,
  edges,
  side,
}: {
  title: string;
  edges: readonly GraphEdge[];
  side: "caller" | "callee";
}) {
  const { search } = useScope();
  const { q: _q, ...rest } = search;
  return (
    <div>
      <h2 className="panel-title mb-1">{title}</h2>
      {edges.length === 0 && <p className="text-sm text-muted">Nobody in this time</p>}
      <ul className="flex flex-wrap gap-x-5 text-sm">
        {edges.map((edge) => (
          <li
            key={`${edge[side]} ${edge.inferred} ${edge.kind}`}
            className="flex min-h-7 items-center gap-2"
          >
            <Link
              to="/services/$name"
              params={{ name: edge[side] }}
              search={rest}
              className="font-medium hover:underline"
            >
              <ServiceName name={edge[side]} inferred={edge.inferred} />
            </Link>
            <span className="text-muted tabular-nums">
              {edge.inferred && "~"}
              {edge.p95_ns === null ? "" : `p95 ${formatDuration(edge.p95_ns)}`}
              {edge.errors > 0 && (
                <span className="text-error">
                  {" "}
                  · {formatShare(edge.errors / edge.calls)} errors
                </span>
              )}
            </span>
          </li>
        ))}
      </ul>
    </div>
  );
}

const OPERATIONS_MAX = 20;

function Operations({ name, by }: { name: string; by: "name" | "path" }) {
  const { search } = useScope();
  const { q: _q, ...rest } = search;
  const only = condition("service", name);
  const all = useNumbers(
    "operations",
    allOf(only, REQUESTS),
    `count(), p95(duration) by ${by} | sort -count() | limit ${OPERATIONS_MAX}`,
  );
  const failed = useNumbers("failed-operations", allOf(only, FAILED_REQUESTS), `count() by ${by}`);
  const errors = new Map(
    (failed.data?.rows ?? []).map((row) => [valueText(row[0] ?? ""), numberOf(row[1]) ?? 0]),
  );
  return (
    <section className="panel p-3" aria-label="Operations">
      <h2 className="panel-title mb-1">Operations</h2>
      {all.error && <Failure error={all.error} />}
      {all.data?.rows.length === 0 && (
        <p className="text-sm text-muted">
          No requests: its logs have no ids, or it only calls others.
        </p>
      )}
      <table className="plain-table">
        <thead>
          <tr>
            <th scope="col">Name</th>
            <th scope="col">Requests</th>
            <th scope="col">Errors</th>
            <th scope="col">p95</th>
          </tr>
        </thead>
        <tbody>
          {all.data?.rows.map((row) => {
            const operation = valueText(row[0] ?? "");
            const p95 = numberOf(row[2]);
            const count = numberOf(row[1]) ?? 0;
            const bad = errors.get(operation) ?? 0;
            return (
              <tr key={operation}>
                <td>
                  <Link
                    to="/explore"
                    search={{
                      ...rest,
                      q: allOf(only, operation && condition(by, operation)),
                      sort: "slowest",
                    }}
                    className="row-link truncate"
                  >
                    <DataLine text={operation || "(no name)"} />
                  </Link>
                </td>
                <td>{count.toLocaleString("en")}</td>
                <td className={bad > 0 ? "text-error" : "text-muted"}>
                  {formatShare(bad / Math.max(1, count))}
                </td>
                <td>{p95 === null ? "–" : formatDuration(p95)}</td>
              </tr>
            );
          })}
        </tbody>
      </table>
    </section>
  );
}

function Messages({ name }: { name: string }) {
  const { search, times, asOf } = useScope();
  const { q: _q, ...rest } = search;
  const only = condition("service", name);
  const query = useQuery({
    queryKey: ["messages", name, times, asOf],
    queryFn: ({ signal }) => patterns({ q: only, ...times, limit: 12 }, signal),
    retry: false,
  });
  return (
    <section className="panel p-3" aria-label="Messages">
      <h2 className="panel-title mb-1">Messages</h2>
      {query.error && <Failure error={query.error} />}
      {query.data?.patterns.length === 0 && (
        <p className="text-sm text-muted">No log messages in this time.</p>
      )}
      <ul className="text-sm">
        {query.data?.patterns.map((one) => (
          <li key={one.pattern} className="flex items-baseline gap-3 py-1">
            <span className="w-14 shrink-0 text-right text-muted tabular-nums">
              {one.count.toLocaleString("en")}
            </span>
            <span className="min-w-0 truncate font-mono text-xs">
              <DataLine text={one.pattern} />
            </span>
          </li>
        ))}
      </ul>
      <Link to="/explore" search={{ ...rest, q: only, view: "patterns" }} className="link text-sm">
        All messages
      </Link>
    </section>
  );
}
