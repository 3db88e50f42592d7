// Says that metrics arrive and are discarded, and what to do about it.

import type { ServerStatus } from "../api";
import { Notice } from "../design/Notice";
import { counted } from "../text/counted";

interface DiscardedMetricsProps {
  status: ServerStatus | undefined;
  className?: string;
}

export function DiscardedMetrics({ status, className = "" }: DiscardedMetricsProps) {
  const points = status?.discarded_metric_points;
  if (!points) return null;
  return (
    <Notice tone="info" className={className}>
      <p className="font-medium">
        This server has discarded {counted(points, "metric data point")} since its start.
      </p>
      <p>
        needle stores no metrics. Set <code>OTEL_METRICS_EXPORTER=none</code> in your services, or
        send the metrics elsewhere with{" "}
        <code className="wrap-anywhere">OTEL_EXPORTER_OTLP_METRICS_ENDPOINT</code>.
      </p>
    </Notice>
  );
}
