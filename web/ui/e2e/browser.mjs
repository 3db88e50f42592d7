// What the tests in a browser share: a Chromium that complains aloud, and checks of every page.
//
// NEEDLE_URL names a running needle; CHROMIUM the browser (default /usr/bin/chromium).
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { chromium } from "playwright-core";

export const base = (process.env.NEEDLE_URL ?? "").replace(/\/$/, "");
assert.ok(base, "NEEDLE_URL names the server to test");

/** A debug build on a busy machine answers a hundred times later than a release. */
const PATIENCE_MS = 240_000;

/** Routes that answer with a timeout after 30 seconds, or after `timeout`. */
const QUERIES =
  /\/api\/v1\/(aggregate|alerts\/preview|compare|count|context|errors|fields|histogram|ids|journeys?|latency|patterns|releases|search|services|usage|why)\b/;

function patient(address) {
  const url = new URL(address);
  if (QUERIES.test(url.pathname)) url.searchParams.set("timeout", `${PATIENCE_MS / 1000}s`);
  return url.href;
}

/**
 * Pages of this context, and the server that they ask, take their time. Requests are not
 * intercepted: a tail would not flow then.
 */
export async function beingPatient(context) {
  context.setDefaultTimeout(PATIENCE_MS);
  await context.addInitScript(
    ([queries, timeout]) => {
      const ask = globalThis.fetch;
      globalThis.fetch = (address, options) => {
        const url = new URL(address, location.href);
        if (new RegExp(queries).test(url.pathname)) url.searchParams.set("timeout", timeout);
        return ask(url, options);
      };
    },
    [QUERIES.source, `${PATIENCE_MS / 1000}s`],
  );
  return context;
}

/** A script that hangs ends here, and the browser with it. */
const MINUTES_MAX = 15;
setTimeout(() => {
  console.log(`FAILED  not done after ${MINUTES_MAX} minutes`);
  process.exit(1);
}, MINUTES_MAX * 60_000).unref();

const ARGS = [
  "--headless",
  "--no-sandbox",
  "--disable-gpu",
  "--disable-quic",
  "--no-first-run",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
];
const axeSource = await readFile(
  createRequire(import.meta.url).resolve("axe-core/axe.min.js"),
  "utf8",
);

export const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
  args: ARGS,
});

/** STORIES chooses stories: a regular expression of their names. */
const chosen = new RegExp(process.env.STORIES ?? "");

let storiesPassed = 0;

/** Reports a story that has passed. A script that ends without one fails. */
export function passed(name) {
  storiesPassed += 1;
  console.log(`ok  ${name}`);
}

process.on("exit", (code) => {
  if (code !== 0 || storiesPassed > 0) return;
  console.log("FAILED  no story has run");
  process.exitCode = 1;
});

/**
 * Runs `steps` on a fresh page; whatever the browser complains about fails it. The others run on.
 */
export async function onPage(name, steps, options = {}) {
  if (!chosen.test(name)) return;
  const began = Date.now();
  const context = await beingPatient(
    await browser.newContext({
      viewport: { width: 1440, height: 900 },
      timezoneId: "Europe/Berlin",
      ...options,
    }),
  );
  const page = await context.newPage();
  const complaints = [];
  page.on("console", (message) => message.type() === "error" && complaints.push(message.text()));
  page.on("pageerror", (error) => complaints.push(error.message));
  page.on("request", (request) => {
    const url = request.url();
    if (!url.startsWith(base) && !url.startsWith("blob:"))
      complaints.push(`request elsewhere: ${url}`);
  });
  try {
    await steps(page, complaints);
    assert.deepEqual(complaints, [], `${name}: the browser complained`);
  } catch (error) {
    const folder = process.env.SHOTS;
    if (folder)
      await page.screenshot({ path: `${folder}/failed-${name.replace(/\W+/g, "-")}.png` });
    process.exitCode = 1;
    console.log(`FAILED  ${name}, at ${page.url()}: ${error.stack}`);
    await context.close();
    return;
  }
  await context.close();
  passed(`${name}, ${((Date.now() - began) / 1000).toFixed(1)} s`);
}

/** No violation of WCAG 2.2 AA that axe can find. */
export async function assertAccessible(page, name) {
  // Evaluated through the debugger: the page's own policy (no inline scripts) stays as it is.
  await page.evaluate(axeSource);
  const tags = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"];
  const { violations } = await page.evaluate(
    (values) =>
      globalThis.axe.run(document, {
        runOnly: { type: "tag", values },
        resultTypes: ["violations"],
      }),
    tags,
  );
  const words = violations.map(
    (one) =>
      `${one.id}: ${one.help}\n    ${one.nodes
        .slice(0, 4)
        .map((node) => `${node.html}\n      ${node.failureSummary}`)
        .join("\n    ")}`,
  );
  assert.equal(violations.length, 0, `${name}: ${words.join("\n  ")}`);
}

/** The page itself never scrolls sideways. */
export async function assertFits(page, name) {
  const beyond = await page.evaluate(
    () => document.documentElement.scrollWidth - document.documentElement.clientWidth,
  );
  assert.equal(beyond, 0, `${name}: the page is wider than the screen`);
}

export async function api(path, parameters = {}) {
  const response = await fetch(
    patient(`${base}/api/v1/${path}?${new URLSearchParams(parameters)}`),
  );
  assert.ok(response.ok, `${path}: ${response.status} ${await response.clone().text()}`);
  return response.json();
}

/** Waits until `look` gives something. */
export async function poll(what, look, timeoutMs = PATIENCE_MS) {
  for (const until = Date.now() + timeoutMs; Date.now() < until;) {
    const found = await look();
    if (found) return found;
    await new Promise((done) => setTimeout(done, 100));
  }
  throw new Error(`${what}: not within ${timeoutMs / 1000} s`);
}
