// The calls of the map in words, the slowest first: for the keyboard, phones and exact numbers.

import { Link } from "@tanstack/react-router";
import type { GraphEdge } from "../../api";
import { ServiceName } from "../../components/Tags";
import { useOneTabStop } from "../../design/useOneTabStop";
import { useScope } from "../../scope/ScopeProvider";
import { CallNumbers, edgeKey } from "../CallNumbers";
import type { Excerpt } from "./excerpt";

export function CallList({ excerpt, slow }: { excerpt: Excerpt; slow: ReadonlySet<GraphEdge> }) {
  const { search } = useScope();
  const rows = useOneTabStop<HTMLUListElement>();
  const external = new Set(excerpt.nodes.filter((node) => node.external).map((n) => n.service));
  const order = excerpt.edges.toSorted((a, b) => (b.p95_ns ?? -1) - (a.p95_ns ?? -1));
  return (
    <aside aria-label="Calls" className="map-calls">
      <h2 className="px-3 py-2 text-xs font-semibold text-muted">Calls, the slowest first</h2>
      <ul {...rows}>
        {order.map((edge) => (
          <li key={edgeKey(edge)} className="map-call">
            <Link
              to="/services/$name"
              // A peer that sends no records has no page.
              params={{ name: external.has(edge.callee) ? edge.caller : edge.callee }}
              search={search}
              className="row-link flex min-h-6 flex-wrap items-center gap-x-1.5"
            >
              <ServiceName name={edge.caller} wraps />
              <span className="flex min-w-0 gap-1.5">
                <span aria-hidden="true" className="text-faint">
                  {edge.kind === "message" ? "⇢" : "→"}
                </span>
                <span className="sr-only">{edge.kind === "message" ? "sends to" : "calls"}</span>
                <ServiceName name={edge.callee} inferred={edge.inferred} wraps />
              </span>
            </Link>
            <CallNumbers edge={edge} isSlow={slow.has(edge)} />
          </li>
        ))}
      </ul>
    </aside>
  );
}
