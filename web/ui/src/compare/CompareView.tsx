// "What differs?": where the extra time or the errors come from, and which values go with them.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import type { ComparePlan } from "../api";
import { DataLine } from "../components/Data";
import { ServiceName } from "../components/Tags";
import { TargetNote } from "../components/TargetNote";
import { Empty } from "../design/Empty";
import { Failure } from "../design/Notice";
import { EarlierResults } from "../query/EarlierResults";
import { allOf } from "../query/edit";
import { Notes } from "../query/Notes";
import { WholeRequests } from "../query/WholeRequests";
import { useScope } from "../scope/ScopeProvider";
import { visibleText } from "../text/visible";
import { formatDuration } from "../time/duration";
import "./compare.css";
import { FieldDifferences } from "./FieldDifferences";
import { keyOfStep, planning, sidesOf, type Choice, type Step } from "./plan";
import { Steps } from "./Steps";
import { wordsOf } from "./words";

export function CompareView({ choice }: { choice: Choice }) {
  const plan = useQuery({
    ...planning(useScope(), choice),
    enabled: choice.pick !== "",
    placeholderData: keepPreviousData,
  });
  if (choice.pick === "")
    return (
      <Empty title="What should be compared?">
        <p>Drag over a chart above and choose “What differs?”, or begin with:</p>
        <Presets choice={choice} />
      </Empty>
    );
  return (
    <div className="min-w-0 flex-1 space-y-4 overflow-y-auto p-4" aria-busy={plan.isFetching}>
      <header className="flex flex-wrap items-center gap-x-3 gap-y-2">
        <h2 className="text-lg font-semibold">What differs?</h2>
        {plan.data && <Subject plan={plan.data} />}
        <span className="ml-auto">
          <Presets choice={choice} />
        </span>
      </header>
      <EarlierResults isShown={plan.isPlaceholderData} />
      {plan.error && <Failure error={plan.error} retry={() => void plan.refetch()} />}
      {plan.isPending && (
        <p role="status" className="text-sm text-muted">
          Reading requests…
        </p>
      )}
      {plan.data && <Findings key={plan.data.selected} plan={plan.data} choice={choice} />}
    </div>
  );
}

function Subject({ plan: { of, pick } }: { plan: ComparePlan }) {
  const { zone } = useScope();
  if (!pick) return null;
  const words = wordsOf({ of: of ?? "", pick }, zone);
  return (
    <p className="min-w-0 text-muted">
      <DataLine
        text={words ?? allOf(of ?? "", pick)}
        className={words ? "font-medium text-text" : "font-mono text-sm text-text"}
      />{" "}
      compared with the others
    </p>
  );
}

const PRESETS = [
  ["failed", "Failures"],
  ["slowest", "Slowest 5 %"],
] as const;

function Presets({ choice }: { choice: Choice }) {
  const { go } = useScope();
  return (
    <span className="inline-flex flex-wrap gap-2">
      {PRESETS.map(([pick, label]) => (
        <button
          key={pick}
          type="button"
          className="button"
          aria-pressed={choice.pick === pick}
          onClick={() => go({ pick })}
        >
          {label}
        </button>
      ))}
    </span>
  );
}

function Findings({ plan, choice }: { plan: ComparePlan; choice: Choice }) {
  const sides = sidesOf(plan);
  const { origin } = plan;
  if (!sides)
    return (
      <p className="text-muted">
        {choice.pick === "slowest" ? "No match has a duration." : "No match has failed."} Drag over
        the chart above to compare one time with the rest.{" "}
        <WholeRequests className="link underline" />
      </p>
    );
  return (
    <>
      <Notes remarks={plan.remarks} />
      {origin && (
        <section className="panel p-4">
          <h3 className="mb-3 flex flex-wrap items-center gap-2 text-sm">
            <span className="font-semibold">Failed requests of</span>{" "}
            <ServiceName name={origin.service} />{" "}
            <span className="text-muted">
              where {origin.journeys} of the last {origin.of} failures began
            </span>
          </h3>
          <FieldDifferences sides={origin} fields={5} />
        </section>
      )}
      {plan.steps.length > 0 && <ExtraTime plan={plan} />}
      {origin?.selected !== sides.selected && (
        <section className="panel p-4">
          <h3 className="panel-title mb-3">In the selected records themselves</h3>
          <FieldDifferences sides={sides} />
        </section>
      )}
    </>
  );
}

/** The step that takes the extra time, then what its slow calls have in common. */
function ExtraTime({ plan }: { plan: ComparePlan }) {
  const [chosen, setChosen] = useState<Step | null>(null);
  const step =
    plan.steps.find((one) => chosen && keyOfStep(one) === keyOfStep(chosen)) ??
    plan.steps[plan.culprit ?? -1];
  return (
    <div className="grid grid-cols-1 items-start gap-4 lg:grid-cols-2">
      <section className="panel p-4">
        <h3 className="panel-title mb-3">Where the extra time goes</h3>
        <Steps plan={plan} chosen={step} onChoose={setChosen} />
      </section>
      {step && (
        <section className="panel p-4">
          <h3 className="mb-3 flex flex-wrap items-center gap-2 text-sm">
            <span className="font-semibold">Slow calls of</span>{" "}
            <ServiceName name={step.service} inferred={step.inferred} />{" "}
            <DataLine text={step.label} className="font-medium" />
            <TargetNote target={step.target} />
          </h3>
          <SlowCalls step={step} />
        </section>
      )}
    </div>
  );
}

function SlowCalls({ step }: { step: Step }) {
  if (step.slow_calls) return <FieldDifferences sides={step.slow_calls} fields={4} />;
  const [selected, others] = [step.selected_ns, step.baseline_ns].map((nanos) =>
    formatDuration(Math.round(nanos)),
  );
  return (
    <p className="data text-sm text-muted">
      {step.inferred
        ? `${visibleText(step.service)} sends no spans. Its log lines are ${selected} apart`
        : `This step takes ${selected}`}{" "}
      in the selected requests, and {others} in the others. Open one of the requests to see it.
    </p>
  );
}
