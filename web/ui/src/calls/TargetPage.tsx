// Who calls this database, cache, queue, partner or model, and what takes its time?

import { Link, useSearch } from "@tanstack/react-router";
import type { CallsAnswer } from "../api";
import { DataLine } from "../components/Data";
import { Empty } from "../design/Empty";
import { Icon } from "../design/Icon";
import { LoadingRows } from "../design/Loading";
import { narrowable } from "../query/edit";
import { QueryFailure, QueryProblem } from "../query/QueryProblem";
import { WholeRequests } from "../query/WholeRequests";
import { ALL_TIME } from "../scope/scope";
import { useScope } from "../scope/ScopeProvider";
import { QueryNote } from "../services/QueryNote";
import { counted } from "../text/counted";
import { formatDuration } from "../time/duration";
import { CallPanels } from "./CallPanels";
import { describeTokens } from "./format";
import { useCalls } from "./useCalls";

export function TargetPage() {
  const { name } = useSearch({ from: "/targets" });
  const { q, query, search } = useScope();
  const problem = query.error && <QueryProblem text={q} {...query.error} />;
  return (
    <div className="min-h-0 flex-1 overflow-y-auto">
      <header className="page-head">
        <span className="flex min-w-0 items-center gap-3">
          <Link
            to="/services"
            search={{ ...search, view: "map" }}
            className="icon-button -ml-2"
            title="Map of services"
          >
            <Icon name="back" size={16} />
            <span className="sr-only">Map of services</span>
          </Link>
          <h1 className="min-w-0 text-lg font-semibold wrap-anywhere">
            <DataLine text={name ?? "Target"} />
          </h1>
        </span>
        <QueryNote />
      </header>
      {problem ?? (name === undefined ? <NoName /> : <Target key={name} name={name} />)}
    </div>
  );
}

function Target({ name }: { name: string }) {
  const q = narrowable(useScope().query);
  const { data, error, refetch } = useCalls(q, name);
  if (error && !data) return <QueryFailure text={q} error={error} retry={() => void refetch()} />;
  if (!data) return <LoadingRows />;
  if (data.calls.length === 0) return <NoCalls />;
  return (
    <div className="space-y-4 p-4">
      <Totals answer={data} />
      <CallPanels answer={data} peer="service" />
    </div>
  );
}

function Totals({ answer }: { answer: CallsAnswer }) {
  const [target] = answer.targets;
  if (!target) return null;
  // The server sums no tokens, so their sum is known only if all entries are listed.
  const tokens = answer.calls.length === answer.total && describeTokens(answer.calls);
  const background = answer.calls.filter((call) => call.is_background && !call.is_transport);
  const backgroundCalls = background.reduce((sum, call) => sum + call.calls, 0);
  const parts = [
    counted(target.calls, "call"),
    `${target.errors.toLocaleString("en")} failed`,
    `${formatDuration(target.total_ns)} in total`,
    tokens,
  ];
  return (
    <section aria-label="Summary">
      <p className="font-medium tabular-nums">{parts.filter(Boolean).join(" · ")}</p>
      <p className="text-sm text-muted first-letter:uppercase">
        {target.kind}, as its callers measure it
        {backgroundCalls > 0 && `, without ${counted(backgroundCalls, "background call")}`}
      </p>
    </section>
  );
}

function NoName() {
  return (
    <Empty title="The address names no target">
      <MapLink />
    </Empty>
  );
}

function NoCalls() {
  const { q, times, go } = useScope();
  return (
    <Empty title={`No ${q ? "matching " : ""}calls to this target in this time`}>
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
        <MapLink />
      </p>
    </Empty>
  );
}

function MapLink() {
  const { search } = useScope();
  return (
    <Link to="/services" search={{ ...search, view: "map" }} className="button">
      Show the map
    </Link>
  );
}
