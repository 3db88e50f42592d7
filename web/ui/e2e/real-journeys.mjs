// Reads the journeys of a real application: labels, targets, failures, prompts and downloads.
//
//   NEEDLE_URL=http://127.0.0.1:7117 npm run real-journeys    against an empty needle
//
// It sends the recording of tests/real_app. SHOTS=folder keeps pictures.
import assert from "node:assert/strict";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import {
  api,
  assertAccessible,
  assertFits,
  base,
  browser,
  newContext,
  onPage,
  poll,
} from "./browser.mjs";
import { resource, sendRecords } from "./kinds/otlp.mjs";
import { replayRealApp } from "./kinds/real-app.mjs";

const WIDE = { width: 1440, height: 900 };
const PHONE = { width: 390, height: 800 };
const DATABASE = "postgresql localhost:5432";

const LEDGER = new URL("../../../tests/real_app/recording/ledger.jsonl", import.meta.url);
const ledgerText = await readFile(LEDGER, "utf8");
const ledger = ledgerText
  .trimEnd()
  .split("\n")
  .map((line) => JSON.parse(line));
const failed = ledger.findLast(({ status }) => status === 500);
const repeating = ledger.findLast(({ route }) => route === "latest/");
const review = ledger.findLast(({ completion }) => completion?.status === 200);

const rowsOf = (page) => page.getByRole("treegrid", { name: "Journey" }).getByRole("row");
const rowWith = (page, hasText) => rowsOf(page).filter({ hasText }).first();
const detailsOf = (page) => page.getByRole("complementary", { name: "Details" });
const timesOf = (page) => page.getByRole("region", { name: "Where the time went" });

async function open(page, request, search = "") {
  await page.goto(`${base}/journey/${request.request_id}${search}`);
  await timesOf(page).waitFor();
}

/** Checks the page wide and light, then narrow and dark. */
async function assertReadable(page, name) {
  for (const [colorScheme, viewport] of Object.entries({ light: WIDE, dark: PHONE })) {
    await page.setViewportSize(viewport);
    await page.emulateMedia({ colorScheme });
    await assertAccessible(page, `${name}, ${colorScheme}`);
    await assertFits(page, `${name}, ${colorScheme}`);
    const folder = process.env.SHOTS;
    if (folder) await page.screenshot({ path: `${folder}/${name}-${colorScheme}.png` });
  }
  await page.setViewportSize(WIDE);
  await page.emulateMedia({ colorScheme: "light" });
}

async function labelsAndTargets(page) {
  await open(page, repeating);
  await rowWith(page, /\d+ × SELECT shop_\w+/)
    .getByText(DATABASE)
    .waitFor();
  await page.getByPlaceholder("Find").fill("auth_user postgresql");
  await page.locator(".wf-row.is-found").filter({ hasText: "SELECT auth_user" }).click();
  const details = detailsOf(page);
  await details.getByText("SELECT", { exact: true }).first().waitFor();
  assert.match(await details.innerText(), /\nFROM "auth_user"\nWHERE /);
  await assertReadable(page, "statement");

  await details.getByRole("button", { name: "SELECT auth_user", exact: true }).click();
  const record = page.getByRole("table", { name: "Records" }).locator(".table-item").first();
  await record.getByText("SELECT auth_user").waitFor();
  await record.getByText(DATABASE).waitFor();
  await record.locator(".table-toggle").click();
  await assertReadable(page, "records");
  await page.getByRole("button", { name: DATABASE, exact: true }).click();
  await page.waitForURL((url) => url.searchParams.get("q").includes("needle.target"));
  await record.getByText(DATABASE).first().waitFor();
}

async function timeOfTargets(page) {
  await open(page, review, "?from=6h");
  const first = timesOf(page).getByRole("listitem").first();
  const link = new URL(await first.getByRole("link").getAttribute("href"), base);
  assert.equal(link.href, `${base}/targets?from=6h&name=openai+localhost%3A11434`);
  assert.doesNotMatch(await timesOf(page).innerText(), /clocks? off/);
  await timesOf(page)
    .getByRole("button", { name: /All \d+/ })
    .click();
  await page.getByRole("link", { name: DATABASE }).last().waitFor();
  await assertReadable(page, "times");
}

async function behindTheProxy(page) {
  await open(page, repeating);
  await rowWith(page, "GET /latest/ 200").waitFor();
  // Zooming in writes the start of the axis into the address.
  await page.keyboard.press("w");
  await page.waitForURL((url) => url.searchParams.has("zoom"));
  assert.doesNotMatch(new URL(page.url()).searchParams.get("zoom"), /^-/);
  await open(page, repeating, "?view=log");
  const line = page.locator(".table-item").filter({ hasText: "GET /latest/ 200" });
  assert.doesNotMatch(await line.innerText(), /[-−][\d.]+ ms/);
}

async function failureFirst(page) {
  await open(page, failed, "?view=compare");
  await page.getByRole("row").filter({ hasText: "SELECT auth_user" }).getByText(DATABASE).waitFor();
  await assertReadable(page, "compare");
  const error = page.getByRole("region", { name: "First error" }).getByRole("button");
  assert.match(await error.innerText(), /KeyError: 'discount'\s+shop\s+shop\/views\.py quote/);
  await error.click();
  await detailsOf(page).getByRole("heading", { name: "GET /quote/{id}/" }).waitFor();
  await detailsOf(page).getByText("KeyError").first().waitFor();

  await rowWith(page, "request handler - /products/:id").waitFor();
  assert.equal(await rowsOf(page).filter({ hasText: "middleware" }).count(), 1);
  await assertReadable(page, "failure");
  await rowWith(page, /\d+ × middleware/).click();
  await rowWith(page, "middleware - jsonParser").waitFor();
  await page.getByRole("button", { name: "Summary" }).click();
  await page.getByText("First error: shop: KeyError: 'discount'").waitFor();
}

async function promptByRole(page) {
  await open(page, review);
  await rowWith(page, "chat gpt-4o-mini").click();
  const messages = detailsOf(page).getByRole("listitem");
  await messages.filter({ hasText: /^assistant/ }).waitFor();
  assert.equal(await messages.filter({ hasText: /^user/ }).textContent(), `user${review.prompt}`);
  const tokens = await detailsOf(page).getByText("gen_ai.usage.output_tokens").boundingBox();
  assert.ok(tokens.y + tokens.height < WIDE.height, "the token counts are on the screen");
  await assertReadable(page, "prompt");
}

async function download(page, label, folder) {
  const started = page.waitForEvent("download");
  await page.getByRole("button", { name: label }).click();
  const file = await started;
  const path = join(folder, file.suggestedFilename());
  await file.saveAs(path);
  return path;
}

async function assertStandsAlone(path) {
  const context = await newContext();
  const page = await context.newPage();
  const address = pathToFileURL(path).href;
  const requests = [];
  page.on("request", (request) => requests.push(request.url()));
  await page.goto(address);
  await page.getByText("KeyError").first().waitFor();
  await page.locator("summary").filter({ hasText: "SELECT auth_user" }).click();
  await assertReadable(page, "file");
  assert.deepEqual(requests, [address]);
  await context.close();
}

async function asAFile(page) {
  const folder = await mkdtemp(join(tmpdir(), "needle-journey-"));
  try {
    await open(page, failed, "?corrected=true");
    await page.getByRole("button", { name: "Share", exact: true }).click();
    const asked = page.waitForRequest(/\/export\?.*corrected=true/);
    const otlp = await download(page, "Download as OTLP", folder);
    await asked;
    assert.match(await readFile(otlp, "latin1"), /auth_user/);
    await assertReadable(page, "share");
    await assertStandsAlone(await download(page, "Download as HTML", folder));
  } finally {
    await rm(folder, { recursive: true });
  }
}

/** A service that logs into its spans, as those of Jaeger's example HotROD do. */
async function eventsAsLogs(page) {
  const time = Date.now() - 60_000;
  const trace = "5c0ffee5c0ffee5c0ffee5c0ffee5c0f";
  const events = [
    { time: time + 1, name: "Searching for nearby drivers" },
    { time: time + 30, name: "redis timeout", attributes: { level: "error", driver_id: "T7" } },
  ];
  const span = { time, ms: 31, name: "GetDriver", trace, id: "00000000000000a1", error: "" };
  await sendRecords(base, [{ ...span, resource: resource("driver"), events }]);

  await page.goto(`${base}/journey/${trace}`);
  await page.getByText("1 span · 0 logs · 2 events").waitFor();
  await page.getByPlaceholder("Find").fill("driver_id");
  await page.getByText("– of 1").waitFor();
  await rowWith(page, "GetDriver").click();
  await detailsOf(page).getByRole("alert").getByText("redis timeout").waitFor();

  await page.getByText("Log", { exact: true }).click();
  await page.getByRole("table", { name: "Log" }).getByText("nearby drivers").click();
  await page.getByText("Lines around").click();
  await page.getByRole("complementary").getByText("GetDriver").first().waitFor();
}

async function idsOnlyAtTheTop(page) {
  const trace = "6c0ffee6c0ffee6c0ffee6c0ffee6c0f";
  const attributes = { request_id: "req-6c0ffee6c0ffee", user: "ada" };
  const log = { time: Date.now() - 60_000, level: "info", message: "token ok", trace, attributes };
  await sendRecords(base, [{ ...log, resource: resource("auth") }]);

  await page.goto(`${base}/journey/${trace}`);
  const row = page.getByRole("row").filter({ hasText: "user=ada" });
  assert.doesNotMatch(await row.innerText(), /6c0ffee/);
}

try {
  await replayRealApp(base);
  await poll("the line of nginx", async () => {
    const found = await api("search", { q: `service:nginx id:${ledger.at(-1).request_id}` });
    return found.records.length > 0;
  });
  await onPage("rows have labels and targets, which lead to their records", labelsAndTargets);
  await onPage("waiting for a model is the model's time", timeOfTargets);
  await onPage("the line of a proxy stays on the axis", behindTheProxy);
  await onPage("a failure comes first, and middleware is folded", failureFirst);
  await onPage("a prompt shows by role, below its token counts", promptByRole);
  await onPage("a journey is a file that opens without a server", asAFile);
  await onPage("the events of a span are logs", eventsAsLogs);
  await onPage("the logs of a journey do not repeat its ids", idsOnlyAtTheTop);
} finally {
  await browser.close();
}
