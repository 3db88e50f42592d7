import { expect, it } from "vitest";
import type { ServiceSummary } from "../api";
import { byHarm } from "./harm";

function service(name: string, requests: number, more: Partial<ServiceSummary>): ServiceSummary {
  const healthy = { name, requests, failed_share: 0 } as ServiceSummary;
  return { ...healthy, before: healthy, ...more };
}

it("puts the most added failures first, then delays, then failures as usual", () => {
  const failing = service("as usual", 1_200, { failed_share: 0.5 });
  const services = [
    { ...failing, before: failing, change: 0 },
    service("slow", 1_200, { change: 72, is_slower: true }),
    service("small", 10, { change: 50, failed_share: 0.5, has_more_errors: true }),
    service("outage", 1_200, { change: 3, failed_share: 0.03, has_more_errors: true }),
  ];
  const names = services.toSorted(byHarm).map(({ name }) => name);
  expect(names).toEqual(["outage", "small", "slow", "as usual"]);
});
