// Every page and view of the UI.
//
// An entry has a `title`, a `path` and perhaps a `search`. `shows` selects its content, without
// which the page must offer a way on. With `names`, it always names a service. `numbers` compares
// it with the API.

import assert from "node:assert/strict";
import { api, base } from "../browser.mjs";
import * as numbers from "./numbers.mjs";

const ROW = ".table-item";
const CHART = "| count() by service every 2m";

const entries = (pages) => Object.entries(pages).map(([title, page]) => ({ title, ...page }));

/** The pages whose look depends on the data. */
export async function pagesOfData(service, times) {
  const range = { from: times.start, to: times.end };
  const scoped = (path, more) => ({ path, search: { ...range, ...more } });
  const explore = (view, more) => scoped("/explore", { view, ...more });
  const failed = { q: `service:${service} has:error`, limit: "1", ...times };
  const [journey] = (await api("journeys", failed)).journeys;
  const [record] = (await api("search", failed)).records;
  const [target] = (await api("services/calls", times)).targets;
  const ofJourney = (view) => ({ path: `/journey/${journey.id}`, search: { view }, names: true });
  return entries({
    overview: { ...scoped("/overview"), shows: "tbody tr", names: true, numbers: numbers.overview },
    requests: { ...explore("journeys"), shows: ROW, numbers: numbers.explore },
    records: { ...explore("records", { q: "has:error" }), shows: ROW, names: true },
    patterns: { ...explore("patterns"), shows: ROW },
    chart: { ...explore("chart", { q: CHART }), shows: "canvas" },
    compare: { ...explore("compare", { pick: "failed" }), shows: ".meter" },
    services: { ...scoped("/services"), shows: ROW, names: true, numbers: numbers.table },
    map: { ...scoped("/services", { view: "map" }), shows: ".map-call", numbers: numbers.map },
    service: {
      ...scoped(`/services/${service}`),
      shows: "canvas",
      names: true,
      numbers: numbers.service,
    },
    target: {
      ...scoped("/targets", { name: target?.name ?? "nothing" }),
      shows: ".call-table",
      ...(target && { names: true, numbers: numbers.target }),
    },
    errors: { ...scoped("/errors"), shows: ROW, names: true, numbers: numbers.errorGroups },
    board: { ...scoped(await saveBoard()), shows: "canvas", names: true, numbers: numbers.board },
    record: {
      path: `/record/${record.record_id}`,
      search: { at: record.timestamp },
      shows: "aside",
    },
    ...(journey && {
      journey: { ...ofJourney("timeline"), shows: "[role=treegrid]" },
      "journey-log": { ...ofJourney("log"), shows: ROW },
      "journey-compare": { ...ofJourney("compare"), shows: "tbody tr" },
    }),
  });
}

/** The pages that look alike on all data, and those that are empty on purpose. */
export function otherPages(service) {
  const sql = "SELECT service, count(*) FROM logs GROUP BY service";
  return entries({
    boards: { path: "/boards", shows: "li" },
    alerts: { path: "/alerts", shows: "h1" },
    "alert-rule": { path: "/alerts", search: { new: "1", q: `service:${service}` }, shows: "form" },
    live: { path: "/live", shows: "li" },
    sql: { path: "/sql", search: { sql }, shows: "textarea" },
    status: { path: "/status", shows: "table" },
    formats: { path: "/formats", shows: "h1" },
    setup: { path: "/setup", shows: "pre", names: true },
    unknown: { path: "/no/such/page" },
    "overview-too-early": { path: "/overview", search: { from: "2001-01-01", to: "2001-01-02" } },
    "service-unmatched": { path: `/services/${service}`, search: { q: "service:nobody" } },
  });
}

/** Saves a board with a panel of each form, and returns its path. */
async function saveBoard() {
  const panels = [
    { title: "Count", query: "", show: "number" },
    { title: "By service", query: CHART, show: "chart" },
    { title: "Latest", query: "", show: "table" },
  ];
  const response = await fetch(`${base}/api/v1/boards/kinds`, {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ panels }),
  });
  assert.ok(response.ok, await response.text());
  return "/boards/kinds";
}
