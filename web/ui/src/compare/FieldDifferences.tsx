// Which values are more frequent among the selected records than among the others.

import { useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import {
  compare,
  type ApiError,
  type CompareAnswer,
  type FieldDifference,
  type ValueDifference,
} from "../api";
import { Meter } from "../design/Meter";
import { Failure } from "../design/Notice";
import { describing, undescribed } from "../query/described";
import { addCondition, condition } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { visibleText } from "../text/visible";
import type { Sides } from "./plan";

const VALUES_MAX = 4;

interface FieldDifferencesProps {
  sides: Sides;
  /** Fields shown at first. */
  fields?: number;
}

/** Shows the selected records that also fulfil a condition. */
function useNarrowing({ selected }: Sides): (condition: string) => void {
  const { go } = useScope();
  const client = useQueryClient();
  return async (added) => {
    const query = await client.fetchQuery(describing(selected)).catch(() => undescribed(selected));
    go({ q: addCondition(query, added), view: "", of: "", pick: "" });
  };
}

export function FieldDifferences({ sides, fields = 6 }: FieldDifferencesProps) {
  const { times, asOf } = useScope();
  const query = useQuery<CompareAnswer, ApiError>({
    queryKey: ["compare", sides.selected, sides.baseline, times, asOf],
    queryFn: ({ signal }) =>
      compare({ q: sides.selected, baseline: sides.baseline, ...times }, signal),
    retry: false,
  });
  const onFilter = useNarrowing(sides);
  const [limit, setLimit] = useState(fields);
  if (query.error) return <Failure error={query.error} retry={() => void query.refetch()} />;
  if (!query.data)
    return (
      <p role="status" className="h-40 text-sm text-muted">
        Comparing…
      </p>
    );
  const { fields: all, selected_total: selected, baseline_total: baseline, skipped } = query.data;
  const telling = all.filter((field) => tellingValues(field).length > 0);
  if (selected === 0 || baseline === 0) {
    return (
      <p className="text-sm text-muted">
        {selected === 0
          ? "No match is among the selected ones. Try another choice, or a longer time range."
          : `All ${selected.toLocaleString("en")} matches are selected, so none is left to compare with. Remove a condition from the query.`}
      </p>
    );
  }
  const unique = skipped
    .filter((one) => one.reason.startsWith("it is nearly unique"))
    .map((one) => visibleText(one.field));
  return (
    <div className="space-y-3">
      {telling[0] && <Sentence field={telling[0]} />}
      {telling.length === 0 && (
        <p className="text-sm text-muted">
          No field tells the {selected.toLocaleString("en")} selected records from the{" "}
          {baseline.toLocaleString("en")} others.
        </p>
      )}
      <ul className="differences">
        {telling.slice(0, limit).map((field) => (
          <Difference key={field.field} field={field} onFilter={onFilter} />
        ))}
      </ul>
      {telling.length > limit && (
        <button type="button" className="button" onClick={() => setLimit(limit + 20)}>
          {telling.length - limit} more fields
        </button>
      )}
      {unique.length > 0 && (
        <p className="data text-xs text-faint">
          Left out as nearly unique: {unique.slice(0, 6).join(", ")}
        </p>
      )}
    </div>
  );
}

/** The server scores each value. Below this, the two bars look alike. */
const SCORE_MIN = 0.02;

function tellingValues(field: FieldDifference): ValueDifference[] {
  return field.values.filter((value) => value.score > SCORE_MIN && value.value !== null);
}

const percent = (part: number, of: number) => `${Math.round((part / Math.max(1, of)) * 100)} %`;

/** The result in one sentence, for reading aloud in a call. */
function Sentence({ field }: { field: FieldDifference }) {
  const values = tellingValues(field).slice(0, VALUES_MAX);
  const [first] = values;
  if (!first) return null;
  const sum = (of: (value: ValueDifference) => number) =>
    values.reduce((all, value) => all + of(value), 0);
  const names = values.map((value) => visibleText(value.value ?? ""));
  return (
    <p className="data text-base">
      <b className="font-semibold">{visibleText(field.field)}</b> is{" "}
      <b className="font-semibold">
        {names.length > 1 ? `${names.slice(0, -1).join(", ")} or ${names.at(-1)}` : names[0]}
      </b>{" "}
      in{" "}
      {percent(
        sum((value) => value.selected),
        first.selected_total,
      )}{" "}
      of the selected records, and in{" "}
      {percent(
        sum((value) => value.baseline),
        first.baseline_total,
      )}{" "}
      of the others.
    </p>
  );
}

function Difference({
  field,
  onFilter,
}: {
  field: FieldDifference;
  onFilter: (condition: string) => void;
}) {
  const values = field.values.toSorted((a, b) => b.score - a.score);
  return (
    <li className="difference">
      <h4 className="truncate pt-1 font-mono text-xs text-muted" title={visibleText(field.field)}>
        {visibleText(field.field)}
      </h4>
      <ul className="min-w-0 space-y-0.5">
        {values.slice(0, VALUES_MAX).map((value) => (
          <li key={value.value ?? "\u0000"} className="difference-value">
            <bdi className="truncate" title={visibleText(value.value ?? "")}>
              {value.value === null ? "(absent)" : visibleText(value.value) || "(empty)"}
            </bdi>
            <Share part={value.selected} of={value.selected_total} tone="accent" label="selected" />
            <Share part={value.baseline} of={value.baseline_total} tone="quiet" label="others" />
            {value.value !== null && (
              <span className="difference-actions">
                <button
                  type="button"
                  className="link"
                  onClick={() => onFilter(condition(field.field, value.value ?? ""))}
                >
                  only
                </button>
                <button
                  type="button"
                  className="link"
                  onClick={() => onFilter(condition(field.field, value.value ?? "", true))}
                >
                  not
                </button>
              </span>
            )}
          </li>
        ))}
      </ul>
    </li>
  );
}

interface ShareProps {
  part: number;
  of: number;
  tone: "accent" | "quiet";
  label: string;
}

function Share({ part, of, tone, label }: ShareProps) {
  return (
    <span
      className="flex items-center gap-2 text-xs tabular-nums"
      title={`${part.toLocaleString("en")} of ${of.toLocaleString("en")} ${label}`}
    >
      <Meter share={part / Math.max(1, of)} tone={tone} className="h-2 flex-1" />
      <span className="w-10 text-right">{percent(part, of)}</span>
      <span className="visually-hidden">of {label}</span>
    </span>
  );
}
