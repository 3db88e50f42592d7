// Who calls whom: around one service, as a map and as a list. Dashed calls are inferred from logs.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import {
  Background,
  Controls,
  Handle,
  MarkerType,
  Position,
  ReactFlow,
  type Node,
  type NodeProps,
} from "@xyflow/react";
import "@xyflow/react/dist/base.css";
import { useMemo } from "react";
import {
  serviceGraph,
  type ApiError,
  type GraphAnswer,
  type GraphEdge,
  type GraphNode,
} from "../api";
import { ServiceName } from "../components/Tags";
import { LoadingRows } from "../design/Loading";
import { Failure } from "../design/Notice";
import { Segments } from "../design/Segments";
import { useNarrow } from "../design/useMedia";
import { recordsPart } from "../query/edit";
import { useScope, type Scope } from "../scope/ScopeProvider";
import { visibleText } from "../text/visible";
import { formatDuration } from "../time/duration";
import { formatShare } from "./cells";
import { CallEdge, type CallEdgeType } from "./CallEdge";
import "./map.css";
import {
  edgeKey,
  neighbourhood,
  NODE_HEIGHT,
  NODE_WIDTH,
  placesOf,
  slowEdges,
  type Neighbourhood,
} from "./neighbours";
import { numbersOf } from "./requests";
import { useSummaries } from "./useServices";

interface ServiceMapProps {
  focus: string;
  steps: number;
  onChange: Scope["go"];
}

/** More services than this are no picture: then the map begins around the busiest one. */
const WHOLE_MAX = 30;

const STEPS = [
  { value: "1", label: "1 step" },
  { value: "2", label: "2 steps" },
  { value: "3", label: "3 steps" },
] as const;

export default function ServiceMap({ focus, steps, onChange }: ServiceMapProps) {
  const { query: described, times, asOf } = useScope();
  const q = recordsPart(described);
  const narrow = useNarrow();
  const query = useQuery<GraphAnswer, ApiError>({
    queryKey: ["graph", q, times, asOf],
    queryFn: ({ signal }) => serviceGraph({ q, ...times }, signal),
    placeholderData: keepPreviousData,
  });
  const graph = query.data;
  const shown = useMemo(() => {
    if (!graph) return null;
    const around = focus || (graph.nodes.length > WHOLE_MAX ? worst(graph.nodes) : "");
    return { around, ...neighbourhood(graph, around, steps) };
  }, [graph, focus, steps]);
  if (query.error && !graph)
    return (
      <div className="p-4">
        <Failure error={query.error} retry={() => void query.refetch()} />
      </div>
    );
  if (!graph || !shown) return <LoadingRows />;
  if (shown.nodes.length === 0)
    return <p className="p-6 text-muted">No calls in this time. Choose a longer time range.</p>;
  return (
    <div className="flex min-h-0 flex-1 flex-col">
      <div className="flex flex-wrap items-center gap-2 px-4 py-2 text-sm text-muted">
        <label className="flex items-center gap-2">
          Around
          <select
            className="field"
            value={shown.around}
            onChange={(event) => onChange({ focus: event.target.value })}
          >
            <option value="">all services</option>
            {graph.nodes.map((node) => (
              <option key={node.service} value={node.service}>
                {visibleText(node.service)}
              </option>
            ))}
          </select>
        </label>
        {shown.around && (
          <Segments
            label="Distance"
            options={STEPS}
            value={steps === 1 ? "1" : steps === 3 ? "3" : "2"}
            onChange={(next) => onChange({ steps: next })}
          />
        )}
        {shown.hidden > 0 && <span>{shown.hidden} more services are further away.</span>}
        <Sampled graph={graph} />
      </div>
      <div className="flex min-h-0 flex-1 border-t border-line">
        {!narrow && (
          <Picture
            shown={shown}
            around={shown.around}
            onFocus={(name) => onChange({ focus: name })}
          />
        )}
        <CallList edges={shown.edges} />
      </div>
    </div>
  );
}

function worst(nodes: readonly GraphNode[]): string {
  return nodes.toSorted((a, b) => b.errors - a.errors || b.spans - a.spans)[0]?.service ?? "";
}

function Sampled({ graph }: { graph: GraphAnswer }) {
  const { ids, of, more } = graph.inferred_from;
  if (ids === 0 || (ids >= of && !more)) return null;
  return (
    <span className="ml-auto text-xs text-faint">
      Dashed calls are counted in {ids.toLocaleString("en")} of {more && "more than "}
      {of.toLocaleString("en")} requests.
    </span>
  );
}

type ServiceNode = Node<
  { node: GraphNode; focused: boolean; errorShare: number | null },
  "service"
>;

const nodeTypes = { service: ServiceBox };
const edgeTypes = { call: CallEdge };

function ServiceBox({ data: { node, focused, errorShare } }: NodeProps<ServiceNode>) {
  return (
    <div
      className="map-node"
      data-focused={focused}
      data-kind={node.external ? "external" : node.inferred ? "logs" : "spans"}
    >
      <Handle type="target" position={Position.Left} isConnectable={false} />
      <ServiceName
        name={node.service}
        inferred={node.inferred}
        className="max-w-full font-medium"
      />
      <span className="text-xs text-muted">
        {node.external ? (
          (node.system ?? "external")
        ) : errorShare ? (
          <span className="text-error">{formatShare(errorShare)} errors</span>
        ) : node.inferred ? (
          "logs only"
        ) : (
          errorShare === 0 && "no errors"
        )}
      </span>
      <Handle type="source" position={Position.Right} isConnectable={false} />
    </div>
  );
}

interface PictureProps {
  shown: Neighbourhood;
  around: string;
  onFocus: (service: string) => void;
}

function Picture({ shown, around, onFocus }: PictureProps) {
  const summaries = useSummaries(recordsPart(useScope().query)).data;
  const nodes = useMemo((): ServiceNode[] => {
    const errorShareOf = (name: string) => {
      const summary = summaries?.get(name);
      return summary ? numbersOf(summary).errorShare : null;
    };
    const places = placesOf(shown);
    return shown.nodes.map((node) => ({
      id: node.service,
      type: "service",
      position: places.get(node.service) ?? { x: 0, y: 0 },
      width: NODE_WIDTH,
      height: NODE_HEIGHT,
      data: { node, focused: node.service === around, errorShare: errorShareOf(node.service) },
      ariaLabel: node.service,
    }));
  }, [shown, around, summaries]);
  const edges = useMemo(() => drawnEdges(shown.edges), [shown]);
  return (
    <div className="min-w-0 flex-1" role="region" aria-label="Map of services">
      <ReactFlow
        key={`${around} ${nodes.length}`}
        nodes={nodes}
        edges={edges}
        nodeTypes={nodeTypes}
        edgeTypes={edgeTypes}
        fitView
        fitViewOptions={{ maxZoom: 1.4, padding: "6%" }}
        minZoom={0.15}
        nodesDraggable={false}
        nodesConnectable={false}
        edgesFocusable={false}
        onNodeClick={(_event, node) => onFocus(node.id)}
      >
        <Background gap={24} color="var(--line)" />
        <Controls showInteractive={false} />
      </ReactFlow>
    </div>
  );
}

/** As wide as there is traffic, red by errors, dashed where inferred, labelled with the p95. */
function drawnEdges(edges: readonly GraphEdge[]): CallEdgeType[] {
  const most = Math.max(1, ...edges.map((edge) => edge.calls));
  const slow = slowEdges(edges);
  return edges.map((edge) => {
    const bad = edge.errors / edge.calls > 0.02;
    const color = bad
      ? "var(--error-bar)"
      : slow.has(edge)
        ? "var(--warn-bar)"
        : "var(--line-strong)";
    const fromCaller = edges.filter((one) => one.caller === edge.caller).length;
    const toCallee = edges.filter((one) => one.callee === edge.callee).length;
    return {
      id: edgeKey(edge),
      type: "call",
      data: { labelAt: toCallee > fromCaller ? "caller" : "callee" },
      source: edge.caller,
      target: edge.callee,
      ...(edge.p95_ns !== null && {
        label: `${edge.inferred ? "~" : ""}${formatDuration(edge.p95_ns)}`,
      }),
      style: {
        stroke: color,
        strokeWidth: 1.2 + 2.8 * Math.sqrt(edge.calls / most),
        ...(edge.inferred && { strokeDasharray: "6 5" }),
      },
      markerEnd: {
        type: MarkerType.ArrowClosed,
        color,
        width: 14,
        height: 14,
        markerUnits: "userSpaceOnUse",
      },
    };
  });
}

/** The same calls in words, the slowest first: for the keyboard, for phones, for exact numbers. */
function CallList({ edges }: { edges: readonly GraphEdge[] }) {
  const { search } = useScope();
  const { q: _q, ...rest } = search;
  const slow = slowEdges(edges);
  const order = edges.toSorted((a, b) => (b.p95_ns ?? -1) - (a.p95_ns ?? -1));
  return (
    <aside aria-label="Calls" className="map-calls">
      <h2 className="px-3 py-2 text-xs font-semibold text-muted">Calls, the slowest first</h2>
      <ul>
        {order.map((edge) => (
          <li key={edgeKey(edge)} className="map-call" data-inferred={edge.inferred}>
            <Link
              to="/services/$name"
              params={{ name: edge.callee }}
              search={rest}
              className="row-link flex min-w-0 items-center gap-1.5"
            >
              <ServiceName name={edge.caller} className="min-w-0" />
              <span
                aria-label={edge.kind === "message" ? "sends to" : "calls"}
                className="text-faint"
              >
                {edge.kind === "message" ? "⇢" : "→"}
              </span>
              <ServiceName name={edge.callee} inferred={edge.inferred} className="min-w-0" />
            </Link>
            <span className="flex gap-3 text-xs text-muted tabular-nums">
              <span className={slow.has(edge) ? "font-semibold text-warn" : ""}>
                {edge.p95_ns === null
                  ? "no latency"
                  : `p95 ${edge.inferred ? "~" : ""}${formatDuration(edge.p95_ns)}`}
              </span>
              <span>{edge.calls.toLocaleString("en")} calls</span>
              {edge.errors > 0 && (
                <span className="text-error">{formatShare(edge.errors / edge.calls)} errors</span>
              )}
              {edge.inferred && <span>from logs</span>}
            </span>
          </li>
        ))}
      </ul>
    </aside>
  );
}
