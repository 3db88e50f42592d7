// The boxes of the map: a service, and the folded services of a column.

import { Handle, Position, type Node, type NodeProps } from "@xyflow/react";
import type { GraphNode, ServiceSummary } from "../../api";
import { ServiceName } from "../../components/Tags";
import { visibleText } from "../../text/visible";
import { formatLatency, formatShare, otherErrors } from "../format";
import { numbersOf } from "../requests";

export type ServiceNode = Node<
  { node: GraphNode; summary: ServiceSummary | undefined; isFocus: boolean },
  "service"
>;
export type FoldNode = Node<{ count: number }, "fold">;

export const NODE_TYPES = { service: ServiceBox, fold: FoldBox };

function Handles() {
  return (
    <>
      <Handle type="target" position={Position.Left} isConnectable={false} />
      <Handle type="source" position={Position.Right} isConnectable={false} />
    </>
  );
}

function ServiceBox({ data: { node, summary, isFocus } }: NodeProps<ServiceNode>) {
  return (
    <div
      className="map-node"
      data-focused={isFocus}
      data-kind={node.external ? "external" : node.inferred ? "logs" : "spans"}
    >
      <Handles />
      <ServiceName name={node.service} inferred={node.inferred} wraps className="font-medium" />
      <span className="truncate text-muted">
        {node.external && (node.target_kind ?? visibleText(node.system ?? "external"))}
        {summary && <State service={summary} />}
      </span>
    </div>
  );
}

/** One of the numbers that the table has: the one that needs attention. */
function State({ service }: { service: ServiceSummary }) {
  const { errorShare, p95 } = numbersOf(service);
  if (service.is_slower && !service.has_more_errors)
    return <span className="text-warn">p95 {formatLatency(p95)}</span>;
  if (errorShare === 0) return otherErrors(service) ?? "no errors";
  return <span className="text-error">{formatShare(errorShare)} errors</span>;
}

function FoldBox({ data: { count } }: NodeProps<FoldNode>) {
  return (
    <div className="map-node" data-kind="fold">
      <Handles />
      {count} more
    </div>
  );
}
