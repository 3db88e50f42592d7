// Every page on one kind of data: it fits, names its services, leads on, and counts like the API.
//
//   KIND=many-services NEEDLE_URL=http://127.0.0.1:7117 npm run kinds    against an empty needle
//   KIND=demo NEEDLE_URL=... npm run kinds                               against `needle demo`
//
// SHOTS=folder keeps a picture of each page at both widths.
import assert from "node:assert/strict";
import { api, assertAccessible, base, browser, onPage, poll } from "./browser.mjs";
import { assertLeadsOn, assertNamesVisible, assertNoOverflow, visitor } from "./kinds/checks.mjs";
import { GENERATORS } from "./kinds/generators.mjs";
import { NUMBERS } from "./kinds/numbers.mjs";
import { sendRecords } from "./kinds/otlp.mjs";
import { pagesOf } from "./kinds/pages.mjs";

const WIDE = { width: 1400, height: 900 };
const PHONE = { width: 360, height: 780 };

/**
 * `service` fails, and `filter` takes a part of its records. axe is slow, so each kind has it at
 * one size and in one theme.
 */
const KINDS = {
  demo: { service: "orders", filter: "version:2.8.0", axe: WIDE, theme: "light" },
  "plain-logs": { service: "billing", filter: "host:node-2", axe: PHONE, theme: "light" },
  "logs-with-ids": { service: "volumes", filter: "host:node-2", axe: WIDE, theme: "dark" },
  "bare-spans": { service: "storage", filter: "host:node-2", axe: PHONE, theme: "dark" },
  "many-services": {
    service: "fulfilment-platform-recommendation-repository-eu-central-007",
    filter: "env:production",
    axe: WIDE,
    theme: "dark",
  },
};

const name = process.env.KIND;
const kind = KINDS[name];
assert.ok(kind, `KIND is one of ${Object.keys(KINDS).join(", ")}`);

async function fill() {
  if (name === "demo" || (await api("count")).count > 0) return;
  const records = GENERATORS[name]();
  await sendRecords(base, records);
  await poll("the records", async () => (await api("count")).count === records.length);
}

/** A closed range, so that the page and the test count the same records while more arrive. */
function lastHour() {
  const end = Date.now() - 30_000;
  return { start: new Date(end - 3_600_000).toISOString(), end: new Date(end).toISOString() };
}

async function checkLayout(page, visit, { title, path, shows, names }) {
  await page.setViewportSize(kind.axe);
  await visit.open(path);
  await assertAccessible(page, title);
  for (const size of [kind.axe, kind.axe === WIDE ? PHONE : WIDE]) {
    await page.setViewportSize(size);
    await visit.settled();
    if (process.env.SHOTS)
      await page.screenshot({ path: `${process.env.SHOTS}/${name}-${title}-${size.width}.png` });
    await assertNoOverflow(page);
    await assertNamesVisible(page, { required: names === true });
  }
  await assertLeadsOn(page, visit, shows);
}

try {
  await fill();
  const times = lastHour();
  const options = { colorScheme: kind.theme, viewport: WIDE, reducedMotion: "reduce" };
  for (const entry of await pagesOf(kind.service, times)) {
    const steps = (page) => checkLayout(page, visitor(page), entry);
    await onPage(`${name}: ${entry.title}`, steps, options);
  }
  const queries = [
    { q: "", records: "" },
    { q: kind.filter, records: kind.filter },
    { q: `| where ${kind.filter} | count() by service`, records: `| where ${kind.filter}` },
  ];
  for (const query of queries) {
    const steps = async (page) => {
      const scope = { ...query, times, service: kind.service };
      const visit = visitor(page);
      for (const check of NUMBERS) await check(page, visit, scope);
    };
    await onPage(`${name}: the numbers for "${query.q}"`, steps, options);
  }
} finally {
  await browser.close();
}
