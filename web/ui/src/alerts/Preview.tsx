// When a rule would have fired on the stored records.

import { useMemo } from "react";
import { Meter } from "../design/Meter";
import { Notice } from "../design/Notice";
import { Segments } from "../design/Segments";
import { counted } from "../text/counted";
import { Problem, Remarks, When } from "./AlertParts";
import { firingCounts } from "./lists";
import { PastAlerts } from "./PastAlerts";
import { RANGES, type PreviewRun, type usePreview } from "./usePreview";

export function Preview(props: ReturnType<typeof usePreview>) {
  const { range, setRange, run, isStale, start, stop } = props;
  const isRunning = run?.state === "running";
  return (
    <section aria-label="Preview" className="space-y-2">
      <header className="flex flex-wrap items-center gap-2">
        <h2 className="mr-auto text-lg font-semibold max-sm:w-full">Preview</h2>
        <Segments
          label="Time range of the preview"
          options={RANGES}
          value={range.value}
          onChange={(value) => setRange(RANGES.find((one) => one.value === value) ?? range)}
        />
        <button type="button" className="button button-primary" onClick={isRunning ? stop : start}>
          {isRunning ? "Stop" : "Preview"}
        </button>
      </header>
      {isStale && (
        <Notice tone="warn">
          This preview is out of date: the rule or the time range has changed. Run it again.
        </Notice>
      )}
      <p role="status" className={`alert-line ${run ? "font-medium" : "text-sm text-muted"}`}>
        {run ? outcomeOf(run) : "See when this rule would have fired. Nothing is saved or sent."}
        {isRunning && <Meter share={run.progress} />}
      </p>
      {run?.problem && <Problem text={run.problem} />}
      {run?.partial && (
        <Notice tone="warn">Some answers were partial: alerts may be missing.</Notice>
      )}
      {run && <Remarks notes={run.notes} />}
      {run && run.alerts.length > 0 && (
        <div key={run.times[1]} className={`space-y-2 ${isStale ? "grayscale" : ""}`}>
          <Timeline run={run} />
          <PastAlerts alerts={run.alerts} isPreview />
        </div>
      )}
    </section>
  );
}

function outcomeOf({ state, alerts, progress, problem }: PreviewRun): string {
  const found = counted(alerts.length, "alert");
  if (state === "done") return `${alerts.length > 0 ? found : "No alert"} would have fired`;
  if (problem !== null && progress === 0) return "No preview";
  const share = `${Math.floor(progress * 100)} %`;
  return `${state === "running" ? "Evaluating," : "Stopped at"} ${share}: ${found} ended so far`;
}

const BARS = 120;
const HEIGHT = 48;

function Timeline({ run: { alerts, times } }: { run: PreviewRun }) {
  const counts = useMemo(() => firingCounts(alerts, times, BARS), [alerts, times]);
  const most = Math.max(1, ...counts);
  const bars = counts.map((count, at) =>
    count === 0 ? "" : `M${at} ${HEIGHT}v-${Math.max(2, (count / most) * HEIGHT)}h0.85V${HEIGHT}z`,
  );
  return (
    <div className="panel p-3 text-xs text-muted">
      <p className="mb-1">Firing alerts, up to {most.toLocaleString("en")} in a bar</p>
      <svg
        role="img"
        aria-label="The number of firing alerts over time"
        viewBox={`0 0 ${BARS} ${HEIGHT}`}
        preserveAspectRatio="none"
        className="h-12 w-full border-b border-line-strong"
      >
        <path className="spark" data-tone="error" d={bars.join("")} />
      </svg>
      <p className="mt-1 flex justify-between">
        {times.map((time) => (
          <When key={time} time={new Date(time).toISOString()} />
        ))}
      </p>
    </div>
  );
}
