// "What differs?": where the extra time or the errors come from, and which values go with them.

import { useMutation, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { aggregate, journeys } from "../api";
import { ServiceName } from "../components/Tags";
import { Empty } from "../design/Empty";
import { allOf } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { FAILED_REQUESTS, REQUESTS } from "../services/requests";
import { numberOf } from "../charts/numbers";
import { visibleText } from "../text/visible";
import { formatDuration } from "../time/duration";
import "./compare.css";
import {
  choiceOfErrors,
  choiceOfStep,
  culpritOf,
  isAboutErrors,
  isAboutService,
  originOfErrors,
  selectedQuery,
  type Choice,
  type Step,
} from "./comparison";
import { FieldDifferences } from "./FieldDifferences";
import { Steps, useSteps } from "./Steps";
import { wordsOf } from "./words";

interface CompareViewProps {
  choice: Choice;
  onChoice: (of: string, pick: string) => void;
  onFilter: (condition: string) => void;
}

export function CompareView({ choice, onChoice, onFilter }: CompareViewProps) {
  if (choice.pick === "") return <Chooser choice={choice} onChoice={onChoice} />;
  return (
    <div className="min-w-0 flex-1 space-y-6 overflow-y-auto px-4 py-4">
      <Heading choice={choice} onChoice={onChoice} />
      {isAboutErrors(choice.pick) ? (
        <Errors choice={choice} onFilter={onFilter} />
      ) : (
        <>
          <Slow choice={choice} onFilter={onFilter} />
          <Selected choice={choice} onFilter={onFilter} />
        </>
      )}
    </div>
  );
}

interface PartProps {
  choice: Choice;
  onFilter: (condition: string) => void;
}

function Selected({ choice, onFilter }: PartProps) {
  return (
    <section className="panel p-4">
      <h3 className="panel-title mb-3">In the selected records themselves</h3>
      <FieldDifferences choice={choice} onFilter={onFilter} />
    </section>
  );
}

function Heading({ choice, onChoice }: Omit<CompareViewProps, "onFilter">) {
  const { zone } = useScope();
  const words = wordsOf(choice, zone);
  return (
    <header className="flex flex-wrap items-center gap-x-3 gap-y-2">
      <h2 className="text-lg font-semibold">What differs?</h2>
      <p className="min-w-0 text-muted">
        {words ? (
          <b className="font-medium text-text">{words}</b>
        ) : (
          <code className="font-mono text-sm text-text">
            {visibleText(allOf(choice.of, choice.pick))}
          </code>
        )}{" "}
        compared with the others
      </p>
      <span className="ml-auto">
        <Presets choice={choice} onChoice={onChoice} />
      </span>
    </header>
  );
}

function Chooser({ choice, onChoice }: Omit<CompareViewProps, "onFilter">) {
  return (
    <div className="min-w-0 flex-1">
      <Empty title="What should be compared?">
        <p>Drag over a chart above and choose “What differs?”, or begin with:</p>
        <Presets choice={choice} onChoice={onChoice} />
      </Empty>
    </div>
  );
}

function Presets({ choice, onChoice }: Omit<CompareViewProps, "onFilter">) {
  const { times } = useScope();
  const of = choice.of || "is:root";
  const slowest = useMutation({
    mutationFn: async () => {
      const answer = await aggregate({ q: `${allOf(choice.q, of)} | p95(duration)`, ...times });
      return numberOf(answer.rows[0]?.[0]);
    },
    onSuccess: (nanos) => {
      if (nanos !== null) onChoice(of, `duration>=${Math.round(nanos / 1e3)}us`);
    },
  });
  return (
    <span className="inline-flex flex-wrap gap-2">
      <button
        type="button"
        className="button"
        onClick={() => onChoice(of, of.includes(REQUESTS) ? FAILED_REQUESTS : "status:error")}
      >
        Failed requests
      </button>
      <button
        type="button"
        className="button"
        disabled={slowest.isPending}
        onClick={() => slowest.mutate()}
      >
        Slowest 5 %
      </button>
      {slowest.data === null && (
        <span className="self-center text-sm text-muted">No requests in this time.</span>
      )}
    </span>
  );
}

/** Slow requests: the step that takes the extra time, then what its slow calls have in common. */
function Slow({ choice, onFilter }: PartProps) {
  const steps = useSteps(choice);
  const [chosen, setChosen] = useState<Step | null>(null);
  const step = chosen ?? culpritOf(steps.data?.steps ?? []);
  return (
    <div className="grid items-start gap-4 lg:grid-cols-2">
      <section className="panel p-4">
        <h3 className="panel-title mb-3">Where the extra time goes</h3>
        <Steps choice={choice} chosen={step} onChoose={setChosen} />
      </section>
      {step && (
        <section className="panel p-4">
          <h3 className="mb-3 flex flex-wrap items-center gap-2 text-sm">
            <span className="font-semibold">Slow calls of</span>{" "}
            <ServiceName name={step.service} inferred={step.inferred} />{" "}
            <bdi className="font-medium">{visibleText(step.name)}</bdi>
          </h3>
          <StepDifferences step={step} onFilter={onFilter} />
        </section>
      )}
    </div>
  );
}

function StepDifferences({
  step,
  onFilter,
}: {
  step: Step;
  onFilter: (condition: string) => void;
}) {
  if (step.inferred) {
    return (
      <p className="text-sm text-muted">
        {visibleText(step.service)} sends no spans. Its log lines are{" "}
        {formatDuration(Math.round(step.selected))} apart in the selected requests, and{" "}
        {formatDuration(Math.round(step.baseline))} in the others. Open one of the requests to read
        them.
      </p>
    );
  }
  return <FieldDifferences choice={choiceOfStep(step)} onFilter={onFilter} fields={4} />;
}

const FAILED_JOURNEYS = 20;

/** Failed requests: the service where they begin to fail, then what its failures have in common. */
function Errors({ choice, onFilter }: PartProps) {
  const { times, asOf } = useScope();
  const failed = useQuery({
    queryKey: ["failed", choice, times, asOf],
    queryFn: ({ signal }) =>
      journeys({ q: selectedQuery(choice), ...times, limit: FAILED_JOURNEYS }, signal),
    retry: false,
  });
  const origin = originOfErrors(failed.data?.journeys ?? []);
  if (failed.isPending)
    return (
      <p role="status" className="h-48 text-sm text-muted">
        Reading failed requests…
      </p>
    );
  if (!origin) return <Selected choice={choice} onFilter={onFilter} />;
  const total = failed.data?.journeys.length ?? 0;
  return (
    <>
      <section className="panel p-4">
        <h3 className="mb-3 flex flex-wrap items-center gap-2 text-sm">
          <span className="font-semibold">Failed requests of</span>{" "}
          <ServiceName name={origin.service} />{" "}
          <span className="text-muted">
            where {origin.journeys} of the last {total} failures began
          </span>
        </h3>
        <FieldDifferences choice={choiceOfErrors(origin.service)} onFilter={onFilter} fields={5} />
      </section>
      {!isAboutService(choice, origin.service) && <Selected choice={choice} onFilter={onFilter} />}
    </>
  );
}
