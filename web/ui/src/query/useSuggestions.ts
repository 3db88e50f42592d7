// Suggestions for the query box. They are never waited for: the query runs as it stands.

import { useQuery } from "@tanstack/react-query";
import { fields, fieldValues, type QueryCompletion } from "../api";
import { useSettled } from "../design/useSettled";
import { useScope } from "../scope/ScopeProvider";
import { continues, fieldsFor, hasFewValues, textOfField } from "./complete";
import { condition, literal } from "./edit";

export interface Suggestion {
  /** What is shown, and what is put in the place of what was typed. */
  label: string;
  text: string;
  /** A line of help, or the number of records. */
  about: string;
}

const FIELDS_STALE_MS = 60_000;
const VALUES_MAX = 8;
const SERVICES_READ = 1_000;
const SERVICE_WORD_LENGTH_MIN = 2;

export function useSuggestions(at: QueryCompletion | null): readonly Suggestion[] {
  // After a blank between conditions anything may follow, and a list would only be in the way.
  const asked = at?.condition && at.typed === "" ? null : at;
  const { times } = useScope();
  const known = useQuery({
    queryKey: ["suggested-fields", times],
    queryFn: async ({ signal }) => (await fields(times, signal)).fields,
    enabled: asked !== null,
    staleTime: FIELDS_STALE_MS,
    retry: false,
  });
  const field = asked?.values_of ?? null;
  const settled = useSettled(field === null ? "" : (asked?.typed ?? ""));
  const values = useQuery({
    queryKey: ["values", field, settled, times],
    // A question that is out of date is cancelled by its signal.
    queryFn: ({ signal }) =>
      fieldValues({ name: field ?? "", prefix: settled, limit: VALUES_MAX, ...times }, signal),
    enabled: field !== null && known.data !== undefined && hasFewValues(field, known.data),
    placeholderData: (before, query) => (query?.queryKey[1] === field ? before : undefined),
    retry: false,
  });
  const services = useServices(asked?.condition ? asked.typed : "");
  if (asked === null) return [];
  const words = asked.suggestions.map(({ label, text, help }) => ({ label, text, about: help }));
  const names = fieldsFor(asked.typed, asked.field ? (known.data ?? []) : [])
    .filter(({ name }) => !words.some(({ text }) => text === name || text === `${name}:`))
    .map((one) => ({
      label: one.name,
      text: asked.condition ? textOfField(one) : one.name,
      about: one.count.toLocaleString("en"),
    }));
  const { values: found = [], exact = true } = values.data ?? {};
  const stored = found
    .filter((one) => continues(one.value, asked.typed))
    .map((one) => ({
      label: one.value,
      text: `${literal(one.value)} `,
      about: `${exact ? "" : "≥ "}${one.count.toLocaleString("en")}`,
    }));
  // Names come before functions, because most conditions and values are about a field.
  const isName = (_: unknown, i: number) => asked.suggestions[i]?.kind === "field";
  return [
    ...words.filter(isName),
    ...names,
    ...services,
    ...stored,
    ...words.filter((w, i) => !isName(w, i)),
  ];
}

/** Offers a condition on each service whose name contains the word that is being typed. */
function useServices(word: string): Suggestion[] {
  const { times } = useScope();
  const isLongEnough = word.length >= SERVICE_WORD_LENGTH_MIN;
  const { data: services = [] } = useQuery({
    queryKey: ["suggested-services", times],
    queryFn: async ({ signal }) =>
      (await fieldValues({ name: "service", limit: SERVICES_READ, ...times }, signal)).values,
    enabled: isLongEnough,
    staleTime: FIELDS_STALE_MS,
    retry: false,
  });
  if (!isLongEnough) return [];
  return services
    .filter(({ value }) => value.toLowerCase().includes(word.toLowerCase()))
    .slice(0, VALUES_MAX)
    .map(({ value, count }) => {
      const label = condition("service", value);
      return { label, text: `${label} `, about: count.toLocaleString("en") };
    });
}
