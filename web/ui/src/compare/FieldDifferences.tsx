// Which values are more frequent among the selected records than among the others.

import { useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { compare, type ApiError, type CompareAnswer, type FieldDifference } from "../api";
import { Meter } from "../design/Meter";
import { Failure } from "../design/Notice";
import { describing, undescribed } from "../query/described";
import { addCondition, condition } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { visibleText } from "../text/visible";
import { headlineOf, tellingValues, VALUES_MAX, type Headline } from "./headline";
import type { Sides } from "./plan";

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
  // A field that only restates how the selected records ended comes last.
  const telling = all
    .filter((field) => tellingValues(field).length > 0)
    .toSorted((a, b) => Number(a.is_outcome) - Number(b.is_outcome));
  if (selected === 0 || baseline === 0) {
    return (
      <p className="text-sm text-muted">
        {selected === 0
          ? "No match is among the selected ones. Try another choice, or a longer time range."
          : `All ${selected.toLocaleString("en")} matches are selected, so none is left to compare with. Remove a condition from the query.`}
      </p>
    );
  }
  const headline = headlineOf(query.data);
  const unique = skipped.filter((one) => one.nearly_unique).map((one) => visibleText(one.field));
  return (
    <div className="space-y-3">
      {headline && <Sentence headline={headline} />}
      {telling.length === 0 && (
        <p className="text-sm text-muted">
          No field tells the {selected.toLocaleString("en")} selected records from the{" "}
          {baseline.toLocaleString("en")} others.
        </p>
      )}
      {telling.length > 0 && <ColumnHeads answer={query.data} />}
      <ul className="differences">
        {telling.slice(0, limit).map((field) => (
          <Difference key={field.field} field={field} answer={query.data} onFilter={onFilter} />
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

const percent = (share: number) => `${Math.round(share * 100)} %`;

/** States the result in one sentence, for reading aloud in a call. */
function Sentence({ headline }: { headline: Headline }) {
  const names = headline.values.map(visibleText);
  return (
    <p className="data text-base">
      <b className="font-semibold">{visibleText(headline.field)}</b> is{" "}
      <b className="font-semibold">
        {names.length > 1 ? `${names.slice(0, -1).join(", ")} or ${names.at(-1)}` : names[0]}
      </b>{" "}
      in {percent(headline.selected)} of the selected records, and in {percent(headline.baseline)}{" "}
      of the others.
    </p>
  );
}

/** Names the columns, each with the number of records that its shares are of. */
function ColumnHeads({ answer }: { answer: CompareAnswer }) {
  return (
    <div className="difference-heads">
      <span className="max-[719px]:hidden">Field</span>
      <div className="difference-value">
        <span>Value</span>
        <span>Selected ({answer.selected_total.toLocaleString("en")})</span>
        <span>Others ({answer.baseline_total.toLocaleString("en")})</span>
      </div>
    </div>
  );
}

interface DifferenceProps {
  field: FieldDifference;
  answer: CompareAnswer;
  onFilter: (condition: string) => void;
}

function Difference({ field, answer, onFilter }: DifferenceProps) {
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
            <Share
              part={value.selected}
              of={answer.selected_total}
              tone="accent"
              label="selected"
            />
            <Share part={value.baseline} of={answer.baseline_total} tone="quiet" label="others" />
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
      <Meter share={part / of} tone={tone} className="h-2 flex-1" />
      <span className="w-10 text-right">{percent(part / of)}</span>
      <span className="visually-hidden">of {label}</span>
    </span>
  );
}
