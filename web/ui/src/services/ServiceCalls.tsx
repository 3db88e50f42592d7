// Who calls a service, and whom it calls.

import { Link } from "@tanstack/react-router";
import type { GraphAnswer } from "../api";
import { ServiceName } from "../components/Tags";
import { Failure } from "../design/Notice";
import { useOneTabStop } from "../design/useOneTabStop";
import { useScope } from "../scope/ScopeProvider";
import { CallNumbers, CallSample, edgeKey } from "./CallNumbers";
import { ServiceLink } from "./ServiceLink";
import { useGraph } from "./useGraph";

const CALLS_SHOWN = 6;

export function ServiceCalls({ name, q }: { name: string; q: string }) {
  const { data: graph, error, refetch } = useGraph(q);
  if (error && !graph) return <Failure error={error} retry={() => void refetch()} />;
  if (graph?.edges.length === 0) return null;
  return (
    <section
      className="panel grid min-h-20 grid-cols-1 gap-x-8 gap-y-3 p-3 lg:grid-cols-2"
      aria-label="Calls"
      aria-busy={!graph}
    >
      {graph && <Peers title="Called by" name={name} graph={graph} side="caller" />}
      {graph && <Peers title="Calls" name={name} graph={graph} side="callee" />}
      {graph && <CallSample graph={graph} className="col-span-full" />}
    </section>
  );
}

interface PeersProps {
  title: string;
  name: string;
  graph: GraphAnswer;
  /** The end of the calls at which the peers are. */
  side: "caller" | "callee";
}

function Peers({ title, name, graph, side }: PeersProps) {
  const { search } = useScope();
  const rows = useOneTabStop<HTMLUListElement>();
  const edges = graph.edges
    .filter((edge) => edge[side === "caller" ? "callee" : "caller"] === name)
    .sort((a, b) => b.errors - a.errors || b.calls - a.calls);
  const isExternal = (peer: string) => graph.nodes.some((n) => n.service === peer && n.external);
  return (
    <div>
      <h2 className="panel-title mb-1">{title}</h2>
      {edges.length === 0 && <p className="py-1.5 text-sm text-muted">Nobody in this time</p>}
      <ul {...rows} className="plain-list">
        {edges.slice(0, CALLS_SHOWN).map((edge) => (
          <li key={edgeKey(edge)} className="flex flex-wrap items-center justify-between gap-x-4">
            {/* A peer that sends no records has no page. */}
            {isExternal(edge[side]) ? (
              <ServiceName name={edge[side]} wraps />
            ) : (
              <ServiceLink name={edge[side]} logsOnly={edge.inferred} wraps />
            )}
            <CallNumbers edge={edge} />
          </li>
        ))}
      </ul>
      {edges.length > CALLS_SHOWN && (
        <Link
          to="/services"
          search={{ ...search, view: "map", focus: name, steps: "1" }}
          className="link panel-more"
        >
          {edges.length - CALLS_SHOWN} more on the map
        </Link>
      )}
    </div>
  );
}
