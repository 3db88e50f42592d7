// The services of the scope, as the server counts and ranks them. Every page takes the numbers of a
// service from this one answer.

import { servicesByChange, type Remark, type Scoped, type ServiceSummary } from "../api";
import { narrowable } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { useAnswer } from "../scope/useAnswer";

export interface Services {
  /** The largest change for the worse first; then by errors, and by traffic. */
  ranked: ServiceSummary[];
  /** Those with records only in the time before. */
  silent: string[];
  remarks: Remark[];
}

function byAttention(a: ServiceSummary, b: ServiceSummary): number {
  return (b.change ?? 0) - (a.change ?? 0) || b.errors - a.errors || b.rate - a.rate;
}

async function load(scoped: Scoped, signal: AbortSignal): Promise<Services> {
  const { services, silent = [], remarks = [] } = await servicesByChange(scoped, signal);
  return {
    ranked: services.toSorted(byAttention),
    silent: silent.map((service) => service.name),
    remarks,
  };
}

export function useServices() {
  return useAnswer("services", narrowable(useScope().query), load);
}
