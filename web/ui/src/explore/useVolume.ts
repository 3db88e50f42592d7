// Counts over time for the charts. They are read beside the list, which never waits for them.

import { keepPreviousData, useQuery, type UseQueryResult } from "@tanstack/react-query";
import { histogram, latency, type ApiError, type LatencyAnswer, type Times } from "../api";
import { barsOf, type Bars } from "../charts/bars";
import type { Query } from "../query/described";
import { allOf, hasConditionOn, narrowable, recordsPart } from "../query/edit";
import { useFit } from "../scope/FittedScope";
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
  /** The value or the error is that of the present query and moment. */
  isSettled: boolean;
}

function loaded<T>(query: UseQueryResult<T, ApiError>): Loaded<T> {
  const { data, isPlaceholderData, error } = query;
  const isSettled = !query.isPending && !query.isFetching && !isPlaceholderData;
  return { value: data ?? null, stale: isPlaceholderData, error, isSettled };
}

interface Volume extends Bars {
  /** How many of the matches are spans. */
  spans: number;
}

/** The counts of Explore, which begin at the first record of a new store. */
export function useVolume(described: Query): Loaded<Volume> {
  const { times, isKnown } = useFit();
  return useVolumeIn(times, described, isKnown);
}

export function useVolumeIn(times: Times, described: Query, enabled = true): Loaded<Volume> {
  const q = recordsPart(described);
  const { asOf } = useScope();
  const buckets = bucketsOfScreen();
  const query = useQuery<Volume, ApiError>({
    queryKey: ["volume", q, times, asOf, buckets],
    queryFn: async ({ signal }) => {
      const ask = (of: string, by: string) => histogram({ q: of, ...times, by, buckets }, signal);
      const byLevel = await ask(q, "level");

      // A span has no level. If every match has one, there are no spans to ask for.
      const withLevel = byLevel.groups.reduce((sum, one) => sum + (one.value ? one.total : 0), 0);
      if (withLevel === byLevel.total)
        return { ...barsOf(byLevel, { ...byLevel, buckets: [] }), spans: 0 };

      const spans = await ask(allOf(narrowable(described), "kind:span"), "status");
      return { ...barsOf(byLevel, spans), spans: spans.total };
    },
    enabled,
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

const SERVED: Measured = { condition: REQUESTS, words: "requests served" };
const ROOTS: Measured = { condition: "is:root", words: "whole requests" };
const SPANS: Measured = { condition: "kind:span", words: "matching spans" };
const LOGS: Measured = { condition: "kind:log duration>=0s", words: "logs with a duration" };

/** The best first. Errors of a database call are in no root span, and access logs in no span. */
function measurable(query: Query, volume: Volume | null): Measured[] {
  if (volume?.total === 0) return [];
  if (volume?.spans === 0) return hasConditionOn(query, ["service"]) ? [SERVED, LOGS] : [LOGS];
  if (hasConditionOn(query, ["kind", "is", "name", "duration", "span_kind"])) return [SPANS, LOGS];
  const requests = hasConditionOn(query, ["service"]) ? SERVED : ROOTS;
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
  // The volume says which kinds of records match, and so saves the questions for the others.
  const volume = useVolume(described);
  const query = useQuery<Latency | null, ApiError>({
    queryKey: ["latency", q, times, asOf, buckets],
    queryFn: async ({ signal }) => {
      for (const one of measurable(described, volume.value)) {
        const answer = await latency({ q: allOf(q, one.condition), ...times, buckets }, signal);
        if (answer.bands.length > 0) return { ...one, answer };
      }
      return null;
    },
    enabled: volume.isSettled,
    placeholderData: keepPreviousData,
    retry: false,
  });
  return loaded(query);
}
