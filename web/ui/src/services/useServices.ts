// The services of the scope, as the server counts and compares them. Every page takes the numbers
// of a service from this one answer.

import { servicesByChange, type Remark, type Scoped, type ServiceSummary } from "../api";
import { narrowable } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { useAnswer } from "../scope/useAnswer";
import { byHarm } from "./harm";

export interface Services {
  /** The most harm first; then by errors, and by traffic. */
  ranked: ServiceSummary[];
  /** Those with records only in the time before. */
  silent: string[];
  remarks: Remark[];
}

function byAttention(a: ServiceSummary, b: ServiceSummary): number {
  return byHarm(a, b) || b.errors - a.errors || b.rate - a.rate;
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
