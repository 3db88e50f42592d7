// Explore, the search box and the page of a record, on records that the script sends.
//
//   needle serve --config e2e/explore.toml --data EMPTY_FOLDER
//   NEEDLE_URL=http://127.0.0.1:7117 npm run explore
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { api, assertAccessible, assertFits, base, browser, onPage, poll } from "./browser.mjs";
import { listStories } from "./explore-list.mjs";
import { errorBudget, linkToGrafana } from "./explore-recipes.mjs";
import { IDS, records } from "./explore-records.mjs";
import { sendRecords } from "./kinds/otlp.mjs";

const box = (page) => page.getByRole("textbox", { name: "Search or paste an ID" });
const button = (within, name) => within.getByRole("button", { name, exact: true });
const table = (page, name) => page.getByRole("table", { name });
const field = (page, name) => page.getByRole("group", { name, exact: true });
const tab = (page, name) => page.getByRole("tab", { name });
const hasQuery = (page, q) => page.waitForURL((url) => url.searchParams.get("q") === q);
const open = (page, q, more = {}, path = "explore") =>
  page.goto(`${base}/${path}?${new URLSearchParams({ q, from: "1h", ...more })}`);

async function type(page, text) {
  await box(page).fill(text);
  await box(page).press("Enter");
}

async function ids(page) {
  await open(page, "service:ids");
  const [aspnet, stripe, short, xid, ksuid, nanoid, uuid] = IDS;
  const texts = [
    ...IDS.map((id) => [id, id]),
    [`From: Ada | Support\n> it said (request ${aspnet}).\nPlease help`, aspnet],
    [`{"error": "declined", "requestId": "${stripe}"}`, stripe],
    [`ref=${ksuid}`, ksuid],
    [`> > my code is ${xid}`, xid],
    [`"${nanoid}" failed`, nanoid],
    [uuid.slice(0, 8), uuid],
    [short, short],
    [stripe.slice(0, 8), stripe],
    [`${uuid.slice(0, 8)}…${uuid.slice(-4)}`, uuid],
  ];
  for (const [text, id] of texts) {
    await type(page, text);
    await page.waitForURL((url) => decodeURIComponent(url.pathname) === `/journey/${id}`);
  }
  await type(page, `${stripe} and ${ksuid}`);
  await page.getByRole("dialog", { name: "IDs found" }).getByText(ksuid).waitFor();
  for (const text of ["refused us-east-1", "cron-7d9f8b6c5d-x2k4q", `request:${short}`]) {
    await type(page, text);
    await hasQuery(page, text);
  }
}

async function linesWithoutIds(page) {
  await open(page, "service:(ids OR cron)");
  await page.getByText("Not listed: 400 matching records without").waitFor();
  await button(page, "Show them").click();
  await tab(page, "Records 400").waitFor();
  await open(page, "cron-b");
  await button(page, "k8s.pod.name:cron-b").click();
  await tab(page, "Records 40").waitFor();

  await open(page, "service:cron");
  await table(page, "Records").getByText("job 399 ").waitFor();
  assert.equal(await tab(page, "Records 400").getAttribute("aria-selected"), "true");
  await tab(page, "Requests").click();
  await tab(page, "Requests 0").waitFor();
  await page.getByText("have no trace ID or request ID").waitFor();
  await tab(page, "Patterns").click();
  await tab(page, "Patterns 1").waitFor();
  await table(page, "Patterns").getByText("40 × ERROR").waitFor();
  await tab(page, "Compare").click();
  await button(page, "Failures").click();
  await page.getByText(/is (node-2|cron-b) in 100 % of the selected/).waitFor();
  await button(page, "Share").click();
  await page.getByText(/^needle compare 'service:cron .*' --baseline='service:cron /).waitFor();
  await page.keyboard.press("Escape");
  await button(page, "Slowest 5 %").click();
  await page.getByText("No match has a duration.").waitFor();
}

async function queryApplies(page) {
  await open(page, "version:2.8.0 | count() by service", { view: "compare", pick: "failed" });
  const tier = page.locator(".difference").filter({ hasText: "tier" });
  await tier.getByTitle("20 of 20 selected", { exact: true }).waitFor();
  await page.getByText("Selected (20)").first().waitFor();
  await page
    .getByText(/^tier is free in 100 % of the selected/)
    .first()
    .waitFor();
  await assertAccessible(page, "a comparison");
  await button(tier, "only").first().click();
  await page.waitForURL((url) => /version:2.8.0.*tier:free/.test(url.searchParams.get("q")));
  await tab(page, "Requests 20").waitFor();

  await open(page, "service:shop", { view: "patterns" });
  await page.getByRole("link", { name: "Show the records" }).click();
  await table(page, "Records").waitFor();
  await open(page, "service:cron level:error | count()", {}, "live");
  await page.getByRole("list", { name: "Live records" }).getByText("job 390 ").waitFor();
}

async function facetsAndKeys(page) {
  await open(page, "", { view: "records" });
  const service = field(page, "service");
  await button(service, "ids").click();
  await hasQuery(page, "service:ids");
  await button(service, "cron").click();
  await hasQuery(page, "service:(ids OR cron)");
  await tab(page, `Records ${400 + IDS.length}`).waitFor();
  await button(service, "ids").click();
  await tab(page, "Records 400").waitFor();

  const stops = table(page, "Records").locator('.table-row [tabindex="0"]');
  await table(page, "Records").getByText("job 399 ").waitFor();
  await stops.focus();
  await page.keyboard.press("ArrowDown");
  await page.keyboard.press("ArrowRight");
  await page.locator(".table-detail").getByText("job 398 ").waitFor();
  assert.equal(await stops.count(), 1);
  assert.equal(await page.getByRole("heading", { name: "IDs" }).count(), 0);
  // A request that the server refuses is a complaint of the browser.
  await box(page).fill("");
  await box(page).pressSequentially("has:");
  await page.getByRole("option", { name: /^exception/ }).waitFor();
}

async function statusCodes(page) {
  await open(page, "service:shop");
  await table(page, "Journeys").getByRole("cell", { name: "500", exact: true }).first().waitFor();
  const codes = field(page, "status");
  await codes
    .getByRole("listitem")
    .filter({ hasText: /^50040$/ })
    .waitFor();
  await button(codes, "500").click();
  await tab(page, "Records 40").click();
  await codes
    .getByRole("listitem")
    .filter({ hasText: /^20040$/ })
    .waitFor();
  await button(codes, "500").click();
  await hasQuery(page, "service:shop");
  const failed = button(codes, "error");
  await failed.click();
  await tab(page, "Records 40").waitFor();
  await failed.click();
  await hasQuery(page, "service:shop");
  await table(page, "Records").getByRole("cell", { name: "–", exact: true }).first().waitFor();
}

async function whyARequestMatched(page) {
  await page.setViewportSize({ width: 1280, height: 800 });
  await open(page, "tier:gold", { view: "journeys" });
  const mark = table(page, "Journeys").locator(".marked", { hasText: "gold" }).first();
  const cell = table(page, "Journeys").getByRole("cell", { name: "tier=gold" }).first();
  const [inner, outer] = [await mark.boundingBox(), await cell.boundingBox()];
  assert.ok(inner.x + inner.width <= outer.x + outer.width, "the match is not cut off");
  await assertAccessible(page, "requests with their matches");
}

async function sumOfAField(page) {
  const choose = async (menu, typed) => {
    await page.getByTitle(menu).click();
    await page.getByRole("textbox", { name: "Find a field", exact: true }).fill(typed);
    await page.getByRole("dialog", { name: menu }).getByRole("button").waitFor();
    await assertAccessible(page, menu);
    await page.keyboard.press("Enter");
  };
  await open(page, "service:shop | count()", { view: "chart" });
  await page.getByRole("combobox", { name: "Show" }).selectOption("Sum");
  await choose("Field to sum", "ITEM");
  await hasQuery(page, "service:shop | sum(items)");
  await choose("Field to group by", "tier");
  await hasQuery(page, "service:shop | sum(items) by tier");
  await page.getByRole("cell", { name: "80", exact: true }).first().waitFor();
  await open(page, "service:shop");
  await field(page, "tier").getByText("tier").click();
  await button(field(page, "tier"), "gold").waitFor();
}

async function discardedMetrics(page) {
  const status = await api("status");
  await page.route("**/api/v1/status", (route) =>
    route.fulfill({ json: { ...status, discarded_metric_points: 1_007 } }),
  );
  for (const path of ["status", "setup"]) {
    await page.goto(`${base}/${path}`);
    const notice = page.getByRole("status").filter({ hasText: "1,007 metric data points" });
    await notice.getByText("OTEL_METRICS_EXPORTER=none").waitFor();
    await assertAccessible(page, path);
  }
}

async function columns(page) {
  await open(page, "service:ids");
  const requests = table(page, "Journeys");
  await requests.getByRole("link", { name: "payment 0 accepted" }).waitFor();
  await requests.getByRole("cell", { name: "production" }).first().waitFor();
  await field(page, "user.id").hover();
  await button(page, "Add the column user.id").click();
  await requests.getByRole("cell", { name: "a&b 0" }).waitFor();
  assert.equal(new URL(page.url()).searchParams.get("rcols"), "status,env,user.id");

  await tab(page, "Records").click();
  await button(table(page, "Records"), "Unfold").last().click();
  const link = page.getByRole("link", { name: "Open in CRM" });
  assert.equal(await link.getAttribute("href"), "https://crm.example/users/a%26b%200?service=ids");
  assert.equal(await link.getAttribute("rel"), "noopener noreferrer");
  await button(table(page, "Records"), "Add the column user.id").click();
  await page.getByRole("cell", { name: "a&b 1", exact: true }).waitFor();
  await assertAccessible(page, "an opened record");

  await button(page, "Download").click();
  const [file] = await Promise.all([
    page.waitForEvent("download"),
    button(page, "Records as CSV").click(),
  ]);
  const lines = (await readFile(await file.path(), "utf8")).trimEnd().split("\r\n");
  assert.equal(lines[0], "time,service,level,pod,user.id,message,status,duration_ns,error,id");
  assert.match(lines.at(-1), /Z,ids,info,ids-a,a&b 0,\[.*\] payment 0 accepted,,,,0HN7\S+$/i);
  await page.getByText(`Saved ${IDS.length} records.`).waitFor();

  await open(page, "service:ids");
  await requests.getByRole("cell", { name: "a&b 0" }).waitFor();
}

async function linesAround(page) {
  await open(page, "service:shop");
  await table(page, "Journeys").getByRole("link").first().waitFor();
  const tools = page.locator(".explore-bar .button:visible");
  const places = await tools.evaluateAll((all) => all.map((one) => one.getBoundingClientRect().y));
  assert.equal(new Set(places).size, 1, "the tools are in one row");
  await type(page, '"job 201"');
  await button(table(page, "Records"), "Unfold").click();
  await button(page, "Copy link").click();
  await button(page, "Copied").waitFor();
  const copied = await page.evaluate(() => navigator.clipboard.readText());
  await page.getByRole("link", { name: "Lines around" }).click();
  await page.waitForURL(copied);
  await poll("an empty box", async () => (await box(page).inputValue()) === "");
  await page.reload();

  const list = page.getByRole("list", { name: "Lines around" });
  const has = (lines) =>
    poll(`${lines} lines`, async () => (await list.getByRole("listitem").count()) === lines);
  await has(101);
  const marked = list.locator("[aria-current=true]");
  assert.match(await marked.innerText(), /job 201 /);
  const { y } = await marked.boundingBox();
  assert.ok(y > 0 && y < 500, `the record is in view, at ${y}`);
  assert.equal(await list.getByText("job 200 ").count(), 0, "it is of another pod");
  await assertFits(page, "a record");
  await assertAccessible(page, "a record");
  await button(page, "Service").click();
  await list.getByText("job 200 ").waitFor();
  await button(page, "Load earlier lines").click();
  await has(252);
  await button(page, "Load later lines").click();
  await has(400);
  const numbers = (await list.innerText()).match(/(?<=job )\d+/g).map(Number);
  assert.deepEqual(numbers, [...numbers.keys()]);
}

async function serverAway(page, complaints) {
  await open(page, "service:cron");
  await field(page, "level").getByText("360").waitFor();
  await table(page, "Records").getByText("job 399 ").waitFor();
  await page.route("**/api/**", (route) => route.abort());
  await type(page, "service:cron level:error");
  await page.getByText("These are the results of the previous search.").waitFor();
  await table(page, "Records").getByText("job 399 ").waitFor();
  const facet = field(page, "level");
  assert.doesNotMatch(await facet.innerText(), /\d/, "no count of the previous search");
  await page.unroute("**/api/**");
  await tab(page, "Records 40").and(page.locator(":not(:has-text('400'))")).waitFor();
  complaints.splice(0, Infinity, ...complaints.filter((one) => !one.includes("net::ERR_FAILED")));
}

async function failedPage(page, complaints) {
  const isNextPage = (url) => url.pathname === "/api/v1/search" && url.searchParams.has("cursor");
  let asked = 0;
  await page.route(isNextPage, (route) => {
    asked += 1;
    const error = { code: "timeout", message: "the page timed out" };
    return route.fulfill({ status: 504, json: { error } });
  });
  await open(page, "service:cron");
  await table(page, "Records").getByText("job 399 ").hover();
  const failure = page.getByRole("alert").filter({ hasText: "timed out" });
  await page.mouse.wheel(0, 100_000);
  await failure.waitFor();
  await assertAccessible(page, "a failed page");
  assert.equal(asked, 1, "the list repeats no failed request");
  await page.unroute(isNextPage);
  await button(failure, "Retry").click();
  await table(page, "Records").getByText("job 299 ").waitFor();
  complaints.push(...complaints.splice(0).filter((text) => !text.includes("status of 504")));
}

try {
  await sendRecords(base, records());
  await onPage("a stored id opens in any format and text; other texts are searched", ids);
  await onPage("lines without ids are listed, counted and compared", linesWithoutIds);
  await onPage("a query with a pipe applies to Compare and Live", queryApplies);
  await onPage("a facet takes several values, and a list is one tab stop", facetsAndKeys);
  await onPage("status codes are a column, and a facet that counts like its query", statusCodes);
  await onPage("a request shows why it matched", whyARequestMatched);
  await onPage("menus of fields are searched, and Chart sums a field", sumOfAField);
  await onPage("Status and Send data say that metrics are discarded", discardedMetrics);
  await onPage("columns and links come from the settings and from the reader", columns);
  await onPage("on a phone, the link to a record shows the lines around it", linesAround, {
    viewport: { width: 360, height: 800 },
    colorScheme: "dark",
    permissions: ["clipboard-read", "clipboard-write"],
  });
  await onPage("a search without the server keeps the results", serverAway);
  await onPage("a further page that fails shows its error until the reader retries", failedPage);
  await onPage("the recipe for an error budget gives a number, a board and an alert", errorBudget);
  await onPage("the recipe for a link to Grafana has the service and the time", linkToGrafana);
  await listStories();
} finally {
  await browser.close();
}
