// This journey beside a normal one of the same kind: steps that are new, missing or slower.

import { useQuery } from "@tanstack/react-query";
import { journeyDiff, type ApiError, type JourneyDiff } from "../api";
import { DataLine } from "../components/Data";
import { JourneyLink } from "../components/JourneyLink";
import { ServiceName } from "../components/Tags";
import { TargetNote } from "../components/TargetNote";
import { LoadingRows } from "../design/Loading";
import { Failure } from "../design/Notice";
import { shortenId } from "../ids/shorten";
import { visibleText } from "../text/visible";
import { formatDuration, formatSigned } from "../time/duration";

type Step = JourneyDiff["steps"][number];

interface CompareJourneyProps {
  id: string;
  /** The id of the other journey, where the reader chose it. */
  other: string;
  onOther: (id: string) => void;
}

export function CompareJourney({ id, other, onOther }: CompareJourneyProps) {
  const { data, error, isPending, refetch } = useQuery<JourneyDiff, ApiError>({
    queryKey: ["journey-diff", id, other],
    queryFn: ({ signal }) => journeyDiff(id, other, signal),
    retry: false,
  });
  if (isPending) return <LoadingRows />;
  return (
    <div className="min-h-0 flex-1 overflow-y-auto p-4">
      <form
        className="mb-4 flex flex-wrap items-center gap-2 text-sm text-muted"
        onSubmit={(event) => {
          event.preventDefault();
          onOther(String(new FormData(event.currentTarget).get("other") ?? "").trim());
        }}
      >
        {data?.other && (
          <span className="mr-2">
            Compared with {other === "" && "a normal request of the same kind, "}
            <JourneyLink id={data.other.id} className="link font-mono text-xs underline">
              {shortenId(visibleText(data.other.id))}
            </JourneyLink>
          </span>
        )}
        <input
          name="other"
          className="field w-56 font-mono"
          aria-label="ID of another journey"
          placeholder="Paste another ID"
          defaultValue={other}
        />
        <button type="submit" className="button">
          Compare
        </button>
        {other !== "" && (
          <button type="button" className="button" onClick={() => onOther("")}>
            A normal one
          </button>
        )}
      </form>
      {error && <Failure error={error} retry={() => void refetch()} />}
      {data?.other && <Differences diff={data} otherNanos={data.other.duration_ns} />}
      {data && !data.other && (
        <p className="text-muted">
          No successful request of the same kind was found. Paste an ID to compare with.
        </p>
      )}
    </div>
  );
}

function Differences({ diff, otherNanos }: { diff: JourneyDiff; otherNanos: number }) {
  const nanos = diff.this.duration_ns;
  return (
    <section className="panel p-3" aria-label="Differences">
      <table className="plain-table">
        <thead>
          <tr>
            <th scope="col">Step</th>
            <th scope="col">This</th>
            <th scope="col" className="max-sm:hidden">
              Other
            </th>
            <th scope="col">Difference</th>
          </tr>
        </thead>
        <tbody>
          <tr className="font-semibold">
            <td>Whole request</td>
            <td>{formatDuration(nanos)}</td>
            <td className="max-sm:hidden">{formatDuration(otherNanos)}</td>
            <td>{formatSigned(nanos - otherNanos)}</td>
          </tr>
          {diff.steps.map((step) => (
            <Row key={`${step.service}\n${step.label}\n${step.target}`} step={step} />
          ))}
        </tbody>
      </table>
      <p className="mt-2 text-xs text-faint">Time in the step itself, without calls to others.</p>
    </section>
  );
}

function timeOf({ count, self_time_ns }: Step["this"]): string {
  if (count === 0) return "–";
  return `${formatDuration(self_time_ns)}${count > 1 ? ` in ${count}` : ""}`;
}

function Row({ step }: { step: Step }) {
  const { this: here, other: there } = step;
  const word = there.count === 0 ? "only here" : here.count === 0 ? "missing here" : "";
  return (
    <tr>
      <td>
        <span className="flex items-center gap-x-2 max-lg:flex-wrap">
          <ServiceName name={step.service} className="max-w-full shrink-0" />
          <DataLine text={step.label} className="truncate text-muted" />
          <TargetNote target={step.target} />
          {word && <span className="badge">{word}</span>}
          {here.errors > there.errors && <span className="font-medium text-error">failed</span>}
        </span>
      </td>
      <td>{timeOf(here)}</td>
      <td className="text-muted max-sm:hidden">{timeOf(there)}</td>
      <td className={step.is_slower ? "font-semibold text-warn" : "text-muted"}>
        {formatSigned(here.self_time_ns - there.self_time_ns)}
      </td>
    </tr>
  );
}
