// Every page and view of the UI.

import { api } from "../browser.mjs";

export function address(path, parameters = {}) {
  return `${path}?${new URLSearchParams(parameters)}`;
}

/**
 * An entry has a `title` and a `path`. `shows` selects its content, without which the page must
 * offer a way on. With `names`, it always names a service.
 */
export async function pagesOf(service, times) {
  const scoped = (path, more) => address(path, { from: times.start, to: times.end, ...more });
  const explore = (view, more) => scoped("/explore", { view, ...more });
  const failed = { q: `service:${service} has:error`, limit: "1", ...times };
  const [journey] = (await api("journeys", failed)).journeys;
  const ofJourney = (view) => address(`/journey/${journey.id}`, { view });
  const chart = "| count() by service every 2m";
  const sql = "SELECT service, count(*) FROM logs GROUP BY service";
  const row = ".table-item";
  const pages = {
    overview: { path: scoped("/overview"), shows: ".incident h2", names: true },
    requests: { path: explore("journeys"), shows: row },
    slowest: { path: explore("journeys", { sort: "slowest" }), shows: row },
    records: { path: explore("records", { q: "has:error" }), shows: row, names: true },
    patterns: { path: explore("patterns"), shows: row },
    chart: { path: explore("chart", { q: chart }), shows: "canvas" },
    compare: { path: explore("compare", { pick: "failed" }), shows: ".meter" },
    services: { path: scoped("/services"), shows: row, names: true },
    map: { path: scoped("/services", { view: "map" }), shows: ".map-call" },
    service: { path: scoped(`/services/${service}`), shows: "canvas", names: true },
    errors: { path: scoped("/errors"), shows: row, names: true },
    boards: { path: scoped("/boards"), shows: "h1" },
    ...(journey && {
      journey: { path: ofJourney("timeline"), shows: "[role=treegrid]", names: true },
      "journey-log": { path: ofJourney("log"), shows: row, names: true },
      "journey-compare": { path: ofJourney("compare"), shows: "tbody tr", names: true },
    }),
    alerts: { path: "/alerts", shows: "h1" },
    "alert-rule": { path: address("/alerts", { new: "1", q: failed.q }), shows: "form" },
    live: { path: "/live", shows: "li" },
    sql: { path: address("/sql", { sql }), shows: "textarea" },
    status: { path: "/status", shows: "table" },
    setup: { path: "/setup", shows: "pre", names: true },
    unknown: { path: "/no/such/page" },
    "overview-too-early": { path: address("/overview", { from: "2001-01-01", to: "2001-01-02" }) },
    "service-unmatched": { path: scoped(`/services/${service}`, { q: "service:nobody" }) },
  };
  return Object.entries(pages).map(([title, page]) => ({ title, ...page }));
}
