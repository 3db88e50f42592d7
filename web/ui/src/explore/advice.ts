// Finds queries with matches that are near to one without any.

import { count, fieldValues, type Times } from "../api";
import type { Query } from "../query/described";
import { condition, removeTerm, replaceTerm, requiredTerms, textOf } from "../query/edit";
import { counted } from "../text/counted";
import { nearest } from "../text/nearest";

interface Advice {
  label: string;
  q: string;
}

const CONDITIONS_MAX = 6;

/** Values that may have been meant, and the query without each of its conditions. */
export async function advise(query: Query, times: Times, signal: AbortSignal): Promise<Advice[]> {
  const conditions = requiredTerms(query).slice(0, CONDITIONS_MAX);
  const advice = await Promise.all(
    conditions.map(async (term): Promise<Advice | null> => {
      const { field, value } = term;
      const text = textOf(query, term);
      // The fields of steps have no stored values to suggest.
      const isStored = term.end <= query.filter_end;
      if (
        isStored &&
        field !== null &&
        value !== null &&
        (await count({ q: text, ...times }, signal)).count === 0
      ) {
        const { values } = await fieldValues({ name: field, limit: 100, ...times }, signal);
        const meant = nearest(
          value,
          values.map((one) => one.value),
        );
        if (meant === null) return null;
        return {
          label: `No ${field} ${value}. Did you mean ${meant}?`,
          q: replaceTerm(query, term, condition(field, meant)),
        };
      }
      if (conditions.length < 2) return null;
      const rest = removeTerm(query, term);
      const { count: found } = await count({ q: rest, ...times }, signal);
      return found === 0
        ? null
        : { label: `Without ${text}: ${counted(found, "record")}`, q: rest };
    }),
  );
  return advice.filter((one) => one !== null);
}
