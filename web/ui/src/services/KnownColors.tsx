// Settles the colours of services once for all pages, so that no page has to change one.

import { useQuery } from "@tanstack/react-query";
import { useMemo, type ReactNode } from "react";
import { fieldValues } from "../api";
import { settledSlots, SLOT_COUNT } from "./color";
import { ServiceColors } from "./ServiceColors";

const HOUR_MS = 3_600_000;

/** Returns the busiest services of the last hour, at most one for each colour. */
async function loadNames(signal: AbortSignal): Promise<string[]> {
  const start = new Date(Date.now() - HOUR_MS).toISOString();
  const { values } = await fieldValues(
    { name: "service", q: "", start, limit: SLOT_COUNT },
    signal,
  );
  return values.map((one) => one.value);
}

export function KnownColors({ children }: { children: ReactNode }) {
  const { data: names } = useQuery({
    queryKey: ["known-services"],
    queryFn: ({ signal }) => loadNames(signal),
    staleTime: Infinity,
    retry: false,
  });
  const slotOf = useMemo(() => settledSlots(names ?? []), [names]);
  return <ServiceColors value={slotOf}>{children}</ServiceColors>;
}
