// One root cause as the server has found it: what, since when, whom it affects, and where to go on.

import { Link } from "@tanstack/react-router";
import type { Cause, WhyAnswer } from "../api";
import { TargetLink } from "../calls/TargetLink";
import { highestOf, Spark } from "../design/Spark";
import { useScope } from "../scope/ScopeProvider";
import { ServiceLink } from "../services/ServiceLink";
import { counted } from "../text/counted";
import { visibleText } from "../text/visible";
import { formatDuration } from "../time/duration";
import { clockAt, instantOfMillis } from "../time/instant";
import { Examples } from "./Examples";
import { inReadingOrder, isOpaque } from "./fieldOrder";

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;

/** With ids, and without. */
const RECORDS_LINK: Record<Cause["kind"], [string, string]> = {
  errors: ["Failed requests", "Error logs"],
  slow: ["Slow requests", "Slow logs"],
  network: ["Slow requests", "Slow logs"],
  changed: ["Requests", "Logs"],
};

/** Whole minutes read better in the address and above the page. */
function minute(time: string, round: (minutes: number) => number): string {
  return new Date(round(Date.parse(time) / MINUTE_MS) * MINUTE_MS).toISOString();
}

const percent = (share: number) => `${Math.round(share * 100)} %`;

interface CauseCardProps {
  cause: Cause;
  answer: WhyAnswer;
}

export function CauseCard({ cause, answer }: CauseCardProps) {
  const { zone, search } = useScope();
  const clock = (time: string) => {
    const { date, time: ofDay } = clockAt(instantOfMillis(Date.parse(time)), zone);
    const isOld = Date.parse(answer.end) - Date.parse(time) > DAY_MS / 2;
    return `${isOld ? `${date} ` : ""}${ofDay.slice(0, 5)}`;
  };
  const tz = search.tz ? { tz: search.tz } : {};
  // The records of a silence lie before it.
  const began = cause.requests > 0 ? cause.began : cause.baseline_start;
  // The query has its own bounds, and a relation may need the records before them.
  const first = Date.parse(began) < Date.parse(answer.start) ? began : answer.start;
  const during = {
    ...tz,
    from: minute(first, Math.floor),
    to: minute(answer.end, Math.ceil),
  };
  // The comparison needs the time before the cause.
  const isEarlier = Date.parse(cause.baseline_start) < Date.parse(answer.start);
  const earliest = isEarlier ? cause.baseline_start : answer.start;
  const whole = {
    ...tz,
    from: minute(earliest, Math.floor),
    to: minute(answer.end, Math.ceil),
  };
  const { comparison } = cause;
  const isSlow = cause.kind === "slow" || cause.kind === "network";
  return (
    <article className="incident panel" data-kind={cause.kind}>
      <h2 className="flex min-w-0 flex-wrap items-baseline gap-x-2 font-semibold">
        <CulpritName cause={cause} q={search.q && comparison?.query} />
        <span className={cause.kind === "errors" ? "text-error" : "text-warn"}>{cause.kind}</span>
        <span className="text-sm font-normal text-muted tabular-nums">
          {cause.ended
            ? `${clock(cause.began)}–${clock(cause.ended)}`
            : `since ${clock(cause.began)}`}
          {cause.requests > 0 &&
            ` · ${cause.is_estimate ? "about " : ""}${counted(cause.requests, cause.has_ids ? "request" : "log")}`}
        </span>
      </h2>
      <p className="text-sm wrap-anywhere">{visibleText(cause.summary)}</p>
      {cause.trend.some(Boolean) && <Trend cause={cause} answer={answer} clock={clock} />}
      <GoesWith fields={cause.fields} />
      <details className="text-sm">
        <summary className="cursor-pointer leading-6 text-muted">
          Evidence, {percent(cause.confidence)} confidence
        </summary>
        <Details cause={cause} range={{ ...tz, from: answer.start, to: answer.end }} />
      </details>
      <div className="mt-auto flex flex-wrap gap-2 pt-1">
        {comparison && (
          <Link
            to="/explore"
            search={{
              ...whole,
              view: "compare",
              q: comparison.query,
              of: comparison.of,
              pick: comparison.pick,
            }}
            className="button button-primary"
          >
            What differs?
          </Link>
        )}
        <Link
          to="/explore"
          search={{
            ...during,
            q: cause.query,
            ...(cause.has_ids && { view: "journeys" }),
            ...(isSlow ? { sort: "slowest" } : {}),
          }}
          className="button"
        >
          {RECORDS_LINK[cause.kind][cause.has_ids ? 0 : 1]}
        </Link>
      </div>
    </article>
  );
}

/** The affected requests over the time range. The cards of one kind have the same scale. */
function Trend({ cause, answer, clock }: CauseCardProps & { clock: (time: string) => string }) {
  const alike = answer.causes.filter((one) => one.kind === cause.kind);
  const max = highestOf(alike.map((one) => one.trend));
  const length = Date.parse(answer.end) - Date.parse(answer.start);
  const middle = new Date(Date.parse(answer.start) + length / 2).toISOString();
  const step = formatDuration((length * 1e6) / cause.trend.length);
  return (
    <div
      className="incident-trend"
      title={`Affected ${cause.has_ids ? "requests" : "logs"} in each ${step}`}
    >
      <p className="flex flex-col justify-between text-right">
        <span>{max.toLocaleString("en")}</span>
        <span>0</span>
      </p>
      <Spark
        values={cause.trend}
        max={max}
        tone={cause.kind === "errors" ? "error" : "warn"}
        className="h-12 w-full border-b border-line-strong"
      />
      <p className="col-start-2 flex justify-between">
        <span>{clock(answer.start)}</span>
        <span>{clock(middle)}</span>
        <span>{clock(answer.end)}</span>
      </p>
    </div>
  );
}

const TARGET_KINDS = new Set(["database", "cache", "queue", "model", "partner"]);
const NAME_CLASS = "culprit-name font-semibold wrap-anywhere";

/** A service and a target have a page. */
function CulpritName({ cause: { culprit, service }, q }: { cause: Cause; q: string | undefined }) {
  if (culprit.kind === "service") {
    return <ServiceLink name={service} q={q} wraps className="font-semibold hover:underline" />;
  }
  const { kind, name } = culprit;
  return (
    <>
      {TARGET_KINDS.has(kind) ? (
        <TargetLink name={name} withQuery={false} className={`${NAME_CLASS} hover:underline`}>
          {visibleText(name)}
        </TargetLink>
      ) : (
        <span className={NAME_CLASS}>{visibleText(name)}</span>
      )}
      <span className="badge">{kind}</span>
    </>
  );
}

function GoesWith({ fields }: Pick<Cause, "fields">) {
  if (fields.length === 0) return null;
  return (
    <dl className="incident-reason">
      <div>
        <dt>Goes with</dt>
        <dd>
          {inReadingOrder(fields).map(({ field, value, share, usual_share }) => (
            <div key={`${field} ${value}`}>
              <span className={isOpaque({ field, value }) ? "text-muted" : "font-semibold"}>
                {visibleText(`${field} ${value}`)}
              </span>{" "}
              <span className="whitespace-nowrap text-muted">
                {percent(share)} vs {percent(usual_share)}
              </span>
            </div>
          ))}
        </dd>
      </div>
    </dl>
  );
}

interface DetailsProps {
  cause: Cause;
  /** The time range in which the server has counted the evidence. */
  range: { from: string; to: string; tz?: string };
}

function Details({ cause, range }: DetailsProps) {
  const { affected, alternative, culprit, evidence } = cause;
  const [first, ...others] = evidence;
  const records = ({ query, count, requests }: Cause["evidence"][number]) => (
    <Link
      to="/explore"
      search={{ ...range, q: query, view: "records" }}
      className="link whitespace-nowrap underline"
    >
      {count === null ? "Records" : counted(count, "record")}
      {requests !== null && requests !== count && ` in ${counted(requests, "request")}`}
    </Link>
  );
  return (
    <dl className="incident-reason mt-1.5">
      {culprit.statement && (
        <div>
          <dt>Statement</dt>
          <dd className="line-clamp-3 font-mono text-xs">{visibleText(culprit.statement)}</dd>
        </div>
      )}
      {first && (
        <div>
          <dt>Records</dt>
          <dd>
            {!cause.summary.includes(first.summary) && `${visibleText(first.summary)} `}
            {records(first)}
          </dd>
        </div>
      )}
      {alternative && (
        <div>
          <dt>Or</dt>
          <dd>
            <span className="font-semibold">{visibleText(alternative.culprit.name)}</span>.{" "}
            {visibleText(alternative.summary)}
          </dd>
        </div>
      )}
      {affected.length > 0 && (
        <div>
          <dt>Affected</dt>
          <dd>{affected.map((one) => visibleText(one.service)).join(", ")}</dd>
        </div>
      )}
      {first && first.journeys.length > 0 && (
        <div>
          <dt>Examples</dt>
          <dd>
            <Examples ids={first.journeys} />
          </dd>
        </div>
      )}
      {others.length > 0 && (
        <div>
          <dt>Also</dt>
          <dd className="space-y-1">
            {others.map((one) => (
              <div key={`${one.summary} ${one.query}`}>
                {visibleText(one.summary)} {records(one)}
              </div>
            ))}
          </dd>
        </div>
      )}
    </dl>
  );
}
