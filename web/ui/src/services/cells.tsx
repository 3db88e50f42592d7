// Numbers of a service in a row: the value, its change, its course.

import { Spark } from "../design/Spark";
import { formatDuration } from "../time/duration";
import { isSlower, type ServiceRow } from "./useServices";

export function formatRate(rate: number): string {
  if (rate === 0) return "0";
  if (rate >= 100) return Math.round(rate).toLocaleString("en");
  return rate >= 1 ? rate.toFixed(1) : rate >= 0.01 ? rate.toFixed(2) : "< 0.01";
}

export function formatShare(share: number): string {
  const percent = share * 100;
  return percent === 0
    ? "0 %"
    : percent < 0.1
      ? "< 0.1 %"
      : `${Number(percent.toFixed(percent < 10 ? 1 : 0))} %`;
}

interface NumberCellProps {
  text: string;
  /** Where it is not that of the column. */
  unit?: string | undefined;
  before?: string | undefined;
  /** Whether it is worth a colour. */
  bad: boolean;
  values: readonly (number | null)[];
  tone?: "quiet" | "error";
}

function NumberCell({ text, unit, before, bad, values, tone = "quiet" }: NumberCellProps) {
  return (
    <span
      className="flex items-center justify-end gap-2"
      title={before === undefined ? undefined : `before: ${before}`}
    >
      {unit ? (
        <span className="text-xs text-faint">{unit}</span>
      ) : (
        <Spark values={values} tone={tone} className="h-4 w-16 max-sm:hidden" />
      )}
      <span className={`w-16 ${bad ? "font-semibold text-error" : ""}`}>{text}</span>
    </span>
  );
}

export function RateCell({ row }: { row: ServiceRow }) {
  const before = row.before && formatRate(row.before.rate);
  return (
    <NumberCell
      text={formatRate(row.now.rate)}
      unit={row.now.ofRequests ? undefined : "records"}
      before={before ?? undefined}
      bad={false}
      values={row.requests}
    />
  );
}

const ERROR_POINTS = 0.02;

export function ErrorsCell({ row }: { row: ServiceRow }) {
  const bad = row.now.errorShare > (row.before?.errorShare ?? 0) + ERROR_POINTS;
  const before = row.before && formatShare(row.before.errorShare);
  return (
    <NumberCell
      text={formatShare(row.now.errorShare)}
      before={before ?? undefined}
      bad={bad}
      values={row.errors}
      tone="error"
    />
  );
}

export function LatencyCell({ row }: { row: ServiceRow }) {
  const { p95 } = row.now;
  if (p95 === null)
    return (
      <span className="text-faint" title="No request has a duration">
        –
      </span>
    );
  const before = row.before?.p95 ?? null;
  return (
    <NumberCell
      text={formatDuration(p95)}
      before={before === null ? undefined : formatDuration(before)}
      bad={isSlower(p95, before)}
      values={row.p95}
    />
  );
}
