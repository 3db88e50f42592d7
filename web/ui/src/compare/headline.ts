// Chooses the difference that "What differs?" states in one sentence.

import type { CompareAnswer, FieldDifference, ValueDifference } from "../api";

export const VALUES_MAX = 4;

/** The server scores each value. Below this, the two bars look alike. */
const SCORE_MIN = 0.02;

/** Values of one field, with their shares of all selected and of all other records. */
export interface Headline {
  field: string;
  values: string[];
  selected: number;
  baseline: number;
}

type Comparison = Pick<CompareAnswer, "fields" | "selected_total" | "baseline_total">;

/** Returns the values that are more frequent among the selected records. */
export function tellingValues(field: FieldDifference): ValueDifference[] {
  return field.values.filter((value) => value.score > SCORE_MIN && value.value !== null);
}

/**
 * Returns the first difference that holds for most selected records, or else the first one. A field
 * that only restates how the selected records ended is passed over.
 */
export function headlineOf(answer: Comparison): Headline | undefined {
  const candidates = answer.fields
    .filter((field) => !field.is_outcome)
    .map((field) => sharesOf(field, answer))
    .filter((one) => one.selected > one.baseline);
  return candidates.find((one) => one.selected >= 0.5) ?? candidates[0];
}

function sharesOf(field: FieldDifference, answer: Comparison): Headline {
  const values = tellingValues(field).slice(0, VALUES_MAX);
  const sum = (side: "selected" | "baseline") => values.reduce((all, one) => all + one[side], 0);
  return {
    field: field.field,
    values: values.map((one) => one.value ?? ""),
    selected: sum("selected") / answer.selected_total,
    baseline: sum("baseline") / answer.baseline_total,
  };
}
