// How is this service, since when, and because of whom?

import { Link, useParams } from "@tanstack/react-router";
import { fieldValues, type ServiceSummary } from "../api";
import { OutgoingCalls } from "../calls/OutgoingCalls";
import { DataLine } from "../components/Data";
import { ServiceName } from "../components/Tags";
import { Empty } from "../design/Empty";
import { Icon } from "../design/Icon";
import { LoadingRows } from "../design/Loading";
import { ErrorsLink } from "../errors/ErrorsLink";
import { allOf, condition, narrowable, recordsPart } from "../query/edit";
import { QueryFailure, QueryProblem } from "../query/QueryProblem";
import { ALL_TIME } from "../scope/scope";
import { WholeRequests } from "../query/WholeRequests";
import { useScope } from "../scope/ScopeProvider";
import { useAnswer } from "../scope/useAnswer";
import { counted } from "../text/counted";
import { describeChange, describeNumbers } from "./format";
import { Messages } from "./Messages";
import { Operations } from "./Operations";
import { QueryNote } from "./QueryNote";
import { numbersOf } from "./requests";
import { ServiceCalls } from "./ServiceCalls";
import { ServiceCharts } from "./ServiceCharts";
import { useServices } from "./useServices";

export function ServicePage() {
  const { name } = useParams({ from: "/services/$name" });
  const { q, query, search } = useScope();
  return (
    <div className="min-h-0 flex-1 overflow-y-auto">
      <header className="page-head">
        <span className="flex min-w-0 items-center gap-3">
          <Link to="/services" search={search} className="icon-button -ml-2" title="All services">
            <Icon name="back" size={16} />
            <span className="sr-only">All services</span>
          </Link>
          <h1 className="flex min-w-0 text-lg font-semibold">
            <ServiceName name={name} wraps />
          </h1>
        </span>
        <QueryNote />
      </header>
      {query.error ? <QueryProblem text={q} {...query.error} /> : <Service name={name} />}
    </div>
  );
}

function Service({ name }: { name: string }) {
  const { query } = useScope();
  const { data, error, refetch } = useServices();
  if (error && !data)
    return <QueryFailure text={recordsPart(query)} error={error} retry={() => void refetch()} />;
  if (!data) return <LoadingRows />;
  const service = data.ranked.find((one) => one.name === name);
  if (!service) return <NoRecords isSilent={data.silent.includes(name)} />;
  const q = allOf(narrowable(query), condition("service", name));
  return (
    <div className="space-y-4 p-4">
      <div className="flex flex-wrap items-center justify-between gap-x-6 gap-y-3">
        <Summary service={service} q={q} />
        <Actions service={service} q={q} />
      </div>
      <ServiceCharts q={q} counted={numbersOf(service).counted} />
      <div className="flex flex-col gap-4 empty:hidden *:min-w-0 lg:flex-row lg:items-start lg:*:flex-1">
        <Operations service={service} q={q} />
        <ServiceCalls name={name} q={q} />
      </div>
      {service.spans > 0 && <OutgoingCalls q={q} />}
      {service.logs > 0 && <Messages q={q} />}
    </div>
  );
}

function NoRecords({ isSilent }: { isSilent: boolean }) {
  const { q, times, search, go } = useScope();
  return (
    <Empty title={`No ${q ? "matching " : ""}records of this service in this time`}>
      {isSilent && <p>It had records in the time before.</p>}
      <p className="flex flex-wrap gap-2">
        <WholeRequests />
        {q && (
          <button type="button" className="button" onClick={() => go({ q: "" })}>
            Remove the query
          </button>
        )}
        {times.end !== undefined && (
          <button type="button" className="button" onClick={() => go({ from: ALL_TIME, to: "" })}>
            Show all time
          </button>
        )}
        <Link to="/services" search={search} className="button">
          All services
        </Link>
      </p>
    </Empty>
  );
}

const SOURCES = {
  server_spans: "its server spans",
  entry_spans: "its entry spans",
  access_lines: "its access lines",
  log_ids: "the IDs in its logs",
};

const VERSIONS_SHOWN = 5;

interface ServiceProps {
  service: ServiceSummary;
  /** The records of the scope that are the service's. */
  q: string;
}

function Summary({ service, q }: ServiceProps) {
  const versions = useAnswer("versions", q, (scoped, signal) =>
    fieldValues({ ...scoped, name: "version", limit: VERSIONS_SHOWN + 1 }, signal),
  );
  const names = (versions.data?.values ?? []).map((one, i) =>
    i < VERSIONS_SHOWN ? one.value : "and more",
  );
  return (
    <section aria-label="Summary" className="min-w-0">
      <p className="flex flex-wrap gap-x-4 tabular-nums">
        <span className="font-medium">{describeNumbers(service)}</span>
        <span className="text-error">{describeChange(service)}</span>
      </p>
      <p className="text-sm text-muted">
        {service.requests_from
          ? `${counted(service.requests, "request")}, counted by ${SOURCES[service.requests_from]}`
          : "It has no requests"}
        {names.length > 0 && <DataLine text={` · version ${names.join(", ")}`} />}
      </p>
    </section>
  );
}

function Actions({ service, q }: ServiceProps) {
  const { search, query } = useScope();
  const hasRequests = service.requests > 0;
  const live = query.can_tail ? q : condition("service", service.name);
  return (
    <div className="flex flex-wrap gap-2">
      <Link
        to="/explore"
        search={{
          ...search,
          q: allOf(q, numbersOf(service).counted.all),
          view: hasRequests ? "journeys" : "records",
        }}
        className="button"
      >
        <Icon name={hasRequests ? "journey" : "log"} /> {hasRequests ? "Requests" : "Records"}
      </Link>
      <Link to="/live" search={{ q: live }} className="button">
        <Icon name="play" /> Live
      </Link>
      {service.errors > 0 && <ErrorsLink q={q} />}
      {service.errors + service.failed_requests > 0 && (
        <Link
          to="/explore"
          search={{ ...search, q, view: "compare", pick: "failed" }}
          className="button"
        >
          <Icon name="compare" /> What differs in errors?
        </Link>
      )}
    </div>
  );
}
