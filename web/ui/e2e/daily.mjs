// Refresh, history, errors, releases and boards, against any needle: it is sent the records.
//
//   NEEDLE_URL=http://127.0.0.1:7117 npm run daily
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";
import {
  api,
  assertAccessible,
  assertFits,
  base,
  browser,
  onPage,
  OWN_CONTEXT,
  poll,
} from "./browser.mjs";

// Each run has a batch of its own: the server may know the records and boards of another.
const batch = `b${randomBytes(4).toString("hex")}`;
const [ALL, SHOP, BOARD] = [`batch:${batch}`, `shop-${batch}`, `${batch} a/b?`];
const STACK = "TypeError: no price\n    at total (cart.js:12:3)\n    at main (app.js:1:1)";
const PHONE = { viewport: { width: 360, height: 780 }, colorScheme: "dark", hasTouch: true };

const button = (page, name) => page.getByRole("button", { name, exact: true });
const field = (page, name) => page.getByRole("textbox", { name, exact: true });
const panel = (page, name) => page.getByRole("group", { name, exact: true });
const open = (page, path, search) =>
  page.goto(`${base}/${path}?${new URLSearchParams({ from: "1h", ...search })}`);
const boardPath = (name) => `boards/${encodeURIComponent(name)}`;
const ownBoards = async () =>
  (await api("boards")).boards.filter(({ name }) => name.startsWith(batch));

async function send(method, url, body) {
  const headers = { "content-type": "application/json" };
  const response = await fetch(`${base}/${url}`, { method, headers, body: JSON.stringify(body) });
  assert.ok(response.ok, `${url}: ${await response.text()}`);
}

let sent = 0;

async function sendLines(count, minutesAgo, line) {
  const lines = Array.from({ length: count }, (_, i) => ({
    time: new Date(Date.now() - minutesAgo * 60_000 - i).toISOString(),
    batch,
    service: SHOP,
    level: "info",
    message: `order ${sent + i} placed`,
    "service.version": "2.0",
    ...line,
  }));
  await send("POST", "api/v1/logs", lines);
  sent += count;
  await poll("the records", async () => (await api("count", { q: ALL })).count === sent);
}

async function assertUsable(page, name) {
  await assertFits(page, name);
  await assertAccessible(page, name);
}

async function refreshKeepsThePlace(page) {
  await open(page, "explore", { q: ALL, view: "records" });
  const table = page.getByRole("table", { name: "Records" });
  await table.locator(".table-toggle").first().waitFor();
  await table.evaluate((element) => element.scrollTo({ top: 640 }));
  const row = table.locator('[data-index="25"]');
  await row.locator(".table-toggle").click();
  const detail = table.locator(".table-detail");
  const { y } = await detail.boundingBox();
  await sendLines(30, 0);
  await page.keyboard.press("r");
  await table.locator('[data-index="55"] .table-toggle:focus').waitFor();
  await poll("the row in its place", async () => Math.abs((await detail.boundingBox()).y - y) < 3);

  await sendLines(120, 0);
  await page.getByTitle("Time range").click();
  await button(page, "Last hour").click();
  await page.getByText(`${sent} records`, { exact: true }).waitFor();
  await page.getByRole("button", { name: "Show the latest results" }).click();
  await table.getByText(`order ${sent - 120} placed`).waitFor();
}

async function intervalWaits(page) {
  await page.clock.install();
  await open(page, "explore", { q: ALL });
  await page.getByTitle("Refresh interval").click();
  await button(page, "10 s").click();
  await page.getByRole("link", { name: "Errors", exact: true }).click();
  await page.getByText("4 errors in 2 groups").waitFor();
  assert.equal(new URL(page.url()).searchParams.get("refresh"), "10s");
  const held = [];
  const hide = (value) =>
    page.evaluate((hidden) => {
      Object.defineProperty(document, "hidden", { value: hidden, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"));
    }, value);
  await hide(true);
  // The clock of the page runs on, so a visible tab can refresh at any moment.
  await page.route("**/api/v1/errors?*", (route) => held.push(route));
  await page.clock.runFor(25_000);
  assert.equal(held.length, 0, "a hidden tab asks nothing");
  await hide(false);
  await poll("the refresh", () => held.length > 0);
  await page.clock.runFor(35_000);
  assert.equal(held.length, 1, "a refresh waits for the one before");
  assert.ok(await page.getByText("4 errors in 2 groups").isVisible());
}

async function outage(page, complaints) {
  await open(page, "explore", { q: ALL, view: "records" });
  await page.getByText(`${sent} records`, { exact: true }).waitFor();
  await page.route("**/*", (route) => route.abort("connectionrefused"));
  await button(page, "Refresh").click();
  await page.getByText("Can't reach needle").waitFor();
  assert.ok(await page.getByText(`${sent} records`, { exact: true }).isVisible());
  await page.getByRole("link", { name: "Errors", exact: true }).click();
  await page.getByText("It opens as soon as needle answers again").waitFor();
  await page.unrouteAll();
  await page.getByText("4 errors in 2 groups").waitFor();
  const expected = /ERR_CONNECTION_REFUSED|Unable to preload/;
  complaints.splice(0, Infinity, ...complaints.filter((one) => !expected.test(one)));
}

async function errorsAndHistory(page) {
  await open(page, "errors");
  const box = field(page, "Search or paste an ID");
  for (const q of [ALL, `${ALL} price`, ALL]) {
    await box.fill(q);
    await box.press("Enter");
    await page.waitForURL((url) => url.pathname === "/errors" && url.searchParams.get("q") === q);
  }
  await page.getByText("4 errors in 2 groups").waitFor();
  await box.press("ArrowDown");
  const history = page.getByRole("dialog", { name: "Query history" }).getByRole("button");
  assert.deepEqual(await history.allInnerTexts(), [ALL, `${ALL} price`, "Clear history"]);
  await assertUsable(page, "the history");
  await button(page, "Clear history").click();
  assert.equal(await page.evaluate(() => localStorage.getItem("needle.history")), null);

  await page.getByText("TypeError").click();
  await page.getByText("at main (app.js:1:1)").waitFor();
  await assertUsable(page, "an error group");
  await page.getByRole("link", { name: "Show 3 records" }).click();
  await page.getByText("3 records · End of results").waitFor();
  await button(page, `Release of ${SHOP} 2.0`).focus();
  await page.getByRole("list", { name: "Versions" }).getByText("1.0 → 2.0").waitFor();
  await assertUsable(page, "a release");
}

async function chartsAndRanges(page) {
  // The records came in bursts, and none came 30 minutes ago.
  await open(page, "explore", { q: `${ALL} | count() every 1m` });
  const chart = page.getByRole("slider", { name: /^Counts over time/ });
  await chart.press("End");
  for (let i = 0; i < 3; i += 1) await chart.press("PageUp");
  assert.equal(await chart.getAttribute("aria-valuetext"), "count 0");

  await open(page, "explore", { q: ALL, view: "chart" });
  await page.getByRole("combobox", { name: "Show" }).selectOption("rate()");
  await page.getByText("| rate() by service every 30s").waitFor();
  await page.getByTitle("Zoom out").click();
  await page.getByText("| rate() by service every 1m").waitFor();

  await open(page, "explore", { from: "2026-07-01T10:00:00Z", to: "2026-07-01T11:00:00Z" });
  await page.getByTitle("Earlier").click();
  await page.getByRole("banner").getByText("2026-07-01 11:00 → 12:00").click();
  assert.equal(await page.getByRole("textbox", { name: /^From/ }).inputValue(), "2026-07-01 11:00");
}

async function timeout(page, complaints) {
  const error = { code: "timeout", message: "timed out" };
  const isUsual = (url) => url.pathname === "/api/v1/services" && !url.searchParams.has("timeout");
  await page.route(isUsual, (route) => route.fulfill({ status: 504, json: { error } }));
  await open(page, "services");
  await page.getByText("Wait longer").click();
  const table = page.getByRole("table", { name: "Services" });
  await table.getByText(SHOP).waitFor();
  complaints.splice(0, Infinity, ...complaints.filter((one) => !one.includes("504")));

  await page.getByPlaceholder("Filter by name").fill(`${batch} cart`);
  await page.getByText("No service with this name").waitFor();
  await page.getByPlaceholder("Filter by name").fill(batch.toUpperCase());
  await table.getByText(SHOP).waitFor();
}

async function boardOfTwo(page, complaints) {
  await open(page, "explore", { q: `${ALL} | count() every 5m` });
  await button(page, "Add to board").click();
  await page.getByRole("combobox", { name: "Board" }).selectOption("");
  await field(page, "Name of the board").fill(BOARD);
  await field(page, "Title").fill("Orders");
  await button(page, "Save").click();
  await panel(page, "Orders").getByRole("slider").waitFor();

  await button(page, "Add panel").click();
  await field(page, "Title").fill("Mine");
  await field(page, "Query").fill(ALL);
  await button(page, "Number").click();
  const [{ panels }] = await ownBoards();
  const theirs = { title: "Theirs", query: `${ALL} | count() by level`, show: "number" };
  await send("PUT", `api/v1/${boardPath(BOARD)}`, { panels: [...panels, theirs] });
  await button(page, "Save").click();
  await page.getByText("Somebody else has changed this board").waitFor();
  assert.match(complaints.pop(), /409/);
  await button(page, "Save").click();
  await panel(page, "Mine").getByText(String(sent), { exact: true }).waitFor();
  await panel(page, "Theirs").getByText("A number needs one row").waitFor();
  await button(panel(page, "Mine"), "Panel actions").click();
  await button(page, "Move earlier").click();
  await poll("the new order", async () => (await ownBoards())[0].panels[1].title === "Mine");
  await field(page, "Search or paste an ID").fill("level:error");
  await page.keyboard.press("Enter");
  await panel(page, "Mine").getByText("4", { exact: true }).waitFor();
  await assertUsable(page, "a board");
}

async function boardAsFile(page, complaints) {
  await open(page, boardPath(BOARD));
  await button(page, "Board actions").click();
  const download = page.waitForEvent("download");
  await button(page, "Export as JSON").click();
  const text = await readFile(await (await download).path(), "utf8");
  await page.getByRole("link", { name: "All boards" }).click();
  const choose = (buffer) =>
    page.locator("[type=file]").setInputFiles({ name: "b.json", mimeType: "", buffer });
  await choose(Buffer.from(text.slice(0, -9)));
  await page.getByText("It is not valid JSON").waitFor();
  await choose(Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`, "utf16le"));
  await field(page, "Name").press("Enter");
  await page.getByText("A board with this name exists").waitFor();
  assert.match(complaints.pop(), /409/);
  await field(page, "Name").fill(`${batch} copy`);
  await page.keyboard.press("Enter");
  await panel(page, "Orders").getByRole("slider").waitFor();
  const [first, copy] = await ownBoards();
  assert.deepEqual(copy.panels, first.panels);
  await assertUsable(page, "a board on a phone");

  await button(page, "Board actions").click();
  await button(page, "Rename").click();
  await field(page, "Name").fill(`${batch} renamed`);
  await page.keyboard.press("Enter");
  await page.waitForURL(/renamed/);
  await page.getByRole("heading", { name: `${batch} renamed` }).waitFor();
  await button(page, "Board actions").click();
  await button(page, "Delete").click();
  await button(page, "Delete board").click();
  await button(page, "New board").waitFor();
  assert.deepEqual(await ownBoards(), [first]);
}

async function phone(page) {
  await open(page, "explore", { q: ALL, view: "records" });
  const { x, y } = await page.locator(".u-over").first().boundingBox();
  const session = await page.context().newCDPSession(page);
  const touch = (type, ...xs) =>
    session.send("Input.dispatchTouchEvent", {
      type,
      touchPoints: xs.map((by) => ({ x: x + by, y: y + 50 })),
    });
  await touch("touchStart", 20);
  await touch("touchMove", 120);
  await touch("touchEnd");
  await page.waitForURL((url) => url.searchParams.has("to"));

  await button(page, "More").click();
  await field(page, "Name of this search").fill(batch);
  await button(page, "Save").click();
  await button(page, `Delete ${batch}`).click();
  await assertUsable(page, "the menu of a phone");
  const isSaved = async () => (await api("saved-searches")).searches.some((s) => s.name === batch);
  assert.ok(await isSaved(), "one click deletes nothing");
  await button(page, "Delete for everybody").click();
  await poll("the deletion", async () => !(await isSaved()));
}

try {
  await sendLines(10, 40, { "service.version": "1.0" });
  await sendLines(70, 20);
  const exception = { "exception.type": "TypeError", "exception.stacktrace": STACK };
  await sendLines(3, 10, { level: "error", message: "no price", ...exception });
  await sendLines(1, 5, { level: "error", message: "disk is full" });

  await onPage("a refresh keeps the open row in its place", refreshKeepsThePlace);
  await onPage(
    "the interval waits for a visible tab and a slow server",
    intervalWaits,
    OWN_CONTEXT,
  );
  await onPage("results stay in an outage, and a page opens after it", outage);
  await onPage("errors lead to their records and the release", errorsAndHistory);
  await onPage("counts are zero between bursts, and the step follows the range", chartsAndRanges);
  await onPage("a query that timed out gets more time, and a service is found", timeout);
  await onPage("two people edit a board and lose nothing", boardOfTwo);
  await onPage("a board is exported, imported, renamed and deleted", boardAsFile, PHONE);
  await onPage("a phone selects a time and keeps searches", phone, PHONE);
} finally {
  await browser.close();
  for (const { name } of await ownBoards()) await send("DELETE", `api/v1/${boardPath(name)}`);
}
