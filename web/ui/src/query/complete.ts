// What could follow where the caret stands. The server says which kinds of words; the stored fields
// and their values are ranked here.

import type { Field as StoredField, QueryCompletion } from "../api";
import type { Query } from "./described";
import { canFilter } from "./edit";

type Field = Pick<StoredField, "name" | "type" | "count">;

/**
 * What can stand at the caret. While the answer for the latest text is under way, that for an
 * earlier one holds as long as the same word is being typed.
 */
export function askedAt(text: string, caret: number, known: Query): QueryCompletion | null {
  const { completion } = known;
  if (!completion || (known.typed === text && known.caret === caret)) return completion;
  const { start } = completion;
  const typed = text.slice(start, caret);
  const isSameWord = caret >= start && text.startsWith(known.typed.slice(0, start));
  if (!isSameWord || !/^[\p{L}\p{N}_.-]*$/u.test(typed)) return null;
  const suggestions = completion.suggestions.filter(({ label }) => continues(label, typed));
  return { ...completion, typed, suggestions };
}

export function continues(word: string, typed: string): boolean {
  return word.toLowerCase().startsWith(typed.toLowerCase()) && word !== typed;
}

const SUGGESTIONS_MAX = 8;

/** Fields by how well they fit, then by how many records have them. */
export function fieldsFor(typed: string, fields: readonly Field[]): Field[] {
  const word = typed.toLowerCase();
  const rank = (name: string) => {
    if (name.startsWith(word)) return 0;
    return name.split(/[._]/).some((part) => part.startsWith(word))
      ? 1
      : name.includes(word)
        ? 2
        : 3;
  };
  return fields
    .filter((field) => canFilter(field.name) && field.name !== typed)
    .map((field) => ({ field, rank: rank(field.name.toLowerCase()) }))
    .filter((one) => one.rank < 3)
    .sort((a, b) => a.rank - b.rank || b.field.count - a.field.count)
    .slice(0, SUGGESTIONS_MAX)
    .map((one) => one.field);
}

/** What begins a condition on a field: a duration is compared, all else looked for. */
export function textOfField(field: Field): string {
  return `${field.name}${field.type === "duration" ? ">" : ":"}`;
}

/** Ids and durations are different in every record: their most frequent values help nobody. */
export function hasFewValues(field: string, fields: readonly Field[]): boolean {
  return !fields.some((one) => one.name === field && ["id", "duration"].includes(one.type));
}
