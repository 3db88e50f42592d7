// Lists the example requests of a cause, each with its route, time and duration.

import { journeys, type JourneySummary, type Scoped } from "../api";
import { DataLine } from "../components/Data";
import { JourneyLink } from "../components/JourneyLink";
import { PartialMark } from "../components/Tags";
import { condition } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { useAnswer } from "../scope/useAnswer";
import { formatDuration } from "../time/duration";
import { TimeCell } from "../time/TimeCell";

const LINK_CLASS = "link min-w-0 truncate leading-6";

export function Examples({ ids }: { ids: readonly string[] }) {
  const q = ids.map((id) => condition("id", id)).join(" OR ");
  const load = (scoped: Scoped, signal: AbortSignal) =>
    journeys({ ...scoped, limit: ids.length }, signal);
  const { data, isPending } = useAnswer("examples", q, load);
  const found = data?.journeys ?? [];
  return (
    <ul aria-label="Examples" aria-busy={isPending}>
      {found.map((request) => (
        <Example key={request.id} request={request} />
      ))}
      {/* The links work without the summaries, too. */}
      {found.length === 0 &&
        ids.map((id, i) => (
          <li key={id} className="flex">
            <JourneyLink id={id} className={LINK_CLASS}>
              Request {i + 1}
            </JourneyLink>
          </li>
        ))}
    </ul>
  );
}

function Example({ request }: { request: JourneySummary }) {
  const { zone } = useScope();
  return (
    <li className="flex flex-wrap items-baseline gap-x-3">
      <JourneyLink id={request.id} className={LINK_CLASS}>
        <DataLine text={request.title || request.root_label || "Request"} />
      </JourneyLink>
      <span className="flex gap-3 text-xs whitespace-nowrap text-muted tabular-nums">
        <TimeCell time={request.start} zone={zone} />
        <span>{formatDuration(request.duration_ns)}</span>
        {request.partial && <PartialMark />}
      </span>
    </li>
  );
}
