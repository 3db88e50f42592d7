// "I was paged": what changed in this time, without a question typed.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import { lazy, Suspense } from "react";
import { CreateAlert } from "../alerts/CreateAlert";
import { journeys, patterns, why, type ApiError, type Times, type WhyAnswer } from "../api";
import { DataLine } from "../components/Data";
import { JourneyLink } from "../components/JourneyLink";
import { ServiceName } from "../components/Tags";
import { Failure } from "../design/Notice";
import { narrowable, recordsPart } from "../query/edit";
import { patternQuery } from "../query/pattern";
import { periodBefore } from "../scope/scope";
import { useScope } from "../scope/ScopeProvider";
import { ErrorsCell, LatencyCell, RateCell } from "../services/cells";
import { ServiceLink } from "../services/ServiceLink";
import { changeOf, useServices } from "../services/useServices";
import { visibleText } from "../text/visible";
import { formatDuration } from "../time/duration";
import { describeRange } from "../time/range";
import { TimeCell } from "../time/TimeCell";
import { useStoreIsEmpty } from "../welcome/useStoreIsEmpty";
import { CauseCard } from "./CauseCard";
import "./overview.css";

const Welcome = lazy(() => import("../welcome/Welcome"));

export function OverviewPage() {
  const empty = useStoreIsEmpty();
  if (empty)
    return (
      <Suspense>
        <Welcome />
      </Suspense>
    );
  return (
    <div className="min-h-0 flex-1 space-y-5 overflow-y-auto p-4">
      <Causes />
      <div className="grid grid-cols-1 items-start gap-4 lg:grid-cols-[3fr_2fr]">
        <ServicesByChange />
        <div className="space-y-4">
          <FailedRequests />
          <NewMessages />
        </div>
      </div>
    </div>
  );
}

function Causes() {
  const { times, range, zone, asOf, query: described } = useScope();
  const records = narrowable(described);
  const query = useQuery<WhyAnswer, ApiError>({
    queryKey: ["why", records, times, asOf],
    queryFn: ({ signal }) => why({ q: records, ...times }, signal),
    placeholderData: keepPreviousData,
    retry: false,
  });
  const answer = query.data;
  const when = describeRange(range, zone).replace(/^Last/, "the last");
  return (
    <section aria-label="Causes" className="space-y-3">
      <header className="flex flex-wrap items-baseline gap-x-4">
        <h1 className="text-xl font-semibold tracking-tight">
          {query.isPending ? `Looking for causes in ${when}…` : titleOf(answer, when)}
        </h1>
        {answer?.causes.length === 0 && <p className="text-sm text-muted">{answer.summary}</p>}
        <CreateAlert q={recordsPart(described)} why className="ml-auto self-center" />
      </header>
      {query.error && <Failure error={query.error} retry={() => void query.refetch()} />}
      <div className="incidents" aria-busy={query.isPending}>
        {query.isPending &&
          [0, 1, 2].map((i) => <div key={i} className="incident panel" data-kind="none" />)}
        {answer?.causes.map((one) => (
          <CauseCard key={one.service} cause={one} answer={answer} />
        ))}
      </div>
      {answer?.notes?.map((note) => (
        <p key={note} className="text-sm wrap-anywhere text-muted first-letter:uppercase">
          {visibleText(note)}
        </p>
      ))}
    </section>
  );
}

function titleOf(answer: WhyAnswer | undefined, when: string): string {
  if (!answer) return "Overview";
  if (answer.verdict === "too_little_data") return `Too little data in ${when}`;
  const count = answer.causes.length;
  if (count === 0) return `Nothing unusual in ${when}`;
  return `${count} ${count === 1 ? "cause" : "causes"} of trouble in ${when}`;
}

const SERVICES_SHOWN = 10;

function ServicesByChange() {
  const { search } = useScope();
  const query = useServices();
  const rows = (query.data ?? []).toSorted((a, b) => changeOf(b) - changeOf(a));
  return (
    <section className="panel min-h-64 p-3" aria-label="Services">
      <h2 className="panel-title mb-1">Services by change</h2>
      {query.error && <Failure error={query.error} />}
      <table className="plain-table">
        <thead>
          <tr>
            <th scope="col">Service</th>
            <th scope="col" className="max-sm:hidden">
              Requests/s
            </th>
            <th scope="col">Errors</th>
            <th scope="col">p95</th>
          </tr>
        </thead>
        <tbody>
          {rows.slice(0, SERVICES_SHOWN).map((row) => (
            <tr key={row.name}>
              <td>
                <ServiceLink name={row.name} logsOnly={row.logsOnly} />
              </td>
              <td className="max-sm:hidden">
                <RateCell row={row} />
              </td>
              <td>
                <ErrorsCell row={row} />
              </td>
              <td>
                <LatencyCell row={row} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {query.data && rows.length === 0 && (
        <p className="p-2 text-muted">No service sent anything in this time.</p>
      )}
      {rows.length > SERVICES_SHOWN && (
        <Link to="/services" search={search} className="link px-2 text-sm">
          All {rows.length} services
        </Link>
      )}
    </section>
  );
}

function FailedRequests() {
  const { times, zone, asOf, search } = useScope();
  const query = useQuery({
    queryKey: ["recent-failures", times, asOf],
    queryFn: ({ signal }) => journeys({ q: "has:error", ...times, limit: 8 }, signal),
    placeholderData: keepPreviousData,
    retry: false,
  });
  const list = query.data?.journeys ?? [];
  return (
    <section className="panel min-h-48 p-3" aria-label="Recent failed requests">
      <h2 className="panel-title mb-1">Recent failed requests</h2>
      {query.error && <Failure error={query.error} />}
      {query.data && list.length === 0 && (
        <p className="text-sm text-muted">No errors in this time.</p>
      )}
      <ul>
        {list.map((one) => (
          <li
            key={one.id}
            className="relative flex h-8 items-center gap-3 border-t border-line text-sm first:border-0 hover:bg-hover"
          >
            <TimeCell time={one.start} zone={zone} />
            <JourneyLink id={one.id} className="row-link min-w-0 flex-1 truncate">
              <DataLine text={one.first_error?.text ?? one.root} />
            </JourneyLink>
            {one.first_error && (
              <ServiceName name={one.first_error.service} className="shrink-0 text-xs text-muted" />
            )}
            <span className="w-14 shrink-0 text-right text-muted tabular-nums">
              {formatDuration(one.duration_ns)}
            </span>
          </li>
        ))}
      </ul>
      {list.length > 0 && (
        <Link to="/explore" search={{ ...search, q: "has:error" }} className="link text-sm">
          All failed requests
        </Link>
      )}
    </section>
  );
}

/** Warnings and errors whose like was not there in the time before. */
function NewMessages() {
  const { times, asOf, search } = useScope();
  const before = periodBefore(times);
  const range: Times & { since?: string | undefined } = {
    start: before?.start,
    end: times.end,
    since: times.start,
  };
  const query = useQuery({
    queryKey: ["new-messages", times, asOf],
    queryFn: ({ signal }) => patterns({ q: "level>=warn", ...range, limit: 20 }, signal),
    enabled: before !== null,
    placeholderData: keepPreviousData,
    retry: false,
  });
  const fresh = (query.data?.patterns ?? []).filter((one) => one.new).slice(0, 5);
  if (fresh.length === 0) return null;
  return (
    <section className="panel p-3" aria-label="New warnings and errors">
      <h2 className="panel-title mb-1">New warnings and errors</h2>
      <ul>
        {fresh.map((one) => (
          <li
            key={one.pattern}
            className="relative flex h-8 items-center gap-3 border-t border-line text-sm first:border-0 hover:bg-hover"
          >
            <span className="w-12 shrink-0 text-right text-muted tabular-nums">
              {one.count.toLocaleString("en")} ×
            </span>
            <Link
              to="/explore"
              search={{ ...search, q: patternQuery(one.pattern) }}
              className="row-link min-w-0 flex-1 truncate font-mono text-xs"
            >
              <DataLine text={one.pattern} />
            </Link>
            <ServiceName
              name={one.services[0]?.name ?? ""}
              className="shrink-0 text-xs text-muted"
            />
          </li>
        ))}
      </ul>
    </section>
  );
}
