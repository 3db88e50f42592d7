// Who calls a service, and whom it calls.

import { Link } from "@tanstack/react-router";
import type { GraphAnswer, GraphEdge } from "../api";
import { TargetLink } from "../calls/TargetLink";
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
  const hasInferred = graph?.edges.some(
    ({ caller, callee, inferred }) => inferred && (caller === name || callee === name),
  );
  return (
    <section
      className="panel grid min-h-20 grid-cols-1 gap-y-3 p-3"
      aria-label="Calls"
      aria-busy={!graph}
    >
      {graph && <Peers title="Called by" name={name} graph={graph} side="caller" />}
      {graph && <Peers title="Calls" name={name} graph={graph} side="callee" />}
      {graph && hasInferred && <CallSample graph={graph} className="col-span-full" />}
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
  if (edges.length === 0) return null;
  return (
    <div>
      <h2 className="panel-title mb-1">{title}</h2>
      <ul {...rows} className="plain-list">
        {edges.slice(0, CALLS_SHOWN).map((edge) => (
          <li key={edgeKey(edge)} className="flex flex-wrap items-center justify-between gap-x-4">
            <PeerName name={edge[side]} edge={edge} graph={graph} />
            <CallNumbers edge={edge} graph={graph} />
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

function PeerName({ name, edge, graph }: { name: string; edge: GraphEdge; graph: GraphAnswer }) {
  const node = graph.nodes.find((one) => one.service === name);
  if (!node?.external) return <ServiceLink name={name} logsOnly={edge.inferred} wraps />;
  if (!node.target_kind) return <ServiceName name={name} wraps />;
  return (
    <TargetLink name={name} className="row-link flex min-w-0 items-center gap-2">
      <ServiceName name={name} wraps className="font-medium" />
      <span className="text-xs text-muted">{node.target_kind}</span>
    </TargetLink>
  );
}
