// A call on the map. Its latency stands where the lines are apart: at the end with fewer of them.

import { BaseEdge, type Edge, type EdgeProps } from "@xyflow/react";

export type CallEdgeType = Edge<{ path: string; labelAt: "caller" | "callee" | false }, "call">;

/** From the box to the middle of the label. */
const LABEL_PIXELS = 40;

export function CallEdge({ data, label, style, markerEnd, ...ends }: EdgeProps<CallEdgeType>) {
  const atCaller = data?.labelAt === "caller";
  return (
    <BaseEdge
      path={data?.path ?? ""}
      label={label}
      labelX={atCaller ? ends.sourceX + LABEL_PIXELS : ends.targetX - LABEL_PIXELS}
      labelY={atCaller ? ends.sourceY : ends.targetY}
      {...(style && { style })}
      {...(markerEnd !== undefined && { markerEnd })}
    />
  );
}
