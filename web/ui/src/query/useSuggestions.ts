// Suggestions for the query box. They are never waited for: the query runs as it stands.

import { useQuery } from "@tanstack/react-query";
import { useEffect, useState } from "react";
import { fields, fieldValues, type QueryCompletion } from "../api";
import { useScope } from "../scope/ScopeProvider";
import { continues, fieldsFor, hasFewValues, textOfField } from "./complete";
import { literal } from "./edit";

export interface Suggestion {
  /** What is shown, and what is put in the place of what was typed. */
  label: string;
  text: string;
  /** A line of help, or the number of records. */
  about: string;
}

const FIELDS_STALE_MS = 60_000;
const TYPING_MS = 150;
const VALUES_MAX = 8;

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
  return [...words.filter(isName), ...names, ...stored, ...words.filter((w, i) => !isName(w, i))];
}

function useSettled(text: string): string {
  const [settled, setSettled] = useState(text);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(text), TYPING_MS);
    return () => clearTimeout(timer);
  }, [text]);
  return settled;
}
