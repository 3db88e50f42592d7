// Nothing matches: where there would be matches, and which condition rules them out.

import { useQuery } from "@tanstack/react-query";
import { count, fieldValues, histogram, search, type Times } from "../api";
import { Empty } from "../design/Empty";
import type { Query } from "../query/described";
import {
  condition,
  recordsPart,
  removeTerm,
  replaceTerm,
  requiredTerms,
  textOf,
  withoutTable,
} from "../query/edit";
import { Notes } from "../query/Notes";
import { useScope } from "../scope/ScopeProvider";
import { nearest } from "../text/nearest";
import { clockAt, instantOfMillis } from "../time/instant";
import { describeRange } from "../time/range";

interface Elsewhere {
  total: number;
  from: number;
  until: number;
}

/** Where in all time the matches are. */
async function elsewhere(q: string, signal: AbortSignal): Promise<Elsewhere | null> {
  const answer = await histogram({ q, buckets: 1000 }, signal);
  const full = answer.buckets.filter((bucket) => bucket.count > 0);
  const [first, last] = [full[0], full.at(-1)];
  if (!first || !last) return null;
  const from = Date.parse(first.start);
  return { total: answer.total, from, until: Date.parse(last.start) + answer.interval_ns / 1e6 };
}

interface Advice {
  label: string;
  q: string;
}

const CONDITIONS_MAX = 6;

/** Values that may have been meant, and the query without each of its conditions. */
async function advise(query: Query, times: Times, signal: AbortSignal): Promise<Advice[]> {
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
        : { label: `Without ${text}: ${found.toLocaleString("en")} records`, q: rest };
    }),
  );
  return advice.filter((one) => one !== null);
}

export function Nothing({ what }: { what: string }) {
  const { query, range, times, zone, go } = useScope();
  const q = recordsPart(query);
  const limited = times.start !== undefined || times.end !== undefined;
  const other = useQuery({
    queryKey: ["elsewhere", q],
    queryFn: ({ signal }) => elsewhere(q, signal),
    enabled: limited,
    retry: false,
  });
  const advice = useQuery({
    queryKey: ["advice", q, times],
    queryFn: ({ signal }) => advise(withoutTable(query), times, signal),
    enabled: q !== "",
    retry: false,
  });
  const notes = useQuery({
    queryKey: ["notes", q, times],
    queryFn: async ({ signal }) => (await search({ q, ...times, limit: 1 }, signal)).notes ?? [],
    enabled: q !== "",
    retry: false,
  });
  const day = (millis: number) => clockAt(instantOfMillis(millis), zone).date;
  const { data: found } = other;
  const place = limited ? ` in ${describeRange(range, zone).replace(/^Last/, "the last")}` : "";
  return (
    <Empty title={`No ${what}${place}`}>
      <Notes notes={notes.data} />
      {found && (
        <p>
          {found.total.toLocaleString("en")} {found.total === 1 ? "match" : "matches"}{" "}
          {day(found.from) === day(found.until)
            ? `on ${day(found.from)}`
            : `from ${day(found.from)} to ${day(found.until)}`}
          .{" "}
          <button
            type="button"
            className="button"
            onClick={() =>
              go({
                from: new Date(found.from).toISOString(),
                to: new Date(found.until).toISOString(),
              })
            }
          >
            Show them
          </button>
        </p>
      )}
      {limited && found === null && <p>No matches at any other time either.</p>}
      {advice.data?.map((one) => (
        <p key={one.label}>
          <button type="button" className="link text-left" onClick={() => go({ q: one.q })}>
            {one.label}
          </button>
        </p>
      ))}
      {q !== "" && (
        <p className="text-sm">Words match whole words; add * for the rest of a word.</p>
      )}
    </Empty>
  );
}
