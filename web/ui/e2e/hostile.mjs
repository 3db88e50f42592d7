// Opens what hostile senders sent, in a real browser, against a running needle: nothing of it runs,
// loads, navigates or asks.
//
//   NEEDLE_URL=http://127.0.0.1:7117 NEEDLE_JOURNEY=id npm run hostile
//
// tests/e2e/hostile_text.rs fills the server: records with `probe:log-N` and `probe:span-N`, and
// one journey of all texts. NEEDLE_JOURNEYS names further ids, with commas between.
import assert from "node:assert/strict";
import { api, base, browser, newContext, passed, poll, settled } from "./browser.mjs";

const journeys = (process.env.NEEDLE_JOURNEYS ?? "").split(",").filter(Boolean);
const whole = process.env.NEEDLE_JOURNEY;
assert.ok(whole, "NEEDLE_JOURNEY names the journey of all texts");

/** Records on one page. A busy machine must draw them within one wait. */
const RECORDS = 80;
/** Rows of the journey whose details are opened. */
const DETAILS = 40;

// High enough that every row of a page is drawn.
const context = await newContext({
  viewport: { width: 1440, height: 8_000 },
  // The checks read the DOM. Fewer pixels and frames take less time.
  deviceScaleFactor: 0.25,
});
await context.grantPermissions(["clipboard-read", "clipboard-write"], { origin: base });
await context.addInitScript(() => {
  globalThis.refused = [];
  document.addEventListener("securitypolicyviolation", (event) =>
    globalThis.refused.push(`${event.violatedDirective}: ${event.blockedURI} ${event.sample}`),
  );
});

const page = await context.newPage();
const complaints = [];
page.on("dialog", (dialog) => (complaints.push(`dialog: ${dialog.message()}`), dialog.dismiss()));
page.on("popup", (popup) => complaints.push(`popup: ${popup.url()}`));
page.on("download", (download) => complaints.push(`download: ${download.url()}`));
page.on("pageerror", (error) => complaints.push(`error: ${error.message}`));
page.on(
  "console",
  (message) => message.type() === "error" && complaints.push(`console: ${message.text()}`),
);
page.on("request", (request) => {
  if (!request.url().startsWith(`${base}/`)) complaints.push(`request elsewhere: ${request.url()}`);
});
page.on("framenavigated", (frame) => {
  if (!frame.url().startsWith(`${base}/`) && frame.url() !== "about:blank")
    complaints.push(`navigated: ${frame.url()}`);
});

/** Asked of every page after everything on it was opened. */
async function assertInert(name) {
  const found = await page.evaluate(() => {
    const active =
      "iframe,frame,object,embed,applet,base,form[action],video,audio,marquee,math,style[data-x],[srcdoc],foreignObject,animate,use[href^=data]";
    const handlers = [...document.querySelectorAll("body *")].filter((element) =>
      [...element.attributes].some((attribute) => attribute.name.startsWith("on")),
    );
    const links = [...document.querySelectorAll("[href],[src],[action],[formaction]")];
    const elsewhere = links
      .map((element) => element.href?.baseVal ?? element.href ?? element.src)
      .filter(
        (url) =>
          typeof url === "string" && url && new URL(url, location.href).origin !== location.origin,
      );
    // What is read from right to left, or not at all, is shown by its number.
    const interpreted =
      // oxlint-disable-next-line no-control-regex
      /[\u202a-\u202e\u2066-\u2069\u200e\u200f\u061c\u0000-\u0008\u000b\u000c\u000e-\u001f\u007f-\u009f]/u;
    const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
    const hidden = [];
    while (walker.nextNode()) {
      // What is typed stays what it is, also in the colours that lie below the query box.
      if (walker.currentNode.parentElement?.closest("textarea, .query-colors")) continue;
      const text = walker.currentNode.nodeValue ?? "";
      if (interpreted.test(text)) hidden.push(JSON.stringify(text.slice(0, 120)));
    }
    return {
      ran: globalThis.hostile,
      refused: globalThis.refused,
      active: [...document.querySelectorAll(active)].map((element) =>
        element.outerHTML.slice(0, 200),
      ),
      handlers: handlers.map((element) => element.outerHTML.slice(0, 200)),
      images: [...document.querySelectorAll("main img")].length,
      scripts: [...document.querySelectorAll("script")].filter((script) => !script.src).length,
      elsewhere,
      hidden,
    };
  });
  assert.deepEqual(
    found,
    {
      ran: undefined,
      refused: [],
      active: [],
      handlers: [],
      images: 0,
      scripts: 0,
      elsewhere: [],
      hidden: [],
    },
    name,
  );
  assert.deepEqual(complaints, [], `${name}: the browser complained`);
}

const table = page.getByRole("table", { name: "Records" });
const rows = table.locator(".table-item");
const treeRows = page.getByRole("treegrid", { name: "Journey" }).getByRole("row");

async function openSearch(query, range = "from=all") {
  await page.goto(`${base}/explore?${range}&view=records&q=${encodeURIComponent(query)}`);
  await rows.first().waitFor();
}

const twoFrames = () =>
  page.evaluate(
    () => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done))),
  );

/**
 * Opens every row, and returns their number. The details are in the DOM without a layout: that is
 * quicker, and they push no row out of the virtual list before it is checked.
 */
async function openAllRows() {
  await page.evaluate(() => {
    const sheet = new CSSStyleSheet();
    sheet.replaceSync(".table-detail { display: none !important }");
    document.adoptedStyleSheets = [sheet];
    document
      .querySelectorAll(".table-toggle[aria-expanded=false]")
      .forEach((button) => button.click());
  });
  await twoFrames();
  return page.locator(".table-detail").count();
}

/** Sends a span with markup in each kind of value that unfolds, and returns its trace id. */
async function sendUnfolding() {
  const text = "<img src=x onerror=hostile=1> ![a](/b) [c](javascript:hostile=1) \u202e";
  const parts = [
    { type: "text", content: text },
    { type: "uri", modality: "image", uri: "/b" },
  ];
  const attributes = Object.entries({
    "db.query.text": `SELECT a FROM ${text}`,
    "gen_ai.input.messages": JSON.stringify([{ role: text, parts }]),
    "gen_ai.prompt.0.content": text,
    payload: JSON.stringify({ [text]: [text] }),
  }).map(([key, stringValue]) => ({ key, value: { stringValue } }));
  const traceId = "5e".repeat(16);
  const time = `${Date.now()}000000`;
  const times = { startTimeUnixNano: time, endTimeUnixNano: time };
  const spans = [{ traceId, spanId: "5e".repeat(8), name: "chat", attributes, ...times }];
  const data = { resourceSpans: [{ scopeSpans: [{ spans }] }] };
  const sent = await context.request.post(`${base}/v1/traces`, { data });
  assert.ok(sent.ok(), await sent.text());
  return traceId;
}

try {
  const { records } = await api("search", { q: "probe:*", order: "asc", limit: "10000" });
  const times = records.map((record) => Date.parse(record.timestamp));
  let opened = 0;
  for (let first = 0; first < times.length;) {
    // Records of one millisecond stay together.
    const from = times[first];
    const until = (times[first + RECORDS] ?? times.at(-1)) + 1;
    const count = times.filter((time) => time >= from && time < until).length;
    const range = new URLSearchParams({
      from: new Date(from).toISOString(),
      to: new Date(until).toISOString(),
    });
    await openSearch("probe:*", range);
    await poll(`all of ${count} records`, async () => {
      // The head and the footer are rows, too.
      return Number(await table.getAttribute("aria-rowcount")) >= count + 2;
    });
    opened += await openAllRows();
    await assertInert(`records ${first} to ${first + count}`);
    first += count;
  }
  assert.equal(opened, records.length, "every record was opened");
  passed(`${records.length} records`);

  await openSearch('body:"script" probe:log*');
  const text = await table.innerText();
  assert.match(text, /<script/i, "it is there, as text");
  await openSearch("gpj probe:log*");
  assert.match(await table.innerText(), /‹U\+202E›/);
  await rows.first().locator(".table-toggle").click();
  const filters = rows.first().getByRole("button", { name: /^Filter for/ });
  for (let n = 0; n < Math.min(await filters.count(), 3); n += 1) {
    await openSearch("gpj probe:log*");
    await rows.first().locator(".table-toggle").click();
    await filters.nth(n).click();
    await page.waitForURL((url) => url.searchParams.get("q") !== "gpj probe:log*");
    await rows.first().waitFor();
    await assertInert(`filter ${n}`);
  }
  passed("filters");

  await page.goto(`${base}/`);
  const box = page.getByRole("textbox", { name: "Search or paste an ID" });
  for (const prefix of ["service:", "value:", "level:", "name:", "val"]) {
    await box.fill("");
    await box.pressSequentially(prefix);
    await page.getByRole("listbox", { name: "Suggestions" }).getByRole("option").first().waitFor();
    await assertInert(`suggestions for ${prefix}`);
  }
  passed("suggestions");

  await page.goto(`${base}/services?from=all`);
  await page.getByRole("row").nth(1).waitFor();
  await assertInert("services");
  passed("services");

  await page.goto(`${base}/errors?from=all`);
  await page.getByRole("table", { name: "Error groups" }).locator(".table-item").first().waitFor();
  assert.ok((await openAllRows()) > 0, "error groups were opened");
  await assertInert("errors");
  passed("errors");

  const name = "<img src=x onerror=hostile=1>";
  const panels = ["probe:*", "probe:* | count() by service | limit 20"].flatMap((query) =>
    ["chart", "table", "number"].map((show) => ({ title: `${name} ${show}`, query, show })),
  );
  const board = `boards/${encodeURIComponent(name)}`;
  const saved = await context.request.put(`${base}/api/v1/${board}`, { data: { panels } });
  assert.ok(saved.ok(), await saved.text());
  for (const path of ["boards", board]) {
    await page.goto(`${base}/${path}?from=all`);
    await page.getByText(name).first().waitFor();
    await page.getByRole("status", { name: "Loading" }).first().waitFor({ state: "detached" });
    await assertInert(path);
  }
  passed("boards");

  for (const id of [whole, ...journeys]) {
    await page.goto(`${base}/journey/${encodeURIComponent(id)}`);
    await treeRows.first().waitFor();
    await treeRows.first().click();
    const details = page.getByRole("complementary", { name: "Details" });
    await details.waitFor();
    const tree = page.getByRole("treegrid", { name: "Journey" });
    const count = Number(await tree.getAttribute("aria-rowcount"));
    await tree.focus();
    for (let row = 0; row < Math.min(count, DETAILS); row += 1) {
      await page.keyboard.press("ArrowDown");
      if (row % 20 === 0) {
        await details.getByRole("button", { name: "Raw" }).click();
        await assertInert(`journey ${id}, row ${row}, raw`);
        await details.getByRole("button", { name: "Fields" }).click();
        await assertInert(`journey ${id}, row ${row}`);
        await tree.focus();
      }
    }
    await page.keyboard.press("End");
    await assertInert(`journey ${id}, the end`);
  }
  passed(`${1 + journeys.length} journeys`);

  await page.goto(`${base}/journey/${await sendUnfolding()}`);
  await treeRows.first().click();
  await page.getByRole("heading", { name: "Model call" }).waitFor();
  await assertInert("unfolded values");
  passed("unfolded values");

  for (const path of [
    "/journey/%3Cscript%3Ehostile=1%3C%2Fscript%3E",
    "/journey/javascript:hostile=1",
    "/explore?q=%22%3E%3Cimg%20src=x%20onerror=hostile=1%3E",
    "/explore?q=(%3Cscript%3E",
    "/explore?from=%3Cscript%3E&to=javascript:hostile=1",
    "/%3Cscript%3Ehostile=1",
  ]) {
    await page.goto(`${base}${path}`);
    await page.getByRole("main").waitFor();
    await settled(page);
    // The browser itself reports what is answered with 400 and 404.
    complaints.splice(
      0,
      complaints.length,
      ...complaints.filter((complaint) => !/status of 40[04]/.test(complaint)),
    );
    await assertInert(path);
  }
  passed("addresses");
} finally {
  await browser.close();
}
