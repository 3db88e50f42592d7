// The steps of a journey below its row: enough to see whether it is the one.

import { useQuery } from "@tanstack/react-query";
import { journey, type ApiError, type Journey, type JourneyNode, type LogOrSpan } from "../api";
import { DataLine } from "../components/Data";
import { JourneyLink } from "../components/JourneyLink";
import { LevelWord, ServiceName } from "../components/Tags";
import { TargetNote } from "../components/TargetNote";
import { Failure } from "../design/Notice";
import { timeOfLog } from "../journey/logTime";
import { isErrorStatus, levelOf } from "../level";
import { LogMessage } from "../journey/LogMessage";
import { useServiceColor } from "../services/ServiceColors";
import { formatDuration, formatSigned } from "../time/duration";
import { nanosBetween, parseInstant } from "../time/instant";

const STEPS_MAX = 40;

interface Step {
  key: string;
  after: number;
  node: JourneyNode | null;
  log: LogOrSpan | null;
  depth: number;
}

/** Spans in tree order, each with its logs behind it. */
function stepsOf(answer: Journey): Step[] {
  const origin = parseInstant(answer.start);
  const after = (time: string) => {
    const instant = parseInstant(time);
    return origin && instant ? nanosBetween(instant, origin) : 0;
  };
  return answer.nodes.flatMap((node) => [
    { key: node.node_id, after: after(node.start), node, log: null, depth: node.depth },
    ...(node.logs ?? []).map((log) => ({
      key: `log${log.record_id}`,
      after: origin ? timeOfLog(log.timestamp, origin, after(node.start)) : 0,
      node: null,
      log,
      depth: node.depth + 1,
    })),
  ]);
}

export function JourneyPeek({ id }: { id: string }) {
  const query = useQuery<Journey, ApiError>({
    queryKey: ["peek", id],
    queryFn: ({ signal }) =>
      journey({ id, inferred: true, corrected: false, limit: STEPS_MAX }, signal),
  });
  if (query.error)
    return (
      <div className="p-3">
        <Failure error={query.error} />
      </div>
    );
  if (!query.data)
    return (
      <div role="status" className="h-40 p-3 text-sm text-muted">
        Loading…
      </div>
    );
  const steps = stepsOf(query.data);
  const more = (query.data.nodes_total ?? 0) > query.data.nodes.length || steps.length > STEPS_MAX;
  return (
    <div className="py-2 pr-4 pl-11">
      <ol className="text-sm">
        {steps.slice(0, STEPS_MAX).map((step) => (
          <li key={step.key} className="flex h-6 items-center gap-3">
            <span className="w-16 shrink-0 text-right text-xs text-faint tabular-nums">
              {formatSigned(step.after)}
            </span>
            <span
              className="flex min-w-0 flex-1 items-center gap-2"
              style={{ paddingLeft: Math.min(step.depth, 12) * 14 }}
            >
              {step.node && <NodeWords node={step.node} />}
              {step.log && <LogWords log={step.log} />}
            </span>
            {step.node && <StepBar step={step} total={query.data.duration_ns} node={step.node} />}
          </li>
        ))}
      </ol>
      <JourneyLink id={id} className="link mt-1 inline-block text-sm">
        {more ? "Open all of it" : "Open"}
      </JourneyLink>
    </div>
  );
}

function NodeWords({ node }: { node: JourneyNode }) {
  const failed = isErrorStatus(node.status);
  return (
    <>
      <ServiceName
        name={node.service ?? ""}
        inferred={node.inferred != null && !node.span}
        className="max-w-[40%] shrink-0 text-muted"
      />
      <span className={`truncate ${failed ? "text-error" : ""}`}>
        <DataLine text={node.label} />
      </span>
      <TargetNote target={node.target} className="flex-1" />
    </>
  );
}

function LogWords({ log }: { log: LogOrSpan }) {
  return (
    <>
      <LevelWord level={levelOf(log)} />
      <LogMessage log={log} />
    </>
  );
}

function StepBar({ step, total, node }: { step: Step; total: number; node: JourneyNode }) {
  const serviceColor = useServiceColor();
  const left = Math.min(100, Math.max(0, (step.after / total) * 100));
  const width = Math.min(100 - left, Math.max(0.5, (node.duration_ns / total) * 100));
  return (
    <span className="hidden w-[30%] shrink-0 items-center gap-2 lg:flex">
      <span aria-hidden="true" className="relative h-2 flex-1">
        <span
          className="absolute inset-y-0 rounded-[2px]"
          style={{
            left: `${left}%`,
            width: `${width}%`,
            background: serviceColor(node.service ?? ""),
          }}
        />
      </span>
      <span className="w-16 text-right text-xs text-muted tabular-nums">
        {formatDuration(node.duration_ns)}
      </span>
    </span>
  );
}
