// The calls of the map in words, the slowest first: for the keyboard, phones and exact numbers.

import { Link } from "@tanstack/react-router";
import type { ReactNode } from "react";
import type { GraphAnswer, GraphEdge, GraphNode } from "../../api";
import { TargetLink } from "../../calls/TargetLink";
import { ServiceName } from "../../components/Tags";
import { useOneTabStop } from "../../design/useOneTabStop";
import { useScope } from "../../scope/ScopeProvider";
import { CallNumbers, edgeKey } from "../CallNumbers";
import type { Excerpt } from "./excerpt";

interface CallListProps {
  graph: GraphAnswer;
  excerpt: Excerpt;
  slow: ReadonlySet<GraphEdge>;
}

export function CallList({ graph, excerpt, slow }: CallListProps) {
  const rows = useOneTabStop<HTMLUListElement>();
  const nodes = new Map(excerpt.nodes.map((node) => [node.service, node]));
  const order = excerpt.edges.toSorted((a, b) => (b.p95_ns ?? -1) - (a.p95_ns ?? -1));
  return (
    <aside aria-label="Calls" className="map-calls">
      <h2 className="px-3 py-2 text-xs font-semibold text-muted">Calls, the slowest first</h2>
      <ul {...rows}>
        {order.map((edge) => (
          <li key={edgeKey(edge)} className="map-call">
            <CalleeLink edge={edge} callee={nodes.get(edge.callee)}>
              <ServiceName name={edge.caller} wraps />
              <span className="flex min-w-0 gap-1.5">
                <span aria-hidden="true" className="text-faint">
                  {edge.kind === "message" ? "⇢" : "→"}
                </span>
                <span className="sr-only">{edge.kind === "message" ? "sends to" : "calls"}</span>
                <ServiceName name={edge.callee} inferred={edge.inferred} wraps />
              </span>
            </CalleeLink>
            <CallNumbers edge={edge} graph={graph} isSlow={slow.has(edge)} />
          </li>
        ))}
      </ul>
    </aside>
  );
}

interface CalleeLinkProps {
  edge: GraphEdge;
  callee: GraphNode | undefined;
  children: ReactNode;
}

/** Links to the page of the callee. For one without a page, it links to that of the caller. */
function CalleeLink({ edge, callee, children }: CalleeLinkProps) {
  const { search } = useScope();
  const className = "row-link flex min-h-6 flex-wrap items-center gap-x-1.5";
  if (callee?.target_kind)
    return (
      <TargetLink name={edge.callee} className={className}>
        {children}
      </TargetLink>
    );
  const name = callee?.external ? edge.caller : edge.callee;
  return (
    <Link to="/services/$name" params={{ name }} search={search} className={className}>
      {children}
    </Link>
  );
}
