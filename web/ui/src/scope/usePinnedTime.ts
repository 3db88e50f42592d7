// The moment that relative times refer to. It moves with a refresh, a search or another range.

import { useMatches } from "@tanstack/react-router";
import { useCallback, useRef, useState } from "react";
import { isReturning } from "../design/isReturning";

interface Pin {
  q: string;
  range: string;
  asOf: number;
  /** The address from which a search is under way. */
  leaving?: string;
}

const MOMENTS_MAX = 50;

export function usePinnedTime(q: string, range: string) {
  // These change in the same drawing as the page. The router's location changes earlier.
  const address = useMatches({
    select: (matches) => JSON.stringify([matches.at(-1)?.pathname, matches.at(-1)?.search]),
  });
  const [pin, setPin] = useState<Pin>(() => ({ q, range, asOf: Date.now() }));
  const moments = useRef(new Map<string, number>());

  // The moment changes together with the question, or the page would ask twice.
  const isSearched = pin.leaving !== undefined && pin.leaving !== address;
  if (isSearched || pin.q !== q || pin.range !== range) {
    const known = moments.current;
    known.delete(`${pin.range} ${pin.q}`);
    known.set(`${pin.range} ${pin.q}`, pin.asOf);
    if (known.size > MOMENTS_MAX) known.delete(known.keys().next().value ?? "");

    // Back shows the rows that were left. A click on a value narrows those that were counted.
    const left = isReturning() ? known.get(`${range} ${q}`) : undefined;
    const isNew = isSearched || pin.range !== range;
    setPin({ q, range, asOf: left ?? (isNew ? Date.now() : pin.asOf) });
  }

  const moveTo = useCallback(
    (asOf: number) => setPin((before) => ({ q: before.q, range: before.range, asOf })),
    [],
  );
  const moveOnArrival = useCallback(
    () => setPin((before) => ({ ...before, leaving: address })),
    [address],
  );
  return { asOf: pin.asOf, moveTo, moveOnArrival };
}
