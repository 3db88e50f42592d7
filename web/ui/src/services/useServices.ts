// The services of the scope, as the server counts and ranks them. Every page takes the numbers of a
// service from this one answer.

import { servicesByChange, type Scoped, type ServiceSummary } from "../api";
import { narrowable } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { useAnswer } from "../scope/useAnswer";

export interface Services {
  /** The largest change for the worse first. */
  ranked: ServiceSummary[];
  /** Those with records only in the time before. */
  silent: string[];
}

async function load(scoped: Scoped, signal: AbortSignal): Promise<Services> {
  const { services, silent = [] } = await servicesByChange(scoped, signal);
  return {
    ranked: services.toSorted((a, b) => (b.change ?? 0) - (a.change ?? 0)),
    silent: silent.map((service) => service.name),
  };
}

export function useServices() {
  return useAnswer("services", narrowable(useScope().query), load);
}
