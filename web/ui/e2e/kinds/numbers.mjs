// Compares the numbers of pages with the answers of the API for the query in the box.
//
// Each check gets the open page and its scope: the part of the query that passes `records`, the
// `times`, and a `service` that has such records.

import assert from "node:assert/strict";
import { api } from "../browser.mjs";
import { assertLinesAvoidBoxes } from "./checks.mjs";

const UNITS = { "%": 0.01, ns: 1, µs: 1e3, ms: 1e6, s: 1e9, min: 60e9, h: 3_600e9 };

/** `text` is the number `wanted`, rounded to the digits that it has. */
function assertShows(text, wanted, what) {
  const message = `${what} is "${text}", and in the API ${wanted}`;
  if (wanted === null) return assert.equal(text, "–", message);
  const [, below, whole, fraction = "", unit] =
    /(< )?([\d,]+)(?:\.(\d+))?(?: (%|ns|µs|ms|s|min|h)(?!\w))?/.exec(text) ?? assert.fail(message);
  const shown = Number(`${whole.replaceAll(",", "")}.${fraction}`);
  const exact = wanted / (UNITS[unit] ?? 1);
  if (below) return assert.ok(exact > 0 && exact < shown, message);
  assert.ok(Math.abs(shown - exact) <= 0.501 * 10 ** -fraction.length, message);
}

const ask = (path, { records, times }, more) => api(path, { q: records, ...times, ...more });

/** The numbers of each service by its name: of its requests, or without any, of its records. */
async function servicesOf(scope) {
  const { services } = await ask("services", scope);
  const numbers = (one) => ({
    requests: one.requests,
    count: one.requests > 0 ? one.requests : one.spans + one.logs,
    rate: one.requests > 0 ? one.request_rate : one.rate,
    errors: one.requests > 0 ? one.failed_share : one.error_ratio,
    p95: one.request_p95_ns,
  });
  return new Map(services.map((one) => [one.name, numbers(one)]));
}

/** The text of each cell of these rows; that of a service is its name alone. */
function cellsOf(rows) {
  return rows.evaluateAll((all) =>
    all.map((row) =>
      [...row.children].map((cell) => (cell.querySelector(".service-name") ?? cell).textContent),
    ),
  );
}

function assertService(services, [name, rate, errors, p95]) {
  const wanted = services.get(name);
  assert.ok(wanted, `${name} has no matching records`);
  const isRare = wanted.rate > 0 && wanted.rate < 0.01;
  assertShows(rate, isRare ? wanted.count : wanted.rate, `the traffic of ${name}`);
  assertShows(errors, wanted.errors, `the errors of ${name}`);
  assertShows(p95, wanted.p95, `the p95 of ${name}`);
}

export async function overview(page, scope) {
  const services = await servicesOf(scope);
  const rows = await cellsOf(page.getByRole("region", { name: "Services" }).locator("tbody tr"));
  assert.equal(rows.length, Math.min(10, services.size));
  for (const row of rows) assertService(services, row);

  const { causes } = await ask("why", scope);
  assert.deepEqual(
    await page.locator(".incident h2 :is(.service-name, .culprit-name)").allTextContents(),
    causes.map((cause) => cause.culprit.name),
  );
  const examples = page.getByRole("list", { name: "Examples" }).getByRole("listitem");
  for (const text of await examples.allTextContents())
    assert.match(
      text,
      /\d\d:\d\d:\d\d.*\d (ns|µs|ms|s|min)/,
      "an example has a time and a duration",
    );
  const failed = { ...scope, records: `${scope.records} is:failure` };
  const { journeys } = await ask("journeys", failed, { limit: "6", only: "requests" });
  const failures = page.getByRole("region", { name: /^Recent/ }).getByRole("listitem");
  const { count } = await ask("count", failed);
  assert.equal(await failures.count(), journeys.length || Math.min(6, count), "recent failures");
}

export async function table(page, scope) {
  const services = await servicesOf(scope);
  const all = page.getByRole("table", { name: "Services" });
  // The head and the footer are rows, too.
  assert.equal(Number(await all.getAttribute("aria-rowcount")), services.size + 2);
  const rows = await cellsOf(all.locator(".table-row"));
  assert.ok(rows.length > 0);
  for (const [name, , rate, errors, , p95, , requests] of rows) {
    assertService(services, [name, rate, errors, p95]);
    assertShows(requests, services.get(name).requests, `the requests of ${name}`);
  }
}

export async function map(page, scope) {
  const [services, { edges }] = await Promise.all([
    servicesOf(scope),
    ask("services/graph", scope, { targets: "true" }),
  ]);
  const calls = await page.locator(".map-call").evaluateAll((all) =>
    all.map((call) => ({
      ends: [...call.querySelectorAll(".service-name")].map((name) => name.textContent),
      count: Number(/([\d,]+) calls?/.exec(call.lastChild.innerText)[1].replaceAll(",", "")),
    })),
  );
  assert.equal(calls.length > 0, edges.length > 0, "the map has calls if the API has");
  for (const { ends, count } of calls) {
    const same = edges.filter((edge) => edge.caller === ends[0] && edge.callee === ends[1]);
    assert.ok(
      same.some((edge) => edge.calls === count),
      `${count} calls of ${ends}`,
    );
  }
  await assertLinesAvoidBoxes(page);
  for (const cells of await cellsOf(page.locator(".map-node:has(.service-name)"))) {
    const [name, state] = cells.slice(-2);
    const wanted = services.get(name);
    if (!wanted) continue;
    if (state.startsWith("p95")) assertShows(state.slice(4), wanted.p95, `the p95 of ${name}`);
    else assertShows(state.replace("no", "0 %"), wanted.errors, `the errors of ${name}`);
  }
}

export async function service(page, scope) {
  const services = await servicesOf(scope);
  const summary = page.getByRole("region", { name: "Summary" }).locator("span").first();
  const [rate, errors, p95 = "–"] = (await summary.textContent()).split(" · ");
  assertService(services, [scope.service, rate, errors, p95.replace("p95 ", "")]);
  const operations = page.getByRole("region", { name: "Operations" }).locator("tbody tr");
  const counts = (await cellsOf(operations)).map((row) => Number(row[1].replaceAll(",", "")));
  const ofService = { ...scope, records: `${scope.records} service:${scope.service} kind:span` };
  if ((await ask("count", ofService)).count === 0) return;
  const total = counts.reduce((sum, count) => sum + count, 0);
  assert.equal(total, services.get(scope.service).requests, "the requests of all operations");
}

export async function target(page, scope) {
  const name = new URL(page.url()).searchParams.get("name");
  const [wanted] = (await ask("services/calls", scope, { target: name })).targets;
  const summary = page.getByRole("region", { name: "Summary" }).locator("p").first();
  if (!wanted) return assert.equal(await summary.count(), 0, "the totals without calls");
  const [calls, errors, time] = (await summary.textContent()).split(" · ");
  assertShows(calls, wanted.calls, `the calls to ${name}`);
  assertShows(errors, wanted.errors, `the failed calls to ${name}`);
  assertShows(time, wanted.total_ns, `the time of ${name}`);
}

export async function explore(page, scope) {
  const [{ count }, { requests }, { total }] = await Promise.all([
    ask("count", scope),
    ask("journeys/count", scope),
    ask("patterns", scope, { limit: "1" }),
  ]);
  // Patterns are counted once their tab is opened.
  await page.getByRole("tab", { name: "Patterns" }).click();
  await page.getByRole("tab", { name: /^Patterns \d/ }).waitFor();
  await page.goBack();
  await page.getByRole("tab", { name: "Patterns", selected: false }).waitFor();
  const tabs = { Requests: requests, Records: count, Patterns: total };
  for (const [name, wanted] of Object.entries(tabs)) {
    const tab = page.getByRole("tab", { name }).locator(".tab-count");
    assertShows(await tab.textContent(), wanted, `the tab ${name}`);
  }
  const volume = await page.locator(".explore-charts").innerText();
  assertShows(/[\d,]+ records?/.exec(volume)?.[0], count, "the volume");
}

export async function errorGroups(page, scope) {
  const { total, total_groups: groups, total_requests: requests } = await ask("errors", scope);
  const head = await page.locator(".page-head p").textContent();
  const [kinds, all, affected = "0"] = head.split(/ · | in /).toReversed();
  assertShows(affected, requests, "the number of affected requests");
  assertShows(all, total, "the number of errors");
  assertShows(kinds, groups, "the number of groups");
}

export async function board(page, scope) {
  const { count } = await ask("count", scope);
  const number = page.getByRole("group", { name: "Count", exact: true }).locator("dd");
  assertShows(await number.textContent(), count, "the count of the board");
}
