// Gives every page the same query, time range and clock. Relative times are pinned once, so that
// all parts of a page, and the page one comes back to, are about the same time.

import { useQuery, useQueryClient } from "@tanstack/react-query";
import { useNavigate, useSearch } from "@tanstack/react-router";
import { createContext, useCallback, useContext, useEffect, useMemo, useRef } from "react";
import type { ReactNode } from "react";
import { describing, undescribed, type Query } from "../query/described";
import type { Zone } from "../time/instant";
import { resolveRange, type ResolvedRange, type TimeRange } from "../time/range";
import { useZone } from "../time/useZone";
import { carryOver } from "./carryOver";
import { rangeOf, rememberRange, type ScopeSearch } from "./scope";
import { usePinnedTime } from "./usePinnedTime";

export interface Scope {
  q: string;
  /** `q` as the server reads it. */
  query: Query;
  range: TimeRange;
  /** The range in the form of the API. */
  times: ResolvedRange;
  zone: Zone;
  /** Whether an aggregation without `every` gets buckets that fit the range. */
  hasAutoStep: boolean;
  /** The scope as links to other pages carry it. */
  search: ScopeSearch;
  /** When relative times were pinned, in milliseconds since the epoch. */
  asOf: number;
  refresh: () => void;
  /** Lets the next address begin at its own moment. The page before it is not loaded again. */
  moveOnArrival: () => void;
  /** Changes the address of this page. */
  go: (change: ScopeSearch & Record<string, string | undefined>) => void;
}

const Context = createContext<Scope | null>(null);

export function ScopeProvider({ children }: { children: ReactNode }) {
  const address: ScopeSearch & { every?: string } = useSearch({ strict: false });
  const zone = useZone();
  const navigate = useNavigate();
  // Pages without a scope keep that of the page before, for the way back.
  const last = useRef<ScopeSearch>({});
  const own = address.from !== undefined || address.to !== undefined;
  const { q = "", from = "", to = "", tz = "" } = own ? address : { ...last.current, ...address };
  const described = useQuery(describing(q)).data;
  const query = useMemo(() => described ?? undescribed(q), [described, q]);
  const hasAutoStep = address.every === "auto";
  const { asOf, moveTo, moveOnArrival } = usePinnedTime(q, `${from} ${to}`);
  useEffect(() => {
    if (!own) return;
    last.current = { q, from, to };
    rememberRange({ from, to });
  }, [own, q, from, to]);

  const client = useQueryClient();
  const shown = useRef({ from, to, zone, asOf });
  shown.current = { from, to, zone, asOf };
  const refresh = useCallback(() => {
    const { current } = shown;
    const at = (millis: number) => ({
      ...resolveRange(current, current.zone, millis),
      asOf: millis,
    });
    const now = Date.now();
    carryOver(client, at(current.asOf), at(now));
    moveTo(now);
  }, [client, moveTo]);
  const go = useCallback<Scope["go"]>(
    (change) => {
      const search = (before: ScopeSearch) => ({ ...before, ...change });
      // Every page knows the names that its own parts change.
      void navigate({ to: ".", search: search as never });
    },
    [navigate],
  );
  const scope = useMemo<Scope>(() => {
    const range = rangeOf({ from, to });
    return {
      q,
      query,
      range,
      times: resolveRange(range, zone, asOf),
      zone,
      hasAutoStep,
      search: { ...(q && { q }), ...(from && { from }), ...(to && { to }), ...(tz && { tz }) },
      asOf,
      refresh,
      moveOnArrival,
      go,
    };
  }, [q, query, from, to, tz, zone, hasAutoStep, asOf, refresh, moveOnArrival, go]);
  return <Context value={scope}>{children}</Context>;
}

/** Gives a part of a page a scope of its own. */
export const InScope = Context.Provider;

export function useScope(): Scope {
  const scope = useContext(Context);
  if (!scope) throw new Error("a page outside of the scope");
  return scope;
}
