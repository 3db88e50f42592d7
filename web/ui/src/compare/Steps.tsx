// In which steps of the requests the extra time is spent.

import type { ComparePlan } from "../api";
import { ServiceName } from "../components/Tags";
import { TargetNote } from "../components/TargetNote";
import { Meter } from "../design/Meter";
import { visibleText } from "../text/visible";
import { formatDuration, formatSigned } from "../time/duration";
import { keyOfStep, type Step } from "./plan";

interface StepsProps {
  plan: ComparePlan;
  chosen: Step | undefined;
  onChoose: (step: Step) => void;
}

export function Steps({ plan: { steps, journeys }, chosen, onChoose }: StepsProps) {
  const most = Math.max(1, ...steps.map((step) => Math.max(step.selected_ns, step.baseline_ns)));
  return (
    <>
      <table className="steps">
        <thead>
          <tr>
            <th scope="col">Step</th>
            <th scope="col" className="text-right">
              Selected
            </th>
            <th scope="col" className="text-right">
              Others
            </th>
            <th scope="col" className="text-right">
              Difference
            </th>
          </tr>
        </thead>
        <tbody>
          {steps.map((step) => (
            <Row
              key={keyOfStep(step)}
              step={step}
              most={most}
              isChosen={step === chosen}
              onChoose={onChoose}
            />
          ))}
        </tbody>
      </table>
      <p className="mt-2 text-xs text-faint">
        The steps with the most extra time, for each request, without calls to others.
        {journeys?.sampled &&
          ` Measured in ${journeys.selected.toLocaleString("en")} and ${journeys.baseline.toLocaleString("en")} requests chosen at random.`}
        {steps.some((step) => step.inferred) && " ~ The service sends logs only: estimated."}
      </p>
    </>
  );
}

interface RowProps {
  step: Step;
  /** The time that fills a bar. */
  most: number;
  isChosen: boolean;
  onChoose: (step: Step) => void;
}

function Row({ step, most, isChosen, onChoose }: RowProps) {
  return (
    <tr data-chosen={isChosen}>
      <td>
        <button
          type="button"
          className="row-link flex w-full min-w-0 items-center gap-2 text-left"
          aria-pressed={isChosen}
          onClick={() => onChoose(step)}
        >
          <ServiceName name={step.service} inferred={step.inferred} />
          <bdi className="truncate font-medium">{visibleText(step.label)}</bdi>
          <TargetNote target={step.target} className="flex-1" />
        </button>
      </td>
      <td>
        <span className="flex items-center justify-end gap-2">
          <Meter share={step.selected_ns / most} className="h-1.5 w-16 max-sm:hidden" />
          {step.inferred && "~"}
          {formatDuration(Math.round(step.selected_ns))}
        </span>
      </td>
      <td className="text-muted">{formatDuration(Math.round(step.baseline_ns))}</td>
      <td className={isChosen ? "font-semibold" : "text-muted"}>
        {formatSigned(Math.round(step.selected_ns - step.baseline_ns))}
      </td>
    </tr>
  );
}
