// Counts over time for the charts. They are read beside the list, which never waits for them.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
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
  return { value: query.data ?? null, stale: query.isPlaceholderData, error: query.error };
}

/** The spans whose durations tell how long requests took. */
export interface MeasuredSpans {
  /** To be added to the query; empty where it already says which spans. */
  condition: string;
  words: string;
}

export function measuredSpans(query: Query): MeasuredSpans {
  if (hasConditionOn(query, ["kind", "is", "name", "duration", "span_kind"]))
    return { condition: "kind:span", words: "matching spans" };
  if (hasConditionOn(query, ["service"])) return { condition: REQUESTS, words: "requests served" };
  return { condition: "is:root", words: "whole requests" };
}

export interface Measured extends Loaded<LatencyAnswer> {
  spans: MeasuredSpans;
}

export function useLatency(described: Query): Measured {
  const q = narrowable(described);
  const { times, asOf } = useScope();
  const buckets = bucketsOfScreen();
  const preferred = measuredSpans(described);
  const query = useQuery<{ answer: LatencyAnswer; spans: MeasuredSpans }, ApiError>({
    queryKey: ["latency", q, times, asOf, buckets],
    queryFn: async ({ signal }) => {
      const ask = (condition: string) =>
        latency({ q: allOf(q, condition), ...times, buckets }, signal);
      const answer = await ask(preferred.condition);
      if (answer.bands.length > 0 || preferred.condition === "kind:span")
        return { answer, spans: preferred };
      // Errors of a database call are in no root span: then all matching spans are shown.
      return {
        answer: await ask("kind:span"),
        spans: { condition: "kind:span", words: "matching spans" },
      };
    },
    placeholderData: keepPreviousData,
    retry: false,
  });
  return {
    value: query.data?.answer ?? null,
    spans: query.data?.spans ?? preferred,
    stale: query.isPlaceholderData,
    error: query.error,
  };
}
