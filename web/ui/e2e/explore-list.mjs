// The list of records: its rows, its columns, its sidebar, and the requests of one search.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { assertAccessible, assertFits, base, onPage, poll } from "./browser.mjs";
import { resource, sendRecords } from "./kinds/otlp.mjs";

const box = (page) => page.getByRole("textbox", { name: "Search or paste an ID" });
const button = (within, name) => within.getByRole("button", { name, exact: true });
const list = (page) => page.getByRole("table", { name: "Records" });
const rows = (page) => list(page).locator(".table-row");
const hasQuery = (page, q) => page.waitForURL((url) => url.searchParams.get("q") === q);
const open = (page, q, more = {}, path = "explore") =>
  page.goto(`${base}/${path}?${new URLSearchParams({ q, from: "6h", ...more })}`);

async function type(page, text) {
  await box(page).fill(text);
  await box(page).press("Enter");
  await hasQuery(page, text);
}

/** Before the hour that the other stories look at. */
const START = Date.now() - 2 * 3_600_000;
const FILLER = "lorem ipsum dolor ".repeat(110);
const FRAMES = Array.from({ length: 40 }, (_, n) => `\tat shop.Cart.step${n}(Cart.java:${n})`);
const FIELDS = Object.fromEntries(
  Array.from({ length: 39 }, (_, n) => [`field${n}`, `value ${n}`]),
);

/** Each line has `quasar`, `pulsar` and `tier:gold` where a row would cut them off. */
const HIDING = [
  { msg: `${FILLER} pulsar ${FILLER} quasar` },
  { msg: "crashed", stack: FRAMES.with(29, "\tat quasar.pulsar(Main.java:1)").join("\n") },
  { msg: FILLER, note: `${FILLER}quasar ${FILLER}`, error: `${FILLER}pulsar ${FILLER}` },
  { msg: "wide", ...FIELDS, last: "quasar", more: "pulsar" },
  { msg: `${"日本語のログ".repeat(99)} quasar ${"😀".repeat(99)} pulsar` },
];

async function send() {
  const lines = [
    ...HIDING.map((line) => ({ ...line, tier: "gold" })),
    { level: "error", msg: "send failed", error: "i/o timeout", to: "bo" },
    { level: "error", msg: "java.lang.NullPointerException in the cart" },
  ];
  const body = lines
    .map((line, n) => JSON.stringify({ time: new Date(START + n).toISOString(), ...line }))
    .join("\n");
  const sent = await fetch(`${base}/api/v1/logs?service=mail`, { method: "POST", body });
  assert.equal(sent.status, 200);

  const workers = Array.from({ length: 300 }, (_, n) => ({
    resource: resource(n < 100 ? `fleet-${n}-eu` : "batch"),
    time: START + n,
    level: "info",
    message: n < 100 ? "fleet started" : `batch ${n} done`,
    attributes: { ms: (n * 7) % 300 },
  }));
  await sendRecords(base, workers);
}

/** Returns for each row the marked texts that lie wholly within its cell and the screen. */
function visibleMarks(page) {
  return page.locator(".record-message").evaluateAll((messages) =>
    messages.map((message) => {
      const cell = message.parentElement.getBoundingClientRect();
      const marks = [...message.querySelectorAll(".marked")].filter((mark) => {
        const { left, right } = mark.getBoundingClientRect();
        return left >= cell.left && right <= Math.min(cell.right, innerWidth) - 8;
      });
      return [...new Set(marks.map((mark) => mark.textContent))].sort();
    }),
  );
}

async function rowsShowWhy(page) {
  await page.setViewportSize({ width: 1280, height: 800 });
  await open(page, "");
  const searches = [
    ["quasar", ["quasar"]],
    ["quasar pulsar", ["pulsar", "quasar"]],
    ["quasar pulsar tier:gold", ["gold", "pulsar", "quasar"]],
  ];
  for (const [q, marks] of searches) {
    await type(page, q);
    await page.locator("[aria-busy=false] .record-message").first().waitFor();
    assert.ok(await page.getByRole("complementary", { name: "Fields" }).isVisible());
    assert.deepEqual(
      await visibleMarks(page),
      HIDING.map(() => marks),
      q,
    );
  }
  await assertAccessible(page, "rows with matches");

  await open(page, "timeout", {}, "live");
  await page.getByText("send failed error=i/o timeout to=bo").waitFor();
  assert.deepEqual(await visibleMarks(page), [["timeout"]]);
}

async function downloads(page) {
  await open(page, "timeout");
  await button(page, "Download").click();
  const saved = async (name) => {
    const [file] = await Promise.all([page.waitForEvent("download"), button(page, name).click()]);
    return readFile(await file.path(), "utf8");
  };
  assert.match(await saved("Records as CSV"), /,send failed,,,i\/o timeout,\r\n$/);
  assert.equal(JSON.parse(await saved("Records as JSON lines")).row, undefined);
}

async function places(page) {
  const offset = () => list(page).evaluate((table) => table.scrollTop);
  const scrollTo = async (top, text) => {
    await list(page).evaluate((table, to) => table.scrollTo({ top: to }), top);
    await list(page).getByText(text).waitFor();
  };
  await open(page, "batch");
  await list(page).getByText("batch 299 ").waitFor();
  await scrollTo(2_000, "batch 210 ");
  await page.locator("[aria-rowcount='202']").waitFor();
  await scrollTo(3_500, "batch 160 ");
  await type(page, "batch done");
  await list(page).getByText("batch 299 ").waitFor();
  assert.equal(await offset(), 0);
  await page.goBack();
  await list(page).getByText("batch 160 ").waitFor();
  assert.equal(await offset(), 3_500);

  // An order that was shown before is a new list, too.
  for (const first of ["batch 100 ", "batch 299 "]) {
    await button(page, "Time").click();
    await rows(page).first().getByText(first).waitFor();
    assert.equal(await offset(), 0);
  }
}

async function columns(page) {
  await open(page, "batch", { cols: "service,ms" });
  await button(list(page), "ms").click();
  await hasQuery(page, "batch | sort -ms");
  await rows(page).first().getByRole("cell", { name: "299", exact: true }).waitFor();
  await button(list(page), "ms").click();
  await hasQuery(page, "batch | sort ms");
  await button(list(page), "Time").click();
  await hasQuery(page, "batch");

  const edge = page.getByRole("separator", { name: "Width of ms" });
  const width = () => edge.evaluate((one) => one.parentElement.offsetWidth);
  const before = await width();
  const { x, y } = await edge.boundingBox();
  await page.mouse.move(x + 18, y + 9);
  await page.mouse.down();
  await page.mouse.move(x + 68, y + 9);
  await page.mouse.up();
  await edge.press("ArrowRight");
  await poll("a wider column", async () => (await width()) === before + 50 + 24);

  await rows(page).first().getByText("batch 299 ").waitFor();
  const copied = await list(page).evaluate((table) => {
    const [first, second] = table.querySelectorAll(".table-row");
    getSelection().setBaseAndExtent(first, 0, second, second.childNodes.length);
    const clipboardData = new DataTransfer();
    first.dispatchEvent(new ClipboardEvent("copy", { clipboardData, bubbles: true }));
    return clipboardData.getData("text/plain");
  });
  assert.match(
    copied,
    /^\S+ \S+ batch 293 batch 299 done ms=293\n\S+ \S+ batch 286 batch 298 done ms=286$/,
  );

  await open(page, "service:batch OR fleet", { view: "patterns" });
  const pattern = page.getByRole("row").filter({ hasText: "batch <num> done" });
  await pattern.getByText("Exclude").click();
  await page.getByRole("tab", { name: "Records 100" }).waitFor();
}

async function oneServiceOfMany(page) {
  await page.setViewportSize({ width: 360, height: 800 });
  await open(page, "fleet");
  await button(page, "Fields").click();
  await page.getByRole("searchbox", { name: "Find a field or value" }).fill("ET-73");
  const service = page.getByRole("group", { name: "service", exact: true });
  await button(service, "fleet-73-eu").hover();
  await assertFits(page, "the sidebar");
  await assertAccessible(page, "the sidebar");
  await button(service, "Exclude fleet-73-eu").click();
  await hasQuery(page, "fleet -service:fleet-73-eu");
  await page.getByRole("tab", { name: "Records 99" }).waitFor();

  await open(page, "", {}, "services");
  await box(page).pressSequentially("et-73");
  await page.getByRole("option").getByText("service:fleet-73-eu").click();
  await box(page).press("Enter");
  await hasQuery(page, "service:fleet-73-eu");
  assert.equal(new URL(page.url()).pathname, "/services");
}

async function looserSearch(page) {
  await open(page, "Exception");
  const empty = page.locator("[data-empty]");
  await empty.getByText("NullPointerException").first().waitFor();
  await assertAccessible(page, "a looser query");
  await empty.getByRole("button").first().click();
  await list(page).getByText("NullPointerException").waitFor();

  await open(page, "quasar", { from: "1h" });
  await button(page, "Show them").click();
  await rows(page).first().waitFor();
}

async function labelInMenu(page) {
  await open(page, "service:shop");
  await page.getByRole("table", { name: "Journeys" }).getByRole("link").first().click();
  await button(page, "Options").click();
  await page.getByText("Adjust clock skew").click();
  await page.waitForURL((url) => url.searchParams.get("corrected") === "true");
}

const REQUESTS_MAX = 10;

async function oneRound(page) {
  const asked = [];
  let pending = 0;
  // The status is polled, and the box asks for fields while it is typed in.
  const isCounted = (request) => /\/api\/v1\/(?!status|fields)/.test(request.url());
  page.on("request", (request) => {
    if (!isCounted(request)) return;
    asked.push(new URL(request.url()));
    pending += 1;
  });
  for (const event of ["requestfinished", "requestfailed"])
    page.on(event, (request) => (pending -= Number(isCounted(request))));
  const settled = async () => {
    let seen = -1;
    await poll("all answers", () => {
      const isQuiet = pending === 0 && seen === asked.length;
      seen = asked.length;
      return isQuiet;
    });
  };

  await open(page, "version:1.0.0", { from: "1h" }, "overview");
  await page.getByRole("heading", { name: /^Recent/ }).waitFor();
  // From Overview, and then on Explore: requests, words in spans and logs, the same again, no match.
  for (const q of ["service:shop", "env:production", "declined", "job", "job", "nowhere"]) {
    await box(page).fill(q);
    await settled();
    asked.length = 0;
    await box(page).press("Enter");
    await poll("the looser search", () =>
      asked.some((url) => url.pathname.endsWith("/suggestions")),
    );
    await settled();

    const isTyping = (url) => Number(url.searchParams.get("position")) > 0;
    const round = asked
      .filter((url) => !isTyping(url))
      .map((url) => decodeURIComponent(url.pathname + url.search));
    const all = `${q}:\n${round.join("\n")}`;
    const questions = round.map((one) => one.replaceAll(/&(start|end)=[^&]*/g, ""));
    assert.ok(round.length <= REQUESTS_MAX, all);
    assert.equal(new Set(questions).size, round.length, all);
    assert.equal(round.filter((one) => one.includes("/facets")).length, 1, all);
    assert.ok(
      round.every((one) => one.includes(q)),
      all,
    );
  }
}

export async function listStories() {
  await send();
  await onPage("list: each row shows why it matched, in 1,280 pixels", rowsShowWhy);
  await onPage("list: a CSV file has the error of a row, and JSON has no row", downloads);
  await onPage("list: a new one begins at the top, and Back returns to the place", places);
  await onPage("list: columns sort and resize, rows copy, and a pattern is excluded", columns);
  await onPage("list: one service among 100 is found by a part of its name", oneServiceOfMany);
  await onPage("list: an empty one offers a looser query or another time", looserSearch);
  await onPage("a click on the words of a checkbox in a menu sets it", labelInMenu);
  await onPage("list: a search makes one round of at most 10 requests", oneRound);
}
