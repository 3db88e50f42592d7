// One cause as the server has found it: what, since when, whom it hurts, and where to go on.

import { Link } from "@tanstack/react-router";
import type { Cause, WhyAnswer } from "../api";
import { Spark } from "../design/Spark";
import { useScope } from "../scope/ScopeProvider";
import { ServiceLink } from "../services/ServiceLink";
import { counted } from "../text/counted";
import { visibleText } from "../text/visible";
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

export function CauseCard({ cause, answer }: { cause: Cause; answer: WhyAnswer }) {
  const { zone, search } = useScope();
  const clock = (time: string) => {
    const { date, time: ofDay } = clockAt(instantOfMillis(Date.parse(time)), zone);
    const isOld = Date.parse(answer.end) - Date.parse(time) > DAY_MS / 2;
    return `${isOld ? `${date} ` : ""}${ofDay.slice(0, 5)}`;
  };
  const tz = search.tz ? { tz: search.tz } : {};
  // The records of a silence lie before it.
  const first = cause.requests > 0 ? cause.began : cause.baseline_start;
  const during = {
    ...tz,
    from: minute(first, Math.floor),
    to: minute(cause.ended ?? answer.end, Math.ceil),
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
  const isEstimate = answer.requests_total > answer.requests;
  return (
    <article className="incident panel" data-kind={cause.kind}>
      <h2 className="flex min-w-0 flex-wrap items-baseline gap-x-2 font-semibold">
        <ServiceLink
          name={cause.service}
          q={search.q && comparison?.query}
          wraps
          className="font-semibold hover:underline"
        />
        <span className={cause.kind === "errors" ? "text-error" : "text-warn"}>{cause.kind}</span>
        <span className="text-sm font-normal text-muted tabular-nums">
          {cause.ended
            ? `${clock(cause.began)}–${clock(cause.ended)}`
            : `since ${clock(cause.began)}`}
          {cause.requests > 0 &&
            ` · ${isEstimate ? "about " : ""}${counted(cause.requests, cause.has_ids ? "request" : "log")}`}
        </span>
      </h2>
      <p className="text-sm wrap-anywhere">{visibleText(cause.summary)}</p>
      {cause.trend.some(Boolean) && (
        <Spark
          values={cause.trend}
          tone={cause.kind === "errors" ? "error" : "warn"}
          className="h-9 w-full"
        />
      )}
      <Details cause={cause} />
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
          search={{ ...during, q: cause.query, ...(isSlow ? { sort: "slowest" } : {}) }}
          className="button"
        >
          {cause.query.startsWith("id:")
            ? "Example requests"
            : RECORDS_LINK[cause.kind][cause.has_ids ? 0 : 1]}
        </Link>
      </div>
    </article>
  );
}

function Details({ cause: { affected, fields, evidence } }: { cause: Cause }) {
  const [first, ...others] = evidence;
  return (
    <dl className="incident-reason">
      {affected.length > 0 && (
        <div>
          <dt>Hurts</dt>
          <dd>{affected.map((one) => visibleText(one.service)).join(", ")}</dd>
        </div>
      )}
      {fields.length > 0 && (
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
            {others.map(({ summary, query }) => (
              <div key={`${summary} ${query}`}>{visibleText(summary)}</div>
            ))}
          </dd>
        </div>
      )}
    </dl>
  );
}
