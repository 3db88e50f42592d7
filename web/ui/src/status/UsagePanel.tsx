// Which tenants, services and patterns take the space.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { usage, type ApiError, type Usage } from "../api";
import { Meter } from "../design/Meter";
import { Failure, Notice } from "../design/Notice";
import { visibleText } from "../text/visible";

const FIRST_ROWS = 10;
/** The server reads many records for an answer. */
const STALE_MS = 60_000;
const UNITS = ["B", "kB", "MB", "GB", "TB", "PB"];

export function formatBytes(bytes: number): string {
  const power = Math.min(Math.floor(Math.log10(Math.max(bytes, 1)) / 3), UNITS.length - 1);
  const number = bytes / 1000 ** power;
  const digits = { maximumFractionDigits: number < 10 ? 1 : 0 };
  return `${number.toLocaleString("en", digits)} ${UNITS[power]}`;
}

export function UsagePanel() {
  const [limit, setLimit] = useState(FIRST_ROWS);
  const { data, error, refetch } = useQuery<Usage, ApiError>({
    queryKey: ["usage", limit],
    queryFn: ({ signal }) => usage(limit, signal),
    staleTime: STALE_MS,
    placeholderData: keepPreviousData,
  });
  return (
    <section className="panel space-y-3 p-3" aria-label="Space">
      <h2 className="panel-title">What takes the space</h2>
      {error && <Failure error={error} retry={() => void refetch()} />}
      {!data && !error && <p className="text-sm text-muted">Measuring…</p>}
      {data && <Lists answer={data} />}
      {data && Math.max(data.services_total, data.patterns_total) > limit && (
        <button type="button" className="link text-sm" onClick={() => setLimit(limit * 5)}>
          Show more of {data.services_total} services and {data.patterns_total.toLocaleString("en")}{" "}
          patterns
        </button>
      )}
    </section>
  );
}

function Lists({ answer }: { answer: Usage }) {
  const { tenant, tenants, services, patterns, unflushed_records: unflushed } = answer;
  const own = tenants.find((one) => one.name === tenant)?.bytes ?? 0;
  const all = tenants.reduce((sum, one) => sum + one.bytes, 0);
  return (
    <>
      {answer.completeness.reasons?.map((reason) => (
        <Notice key={reason} tone="warn">
          {visibleText(reason)}
        </Notice>
      ))}
      <List title="Tenant" rows={tenants} whole={all} />
      <List title="Service" rows={services} whole={own} />
      <List
        title="Pattern"
        rows={patterns.map((one) => ({ ...one, name: one.pattern }))}
        whole={own}
      />
      <p className="text-sm text-muted">
        Services and patterns are those of the tenant {tenant}. Their sizes are estimates.
        {answer.sampled_share < 1 && " Patterns come from a sample of the logs."}
        {unflushed > 0 && ` Not counted: ${unflushed.toLocaleString("en")} in no shard yet.`}
      </p>
    </>
  );
}

interface Row {
  name: string;
  service?: string;
  bytes: number;
  logs: number;
  spans?: number;
}

function List({ title, rows, whole }: { title: string; rows: Row[]; whole: number }) {
  if (rows.length === 0) return null;
  return (
    <table className="plain-table table-fixed" aria-label={`Space by ${title.toLowerCase()}`}>
      <thead>
        <tr>
          <th scope="col">{title}</th>
          <th scope="col" className="w-24 text-right!">
            Records
          </th>
          <th scope="col" className="w-20 text-right! sm:w-56">
            Size
          </th>
        </tr>
      </thead>
      <tbody>
        {rows.map(({ name, service, bytes, logs, spans = 0 }) => (
          <tr key={`${service} ${name}`}>
            <td title={visibleText(name)}>
              <div className="line-clamp-4 whitespace-normal wrap-anywhere sm:line-clamp-1">
                {service && <span className="mr-2 text-muted">{visibleText(service)}</span>}
                <span className={service ? "data font-mono" : "data"}>{visibleText(name)}</span>
              </div>
            </td>
            <td className="text-right tabular-nums">{(logs + spans).toLocaleString("en")}</td>
            <td className="text-right tabular-nums">
              <div className="flex items-center justify-end gap-2">
                <Meter
                  share={bytes / (whole || 1)}
                  tone="accent"
                  className="h-2 w-28 max-sm:hidden"
                />
                <span className="w-16">{formatBytes(bytes)}</span>
              </div>
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
