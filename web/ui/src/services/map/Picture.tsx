// Draws an excerpt of the graph. The controls above it and the list beside it serve the keyboard.

import { Background, Controls, MarkerType, ReactFlow, type Edge } from "@xyflow/react";
import "@xyflow/react/dist/base.css";
import { useCallback, useMemo, useState } from "react";
import type { GraphEdge, GraphNode, ServiceSummary } from "../../api";
import { formatDuration } from "../../time/duration";
import { edgeKey } from "../CallNumbers";
import { NODE_TYPES, type FoldNode, type ServiceNode } from "./boxes";
import { CallEdge, type CallEdgeType } from "./CallEdge";
import type { Column, Excerpt } from "./excerpt";
import { boxesOf, firstViewport, foldId, serviceId, type Box, type Size } from "./layout";
import { pathOf, router } from "./routes";

interface PictureProps {
  excerpt: Excerpt;
  services: readonly ServiceSummary[];
  focus: string;
  slow: ReadonlySet<GraphEdge>;
  onChoose: (node: GraphNode) => void;
  onMore: () => void;
}

const EDGE_TYPES = { call: CallEdge };
const NOWHERE: Box = { x: 0, y: 0, width: 0, height: 0 };

export function Picture({ excerpt, services, focus, slow, onChoose, onMore }: PictureProps) {
  const [screen, setScreen] = useState<Size>();
  const measure = useCallback((area: HTMLElement | null) => {
    if (area) setScreen({ width: area.clientWidth, height: area.clientHeight });
  }, []);
  const boxes = useMemo(() => boxesOf(excerpt), [excerpt]);
  const nodes = useMemo(
    () => nodesOf({ excerpt, services, focus }, boxes),
    [excerpt, services, focus, boxes],
  );
  const edges = useMemo(
    () => [...callEdges(excerpt.edges, slow, boxes), ...(excerpt.columns ?? []).flatMap(foldEdges)],
    [excerpt, slow, boxes],
  );
  const center = boxes.get(serviceId(focus)) ?? NOWHERE;
  return (
    <div ref={measure} className="min-w-0 flex-1" role="region" aria-label="Map of services">
      {screen && (
        <ReactFlow
          nodes={nodes}
          edges={edges}
          nodeTypes={NODE_TYPES}
          edgeTypes={EDGE_TYPES}
          defaultViewport={firstViewport([...boxes.values()], center, screen)}
          minZoom={0.15}
          nodesDraggable={false}
          nodesConnectable={false}
          nodesFocusable={false}
          edgesFocusable={false}
          onNodeClick={(_, box) => (box.type === "fold" ? onMore() : onChoose(box.data.node))}
        >
          <Background gap={24} color="var(--line)" />
          <Controls showInteractive={false} orientation="horizontal" />
        </ReactFlow>
      )}
    </div>
  );
}

function nodesOf(
  { excerpt, services, focus }: Pick<PictureProps, "excerpt" | "services" | "focus">,
  boxes: Map<string, Box>,
): (ServiceNode | FoldNode)[] {
  const summaries = new Map(services.map((service) => [service.name, service]));
  const placed = (id: string) => {
    const { x, y, ...size } = boxes.get(id) ?? NOWHERE;
    return { id, position: { x, y }, ...size };
  };
  const service = (node: GraphNode): ServiceNode => ({
    ...placed(serviceId(node.service)),
    type: "service",
    data: { node, summary: summaries.get(node.service), isFocus: node.service === focus },
  });
  const fold = (column: Column): FoldNode => ({
    ...placed(foldId(column)),
    type: "fold",
    data: { count: column.folded.count },
  });
  const withFolds = (excerpt.columns ?? []).filter((column) => column.folded.count > 0);
  return [...excerpt.nodes.map(service), ...withFolds.map(fold)];
}

/** A smaller share of failed calls leaves a line grey. */
const FAILED_SHARE_SHOWN = 0.02;

/** As wide as there is traffic, red by errors, dashed where inferred, labelled with the p95. */
function callEdges(
  edges: readonly GraphEdge[],
  slow: ReadonlySet<GraphEdge>,
  boxes: Map<string, Box>,
): CallEdgeType[] {
  const route = router([...boxes.values()]);
  const boxOf = (service: string) => boxes.get(serviceId(service)) ?? NOWHERE;
  const most = Math.max(1, ...edges.map((edge) => edge.calls));
  const [outgoing, incoming] = [new Map<string, number>(), new Map<string, number>()];
  for (const { caller, callee } of edges) {
    outgoing.set(caller, (outgoing.get(caller) ?? 0) + 1);
    incoming.set(callee, (incoming.get(callee) ?? 0) + 1);
  }
  return edges.map((edge) => {
    const fails = edge.errors / edge.calls > FAILED_SHARE_SHOWN;
    const color = `var(--${fails ? "error-bar" : slow.has(edge) ? "warn-bar" : "line-strong"})`;
    // Labels at an end with several lines would cover each other.
    const labelAt =
      incoming.get(edge.callee) === 1 ? "callee" : outgoing.get(edge.caller) === 1 && "caller";
    const latency = edge.p95_ns !== null && formatDuration(edge.p95_ns);
    return {
      id: edgeKey(edge),
      type: "call",
      source: serviceId(edge.caller),
      target: serviceId(edge.callee),
      data: { path: pathOf(route(boxOf(edge.caller), boxOf(edge.callee))), labelAt },
      ...(labelAt && latency && { label: `${edge.inferred ? "~" : ""}${latency}` }),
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

function foldEdges(column: Column): Edge[] {
  return column.folded.peers.map((peer) => {
    const [fold, service] = [foldId(column), serviceId(peer)];
    const [source, target] = column.step < 0 ? [fold, service] : [service, fold];
    return { id: `${fold} ${service}`, source, target, style: { stroke: "var(--line)" } };
  });
}
