// The latest failed requests of the scope. If no error has an ID, the latest errors themselves.

import { Link } from "@tanstack/react-router";
import type { ReactNode } from "react";
import { journeys, search, type JourneySummary, type LogOrSpan, type Scoped } from "../api";
import { DataLine } from "../components/Data";
import { JourneyLink } from "../components/JourneyLink";
import { PartialMark, ServiceName } from "../components/Tags";
import { Failure } from "../design/Notice";
import { useOneTabStop } from "../design/useOneTabStop";
import { errorText } from "../journey/summary";
import { allOf, condition, narrowable } from "../query/edit";
import { WholeRequests } from "../query/WholeRequests";
import { useScope } from "../scope/ScopeProvider";
import { useAnswer } from "../scope/useAnswer";
import { FAILURES } from "../services/requests";
import { shortMessage } from "../records/message";
import { formatDuration } from "../time/duration";
import { TimeCell } from "../time/TimeCell";

const FAILURES_SHOWN = 6;
const LINK_CLASS = "row-link block truncate leading-6";

async function load(scoped: Scoped, signal: AbortSignal) {
  const question = { ...scoped, limit: FAILURES_SHOWN };
  const { journeys: requests } = await journeys({ ...question, only: "requests" }, signal);
  const records = requests.length > 0 ? [] : (await search(question, signal)).records;
  return { requests, records };
}

export function RecentFailures() {
  const scope = useScope();
  const q = allOf(narrowable(scope.query), FAILURES);
  const { data, error, isPending, refetch } = useAnswer("recent-failures", q, load);
  const rows = useOneTabStop<HTMLUListElement>();
  const { requests = [], records = [] } = data ?? {};
  const [what, view] = records.length > 0 ? ["errors", "records"] : ["failed requests", "journeys"];
  return (
    <section className="panel p-3" aria-label={`Recent ${what}`} aria-busy={isPending}>
      <h2 className="panel-title mb-1">Recent {what}</h2>
      {error && <Failure error={error} retry={() => void refetch()} />}
      <ul {...rows} className="plain-list">
        {requests.map((request) => (
          <FailedRequest key={request.id} request={request} />
        ))}
        {records.map((record) => (
          <ErrorRecord key={record.record_id} q={q} record={record} />
        ))}
      </ul>
      {requests.length + records.length > 0 ? (
        <Link to="/explore" search={{ ...scope.search, q, view }} className="link panel-more">
          All {what}
        </Link>
      ) : (
        data && (
          <p className="text-sm text-muted">
            No {scope.q && "matching "}errors in this time.{" "}
            <WholeRequests className="link underline" />
          </p>
        )
      )}
    </section>
  );
}

function FailedRequest({ request }: { request: JourneySummary }) {
  const { id, root, start, first_error: error, services } = request;
  return (
    <li>
      <JourneyLink id={id} className={LINK_CLASS}>
        <DataLine text={(error && errorText(error)) || root} />
      </JourneyLink>
      <Origin service={error?.service ?? services[0] ?? ""} time={start}>
        {request.partial && <PartialMark />}
        <span className="w-14 text-right">{formatDuration(request.duration_ns)}</span>
      </Origin>
    </li>
  );
}

function ErrorRecord({ q, record }: { q: string; record: LogOrSpan }) {
  const scope = useScope();
  const ofService = allOf(q, record.service && condition("service", record.service));
  return (
    <li>
      <Link
        to="/explore"
        search={{ ...scope.search, q: ofService, view: "records" }}
        className={LINK_CLASS}
      >
        <DataLine text={shortMessage(record) || "(no message)"} />
      </Link>
      <Origin service={record.service ?? ""} time={record.timestamp} />
    </li>
  );
}

/** The service has a line of its own, so that a long message takes no room from it. */
function Origin(props: { service: string; time: string; children?: ReactNode }) {
  const { zone } = useScope();
  return (
    <p className="flex gap-3 text-xs whitespace-nowrap text-muted tabular-nums">
      <ServiceName name={props.service} className="flex-1" />
      <TimeCell time={props.time} zone={zone} />
      {props.children}
    </p>
  );
}
