// Numbers of a service in a row: the value, its change, its course.

import type { ServiceSummary } from "../api";
import { Spark } from "../design/Spark";
import { formatLatency, formatShare, formatTraffic, otherErrors } from "./format";
import { numbersBefore, numbersOf, OF_RECORDS } from "./requests";
import type { Trend } from "./trends";

interface NumberCellProps {
  text: string;
  /** Where it is not that of the column. */
  unit?: string | undefined;
  before: string | null;
  isWorse?: boolean | null | undefined;
  values: readonly (number | null)[] | undefined;
  max?: number | undefined;
  tone?: "quiet" | "error";
}

function NumberCell({ text, unit, before, isWorse, values, max, tone = "quiet" }: NumberCellProps) {
  return (
    <span
      className="flex items-center justify-end gap-2"
      title={before === null ? undefined : `before: ${before}`}
    >
      {unit ? (
        <span className="text-xs text-faint">{unit}</span>
      ) : (
        <Spark values={values ?? []} max={max} tone={tone} className="h-4 w-16 max-sm:hidden" />
      )}
      <span
        className={`whitespace-nowrap sm:min-w-16 ${isWorse ? "font-semibold text-error" : ""}`}
      >
        {text}
      </span>
    </span>
  );
}

interface CellProps {
  service: ServiceSummary;
  trend: Trend | undefined;
}

export function RateCell({ service, trend, title }: CellProps & { title: string }) {
  const [now, before] = [numbersOf(service), numbersBefore(service)];
  return (
    <NumberCell
      text={formatTraffic(now)}
      unit={now.counted === OF_RECORDS && title !== "Records/s" ? "records" : undefined}
      before={before && formatTraffic(before)}
      values={trend?.count}
    />
  );
}

export function ErrorsCell({ service, trend }: CellProps) {
  const before = numbersBefore(service);
  const { errorShare } = numbersOf(service);
  return (
    <NumberCell
      text={formatShare(errorShare)}
      unit={otherErrors(service)}
      before={before && formatShare(before.errorShare)}
      isWorse={service.has_more_errors}
      values={trend?.errors}
      max={trend?.errorsMax}
      tone="error"
    />
  );
}

export function LatencyCell({ service, trend }: CellProps) {
  const [{ p95 }, before] = [numbersOf(service), numbersBefore(service)];
  if (p95 === null)
    return (
      <span className="text-faint" title="No request has a duration">
        –
      </span>
    );
  return (
    <NumberCell
      text={formatLatency(p95)}
      before={before && formatLatency(before.p95)}
      isWorse={service.is_slower}
      values={trend?.p95}
    />
  );
}
