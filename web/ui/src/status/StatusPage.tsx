// Does needle receive and keep everything? Where it listens, what it refused, how much room is
// left.

import { useQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import { BASE } from "../api/base";
import { ApiError, metrics, status, type ServerStatus } from "../api";
import { Failure, Notice } from "../design/Notice";
import { Meter } from "../design/Meter";
import { healthOf } from "../shell/HealthDot";
import { useScope } from "../scope/ScopeProvider";
import { useSession } from "../session/useSession";
import { visibleText } from "../text/visible";
import { formatDuration } from "../time/duration";
import { TimeCell } from "../time/TimeCell";
import { DiscardedMetrics } from "./DiscardedMetrics";
import { formatBytes, UsagePanel } from "./UsagePanel";

const POLL_MS = 5_000;

export function StatusPage() {
  const query = useQuery<ServerStatus, ApiError>({
    queryKey: ["status"],
    queryFn: ({ signal }) => status(signal),
    refetchInterval: POLL_MS,
  });
  const hasFilter = Boolean(useSession().data?.filter);
  if (!query.data) {
    return (
      <div className="p-4">
        {query.error ? (
          <Failure error={query.error} retry={() => void query.refetch()} />
        ) : (
          <p role="status" className="text-muted">
            Loading…
          </p>
        )}
      </div>
    );
  }
  const answer = query.data;
  const { tone, word } = healthOf(answer, Date.now());
  return (
    <div className="min-h-0 flex-1 overflow-y-auto">
      <div className="mx-auto max-w-5xl space-y-4 p-4">
        <header className="flex flex-wrap items-baseline gap-x-4">
          <h1 className="text-xl font-semibold tracking-tight">{word}</h1>
          <p className="text-sm text-muted">
            needle {answer.version}, running for{" "}
            {formatDuration((Date.now() - Date.parse(answer.started)) * 1e6)}
          </p>
        </header>
        {query.error && <Failure error={query.error} />}
        {[...answer.not_ready, ...answer.partial].map((reason) => (
          <Notice key={reason} tone={tone === "error" ? "error" : "warn"}>
            <span className="data">{visibleText(reason)}</span>
          </Notice>
        ))}
        <DiscardedMetrics status={answer} />
        <div className="grid items-start gap-4 lg:grid-cols-2">
          <Listeners answer={answer} />
          <Storage answer={answer} />
        </div>
        {!hasFilter && (
          <>
            <Refused answer={answer} />
            <p className="text-sm text-muted">
              Is a time, a level or an id wrong? See{" "}
              <Link to="/formats" className="link">
                how log lines are read
              </Link>
              .
            </p>
            <UsagePanel />
            <Received />
          </>
        )}
      </div>
    </div>
  );
}

const PROTOCOLS: Record<string, string> = {
  "otlp-grpc": "OTLP over gRPC",
  "otlp-http": "OTLP over HTTP",
  http: "UI, API, log lines, OTLP over HTTP",
};

function Listeners({ answer }: { answer: ServerStatus }) {
  const titleOf = (name: string) =>
    PROTOCOLS[name] ?? answer.protocols.find((one) => one.name === name)?.title ?? name;
  const isOff = (name: string) => answer.listeners.every((one) => one.name !== name);
  const others = answer.protocols.flatMap(({ name, title, path, has_port }) => {
    const ways = [path && BASE + path, has_port && isOff(name) && `off: --${name}`].filter(Boolean);
    return ways.length > 0 ? [{ title, way: ways.join(", ") }] : [];
  });
  return (
    <section className="panel p-3" aria-label="Listeners">
      <h2 className="panel-title mb-1">Listening on</h2>
      <table className="plain-table">
        <thead>
          <tr>
            <th scope="col">For</th>
            <th scope="col">Address</th>
            <th scope="col">TLS</th>
          </tr>
        </thead>
        <tbody>
          {answer.listeners.map((one) => (
            <tr key={one.name}>
              <td>{titleOf(one.name)}</td>
              <td className="font-mono">{one.address}</td>
              <td>{one.tls ? "yes" : "no"}</td>
            </tr>
          ))}
        </tbody>
      </table>
      <details className="mt-1 text-sm">
        <summary className="cursor-pointer py-1 text-muted">Paths and protocols</summary>
        <dl className="grid grid-cols-[auto_1fr] gap-x-4 gap-y-1">
          {others.map(({ title, way }) => (
            <div key={title} className="contents">
              <dt>{title}</dt>
              <dd className="font-mono wrap-anywhere">{way}</dd>
            </div>
          ))}
        </dl>
      </details>
      <Link to="/setup" search={{}} className="link panel-more">
        How to send data
      </Link>
    </section>
  );
}

function Storage({ answer: { disk, retention } }: { answer: ServerStatus }) {
  const kept = (ms: number | null) =>
    ms === null ? "for ever" : `for ${formatDuration(ms * 1e6)}`;
  return (
    <section className="panel space-y-3 p-3" aria-label="Storage">
      <h2 className="panel-title">Storage</h2>
      {disk && (
        <p className="flex items-center gap-3 text-sm">
          <Meter
            share={1 - disk.free_bytes / disk.total_bytes}
            tone={disk.free_bytes < disk.total_bytes * 0.05 ? "error" : "accent"}
            className="h-2 w-40"
          />
          {formatBytes(disk.free_bytes)} free of {formatBytes(disk.total_bytes)}
        </p>
      )}
      <p className="text-sm text-muted">
        Logs are kept {kept(retention.logs_ms)}, spans {kept(retention.spans_ms)}.
      </p>
    </section>
  );
}

function Refused({ answer: { refused } }: { answer: ServerStatus }) {
  const { zone } = useScope();
  return (
    <section className="panel p-3" aria-label="Refused senders">
      <h2 className="panel-title mb-1">Refused senders</h2>
      {refused.length === 0 && (
        <p className="text-sm text-muted">
          None since the start. A client on a wrong port or without a token shows up here.
        </p>
      )}
      <ul>
        {refused.map((one) => (
          <li
            key={`${one.peer} ${one.listener} ${one.reason}`}
            className="flex flex-wrap items-baseline gap-x-4 border-t border-line py-1.5 text-sm first:border-0"
          >
            <TimeCell time={one.last} zone={zone} />
            <span className="font-mono">{one.peer || "unknown"}</span>
            <span className="min-w-0 flex-1">{visibleText(one.reason)}</span>
            <span className="text-muted tabular-nums">
              {one.requests.toLocaleString("en")} {one.requests === 1 ? "request" : "requests"}
            </span>
          </li>
        ))}
      </ul>
    </section>
  );
}

/** Names of metrics, and what they count. */
const COUNTED = [
  ["needle_records_stored_total", "Records stored since the start"],
  ["needle_records_rejected_total", "Records rejected"],
  ["needle_records_dropped_total", "Records dropped by rules"],
  ["needle_ingest_redacted_values_total", "Values redacted"],
  ["needle_storage_live_records", "Records in memory, not yet in a shard"],
  ["needle_storage_shards", "Shards"],
  ["needle_storage_wal_failures_total", "Failed writes to the log"],
  ["needle_storage_seal_failures_total", "Failed flushes"],
] as const;

function Received() {
  const query = useQuery({
    queryKey: ["metrics"],
    queryFn: ({ signal }) => metrics(signal),
    refetchInterval: POLL_MS,
    retry: false,
  });
  const known = COUNTED.flatMap(([name, words]) => {
    const value = query.data?.get(name);
    return value === undefined ? [] : [{ name, words, value }];
  });
  // The counts cover all tenants and records, which not every reader may see.
  if (query.error instanceof ApiError && query.error.status === 403) return null;
  return (
    <section className="panel p-3" aria-label="Counts">
      <h2 className="panel-title mb-1">Counts</h2>
      {query.error && <Failure error={query.error} />}
      {query.data?.get("needle_storage_retention_held") === 1 && (
        <Notice tone="warn">
          The new retention would delete stored records, so they stay for now. Correct it, or
          confirm it with <code>needle delete --retention</code>.
        </Notice>
      )}
      <dl className="grid gap-x-8 text-sm sm:grid-cols-2">
        {known.map((one) => (
          <div key={one.name} className="flex justify-between border-t border-line py-1.5">
            <dt className="text-muted">{one.words}</dt>
            <dd className="tabular-nums">{one.value.toLocaleString("en")}</dd>
          </div>
        ))}
      </dl>
      <p className="mt-2 text-sm text-muted">
        All metrics for Prometheus:{" "}
        <a href={`${BASE}/metrics`} className="link">
          /metrics
        </a>
        .
      </p>
    </section>
  );
}
