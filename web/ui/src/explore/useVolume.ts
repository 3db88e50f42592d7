// Counts over time for the charts. They are read beside the list, which never waits for them.

import { keepPreviousData, useQuery, type UseQueryResult } from "@tanstack/react-query";
import { histogram, latency, type ApiError, type LatencyAnswer } from "../api";
import { barsOf, type Bars } from "../charts/bars";
import type { Query } from "../query/described";
import { allOf, hasConditionOn, narrowable, recordsPart } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { REQUESTS } from "../services/requests";

/** A bar wants some ten pixels; the two charts share the width. */
const BAR_PIXELS = 11;
const BARS_MAX = 90;

function bucketsOfScreen(): number {
  const width = window.innerWidth >= 1100 ? window.innerWidth / 2 : window.innerWidth;
  return Math.max(20, Math.min(BARS_MAX, Math.floor(width / BAR_PIXELS)));
}

export interface Loaded<T> {
  value: T | null;
  /** The value is that of the query before. */
  stale: boolean;
  error: ApiError | null;
}

function loaded<T>({ data, isPlaceholderData, error }: UseQueryResult<T, ApiError>): Loaded<T> {
  return { value: data ?? null, stale: isPlaceholderData, error };
}

export function useVolume(described: Query): Loaded<Bars> {
  const q = recordsPart(described);
  const { times, asOf } = useScope();
  const buckets = bucketsOfScreen();
  const query = useQuery<Bars, ApiError>({
    queryKey: ["volume", q, times, asOf, buckets],
    queryFn: async ({ signal }) => {
      const ask = (of: string, by: string) => histogram({ q: of, ...times, by, buckets }, signal);
      return barsOf(
        ...(await Promise.all([
          ask(q, "level"),
          ask(allOf(narrowable(described), "kind:span"), "status"),
        ])),
      );
    },
    placeholderData: keepPreviousData,
    retry: false,
  });
  return loaded(query);
}

/** The records whose durations tell how long requests took. */
export interface Measured {
  /** To be added to the query. */
  condition: string;
  words: string;
}

const SPANS: Measured = { condition: "kind:span", words: "matching spans" };
const LOGS: Measured = { condition: "kind:log duration>=0s", words: "logs with a duration" };

/** The best first. Errors of a database call are in no root span, and access logs in no span. */
function measurable(query: Query): Measured[] {
  if (hasConditionOn(query, ["kind", "is", "name", "duration", "span_kind"])) return [SPANS, LOGS];
  const requests = hasConditionOn(query, ["service"])
    ? { condition: REQUESTS, words: "requests served" }
    : { condition: "is:root", words: "whole requests" };
  return [requests, SPANS, LOGS];
}

export interface Latency extends Measured {
  answer: LatencyAnswer;
}

/** Its value is null if no match has a duration. */
export function useLatency(described: Query): Loaded<Latency | null> {
  const q = narrowable(described);
  const { times, asOf } = useScope();
  const buckets = bucketsOfScreen();
  const query = useQuery<Latency | null, ApiError>({
    queryKey: ["latency", q, times, asOf, buckets],
    queryFn: async ({ signal }) => {
      for (const one of measurable(described)) {
        const answer = await latency({ q: allOf(q, one.condition), ...times, buckets }, signal);
        if (answer.bands.length > 0) return { ...one, answer };
      }
      return null;
    },
    placeholderData: keepPreviousData,
    retry: false,
  });
  return loaded(query);
}
